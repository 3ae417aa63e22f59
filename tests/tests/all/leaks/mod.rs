//! No credential, and no text of another user, leaves a host.
//!
//! Method: a seed chooses a different marker for each place where such a value can enter. The tests then search everything that leaves,
//! also for the markers' Base64 and percent-encoding, and check that the right recipient has got the real value.

mod keys;
mod markers;

use crate::cli::desk::Desk;
use crate::users::{listed, manes};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use manes_ledger::LedgerReader;
use manes_ledger::records::Records as _;
use std::fs;
use std::path::Path;

/// What has left a host, by its name.
#[derive(Default)]
struct Outputs(Vec<(String, Vec<u8>)>);

impl Outputs {
    fn add(&mut self, name: &str, bytes: impl Into<Vec<u8>>) {
        self.0.push((name.to_owned(), bytes.into()));
    }

    /// Adds the unpacked bodies of a ledger, and its stored programs.
    fn add_ledger(&mut self, name: &str, folder: &Path) {
        let visit = |entry: manes_ledger::Entry| {
            let name = format!(
                "record {} of {name}, {:?}",
                entry.index, entry.envelope.function
            );
            self.add(
                &name,
                [
                    &entry.envelope.encode()[..],
                    &entry.body.unwrap_or_default(),
                ]
                .concat(),
            );
            true
        };
        LedgerReader::open(folder).unwrap().each(visit).unwrap();
        for file in fs::read_dir(folder.join("artifacts")).unwrap() {
            let content = fs::read(file.unwrap().path()).unwrap();
            // A program's files are at the end of its component.
            self.add(name, &content[content.len().saturating_sub(64 << 10)..]);
        }
    }

    /// Adds all that the commands show of a stopped host, its backup and its exports. Each flow must replay.
    fn add_views(&mut self, desk: &Desk) {
        self.add_ledger("the ledger", &desk.ledger());
        manes(desk, "backup backup").ok();
        self.add_ledger("the backup", &desk.folder().join("backup"));
        let mut commands = Vec::from(
            ["flows --json", "log --json", "memory --json", "dead --json"].map(str::to_owned),
        );
        for flow in listed(desk, "flows", "flow") {
            commands.extend(
                ["flow --json", "replay -v", "replay --json --until 1"]
                    .map(|words| format!("{words} {flow}")),
            );
            let export = manes(desk, &format!("export {flow}")).json();
            for record in export["records"].as_array().unwrap() {
                let body = record["body"]["bytes"].as_str().unwrap_or_default();
                self.add("an export", BASE64_STANDARD.decode(body).unwrap());
            }
        }
        for command in commands {
            let ran = manes(desk, &command);
            let ran = if command.contains("--until") {
                ran.run()
            } else {
                ran.ok()
            };
            self.add(&command, ran.stdout + &ran.stderr);
        }
    }

    /// The outputs that contain this marker.
    fn with(&self, marker: &str) -> Vec<&str> {
        let percent =
            marker
                .bytes()
                .map(|byte| match byte.is_ascii_alphanumeric() || byte == b'-' {
                    true => char::from(byte).to_string(),
                    false => format!("%{byte:02X}"),
                });
        let mut forms = vec![marker.to_owned(), percent.collect()];
        forms.extend((0..3).map(|start| {
            BASE64_STANDARD.encode(marker.as_bytes()[start..].as_chunks::<3>().0.as_flattened())
        }));
        let has_it = |(_, bytes): &&(String, Vec<u8>)| {
            let text = String::from_utf8_lossy(bytes);
            forms.iter().any(|form| text.contains(form))
        };
        self.0
            .iter()
            .filter(has_it)
            .map(|(name, _)| name.as_str())
            .collect()
    }
}

/// Answers the only open question, and returns what the person has seen.
fn approve(command: impl Fn(&str) -> crate::cli::cmd::Cmd, more: &[&str]) -> String {
    let open = crate::cli::cmd::until("a question", || command("answer").json().get(0).cloned());
    command(&format!("answer {} yes", open["id"].as_str().unwrap()))
        .args(more)
        .ok();
    open.to_string()
}
