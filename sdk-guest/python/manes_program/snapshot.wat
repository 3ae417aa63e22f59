;; Lets the interpreter import the libraries of a program, and then writes its memory to a file.
;; It runs at the end of the instantiation, so no call into the component is under way in that memory.
(module
  (import "memory" "memory" (memory 0))
  (import "malloc" "malloc" (func $malloc (param i32) (result i32)))
  (import "free" "free" (func $free (param i32)))
  (import "fopen" "fopen" (func $fopen (param i32 i32) (result i32)))
  (import "fwrite" "fwrite" (func $fwrite (param i32 i32 i32 i32) (result i32)))
  (import "fclose" "fclose" (func $fclose (param i32) (result i32)))
  (import "PyGILState_Ensure" "PyGILState_Ensure" (func $lock (result i32)))
  (import "PyGILState_Release" "PyGILState_Release" (func $unlock (param i32)))
  (import "PyRun_SimpleString" "PyRun_SimpleString" (func $run (param i32) (result i32)))
  (import "PySys_GetObject" "PySys_GetObject" (func $of_sys (param i32) (result i32)))
  (import "PyIter_Next" "PyIter_Next" (func $next (param i32) (result i32)))
  (import "PyErr_Occurred" "PyErr_Occurred" (func $error (result i32)))
  (import "_Py_SetImmortalUntracked" "_Py_SetImmortalUntracked" (func $make_immortal (param i32)))
  (import "reset_adapter_state" "reset_adapter_state" (func $forget_handles))
  (import "__wasilibc_reset_preopens" "__wasilibc_reset_preopens" (func $forget_folders))

  ;; The mode begins at 0, the path at 2, the code at 12, and the name at 48.
  (data $texts "w\00" "/0/memory\00" "__import__('manes_entry').prepare()\00" "_lasting\00")

  (start $snapshot)
  (func $snapshot (local $texts i32) (local $state i32) (local $size i32) (local $file i32)
    (memory.init $texts (local.tee $texts (call $malloc (i32.const 57))) (i32.const 0) (i32.const 57))
    (local.set $state (call $lock))
    (call $check (i32.eqz (call $run (i32.add (local.get $texts) (i32.const 12)))))
    (call $make_all_immortal (call $of_sys (i32.add (local.get $texts) (i32.const 48))))
    (call $unlock (local.get $state))

    ;; An activation gets other streams and folders. componentize-py ends its own snapshot with the same calls.
    (call $forget_handles)
    (call $forget_folders)
    (call $fill_small_gaps)

    ;; Writing a file changes the memory, so the file gets a copy that is made first.
    (local.set $size (i32.shl (memory.size) (i32.const 16)))
    (call $check (i32.ne (memory.grow (memory.size)) (i32.const -1)))
    (memory.copy (local.get $size) (i32.const 0) (local.get $size))
    (call $check (local.tee $file (call $fopen (i32.add (local.get $texts) (i32.const 2)) (local.get $texts))))
    (call $check (call $fwrite (local.get $size) (local.get $size) (i32.const 1) (local.get $file)))
    (call $check (i32.eqz (call $fclose (local.get $file)))))

  (func $make_all_immortal (param $objects i32) (local $object i32)
    (loop $each
      (if (local.tee $object (call $next (local.get $objects)))
        (then (call $make_immortal (local.get $object)) (br $each))))
    (call $check (i32.eqz (call $error))))

  ;; A new object in a gap of the heap would make its activation copy a whole page. Large gaps stay free.
  (func $fill_small_gaps (local $end i32) (local $size i32) (local $large i32)
    (local.set $end (i32.shl (memory.size) (i32.const 16)))
    (local.set $large (call $take_all (local.tee $size (i32.const 32768)) (local.get $end)))
    (loop $halve
      (drop (call $take_all (local.tee $size (i32.shr_u (local.get $size) (i32.const 1))) (local.get $end)))
      (br_if $halve (i32.gt_u (local.get $size) (i32.const 8))))
    (loop $release
      (if (local.get $large)
        (then (i32.load (local.get $large)) (call $free (local.get $large)) (local.set $large) (br $release)))))

  ;; Allocates blocks until one lies beyond $end. Returns the others as a linked list.
  (func $take_all (param $size i32) (param $end i32) (result i32) (local $block i32) (local $list i32)
    (loop $take
      (call $check (local.tee $block (call $malloc (local.get $size))))
      (if (i32.lt_u (local.get $block) (local.get $end))
        (then (i32.store (local.get $block) (local.get $list)) (local.set $list (local.get $block)) (br $take))))
    (call $free (local.get $block))
    (local.get $list))

  (func $check (param $is_good i32)
    (if (i32.eqz (local.get $is_good)) (then unreachable))))
