//! Goal: an edit for debugging changes only what was edited, and a capability can be debugged like an agent.

use super::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use manes_tests::components;
use serde_json::{Value, json};

fn desk(more: &str) -> Desk {
    Desk::new(&format!(
        "results = ['done']\n[agent.clerk]\ncomponent = 'clerk.wasm'\nsubscribe = ['go']\npublish = ['done']\nattempts = 1\n\
         capabilities = ['fixture:echo/echo']\n{more}\n[capability.echo]\ncomponent = {:?}\n\
         directories = [{{ host = 'data', guest = '/out', access = 'read-write' }}]\n{more}",
        components::path("echo")
    ))
}

fn build(desk: &Desk, steps: &Value) {
    let component = components::with_burnt_script(steps).unwrap();
    std::fs::write(desk.folder().join("clerk.wasm"), component).unwrap();
}

#[track_caller]
fn record(desk: &Desk, steps: &Value, code: i32) -> String {
    build(desk, steps);
    let ran = manes(desk, "run go {} --json").exits(code).json();
    ran["flow"].as_str().unwrap().to_owned()
}

#[test]
fn a_new_log_line_leaves_the_readings_of_the_clock_where_they_were() {
    let desk = desk("");
    let (now, report) = (json!(["now"]), json!(["report", "done"]));
    // `repeat` adds no value to the report, so only the readings of `now` are compared.
    let silent = |step: Value| json!(["repeat", 1, step]);
    let (stamp, pad) = (silent(json!(["now"])), json!(["repeat", 0, ["now"]]));
    let line = |text: &str| silent(json!(["log", "info", text]));
    let print = silent(json!(["out", "stderr", "write", "new\n"]));
    let steps = |[a, b]: [&Value; 2], [c, d]: [&Value; 2]| {
        json!([
            a,
            b,
            stamp,
            line("old"),
            now,
            ["echo", "x"],
            now,
            c,
            d,
            now,
            report
        ])
    };
    let flow = record(&desk, &steps([&pad, &pad], [&pad, &pad]), 0);
    let new = line("new");
    for (edit, code, shifted) in [
        (steps([&stamp, &new], [&pad, &pad]), 0, json!([])),
        (steps([&stamp, &new], [&stamp, &print]), 0, json!([])),
        (steps([&new, &pad], [&print, &pad]), 0, json!([])),
        (
            steps([&pad, &pad], [&stamp, &pad]),
            4,
            json!(["monotonic-clock"]),
        ),
        (
            steps([&stamp, &pad], [&pad, &pad]),
            4,
            json!(["monotonic-clock"]),
        ),
    ] {
        build(&desk, &edit);
        let replayed = manes(&desk, &format!("replay {flow} --current --json")).run();
        assert_eq!(replayed.json()[0]["shifted_clocks"], shifted, "{edit}");
        assert!(
            replayed.code == Some(0) || code == 4,
            "{edit}: {}",
            replayed.stdout
        );
    }
    let shown = manes(&desk, &format!("replay {flow} --current"))
        .exits(4)
        .stdout;
    assert!(shown.contains("clock readings have shifted"), "{shown}");
}

#[test]
fn a_capability_runs_again_from_its_own_records() {
    let desk = desk("");
    let steps = json!([
        ["count"],
        ["store", "a", "tea"],
        ["load", "/out/a"],
        ["look"],
        ["counter", 2, [3]],
        ["count"]
    ]);
    let flow = record(&desk, &steps, 0);
    std::fs::remove_file(desk.data("a")).unwrap();
    let replay = |options: &str| manes(&desk, &format!("replay {flow} --capability {options}"));
    let ran = replay("echo -v").ok();
    assert!(
        ran.stdout.contains("identical") && ran.stderr.contains("looked at the clock"),
        "{}",
        ran.stderr
    );
    assert!(!desk.data("a").exists());
    replay("echo --current").ok();
    replay("other").refuses(2, &["no capability named other"]);

    let other =
        components::with_replaced_text(&components::bytes("echo").unwrap(), "/out/", "/out.")
            .unwrap();
    std::fs::write(desk.folder().join("other.wasm"), other).unwrap();
    let with_other = replay("echo --component").arg(desk.folder().join("other.wasm"));
    assert!(with_other.exits(4).stdout.contains("diverged clerk/echo"));

    let export = desk.folder().join("flow.manes");
    std::fs::write(&export, manes(&desk, &format!("export {flow}")).ok().stdout).unwrap();
    let exported = || manes(&desk, "replay --capability echo").arg(&export);
    exported().refuses(1, &["lack the component of echo"]);
    exported().arg("--current").ok();

    let crashed = record(&desk, &json!([["echo-panic", "no order"]]), 3);
    let again = manes(&desk, &format!("replay {crashed} --capability echo"))
        .ok()
        .stdout;
    assert!(
        again.contains("fails again") && again.contains("no order"),
        "{again}"
    );
}

#[test]
fn the_fix_of_a_tool_is_proved_on_the_call_that_has_crashed_it() {
    let desk = Desk::new(
        "[model.default]\nuses = 'script:model.toml'\n[role.clerk]\nprompt = 'p'\ntools = ['box/*']\n\
         [capability.box]\ncomponent = 'box.wasm'",
    );
    let calls = "[{ name = 'box/rate', arguments = {} }, { name = 'box/work', arguments = { end-of-tool = 'x' } }]";
    let model = format!("[[reply]]\ncalls = {calls}\n[[reply]]\nafter = 'box/*'\ntext = 'ok'");
    std::fs::write(desk.folder().join("model.toml"), model).unwrap();
    let (file, broken) = (
        desk.folder().join("box.wasm"),
        components::bytes("fragile").unwrap(),
    );
    std::fs::write(&file, &broken).unwrap();
    let ran = manes(&desk, "run clerk hi").json();
    let replay = format!(
        "replay {} --capability box --current",
        ran["flow"].as_str().unwrap()
    );
    let again = manes(&desk, &replay).exits(1).stdout;
    assert!(
        again.contains("fails again") && again.contains("out of order"),
        "{again}"
    );

    // This build gets past the panic, because it looks for another argument.
    let fixed = components::with_replaced_text(&broken, "end-of-tool", "fixed-build");
    std::fs::write(&file, fixed.unwrap()).unwrap();
    let fixed = manes(&desk, &replay).ok().stdout;
    assert!(
        fixed.contains("got past the failure: clerk/box") && fixed.contains("worked"),
        "{fixed}"
    );
}

#[test]
fn a_request_is_one_line_of_a_flow() {
    let server = Mock::new(|_| Reply::json(201, "made"));
    let url = format!("http://{}", server.address);
    let desk = desk(&format!("http = ['* {url}/a/']"));
    let steps = json!([
        ["http", "POST", format!("{url}/a/b?c=d"), "tea"],
        ["http", "GET", format!("{url}/secret")],
        ["fetch", format!("{url}/a/c")]
    ]);
    let flow = record(&desk, &steps, 0);
    let folded = manes(&desk, &format!("flow {flow} --calls")).ok().stdout;
    for line in [
        format!("POST {url}/a/b?c=d  → 201"),
        format!("GET {url}/secret  denied"),
        format!("GET {url}/a/c  → 201"),
    ] {
        assert!(
            folded.contains(&line) && !folded.contains("wasi:http") && !folded.contains("wasi:io"),
            "{line}: {folded}"
        );
    }
    let all = manes(&desk, &format!("flow {flow} --all-calls"))
        .ok()
        .stdout;
    let recorded = manes(&desk, &format!("flow {flow} --calls")).json();
    let count = recorded["activations"][0]["calls"]
        .as_array()
        .unwrap()
        .len();
    assert_eq!(all.lines().filter(|line| line.contains('#')).count(), count);
}
