//! Servers like llama.cpp, which cut an answer at the end of the context, and drop the tools that a chat template lacks.

use crate::models::mock::{Mock, Reply, ask, clerk};
use crate::users::manes;
use serde_json::json;

fn counted(reason: &str, input: usize, output: usize) -> Reply {
    let usage = json!({ "prompt_tokens": input, "completion_tokens": output });
    Reply::events(&[
        json!({ "choices": [{ "delta": { "content": reason }, "finish_reason": reason }], "usage": usage, "timings": { "prompt_n": input } }),
    ])
}

#[test]
fn an_answer_gets_room_only_if_the_context_has_cut_it() {
    // The keys of the section, the server's own limit, and the exit code and the requests of the second turn.
    for (keys, cap, code, requests) in [
        ("", None, 0, 1..4),
        ("shorten = false", None, 3, 1..2),
        ("max_tokens = 70", Some(70), 3, 1..2),
        ("", Some(70), 3, 2..3),
        ("", Some(8192), 3, 1..2),
    ] {
        let model = Mock::new(move |request| match (request.text.len() / 4, cap) {
            (input, Some(cap)) if request.number > 0 => counted("length", input, cap),
            (input @ 1200.., _) => counted("length", input, 1500 - input),
            (input, _) => counted("stop", input, 300),
        });
        let desk = clerk(&[&model.section(keys)]);
        ask(&desk, &"a".repeat(4000)).args(["--thread", "t"]).ok();
        let ran = ask(&desk, &"b".repeat(1000))
            .args(["--thread", "t"])
            .exits(code);
        assert!(
            requests.contains(&(model.requests().len() - 1)),
            "{keys} {cap:?}"
        );
        if code == 0 {
            assert_eq!(ran.stdout.trim(), "stop");
            assert!(
                ran.stderr.contains("bytes of it") && !ran.stderr.contains("{\""),
                "{}",
                ran.stderr
            );
        }
    }
}

#[test]
fn a_server_that_drops_the_tools_gives_no_answer() {
    let shop = Mock::obliging(&["find"]);
    // The server's name, its claim about tools, its prompt, and the exit code.
    for (name, claim, prompt, code) in [
        ("llama.cpp", Some(false), None, 3),
        ("llama.cpp", None, Some("Hello"), 3),
        ("llama.cpp", Some(true), None, 0),
        ("llama.cpp", Some(false), Some("manes_sample_tool"), 0),
        ("nginx", Some(false), Some("Hello"), 3),
        ("nginx", None, None, 0),
    ] {
        let model = Mock::new(move |request| match request.line.split(' ').nth(1) {
            Some("/props") => Reply::json(
                200,
                json!({ "chat_template_caps": { "supports_tools": claim } }),
            ),
            Some("/apply-template") => Reply::json(200, json!({ "prompt": prompt })),
            _ => Reply {
                headers: format!("content-type: text/event-stream\r\nserver: {name}\r\n"),
                ..if name == "nginx" {
                    counted("stop", 900, 5)
                } else {
                    Reply::say("ok")
                }
            },
        });
        let desk = clerk(&[
            "tools = ['shop/*']",
            &model.section(""),
            &shop.server("shop"),
        ]);
        let ran = ask(&desk, "Where?").exits(code);
        assert_eq!(ran.stderr.contains("drops the tools"), code == 3);
        if name == "nginx" {
            let shown = manes(&desk, "doctor").run().stdout;
            assert_eq!(shown.contains("drops the tools"), code == 3, "{shown}");
        }
    }
}
