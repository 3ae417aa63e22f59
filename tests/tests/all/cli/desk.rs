//! A user's desk: a temporary folder with a manifest, a ledger, data and a home with the keys.

use super::cmd::{Cmd, Ran, Running, until};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The folder of the repository.
pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .canonicalize()
        .expect("the repository is there")
}

/// A component that `just guests` builds.
pub(crate) fn component(name: &str) -> PathBuf {
    let path = repository()
        .join("guests/target/wasm32-wasip2/release")
        .join(format!("{name}.wasm"));
    assert!(
        path.is_file(),
        "{} is missing: run `just guests`",
        path.display()
    );
    path
}

/// The manifest of the CSV example with absolute paths to its components. It uses the data folder
/// of the desk.
pub(crate) fn csv_manifest() -> String {
    let text = std::fs::read_to_string(repository().join("examples/csv-analysis/manes.toml"))
        .expect("the example");
    assert!(component("table").is_file());
    text.replace(
        "../../guests",
        &repository().join("guests").to_string_lossy(),
    )
}

/// A temporary folder with the files of one test. Dropping it deletes the folder.
pub(crate) struct Desk {
    folder: TempDir,
}

impl Desk {
    /// A desk with this manifest and an empty data folder.
    pub(crate) fn new(manifest: &str) -> Self {
        let desk = Self {
            folder: tempfile::tempdir().expect("a temporary folder"),
        };
        std::fs::create_dir_all(desk.data("")).expect("a data folder");
        std::fs::create_dir_all(desk.home()).expect("a home");
        let cache = manes_tests::components::cache();
        std::os::unix::fs::symlink(cache, desk.home().join("cache")).expect("a link");
        desk.write_manifest(manifest);
        desk
    }

    /// A desk with the CSV example and `penguins.csv`.
    pub(crate) fn csv() -> Self {
        let desk = Self::new(&csv_manifest());
        let penguins = repository().join("examples/csv-analysis/data/penguins.csv");
        std::fs::copy(penguins, desk.data("penguins.csv")).expect("the example's data");
        desk
    }

    /// As [`Desk::csv`], but the capability `table` is not loaded at the start.
    pub(crate) fn csv_without_table() -> Self {
        let desk = Self::csv();
        desk.write_manifest(
            &csv_manifest().replace("[capability.table]", "[capability.table]\nload = false"),
        );
        desk
    }

    pub(crate) fn write_manifest(&self, text: &str) {
        std::fs::write(self.manifest(), text).expect("the manifest is written");
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn manifest(&self) -> PathBuf {
        self.folder().join("manes.toml")
    }

    pub(crate) fn ledger(&self) -> PathBuf {
        self.folder().join("ledger")
    }

    pub(crate) fn home(&self) -> PathBuf {
        self.folder().join("home")
    }

    pub(crate) fn data(&self, name: &str) -> PathBuf {
        self.folder().join("data").join(name)
    }

    /// Asks a question of the CSV example and returns what `run --json` prints.
    #[track_caller]
    pub(crate) fn ask(&self, question: &str, file: &str) -> Value {
        Cmd::manes(self)
            .args(["run", "csv.question"])
            .arg(question_data(question, file))
            .json()
    }

    /// Asks a question about `penguins.csv` and returns the id of the flow.
    #[track_caller]
    pub(crate) fn flow(&self, question: &str) -> String {
        let ran = self.ask(question, "penguins.csv");
        ran["flow"].as_str().expect("a flow").to_owned()
    }

    /// Starts `manes up` and waits until it is ready.
    #[track_caller]
    pub(crate) fn up(&self) -> Up {
        self.up_with(&[])
    }

    /// As [`Desk::up`], with more arguments.
    #[track_caller]
    pub(crate) fn up_with(&self, args: &[&str]) -> Up {
        Up::ready(Cmd::manes(self).args(["up"]).args(args))
    }

    /// Copies the ledger to another folder of the desk.
    pub(crate) fn copy_of_ledger(&self, name: &str) -> PathBuf {
        let to = self.folder().join(name);
        copy(&self.ledger(), &to);
        to
    }
}

/// The event data of a question about a file.
pub(crate) fn question_data(question: &str, file: &str) -> String {
    json!({ "question": question, "file": file }).to_string()
}

/// Copies a folder with its content.
pub(crate) fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a folder");
    for entry in std::fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        if entry.file_type().expect("a type").is_dir() {
            copy(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).expect("a copy");
        }
    }
}

/// A running host on the ledger of a desk. Dropping it kills the process.
pub(crate) struct Up {
    running: Running,
    /// The JSON value that the host printed when it was ready.
    pub(crate) ready: Value,
    /// The socket of its control interface.
    pub(crate) control: PathBuf,
}

impl Up {
    /// Starts `cmd`, which runs `manes up`, and waits until it is ready.
    #[track_caller]
    pub(crate) fn ready(cmd: Cmd) -> Self {
        let mut running = cmd.arg("--json").start();
        let line = running.line();
        let ready: Value =
            serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line}"));
        let control = ready["control"]
            .as_str()
            .unwrap_or_else(|| panic!("no control in {ready}"))
            .into();
        Self {
            running,
            ready,
            control,
        }
    }

    /// The id of the host's process.
    pub(crate) fn process(&self) -> u32 {
        self.running.process()
    }

    pub(crate) fn signal(&self, name: &str) {
        self.running.signal(name);
    }

    /// Standard error so far.
    pub(crate) fn errors(&self) -> String {
        self.running.errors()
    }

    /// Stops the host with SIGTERM, as an operator does, and waits for its end.
    #[track_caller]
    pub(crate) fn terminate(self) -> Ran {
        self.running.signal("TERM");
        self.running.end("up, after SIGTERM")
    }

    /// Stops the host with SIGINT, as Ctrl-C does, and waits for its end.
    #[track_caller]
    pub(crate) fn interrupt(self) -> Ran {
        self.running.signal("INT");
        self.running.end("up, after SIGINT")
    }

    /// Stops the host with two SIGINT, as a second Ctrl-C during a running attempt does, and waits
    /// for its end.
    #[track_caller]
    pub(crate) fn interrupt_twice(self) -> Ran {
        self.running.signal("INT");
        // The host removes its control socket when it receives the first signal.
        until("the answer to the first signal", || {
            (!self.control.exists() && self.errors().contains("stopping:")).then_some(())
        });
        self.running.signal("INT");
        self.running.end("up, after two SIGINT")
    }

    /// Kills the host with SIGKILL, which gives it no time to clean up.
    pub(crate) fn kill(self) {
        self.running.signal("KILL");
        let ran = self.running.end("up, after SIGKILL");
        assert_eq!(ran.code, None, "a killed process has no exit code");
    }
}
