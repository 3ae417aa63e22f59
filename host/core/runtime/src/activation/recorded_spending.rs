//! Reads from records what agents have used of their budgets.

use crate::activation::{AttemptTask, HostContext};
use manes_engine::shared::spending::{ActiveUser, HOUR_NS};
use manes_format::ids::{ActivationId, FlowId, UserId};
use manes_format::record::{CallStatus, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery, Tag};
use manes_policy::budget::{Amounts, Budgets, Charge, Periods, Spending};

/// The number of records that are read before other attempts get a turn.
const RECORDS_AT_ONCE: usize = 16;

/// Counts an intent, an outcome, the end of an attempt, or the first event of a task. `complete` adds the flow, the activation and the agent.
pub(crate) fn count(
    spending: &mut Spending,
    entry: &Entry,
    complete: impl FnOnce(Charge) -> Charge,
) {
    let envelope = &entry.envelope;
    let cause = envelope.cause.unwrap_or_default();
    let events = match envelope.kind() {
        RecordKind::Event => 1,
        _ => envelope.drafts.unwrap_or_default(),
    };
    if events == 0 && envelope.target.is_none() && !spending.is_open(&cause) {
        return;
    }
    let charge = complete(Charge {
        flow: FlowId::default(),
        activation: ActivationId::default(),
        agent: String::new(),
        user: envelope.user,
        target: envelope.target.clone().unwrap_or_default(),
        time_ns: envelope.time_ns,
        sums: envelope.sums.iter().flatten().cloned().collect(),
    });
    let amounts = Amounts {
        // A repeated call counts once. It can cost money again.
        calls: (envelope.target.is_some() && envelope.earlier.is_none()).into(),
        summed: envelope.sums.is_some().into(),
        events: 0,
        tokens: envelope.tokens.unwrap_or_default(),
        cost: envelope.cost.unwrap_or_default(),
        time_ms: envelope.elapsed_ns.unwrap_or_default() / 1_000_000,
    };
    match envelope.kind() {
        RecordKind::Intent => spending.add_intent(entry.leaf, charge, amounts),
        RecordKind::Outcome => {
            let is_unknown = envelope.status == Some(CallStatus::Unknown.number());
            spending.add_outcome(&cause, charge, (!is_unknown).then_some(amounts));
        }
        _ => spending.replace(
            &charge,
            Amounts::default(),
            Amounts {
                events,
                ..Amounts::default()
            },
        ),
    }
}

/// Makes the amounts of an attempt's user available to `budgets`, until the result is dropped.
pub(crate) async fn activate_user(
    context: &HostContext,
    task: &AttemptTask,
    budgets: &Budgets,
) -> Result<Option<ActiveUser>, LedgerError> {
    let Some(user) = task.event.envelope.user else {
        return Ok(None);
    };
    let ledger = &*context.ledger;
    let active = task
        .shared
        .spending
        .activate(user, || *ledger.ordered().borrow());
    if let Some(since_ns) = budgets.count_users_since(context.system.clock.now_ns())
        && let Some(before) = active.unread(since_ns)
    {
        active.set_recorded(
            since_ns,
            Box::pin(read(ledger, user, since_ns, before)).await?,
        );
    }
    Ok(Some(active))
}

/// The amounts of a user since a time, in the records before a position.
async fn read(
    ledger: &dyn Ledger,
    user: UserId,
    since_ns: u64,
    before: u64,
) -> Result<Periods, LedgerError> {
    // The index has only durable records.
    let is_durable = ledger
        .durable()
        .wait_for(|records| *records >= before)
        .await
        .is_ok();
    if !is_durable {
        return Err(ledger.stop_reason());
    }
    let mut positions = ledger.positions(&RecordQuery::Tagged(Tag::Spending(user)))?;
    positions.retain(|position| *position < before);
    // An end is appended at once, so no earlier record is newer. The hour is for calls that were open when the period began.
    let is_older = |entry: &Entry| {
        entry.envelope.kind() == RecordKind::End
            && entry.envelope.time_ns.saturating_add(HOUR_NS) < since_ns
    };
    let mut newest_first = Vec::new();
    for positions in positions.rchunks(RECORDS_AT_ONCE) {
        let entries = ledger.read_each(positions)?;
        let is_enough = entries.iter().any(is_older);
        newest_first.extend(entries.into_iter().rev().map(|entry| Entry {
            body: None,
            ..entry
        }));
        if is_enough {
            break;
        }
        tokio::task::yield_now().await;
    }
    let mut spending = Spending::default();
    for entry in newest_first.iter().rev() {
        let envelope = &entry.envelope;
        let sender = envelope
            .principal
            .as_deref()
            .and_then(|principal| principal.strip_prefix("agent/"));
        let agent = sender
            .or(envelope.agent.as_deref())
            .unwrap_or_default()
            .to_owned();
        count(&mut spending, entry, |charge| Charge { agent, ..charge });
    }
    Ok(spending.into_periods())
}
