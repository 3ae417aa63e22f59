//! Runs all commands of a page in order and compares the output with the page.

use super::compare::{Ids, lines_match};
use super::terminal::Terminal;
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, component, copy, repository};
use crate::languages::tools;
use manes_tests::docs::{CodeBlock, blocks};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// A command of a block, and the output that the page shows below it.
struct Step<'a> {
    command: &'a str,
    shown: Vec<&'a str>,
}

fn steps(block: &CodeBlock) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    for line in block.text.lines() {
        match (line.strip_prefix("$ "), steps.last_mut()) {
            (Some(command), _) => steps.push(Step {
                command,
                shown: Vec::new(),
            }),
            (None, Some(step)) => step.shown.push(line),
            (None, None) => panic!("line {}: a block of commands begins with one", block.line),
        }
    }
    steps
}

/// A simulated reader of a page, with two terminals and a folder.
struct Reader {
    page: &'static str,
    /// The current block with the actual output, which replaces the block in an update.
    actual_text: String,
    env: Vec<(&'static str, String)>,
    terminal: Terminal,
    other: Option<Terminal>,
    folder: PathBuf,
    ids: Ids,
}

impl Reader {
    fn new(page: &'static str, desk: &Desk) -> Self {
        // The binaries are copied to a folder outside the repository.
        let bin = desk.folder().join("bin");
        std::fs::create_dir_all(&bin).expect("a folder");
        for name in ["manes", "manes-verify"] {
            // `./justw test-installed` names the folder of an installation.
            match std::env::var_os("MANES_TEST_INSTALLED") {
                Some(installed) => symlink(Path::new(&installed).join(name), bin.join(name)),
                None => std::fs::copy(binary(name), bin.join(name)).map(drop),
            }
            .expect("a program");
        }
        let folder = desk.folder().join("work");
        std::fs::create_dir_all(&folder).expect("a folder");
        let path = format!(
            "{}:{}",
            bin.display(),
            std::env::var("PATH").unwrap_or_default()
        );
        let home = desk.home().display().to_string();
        // The build of the guests already downloaded all dependencies. A test must not use the
        // registry.
        let env = vec![
            ("PATH", path),
            ("MANES_HOME", home),
            ("CARGO_NET_OFFLINE", "true".to_owned()),
        ];
        let terminal = Terminal::open(&folder, &env);
        Self {
            page,
            actual_text: String::new(),
            env,
            terminal,
            other: None,
            folder,
            ids: Ids::default(),
        }
    }

    fn run_block(&mut self, block: &CodeBlock) {
        match (
            block.language(),
            block.attribute("file"),
            block.attribute("terminal"),
        ) {
            (_, Some(file), _) => {
                // `manes` rebuilds a component only if a source is newer. File times must be finer
                // than a second, or this change could be missed.
                std::fs::write(self.folder.join(file), with_guests_folder(&block.text))
                    .expect("a file is written");
            }
            ("console", None, None) => steps(block).iter().for_each(|step| self.step(block, step)),
            ("console", None, Some(_)) => steps(block)
                .iter()
                .for_each(|step| self.run_in_second_terminal(block, step)),
            _ => {}
        }
    }

    fn step(&mut self, block: &CodeBlock, step: &Step<'_>) {
        let command = with_guests_folder(&self.ids.with_actual_ids(step.command));
        let ran = self.terminal.run(&command);
        let actual: Vec<&str> = ran.lines.iter().map(String::as_str).collect();
        self.check(block, step, &actual);
        assert!(
            updating() || ran.code == 0,
            "{} line {}: {command}: {}",
            self.page,
            block.line,
            actual.join("\n")
        );
        self.folder = ran.folder;
    }

    fn check(&mut self, block: &CodeBlock, step: &Step<'_>, actual: &[&str]) {
        let guests = guests();
        let actual: Vec<String> = actual
            .iter()
            // A command prints this note only if the machine needs more than a second.
            .filter(|line| !line.starts_with("loading components; "))
            .map(|line| line.replace(&guests, "{{guests}}"))
            .collect();
        let actual: Vec<&str> = actual.iter().map(String::as_str).collect();
        let before = self.ids.clone();
        let matches = lines_match(&step.shown, &actual, &mut self.ids);
        if updating() {
            let lines = if matches { step.shown.clone() } else { actual };
            self.actual_text += &format!("$ {}\n{}\n", step.command, lines.join("\n"));
            if !matches {
                self.ids = before;
            }
            return;
        }
        let page = self.page;
        let line = block.line;
        let command = step.command;
        let shown = step.shown.join("\n");
        assert!(
            matches,
            "{page} line {line}: $ {command}\non the page:\n{shown}\nactual:\n{}",
            actual.join("\n")
        );
    }

    /// Runs a step in the second terminal: it starts a program, or stops it with `^C`.
    fn run_in_second_terminal(&mut self, block: &CodeBlock, step: &Step<'_>) {
        if step.command == "^C" {
            let output = self
                .other
                .take()
                .expect("something runs in the second terminal")
                .interrupt();
            self.check(
                block,
                step,
                &output.iter().map(String::as_str).collect::<Vec<_>>(),
            );
            return;
        }
        let mut terminal = Terminal::program(
            &self.ids.with_actual_ids(step.command),
            &self.folder,
            &self.env,
        );
        let mut output = vec![terminal.line()];
        // The last line that the program prints at its start begins with this word.
        while !output.last().is_some_and(|line| line.starts_with("ready")) {
            output.push(terminal.line());
        }
        self.check(
            block,
            step,
            &output.iter().map(String::as_str).collect::<Vec<_>>(),
        );
        self.other = Some(terminal);
    }
}

/// The folder with the guests' components.
fn guests() -> String {
    component("greeter")
        .parent()
        .expect("a folder")
        .display()
        .to_string()
}

/// Replaces the placeholder `{{guests}}` in the text of a page.
fn with_guests_folder(text: &str) -> String {
    text.replace("{{guests}}", &guests())
}

/// True with `MANES_UPDATE=1`: the test writes the actual output into the pages. Afterwards the
/// author marks the variable parts with `…`.
fn updating() -> bool {
    std::env::var_os("MANES_UPDATE").is_some()
}

/// Runs the commands of a page in an empty folder.
fn run_page(page: &'static str) {
    run_page_on(page, &Desk::new(""));
}

/// Runs the commands of a page in the folder `work` of a desk, which can already contain files.
fn run_page_on(page: &'static str, desk: &Desk) {
    let text = std::fs::read_to_string(repository().join(page)).expect("a page");
    let mut reader = Reader::new(page, desk);
    let blocks = blocks(&text);
    assert!(
        blocks.iter().any(|block| block.language() == "console"),
        "{page} has no commands"
    );
    for block in &blocks {
        reader.actual_text.clear();
        reader.run_block(block);
        if updating() && block.language() == "console" {
            let text = std::fs::read_to_string(repository().join(page)).expect("a page");
            let actual = reader
                .actual_text
                .replace("\n\n$", "\n$")
                .replace("\n\n", "\n");
            std::fs::write(
                repository().join(page),
                text.replacen(&block.text, &actual, 1),
            )
            .expect("the page is written");
        }
    }
    assert!(Path::new(&reader.folder).is_dir());
}

#[test]
fn the_tutorial_does_what_it_says() {
    run_page_with_languages("docs/tutorial.md", &Desk::new(""));
}

#[test]
fn the_assistant_does_what_its_page_says() {
    run_page_with_languages("docs/assistant.md", &Desk::new(""));
}

#[test]
fn a_new_rust_agent_gets_a_capability_and_a_verified_record() {
    run_page("tests/pages/rust.md");
}

#[test]
fn every_command_prints_the_documented_output_on_a_folder() {
    run_page("tests/pages/local.md");
}

#[test]
fn every_command_prints_the_documented_output_with_a_running_host() {
    run_page("tests/pages/host.md");
}

/// Runs the commands of a page in a copy of an example. `files` are its files and folders, besides the manifest.
fn run_page_in(example: &str, files: &[&str], page: &'static str) {
    let desk = Desk::new("");
    let example = repository().join("examples").join(example);
    let work = desk.folder().join("work");
    std::fs::create_dir_all(&work).expect("a folder");
    for name in files {
        match example.join(name) {
            // The example writes into this folder.
            folder if folder.join(".gitkeep").exists() => {
                std::fs::create_dir(work.join(name)).expect("a folder");
            }
            folder if folder.is_dir() => copy(&folder, &work.join(name)),
            file => drop(std::fs::copy(file, work.join(name)).expect("a copy")),
        }
    }
    let manifest = std::fs::read_to_string(example.join("manes.toml")).expect("a manifest");
    let guests = repository().join("guests").display().to_string();
    let manifest = manifest.replace("../../guests", &guests);
    std::fs::write(work.join("manes.toml"), manifest).expect("a manifest");
    run_page_on(page, &desk);
}

#[test]
fn the_smallest_example_does_what_its_page_says() {
    run_page_in("hello", &["cases"], "examples/hello/README.md");
}

#[test]
fn a_witness_exposes_a_rewritten_flow_as_the_page_shows() {
    let desk = Desk::new("");
    let witness = crate::witnesses::MockWitness::start(desk.folder(), "witness.example.org");
    let work = desk.folder().join("work");
    std::fs::create_dir_all(&work).expect("a folder");
    let manifest = std::fs::read_to_string(repository().join("examples/hello/manes.toml"));
    let guests = repository().join("guests").display().to_string();
    let manifest = manifest
        .expect("a manifest")
        .replace("../../guests", &guests);
    std::fs::write(
        work.join("manes.toml"),
        manifest + &witness.section("notary"),
    )
    .expect("a manifest");
    std::fs::write(work.join("witness.key"), &witness.key).expect("a key");
    run_page_on("docs/witnesses.md", &desk);
}

#[test]
fn an_agent_remembers_as_the_pages_show_it() {
    run_page_in("notes", &[], "examples/notes/README.md");
    run_page_in("notes", &[], "docs/memory.md");
}

#[test]
fn teams_of_agents_do_what_their_pages_say() {
    run_page("docs/workflows.md");
    run_page_in(
        "refund",
        &["shop", "model.toml"],
        "examples/refund/README.md",
    );
    let files = ["library", "model.toml"];
    run_page_in("research", &files, "examples/research/README.md");
    let files = ["work", "model.toml"];
    run_page_in("software-team", &files, "examples/software-team/README.md");
}

#[test]
fn the_coder_fixes_the_test_as_its_page_shows() {
    if crate::cli::system::with_bubblewrap().is_some() {
        let files = [
            "checkout",
            "model.toml",
            "resolve.py",
            "tasks",
            "tasks.toml",
        ];
        run_page_in("coder", &files, "examples/coder/README.md");
    }
}

#[test]
fn a_person_approves_the_payment_as_the_pages_show_it() {
    let files = ["bank", "files", "model.toml"];
    run_page_in("desk", &files, "examples/desk/README.md");
    run_page_in("desk", &files, "docs/approvals.md");
    run_page_in("desk", &files, "docs/rules.md");
}

#[test]
fn the_demo_of_the_readme_pays_the_bill_once() {
    let desk = Desk::new("");
    let demo = repository().join("examples/desk/demo.py");
    let cmd = Cmd::program("python3")
        .arg(demo)
        .env("MANES_HOME", desk.home());
    let ran = cmd.env("MANES_DEMO", desk.folder().join("demo")).ok();
    for words in [
        "denied: bank/pay: iban",
        "paid      1200 NOK to NO9386011117947\n\n",
        "identical: 1 activation",
    ] {
        assert!(
            ran.stdout.contains(words),
            "{words} is not in:\n{}",
            ran.stdout
        );
    }
}

#[test]
fn the_csv_demo_answers_its_question() {
    let desk = Desk::new("");
    let demo = repository().join("examples/csv-analysis/demo.py");
    let cmd = Cmd::program("python3")
        .arg(demo)
        .env("MANES_HOME", desk.home());
    let ran = cmd.env("MANES_DEMO", desk.folder().join("demo")).ok();
    for words in [
        "\"Gentoo\": 5076.016260162602",
        "6/6 identical, no network, equal fuel",
        "GET example.com/ · allow with",
    ] {
        assert!(
            ran.stdout.contains(words),
            "{words} is not in:\n{}",
            ran.stdout
        );
    }
}

/// Runs the commands of a page that needs the compilers of other languages.
fn run_page_with_languages(page: &'static str, desk: &Desk) {
    if tools::install(desk) {
        run_page_on(page, desk);
    }
}

#[test]
fn a_role_gets_a_model_tools_and_documents() {
    run_page("docs/models.md");
    run_page("docs/tools.md");
    run_page("docs/documents.md");
}

#[test]
fn an_agent_needs_no_sdk() {
    run_page("docs/components.md");
}

#[test]
fn a_capability_is_written_loaded_and_swapped() {
    run_page_with_languages("docs/capabilities.md", &Desk::new(""));
}

/// One test for each page, so that they run at the same time.
mod the_page_of_a_language_does_what_it_says {
    macro_rules! pages {
        ($($name:ident: $page:literal,)*) => {$(
            #[test]
            fn $name() {
                let page = concat!("docs/languages/", $page);
                super::run_page_with_languages(page, &super::Desk::new(""));
            }
        )*};
    }

    pages! {
        c: "c.md",
        cpp: "cpp.md",
        go: "go.md",
        javascript: "javascript.md",
        python: "python.md",
        rust: "rust.md",
        zig: "zig.md",
    }
}

#[test]
fn a_postcard_travels_through_all_languages() {
    let desk = Desk::new("");
    copy(
        &repository().join("examples/polyglot"),
        &desk.folder().join("work"),
    );
    run_page_with_languages("examples/polyglot/README.md", &desk);
}

#[test]
fn the_support_assistant_passes_its_case_and_replays() {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    copy(&repository().join("examples/support"), desk.folder());
    Cmd::manes(&desk).arg("test").ok();
    let question = ["run", "support", "\"Where is my order?\"", "--user", "ada"];
    let ran = Cmd::manes(&desk).args(question).arg("--json").ok().json();
    let flow = ran["flow"].as_str().expect("a flow");
    let replayed = Cmd::reading(&desk).args(["replay", flow]).ok().stdout;
    assert!(replayed.contains("identical"), "{replayed}");
}
