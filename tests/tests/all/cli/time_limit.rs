//! A command without a running host ends after its `--timeout`, and loses nothing.

use super::cmd::{Cmd, growing_limits, unfinished, until};
use super::desk::Desk;
use manes_tests::components;
use serde_json::json;
use std::io::Write as _;
use std::net::TcpListener;

#[test]
fn a_slow_model_is_left_to_the_next_command() {
    let desk =
        Desk::new("[role.a]\nprompt = 'Answer.'\n[model.default]\nuses = 'script:model.toml'\n");
    let run = |pause: u32| {
        let script = format!("[[reply]]\npause = {pause}\ntext = 'late'\n");
        std::fs::write(desk.folder().join("model.toml"), script).unwrap();
        Cmd::manes(&desk).args(["run", "a", "hi", "--id", "one"])
    };
    unfinished(|| run(600), |ran| ran.stderr.contains("a waits: "));
    let next = run(0).json();
    assert_eq!(next["results"][0]["data"], "late", "{next}");
    assert_eq!(next["attempts"], 1);
}

#[test]
fn a_write_is_finished_and_the_late_result_is_printed() {
    let shop = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/pay", shop.local_addr().unwrap());
    let manifest = format!(
        "results = ['did']\n[agent.a]\ncomponent = {:?}\nsubscribe = ['do']\npublish = ['did']\nhttp = ['POST {url}']\nlimits.deadline_ms = 600000\n",
        components::path("script")
    );
    let steps = json!([["http", "POST", url], ["emit", "did", "paid"]]).to_string();
    shop.set_nonblocking(true).unwrap();
    let writing = growing_limits(1).find_map(|seconds| {
        let desk = Desk::new(&manifest);
        let mut run = Cmd::manes(&desk)
            .args(["run", "do", &steps, "--timeout", &seconds.to_string()])
            .start();
        let request = until("the write, or the end of the command", || {
            let has_ended = run.has_ended();
            let request = shop.accept().ok();
            (has_ended || request.is_some()).then_some(request)
        });
        Some((desk, run, request?.0))
    });
    let (_desk, mut run, mut request) = writing.unwrap();
    until("the note", || {
        run.must_run();
        run.errors().contains("waits for it").then_some(())
    });
    request
        .write_all(b"HTTP/1.1 204 No Content\r\n\r\n")
        .unwrap();
    let ran = run.end("the late run");
    assert_eq!(
        (ran.code, ran.stdout.trim()),
        (Some(6), "paid"),
        "{}",
        ran.stderr
    );
}
