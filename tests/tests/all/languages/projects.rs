//! Goal: a user of each language needs only `manes`, and knows nothing about WebAssembly.
//!
//! Method: the built binary creates a project, builds it with the real compilers, runs it, tests it and replays it.

use super::tools;
use crate::cli::cmd::{Cmd, Ran};
use crate::cli::desk::{Desk, component, copy, repository};
use crate::models::mock::{Mock, Reply};
use manes_format::ids::Digest;
use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};

/// A project in a folder of a desk.
struct Project {
    desk: Desk,
    folder: PathBuf,
}

impl Project {
    /// Creates a project. `None` if the tools of the language are missing.
    fn new(language: &str, arguments: &[&str]) -> Option<Self> {
        let desk = Desk::new("");
        if !tools::install(&desk) {
            return None;
        }
        let name = arguments.first().expect("a name");
        Cmd::bare(&desk)
            .args(["new", "--lang", language])
            .args(arguments)
            .ok();
        let folder = desk.folder().join(name);
        Some(Self { desk, folder })
    }

    fn manes(&self, arguments: &[&str]) -> Cmd {
        Cmd::bare(&self.desk).inside(&self.folder).args(arguments)
    }

    fn greet(&self, name: &str) -> Cmd {
        let data = format!("{{\"name\":{name:?}}}");
        self.manes(&["run", "hello.greet", &data])
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Adds a line that crashes for a name of four letters. Returns its place, as a stack shows it.
    fn plant_crash(&self, language: &str, source: &str) -> String {
        let crash = match language {
            "rust" => "if ask.name.len() == 4 { std::process::abort() }",
            "python" => "    assert len(ask.name) != 4",
            "js" | "ts" => "if (name.length === 4) throw new RangeError('four');",
            "go" => "if len(ask.Name) == 4 { panic(4) }",
            "c" => "if (__builtin_strlen(name) == 4) __builtin_trap();",
            "cpp" => "if (ask.name.size() == 4) __builtin_trap();",
            _ => "if (ask.name.len == 4) @panic(\"four\");",
        };
        let text = std::fs::read_to_string(self.path(source)).expect("the source");
        let mut lines = Vec::from_iter(text.lines());
        let index = lines.iter().position(|line| line.contains("greeting "));
        let index = index.expect("a line that logs");
        lines.insert(index, crash);
        std::fs::write(self.path(source), lines.join("\n")).expect("written");
        let line = index + 1;
        match language {
            "python" => format!("File \"{source}\", line {line}, in greet"),
            "js" | "ts" => format!("at <anonymous> ({source}:{line})"),
            "go" => format!("hello.greet ({source}:{line})"),
            _ => format!("{source}:{line}"),
        }
    }

    #[track_caller]
    fn assert_crashes_at(&self, place: &str) {
        let component = std::fs::read(self.path(".manes/build/hello.wasm")).expect("a component");
        let folder = self.folder.to_string_lossy();
        assert!(
            !String::from_utf8_lossy(&component).contains(&*folder),
            "the component names its folder"
        );
        assert_says(&self.greet("Boom").exits(3), place);
    }
}

fn assert_says(ran: &Ran, expected: &str) {
    let text = format!("{}{}", ran.stdout, ran.stderr);
    assert!(text.contains(expected), "{expected} is not in:\n{text}");
}

/// Creates, builds, runs, tests and replays an agent. `tests` is the command for its unit tests.
#[track_caller]
fn an_agent_runs_and_replays(language: &str, source: &str, tests: &str) {
    let Some(project) = Project::new(language, &["hello"]) else {
        return;
    };
    let place = project.plant_crash(language, source);
    let first = project.greet("Ada").ok();
    assert_eq!(first.stdout, "{\"text\":\"Hello, Ada\"}\n");
    assert_says(&first, "building hello");

    // The same content is not built again: neither a new time nor a test cache counts.
    let text = std::fs::read(project.path(source)).expect("the source");
    std::fs::write(project.path(source), text).expect("written");
    std::fs::create_dir(project.path(".pytest_cache")).expect("a folder");
    std::fs::write(project.path(".pytest_cache/x"), "1").expect("written");
    let second = project.greet("Ada").args(["--json"]).ok();
    assert!(!second.stderr.contains("building"), "{}", second.stderr);

    // Python can read every file of its project while it is built.
    if language != "python" {
        let built = || {
            Digest::of(
                &std::fs::read(project.path(".manes/build/hello.wasm")).expect("a component"),
            )
        };
        let before = built();
        std::fs::write(project.path("notes.txt"), "unused").expect("written");
        project.manes(&["build"]).ok();
        assert_eq!(built(), before);
    }

    let second = second.json();
    let flow = second["flow"].as_str().expect("a flow");
    let replayed = project.manes(&["replay", flow]).ok();
    assert!(
        replayed.stdout.starts_with("identical: 1 activation"),
        "{}",
        replayed.stdout
    );
    project.greet(" ").refuses(3, &["the name is empty"]);
    project
        .manes(&["run", "hello.greet", "{}"])
        .refuses(3, &["name"]);
    project.assert_crashes_at(&place);
    assert_says(&project.manes(&["test"]).ok(), "1 passed, 0 failed");
    unit_tests(&project.folder, tests);
}

/// Creates and builds a capability.
#[track_caller]
fn a_capability_builds(language: &str, tests: &str) {
    let Some(project) = Project::new(language, &["words", "--capability"]) else {
        return;
    };
    project.manes(&["build"]).ok();
    let component = project.path(".manes/build/words.wasm");
    let inspected = Cmd::bare(&project.desk)
        .args(["inspect", "--functions"])
        .arg(component)
        .ok();
    assert_says(&inspected, "local:words/api@0.1");
    assert_says(&inspected, "count");
    unit_tests(&project.folder, tests);
}

/// Creates a toolbox, lists its tools, and calls one from an agent in Rust.
#[track_caller]
fn a_toolbox_has_tools(language: &str, tests: &str) {
    let Some(project) = Project::new(language, &["words", "--toolbox"]) else {
        return;
    };
    let tools = project.manes(&["tools"]).ok().stdout;
    assert_eq!(tools, "words/count  Counts the words of a text.\n");
    unit_tests(&project.folder, tests);

    let manifest = std::fs::read_to_string(project.path("manes.toml")).expect("a manifest");
    let agent = component("desk").display().to_string();
    let agent = format!(
        "[agent.desk]\ncomponent = \"{agent}\"\nsubscribe = [\"desk.asked\"]\npublish = [\"desk.answered\"]\n\
         models = [\"default\"]\ntools = [\"words/*\"]\n[model.default]\nuses = \"script:model.toml\"\n"
    );
    let manifest = format!("results = [\"desk.answered\"]\n{manifest}\n{agent}");
    std::fs::write(project.path("manes.toml"), manifest).expect("written");
    std::fs::write(project.path("model.toml"), COUNTING_MODEL).expect("written");
    let ran = project.manes(&["run", "desk.asked", "How long is it?"]);
    let ran = ran.arg("--json").ok().json();
    assert_eq!(
        ran["results"][0]["data"], "\"It has three words.\"",
        "{ran}"
    );
    let flow = ran["flow"].as_str().expect("a flow");
    let replayed = project.manes(&["replay", flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
}

/// A model that calls the tool, and answers only if its result is right.
const COUNTING_MODEL: &str = r#"
[[reply]]
calls = [{ name = "words/count", arguments = { text = "one  two three" } }]
[[reply]]
after = "words/count"
when  = "3"
text  = "It has three words."
"#;

/// Runs unit tests in a shell, with the installed compilers in `PATH`, and reports the skipped ones.
#[track_caller]
fn unit_tests(folder: &Path, command: &str) {
    let path = std::env::var("PATH").unwrap_or_default();
    let programs = tools::programs();
    let ran = Cmd::program("sh")
        .inside(folder)
        .env("PATH", format!("{programs}:{path}"))
        .env("PYTEST_ADDOPTS", "-rfEs --no-fold-skipped")
        // pytest cuts the reasons at this width.
        .env("COLUMNS", "300")
        .args(["-c", command])
        .ok();
    let need = match command.starts_with("pytest") {
        true => "run `./justw rotation frameworks/python/unit outside/python`".to_owned(),
        false => format!("see the conditions of these tests of `{command}`"),
    };
    manes_tests::skipped::report_inner(&(ran.stdout + &ran.stderr), &need);
}

#[test]
fn python() {
    let tests = "pytest --quiet";
    an_agent_runs_and_replays("python", "main.py", tests);
    a_capability_builds("python", tests);
    a_toolbox_has_tools("python", tests);
}

#[test]
fn javascript() {
    an_agent_runs_and_replays("js", "main.js", "npm test");
    a_capability_builds("js", "npm test");
    a_toolbox_has_tools("js", "npm test");
}

#[test]
fn typescript() {
    an_agent_runs_and_replays("ts", "main.ts", "npm test");
    a_capability_builds("ts", "npm test");
    a_toolbox_has_tools("ts", "npm test");
}

#[test]
fn go() {
    let tests = "go test -v ./... && go vet ./...";
    an_agent_runs_and_replays("go", "agent.go", tests);
    a_capability_builds("go", tests);
    a_toolbox_has_tools("go", tests);
}

#[test]
fn c() {
    an_agent_runs_and_replays("c", "main.c", "make test");
    a_capability_builds("c", "make test");
    a_toolbox_has_tools("c", "make test");
}

#[test]
fn cpp() {
    an_agent_runs_and_replays("cpp", "main.cpp", "make test");
    a_capability_builds("cpp", "make test");
    a_toolbox_has_tools("cpp", "make test");
}

#[test]
fn zig() {
    let tests = "zig test @test.args";
    an_agent_runs_and_replays("zig", "main.zig", tests);
    a_capability_builds("zig", tests);
    a_toolbox_has_tools("zig", tests);
}

#[test]
fn a_crash_in_rust_shows_its_line() {
    let Some(project) = Project::new("rust", &["hello"]) else {
        return;
    };
    let place = project.plant_crash("rust", "src/lib.rs");
    project.manes(&["build"]).ok();
    project.assert_crashes_at(&place);
}

#[test]
fn a_rust_toolbox_has_tools() {
    a_toolbox_has_tools("rust", "cargo test --offline");
}

/// Runs the unit tests of an SDK.
#[track_caller]
fn the_tests_of_an_sdk_pass(folder: &str, command: &str) {
    let desk = Desk::new("");
    if !tools::install(&desk) {
        return;
    }
    // The tests leave caches behind.
    let sdks = desk.folder().join("sdk-guest");
    copy(&repository().join("sdk-guest"), &sdks);
    copy(&repository().join("wit"), &desk.folder().join("wit"));
    unit_tests(&sdks.join(folder), command);
}

#[test]
fn sdk_python() {
    the_tests_of_an_sdk_pass("python", "pytest --quiet");
}

#[test]
fn sdk_javascript() {
    the_tests_of_an_sdk_pass("js", "npm test");
}

#[test]
fn sdk_go() {
    the_tests_of_an_sdk_pass("go", "go test -v ./... && go vet ./...");
}

#[test]
fn sdk_c() {
    the_tests_of_an_sdk_pass("c", "make test");
}

#[test]
fn sdk_cpp() {
    the_tests_of_an_sdk_pass("cpp", "make test");
}

#[test]
fn sdk_zig() {
    the_tests_of_an_sdk_pass("zig", "zig test manes.zig");
}

/// The bytes of a component depend on the version of the compiler. So `just components` lists the hashes of the
/// components and of all their sources, and the test compares these hashes.
#[test]
fn the_components_in_manes_are_built_from_their_sources() {
    let listed = repository().join("host/tools/build/components.sha256");
    let listed = std::fs::read_to_string(listed).expect("the hashes");
    let files: BTreeMap<&str, &str> = listed
        .lines()
        .map(|line| line.split_once("  ").expect("a hash and a file"))
        .map(|(hash, file)| (file, hash))
        .collect();
    for (name, kind) in [
        ("http-client", "capabilities"),
        ("workflow", "agents"),
        ("role", "agents"),
    ] {
        let source = format!("guests/{kind}/{name}/src/lib.rs");
        for file in [format!("host/tools/build/{name}.wasm"), source] {
            assert!(files.contains_key(file.as_str()), "{file} has no hash");
        }
    }
    let is_unchanged = |file: &str, hash: &str| {
        let bytes = std::fs::read(repository().join(file));
        bytes.is_ok_and(|bytes| Digest::of(&bytes).to_string() == hash)
    };
    let mut changed = files;
    changed.retain(|file, hash| !is_unchanged(file, hash));
    assert!(
        changed.is_empty(),
        "run `./justw components`, because these files have changed: {:?}",
        changed.keys()
    );
}

/// A source file with an agent that sends a request.
const FETCHER: &str = "import { Agent, emit } from 'manes';
import { send } from 'manes/http';

const agent = new Agent({ name: 'hello', publishes: ['hello.greeted'] });
agent.on('hello.greet', {}, () => emit('hello.greeted', { text: send('URL').text() }));
export default agent;
";

#[test]
fn requests_need_the_grant_of_the_component_and_replay_without_the_server() {
    let Some(project) = Project::new("js", &["hello"]) else {
        return;
    };
    let server = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!(
        "http://{}/greeting",
        server.local_addr().expect("an address")
    );
    let source = FETCHER.replace("URL", &url);
    std::fs::write(project.path("main.js"), source).expect("written");
    let denied = project.greet("Ada").exits(3);
    assert_says(&denied, "http = ");

    let manifest = std::fs::read_to_string(project.path("manes.toml")).expect("a manifest");
    let grant = format!("{manifest}\nhttp = [\"GET {url}\"]\n");
    std::fs::write(project.path("manes.toml"), grant).expect("written");
    let answering = std::thread::spawn(move || {
        let (mut client, _) = server.accept().expect("a request");
        let read = client.read(&mut [0; 4096]).expect("a request");
        client
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nhello")
            .expect("an answer");
        read
    });
    let ran = project.greet("Ada").arg("--json").ok().json();
    assert_eq!(ran["results"][0]["data"], "{\"text\":\"hello\"}", "{ran}");
    assert!(answering.join().expect("an answer") > 0);
    let flow = ran["flow"].as_str().expect("a flow");
    let replayed = project.manes(&["replay", flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
}

/// The connection closes the stream of a body as soon as it has all of it, or the server has hung up.
#[test]
fn the_answer_decides_whether_a_request_with_a_body_has_failed() {
    let Some(project) = Project::new("js", &["hello"]) else {
        return;
    };
    let server = Mock::new(|request| Reply::json(200, request.text.len()));
    let url = format!("http://{}/notes", server.address);
    let hasty = TcpListener::bind("127.0.0.1:0").expect("a port");
    let early = format!("http://{}/notes", hasty.local_addr().expect("an address"));
    let post =
        |url: &str, body: &str| format!("send('{url}', {{ method: 'POST', body: {body} }}).text()");
    let (short, long) = (post(&url, "'note'"), post(&early, "new Uint8Array(8e6)"));
    let posts = format!(
        "Array.from({{ length: 200 }}, () => {short}).join('') + (() => {{ try {{ return {long}; }} catch (error) {{ return error.code; }} }})()"
    );
    let source = FETCHER.replace("send('URL').text()", &posts);
    std::fs::write(project.path("main.js"), source).expect("written");
    let manifest = std::fs::read_to_string(project.path("manes.toml")).expect("a manifest");
    let grant = format!(
        "{manifest}\nhttp = [\"POST {url}\", \"POST {early}\"]\nlimits = {{ deadline_ms = 120000 }}\n"
    );
    std::fs::write(project.path("manes.toml"), grant).expect("written");
    let answering = std::thread::spawn(move || {
        let (mut client, _) = hasty.accept().expect("a request");
        client.read_exact(&mut [0; 64]).expect("a request");
        client.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
    });
    let ran = project.greet("Ada").ok();
    let expected = "4".repeat(200) + "unavailable";
    assert!(ran.stdout.contains(&expected), "{}", ran.stdout);
    assert_eq!(server.requests().len(), 200);
    answering.join().expect("no panic").expect("an answer");
}
