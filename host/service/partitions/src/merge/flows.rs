//! The newest flows of all partitions. A page ends at a record in each ledger, because times can be equal or go backwards.

use super::answers::{Answers, json};
use super::positions::Positions;
use crate::call::{Call, with_missing};
use crate::member::Member;
use axum::response::{IntoResponse as _, Response};
use manes_api::{ApiError, ErrorCode, FlowSummary, FlowsQuery};

/// The header with the value of `before` that continues a list.
const BEFORE_HEADER: &str = "manes-before";

pub(super) async fn answer(member: &Member, call: &Call) -> Result<Response, ApiError> {
    let count = member.peers.own.count;
    let mut before = match call.parameter("before") {
        None => Positions::all(None, count),
        Some(text) => Positions::parse(&text, count).ok_or_else(|| {
            let message = "each partition numbers its own records, so `before` needs the header Manes-Before of the previous page; \
                           a single number needs `user` or the header Manes-Partition";
            ApiError::new(ErrorCode::Malformed, message)
        })?,
    };
    let page = |number| call.with_parameter("before", before.get(number));
    let answers = Answers::to(member, page).await?;
    let (missing, most) = (answers.missing(), page(0).query::<FlowsQuery>().most());
    let flows = newest(answers, most, &mut before);
    let response = ([(BEFORE_HEADER, before.to_string())], json(&flows));
    Ok(with_missing(response.into_response(), &missing))
}

/// Takes flows from the ends of the lists, and moves `before` past them.
fn newest(
    Answers(lists): Answers<Vec<FlowSummary>>,
    most: usize,
    before: &mut Positions,
) -> Vec<FlowSummary> {
    let mut lists = Vec::from_iter(
        (0..)
            .zip(lists)
            .filter_map(|(number, list)| Some((number, list?))),
    );
    // Otherwise flows that begin later would appear on the next page.
    for (number, list) in lists.iter().filter(|_| most > 0) {
        before.set(*number, list.last().map_or(0, |flow| flow.record + 1));
    }
    let next = || {
        let (number, list) = lists
            .iter_mut()
            .max_by_key(|(_, list)| list.last().map(|flow| flow.time.clone()))?;
        list.pop().inspect(|flow| before.set(*number, flow.record))
    };
    let mut flows = Vec::from_iter(std::iter::from_fn(next).take(most));
    flows.reverse();
    flows
}
