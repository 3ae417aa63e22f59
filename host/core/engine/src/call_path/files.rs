//! Asks the provider before each write to a file whether an earlier attempt has made it.

use super::call::{CallPath, blame, decode};
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use crate::journal::{CallEnd, CallRecord};
use crate::provider::WASI;
use crate::provider::file_write::{EarlierWrite, FileWrite, Inspection, WriteState};
use crate::recorded::ends::FILES;
use crate::recorded::prior_writes::PriorWrite;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::grants::OnUnknown;
use serde_json::json;

pub(super) fn is_file_write(call: &CallRecord<'_>, facts: &CallFacts) -> bool {
    call.provider == WASI
        && call.effect == Effect::Write
        && !matches!(facts, CallFacts::Http { .. })
}

impl CallPath {
    /// Returns the outcome of a write that has taken effect before, or `None` if `call` has to be made now.
    pub(super) async fn inspect_file_write(
        &mut self,
        function: &InterfaceFunction,
        call: &mut CallRecord<'_>,
        classification: &Classification,
        args: &[Value],
    ) -> Result<Option<Value>, AbortReason> {
        let earlier = self.earlier_file_write(function, call)?;
        call.earlier = earlier
            .as_ref()
            .filter(|earlier| earlier.state != WriteState::Failed)
            .map(|earlier| earlier.leaf);
        let write = FileWrite {
            function: &function.id,
            number: call.number,
            args,
            earlier,
            follows: self.scope == CallScope::Agent && !self.journal.is_released(call),
        };
        let inspection = self.providers.inspect(write).await;
        match inspection.map_err(|failure| blame(failure, WASI))? {
            Inspection::Make(files) => {
                call.notes = files.map(|files| json!({ FILES: files }));
                Ok(None)
            }
            Inspection::Done(outcome) => {
                self.journal
                    .outcome(call, None, &CallEnd::Reused(Some(&outcome)))?;
                Ok(Some(outcome))
            }
            Inspection::Unknown { why, about } => {
                call.earlier = Some(about);
                self.obey(OnUnknown::Fail, &function.id, call, classification, why)
                    .map(|()| None)
            }
        }
    }

    fn earlier_file_write(
        &self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
    ) -> Result<Option<EarlierWrite>, AbortReason> {
        let shape = function.signature.result.as_ref();
        let (leaf, state) = match (self.journal.earlier(call), shape) {
            (None, _) => return Ok(None),
            (
                Some(PriorWrite::Returned {
                    leaf,
                    outcome: Some(bytes),
                    ..
                }),
                Some(shape),
            ) => match decode(shape, &bytes)? {
                Value::Result(Err(_)) => (leaf, WriteState::Failed),
                outcome => (leaf, WriteState::Made(outcome)),
            },
            (Some(PriorWrite::Returned { leaf, .. } | PriorWrite::Unknown { leaf }), _) => {
                (leaf, WriteState::Doubtful)
            }
            (Some(PriorWrite::Confirmed { leaf }), _) => (leaf, WriteState::Confirmed),
            (Some(PriorWrite::Answered { leaf }), _) => (leaf, WriteState::Repeat),
        };
        let noted = self.journal.files_before(&leaf);
        Ok(Some(EarlierWrite { leaf, noted, state }))
    }
}
