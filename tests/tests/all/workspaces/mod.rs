//! Workspaces.
//!
//! Goal: ordinary work works, nothing leaves a sandbox, and the ledger alone has the files. Method: real hosts run a role whose
//! model makes a planned list of calls, and answers with their results. Without `manes up`, each turn restores its files.

mod confinement;
mod erasing;
mod example;
mod history;
mod images;
mod limits;
mod recovery;
mod results;
mod rules;
mod source;
mod work;

use crate::cli::cmd::{Cmd, binary, until};
use crate::cli::desk::{Desk, Up};
use crate::models::mock::{Mock, Reply, Request};
use serde_json::{Value, json};
use std::os::unix::fs::MetadataExt as _;
use std::sync::{Arc, Mutex};

const NOBODY: u32 = 65_534;

/// A project with the role `coder` and the workspace `repo`, whose template `checkout` contains `a.txt`.
pub(crate) struct Coder {
    pub(crate) desk: Desk,
    pub(crate) model: Mock,
    /// The message `planN` names one of them. A step is a command, or a tool with its arguments.
    plans: Arc<Mutex<Vec<Value>>>,
    user: Option<u32>,
}

fn decide(request: &Request, plans: &[Value]) -> Reply {
    // `manes doctor` asks the server about itself.
    let Some(mut messages) = request.body["messages"].as_array().map(|all| all.iter()) else {
        return Reply::error(404, "unknown");
    };
    let message = messages
        .rfind(|message| message["role"] == "user")
        .unwrap()
        .to_string();
    let digits = message
        .rsplit_once("plan")
        .unwrap()
        .1
        .chars()
        .take_while(char::is_ascii_digit);
    let results = request.results();
    match &plans[String::from_iter(digits).parse::<usize>().unwrap()][results.len()] {
        Value::Null => Reply::say(&json!([request.number, results]).to_string()),
        Value::String(command) => Reply::call("repo__run", json!({ "command": command })),
        step => Reply::call(&format!("repo__{}", step[0].as_str().unwrap()), &step[1]),
    }
}

impl Coder {
    /// `more` continues the section of the workspace. `None` if this machine cannot run it.
    pub(crate) fn new(more: &str) -> Option<Self> {
        crate::cli::system::with_bubblewrap()?;
        let plans = Arc::new(Mutex::new(Vec::new()));
        let known = plans.clone();
        let model = Mock::new(move |request| decide(request, &known.lock().unwrap()));
        let desk = Desk::new(&format!(
            "[role.coder]\nprompt = \"Work.\"\nhistory_kib = 0\ntools = [\"repo/*\"]\n{}\n[workspace.repo]\ntemplate = \"checkout\"\n{more}\n",
            model.section("price = { input = 1, output = 1 }\nmax_tokens = 50")
        ));
        let coder = Self {
            desk,
            model,
            plans,
            user: None,
        };
        coder.write("checkout/a.txt", "one\n");
        Some(coder)
    }

    /// If root runs the tests, another user runs the hosts.
    fn without_root(mut self) -> Self {
        let folder = self.desk.folder();
        if folder.metadata().unwrap().uid() == 0 {
            std::fs::copy(binary("manes"), folder.join("manes")).unwrap();
            Cmd::program("rm").arg("-rf").arg(self.desk.home()).ok();
            Cmd::program("chown")
                .args(["-hR", &format!("{NOBODY}:{NOBODY}")])
                .arg(folder)
                .ok();
            self.user = Some(NOBODY);
        }
        self
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        let file = self.desk.folder().join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }

    pub(crate) fn edit_manifest(&self, old: &str, new: &str) {
        let text = std::fs::read_to_string(self.desk.manifest()).unwrap();
        assert!(text.contains(old), "{text}");
        self.desk.write_manifest(&text.replacen(old, new, 1));
    }

    pub(crate) fn manes(&self, words: &str) -> Cmd {
        let desk = &self.desk;
        let command = match self.user {
            None => Cmd::manes(desk),
            Some(user) => Cmd::program(desk.folder().join("manes"))
                .by_user(user)
                .inside(desk.folder())
                .env("MANES_HOME", desk.home())
                .arg("--ledger")
                .arg(desk.ledger()),
        };
        command.args(words.split_whitespace())
    }

    pub(crate) fn up(&self) -> Up {
        Up::ready(self.manes("up"))
    }

    /// The message after which the model takes these steps.
    pub(crate) fn plan(&self, steps: Value) -> String {
        let mut plans = self.plans.lock().unwrap();
        plans.push(steps);
        format!("plan{}", plans.len() - 1)
    }

    /// The results in the model's last request.
    pub(crate) fn results(&self) -> Vec<String> {
        self.model
            .requests()
            .pop()
            .unwrap()
            .results()
            .into_iter()
            .map(str::to_owned)
            .collect()
    }

    /// Runs a turn, and returns its flow and what the model has read.
    #[track_caller]
    pub(crate) fn turn(&self, options: &str, steps: Value) -> (String, Vec<String>) {
        let ran = self
            .manes(&format!("run {options} coder {}", self.plan(steps)))
            .json();
        (ran["flow"].as_str().unwrap().to_owned(), self.results())
    }

    /// The output of a command that succeeds in a turn of its own.
    #[track_caller]
    pub(crate) fn sh(&self, options: &str, command: &str) -> String {
        printed(&self.turn(options, json!([command])).1[0])
    }

    /// Runs the steps in one turn, and expects a text in the result of each.
    #[track_caller]
    fn expect(&self, options: &str, steps: &[(Value, &str)]) -> String {
        let (flow, results) = self.turn(
            options,
            steps.iter().map(|(step, _)| step.clone()).collect(),
        );
        assert_eq!(results.len(), steps.len());
        let wrong = steps
            .iter()
            .zip(&results)
            .filter(|((_, expected), result)| !result.contains(expected));
        let wrong = String::from_iter(wrong.map(|((step, expected), result)| {
            format!("{step} lacks {expected:?}:\n{result:.2000}\n")
        }));
        assert!(wrong.is_empty(), "{wrong}");
        flow
    }

    /// The last activation of a flow, and the numbers of its calls of the workspace.
    pub(crate) fn calls(&self, flow: &str) -> (String, Vec<u64>) {
        let flow = self.manes(&format!("flow {flow}")).json();
        let attempt = flow["activations"].as_array().unwrap().last().unwrap();
        let calls = attempt["calls"].as_array().unwrap().iter();
        let own = calls.filter(|call| {
            call["args"][0]
                .as_str()
                .is_some_and(|tool| tool.starts_with("repo/"))
        });
        (
            attempt["activation"].as_str().unwrap().to_owned(),
            own.map(|call| call["call"].as_u64().unwrap()).collect(),
        )
    }

    fn settle(&self) {
        until("the end of all flows", || {
            self.manes("flows --status open").json()[0]
                .is_null()
                .then_some(())
        });
    }
}

/// The output in the result of a command that has succeeded.
#[track_caller]
fn printed(result: &str) -> String {
    assert!(result.ends_with("[exit code 0]"), "{result}");
    Vec::from_iter(result.lines().filter(|line| !line.starts_with('['))).join("\n")
}
