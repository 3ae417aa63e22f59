//! A command without a running host ends after its `--timeout`, and loses nothing.

use super::cmd::{Cmd, until};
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
    run(600).args(["--timeout", "1"]).exits(6);
    let next = run(0).json();
    assert_eq!(next["results"][0]["data"], "late", "{next}");
    assert_eq!(next["attempts"], 1);
}

#[test]
fn a_write_is_finished_and_the_late_result_is_printed() {
    let shop = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/pay", shop.local_addr().unwrap());
    let desk = Desk::new(&format!(
        "results = ['did']\n[agent.a]\ncomponent = {:?}\nsubscribe = ['do']\npublish = ['did']\nhttp = ['POST {url}']\n",
        components::path("script")
    ));
    let steps = json!([["http", "POST", url], ["emit", "did", "paid"]]).to_string();
    let run = Cmd::manes(&desk)
        .args(["run", "do", &steps, "--timeout", "2"])
        .start();
    until("the note", || {
        run.errors().contains("waits for it").then_some(())
    });
    let (mut request, _) = shop.accept().unwrap();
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
