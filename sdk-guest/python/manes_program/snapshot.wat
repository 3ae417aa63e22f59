;; Lets the interpreter import the libraries of a program, and then writes its memory to a file.
;; It runs at the end of the instantiation, so no call into the component is under way in that memory.
(module
  (import "memory" "memory" (memory 0))
  (import "malloc" "malloc" (func $malloc (param i32) (result i32)))
  (import "fopen" "fopen" (func $fopen (param i32 i32) (result i32)))
  (import "fwrite" "fwrite" (func $fwrite (param i32 i32 i32 i32) (result i32)))
  (import "fclose" "fclose" (func $fclose (param i32) (result i32)))
  (import "PyGILState_Ensure" "PyGILState_Ensure" (func $lock (result i32)))
  (import "PyGILState_Release" "PyGILState_Release" (func $unlock (param i32)))
  (import "PyRun_SimpleString" "PyRun_SimpleString" (func $run (param i32) (result i32)))
  (import "reset_adapter_state" "reset_adapter_state" (func $forget_handles))
  (import "__wasilibc_reset_preopens" "__wasilibc_reset_preopens" (func $forget_folders))

  ;; The mode begins at 0, the path at 2, and the code at 12.
  (data $texts "w\00" "/0/memory\00" "__import__('manes_entry').prepare()\00")

  (start $snapshot)
  (func $snapshot (local $texts i32) (local $state i32) (local $size i32) (local $file i32)
    (memory.init $texts (local.tee $texts (call $malloc (i32.const 48))) (i32.const 0) (i32.const 48))
    (local.set $state (call $lock))
    (call $check (i32.eqz (call $run (i32.add (local.get $texts) (i32.const 12)))))
    (call $unlock (local.get $state))

    ;; An activation gets other streams and folders. componentize-py ends its own snapshot with the same calls.
    (call $forget_handles)
    (call $forget_folders)

    ;; Writing a file changes the memory, so the file gets a copy that is made first.
    (local.set $size (i32.shl (memory.size) (i32.const 16)))
    (call $check (i32.ne (memory.grow (memory.size)) (i32.const -1)))
    (memory.copy (local.get $size) (i32.const 0) (local.get $size))
    (call $check (local.tee $file (call $fopen (i32.add (local.get $texts) (i32.const 2)) (local.get $texts))))
    (call $check (call $fwrite (local.get $size) (local.get $size) (i32.const 1) (local.get $file)))
    (call $check (i32.eqz (call $fclose (local.get $file)))))

  (func $check (param $is_good i32)
    (if (i32.eqz (local.get $is_good)) (then unreachable))))
