//! The two verifiers: Rust's library and the Python script.

use crate::cli::cmd::Cmd;
use crate::cli::desk::repository;
use manes_verify::{AuditOptions, audit};
use serde_json::Value;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// The verdict of a verifier on a folder.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// The folder is verified, with the report of FORMAT.md.
    Accepted(Value),
    /// The chain is valid, but bodies are missing. The report has no message in its finding,
    /// because the verifiers use different words.
    Missing(Value),
    /// The folder is refused, with the reason.
    Refused(String),
}

/// Verifies a folder with the Rust verifier.
pub(crate) fn rust(folder: &Path, held: &[String]) -> Verdict {
    match audit(&AuditOptions {
        folder: folder.to_owned(),
        checkpoints: held.to_vec(),
        ledger: None,
    }) {
        Ok(report) => reported(report.to_json()),
        Err(finding) => Verdict::Refused(finding.to_string()),
    }
}

/// Verifies all folders with the Python verifier, in one process. Skips the test and returns `None`
/// if Python is missing.
pub(crate) fn python(folders: &[PathBuf], held: &[String], home: &Path) -> Option<Vec<Verdict>> {
    let script = repository().join("tests/verifier/manes_verify.py");
    let has_python = std::process::Command::new("python3")
        .arg("--version")
        .output()
        .is_ok_and(|out| out.status.success());
    if !has_python || !script.is_file() {
        manes_tests::skip("install Python 3 for the second verifier");
        return None;
    }
    let mut command = Cmd::program("python3")
        .args(["-B".as_ref(), script.as_os_str()])
        .args(["--batch", "--json"]);
    for (number, note) in held.iter().enumerate() {
        let file = home.join(format!("held-{number}"));
        std::fs::write(&file, note).expect("written");
        command = command.arg("--checkpoint").arg(file);
    }
    let lines: Vec<_> = folders
        .iter()
        .flat_map(|folder| [folder.as_os_str().as_bytes(), b"\n"])
        .collect();
    let ran = command.stdin(lines.concat()).ok();
    assert_eq!(ran.stderr, "", "the second verifier failed");
    let verdicts: Vec<_> = ran.json_lines().into_iter().map(verdict).collect();
    assert_eq!(
        verdicts.len(),
        folders.len(),
        "the second verifier must answer for each folder"
    );
    Some(verdicts)
}

fn verdict(mut line: Value) -> Verdict {
    match line.get_mut("report") {
        Some(report) => reported(report.take()),
        None => Verdict::Refused(line["finding"].to_string()),
    }
}

fn reported(mut report: Value) -> Verdict {
    if report["verified"].as_bool().expect("a verdict") {
        return Verdict::Accepted(report);
    }
    report["finding"]["message"].take();
    Verdict::Missing(report)
}
