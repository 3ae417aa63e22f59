use super::{manes, results, run};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::tools::documents::{embeddings, inputs};
use crate::waiting::{Counter, replays};
use serde_json::json;

fn desk(model: &Mock, agent: &str, section: &str) -> Desk {
    super::desk(&[
        agent,
        "[memory]\nmodel = \"e\"",
        &model.model("e", "openai/e", section),
    ])
}

fn set(desk: &Desk, key: &str, value: &str) {
    manes(desk, &format!("memory set users/{key}"))
        .arg(value)
        .ok();
}

fn search(desk: &Desk, user: &str, words: &str) -> Cmd {
    run(
        desk,
        &format!("--user {user}"),
        &json!([["search", "user/", words]]),
    )
}

fn database(desk: &Desk) -> rusqlite::Connection {
    let found = Cmd::program("find")
        .arg(desk.home())
        .args(["-name", "memory.sqlite"])
        .run();
    rusqlite::Connection::open(found.stdout.trim()).unwrap()
}

fn vectors(desk: &Desk) -> u64 {
    database(desk)
        .query_row("SELECT count(*) FROM vectors", [], |row| row.get(0))
        .unwrap()
}

#[test]
fn a_user_finds_and_pays_for_own_entries_and_their_vectors_end_with_them() {
    let model = Mock::new(embeddings);
    let desk = desk(&model, "", "price = { input = 1000, output = 0 }");
    run(&desk, "", &json!([])).ok();
    set(&desk, "ada/a", "The parcels");
    database(&desk)
        .execute_batch("DROP TABLE vectors; PRAGMA user_version = 3")
        .unwrap();
    let host = desk.up();
    set(&desk, "ada/b", &("word ".repeat(160 * 40) + "Refunds"));
    set(&desk, "bob/c", "Refunds for Bob");
    let flow = search(&desk, "ada", "the money").json();
    let sent = Vec::from_iter(
        model
            .requests()
            .iter()
            .map(|request| inputs(request).concat()),
    );
    assert!(!sent.concat().contains("Bob"));
    let tokens: usize = sent.iter().map(|text| text.len() / 2).sum();
    let flow = flow["flow"].as_str().unwrap();
    let shown = manes(&desk, &format!("flow {flow}")).json();
    assert_eq!(shown["tokens"], tokens, "{shown}");

    let found = results(search(&desk, "ada", "the money"));
    let excerpt = format!("…{}Refunds", "word ".repeat(8));
    assert_eq!(
        found,
        json!([[["user/b", excerpt], ["user/a", "The parcels"]]])
    );
    assert_eq!(model.requests().len(), sent.len() + 1);
    assert_eq!(
        results(search(&desk, "bob", "money")),
        json!([[["user/c", "Refunds for Bob"]]])
    );
    drop(model);
    replays(&desk, flow);

    assert_eq!(vectors(&desk), 43);
    for (command, left) in [
        ("memory set users/ada/b new", 2),
        ("forget ada --yes", 1),
        ("memory remove users/bob/c", 0),
    ] {
        manes(&desk, command).ok();
        assert_eq!(vectors(&desk), left, "{command}");
    }
    host.terminate();
}

#[test]
fn a_vector_that_arrives_after_the_removal_of_its_entry_is_not_kept() {
    let released = Counter::default();
    let held = released.clone();
    let model = Mock::new(move |request| {
        held.reach(request.number);
        embeddings(request)
    });
    let desk = desk(&model, "", "");
    let _host = desk.up();
    set(&desk, "ada/a", "Refunds");
    let command = search(&desk, "ada", "money");
    let searching = std::thread::spawn(|| results(command));
    until("the entry is sent", || model.requests().get(1).map(drop));
    manes(&desk, "memory remove users/ada/a").ok();
    released.add();
    assert_eq!(searching.join().unwrap(), json!([[]]));
    assert_eq!(vectors(&desk), 0);
}

#[track_caller]
fn finds_and_warns(desk: &Desk, words: &str, warning: &str) {
    let ran = search(desk, "ada", words).exits(0);
    assert!(
        ran.stdout.contains("user/a") && ran.stderr.contains(warning),
        "{}{}",
        ran.stdout,
        ran.stderr
    );
}

#[test]
fn a_search_fails_if_the_model_fails_or_hangs() {
    let model = Mock::new(|request| Reply {
        hangs: request.text.contains("slow"),
        ..embeddings(request)
    });
    let desk = desk(&model, "", "timeout_s = 60");
    run(&desk, "", &json!([])).ok();
    set(&desk, "ada/a", "Refunds of poison");
    search(&desk, "ada", "refund nonsense").refuses(3, &["by meaning", "model failed"]);
    let patient = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&patient.replace("timeout_s = 60", "timeout_s = 2"));
    search(&desk, "ada", "refund slow").refuses(3, &["no answer"]);
    desk.write_manifest(&patient);
    finds_and_warns(&desk, "refund", "1 of the passages only by words");
}

#[test]
fn a_search_fails_if_the_budget_of_a_user_is_used_up() {
    for budget in ["100 tokens", "$0.10 of e", "1 calls"] {
        let model = Mock::new(embeddings);
        let desk = desk(
            &model,
            &format!("budget = [\"{budget} per user per month\"]"),
            "price = { input = 1000, output = 0 }",
        );
        let words = "refund ".repeat(20);
        search(&desk, "ada", &words).ok();
        set(&desk, "ada/a", "Refunds");
        search(&desk, "ada", &words).refuses(3, &["a budget leaves no room"]);
        assert_eq!(model.requests().len(), 1);
        search(&desk, "bob", &words).ok();
        assert_eq!(model.requests().len(), 2);
    }
}
