;; Implements `manes:http/client` with `manes:calls/http-calls`, which passes a request to the host as one value.
;; A build links it instead of the streaming client if a person or a restriction has to see the body.
(component
  (import "manes:calls/http-calls@0.1.0" (instance $calls
    (type $headers (list (tuple string string)))
    (type $request' (record (field "method" string) (field "url" string) (field "headers" $headers) (field "body" (list u8))))
    (export "request" (type $request (eq $request')))
    (type $response' (record (field "status" u16) (field "headers" $headers) (field "body" (list u8))))
    (export "response" (type $response (eq $response')))
    (type $error' (variant (case "denied" string) (case "invalid" string) (case "unavailable" string)))
    (export "error" (type $error (eq $error')))
    (export "start" (func (param "request" $request) (result u64)))
    (export "finish" (func (param "id" u64) (result (result $response (error $error)))))))
  (alias export $calls "request" (type $request))
  (alias export $calls "response" (type $response))
  (alias export $calls "error" (type $error))

  ;; The first 64 bytes hold the result. The rest holds the data of one request and its response.
  (core module $heap
    (memory (export "memory") 1)
    (global $free (mut i32) (i32.const 64))
    (func (export "realloc") (param $old i32) (param $old_size i32) (param $align i32) (param $size i32) (result i32)
      (local $new i32)
      (local.set $new (i32.and (i32.add (global.get $free) (i32.const 7)) (i32.const -8)))
      (global.set $free (i32.add (local.get $new) (local.get $size)))
      (if (i32.ge_u (i32.shr_u (global.get $free) (i32.const 16)) (memory.size))
        ;; If the memory cannot grow, the caller traps when it uses the address.
        (then (drop (memory.grow (i32.add (i32.shr_u (local.get $size) (i32.const 16)) (i32.const 2))))))
      (memory.copy (local.get $new) (local.get $old)
        (select (local.get $size) (local.get $old_size) (i32.lt_u (local.get $size) (local.get $old_size))))
      (local.get $new))
    (func (export "clear") (param i32) (global.set $free (i32.const 64))))
  (core instance $heap (instantiate $heap))
  (alias core export $heap "memory" (core memory $memory))
  (alias core export $heap "realloc" (core func $realloc))
  (alias core export $heap "clear" (core func $clear))

  (core func $start (canon lower (func $calls "start") (memory $memory)))
  (core func $finish (canon lower (func $calls "finish") (memory $memory) (realloc $realloc)))
  (core module $client
    (import "calls" "start" (func $start (param i32 i32 i32 i32 i32 i32 i32 i32) (result i64)))
    (import "calls" "finish" (func $finish (param i64 i32)))
    (func (export "send") (param i32 i32 i32 i32 i32 i32 i32 i32) (result i32)
      (call $finish
        (call $start (local.get 0) (local.get 1) (local.get 2) (local.get 3) (local.get 4) (local.get 5) (local.get 6) (local.get 7))
        (i32.const 8))
      (i32.const 8)))
  (core instance $client (instantiate $client (with "calls" (instance (export "start" (func $start)) (export "finish" (func $finish))))))

  (func $send (param "request" $request) (result (result $response (error $error)))
    (canon lift (core func $client "send") (memory $memory) (realloc $realloc) (post-return $clear)))
  (instance $exported
    (export "request" (type $request))
    (export "response" (type $response))
    (export "error" (type $error))
    (export "send" (func $send)))
  (export "manes:http/client@0.1.0" (instance $exported)))
