//! An invalid manifest or component is refused before the host starts. The error says how to
//! correct it.

use super::cmd::Cmd;
use super::desk::{Desk, component};

/// A manifest with one agent. `more` is added to the agent's section.
fn agent(component: &str, more: &str) -> String {
    format!("[agent.one]\ncomponent = \"{component}\"\nsubscribe = [\"one.asked\"]\n{more}")
}

/// Checks that `run` and `up` refuse the desk's manifest with `code` and an error that contains
/// `words`.
#[track_caller]
fn refused(desk: &Desk, code: i32, words: &[&str]) {
    for command in [vec!["run", "one.asked"], vec!["up"]] {
        Cmd::manes(desk).args(command).refuses(code, words);
    }
}

/// Checks that neither a ledger nor a key was created. The home may contain compiled code, which
/// does not depend on a ledger.
#[track_caller]
fn assert_nothing_created(desk: &Desk) {
    assert!(!desk.ledger().exists(), "a ledger was created");
    let home = std::fs::read_dir(desk.home())
        .expect("a home")
        .filter_map(|entry| Some(entry.ok()?.file_name()));
    assert!(
        home.into_iter().all(|name| name == "cache"),
        "something was left in the home"
    );
}

#[test]
fn a_missing_manifest_is_named_with_the_option_that_names_another() {
    let desk = Desk::new("");
    std::fs::remove_file(desk.manifest()).expect("it was there");
    refused(&desk, 2, &["manes.toml", "--manifest"]);
    assert!(!desk.ledger().exists(), "no ledger may be created");
}

#[test]
fn an_unknown_key_is_shown_with_its_line_and_column() {
    let component = component("perceptor");
    let desk = Desk::new(&agent(&component.to_string_lossy(), "publsh = [\"a.b\"]\n"));
    refused(
        &desk,
        2,
        &[
            "manes.toml",
            "line 4, column 1",
            "publsh",
            "did you mean publish?",
        ],
    );
    desk.write_manifest(&agent(
        &component.to_string_lossy(),
        "[agent.one.limits]\nmemory = 1\n",
    ));
    refused(&desk, 2, &["line 5, column 1", "memory", "memory_mib"]);
    desk.write_manifest("[agents.one]\n");
    refused(&desk, 2, &["line 1, column 2", "agents"]);
    assert!(!desk.ledger().exists(), "no ledger may be created");
}

#[test]
fn text_that_is_no_toml_is_shown_with_its_line_and_column() {
    let desk = Desk::new("results = [\n");
    refused(&desk, 2, &["TOML parse error at line"]);
    desk.write_manifest("\n\nresults = 7\n");
    refused(&desk, 2, &["line 3, column 11"]);
}

#[test]
fn an_invalid_manifest_key_is_refused_by_name() {
    let perceptor = component("perceptor");
    let path = perceptor.to_string_lossy();
    for (manifest, words) in [
        (
            agent(&path, "concurrency = 0\n"),
            vec!["line 4, column 1", "4 | concurrency = 0", "one"],
        ),
        (
            agent(&path, "limits = { fuel = 0 }\n"),
            vec!["line 4, column 1", "fuel"],
        ),
        (
            agent(&path, "concurrency = 100001\n"),
            vec!["one", "100000"],
        ),
        (agent(&path, "publish = [\"a b\"]\n"), vec!["line 4", "a b"]),
        (
            agent(
                &path,
                "directories = [{ host = \"data\", guest = \"/data\", access = \"rw\" }]\n",
            ),
            vec!["line 4", "rw"],
        ),
        (
            agent(&path, "env = [\"A=B\"]\n"),
            vec!["line 4", "not a variable name"],
        ),
        (
            agent(
                &path,
                "directories = [{ host = \"a\", guest = \"/d\", access = \"read\" }, { host = \"b\", guest = \"/d\", access = \"read\" }]\n",
            ),
            vec!["line 4", "granted twice"],
        ),
        (
            agent(&path, "http = [\"GET\"]\n"),
            vec!["line 4", "METHOD host/path"],
        ),
        (
            format!("[agent.one]\ncomponent = \"{path}\"\nsubscribe = []\n"),
            vec!["one", "subscribe"],
        ),
        (
            "[agent.one]\nsubscribe = [\"a\"]\n".to_owned(),
            vec!["component"],
        ),
        (
            agent(&path, "[capability.one]\ncomponent = \"x.wasm\"\n"),
            vec!["line 4, column 13", "rename"],
        ),
        (
            agent(&path, "").replace("agent.one", "agent.\"one two\""),
            vec!["one two"],
        ),
        (
            agent(&path, "").replace("agent.one", "agent.host"),
            vec!["host"],
        ),
    ] {
        let desk = Desk::new(&manifest);
        refused(&desk, 2, &words);
        assert!(
            !desk.ledger().exists(),
            "no ledger may be created:\n{manifest}"
        );
    }
}

#[test]
fn a_missing_component_file_is_named() {
    let desk = Desk::new(&agent("parts/nowhere.wasm", ""));
    refused(
        &desk,
        1,
        &[
            "line 2, column 1",
            "agent one",
            "parts/nowhere.wasm",
            "No such file",
            "build it first",
        ],
    );
    assert_nothing_created(&desk);
    let capability = "[capability.two]\ncomponent = \"parts/two.wasm\"\n";
    desk.write_manifest(&(agent(&component("perceptor").to_string_lossy(), "") + capability));
    refused(
        &desk,
        1,
        &["capability two", "parts/two.wasm", "build it first"],
    );
    assert_nothing_created(&desk);
    // A component that is not loaded at the start can be built later.
    desk.write_manifest(
        &(agent(&component("perceptor").to_string_lossy(), "") + capability + "load = false\n"),
    );
    Cmd::manes(&desk)
        .args(["run", "two.asked"])
        .refuses(2, &["no agent subscribes to two.asked"]);
    assert!(desk.ledger().exists(), "this host did start");
}

#[test]
fn a_core_module_is_refused_with_the_target_to_build_for() {
    let desk = Desk::new(&agent("core.wasm", ""));
    std::fs::write(desk.folder().join("core.wasm"), b"\0asm\x01\0\0\0").expect("a module");
    refused(
        &desk,
        1,
        &[
            "agent one",
            "core.wasm",
            "core WebAssembly module",
            "wasm32-wasip2",
        ],
    );
    assert_nothing_created(&desk);
}

#[test]
fn a_file_that_is_no_wasm_is_refused_by_name() {
    let desk = Desk::new(&agent("text.wasm", ""));
    for bytes in [&b""[..], b"hello", b"\0asm", &[0; 4096]] {
        std::fs::write(desk.folder().join("text.wasm"), bytes).expect("a file");
        refused(
            &desk,
            1,
            &["agent one", "text.wasm", "not a usable component"],
        );
        assert_nothing_created(&desk);
    }
}

#[test]
fn a_component_of_another_role_is_refused_with_the_missing_export() {
    let desk = Desk::new(&agent(&component("table").to_string_lossy(), ""));
    refused(
        &desk,
        1,
        &[
            "agent one",
            "table.wasm",
            "does not export manes:agent/handler",
        ],
    );
    assert_nothing_created(&desk);
    let perceptor = component("perceptor");
    let capability = format!(
        "[capability.two]\ncomponent = \"{}\"\n",
        perceptor.display()
    );
    desk.write_manifest(&(agent(&perceptor.to_string_lossy(), "") + &capability));
    refused(
        &desk,
        1,
        &["capability two", "perceptor.wasm", "does not export"],
    );
    assert_nothing_created(&desk);
}

#[test]
fn a_truncated_component_never_runs() {
    let whole = std::fs::read(component("perceptor")).expect("a component");
    let desk = Desk::new(&agent("cut.wasm", ""));
    for length in [8, 100, whole.len() / 2, whole.len() - 1] {
        std::fs::write(desk.folder().join("cut.wasm"), &whole[..length]).expect("a file");
        refused(&desk, 1, &["agent one", "cut.wasm"]);
        assert_nothing_created(&desk);
    }
}

#[test]
fn a_grant_that_can_match_nothing_is_refused_with_the_name_that_was_meant() {
    let text = super::desk::csv_manifest();
    let desk = Desk::csv();
    desk.write_manifest(&text.replacen("[\"manes:table/table\"]", "[\"manes:tabel/table\"]", 1));
    refused(
        &desk,
        1,
        &[
            "capabilities = [\"manes:tabel/table\"]",
            "proposer is granted manes:tabel/table",
            "did you mean manes:table/table@0.1?",
        ],
    );
    let raised =
        "[{ interface = \"manes:table/table\", effects = { \"table.opne\" = \"write\" } }]";
    desk.write_manifest(&text.replacen("[\"manes:table/table\"]", raised, 1));
    refused(
        &desk,
        1,
        &[
            "proposer's grant of manes:table/table@0.1",
            "table.opne",
            "did you mean table.open?",
        ],
    );
}

#[test]
fn a_limit_that_a_capability_cannot_have_is_refused_with_whose_it_is() {
    let desk = Desk::csv();
    let table = "[capability.table]\nlimits = { deadline_ms = 5 }";
    desk.write_manifest(&super::desk::csv_manifest().replace("[capability.table]", table));
    refused(
        &desk,
        2,
        &["deadline_ms cannot be set for a capability", "[agent.NAME]"],
    );
    assert_nothing_created(&desk);
}

#[test]
fn paths_in_a_manifest_begin_at_the_manifest_wherever_it_is_called_from() {
    let desk = Desk::csv();
    let elsewhere = tempfile::tempdir().expect("a folder");
    let ran = Cmd::manes(&desk).args([
        "run",
        "csv.question",
        &super::desk::question_data("count", "penguins.csv"),
    ]);
    let result = ran.inside(elsewhere.path()).ok().json();
    assert_eq!(result["answer"], 344);
}

#[test]
fn a_manifest_says_where_its_ledger_lies_unless_a_command_does() {
    let greeter = component("greeter");
    let section = "subscribe = [\"hello.asked\"]\npublish = [\"hello.greeted\"]\n";
    let desk = Desk::new(&format!(
        "ledger = \"state/here\"\n[agent.greeter]\ncomponent = {greeter:?}\n{section}"
    ));
    let elsewhere = desk.folder().join("elsewhere");
    std::fs::create_dir_all(&elsewhere).expect("a folder");
    // The path is relative to the manifest, not to the current folder.
    let with_manifest = |args: &[&str]| {
        Cmd::bare(&desk)
            .inside(&elsewhere)
            .args(["--manifest".as_ref(), desk.manifest().as_os_str()])
            .args(args)
    };
    with_manifest(&["run", "hello.asked", "{\"name\":\"Ada\"}"]).exits(3);
    assert!(
        desk.folder().join("state/here/segments").is_dir()
            && !desk.folder().join(".manes").exists()
    );
    assert_eq!(
        with_manifest(&["flows", "--json"])
            .ok()
            .json()
            .as_array()
            .map(Vec::len),
        Some(1)
    );
    Cmd::manes(&desk).arg("flows").refuses(2, &["no ledger in"]);
    desk.write_manifest("ledger = \"\"\n");
    with_manifest(&["run", "a.b"]).refuses(2, &["line 1, column 1", "has no name"]);
}

#[test]
fn files_that_the_host_depends_on_cannot_be_granted() {
    let script = component("script");
    let grant = |host: &str, access: &str| {
        format!("directories = [{{ host = \"{host}\", guest = \"/in\", access = \"{access}\" }}]\n")
    };
    let build = "build = \"true\"\n";
    let desk = Desk::new("");
    std::fs::create_dir_all(desk.folder().join("src/parts")).expect("a folder");
    std::fs::create_dir_all(desk.folder().join("bin")).expect("a folder");
    std::fs::copy(&script, desk.folder().join("bin/script.wasm")).expect("a component");
    for (host, access, more, why) in [
        (
            ".",
            "read",
            "",
            "the ledger, which contains all data of agents",
        ),
        ("home", "read", "", "the host's keys"),
        ("home/control", "read", "", "the host's keys"),
        ("bin", "read-write", "", "a component"),
        (
            "src/parts",
            "read-write",
            build,
            "files that a `build` command reads and runs with your rights",
        ),
    ] {
        std::fs::create_dir_all(desk.folder().join(host)).expect("a folder");
        desk.write_manifest(&agent("bin/script.wasm", &(grant(host, access) + more)));
        refused(
            &desk,
            1,
            &["line 4, column 1", "cannot grant /in to one: ", why],
        );
        assert!(!desk.ledger().exists(), "a ledger was created");
    }
    // If the ledger is in another folder, an agent can read the whole project. It must not write
    // there: it could give itself more grants.
    let apart = tempfile::tempdir().expect("a folder");
    let run = || {
        let run = Cmd::bare(&desk)
            .env("MANES_HOME", apart.path().join("home"))
            .args(["run", "one.asked", "[]"]);
        run.args(["--ledger".as_ref(), apart.path().join("ledger").as_os_str()])
    };
    desk.write_manifest(&agent("bin/script.wasm", &grant(".", "read-write")));
    run().refuses(1, &["line 4, column 1", "manes.toml, the manifest"]);
    for (host, access, more) in [
        (".", "read", build),
        ("data", "read-write", build),
        ("src/parts", "read-write", ""),
    ] {
        desk.write_manifest(&agent("bin/script.wasm", &(grant(host, access) + more)));
        run().ok();
    }
}
