//! A separate process with limits compiles components. A component that costs too much is refused,
//! and the host continues.

use super::cmd::Cmd;
use super::desk::{Desk, Up};
use super::helper::Helper;
use manes_tests::{compile_bombs, components};

/// Starts a host with one agent `a`, and writes `bomb` to the file `bomb.wasm`.
fn host(bomb: &[u8]) -> (Desk, Up) {
    let script = components::path("script").display().to_string();
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {script:?}\nsubscribe = [\"a.do\"]\n"
    ));
    put(&desk, bomb);
    let up = desk.up();
    (desk, up)
}

fn put(desk: &Desk, bomb: &[u8]) {
    std::fs::write(desk.folder().join("bomb.wasm"), bomb).expect("a file");
}

fn swap(desk: &Desk) -> Cmd {
    Cmd::manes(desk).args(["swap", "a", "bomb.wasm"])
}

#[track_caller]
fn assert_host_works(desk: &Desk) {
    Cmd::manes(desk).args(["run", "a.do", "[[\"now\"]]"]).ok();
}

#[test]
fn a_running_host_refuses_a_component_that_is_too_expensive_to_compile() {
    let (desk, up) = host(&[]);
    for (bomb, word) in [
        (
            compile_bombs::instances(24),
            "instances, counted through all levels",
        ),
        (compile_bombs::function(49_999, 100_000), "local variables"),
        (compile_bombs::loops(3_000, 1), "loops"),
        (compile_bombs::functions(900_000), "functions"),
        // Its structure is within all limits, but its compilation needs gigabytes.
        (
            compile_bombs::loops(2_000, 9_000),
            "MiB of memory to compile; build it with optimisation",
        ),
    ] {
        put(&desk, &bomb.expect("a component"));
        swap(&desk).refuses(1, &["bomb.wasm", word]);
        assert_host_works(&desk);
    }
    assert_eq!(up.terminate().code, Some(0));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_host_stops_while_a_component_is_compiled_and_the_compiler_stops_with_it() {
    for signal in ["TERM", "INT", "KILL"] {
        // This compilation lasts until its limit. From 1 MiB on, the equal functions would come from a cache.
        let (desk, up) = host(&compile_bombs::nested_loops(100).expect("a component"));
        let swapping = swap(&desk).start();
        let compiler = Helper::of(&up, "compile");
        assert_host_works(&desk);
        match signal {
            "TERM" => assert_eq!(up.terminate().code, Some(0)),
            "INT" => assert_eq!(up.interrupt().code, Some(0)),
            _ => up.kill(),
        }
        // A compiler without a host would also end at its limit, but only after much more work.
        compiler.must_end(signal);
        let swapped = swapping.end("swap");
        assert_eq!(swapped.code, Some(1), "{signal}: {}", swapped.stderr);
        // A host that had waited for the compiler would give its verdict on the component.
        assert!(
            swapped.stderr.contains("stopped"),
            "{signal}: {}",
            swapped.stderr
        );
    }
}
