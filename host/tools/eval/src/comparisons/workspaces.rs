//! The record answers the calls of a workspace as long as they are the recorded ones, in their order. From the first other call on,
//! they run in a sealed sandbox, on the files that the recorded turn had at that point.

use super::call::{Call, Kind};
use super::recorded::{RecordedTurn, Taped};
use manes_ledger::Ledger;
use manes_ledger::records::Records;
use manes_runtime::manifest::Manifest;
use manes_system::System;
use manes_workspace::WorkspaceError;
use manes_workspace::history::{CallId, FlowHistory, transplant};
use std::collections::HashMap;
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::sync::{Mutex, mpsc, oneshot};

/// Asks for the files of a workspace before a recorded call, or else at the end of the turn.
#[derive(Debug)]
pub(super) struct Wish {
    name: String,
    before: Option<CallId>,
    /// The position of the last recorded result that the new run has got from this workspace.
    after: u64,
    done: oneshot::Sender<Result<(), WorkspaceError>>,
}

#[derive(Debug)]
pub(super) struct Workspaces {
    /// The number of recorded writes that each workspace has followed. `None` once it has left the record.
    followed: Mutex<HashMap<String, Option<usize>>>,
    wishes: mpsc::Sender<Wish>,
}

/// The server of a tool.
pub(super) fn server(call: &Call) -> Option<&str> {
    let (server, _) = call.target.split_once('/')?;
    matches!(call.kind, Kind::Read | Kind::Write).then_some(server)
}

/// True if a call names a folder of skills that was edited after this time. The record would hide what its scripts do now.
fn uses_newer_skill(call: &Call, skills: &[PathBuf], time_ns: u64) -> bool {
    let (arguments, time) = (
        call.args.to_string(),
        UNIX_EPOCH + Duration::from_nanos(time_ns),
    );
    let mut folders = skills.iter().flat_map(|folder| folder.canonicalize());
    folders.any(|folder| arguments.contains(&*folder.to_string_lossy()) && is_newer(&folder, time))
}

fn is_newer(path: &Path, time: SystemTime) -> bool {
    path.symlink_metadata().is_ok_and(|found| {
        let mut content = found
            .is_dir()
            .then(|| path.read_dir())
            .into_iter()
            .flatten()
            .flatten()
            .flatten();
        found.modified().is_ok_and(|modified| modified > time)
            || content.any(|entry| is_newer(&entry.path(), time))
    })
}

impl Workspaces {
    pub(super) fn new() -> (Self, mpsc::Receiver<Wish>) {
        let (wishes, receiver) = mpsc::channel(1);
        (
            Self {
                followed: Mutex::default(),
                wishes,
            },
            receiver,
        )
    }

    /// The recorded call that answers a new one. After `None`, the new host has the files with which to make it.
    pub(super) async fn recorded<'a>(
        &self,
        turn: &'a RecordedTurn,
        (manifest, name): (&Manifest, &str),
        call: &Call,
    ) -> Result<Option<&'a Taped>, String> {
        let mut all = self.followed.lock().await;
        let state = all.entry(name.to_owned()).or_insert(Some(0));
        let Some(followed) = state else {
            return Ok(None);
        };
        let mut own = Vec::from_iter(
            turn.calls
                .iter()
                .filter(|taped| server(&taped.call) == Some(name) && taped.value().is_some()),
        );
        own.sort_by_key(|taped| taped.position);
        // The reads of the current files, and the write that ends them.
        let next = own
            .split_inclusive(|taped| taped.call.kind == Kind::Write)
            .nth(*followed)
            .unwrap_or_default();
        if let Some(same) = next.iter().find(|taped| taped.call == *call)
            && !uses_newer_skill(call, &manifest.skills_in_workspace(name), turn.began.1)
        {
            *followed += usize::from(call.kind == Kind::Write);
            return Ok(Some(same));
        }
        let before = next.last().and_then(|taped| {
            let start = &turn.flow.attempts.get(taped.attempt)?.start.envelope;
            Some(CallId {
                activation: start.activation?,
                attempt: start.attempt?,
                number: taped.number,
            })
        });
        let writes = own.iter().filter(|taped| taped.call.kind == Kind::Write);
        let after = writes
            .take(*followed)
            .last()
            .map_or(0, |taped| taped.position);
        let (done, granted) = oneshot::channel();
        self.wishes
            .send(Wish {
                name: name.to_owned(),
                before,
                after,
                done,
            })
            .await
            .map_err(|why| why.to_string())?;
        granted
            .await
            .map_err(|why| why.to_string())?
            .map_err(|why| why.to_string())?;
        *state = None;
        Ok(None)
    }
}

/// Copies files from the real ledger into that of the new host, for as long as it is polled.
pub(super) async fn supply(
    mut wishes: mpsc::Receiver<Wish>,
    records: &impl Records,
    turn: &RecordedTurn,
    scratch: &dyn Ledger,
) -> Infallible {
    let flow = turn
        .flow
        .events
        .first()
        .and_then(|root| root.envelope.flow)
        .unwrap_or_default();
    while let Some(Wish {
        name,
        before,
        after,
        done,
    }) = wishes.recv().await
    {
        let copied = async {
            let history = FlowHistory::read(records, flow)?;
            match before.map_or_else(
                || history.at_end(&name),
                |call| history.before_within(&name, call, after..u64::MAX),
            )? {
                Some(step) => {
                    transplant((records, step), (scratch, &System::real()), &name, flow).await
                }
                None => Ok(()),
            }
        };
        let _may_have_ended = done.send(copied.await);
    }
    std::future::pending().await
}
