//! Puts into words what has happened in a sandbox.

use crate::sandbox::Traffic;
use crate::wire::{Done, NOT_UTF8, Ran, Report, Stop};
use manes_engine::content::partial::Loss;
use manes_engine::providers::tool_source::{ToolAnswer, ToolError, ToolOutput};
use manes_manifest::WorkspaceLimits;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// The number of changed files that the note of a call names.
const NAMED_MAX: usize = 50;
const RESTORED: &str = "this sandbox was restored from the record, without earlier background processes and skipped files";
const LAYER_LOST: &str = "any earlier changes of the image are gone, such as installed packages; only the workspace, the home and /tmp were kept";
const UNDONE: &str = "the files are as they were before this call";

/// The ledger stores it as JSON, for a call whose outcome gets lost.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Answer {
    pub(crate) text: String,
    pub(crate) data: Option<String>,
    pub(crate) failed: bool,
    pub(crate) note: Option<Json>,
}

impl Stop {
    /// Its name for programs, and its description.
    fn describe(&self, limits: &WorkspaceLimits) -> (&'static str, String) {
        match self {
            Self::Time(seconds) => (
                "timeout_s",
                format!("the command took longer than {seconds} s"),
            ),
            Self::Output => (
                "output_mib",
                format!("the command printed more than {} MiB", limits.output_mib),
            ),
            Self::Memory => (
                "memory_mib",
                format!(
                    "the processes used more than {} MiB of memory",
                    limits.memory_mib
                ),
            ),
            Self::Processes => (
                "processes",
                format!("there were more than {} processes", limits.processes),
            ),
            Self::Disk => (
                "disk_mib",
                format!("the files filled the disk of {} MiB", limits.disk_mib),
            ),
            Self::Recorded => (
                "recorded_mib",
                format!(
                    "this turn has changed more than {} MiB of files that the manifest's `skip` does not name",
                    limits.recorded_mib
                ),
            ),
            Self::Failure(why) => ("failure", why.clone()),
        }
    }
}

impl Answer {
    pub(crate) fn new(
        report: &Report,
        traffic: &Traffic,
        limits: &WorkspaceLimits,
        (is_restored, image): (bool, Option<&str>),
    ) -> Self {
        let undone = report.changes.as_ref().err();
        let mut answer = match (&report.done, undone) {
            (Done::Command(ran), _) => {
                let failed = traffic
                    .failed
                    .iter()
                    .map(|(address, why)| format!("the connection to {address} failed: {why}"));
                let fixed = [
                    (is_restored, RESTORED),
                    (is_restored && image.is_some(), LAYER_LOST),
                    (
                        traffic.was_refused,
                        "a connection was refused, because `connect` does not name its address",
                    ),
                ];
                let fixed = fixed
                    .into_iter()
                    .filter(|(applies, _)| *applies)
                    .map(|(_, remark)| remark.to_owned());
                Self::of_command(ran, undone, limits, fixed.chain(failed).collect())
            }
            (Done::Link(file), _) => Self {
                text: format!(
                    "this path is a link to {file}, for which other rules apply; name that file instead"
                ),
                failed: true,
                ..Self::default()
            },
            (Done::File(_), Some(stop)) => Self {
                text: format!("{}, so {UNDONE}", stop.describe(limits).1),
                failed: true,
                ..Self::default()
            },
            (Done::File(result @ (Ok(text) | Err(text))), None) => Self {
                text: text.clone(),
                failed: result.is_err(),
                ..Self::default()
            },
        };
        if is_restored && !matches!(report.done, Done::Command(_)) && image.is_some() {
            answer.text += &format!("\n[{LAYER_LOST}]");
        }
        let fates = report
            .changes
            .as_ref()
            .map_or(&[][..], |changes| &changes.fates);
        let named = Vec::from_iter(
            fates
                .iter()
                .take(NAMED_MAX)
                .map(|(path, fate)| json!({ "path": path, "change": fate })),
        );
        let note = [
            ("files", json!(named)),
            ("changed", json!(fates.len())),
            ("connections", json!(traffic.used)),
        ];
        answer.note = Some(
            note.into_iter()
                .chain(image.map(|digest| ("image", json!(digest))))
                .collect(),
        );
        answer
    }

    /// Even a command that was undone may have reached the outside, so it is never an error, which a later attempt would repeat.
    fn of_command(
        ran: &Ran,
        undone: Option<&Stop>,
        limits: &WorkspaceLimits,
        mut remarks: Vec<String>,
    ) -> Self {
        let (exit_code, stop) = (
            ran.exit_code.filter(|_| undone.is_none()),
            undone.or(ran.stopped.as_ref()),
        );
        let (limit, why) = stop.map(|stop| stop.describe(limits)).unzip();
        let files = undone.map_or("the files keep their changes", |_| UNDONE);
        let ended = match stop {
            Some(Stop::Time(_)) => "its",
            _ => "all",
        };
        remarks.extend(ran.remarks.iter().cloned());
        remarks.extend(
            why.map(|why| format!("stopped: {why}; {ended} processes were ended, and {files}")),
        );
        let mut text = ran.output.clone();
        for remark in remarks
            .iter()
            .chain(&exit_code.map(|code| format!("exit code {code}")))
        {
            let end = if text.is_empty() || text.ends_with('\n') {
                ""
            } else {
                "\n"
            };
            text += &format!("{end}[{remark}]");
        }
        let data = json!({ "exit_code": exit_code, "output": ran.output, "cut_bytes": ran.cut_bytes, "stopped": limit, "remarks": remarks });
        Self {
            text,
            data: Some(data.to_string()),
            ..Self::default()
        }
    }
}

/// What the output of a command or the text of a file lacks, beside the marks that the call path finds itself.
fn loss(text: &str, data: Option<&str>) -> Option<Loss> {
    let Some(data) = data else {
        let is_replaced = text.lines().rev().take(2).any(|line| line == NOT_UTF8);
        return is_replaced.then(|| Loss::new(NOT_UTF8));
    };
    let mut rest: Json = serde_json::from_str(data).ok()?;
    let output = rest.as_object_mut()?.shift_remove("output")?;
    let why = match rest.get("cut_bytes")?.as_u64()? {
        0 if output.as_str()?.contains(char::REPLACEMENT_CHARACTER) => {
            "the output is not in UTF-8; encode it, for example with base64".to_owned()
        }
        0 => return None,
        cut => format!("{cut} bytes of the output were cut; print less"),
    };
    rest.as_object_mut()?
        .insert("shortened_output".to_owned(), output);
    Some(Loss {
        why,
        rest: Some(rest),
    })
}

impl From<Answer> for ToolAnswer {
    fn from(
        Answer {
            text,
            data,
            failed,
            note,
        }: Answer,
    ) -> Self {
        let loss = loss(&text, data.as_deref()).map(Loss::note);
        Self {
            result: if failed {
                Err(ToolError::Failed(text))
            } else {
                Ok(ToolOutput { text, data })
            },
            notes: note
                .map(|note| ("workspace".to_owned(), note))
                .into_iter()
                .chain(loss)
                .collect(),
            cost: None,
        }
    }
}
