//! `manes up --watch`: saved changes become active in the running host.

use super::cmd::{Cmd, until};
use super::desk::{Desk, Up};
use crate::shared;
use serde_json::Value;
use std::path::Path;

/// Names and components of the deployed agents.
fn agents(desk: &Desk) -> Vec<(Value, Value)> {
    let deployed = Cmd::reading(desk).args(["agents", "--json"]).ok().json();
    let agents = deployed["agents"].as_array().expect("agents").iter();
    agents
        .map(|agent| (agent["name"].clone(), agent["component"].clone()))
        .collect()
}

fn script() -> Vec<u8> {
    std::fs::read(manes_tests::components::path("script")).expect("a component")
}

#[test]
fn with_watch_saved_changes_become_active() {
    let desk = Desk::new("");
    let script = script();
    let file = desk.folder().join("a.wasm");
    std::fs::write(&file, &script).expect("a file");
    let section = |name: &str| {
        format!("[agent.{name}]\ncomponent = \"a.wasm\"\nsubscribe = [\"{name}.do\"]\n")
    };
    desk.write_manifest(&section("a"));
    let up = desk.up_with(&["--watch"]);
    let agents = || agents(&desk);
    let first = agents();
    assert_eq!(first.len(), 1);
    std::fs::write(&file, [&script[..], &[0, 2, 1, b'x']].concat()).expect("written");
    let second = until("the new component", || {
        Some(agents()).filter(|agents| *agents != first)
    });
    Cmd::manes(&desk).args(["run", "a.do", "[[\"now\"]]"]).ok();
    desk.write_manifest("[agent");
    until("the refusal", || {
        up.errors().contains("nothing changed: ").then_some(())
    });
    assert_eq!(agents(), second, "a syntax error must change nothing");
    desk.write_manifest(&(section("a") + &section("b")));
    until("the new agent", || {
        Some(agents()).filter(|agents| agents.len() == 2)
    });
    Cmd::manes(&desk).args(["run", "b.do", "[[\"now\"]]"]).ok();
    desk.write_manifest(&section("b"));
    until("the end of the old one", || {
        Some(agents()).filter(|agents| agents.len() == 1 && agents[0].0 == "b")
    });
    Cmd::manes(&desk)
        .args(["run", "a.do", "[]"])
        .refuses(2, &["no agent subscribes to a.do"]);
    let ran = up.terminate();
    for words in ["loaded: a", "nothing changed: ", "loaded: b", "removed: a"] {
        assert!(
            ran.stderr.contains(words),
            "{words} is not in:\n{}",
            ran.stderr
        );
    }
    Cmd::reading(&desk).arg("verify").ok();
}

#[test]
fn with_watch_saved_sources_are_built() {
    let desk = Desk::new("");
    let file = |name: &str| desk.folder().join(name);
    std::fs::write(file("script.wasm"), script()).expect("a file");
    std::fs::write(file("b.wasm"), script()).expect("a file");
    std::fs::write(file(".gitignore"), "*.tmp\n").expect("a file");
    std::fs::create_dir(file("src")).expect("a folder");
    // The component is a script with a custom section for each source. The name of the section is
    // the content of the source.
    let save = |path: &Path, name: u8| std::fs::write(path, [0, 2, 1, name]).expect("a source");
    save(&file("src/a"), b'a');
    desk.write_manifest(
        "[agent.a]\ncomponent = \"out/a.wasm\"\nsubscribe = [\"a.do\"]\n\
         build = \"mkdir -p out && cat script.wasm $(find src -type f) > out/a.wasm\"\n\
         [agent.b]\ncomponent = \"b.wasm\"\nsubscribe = [\"b.do\"]\n",
    );
    let up = desk.up_with(&["--watch"]);
    let mut active = agents(&desk);
    let mut wait = |what: &str| {
        active = until(what, || {
            Some(agents(&desk)).filter(|agents| *agents != active)
        });
    };
    save(&file("src/a"), b'b');
    wait("a changed source");
    save(&file("new"), b'c');
    std::fs::rename(file("new"), file("src/a")).expect("renamed");
    wait("a replaced source, as many editors save it");
    std::fs::create_dir_all(file("src/deep/deeper")).expect("folders");
    save(&file("src/deep/deeper/b"), b'd');
    wait("a source in a new folder");
    std::fs::remove_dir_all(file("src/deep")).expect("removed");
    std::fs::create_dir_all(file("src/deep/deeper")).expect("folders");
    save(&file("src/deep/deeper/b"), b'e');
    wait("a source in a folder that was created again");
    save(&file("src/deep/deeper/b"), b'f');
    wait("a later change in this folder");
    let before = agents(&desk);
    save(&file("src/ignored.tmp"), b'g');
    // The host builds everything that is outdated before it loads this later change.
    std::fs::write(file("b.wasm"), [script(), vec![0, 2, 1, b'h']].concat()).expect("a file");
    let after = until("the other component", || {
        Some(agents(&desk)).filter(|agents| agents[1] != before[1])
    });
    assert_eq!(after[0], before[0], "Git ignores this file");
    assert_eq!(up.terminate().code, Some(0));
}

#[test]
fn with_watch_an_edit_during_the_start_is_applied() {
    edit_during_the_start(Cmd::manes);
    let server = shared::server::NatsServer::start("");
    edit_during_the_start(|desk| shared::manes(desk, &server.ledger("", "orders")));
}

fn edit_during_the_start(manes: impl Fn(&Desk) -> Cmd) {
    let desk = Desk::new("");
    let file = |name: &str| desk.folder().join(name);
    std::fs::write(file("script.wasm"), script()).expect("a file");
    std::fs::write(file("source"), [0, 2, 1, b'a']).expect("a source");
    std::fs::write(file("edited"), [0, 2, 1, b'b']).expect("an edit");
    // The edit is saved right after the first build has read the source.
    desk.write_manifest(
        "[agent.a]\ncomponent = \"a.wasm\"\nsubscribe = [\"a.do\"]\n\
         build = \"cat script.wasm source > a.wasm && (cmp -s edited source || cp edited source)\"\n",
    );
    let up = Up::ready(manes(&desk).args(["up", "--watch"]));
    until("the edit", || {
        up.errors().contains("loaded: a").then_some(())
    });
    let component = std::fs::read(file("a.wasm")).expect("a component");
    assert_eq!(component.last(), Some(&b'b'));
    assert_eq!(up.terminate().code, Some(0));
}

#[test]
fn with_watch_a_missing_component_is_loaded_when_it_appears() {
    let desk = Desk::new("");
    let up = desk.up_with(&["--watch"]);
    desk.write_manifest("[agent.a]\ncomponent = \"later/deep/a.wasm\"\nsubscribe = [\"a.do\"]\n");
    until("the refusal", || {
        up.errors().contains("nothing changed: ").then_some(())
    });
    assert!(agents(&desk).is_empty());
    let folder = desk.folder().join("later/deep");
    std::fs::create_dir_all(&folder).expect("folders");
    std::fs::write(folder.join("a.wasm"), script()).expect("a component");
    until("the agent", || {
        Some(agents(&desk)).filter(|agents| agents.len() == 1)
    });
    let ran = up.terminate();
    assert!(ran.stderr.contains("loaded: a"), "{}", ran.stderr);
}
