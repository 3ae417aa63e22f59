//! What every client does with an event: it submits the event, and waits for its flow.

use super::{Host, HostError, Submission, SubmissionReceipt};
use crate::page::Page;
use manes_engine::content::event::THREAD;
use manes_format::ids::hex;
use manes_system::System;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Records an event. If the manifest says so, it withdraws the open questions of its thread.
///
/// # Errors
/// As for [`Host::submit`].
pub async fn submit(
    host: &Arc<Host>,
    submission: Submission,
    page: Option<Page>,
) -> Result<SubmissionReceipt, HostError> {
    let has_thread = submission.content.extensions.contains_key(THREAD);
    let receipt = host.submit_message(submission, page).await?;
    if has_thread && host.manifest().chat.withdraw {
        host.withdraw_before(receipt.flow).await?;
        tokio::spawn(withdraw_later(host.clone(), receipt));
    }
    Ok(receipt)
}

/// An earlier turn that still runs may ask people after this message has arrived.
async fn withdraw_later(host: Arc<Host>, receipt: SubmissionReceipt) {
    let withdrawing = async {
        while host.flow_needs_answer(&receipt).await.is_ok()
            && matches!(host.withdraw_before(receipt.flow).await, Ok(true))
        {}
    };
    tokio::select! {
        _ = host.flow_ended(&receipt) => {}
        () = withdrawing => {}
    }
}

/// How a wait for the end of a flow ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitEnd {
    Ended,
    /// The flow cannot continue without an answer of people.
    NeedsAnswer,
    TimeLimit,
}

/// Waits for the end of the flow. Returns `None` if the request does not wait.
///
/// # Errors
/// [`HostError::Stopped`].
pub async fn wait(
    host: &Host,
    receipt: &SubmissionReceipt,
    wait_ms: Option<u64>,
) -> Result<Option<WaitEnd>, HostError> {
    let Some(wait_ms) = wait_ms else {
        return Ok(None);
    };
    let end = async {
        tokio::select! {
            ended = host.flow_ended(receipt) => ended.map(|()| WaitEnd::Ended),
            asked = host.flow_needs_answer(receipt) => asked.map(|()| WaitEnd::NeedsAnswer),
        }
    };
    match timeout(Duration::from_millis(wait_ms), end).await {
        Ok(end) => end.map(Some),
        Err(_) => Ok(Some(WaitEnd::TimeLimit)),
    }
}

/// An id for an event whose client has chosen none.
#[must_use]
pub fn random_id() -> String {
    let mut id = [0; 16];
    System::real().entropy.fill(&mut id);
    hex(&id)
}
