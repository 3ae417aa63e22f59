use super::{events, question};
use crate::cli::cmd::until;
use crate::front_door::{start, texts, until_type};
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use crate::waiting::overlap::{results, run};
use crate::waiting::{Counter, dead_letters, juggler, replays};
use serde_json::{Value, json};

/// Each format, with the place of the text in its events.
const FORMATS: [(&str, &str); 3] = [
    ("chat", "/choices/0/delta/content"),
    ("responses", "/delta"),
    ("messages", "/delta/text"),
];

fn text_in(stream: &str, place: &str) -> String {
    events(stream)
        .iter()
        .filter_map(|event| event.pointer(place)?.as_str())
        .collect()
}

/// A step that calls `bell/ring` when it has read the first piece.
fn stream(format: &str) -> Value {
    json!([
        "stream",
        format,
        question(format, json!({ "stream": true })),
        "bell/ring"
    ])
}

fn bell(rung: &Counter) -> Mock {
    let rung = rung.clone();
    Mock::tools(&["ring"], move |_| {
        rung.add();
        json!({ "content": [] }).to_string()
    })
}

#[test]
fn the_guest_reads_text_while_the_model_writes_and_thousands_of_words_are_a_few_records() {
    let rung = Counter::default();
    let bell = bell(&rung);
    let model = Mock::new(move |request| Reply {
        pause: Reply::say_slowly(["ü ", ""], &rung, request.number + 1).pause,
        ..Reply::chat(&vec![json!({ "content": "ü " }); 4000], "stop")
    });
    let desk = juggler(&[&model.section(""), &bell.server("bell")]);
    for (format, place) in FORMATS {
        let ran = run(&desk, &json!([stream(format)])).json();
        let pieces = results(&desk, &ran);
        assert_eq!(text_in(&pieces[0], place), "ü ");
        assert_eq!(text_in(&pieces.concat(), place), "ü ".repeat(4000));
        assert!(pieces.len() < 12 && events(&pieces.concat()).len() < 20);
    }
}

#[test]
fn the_front_door_gets_the_text_once_and_without_thoughts() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |request| {
        Reply::say_slowly(
            ["<think>secret</think>one ", "two"],
            &held,
            request.number + 1,
        )
    });
    let desk = juggler(&[&model.section("")]);
    let (_up, app) = start(&desk);
    for ((format, _), stream) in FORMATS
        .into_iter()
        .flat_map(|format| [(format, false), (format, true)])
    {
        let steps = json!([
            [
                "relay",
                format,
                question(format, json!({ "stream": stream }))
            ],
            ["all"]
        ]);
        let mut reply = app.send(
            "POST /v1/runs",
            &[],
            &json!({ "topic": "go", "data": steps }).to_string(),
        );
        let mut seen = until_type(&mut reply, "text");
        assert_eq!(texts(&seen), ["one "]);
        go.add();
        seen.extend(until_type(&mut reply, "message"));
        assert_eq!(texts(&seen), ["one two"], "{format} {stream}");
    }
}

#[test]
fn a_guest_never_gets_parts_of_two_answers() {
    for is_killed in [false, true] {
        let rung = Counter::default();
        let (bell, held) = (bell(&rung), rung.clone());
        let model = Mock::new(
            move |request| match (request.number, Reply::break_off("lost")) {
                (1, begun) => Reply {
                    hangs: is_killed,
                    pause: Some((begun.body.len(), held.clone(), 1)),
                    ..begun
                },
                (number, _) => Reply::say(&format!("answer {number}")),
            },
        );
        let desk = juggler(&[
            &model.section(""),
            &bell.server("bell"),
            "repeats = [\"ring\"]",
        ]);
        let mut up = desk.up();
        let steps = json!([
            ["relay", "chat", question("chat", json!({}))],
            ["all"],
            stream("chat")
        ]);
        let sent = manes(&desk, "emit go").arg(steps.to_string()).json();
        let flow = sent["flow"].as_str().unwrap();
        if is_killed {
            until("the first piece", || bell.calls().pop());
            up.kill();
            up = desk.up();
        }
        assert_eq!(dead_letters(&desk), 0, "{}", up.errors());
        let view = replays(&desk, flow);
        assert_eq!(view["activations"][0]["status"], "interrupted");
        let result = view["events"][1]["data"].to_string();
        assert!(
            result.contains("answer 0") && result.contains("answer 2") && !result.contains("lost"),
            "{view}"
        );
        assert_eq!(model.requests().len(), 3);
    }
}

#[test]
fn a_retry_after_a_write_reads_the_same_pieces() {
    let rung = Counter::default();
    let bell = bell(&rung);
    let model = Mock::new(move |_| Reply::say_slowly(["one ", "two"], &rung, 1));
    let desk = juggler(&[&model.section(""), &bell.server("bell")]);
    let ran = run(
        &desk,
        &json!([
            stream("chat"),
            ["blocking-tool", "bell/ring", "$"],
            ["retry-once"]
        ]),
    )
    .json();
    assert_eq!(text_in(&results(&desk, &ran)[0], FORMATS[0].1), "one ");
    assert_eq!((model.requests().len(), bell.calls().len()), (1, 2));
}
