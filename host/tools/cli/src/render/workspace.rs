//! The commands in a workspace, and its patches.

use super::{Style, count, lines, plain, tool};
use manes_api::CallView;
use serde::Deserialize;
use serde_json::Value as Json;

/// Without `--calls`, a longer command or output loses its middle.
const LINES_MAX: usize = 10;
const LINE_CHARS_MAX: usize = 200;

/// The result of a command.
#[derive(Deserialize)]
pub(super) struct Ran {
    exit_code: Option<i64>,
    output: String,
    remarks: Vec<String>,
}

fn note(call: &CallView) -> Option<&Json> {
    call.notes.as_ref()?.get("workspace")
}

impl Ran {
    pub(super) fn of(call: &CallView) -> Option<Self> {
        note(call)?;
        serde_json::from_str(call.outcome.as_ref()?.pointer("/ok/data/0")?.as_str()?).ok()
    }

    pub(super) fn end(&self, style: Style) -> String {
        match self.exit_code {
            Some(0) => "→ exit code 0".to_owned(),
            Some(code) => style.bad(&format!("→ exit code {code}")),
            None => style.bad("→ stopped"),
        }
    }
}

/// Each line gets a mark, so that none can pass for a line of the host.
fn block(mark: &str, text: &str, is_whole: bool) -> Vec<String> {
    let shown = text
        .lines()
        .map(|line| match line.chars().nth(LINE_CHARS_MAX) {
            Some(_) if !is_whole => format!("{mark} {:.LINE_CHARS_MAX$}…", lines(line)),
            _ => format!("{mark} {}", lines(line)),
        });
    let mut shown = Vec::from_iter(shown);
    if !is_whole && shown.len() > LINES_MAX + 1 {
        let middle = LINES_MAX / 2..shown.len() - LINES_MAX / 2;
        let gap = format!("… --calls shows {} more lines", middle.len());
        shown.splice(middle, [gap]);
    }
    shown
}

/// The lines below a call: its command, the output, and the changed files.
pub(super) fn details(call: &CallView, is_whole: bool, style: Style) -> Vec<String> {
    let text = |value: &Json, key: &str| {
        value
            .get(key)
            .and_then(Json::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    let mut out = Vec::new();
    if let Some(ran) = Ran::of(call) {
        let arguments: Option<Json> =
            tool(call).and_then(|(_, arguments)| serde_json::from_str(arguments).ok());
        out.extend(block(
            "$",
            &text(&arguments.unwrap_or_default(), "command"),
            is_whole,
        ));
        out.extend(
            block("|", &ran.output, is_whole)
                .iter()
                .map(|line| style.dim(line)),
        );
        out.extend(
            ran.remarks
                .iter()
                .map(|remark| format!("[{}]", plain(remark))),
        );
    }
    let files = note(call).and_then(|note| note.get("files")?.as_array());
    let files = Vec::from_iter(files.into_iter().flatten().take(if is_whole {
        usize::MAX
    } else {
        LINES_MAX
    }));
    out.extend(
        files
            .iter()
            .map(|file| plain(&format!("{} {}", text(file, "change"), text(file, "path")))),
    );
    let more = note(call).and_then(|note| {
        note.get("changed")?
            .as_u64()?
            .checked_sub(files.len() as u64)
    });
    out.extend(
        more.filter(|more| *more > 0)
            .map(|more| format!("… and {}", count(more, "more file"))),
    );
    out
}

/// A patch for a terminal.
pub(crate) fn patch(text: &str, style: Style) -> String {
    let text = lines(text);
    let painted = text.lines().map(|line| match line.chars().next() {
        Some('+') => style.good(line),
        Some('-') => style.bad(line),
        Some(' ') => line.to_owned(),
        _ => style.name(line),
    });
    Vec::from_iter(painted).join("\n")
}
