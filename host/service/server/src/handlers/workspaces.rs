//! The files of a flow's workspaces, for their route and for `manes workspace`.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::LedgerState;
use axum::extract::{self, Path};
use manes_api::{CallView, ChangedFile, ErrorCode, PatchQuery, PatchView};
use manes_format::ids::FlowId;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records;
use manes_runtime::query;
use manes_workspace::WorkspaceError;
use manes_workspace::history::{CallId, FlowHistory, State};
use manes_workspace::patch::{Form, Patch};
use manes_workspace::tree::Fate;

const PATCH_BYTES_MAX: usize = 1 << 20;
const WHOLE_MIB_MAX: usize = 64;

impl From<WorkspaceError> for RouteError {
    fn from(error: WorkspaceError) -> Self {
        let code = match error {
            WorkspaceError::Ledger(error) => return error.into(),
            WorkspaceError::Erased | WorkspaceError::Unusable(_) | WorkspaceError::Unfit(_) => {
                ErrorCode::Refused
            }
            _ => ErrorCode::Failed,
        };
        Self::new(code, error.to_string())
    }
}

/// One workspace of a flow.
pub struct FlowWorkspace<'a, R> {
    records: &'a R,
    history: FlowHistory<'a, R>,
    pub flow: FlowId,
    pub name: String,
    /// The step at the end of the flow, or its latest one.
    pub end: u64,
}

impl<'a, R: Records> FlowWorkspace<'a, R> {
    /// The workspace with this name, or the only one.
    ///
    /// # Errors
    /// There is none or there are several, or the flow was erased.
    pub fn find(records: &'a R, flow: FlowId, name: Option<&str>) -> Result<Self, RouteError> {
        let id = flow.short();
        if let Some(first) = records.positions(&RecordQuery::Flow(flow))?.first()
            && records
                .window(*first, 1)?
                .iter()
                .any(|root| root.body.is_none())
        {
            return Err(RouteError::new(
                ErrorCode::Refused,
                format!("the content of flow {id} was erased, so its files cannot be read"),
            ));
        }
        let history = FlowHistory::read(records, flow)?;
        let mut ends = Vec::new();
        for name in history.names()? {
            ends.extend(history.at_end(&name)?.map(|end| (name, end)));
        }
        let names = Vec::from_iter(ends.iter().map(|(name, _)| name.as_str())).join(", ");
        ends.retain(|(known, _)| name.is_none_or(|name| name == known));
        let (code, why) = match (ends.pop(), name) {
            (Some((name, end)), _) if ends.is_empty() => {
                return Ok(Self {
                    records,
                    history,
                    flow,
                    name,
                    end,
                });
            }
            (Some(_), _) => (
                ErrorCode::Malformed,
                format!("several workspaces; choose one with --name: {names}"),
            ),
            (None, Some(name)) if !names.is_empty() => (
                ErrorCode::NotFound,
                format!("no workspace {name:?}, but only: {names}"),
            ),
            (None, _) => (ErrorCode::NotFound, "used no workspace".to_owned()),
        };
        Err(RouteError::new(code, format!("flow {id} has {why}")))
    }

    /// The step that a call has found. Before the first use of the workspace, this is its template.
    ///
    /// # Errors
    /// It was erased, or the ledger cannot be read.
    pub fn before(&self, call: CallId) -> Result<u64, RouteError> {
        match self.history.before(&self.name, call)? {
            Some(step) => Ok(step),
            None => Ok(State::read(self.records, self.end)?.template),
        }
    }

    /// The steps before and after the changes of one call.
    fn around(&self, id: CallId, call: &CallView) -> Result<[u64; 2], RouteError> {
        let changed = call
            .notes
            .as_ref()
            .and_then(|notes| notes.pointer("/workspace/changed")?.as_u64());
        if changed <= Some(0) && call.status != "reused" {
            return Ok([self.end; 2]);
        }
        if let Some(steps) = self.history.made_by(&self.name, id, call.record)? {
            return Ok(steps);
        }
        // A fork or a later attempt has taken over the result, and has made no step of its own.
        let number = id.number + 1;
        Ok([self.before(id)?, self.before(CallId { number, ..id })?])
    }

    /// A patch of this workspace with its text.
    #[must_use]
    pub fn view(&self, patch: &Patch<'_, R>, text: String, left_out: Vec<String>) -> PatchView {
        let files = patch.files.iter().map(|(path, fate)| {
            let change = match fate {
                Fate::Added => "added",
                Fate::Changed => "changed",
                Fate::Removed => "removed",
            };
            ChangedFile {
                path: path.display().to_string(),
                change: change.to_owned(),
            }
        });
        PatchView {
            flow: self.flow,
            name: self.name.clone(),
            patch: text,
            files: files.collect(),
            left_out,
        }
    }
}

fn find_call(
    records: &impl Records,
    flow: FlowId,
    record: u64,
) -> Result<(CallId, CallView), RouteError> {
    let attempts = query::view(flow, &query::gather(records, flow)?).activations;
    let found = attempts.into_iter().find_map(|view| {
        let call = view.calls.into_iter().find(|call| call.record == record)?;
        Some((
            CallId {
                activation: view.activation,
                attempt: view.attempt,
                number: call.parent.unwrap_or(call.call),
            },
            call,
        ))
    });
    found.ok_or_else(|| {
        RouteError::new(
            ErrorCode::NotFound,
            format!("record {record} is no call of flow {}", flow.short()),
        )
    })
}

fn for_git(patch: &Patch<'_, impl Records>) -> Result<String, WorkspaceError> {
    let mut room = vec![0; WHOLE_MIB_MAX << 20];
    let mut free = room.as_mut_slice();
    let written = patch
        .files
        .iter()
        .try_for_each(|(path, _)| patch.write(path, Form::Utf8, &mut free));
    if free.is_empty() {
        return Err(WorkspaceError::Unusable(format!(
            "the patch is larger than {WHOLE_MIB_MAX} MiB; get it with `manes workspace diff`"
        )));
    }
    written?;
    let left = free.len();
    room.truncate(room.len() - left);
    Ok(String::from_utf8(room).map_err(std::io::Error::other)?)
}

pub(crate) async fn patch(
    extract::State(state): extract::State<LedgerState>,
    client: Principal,
    Path(id): Path<String>,
    Query(PatchQuery {
        name,
        record,
        whole,
    }): Query<PatchQuery>,
) -> Result<Json<PatchView>, RouteError> {
    let ledger = state.ledger.clone();
    let read = move || -> Result<_, RouteError> {
        let (flow, _) = client.find_flow(&ledger, &id)?;
        let workspace = FlowWorkspace::find(&ledger, flow, name.as_deref())?;
        let call = record
            .map(|record| find_call(&ledger, flow, record))
            .transpose()?;
        let steps = call
            .map(|(id, call)| workspace.around(id, &call))
            .transpose()?;
        let new = State::read(&ledger, steps.map_or(workspace.end, |[_, after]| after))?;
        let old = State::read(&ledger, steps.map_or(new.template, |[before, _]| before))?;
        let patch = Patch::new(&ledger, &old, &new)?;
        let (text, left_out) = match whole {
            true => (for_git(&patch)?, patch.left_out.clone()),
            false => patch.for_reading(PATCH_BYTES_MAX)?,
        };
        Ok(Json(workspace.view(&patch, text, left_out)))
    };
    state.proofs.run(read).await?
}
