//! The files of each moment come back from the ledger: for the next turn, for a fork, and for `manes eval`.

use super::{Coder, printed};
use crate::models::mock::{Mock, Reply};
use serde_json::json;

/// It does not read the large files, which would make the host look at them again.
const LISTING: &str = "find /workspace ~ /tmp -mindepth 1 -printf '%p %y %m %l' -type f -size -100k -printf ' %s %T@ ' -exec md5sum {} ';' -o -print 2>&1 | sort | cat -v";

#[test]
fn a_restored_workspace_equals_the_one_that_was_left() {
    let Some(coder) = Coder::new("").map(Coder::without_root) else {
        return;
    };
    let map = "import mmap, os, time; m = mmap.mmap(os.open('mapped', os.O_RDWR), 0); m[0]";
    let (_, results) = coder.turn("--thread t", json!([
        "mkdir -p empty d/e locked ro; echo x | tee d/e/f locked/f ro/f $'odd\\n\\xff' ~/h /tmp/t same; ln same hard; ln -s /nowhere link; : > none; seq 99999 > mapped",
        "chmod 0 locked/f locked; chmod 555 ro; mv d moved; ln -s moved d; rm a.txt link; mkdir a.txt link; touch link/in",
        "touch -r same /dev/shm/time; echo y > same; touch -r /dev/shm/time same",
        format!("cp mapped other; python3 -c \"{map}; open('ready', 'w')\nwhile not os.path.exists('go'): time.sleep(0.01)\nm[0] = 66; os.remove('go')\" & until [ -e ready ]; do sleep 0.01; done"),
        "touch go; while [ -e go ]; do sleep 0.01; done",
        format!("python3 -c \"{}; m[0] = 65\"", map.replace("mapped", "other")),
        LISTING,
    ]));
    let left = results
        .iter()
        .map(|result| printed(result))
        .collect::<Vec<_>>()
        .pop()
        .unwrap();
    std::fs::remove_file(coder.desk.folder().join("checkout/a.txt")).unwrap();
    assert_eq!(coder.sh("--thread t", LISTING), left);
    assert_eq!(
        coder.sh(
            "--thread t",
            "head -qc1 mapped other; chmod -R u+rx locked; cat locked/f"
        ),
        "BAx"
    );
    coder.manes("verify").ok();
}

#[test]
fn a_workspace_keeps_its_template_and_the_ledger_stores_only_changes() {
    let Some(coder) = Coder::new("") else { return };
    coder.write(
        "checkout/large",
        &String::from_iter((0..300_000).map(|number| format!("{number}\n"))),
    );
    let stored = || {
        std::fs::metadata(coder.desk.ledger().join("segments/00000000.seg"))
            .unwrap()
            .len()
    };
    coder.turn("--thread old", json!([["read", { "path": "a.txt" }]]));
    let before = stored();
    coder.write("checkout/a.txt", "two\n");
    assert_eq!(
        coder.sh(
            "--thread new",
            "mv large moved; echo more >> moved; cat a.txt"
        ),
        "two"
    );
    assert_eq!(coder.sh("--thread old", "cat a.txt"), "one");
    assert!(
        before > 1_900_000 && stored() - before < 200_000,
        "{before} {}",
        stored()
    );
    coder.edit_manifest("template", "per = 'flow'\ntemplate");
    assert_eq!(coder.sh("--thread new", "echo *"), "a.txt large");
}

#[test]
fn a_fork_begins_with_the_files_of_its_call_and_leaves_the_thread_alone() {
    let Some(coder) = Coder::new("") else { return };
    let add = |word: &str| format!("echo {word} >> log; xargs < log");
    coder.sh("--thread t", &add("earlier"));
    let (flow, _) = coder.turn("--thread t", json!([add("a"), add("b"), add("c")]));
    coder.sh("--thread t", &add("later"));
    coder.plans.lock().unwrap()[1][2] = add("other").into();
    let fork = |flow: &str, place: usize, more: &str| {
        let (activation, calls) = coder.calls(flow);
        let forked = coder
            .manes(&format!(
                "fork {activation} --call {} --yes {more}",
                calls[place]
            ))
            .json();
        (
            forked["flow"].as_str().unwrap().to_owned(),
            printed(&coder.results()[2]),
        )
    };
    assert_eq!(fork(&flow, 1, "").1, "earlier a b other");
    let (skipping, log) = fork(
        &flow,
        1,
        r#"--answer {"ok":{"text":"skipped","data":null}}"#,
    );
    assert_eq!(log, "earlier a other");
    assert_eq!(fork(&skipping, 2, "").1, "earlier a other");
    assert_eq!(fork(&skipping, 0, "").1, "earlier a b other");
    assert_eq!(coder.sh("--thread t", "xargs < log"), "earlier a b c later");
}

#[test]
fn an_evaluation_runs_new_commands_on_the_files_of_their_moment_without_a_network() {
    let server = Mock::new(|_| Reply::json(200, "served"));
    let Some(coder) = Coder::new(&format!("connect = [{:?}]", server.address)) else {
        return;
    };
    coder.sh("--thread t", "echo earlier >> log");
    let fetch = format!("curl -s {} >> log", server.address);
    let (flow, _) = coder.turn("--thread t", json!([fetch, "echo b >> log"]));
    coder.sh("--thread t", "echo later >> log");
    coder.write("checkout/a.txt", "changed");
    assert_eq!(coder.manes("eval --since 1h").json()["same"], 3);

    let eval = |steps| {
        coder.plans.lock().unwrap()[1] = steps;
        coder
            .manes(&format!(
                "eval --text {flow} --json --set role.coder.prompt='Other.'"
            ))
            .exits(4)
            .stdout
    };
    eval(json!([
        fetch,
        "echo ' new' >> log",
        "echo b >> log",
        "cat a.txt log | xargs",
        ["diff", {}]
    ]));
    assert_eq!(printed(&coder.results()[3]), "one earlier served new b");
    assert!(coder.results()[4].contains("+earlier") && !coder.results()[4].contains("a.txt"));
    let report = eval(json!(["true", fetch]));
    assert!(
        report.contains("needs a connection") && server.requests().len() == 1,
        "{report}"
    );
}

#[test]
fn a_workflow_is_not_forked_between_the_changes_of_parallel_steps() {
    let workflows = "[workflow.beside]\nsteps = [{ do = 'coder', each = 'event' }]\n\
        [workflow.after]\nsteps = [{ name = 'a', do = 'coder', with = 'event.0' }, { do = 'coder', with = 'event.1' }]";
    let Some(coder) = Coder::new(workflows) else {
        return;
    };
    let plans = json!(
        ["a", "b"].map(|word| coder.plan(json!([format!("echo {word} >> log; xargs < log")])))
    );
    let fork_first = |workflow: &str| {
        let flow = coder.manes(&format!("run {workflow} {plans}")).json()["flow"].take();
        let flow = coder.manes("flow").arg(flow.as_str().unwrap()).json();
        let first = flow["activations"]
            .as_array()
            .unwrap()
            .iter()
            .find(|attempt| attempt.to_string().contains("\"added\""))
            .unwrap();
        coder
            .manes("fork --call 1 --yes")
            .arg(first["activation"].as_str().unwrap())
    };
    fork_first("after").ok();
    assert_eq!(printed(&coder.results()[0]), "a b");
    let refused = fork_first("beside").run().stderr;
    assert!(refused.contains("would lose or double"), "{refused}");
}

#[test]
fn an_evaluation_runs_the_edited_script_of_a_skill() {
    let Some(coder) = Coder::new("") else { return };
    coder.edit_manifest("tools", "skills = ['skills']\ntools");
    coder.write(
        "skills/lint/SKILL.md",
        "---\nname: lint\ndescription: Checks.\n---\nRun it.",
    );
    coder.write("skills/lint/it.sh", "echo old");
    coder.sh(
        "",
        &format!("sh {:?}", coder.desk.folder().join("skills/lint/it.sh")),
    );
    assert_eq!(coder.manes("eval --since 1h").json()["same"], 1);
    coder.write("skills/lint/it.sh", "echo new");
    assert_eq!(coder.manes("eval --since 1h").json()["answered"], 1);
    assert_eq!(printed(&coder.results()[0]), "new");
}
