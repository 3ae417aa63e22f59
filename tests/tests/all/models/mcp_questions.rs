//! An MCP server asks people. Without `up`, each command is a new host with a new process of the server.

use super::mock::{Mock, clerk};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, repository};
use crate::front_door::{client, start, until_type};
use crate::waiting::juggler;
use crate::waiting::overlap::{results, run};
use serde_json::{Value, json};

const YES: [&str; 3] = ["yes", "--values", r#"{"seats":2}"#];
const BOOKED: &str = "ada {'seats': 2, 'tip': 0.5}";
const LEGACY: &str = "ask = true\nlegacy = true";

fn section() -> String {
    let program = repository().join("tests/mcp/asking.py");
    format!("[mcp.inn]\ncommand = ['python3', {program:?}]")
}

fn inn(agent: &str, server: &str) -> Desk {
    juggler(&[
        agent,
        "[model.default]\nuses = 'script'",
        &section(),
        server,
    ])
}

fn call(desk: &Desk, tool: &str, note: &str) -> Cmd {
    run(
        desk,
        &json!([["blocking-tool", format!("inn/{tool}"), note]]),
    )
}

/// Shows or answers the oldest question.
fn answer(desk: &Desk, words: &[&str]) -> Cmd {
    let open = Cmd::manes(desk).arg("answer").json();
    Cmd::manes(desk)
        .args(["answer", open[0]["id"].as_str().unwrap()])
        .args(words)
}

fn log(desk: &Desk) -> String {
    std::fs::read_to_string(desk.folder().join("log")).unwrap()
}

#[test]
fn a_form_is_checked_and_its_write_happens_and_counts_once() {
    for (server, kind) in [("ask = true", "tool"), (LEGACY, "blocking-tool")] {
        let desk = inn(
            "restrict = ['inn/book ask']\nbudget = ['1 call of inn/book per flow']",
            server,
        );
        let _up = (server == LEGACY).then(|| desk.up());
        run(
            &desk,
            &json!([[kind, "inn/book", "bob"], ["all"], ["retry-once"]]),
        )
        .exits(6);
        answer(&desk, &["yes", "--change", r#"{"note":"ada"}"#]).exits(6);
        let shown = answer(&desk, &[]).ok().stdout;
        assert!(
            shown.contains("Seats for ada?") && !shown.contains('\x1b'),
            "{shown}"
        );
        for (values, why) in [
            ("{}", "required"),
            (r#"{"seats":9}"#, "maximum"),
            (r#"{"seats":2,"day":"soon"}"#, "date"),
            (r#"{"seats":2,"code":"B"}"#, "^A"),
            (r#"{"seats":2,"tipp":1}"#, "tipp"),
        ] {
            let refused = answer(&desk, &["yes", "--values", values]).run().stderr;
            assert!(
                refused.contains("stays open") && refused.contains(why),
                "{refused}"
            );
        }
        let read = results(&desk, &answer(&desk, &YES).json()).concat();
        assert!(read.ends_with(BOOKED), "{read}");
        assert_eq!(log(&desk), "begin accept ");
    }
}

#[test]
fn a_forgotten_write_begins_again_only_with_permission() {
    for server in ["ask = true", LEGACY] {
        let desk = inn("", server);
        call(&desk, "forgetful", "ada").exits(6);
        answer(&desk, &YES).refuses(6, &["may then happen twice"]);
        assert_eq!(log(&desk), "begin ");
        assert_eq!(results(&desk, &answer(&desk, &["yes"]).json()), [BOOKED]);
        assert_eq!(log(&desk), "begin begin accept ");

        let desk = inn("", &format!("{server}\nasks_first = ['*']"));
        call(&desk, "forgetful", "ada").exits(6);
        assert_eq!(results(&desk, &answer(&desk, &YES).json()), [BOOKED]);
    }
}

#[test]
fn calls_beside_each_other_get_their_own_answers() {
    let desk = inn("", &format!("{LEGACY}\nreads = ['*']"));
    std::fs::write(desk.folder().join("overlap"), "").unwrap();
    let _up = desk.up();
    let steps = json!([
        ["tool", "inn/book", "ada"],
        ["tool", "inn/book", "bob"],
        ["finish", 0],
        ["finish", 1]
    ]);
    run(&desk, &steps).exits(6);
    answer(&desk, &YES).exits(6);
    let declined = "bob decline\n(a person has declined the question of this call: ill)";
    assert_eq!(
        results(&desk, &answer(&desk, &["no", "--reason", "ill"]).json()),
        [BOOKED, declined]
    );
    // The second read begins again if the attempt began to wait before its question arrived.
    let acted = log(&desk).replace("accept begin", "accept");
    assert_eq!(acted, "begin begin accept decline ");
}

#[test]
fn a_user_sees_and_answers_only_the_questions_that_are_meant_for_them() {
    for (server, is_for_user) in [(LEGACY, true), ("ask = 'staff'\n[people.staff]", false)] {
        let desk = inn("", server);
        let (up, stranger) = start(&desk);
        let users = ["ada", "bob"].map(|user| {
            let page = client(
                &desk,
                &up,
                &format!("{user} --chat --topics go --users {user}"),
            );
            let data = json!([["blocking-tool", "inn/book", user]]).to_string();
            page.post(
                "/v1/events",
                &json!({ "topic": "go", "data": data, "user": user }),
            )
            .json(201);
            let letter: Value = until("a question", || {
                page.get("/v1/decisions").json(200).get(0).cloned()
            });
            assert_eq!(
                letter.to_string().contains(&format!("Seats for {user}")),
                is_for_user,
                "{letter}"
            );
            (page, letter)
        });
        let [(ada, _), (bob, letter)] = &users;
        let path = format!("/v1/decisions/{}", letter["activation"].as_str().unwrap());
        let yes = json!({ "decision": "approve", "question": letter["id"], "arguments": YES[2] });
        stranger.post(&path, &yes).json(403);
        ada.post(&path, &yes).json(403);
        bob.post(&path, &yes)
            .json(if is_for_user { 200 } else { 403 });
        let mut events = bob.get(&format!("/v1/runs/{}", letter["flow"].as_str().unwrap()));
        let seen = json!(until_type(
            &mut events,
            if is_for_user { "end" } else { "approval" }
        ))
        .to_string();
        for text in ["Seats for bob", "bob {'seats': 2"] {
            assert_eq!(seen.contains(text), is_for_user, "{seen}");
        }
    }
}

#[test]
fn a_question_without_an_answer_is_dismissed() {
    let desk = inn("", "ask = 'staff'\n[people.staff]\ntimeout_s = 1");
    let _up = desk.up();
    call(&desk, "book", "ada").run();
    until("the end of the call", || {
        (log(&desk) == "begin cancel ").then_some(())
    });
}

#[test]
fn a_cancelled_flow_ends_only_the_process_of_its_own_call() {
    let desk = inn("", LEGACY);
    let _up = desk.up();
    for note in ["bob", "eve", "ada"] {
        call(&desk, "book", note).exits(6);
    }
    for note in ["bob", "eve"] {
        let open = Cmd::manes(&desk).arg("answer").json();
        Cmd::manes(&desk)
            .args(["cancel", open[0]["flow"].as_str().unwrap()])
            .ok();
        let pid = std::fs::read_to_string(desk.folder().join(format!("{note}.pid"))).unwrap();
        until("the end of the process", || {
            std::fs::read_link(format!("/proc/{pid}/exe")).err()
        });
    }
    assert_eq!(results(&desk, &answer(&desk, &YES).json()), [BOOKED]);
    assert_eq!(log(&desk), "begin begin begin accept ");
}

#[test]
fn the_reason_for_a_refusal_is_no_answer_of_the_tool() {
    let desk = inn(
        "restrict = ['inn/login only if note from tools inn/book']",
        "ask = true",
    );
    std::fs::write(desk.folder().join("signed"), "").unwrap();
    let steps = json!([
        ["blocking-tool", "inn/book", "ada"],
        ["blocking-tool", "inn/login", "decline"],
        ["blocking-tool", "inn/login", "eve"]
    ]);
    run(&desk, &steps).exits(6);
    let read = results(&desk, &answer(&desk, &["no", "--reason", "eve"]).json());
    assert_eq!(read[1], "signed in");
    assert!(read[2].contains("inn/book"), "{read:?}");
}

#[test]
fn a_call_that_has_begun_does_not_continue_with_changed_arguments() {
    let desk = inn("# rules", LEGACY);
    let _up = desk.up();
    call(&desk, "book", "ada").exits(6);
    let path = desk.folder().join("manes.toml");
    let manifest = std::fs::read_to_string(&path).unwrap();
    std::fs::write(
        path,
        manifest.replace("# rules", "restrict = ['inn/book ask']"),
    )
    .unwrap();
    Cmd::manes(&desk).arg("apply").ok();
    answer(&desk, &YES).exits(6);
    let ran = answer(&desk, &["yes", "--change", r#"{"note":"bob"}"#]).json();
    let read = results(&desk, &ran).concat();
    assert!(read.contains("was not continued"), "{read}");
    assert_eq!(log(&desk), "begin ");
}

#[test]
fn a_native_program_with_unrecorded_effects_cannot_wait_for_a_question() {
    let desk = Desk::new(&format!(
        "[agent.clerk]\nsource = 'main.py'\nfunction = 'main'\nsubscribe = ['go']\ntools = ['inn/book']\nnative.connect = ['127.0.0.1:1']\n\
         [model.default]\nuses = 'script'\n{}\nask = true",
        section()
    ));
    Cmd::manes(&desk)
        .arg("build")
        .refuses(2, &["repeats = true"]);
}

#[test]
fn only_a_web_address_becomes_a_link() {
    let desk = inn("", "ask = true");
    for link in ["javascript:alert(1)", "https://inn.example@other.example/"] {
        let read = results(&desk, &call(&desk, "login", link).json()).concat();
        assert!(
            read.contains("must begin with http") && !read.contains(link),
            "{read}"
        );
    }
    let link = "https://inn.example/in?id=7";
    call(&desk, "login", link).refuses(6, &[link]);
    std::fs::write(desk.folder().join("signed"), "").unwrap();
    assert_eq!(
        results(&desk, &answer(&desk, &["yes"]).json()),
        ["signed in"]
    );
}

#[test]
fn a_chat_shows_the_link() {
    let model = Mock::calling("inn__login", r#"{"note":"https://inn.example/a>b"}"#);
    let desk = clerk(&[
        "tools = ['inn/*']",
        &model.section(""),
        &section(),
        "ask = true",
    ]);
    let (_up, app) = start(&desk);
    for stream in [false, true] {
        let chat = json!({ "model": "clerk", "stream": stream, "messages": [{ "role": "user", "content": "Hello" }] });
        let shown = app.post("/v1/chat/completions", &chat).text();
        assert!(shown.contains("<https://inn.example/a%3Eb>"), "{shown}");
    }
}

#[test]
fn without_the_setting_no_flow_waits() {
    let advice = "add `ask = true` to [mcp.inn]";
    for (server, tool, note, expected) in [
        ("", "book", "", advice),
        ("legacy = true", "book", "", advice),
        (
            "",
            "login",
            "https://inn.example/in",
            "open https://inn.example/in",
        ),
        ("", "poll", "3", "polled"),
        ("", "poll", "never", "after 10 further requests"),
    ] {
        let desk = inn("", server);
        let read = results(&desk, &call(&desk, tool, note).json()).concat();
        assert!(read.contains(expected), "{read}");
    }
}
