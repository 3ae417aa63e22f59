//! The end of a flow as its client gets it.

use super::gather::FlowRecord;
use super::view::{used, view};
use crate::attempt_record::AttemptRecord;
use crate::turns::result_text;
use manes_api::{ErrorCode, RunEnd, RunResult};
use manes_engine::recorded::ends::was_over_budget;
use manes_format::ids::FlowId;
use manes_format::record::EndStatus;

/// The results of a flow that has ended, or its error.
#[must_use]
pub fn end(flow: FlowId, record: FlowRecord, tokens: [u64; 2]) -> RunEnd {
    end_with_receivers(flow, record, tokens, |_| false)
}

/// Like [`end`], for a client that also counts an event as delivered if its topic `has_receiver` outside of the host.
#[must_use]
pub fn end_with_receivers(
    flow: FlowId,
    mut record: FlowRecord,
    [input_tokens, output_tokens]: [u64; 2],
    has_receiver: impl Fn(&str) -> bool,
) -> RunEnd {
    let [_, cost] = used(&record);
    let without_budget = record
        .attempts
        .iter()
        .filter(|attempt| has_lacked_budget(attempt));
    let without_budget: Vec<u64> = without_budget.map(|attempt| attempt.start.index).collect();
    record
        .attempts
        .iter_mut()
        .for_each(|attempt| attempt.calls.clear());
    record.open_answers();
    let view = view(flow, &record);
    let results = record
        .events
        .iter()
        .filter(|event| record.answers.contains(&event.leaf));
    let texts: Vec<String> = results.filter_map(result_text).collect();
    let unrouted = || {
        let lost = view
            .unrouted()
            .find(|(event, _)| !has_receiver(&event.topic));
        let (event, why) = lost.filter(|_| texts.is_empty())?;
        Some(format!(
            "the flow has no result, and its event on {} is unrouted: {why}",
            event.topic
        ))
    };
    let erased = || {
        view.results()
            .any(|result| result.erased)
            .then(|| "the results were erased".to_owned())
    };
    let code = match view
        .failures()
        .any(|failed| without_budget.contains(&failed.record))
    {
        true => ErrorCode::OverBudget,
        false => ErrorCode::Refused,
    };
    let error = view.failure().or_else(unrouted).or_else(erased);
    RunEnd {
        code: error.is_some().then_some(code),
        error,
        text: texts.join("\n\n"),
        results: view
            .results()
            .map(|event| RunResult {
                topic: event.topic.clone(),
                data: event.data.clone(),
            })
            .collect(),
        input_tokens,
        output_tokens,
        cost,
    }
}

/// True if an attempt has failed after a budget had refused one of its calls.
fn has_lacked_budget(attempt: &AttemptRecord) -> bool {
    attempt.status() != Some(EndStatus::Done) && attempt.calls.iter().any(was_over_budget)
}
