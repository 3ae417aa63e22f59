//! Runs every command line of the documentation, in a folder with the files and flows that the
//! examples name. [`super::tutorial`] tests the pages whose commands run in order.
//!
//! An example that is missing in the table below fails the test. The table says what each example
//! needs and how it ends.

use super::terminal::Terminal;
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, component, copy, csv_manifest, question_data, repository};
use manes_tests::docs::blocks;
use std::collections::BTreeSet;
use std::path::Path;

/// The state that an example needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needs {
    /// Only the prepared folder.
    Nothing,
    /// A running host.
    Host,
    /// The command runs until it is stopped.
    Stop,
    /// A build. The tutorial tests these commands.
    Build,
}

/// The beginning of each example, what it needs, and its exit code in the prepared folder.
const EXAMPLES: [(&str, Needs, i32); 73] = [
    ("manes agents", Needs::Host, 0),
    ("manes answer 7c1e", Needs::Host, 2), // no question is open
    ("manes answer", Needs::Nothing, 0),
    ("manes apply", Needs::Host, 0),
    ("manes backup", Needs::Nothing, 0),
    ("manes compact", Needs::Nothing, 0),
    ("manes copy", Needs::Nothing, 1), // there is no server
    ("manes baseline clerk --set", Needs::Host, 2), // the manifest has no such agent
    ("manes baseline", Needs::Host, 0),
    ("manes build", Needs::Build, 0),
    ("manes cancel", Needs::Host, 2), // the flow has ended
    ("manes checkpoint", Needs::Nothing, 0),
    ("manes completion", Needs::Nothing, 0),
    ("manes dashboard", Needs::Host, 0),
    ("manes dead 7c1e", Needs::Nothing, 0),
    ("manes dead", Needs::Nothing, 0),
    ("manes deploy", Needs::Host, 0),
    ("manes retry", Needs::Host, 0),
    ("manes rollback", Needs::Host, 0),
    ("manes dismiss", Needs::Nothing, 2), // `manes requeue` needs the only dead letter
    ("manes doctor", Needs::Nothing, 0),
    ("manes emit", Needs::Host, 0),
    ("manes eval --set", Needs::Nothing, 2), // the manifest has no such role
    ("manes eval", Needs::Nothing, 0),
    ("manes export", Needs::Nothing, 0),
    ("manes flow ", Needs::Nothing, 0),
    ("manes flows", Needs::Nothing, 0),
    ("manes forget", Needs::Nothing, 0),
    ("manes fork", Needs::Host, 2), // a flow on another machine
    ("manes grants show", Needs::Nothing, 0),
    ("manes grants suggest", Needs::Nothing, 0),
    ("manes grants explain", Needs::Nothing, 3), // the call is denied
    ("manes hosts", Needs::Nothing, 1),          // there is no server
    ("manes inspect", Needs::Nothing, 0),
    ("manes key rotate", Needs::Nothing, 0),
    ("manes key", Needs::Nothing, 0),
    ("manes load", Needs::Host, 0),
    ("manes log", Needs::Nothing, 0),
    ("manes mcp", Needs::Nothing, 2), // the manifest offers no tools
    ("manes witness", Needs::Nothing, 0),
    ("manes workflow", Needs::Nothing, 2), // the manifest has no workflow
    ("manes score ", Needs::Nothing, 0),
    ("manes score", Needs::Nothing, 0),
    ("manes memory list", Needs::Nothing, 0),
    ("manes memory remove", Needs::Nothing, 2), // the entry is missing
    ("manes memory search", Needs::Nothing, 0),
    ("manes memory", Needs::Nothing, 0),
    ("manes passages", Needs::Nothing, 0),
    ("manes new hello", Needs::Build, 0),
    ("manes new words", Needs::Nothing, 0),
    ("manes pause", Needs::Host, 0),
    ("manes pull", Needs::Nothing, 1), // there is no registry
    ("manes push", Needs::Nothing, 2), // the manifest has another name
    ("manes receipt", Needs::Nothing, 0),
    ("manes replay", Needs::Nothing, 0),
    ("manes requeue", Needs::Host, 3), // the event is rejected again
    ("manes restore", Needs::Nothing, 2), // there is nothing to accept
    ("manes resume", Needs::Host, 0),
    ("manes run", Needs::Host, 0),
    ("manes schema", Needs::Nothing, 0),
    ("manes setup", Needs::Build, 0),
    ("manes swap", Needs::Host, 0),
    ("manes tail", Needs::Stop, 0),
    ("manes test", Needs::Nothing, 0),
    ("manes token", Needs::Host, 0),
    ("manes tools --accept", Needs::Nothing, 2), // the manifest has no such server
    ("manes tools", Needs::Nothing, 0),
    ("manes unload", Needs::Host, 2), // other agents need it
    ("manes up", Needs::Stop, 0),
    ("manes verify", Needs::Nothing, 0),
    ("manes wit add", Needs::Nothing, 0),
    ("manes wit write", Needs::Nothing, 0),
    ("manes workspace", Needs::Nothing, 2), // the flow has used no workspace
];

/// Fills the folder `work` with the files and flows that the examples name. Returns the ids of a
/// flow and of a dead letter.
fn prepare_folder(desk: &Desk, work: &Path) -> (String, String) {
    let release = work.join("target/wasm32-wasip2/release");
    let words = desk.folder().join("words/target/wasm32-wasip2/release");
    let example = work.join("examples/csv-analysis");
    [&release, &words, &example]
        .into_iter()
        .for_each(|folder| std::fs::create_dir_all(folder).expect("a folder"));
    for (name, to) in [
        ("greeter", release.join("hello.wasm")),
        ("table", release.join("table.wasm")),
        ("echo", words.join("words.wasm")),
        ("proposer", work.join("new.wasm")),
        ("prober", work.join("prober.wasm")),
    ] {
        std::fs::copy(component(name), to).expect("a copy");
    }
    for folder in [work, &example] {
        std::fs::write(folder.join("manes.toml"), csv_manifest()).expect("a manifest");
        copy(
            &repository().join("examples/csv-analysis/data"),
            &folder.join("data"),
        );
    }
    copy(
        &repository().join("examples/csv-analysis/cases"),
        &work.join("cases"),
    );
    std::fs::write(
        work.join("data/sales.csv"),
        "city,price\nRome,3\nBonn,4\nRome,5\n",
    )
    .expect("a file");
    std::fs::write(
        work.join("question.json"),
        question_data("mean price by city?", "sales.csv"),
    )
    .expect("a file");
    let question = question_data("mean price by city?", "sales.csv");
    let ran = Cmd::bare(desk)
        .inside(work)
        .args(["run", "--json", "csv.question", &question])
        .ok()
        .json();
    let flow = ran["flow"].as_str().expect("a flow").to_owned();
    Cmd::bare(desk)
        .inside(work)
        .args(["run", "csv.parsed", "no JSON"])
        .exits(3);
    let letters = Cmd::bare(desk)
        .inside(work)
        .args(["dead", "--json"])
        .ok()
        .json();
    let dead = letters[0]["activation"]
        .as_str()
        .unwrap_or_else(|| panic!("no dead letter: {letters}"))
        .to_owned();
    let checkpoint = Cmd::bare(desk).inside(work).arg("checkpoint").ok().stdout;
    std::fs::write(work.join("README.md"), "Refunds take a week.").expect("a document");
    std::fs::write(work.join("yesterday.checkpoint"), checkpoint).expect("a checkpoint");
    (flow, dead)
}

/// Pages whose commands run in order, in [`super::tutorial`].
const PAGES_RUN_IN_ORDER: [&str; 23] = [
    "docs/tutorial.md",
    "docs/witnesses.md",
    "docs/models.md",
    "docs/tools.md",
    "docs/documents.md",
    "docs/capabilities.md",
    "docs/components.md",
    "docs/workflows.md",
    "examples/coder/README.md",
    "examples/refund/README.md",
    "examples/research/README.md",
    "examples/software-team/README.md",
    "docs/approvals.md",
    "docs/rules.md",
    "docs/memory.md",
    "examples/notes/README.md",
    "examples/desk/README.md",
    "examples/polyglot/README.md",
    "docs/assistant.md",
    "examples/hello/README.md",
    "tests/pages/local.md",
    "tests/pages/host.md",
    "tests/pages/rust.md",
];

/// The page whose commands need a NATS server. `shared` tests them.
const PAGE_WITH_SERVER: &str = "docs/cluster.md";

/// The command lines of all other pages.
fn examples() -> BTreeSet<String> {
    let root = repository();
    let run_in_order = PAGES_RUN_IN_ORDER.map(|page| root.join(page));
    let mut examples = BTreeSet::new();
    for page in manes_tests::docs::pages(&root) {
        let is_language = page.starts_with(root.join("docs/languages"));
        if run_in_order.contains(&page) || is_language || page == root.join(PAGE_WITH_SERVER) {
            continue;
        }
        let text = std::fs::read_to_string(page).expect("a page");
        for block in blocks(&text) {
            for line in block
                .text
                .lines()
                .filter_map(|line| line.strip_prefix("$ "))
            {
                // Two spaces and `#` begin a comment for the reader.
                let command = line.split("  #").next().unwrap_or(line);
                examples.insert(command.trim_end().to_owned());
            }
        }
    }
    examples
}

#[test]
fn every_example_of_a_command_runs() {
    let desk = Desk::new("");
    let work = desk.folder().join("work");
    let (flow, dead) = prepare_folder(&desk, &work);
    let bin = binary("manes")
        .parent()
        .expect("a folder")
        .display()
        .to_string();
    let path = format!("{bin}:{}", std::env::var("PATH").unwrap_or_default());
    let env = [
        ("PATH", path),
        ("MANES_HOME", desk.home().display().to_string()),
    ];
    // Replaces the ids and paths of the pages with those of this test.
    let localized = |line: &str| {
        let mut command = line.to_owned();
        for flow_on_page in ["4bf9", "38a7", "4de2"] {
            command = command.replace(flow_on_page, &flow[..8]);
        }
        command = command.replace("7c1e", &dead[..8]);
        command = command.replace(
            "/mnt/backup",
            &desk.folder().join("backup").to_string_lossy(),
        );
        command.replace("/etc/bash_completion.d/manes", "completion.bash")
    };
    let mut commands: Vec<(String, Needs, i32)> = Vec::new();
    for line in examples() {
        let known = EXAMPLES
            .iter()
            .find(|(begins, ..)| line.starts_with(begins));
        let (_, needs, code) =
            known.unwrap_or_else(|| panic!("this example is missing in EXAMPLES: {line}"));
        commands.push((line, *needs, *code));
    }
    let output = |ran: &super::terminal::CommandOutput| ran.lines.join("\n");
    let mut terminal = Terminal::open(&work, &env);
    for (line, _, code) in commands
        .iter()
        .filter(|(_, needs, _)| *needs == Needs::Nothing)
    {
        let ran = terminal.run(&localized(line));
        assert_eq!(ran.code, *code, "$ {line}\n{}", output(&ran));
    }
    let mut host = Terminal::program("manes up", &work, &env);
    while !host.line().starts_with("ready") {}
    for (line, _, code) in commands
        .iter()
        .filter(|(_, needs, _)| *needs == Needs::Host)
    {
        let ran = terminal.run(&localized(line));
        assert_eq!(ran.code, *code, "$ {line}\n{}", output(&ran));
    }
    let rest = host.interrupt();
    assert!(
        rest.iter().all(|line| !line.contains("panicked")),
        "{rest:?}"
    );
    for (line, ..) in commands
        .iter()
        .filter(|(_, needs, _)| *needs == Needs::Stop)
    {
        let mut program = Terminal::program(&localized(line), &work, &env);
        if line.starts_with("manes tail") {
            terminal.run("manes emit csv.question @question.json");
        }
        let first = program.line();
        assert!(!first.contains("manes:"), "$ {line}\n{first}");
    }
}
