//! `manes up`, `load`, `swap` and `unload`: requests to a running host, and the ledger after the
//! host was stopped or killed.

use super::cmd::{Cmd, unfinished, until};
use super::desk::{Desk, question_data};
use manes_tests::TestHost;
use serde_json::{Value, json};

fn run(desk: &Desk, question: &str) -> Cmd {
    Cmd::manes(desk).args([
        "run",
        "csv.question",
        &question_data(question, "penguins.csv"),
    ])
}

/// The report of `verify --json`. The ledger must be valid.
#[track_caller]
fn verified(desk: &Desk) -> Value {
    Cmd::reading(desk).arg("verify").json()
}

#[test]
fn up_says_when_it_is_ready_with_its_agents_and_where_it_listens() {
    let desk = Desk::csv();
    let up = desk.up();
    assert!(
        up.control.starts_with(desk.home()),
        "{}",
        up.control.display()
    );
    let agents = up.ready["agents"].as_array().expect("agents");
    let names: Vec<_> = agents
        .iter()
        .map(|agent| agent["name"].as_str().expect("a name"))
        .collect();
    assert_eq!(
        names,
        [
            "critic",
            "decomposer",
            "executor",
            "perceptor",
            "prober",
            "proposer",
            "safety"
        ]
    );
    assert!(
        agents.iter().all(|agent| agent["state"] == "ready"),
        "{agents:?}"
    );
    assert_eq!(
        agents[5]["subscribe"],
        json!(["csv.decomposed", "csv.revise"])
    );
    let ledger = up.ready["ledger"].clone();
    up.terminate();
    assert_eq!(verified(&desk)["ledger"], ledger);
}

#[test]
fn a_run_on_a_ledger_that_a_host_holds_goes_through_that_host() {
    let desk = Desk::csv();
    let up = desk.up();
    let before = verified(&desk)["hosts"].clone();
    let ran = run(&desk, "how many rows?").ok();
    assert_eq!(ran.json()["answer"], 344);
    // The manifest of the running host applies, not the caller's.
    let elsewhere =
        Cmd::reading(&desk).args(["--manifest", "/nowhere.toml", "run", "csv.question"]);
    assert_eq!(
        elsewhere
            .arg(question_data("how many rows?", "penguins.csv"))
            .ok()
            .json()["answer"],
        344
    );
    // The exit codes are the same as without a running host.
    Cmd::manes(&desk)
        .args(["run", "csv.question", "no json"])
        .exits(3);
    Cmd::manes(&desk)
        .args(["run", "csv.nothing", "{}"])
        .refuses(2, &["csv.nothing", "csv.question"]);
    Cmd::manes(&desk)
        .args(["run", "csv.question", "a", "--id", "one"])
        .exits(3);
    Cmd::manes(&desk)
        .args(["run", "csv.question", "b", "--id", "one"])
        .refuses(3, &["different content"]);
    let stopped = up.terminate();
    assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
    let after = verified(&desk);
    assert_eq!(after["hosts"], before, "one host wrote all records");
    let starts = Cmd::reading(&desk)
        .args(["log", "--kind", "deployment", "--json"])
        .ok()
        .json_lines();
    assert_eq!(starts.len(), 8, "the callers must not deploy anything");
}

#[test]
fn reading_commands_work_beside_a_running_host() {
    let desk = Desk::csv();
    let up = desk.up();
    let flow = run(&desk, "how many rows?").json()["flow"]
        .as_str()
        .expect("a flow")
        .to_owned();
    assert_eq!(
        Cmd::reading(&desk).args(["flow", &flow]).json()["status"],
        "done"
    );
    assert_eq!(
        Cmd::reading(&desk).arg("flows").json()[0]["flow"],
        flow.as_str()
    );
    Cmd::reading(&desk).args(["replay", &flow]).ok();
    verified(&desk);
    up.signal("STOP");
    let last = Cmd::reading(&desk).args(["flows", "--last", "1"]).json();
    assert_eq!(last[0]["flow"], flow.as_str());
    up.signal("CONT");
}

#[test]
fn a_second_host_on_the_same_ledger_is_refused_and_harms_nothing() {
    let desk = Desk::csv();
    let up = desk.up();
    Cmd::manes(&desk)
        .arg("up")
        .refuses(1, &["already running", &desk.ledger().to_string_lossy()]);
    assert_eq!(
        run(&desk, "how many rows?").ok().json()["answer"],
        344,
        "the first one still answers"
    );
    assert!(up.control.exists(), "and can still be found");
    assert_eq!(up.terminate().code, Some(0));
}

#[test]
fn a_host_ends_cleanly_on_either_signal_and_the_ledger_is_whole_and_free() {
    for signal in ["TERM", "INT"] {
        let desk = Desk::csv();
        let up = desk.up();
        run(&desk, "how many rows?").ok();
        let control = up.control.clone();
        let stopped = if signal == "TERM" {
            up.terminate()
        } else {
            up.interrupt()
        };
        assert_eq!(stopped.code, Some(0), "{signal}: {}", stopped.stderr);
        assert!(!control.exists(), "{signal}: its socket is gone");
        let report = verified(&desk);
        assert_eq!(
            (&report["tail"], &report["open_attempts"]),
            (&json!(0), &json!(0)),
            "{signal}: all is signed"
        );
        // LOCK is free: both `run` and `up` can open the ledger.
        assert_eq!(run(&desk, "how many rows?").ok().json()["answer"], 344);
        assert_eq!(desk.up().terminate().code, Some(0));
        verified(&desk);
    }
}

#[test]
fn sigterm_while_a_flow_waits_ends_the_host_and_loses_nothing() {
    let desk = Desk::csv_without_table();
    let up = desk.up();
    let ask = || run(&desk, "how many rows?").args(["--id", "one", "--json"]);
    let waits = unfinished(ask, |ran| ran.stdout.contains("waits for")).json();
    let stopped = up.terminate();
    assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
    verified(&desk);
    desk.write_manifest(&super::desk::csv_manifest());
    let _up = desk.up();
    let flow = waits["flow"].as_str().expect("a flow");
    let activations = until("the flow's end", || {
        let view = Cmd::reading(&desk).args(["flow", flow]).json();
        let events = view["events"].as_array().expect("events").clone();
        events
            .iter()
            .any(|event| event["topic"] == "csv.answered")
            .then(|| view["activations"].clone())
    });
    assert_eq!(activations.as_array().expect("activations").len(), 6);
}

#[test]
fn sigterm_while_a_caller_waits_ends_the_host_and_answers_the_caller() {
    let desk = Desk::csv_without_table();
    let up = desk.up();
    let caller = run(&desk, "how many rows?")
        .args(["--timeout", "600"])
        .start();
    until("the event in the ledger", || {
        let log = Cmd::reading(&desk)
            .args(["log", "--topic", "csv.decomposed", "--json"])
            .ok()
            .stdout;
        (!log.is_empty()).then_some(())
    });
    let stopped = up.terminate();
    assert!(
        matches!(stopped.code, Some(0 | 1)),
        "{:?}: {}",
        stopped.code,
        stopped.stderr
    );
    let caller = caller.end("run, whose host stopped");
    assert!(
        matches!(caller.code, Some(1..=6)),
        "no result may be claimed: {:?} {}",
        caller.code,
        caller.stdout
    );
    assert_eq!(caller.stdout, "");
    verified(&desk);
}

#[test]
fn after_a_kill_the_next_command_finds_no_host_and_opens_the_ledger_itself() {
    let desk = Desk::csv();
    let up = desk.up();
    run(&desk, "how many rows?").ok();
    let control = up.control.clone();
    up.kill();
    assert!(control.exists(), "a killed host cannot remove its socket");
    assert_eq!(run(&desk, "how many rows?").ok().json()["answer"], 344);
    let report = verified(&desk);
    assert_eq!(report["tail"], 0);
    Cmd::manes(&desk)
        .args(["load", "table"])
        .refuses(2, &["no host is running"]);
    // The next host listens at the same path.
    let up = desk.up();
    assert_eq!(up.control, control);
    Cmd::manes(&desk).args(["load", "table"]).ok();
}

#[test]
fn load_needs_a_running_host() {
    let desk = Desk::csv();
    let folder = desk.ledger();
    Cmd::manes(&desk).args(["load", "table"]).refuses(
        2,
        &["no host is running", &folder.to_string_lossy(), "manes up"],
    );
    assert!(!folder.exists(), "no ledger may be created");
}

#[test]
fn a_waiting_agent_is_shown_with_the_interface_that_it_lacks() {
    let desk = Desk::csv_without_table();
    let up = Cmd::manes(&desk).arg("up").start();
    until("the host", || {
        up.errors().contains("stop with").then_some(())
    });
    let awaited = |text: String| -> Vec<String> {
        text.lines()
            .filter_map(|line| Some(line.split_once("waits for ")?.1.to_owned()))
            .collect()
    };
    let listed = || awaited(Cmd::manes(&desk).arg("agents").ok().stdout);
    let announced = awaited(up.errors());
    assert_eq!(announced.len(), 3, "{}", up.errors());
    assert_eq!(listed(), announced);
    drop(up);
    assert_eq!(listed(), announced);
}

#[test]
fn load_sets_going_the_agents_that_waited_and_the_flow_that_waited() {
    let desk = Desk::csv_without_table();
    let up = desk.up();
    let agents = up.ready["agents"].as_array().expect("agents");
    let waiting: Vec<_> = agents
        .iter()
        .filter(|a| a["state"] == "waiting")
        .map(|a| a["name"].clone())
        .collect();
    assert_eq!(waiting, ["critic", "executor", "proposer"]);
    let caller = run(&desk, "how many rows?").start();
    until("the event in the ledger", || {
        let log = Cmd::reading(&desk)
            .args(["log", "--topic", "csv.decomposed", "--json"])
            .ok()
            .stdout;
        (!log.is_empty()).then_some(())
    });
    let loaded = Cmd::manes(&desk).args(["load", "table"]).json();
    assert_eq!(loaded["loaded"], "table");
    let mut started: Vec<_> = loaded["started"]
        .as_array()
        .expect("names")
        .iter()
        .filter_map(Value::as_str)
        .collect();
    started.sort_unstable();
    assert_eq!(started, ["critic", "executor", "proposer"]);
    let answered = caller.end("the run that waited");
    assert_eq!(
        (answered.code, answered.json()["answer"].clone()),
        (Some(0), json!(344)),
        "{}",
        answered.stderr
    );
    let again = Cmd::manes(&desk).args(["load", "table"]).ok().stdout;
    assert_eq!(
        again, "table is already up to date\n",
        "no agent is waiting any more"
    );
}

#[test]
fn load_refuses_an_unknown_name_and_a_component_that_does_not_fit_its_section() {
    let desk = Desk::csv();
    let _up = desk.up();
    let load =
        |name: &str, words: &[&str]| Cmd::manes(&desk).args(["load", name]).refuses(2, words);
    load(
        "nothing",
        &[
            "has no agent and no capability nothing; it has: critic, ",
            "[capability.nothing]",
        ],
    );
    load("tabel", &["no capability tabel", "did you mean table?"]);
    let load_file = |file: &str| Cmd::manes(&desk).args(["load", "table", "--component", file]);
    load_file("absent.wasm").refuses(2, &["absent.wasm"]);
    let perceptor = super::desk::component("perceptor");
    let ran = load_file(&perceptor.to_string_lossy()).run();
    assert!(
        matches!(ran.code, Some(1 | 2)) && ran.stdout.is_empty(),
        "an agent is not a capability: {}",
        ran.stderr
    );
    assert!(ran.stderr.contains("does not export"), "{}", ran.stderr);
    assert_eq!(
        run(&desk, "how many rows?").ok().json()["answer"],
        344,
        "the active component stays active"
    );
}

#[test]
fn a_capability_may_come_from_another_file_named_relative_to_the_caller() {
    let desk = Desk::csv_without_table();
    std::fs::copy(
        super::desk::component("table"),
        desk.folder().join("other.wasm"),
    )
    .expect("a copy");
    let _up = desk.up();
    Cmd::manes(&desk)
        .args(["load", "table", "--component", "other.wasm"])
        .ok();
    assert_eq!(run(&desk, "how many rows?").ok().json()["answer"], 344);
}

#[test]
fn many_callers_at_once_each_get_their_own_answer() {
    let desk = Desk::csv();
    let _up = desk.up();
    let question = |year: u64| format!("how many rows where year > {year}");
    let callers: Vec<_> = (2000..2012)
        .map(|year| (year, run(&desk, &question(year)).start()))
        .collect();
    for (year, caller) in callers {
        let ran = caller.end("one of many callers");
        assert_eq!(ran.code, Some(0), "{year}: {}", ran.stderr);
        // The penguins were observed in 2007 (110), 2008 (114) and 2009 (120).
        let expected = match year {
            ..2007 => 344,
            2007 => 234,
            2008 => 120,
            _ => 0,
        };
        let json = ran.json();
        assert_eq!(
            (&json["question"], &json["answer"]),
            (&json!(question(year)), &json!(expected))
        );
    }
}

#[test]
fn new_sections_of_the_manifest_are_loaded_swapped_and_unloaded_while_the_host_runs() {
    let desk = Desk::csv();
    let up = desk.up();
    let script = manes_tests::components::path("script");
    let manes = |args: &[&str]| Cmd::manes(&desk).args(args);
    manes(&["run", "a.do", "[]"]).refuses(2, &["no agent subscribes to a.do"]);
    let more = format!(
        "[agent.late]\ncomponent = {:?}\nsubscribe = [\"a.do\"]\n",
        script.display().to_string()
    );
    desk.write_manifest(&format!("{}{more}", super::desk::csv_manifest()));
    assert_eq!(manes(&["load", "late"]).ok().stdout, "late loaded\n");
    manes(&["run", "a.do", "[[\"now\"]]"]).ok();
    manes(&["swap", "table", "--json"]).ok();
    manes(&["swap", "nothing"]).refuses(2, &["cannot swap nothing: it is not loaded"]);
    let mut other = std::fs::read(&script).expect("a component");
    other.extend([0, 2, 1, b'x']);
    std::fs::write(desk.folder().join("other.wasm"), other).expect("a file");
    let swapped = manes(&["swap", "late", "other.wasm"]).ok();
    assert_eq!(swapped.stdout, "late swapped\n");
    assert!(
        swapped
            .stderr
            .contains("the next start uses the component in the manifest"),
        "{}",
        swapped.stderr
    );
    manes(&["run", "a.do", "[[\"now\"]]"]).ok();
    manes(&["unload", "table"]).refuses(2, &["used by critic, executor, proposer", "--force"]);
    manes(&["unload", "tabel"]).refuses(2, &["did you mean table?"]);
    let unloaded = manes(&["unload", "table", "--force", "--json"]).ok().json();
    assert_eq!(
        unloaded["waiting"],
        json!(["critic", "executor", "proposer"])
    );
    assert_eq!(
        manes(&["load", "table"]).ok().stdout,
        "table loaded · started: critic, executor, proposer\n"
    );
    assert_eq!(manes(&["unload", "late"]).ok().stdout, "late unloaded\n");
    manes(&["run", "a.do", "[]"]).refuses(2, &["no agent subscribes to a.do"]);
    assert_eq!(run(&desk, "how many rows?").ok().json()["answer"], 344);
    // A syntax error in the manifest changes nothing.
    desk.write_manifest("[agent");
    manes(&["load", "late"]).refuses(2, &["manes.toml"]);
    up.terminate();
    verified(&desk);
}

#[test]
fn work_for_one_manifest_never_goes_to_the_host_of_its_sibling() {
    let desk = Desk::csv();
    let _up = desk.up();
    let question = question_data("how many rows?", "penguins.csv");
    let with = |file: &str, args: &[&str]| {
        let other = desk.folder().join(file);
        std::fs::create_dir_all(other.parent().expect("a folder")).expect("a folder");
        std::fs::write(&other, "").expect("a file");
        Cmd::reading(&desk).args(args).arg("--manifest").arg(other)
    };
    let (run, emit) = (
        ["run", "csv.question", &question],
        ["emit", "csv.question", &question],
    );
    for args in [&run[..], &emit, &["apply"]] {
        with("staging.toml", args).refuses(2, &["staging.toml is ignored", "--ledger DIR"]);
    }
    assert_eq!(
        with("staging.toml", &["flows"]).json(),
        serde_json::json!([])
    );
    // The manifest of a checkout elsewhere reaches this host only by naming its ledger.
    let ran = with("checkout/manes.toml", &run).ok();
    assert!(ran.stderr.contains("is ignored"), "{}", ran.stderr);
}

#[test]
fn a_command_reports_files_that_are_newer_than_the_running_host() {
    let desk = Desk::new("");
    let script = std::fs::read(manes_tests::components::path("script")).expect("a component");
    let file = |name: &str| desk.folder().join(name);
    // Times from the year 2100 on are newer than all files that the host writes.
    let hours = |count: u64| {
        std::time::UNIX_EPOCH + std::time::Duration::from_secs(4_102_444_800 + 3_600 * count)
    };
    let write = |name: &str, bytes: &[u8]| {
        std::fs::write(file(name), bytes).expect("a file");
        let written = std::fs::File::options()
            .write(true)
            .open(file(name))
            .expect("the file");
        written.set_modified(hours(1)).expect("a time");
    };
    write("a.wasm", &script);
    write("b.wasm", &script);
    let section = |name: &str| {
        format!(
            "[agent.{name}]\ncomponent = \"{name}.wasm\"\nsubscribe = [\"{name}.do\"]\nbuild = \"touch {name}.wasm\"\n"
        )
    };
    desk.write_manifest(&(section("a") + &section("b")));
    let up = desk.up();
    let run_stderr = || {
        Cmd::manes(&desk)
            .args(["run", "a.do", "[[\"now\"]]"])
            .ok()
            .stderr
    };
    let quiet = |stderr: &str| stderr.lines().count() == 1 && stderr.starts_with("flow ");
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    // The component of `a`, the section of `b` and `results` change, and `c` is new. A changed
    // `build` command is not reported.
    write("a.wasm", &[&script[..], &[0, 2, 1, b'x']].concat());
    write("c.wasm", &script);
    let built = section("a").replace("touch", "touch -m");
    let changed = built + &section("b") + "publish = [\"b.out\"]\n" + &section("c");
    desk.write_manifest(&format!("results = [\"x\"]\n{changed}"));
    let hints = run_stderr();
    for words in [
        "a, b changed, but the running host still uses the old version; run `manes swap NAME`\n",
        "c is in manes.toml, but not in the running host; run `manes load c`\n",
        "results in manes.toml changed",
    ] {
        assert!(hints.contains(words), "{words} is not in:\n{hints}");
    }
    assert_eq!(hints.lines().count(), 4, "{hints}");
    // Each suggested command is sufficient. After it, the hint no longer appears.
    desk.write_manifest(&changed);
    for advice in [["swap", "a"], ["swap", "b"], ["load", "c"]] {
        let followed = Cmd::manes(&desk).args(advice).ok().stderr;
        assert!(!followed.contains(&format!("{} ", advice[1])), "{followed}");
    }
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    desk.write_manifest(&changed.replace(&section("c"), ""));
    assert!(
        run_stderr().starts_with(
            "c is in the running host, but no longer in manes.toml; run `manes unload c`\n"
        ),
        "{}",
        run_stderr()
    );
    desk.write_manifest(&changed);
    // First a newer source file, then an invalid manifest.
    std::fs::File::create(file("lib.rs"))
        .and_then(|source| source.set_modified(hours(2)))
        .expect("a source");
    assert!(
        run_stderr().contains("a, b, c are older than their sources; run `manes build && manes swap NAME`, or use `manes up --watch`\n")
    );
    desk.write_manifest(&changed.replace("b.out", "b.other"));
    let hints = run_stderr();
    assert!(hints.matches("manes swap").count() == 1, "{hints}");
    std::fs::remove_file(file("lib.rs")).expect("removed");
    desk.write_manifest("[agent");
    let hints = run_stderr();
    assert!(
        hints.starts_with(
            "manes.toml is invalid, so the running host keeps its current manifest:\n  "
        ),
        "{hints}"
    );
    // A component that a command unloaded or swapped gives no hint, because the user wanted it.
    desk.write_manifest(&changed);
    Cmd::manes(&desk).args(["unload", "c"]).ok();
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    Cmd::manes(&desk)
        .args(["run", "c.do", "[]"])
        .refuses(2, &["c is not loaded; run `manes load c`"]);
    desk.write_manifest(&changed.replace(&section("c"), ""));
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    Cmd::manes(&desk).args(["swap", "b", "c.wasm"]).ok();
    Cmd::manes(&desk).args(["swap", "a", "c.wasm"]).ok();
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    // Files in a folder that an agent can write are not sources, and neither is the log of a host.
    std::fs::create_dir_all(file("out")).expect("a folder");
    for name in ["out/written.txt", "up.log"] {
        std::fs::File::create(file(name))
            .and_then(|file| file.set_modified(hours(3)))
            .expect("a file");
    }
    let grant = "directories = [{ host = \"./out\", guest = \"/out\", access = \"read-write\" }]\n";
    desk.write_manifest(&(section("a") + grant + &section("b") + "publish = [\"b.out\"]\n"));
    Cmd::manes(&desk).args(["swap", "a"]).ok();
    assert!(quiet(&run_stderr()), "{}", run_stderr());
    // A grant of a missing folder is refused.
    desk.write_manifest(&(section("a") + &grant.replace("./out", "nowhere") + &section("b")));
    Cmd::manes(&desk)
        .args(["swap", "a"])
        .refuses(2, &["cannot grant /out to a: folder "]);
    up.terminate();
    let refused = Cmd::manes(&desk).arg("up").exits(1);
    assert!(
        refused.stderr.contains("line 5, column 1") && refused.stderr.contains("does not exist"),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_timeout_reports_running_attempts_and_retries() {
    let component = |name: &str| {
        format!(
            "component = {:?}\n",
            manes_tests::components::path(name).display().to_string()
        )
    };
    let agent = format!("[agent.a]\n{}subscribe = [\"a.do\"]\n", component("script"));
    let echo = format!(
        "capabilities = [\"fixture:echo/echo\"]\n[capability.echo]\n{}",
        component("echo")
    );
    let gate = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}/", gate.local_addr().expect("an address"));
    let section = format!("{agent}http = ['GET {url}']\nlimits.deadline_ms = 3_600_000\n{echo}");
    let desk = Desk::new(&section);
    let up = desk.up();
    let work = "[[\"sleep\", 3000000]]";
    Cmd::manes(&desk).args(["emit", "a.do", work]).ok();
    let running = || {
        Cmd::manes(&desk).args(["agents", "--json"]).ok().json()["agents"][0]["running"].as_u64()
    };
    until("the attempt", || running().filter(|count| *count == 1));
    let run = |id: &str, work: &str| Cmd::manes(&desk).args(["run", "a.do", work, "--id", id]);
    unfinished(
        || run("late", work),
        |ran| ran.stderr.contains("a has 2 running attempts"),
    );
    // The agent is paused before this attempt fails, so that its retry never begins.
    let failing = json!([["http", "GET", url], ["echo-panic", "gone"]]).to_string();
    Cmd::manes(&desk)
        .args(["emit", "a.do", &failing, "--id", "retrying"])
        .ok();
    gate.set_nonblocking(true).expect("a socket");
    let request = until("the request", || gate.accept().ok());
    Cmd::manes(&desk).args(["pause", "a"]).ok();
    drop((gate, request));
    let retrying = unfinished(
        || run("retrying", &failing),
        |ran| ran.stderr.contains("a will retry"),
    );
    assert!(
        retrying.stderr.contains("capability echo failed"),
        "{}",
        retrying.stderr
    );
    up.kill();
}

#[test]
fn a_second_signal_leaves_a_long_attempt_to_the_next_host() {
    let sleeper = TestHost::new()
        .agent("sleeper", "script")
        .subscribe("do")
        .publish("did")
        .results("did");
    let desk = Desk::new(&sleeper.limits("deadline_ms = 3_600_000").manifest());
    let up = desk.up();
    Cmd::manes(&desk)
        .args(["emit", "do", r#"[["sleep",3000000],["emit","did","x"]]"#])
        .ok();
    until("the attempt", || {
        let agents = Cmd::manes(&desk).arg("agents").json();
        (agents["agents"][0]["running"] == 1).then_some(())
    });
    let stopped = up.interrupt_twice();
    assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
    assert!(
        stopped.stderr.contains("a second Ctrl-C"),
        "{}",
        stopped.stderr
    );
    verified(&desk);
}
