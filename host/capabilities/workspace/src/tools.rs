//! The tools of a workspace as a model sees them, and their arguments.

use crate::wire::Action;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::pictures::Pictures;
use manes_engine::providers::tool_source::Tool;
use manes_manifest::WorkspaceSection;
use manes_policy::marks::SAVES_ATTACHMENT;
use serde_json::{Value as Json, json};

/// The tools that change nothing.
pub const READING: [&str; 2] = ["diff", "read"];

pub(crate) enum Request {
    /// The ledger answers it, without a sandbox.
    Diff {
        path: String,
    },
    Inside(Action),
}

/// The tools of a section.
#[must_use]
pub fn list(section: &WorkspaceSection) -> Vec<Tool> {
    let tool = |name: &str, description: &str, required: &[&str], properties: Json| Tool {
        name: name.to_owned(),
        description: description.to_owned(),
        parameters: json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false }),
    };
    let text = |description: &str| json!({ "type": "string", "description": description });
    let number =
        |description: &str| json!({ "type": "integer", "minimum": 1, "description": description });
    let place = section.place();
    let path = text(&format!("Absolute, or relative to {place}."));
    let root = match section.image {
        Some(_) => {
            " You are root, the only user: after chown or su, everything is still root's. Start a program that refuses root under `unshare -U`. No server of yours can use the port of an outside address. Changes outside of that folder, your home and /tmp last until a result says that they are gone."
        }
        None => "",
    };
    let network = match section.connect.as_slice() {
        [] => "There is no network except localhost.".to_owned(),
        allowed => format!(
            "It can connect only to localhost and to {}.",
            allowed.join(", ")
        ),
    };
    let run = format!(
        "Runs a command with bash, without input, and returns its exit code and its output, of which a long one loses its middle. Your files are in {place}.{root} \
         Files, the current folder and exported variables carry over. A background process runs only while a command runs, and its later output is lost unless it goes to a file. {network}"
    );
    let seconds = number(&format!(
        "The default and the maximum is {}.",
        section.limits.timeout_s
    ));
    vec![
        tool(
            "run",
            &run,
            &["command"],
            json!({ "command": { "type": "string" }, "timeout_s": seconds }),
        ),
        tool(
            "read",
            "Returns the text of a file, or of some of its lines.",
            &["path"],
            json!({ "path": path, "line": number("The first line, from 1."), "lines": number("The number of lines.") }),
        ),
        tool(
            "write",
            "Creates or replaces a file, with the folders that lead to it.",
            &["path", "text"],
            json!({ "path": path, "text": { "type": "string" } }),
        ),
        tool(
            "edit",
            "Replaces a text in a file.",
            &["path", "old", "new"],
            json!({ "path": path, "old": text("It must occur exactly once."), "new": { "type": "string" } }),
        ),
        tool(
            "diff",
            &format!("Returns a patch with all changes in {place} since its beginning."),
            &[],
            json!({ "path": text("Only this file or folder.") }),
        ),
        tool(
            "attach",
            SAVES_ATTACHMENT,
            &["attachment", "path"],
            json!({ "attachment": text("Its id in the message, such as #0123456789abcdef."), "path": path }),
        ),
    ]
}

impl Request {
    /// Reads arguments that fit the schema of their tool.
    pub(crate) fn new(
        tool: &str,
        arguments: &str,
        section: &WorkspaceSection,
        attached: &Pictures,
    ) -> Result<Self, String> {
        let arguments: Json = serde_json::from_str(arguments).map_err(|why| why.to_string())?;
        let text = |name| {
            arguments
                .get(name)
                .and_then(Json::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let number = |name| {
            arguments
                .get(name)
                .and_then(Json::as_f64)
                .map(|number| (number as u32).max(1))
        };
        let path = text("path");
        Ok(Self::Inside(match tool {
            "diff" => return Ok(Self::Diff { path }),
            "run" if text("command").contains('\0') => {
                return Err("a command cannot contain the character NUL".to_owned());
            }
            "run" => Action::Run {
                command: text("command"),
                timeout_s: number("timeout_s")
                    .unwrap_or(u32::MAX)
                    .min(section.limits.timeout_s),
            },
            "read" => Action::Read {
                path,
                line: number("line").unwrap_or(1) as usize,
                lines: number("lines").unwrap_or(u32::MAX) as usize,
            },
            "write" => Action::Write {
                path,
                content: text("text").into(),
            },
            "edit" if text("old").is_empty() => {
                return Err("`old` is empty; `write` creates a file".to_owned());
            }
            "edit" => Action::Edit {
                path,
                old: text("old"),
                new: text("new"),
            },
            "attach" => {
                let id = text("attachment");
                let file = attached.named(&id).ok_or_else(|| {
                    format!("no recent attachment is {id:?}; copy its id from the message")
                })?;
                Action::Write {
                    path,
                    content: STANDARD
                        .decode(file.data)
                        .map_err(|why| why.to_string())?
                        .into(),
                }
            }
            _ => return Err(format!("there is no tool {tool}")),
        }))
    }
}
