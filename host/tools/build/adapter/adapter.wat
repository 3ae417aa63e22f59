;; WASI preview 1 for components in Go, C and C++.
;;
;; The compilers of these languages produce modules that call WASI preview 1. This adapter turns the calls into
;; calls of the host, which speaks WASI 0.2:
;;
;;   clocks, random numbers, sleep   one call of the host each
;;   standard output and error       streams of the host. They end in the log, line by line, also if a line comes in
;;                                   several parts or is not UTF-8, which a log line must be. If the component traps,
;;                                   the host adds the end of standard error to the reason.
;;   standard input                  is at its end
;;   arguments, environment          are empty
;;   files                           there is no file, and no folder is open: "no such file or directory"
;;
;; Components with a grant for folders or environment variables get the adapter of wasmtime instead.
;;
;; Differences from the adapter of wasmtime:
;;
;;   - It has no memory of its own. Go breaks if another part of the component makes its memory larger.
;;   - It can make the clock stand still. The collector and the scheduler of Go read the clock at any time, also
;;     while the host allocates memory for a result, and the host accepts no calls then. The clock stands still
;;     while Go's runtime starts, and the SDK stops it during each call of the host.
;;   - A component imports only the interfaces that it uses.
;;
;; adapter.wit describes the imports. Numbers of errors, rights and file types are those of `wasi_snapshot_preview1`.

(module
  (import "wasi:cli/stdout@0.2.12" "get-stdout" (func $get_stdout (result i32)))
  (import "wasi:cli/stderr@0.2.12" "get-stderr" (func $get_stderr (result i32)))
  (import "wasi:clocks/monotonic-clock@0.2.12" "now" (func $monotonic_now (result i64)))
  (import "wasi:clocks/monotonic-clock@0.2.12" "subscribe-duration" (func $subscribe_duration (param i64) (result i32)))
  (import "wasi:clocks/wall-clock@0.2.12" "now" (func $wall_now (param $result i32)))
  (import "wasi:io/poll@0.2.12" "[method]pollable.block" (func $block (param i32)))
  (import "wasi:io/poll@0.2.12" "[resource-drop]pollable" (func $drop_pollable (param i32)))
  (import "wasi:io/streams@0.2.12" "[method]output-stream.blocking-write-and-flush"
    (func $write (param $stream i32) (param $bytes i32) (param $length i32) (param $result i32)))
  (import "wasi:random/random@0.2.12" "get-random-bytes" (func $get_random_bytes (param $length i64) (param $result i32)))
  (import "env" "memory" (memory 0))

  ;; ---- Results of the host -------------------------------------------------------------------------------------
  ;;
  ;; The host writes a result that is larger than one number into memory. The adapter lends it the 16 bytes at
  ;; address 16, and restores them afterwards.

  (global $result i32 (i32.const 16))
  (global $saved_0 (mut i64) (i64.const 0))
  (global $saved_1 (mut i64) (i64.const 0))

  (func $borrow_result
    (global.set $saved_0 (i64.load (global.get $result)))
    (global.set $saved_1 (i64.load offset=8 (global.get $result))))

  (func $restore_result
    (i64.store (global.get $result) (global.get $saved_0))
    (i64.store offset=8 (global.get $result) (global.get $saved_1)))

  ;; Random bytes are the only list that the host returns. It writes them to the place where the caller wants them.
  (global $destination (mut i32) (i32.const 0))
  (func (export "cabi_import_realloc") (param $old i32) (param $old_size i32) (param $align i32) (param $size i32) (result i32)
    (global.get $destination))

  ;; ---- Clocks --------------------------------------------------------------------------------------------------

  ;; Whether the clocks stand still. They then have the values of the last readings.
  (global $paused (mut i32) (i32.const 0))
  (global $last_monotonic (mut i64) (i64.const 1))
  (global $last_wall (mut i64) (i64.const 0))

  ;; The SDK for Go calls it. The adapter of wasmtime has the same function.
  (func (export "adapter_monotonic_clock_set_paused") (param $value i32)
    (global.set $paused (local.get $value)))

  ;; Clock 0 is the time of day. All others measure durations.
  (func $read_clock (param $clock i32) (result i64)
    (if (i32.eqz (global.get $paused))
      (then
        (if (local.get $clock)
          ;; Go refuses the time 0, which a clock that stands still can have.
          (then (global.set $last_monotonic (i64.add (call $monotonic_now) (i64.const 1))))
          (else
            (call $borrow_result)
            (call $wall_now (global.get $result))
            (global.set $last_wall
              (i64.add
                (i64.mul (i64.load (global.get $result)) (i64.const 1000000000))
                (i64.load32_u offset=8 (global.get $result))))
            (call $restore_result)))))
    (select (global.get $last_monotonic) (global.get $last_wall) (local.get $clock)))

  (func (export "clock_time_get") (param $clock i32) (param $precision i64) (param $time i32) (result i32)
    (i64.store (local.get $time) (call $read_clock (local.get $clock)))
    (i32.const 0))

  (func (export "clock_res_get") (param $clock i32) (param $resolution i32) (result i32)
    (i64.store (local.get $resolution) (i64.const 1))
    (i32.const 0))

  ;; Waits for the first of several things. A stream is always ready. Otherwise the shortest time counts.
  ;;
  ;; A subscription has 48 bytes: the caller's data at 0, its type at 8 (0 is a clock), the clock at 16, the time in
  ;; nanoseconds at 24, and at 40 whether it is a point in time. An event has 32 bytes: the caller's data at 0, an
  ;; error at 8, and the type at 10.
  (func (export "poll_oneoff") (param $subscriptions i32) (param $events i32) (param $count i32) (param $event_count i32) (result i32)
    (local $first i32) (local $shortest i64) (local $time i64) (local $pollable i32)
    (if (i32.eqz (local.get $count)) (then (return (i32.const 28))))  ;; invalid
    (local.set $shortest (i64.const -1))
    (block $found
      (loop $next
        (if (i32.load8_u offset=8 (local.get $subscriptions))
          (then
            (local.set $first (local.get $subscriptions))
            (local.set $shortest (i64.const 0))
            (br $found)))
        (local.set $time (i64.load offset=24 (local.get $subscriptions)))
        (if (i32.and (i32.load16_u offset=40 (local.get $subscriptions)) (i32.const 1))
          (then
            (local.set $time
              (i64.sub (local.get $time) (call $read_clock (i32.load offset=16 (local.get $subscriptions)))))
            (if (i64.lt_s (local.get $time) (i64.const 0)) (then (local.set $time (i64.const 0))))))
        (if (i64.lt_u (local.get $time) (local.get $shortest))
          (then
            (local.set $first (local.get $subscriptions))
            (local.set $shortest (local.get $time))))
        (local.set $subscriptions (i32.add (local.get $subscriptions) (i32.const 48)))
        (local.set $count (i32.sub (local.get $count) (i32.const 1)))
        (br_if $next (local.get $count))))
    (if (i32.and (i64.ne (local.get $shortest) (i64.const 0)) (i32.eqz (global.get $paused)))
      (then
        (local.set $pollable (call $subscribe_duration (local.get $shortest)))
        (call $block (local.get $pollable))
        (call $drop_pollable (local.get $pollable))))
    (i64.store (local.get $events) (i64.load (local.get $first)))
    (i64.store offset=8 (local.get $events) (i64.const 0))
    (i64.store offset=16 (local.get $events) (i64.const 0))
    (i64.store offset=24 (local.get $events) (i64.const 0))
    (i32.store8 offset=10 (local.get $events) (i32.load8_u offset=8 (local.get $first)))
    (i32.store (local.get $event_count) (i32.const 1))
    (i32.const 0))

  (func (export "sched_yield") (result i32) (i32.const 0))

  ;; ---- Random numbers ------------------------------------------------------------------------------------------

  ;; The host returns at most 64 KiB at once.
  (func (export "random_get") (param $bytes i32) (param $length i32) (result i32)
    (local $part i32)
    (call $borrow_result)
    (block $done
      (loop $next
        (br_if $done (i32.eqz (local.get $length)))
        (local.set $part
          (select (local.get $length) (i32.const 65536) (i32.lt_u (local.get $length) (i32.const 65536))))
        (global.set $destination (local.get $bytes))
        (call $get_random_bytes (i64.extend_i32_u (local.get $part)) (global.get $result))
        (local.set $bytes (i32.add (local.get $bytes) (local.get $part)))
        (local.set $length (i32.sub (local.get $length) (local.get $part)))
        (br $next)))
    (call $restore_result)
    (i32.const 0))

  ;; ---- Standard streams ----------------------------------------------------------------------------------------

  ;; The streams of the host, or 0 before the first output.
  (global $stdout (mut i32) (i32.const 0))
  (global $stderr (mut i32) (i32.const 0))

  (func $stream (param $file i32) (result i32)
    (if (i32.eq (local.get $file) (i32.const 1))
      (then
        (if (i32.eqz (global.get $stdout)) (then (global.set $stdout (call $get_stdout))))
        (return (global.get $stdout))))
    (if (i32.eqz (global.get $stderr)) (then (global.set $stderr (call $get_stderr))))
    (global.get $stderr))

  ;; Writes a list of buffers. A buffer has its address at 0 and its length at 4. One call of the host takes at most
  ;; 4096 bytes.
  (func (export "fd_write") (param $file i32) (param $buffers i32) (param $count i32) (param $written i32) (result i32)
    (local $stream i32) (local $bytes i32) (local $length i32) (local $part i32) (local $sum i32) (local $failed i32)
    (if (i32.gt_u (i32.sub (local.get $file) (i32.const 1)) (i32.const 1))
      (then (return (i32.const 8))))  ;; not an open file
    (local.set $stream (call $stream (local.get $file)))
    (block $done
      (loop $next_buffer
        (br_if $done (i32.eqz (local.get $count)))
        (local.set $bytes (i32.load (local.get $buffers)))
        (local.set $length (i32.load offset=4 (local.get $buffers)))
        (block $buffer_done
          (loop $next_part
            (br_if $buffer_done (i32.eqz (local.get $length)))
            (local.set $part
              (select (local.get $length) (i32.const 4096) (i32.lt_u (local.get $length) (i32.const 4096))))
            (call $borrow_result)
            (call $write (local.get $stream) (local.get $bytes) (local.get $part) (global.get $result))
            (local.set $failed (i32.load8_u (global.get $result)))
            (call $restore_result)
            (br_if $done (local.get $failed))
            (local.set $sum (i32.add (local.get $sum) (local.get $part)))
            (local.set $bytes (i32.add (local.get $bytes) (local.get $part)))
            (local.set $length (i32.sub (local.get $length) (local.get $part)))
            (br $next_part)))
        (local.set $buffers (i32.add (local.get $buffers) (i32.const 8)))
        (local.set $count (i32.sub (local.get $count) (i32.const 1)))
        (br $next_buffer)))
    (i32.store (local.get $written) (local.get $sum))
    ;; A part of the output is a success. The caller tries the rest, and gets the error then.
    (select (i32.const 29) (i32.const 0) (i32.and (local.get $failed) (i32.eqz (local.get $sum)))))

  (func (export "fd_read") (param $file i32) (param $buffers i32) (param $count i32) (param $read i32) (result i32)
    (i32.store (local.get $read) (i32.const 0))
    (call $standard (local.get $file)))

  ;; Returns 0 for a standard stream, and the error "not an open file" for all others.
  (func $standard (param $file i32) (result i32)
    (select (i32.const 0) (i32.const 8) (i32.lt_u (local.get $file) (i32.const 3))))

  ;; The streams look like a terminal, so that C writes each line at once. The status has the type at 0, flags at 2,
  ;; and rights at 8 and 16.
  (func (export "fd_fdstat_get") (param $file i32) (param $status i32) (result i32)
    (if (call $standard (local.get $file)) (then (return (i32.const 8))))
    (i64.store (local.get $status) (i64.const 2))
    (i64.store offset=8 (local.get $status) (select (i64.const 64) (i64.const 2) (local.get $file)))  ;; write, or read
    (i64.store offset=16 (local.get $status) (i64.const 0))
    (i32.const 0))

  ;; The status of a file has 64 bytes, with the type at 16.
  (func (export "fd_filestat_get") (param $file i32) (param $status i32) (result i32)
    (if (call $standard (local.get $file)) (then (return (i32.const 8))))
    (memory.fill (local.get $status) (i32.const 0) (i32.const 64))
    (i32.store8 offset=16 (local.get $status) (i32.const 2))
    (i32.const 0))

  (func (export "fd_close") (param $file i32) (result i32) (call $standard (local.get $file)))
  (func (export "fd_sync") (param $file i32) (result i32) (call $standard (local.get $file)))
  (func (export "fd_datasync") (param $file i32) (result i32) (call $standard (local.get $file)))
  (func (export "fd_fdstat_set_flags") (param $file i32) (param $flags i32) (result i32) (call $standard (local.get $file)))

  ;; A stream has no position: "illegal seek".
  (func $no_position (param $file i32) (result i32)
    (select (i32.const 70) (i32.const 8) (i32.lt_u (local.get $file) (i32.const 3))))
  (func (export "fd_seek") (param $file i32) (param $offset i64) (param $from i32) (param $position i32) (result i32) (call $no_position (local.get $file)))
  (func (export "fd_tell") (param $file i32) (param $position i32) (result i32) (call $no_position (local.get $file)))
  (func (export "fd_pread") (param $file i32) (param i32 i32 i64 i32) (result i32) (call $no_position (local.get $file)))
  (func (export "fd_pwrite") (param $file i32) (param i32 i32 i64 i32) (result i32) (call $no_position (local.get $file)))

  ;; ---- Arguments and environment -------------------------------------------------------------------------------

  ;; Only Go asks for arguments, while it starts. From then on, the clock stands still until the SDK runs.
  (func (export "args_sizes_get") (param $count i32) (param $bytes i32) (result i32)
    (global.set $paused (i32.const 1))
    (i32.store (local.get $count) (i32.const 0))
    (i32.store (local.get $bytes) (i32.const 0))
    (i32.const 0))
  (func (export "args_get") (param $arguments i32) (param $bytes i32) (result i32) (i32.const 0))

  (func (export "environ_sizes_get") (param $count i32) (param $bytes i32) (result i32)
    (i32.store (local.get $count) (i32.const 0))
    (i32.store (local.get $bytes) (i32.const 0))
    (i32.const 0))
  (func (export "environ_get") (param $variables i32) (param $bytes i32) (result i32) (i32.const 0))

  ;; ---- Files ---------------------------------------------------------------------------------------------------
  ;;
  ;; Programs look for open folders from file 3 on, until they get the error "not an open file" (8).

  (func (export "fd_prestat_get") (param $file i32) (param $status i32) (result i32) (i32.const 8))
  (func (export "fd_prestat_dir_name") (param $file i32) (param $path i32) (param $length i32) (result i32) (i32.const 8))

  ;; All other functions of files need an open file.
  (func (export "fd_advise") (param i32 i64 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_allocate") (param i32 i64 i64) (result i32) (i32.const 8))
  (func (export "fd_fdstat_set_rights") (param i32 i64 i64) (result i32) (i32.const 8))
  (func (export "fd_filestat_set_size") (param i32 i64) (result i32) (i32.const 8))
  (func (export "fd_filestat_set_times") (param i32 i64 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_readdir") (param i32 i32 i32 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_renumber") (param i32 i32) (result i32) (i32.const 8))

  ;; "No such file or directory" (44).
  (func (export "path_create_directory") (param i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_filestat_get") (param i32 i32 i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_filestat_set_times") (param i32 i32 i32 i32 i64 i64 i32) (result i32) (i32.const 44))
  (func (export "path_link") (param i32 i32 i32 i32 i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_open") (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32) (i32.const 44))
  (func (export "path_readlink") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_remove_directory") (param i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_rename") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_symlink") (param i32 i32 i32 i32 i32) (result i32) (i32.const 44))
  (func (export "path_unlink_file") (param i32 i32 i32) (result i32) (i32.const 44))

  ;; There are no sockets (57: "not a socket").
  (func (export "sock_accept") (param i32 i32 i32) (result i32) (i32.const 57))
  (func (export "sock_recv") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 57))
  (func (export "sock_send") (param i32 i32 i32 i32 i32) (result i32) (i32.const 57))
  (func (export "sock_shutdown") (param i32 i32) (result i32) (i32.const 57))

  ;; ---- End -----------------------------------------------------------------------------------------------------

  ;; A component cannot end a process. The trap ends the attempt, and the host shows the end of standard error.
  (func (export "proc_exit") (param $code i32) unreachable)
  (func (export "proc_raise") (param $signal i32) (result i32) unreachable))
