//! Native programs. Each test runs the same steps in Python, whose turns are forked, and in Node.

/// Makes two tests of each function, which takes the name of the program's file.
macro_rules! in_both_languages {
    ($($test:ident),+ $(,)?) => {
        mod python {
            $(#[test] fn $test() { super::$test("steps.py"); })+
        }
        mod node {
            $(#[test] fn $test() { super::$test("steps.js"); })+
        }
    };
}

mod catching_up;
mod commands;
mod confinement;
mod dispatched;
mod drafts;
mod files;
mod forks;
mod judged;
mod logins;
mod services;
mod spares;

use crate::cli::cmd::{Cmd, Ran, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

struct Project {
    desk: Desk,
    source: &'static str,
    /// The agent may send any request to it.
    server: Mock,
    model: Mock,
}

impl Project {
    /// `None` if this machine cannot run it.
    fn new(source: &'static str) -> Option<Self> {
        crate::cli::system::with_bubblewrap()?;
        let project = Self {
            desk: Desk::new(""),
            source,
            // A header beyond Latin-1 must not turn an answer into an error.
            server: Mock::new(|request| {
                let mut reply = Reply::json(200, request.number);
                reply.headers += "content-disposition: inline; filename=\"Łódź.json\"\r\n";
                reply
            }),
            model: Mock::new(|request| Reply::say(&format!("answer {}", request.number))),
        };
        if source == "steps.py" {
            project.write(source, include_str!("steps.py"));
            Cmd::program("python3")
                .args(["-m", "venv", "--without-pip", ".venv"])
                .inside(project.desk.folder())
                .ok();
        } else {
            crate::languages::tools::install(&project.desk).then_some(())?;
            project.write(source, include_str!("steps.js"));
        }
        project.configure("", "");
        Some(project)
    }

    /// Writes the manifest, with further lines for the agent's section and for its section `native`.
    fn configure(&self, agent: &str, native: &str) {
        let Self {
            source,
            server: Mock { address, .. },
            ..
        } = self;
        self.desk.write_manifest(&format!(
            "{}[agent.a]\nsource = \"{source}\"\nfunction = \"main\"\nsubscribe = [\"a\"]\nmodels = [\"default\"]\n\
             http = [\"* http://{address}/\"]\n{agent}\n[agent.a.native]\n{native}",
            self.model.section("")
        ));
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.desk.folder().join(name), text).unwrap();
    }

    /// Changes what the step `version` returns.
    fn edit(&self) {
        let text = fs::read_to_string(self.desk.folder().join(self.source)).unwrap();
        self.write(self.source, &text.replace("first", "second"));
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.server.address)
    }

    fn manes(&self, words: &str) -> Cmd {
        manes(&self.desk, words)
    }

    fn send(&self, command: &str, steps: Value) -> Cmd {
        self.manes(command)
            .arg("a")
            .arg(json!({ "steps": steps }).to_string())
    }

    #[track_caller]
    fn run(&self, options: &str, steps: Value) -> Value {
        results(&self.send(&format!("run {options}"), steps).ok())
    }

    fn question(&self) -> Value {
        until("a question", || self.manes("answer").json().get(0).cloned())
    }

    fn answer(&self, word: &str) -> Cmd {
        self.manes("answer")
            .args([self.question()["id"].as_str().unwrap(), word])
    }

    fn last_flow(&self) -> String {
        listed(&self.desk, "flows", "flow").pop().unwrap()
    }

    #[track_caller]
    fn replays(&self, options: &str) {
        for flow in listed(&self.desk, "flows", "flow") {
            self.manes(&format!("replay {flow} {options}")).ok();
        }
    }

    /// True if a record of the ledger, or a stored component, contains this text.
    fn has_stored(&self, text: &str) -> bool {
        let shows = |flow: &String| {
            self.manes("flow --json")
                .arg(flow)
                .ok()
                .stdout
                .contains(text)
        };
        listed(&self.desk, "flows", "flow").iter().any(shows) || contains(&self.desk.ledger(), text)
    }
}

fn results(ran: &Ran) -> Value {
    ran.json()["results"].clone()
}

fn contains(folder: &Path, text: &str) -> bool {
    !Cmd::program("grep")
        .args(["-rlF", text])
        .arg(folder)
        .run()
        .stdout
        .is_empty()
}

#[track_caller]
fn assert_has(text: impl ToString, part: &str) {
    assert!(
        text.to_string().contains(part),
        "{part:?} is not in {}",
        text.to_string()
    );
}

/// A command that leaves a process in a session of its own, and a check whether that process still runs.
fn stray_process(project: &Project) -> (String, impl Fn() -> bool + use<>) {
    let seconds = format!("900.{}", project.server.address.replace(['.', ':'], ""));
    let command = format!("setsid sleep {seconds} >/dev/null 2>&1 &");
    let is_it = move |process: fs::DirEntry| {
        fs::read(process.path().join("cmdline"))
            .is_ok_and(|line| line == format!("sleep\0{seconds}\0").as_bytes())
    };
    (command, move || {
        fs::read_dir("/proc").unwrap().flatten().any(&is_it)
    })
}
