//! Pages of records.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::select::RecordSelector;
use crate::state::LedgerState;
use axum::extract::State;
use manes_api::{RecordPage, RecordsQuery};
use manes_ledger::Ledger;
use std::ops::Range;
use std::sync::Arc;

/// Number of records in a page, if the request does not say it.
const LIMIT: usize = 100;
/// Largest number of records in a page.
const LIMIT_MAX: usize = 1000;
/// The same with bodies, which can have megabytes.
const LIMIT_WITH_BODIES_MAX: usize = 100;
/// Number of records that one request looks at, so that a rare record does not take minutes.
const SEARCHED_MAX: u64 = 100_000;

pub(crate) async fn page(
    State(state): State<LedgerState>,
    Query(query): Query<RecordsQuery>,
) -> Result<Json<RecordPage>, RouteError> {
    state
        .run(move |ledger| Ok(Json(read(ledger, &query)?)))
        .await
}

fn read(ledger: &Arc<dyn Ledger>, query: &RecordsQuery) -> Result<RecordPage, RouteError> {
    let mut selector = RecordSelector::new(ledger, query)?;
    let limit_max = if query.bodies == Some(true) {
        LIMIT_WITH_BODIES_MAX
    } else {
        LIMIT_MAX
    };
    let limit = query.limit.unwrap_or(LIMIT).min(limit_max);
    let total = *ledger.durable().borrow();
    let before = query.before.unwrap_or(total).min(total);
    let (records, Range { start, end }) = match query.from {
        Some(from) => {
            let searched = from..before.min(from.saturating_add(SEARCHED_MAX));
            let mut records = Vec::new();
            let next = if limit == 0 {
                from
            } else {
                selector.each(ledger, searched, |record| {
                    records.push(record);
                    records.len() < limit
                })?
            };
            (records, from..next)
        }
        None => {
            let searched = before.saturating_sub(SEARCHED_MAX)..before;
            let (records, first) = selector.newest(ledger, searched, limit)?;
            (records, first..before)
        }
    };
    Ok(RecordPage {
        records,
        previous: (start > 0).then_some(start),
        next: end,
        total,
    })
}
