//! `docs/json.md` documents exactly the keys that commands print with `--json`.
//!
//! Method: the test runs each command. Every key in its output must be in the example or the table
//! of its section, or in the type of `docs/types.md` that the section links to. The top-level keys
//! must be exactly those of the example, or of the type if there is no example.

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, component, csv_manifest, question_data, repository};
use manes_tests::docs::blocks;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A section of the page: the top-level keys of its value, and the paths to all documented keys.
#[derive(Clone)]
struct Section {
    keys: BTreeSet<String>,
    paths: BTreeSet<String>,
}

/// The text below each heading of a page, by the heading in lower case.
fn parts(page: &str) -> BTreeMap<String, String> {
    let text = std::fs::read_to_string(repository().join(page)).expect("the page");
    text.split("\n## ")
        .skip(1)
        .filter_map(|part| part.split_once('\n'))
        .map(|(title, rest)| (title.to_lowercase(), rest.to_owned()))
        .collect()
}

/// The key and the type in each row of a table.
fn rows(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(|line| {
        let (key, rest) = line.strip_prefix("| `")?.split_once("` | ")?;
        Some((key, rest.split_once('|')?.0))
    })
}

/// The anchor of the first link that begins with `start`, and whether the text means a list of it.
fn linked_type<'a>(text: &'a str, start: &str) -> Option<(&'a str, bool)> {
    let (before, after) = text.split_once(start)?;
    Some((after.split_once(')')?.0, before.contains("list of [")))
}

/// A value with all keys of a documented type.
fn sample(types: &BTreeMap<String, String>, (name, is_list): (&str, bool)) -> Value {
    let fields = rows(&types[name]).map(|(key, kind)| {
        let inner = linked_type(kind, "](#").map(|link| sample(types, link));
        (key.to_owned(), inner.unwrap_or_default())
    });
    let object = Value::Object(fields.collect());
    if is_list {
        Value::Array(vec![object])
    } else {
        object
    }
}

/// The keys of an object, or of the first object of a list.
fn top_level_keys(value: &Value) -> Option<BTreeSet<String>> {
    let object = value.get(0).unwrap_or(value).as_object()?;
    Some(object.keys().cloned().collect())
}

fn sections() -> BTreeMap<String, Section> {
    let types = parts("docs/types.md");
    let section = |(title, text): (String, String)| {
        let block = blocks(&text)
            .into_iter()
            .find(|block| block.language() == "json");
        let example: Value = match block {
            Some(block) => {
                serde_json::from_str(&block.text).unwrap_or_else(|error| panic!("{title}: {error}"))
            }
            None => sample(&types, linked_type(&text, "](types.md#")?),
        };
        let mut paths: BTreeSet<String> = rows(&text).map(|(path, _)| path.to_owned()).collect();
        collect(&example, "", &mut paths);
        let keys = top_level_keys(&example)?;
        Some((title, Section { keys, paths }))
    };
    parts("docs/json.md")
        .into_iter()
        .filter_map(section)
        .collect()
}

/// Collects the paths to all keys of a value.
fn collect(value: &Value, at: &str, paths: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                let path = if at.is_empty() {
                    key.clone()
                } else {
                    format!("{at}.{key}")
                };
                collect(field, &path, paths);
                paths.insert(path);
            }
        }
        Value::Array(items) => items
            .iter()
            .for_each(|item| collect(item, &format!("{at}[]"), paths)),
        _ => {}
    }
}

/// Parts of paths. Keys below them are names or recorded data, and are not documented.
const UNDOCUMENTED_BELOW: [&str; 9] = [
    "[].parameters",
    ".notes",
    "agents[].uses",
    "imports[].functions",
    "exports[].functions",
    ".args",
    ".outcome",
    "content",
    "finding",
];

impl Section {
    /// Checks that the section documents the keys of `printed`.
    #[track_caller]
    fn assert_documents(&self, title: &str, printed: &Value) {
        let mut found = BTreeSet::new();
        collect(printed, "", &mut found);
        let is_free = |path: &str| {
            UNDOCUMENTED_BELOW.iter().any(|free| {
                path.split_once(free)
                    .is_some_and(|(_, rest)| rest.starts_with(['.', '[']))
            })
        };
        let unknown: Vec<&String> = found
            .iter()
            .filter(|path| !is_free(path) && !self.paths.contains(*path))
            .collect();
        assert!(
            unknown.is_empty(),
            "{title}: docs/json.md does not have {unknown:?}"
        );
        if let Some(printed) = top_level_keys(printed) {
            assert_eq!(self.keys, printed, "{title}: the top-level keys differ");
        }
    }
}

#[test]
fn every_shape_is_as_it_is_documented() {
    let mut sections = sections();
    let mut audit = sections["manes verify"].clone();
    audit.keys.remove("open_events");
    sections.insert("manes-verify".to_owned(), audit);
    assert!(sections.len() > 30, "{:?}", sections.keys());
    let mut manifest = csv_manifest();
    let greeter = component("greeter");
    manifest += &format!(
        "\n[agent.greeter]\ncomponent = {greeter:?}\nsubscribe = [\"hello.asked\"]\npublish = [\"hello.greeted\"]\n"
    );
    let desk = Desk::csv();
    desk.write_manifest(&manifest);
    let shown = |title: &str, code: i32, cmd: Cmd| {
        let printed = cmd.arg("--json").exits(code).json();
        let section = sections
            .get(title)
            .unwrap_or_else(|| panic!("docs/json.md has no section {title}"));
        section.assert_documents(title, &printed);
        printed
    };
    let manes = |args: &[&str]| Cmd::manes(&desk).args(args);
    let bank = component("bank");
    let tools = Desk::new(&format!("[capability.bank]\ncomponent = {bank:?}\n"));
    std::fs::write(desk.folder().join("a.md"), "# Tea\nGreen").expect("a document");
    shown("manes passages", 0, manes(&["passages", "a.md"]));
    shown("manes tools", 0, Cmd::manes(&tools).arg("tools"));
    let question = question_data("mean body_mass_g by species?", "penguins.csv");
    let ran = shown("manes run", 0, manes(&["run", "csv.question", &question]));
    let flow = ran["flow"].as_str().expect("a flow").to_owned();
    shown(
        "manes run",
        3,
        manes(&["run", "hello.asked", "{\"name\": \"Ada\"}"]),
    );
    shown("manes run", 3, manes(&["run", "csv.parsed", "no JSON"]));
    let dead = shown("manes dead", 0, manes(&["dead"]))[0]["activation"]
        .as_str()
        .expect("a letter")
        .to_owned();
    shown(
        "manes emit",
        0,
        manes(&["emit", "hello.asked", "{\"name\": \"Eve\"}"]),
    );
    shown("manes flow", 0, manes(&["flow", &flow, "--calls"]));
    shown("manes flows", 0, manes(&["flows"]));
    shown("manes agents", 0, manes(&["agents"]));
    shown("manes replay", 0, manes(&["replay", &flow]));
    let other = component("greeter").to_string_lossy().into_owned();
    shown(
        "manes replay",
        4,
        manes(&[
            "replay",
            &flow,
            "--agent",
            "proposer",
            "--component",
            &other,
        ]),
    );
    std::fs::write(desk.folder().join("none.toml"), "").expect("a manifest");
    shown(
        "manes replay --policy",
        3,
        manes(&["replay", &flow, "--policy", "none.toml"]),
    );
    shown(
        "manes grants explain",
        3,
        manes(&["grants", "explain", "greeter", "publish", "x"]),
    );
    shown("manes grants show", 0, manes(&["grants", "show"]));
    shown("manes inspect", 0, manes(&["inspect", &other]));
    shown("manes verify", 0, manes(&["verify"]));
    shown("manes checkpoint", 0, manes(&["checkpoint"]));
    shown("manes witness", 0, manes(&["witness"]));
    shown("manes key list", 0, manes(&["key"]));
    shown("manes key rotate", 0, manes(&["key", "rotate"]));
    shown("manes backup", 0, manes(&["backup", "copy"]));
    shown(
        "manes compact",
        0,
        manes(&["compact", "--older-than", "30d"]),
    );
    shown("manes receipt", 0, manes(&["receipt", "5"]));
    shown("manes doctor", 0, manes(&["doctor"]));
    shown(
        "manes wit add",
        0,
        manes(&["wit", "add", &component("table").to_string_lossy()]),
    );
    shown("manes wit write", 0, manes(&["wit", "write", "plain"]));
    manes(&["memory", "set", "shared/tea", "\"green\""]).ok();
    shown("manes memory", 0, manes(&["memory"]));
    manes(&["score", &flow, "0.5", "too long"]).ok();
    shown("manes score", 0, manes(&["score"]));
    shown("manes flow", 0, manes(&["flow", &flow]));
    for _ in 0..50 {
        manes(&["emit", "hello.asked", r#"{"name":"Ada"}"#]).ok();
    }
    let last = manes(&["run", "hello.asked", r#"{"name":"Ada"}"#, "--json"]);
    last.run();
    shown(
        "manes baseline",
        0,
        manes(&["baseline", "greeter", "--set"]),
    );
    shown("manes new", 0, manes(&["new", "made"]));
    shown("manes new --list", 0, manes(&["new", "--list"]));
    shown("manes setup", 0, manes(&["setup", "rust"]));
    shown("manes test", 0, manes(&["test", "--from", &flow]));
    let change = "agent.greeter.concurrency = 2";
    shown("manes eval", 0, manes(&["eval", "--set", change]));
    let log = manes(&["log", "--json", "--last", "3"]).ok().json_lines();
    for record in &log {
        sections["manes log"].assert_documents("manes log", record);
    }
    shown(
        "manes-verify",
        0,
        Cmd::program(binary("manes-verify")).arg(desk.folder().join("copy")),
    );
    let host = desk.up();
    shown("manes pause", 0, manes(&["pause", "greeter"]));
    shown("manes pause", 0, manes(&["resume", "greeter"]));
    shown("manes load", 0, manes(&["swap", "greeter"]));
    shown("manes load", 0, manes(&["load", "table"]));
    shown("manes unload", 0, manes(&["unload", "greeter"]));
    shown("manes apply", 0, manes(&["apply"]));
    shown("manes forget", 0, manes(&["forget", "ada"]));
    shown("manes deploy", 0, manes(&["deploy"]));
    shown("manes retry", 3, manes(&["retry", &dead]));
    let requeued = manes(&["requeue", &dead, "--json"]).exits(3).json();
    sections["manes run"].assert_documents("manes requeue", &requeued);
    host.terminate();
}
