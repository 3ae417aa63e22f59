//! `manes workspace`: the patch and the files of a workspace, from the records alone.

use crate::args::{Global, WorkspaceCommand, WorkspaceMoment};
use crate::exit::{CommandExit, usage};
use crate::output::{exit_on_write_error, print_line, print_note};
use crate::progress::Progress;
use crate::{context, render};
use anyhow::Context as _;
use manes_api::ApiError;
use manes_ledger::LedgerReader;
use manes_runtime::query::{self, NamedId};
use manes_server::{FlowWorkspace, RouteError};
use manes_workspace::WorkspaceError;
use manes_workspace::history::{CallId, State};
use manes_workspace::patch::{Form, Patch};
use manes_workspace::tree::WORKSPACE;
use std::io::{self, BufWriter, IsTerminal as _, Write as _};
use std::path::Path;

type Workspace<'a> = FlowWorkspace<'a, LedgerReader>;

fn with_code(error: impl Into<RouteError>) -> ApiError {
    ApiError::from(error.into())
}

pub(crate) fn workspace(
    global: &Global,
    command: &WorkspaceCommand,
) -> anyhow::Result<CommandExit> {
    let (WorkspaceCommand::Diff(moment) | WorkspaceCommand::Export { moment, .. }) = command;
    let reader = context::reader(global)?;
    let flow = manes_runtime::ids::find_flow(&reader, &moment.id)?;
    let workspace = Workspace::find(&reader, flow, moment.name.as_deref()).map_err(with_code)?;
    let step = step(&reader, &workspace, moment)?;
    match command {
        WorkspaceCommand::Diff(_) => match diff(global, &reader, &workspace, step) {
            Err(WorkspaceError::Io(error)) => exit_on_write_error(&error),
            printed => printed.map_err(with_code)?,
        },
        WorkspaceCommand::Export { folder, .. } => {
            export(global, &reader, &workspace, step, folder)?
        }
    }
    Ok(CommandExit::Done)
}

fn step(
    reader: &LedgerReader,
    workspace: &Workspace<'_>,
    moment: &WorkspaceMoment,
) -> anyhow::Result<u64> {
    let attempt = if let Some(call) = moment.call {
        super::fork::find(reader, &moment.id, call)?
    } else {
        let view = query::view(workspace.flow, &query::gather(reader, workspace.flow)?);
        if view.status == "open" {
            print_note!("the flow has not ended, so its files can still change");
        }
        let NamedId::Activation(id) = manes_runtime::ids::find(reader, &moment.id)? else {
            return Ok(workspace.end);
        };
        let last = view
            .activations
            .into_iter()
            .rfind(|attempt| attempt.activation == id);
        last.ok_or_else(|| usage(format!("activation {} has not begun", id.short())))?
    };
    let calls = attempt.calls.iter().filter(|call| call.parent.is_none());
    if calls
        .clone()
        .any(|call| Some(call.call) == moment.call && call.status == "open")
    {
        print_note!("the call has not ended, so its changes may be missing");
    }
    let last = moment.call.or_else(|| calls.map(|call| call.call).max());
    let next = CallId {
        activation: attempt.activation,
        attempt: attempt.attempt,
        number: last.map_or(0, |last| last + 1),
    };
    Ok(workspace.before(next).map_err(with_code)?)
}

fn diff(
    global: &Global,
    reader: &LedgerReader,
    workspace: &Workspace<'_>,
    step: u64,
) -> Result<(), WorkspaceError> {
    let new = State::read(reader, step)?;
    let old = State::read(reader, new.template)?;
    let patch = Patch::new(reader, &old, &new)?;
    let mut paths = patch.files.iter().map(|(path, _)| *path);
    if global.json {
        let mut text = Vec::new();
        paths.try_for_each(|path| patch.write(path, Form::Utf8, &mut text))?;
        let text = String::from_utf8(text).map_err(io::Error::other)?;
        print_line!(
            "{}",
            serde_json::json!(workspace.view(&patch, text, patch.left_out.clone()))
        );
        return Ok(());
    }
    if io::stdout().is_terminal() {
        for path in paths {
            let mut text = Vec::new();
            patch.write(path, Form::Reading, &mut text)?;
            print_line!(
                "{}",
                render::workspace::patch(&String::from_utf8_lossy(&text), render::Style::stdout())
            );
        }
    } else {
        let mut out = BufWriter::new(io::stdout().lock());
        paths.try_for_each(|path| patch.write(path, Form::Bytes, &mut out))?;
        out.flush()?;
        if !patch.files.is_empty() && !old.tree.contains_key(&Path::new(WORKSPACE).join(".git")) {
            print_note!(
                "if the template is a subfolder of a repository, git skips this patch, unless you run `git apply --directory=SUBFOLDER` at the top"
            );
        }
    }
    if patch.files.is_empty() && patch.left_out.is_empty() {
        print_note!("nothing has changed");
    }
    for note in &patch.left_out {
        print_note!("{}", render::plain(note));
    }
    Ok(())
}

fn export(
    global: &Global,
    reader: &LedgerReader,
    workspace: &Workspace<'_>,
    step: u64,
    folder: &Path,
) -> anyhow::Result<()> {
    let writing = Progress::begin("writing the files");
    let exported = manes_workspace::export(reader, step, folder);
    drop(writing);
    let folder = folder.display().to_string();
    let manes_workspace::Exported {
        files,
        bytes,
        warnings,
    } = exported
        .map_err(with_code)
        .with_context(|| format!("failed to export to {folder}"))?;
    if global.json {
        let (flow, name) = (workspace.flow, &workspace.name);
        print_line!(
            "{}",
            serde_json::json!({ "flow": flow, "name": name, "folder": folder, "files": files, "bytes": bytes, "warnings": warnings })
        );
    } else {
        print_line!(
            "wrote {} with {} to {folder}",
            render::count(files, "file"),
            render::bytes(bytes)
        );
    }
    for warning in &warnings {
        print_note!("warning: {}", render::plain(warning));
    }
    Ok(())
}
