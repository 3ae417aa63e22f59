//! Brings a new instance of a provider to the state of an earlier one.

use super::{Provider, ProviderCall};
use crate::shared::spending::Allowance;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::function::FunctionId;

/// The function of WASI that returns the granted folders.
pub(crate) const FOLDERS: &str = "get-directories";

/// A call that the earlier instance has served.
#[derive(Debug)]
pub struct PastCall {
    pub function: FunctionId,
    pub number: u64,
    pub args: Vec<Value>,
    pub outcome: Option<Value>,
}

impl<'a> ProviderCall<'a> {
    /// A call that reaches nothing outside, and gets no record.
    pub(crate) fn local(function: &'a FunctionId, number: u64, args: Vec<Value>) -> Self {
        Self {
            function,
            number,
            agent_call: number,
            key: None,
            is_repeated: true,
            effect: Effect::Local,
            allowance: Allowance::default(),
            pass: None,
            pieces: None,
            args,
        }
    }
}

/// Makes the calls again, which must reach nothing outside. Returns false at the first outcome that differs.
pub(crate) async fn redo(instance: &mut dyn Provider, calls: Vec<PastCall>) -> bool {
    for past in calls {
        let call = ProviderCall::local(&past.function, past.number, past.args);
        if instance.call(call).await.outcome.ok() != Some(past.outcome) {
            return false;
        }
    }
    true
}
