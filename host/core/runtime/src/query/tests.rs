//! Goal: the state of a flow as read from a ledger matches the open work of the router.
//!
//! Method: these tests build ledgers record by record. [`LedgerBuilder::status`] compares the results of
//! `flows`, of `view`, and of `view` on records that begin at the flow's root event. All three must
//! agree.

use super::{EventView, FlowView, Subscriptions, flows, gather, gather_from, view};
use crate::ledger_builder::{FLOW, LedgerBuilder};
use manes_engine::deploy::{ACTIVE, REMOVED, WAITING};
use manes_engine::limits::HOPS_MAX;
use manes_format::record::{EndStatus, RecordKind};

impl LedgerBuilder {
    fn view(&self) -> FlowView {
        view(FLOW, &gather(self, FLOW).expect("a flow"))
    }

    #[track_caller]
    fn status(&self) -> String {
        let listed = flows(self).expect("flows");
        assert_eq!(listed.len(), 1);
        let whole = self.view();
        assert_eq!(
            (&listed[0].status, listed[0].events),
            (&whole.status, whole.events.len() as u64)
        );
        let root = self
            .entries
            .iter()
            .position(|entry| entry.envelope.kind() == RecordKind::Event)
            .expect("a root");
        let mut known = Subscriptions::default();
        let deployments = self.entries[..root]
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Deployment);
        deployments.for_each(|deployment| known.learn(deployment));
        let middle = view(
            FLOW,
            &gather_from(self, FLOW, root as u64, known).expect("a flow"),
        );
        let results = |view: &FlowView| {
            view.events
                .iter()
                .map(|event| event.result)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            (&middle.status, results(&middle)),
            (&whole.status, results(&whole))
        );
        whole.status
    }

    fn last_event(&self) -> EventView {
        self.view().events.pop().expect("an event")
    }
}

#[test]
fn an_event_is_open_until_every_subscriber_has_ended() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x.>");
    ledger.agent("b", "x.y");
    ledger.agent("c", "z");
    let event = ledger.event("x.y");
    assert_eq!(ledger.status(), "open");
    ledger.handled(&event, "a");
    assert_eq!(ledger.status(), "open", "b has it queued");
    let start = ledger.start(&event, "b");
    assert_eq!(ledger.status(), "open", "b is running");
    ledger.end(&start, EndStatus::Done);
    assert_eq!(ledger.status(), "done");
}

#[test]
fn a_failed_activation_does_not_hide_a_waiting_one() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    ledger.agent("b", "x");
    let event = ledger.event("x");
    let start = ledger.start(&event, "b");
    ledger.end(&start, EndStatus::Rejected);
    assert_eq!(ledger.status(), "open");
    ledger.handled(&event, "a");
    assert_eq!(ledger.status(), "failed");
}

#[test]
fn a_conflict_settles_nothing() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let event = ledger.event("x");
    ledger.note(RecordKind::Conflict, &event);
    assert_eq!(ledger.status(), "open");
    ledger.handled(&event, "a");
    ledger.note(RecordKind::Conflict, &event);
    assert_eq!(ledger.status(), "done");
}

#[test]
fn an_event_without_subscribers_is_never_open() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let event = ledger.event("no.subscribers");
    assert_eq!(
        ledger.status(),
        "done",
        "the host may have crashed before it recorded this"
    );
    ledger.note(RecordKind::Unrouted, &event);
    assert_eq!(ledger.status(), "done");
}

#[test]
fn an_event_over_the_hop_limit_has_no_subscribers() {
    for (hops, status) in [(HOPS_MAX, "open"), (HOPS_MAX + 1, "done")] {
        let mut ledger = LedgerBuilder::default();
        ledger.agent("a", "x");
        ledger.event_after("x", None, hops);
        assert_eq!(ledger.status(), status, "{hops} hops");
    }
}

#[test]
fn an_event_that_is_recorded_as_unrouted_stays_unrouted() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let event = ledger.event("x");
    ledger.note(RecordKind::Unrouted, &event);
    assert_eq!(ledger.status(), "done");
}

#[test]
fn earlier_deployments_decide_the_subscribers_of_an_event() {
    let mut ledger = LedgerBuilder::default();
    ledger.deploy("agent", "a", WAITING, &["x"], &[]);
    ledger.deploy("capability", "c", ACTIVE, &["y"], &[]);
    let first = ledger.event("x");
    assert_eq!(
        ledger.status(),
        "open",
        "an agent that waits for a capability receives events"
    );
    ledger.deploy("agent", "a", REMOVED, &["x"], &[]);
    assert_eq!(
        ledger.status(),
        "open",
        "queued events stay with the agent's name"
    );
    let second = ledger.event("x");
    ledger.handled(&first, "a");
    assert_eq!(
        ledger.status(),
        "done",
        "the second event has no subscribers, and a capability receives no events"
    );
    ledger.agent("b", "x");
    assert_eq!(ledger.status(), "done", "b was deployed after both events");
    let third = ledger.event("x");
    assert_eq!(ledger.status(), "open");
    ledger.agent("b", "other");
    ledger.handled(&third, "b");
    assert_eq!(ledger.status(), "done", "{second:?}");
}

#[test]
fn an_attempt_is_open_even_if_its_agent_is_unknown() {
    let mut ledger = LedgerBuilder::default();
    let event = ledger.event("x");
    let start = ledger.start(&event, "a");
    assert_eq!(ledger.status(), "open");
    ledger.end(&start, EndStatus::Done);
    assert_eq!(ledger.status(), "done");
}

#[test]
fn a_result_has_no_subscribers_and_needs_none() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let root = ledger.event("x");
    ledger.handled(&root, "a");
    ledger.event("answer.given");
    assert!(ledger.last_event().result);
    assert_eq!(ledger.status(), "done");
    ledger.agent("b", "answer.*");
    let taken = ledger.event("answer.checked");
    assert!(!ledger.last_event().result, "b has it queued");
    assert_eq!(ledger.status(), "open");
    ledger.handled(&taken, "b");
    assert!(!ledger.last_event().result);
    let unrouted = ledger.event_after("answer.late", None, HOPS_MAX + 1);
    ledger.note(RecordKind::Unrouted, &unrouted);
    assert!(!ledger.last_event().result, "it exceeded the hop limit");
    assert_eq!(ledger.status(), "done");
}

#[test]
fn attempts_have_the_events_that_they_handled_and_emitted() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    ledger.agent("b", "x");
    let root = ledger.event("x");
    let a = ledger.start(&root, "a");
    let b = ledger.start(&root, "b");
    let emitted = [(&a, "a.1"), (&b, "b.1"), (&a, "a.2")]
        .map(|(start, topic)| ledger.event_after(topic, Some(start), 1));
    ledger.end(&a, EndStatus::Done);
    ledger.end(&b, EndStatus::Done);
    let record = gather(&ledger, FLOW).expect("a flow");
    assert_eq!(
        record.attempts[0].emitted,
        [emitted[0].clone(), emitted[2].clone()]
    );
    assert_eq!(record.attempts[1].emitted, [emitted[1].clone()]);
    assert!(
        record
            .attempts
            .iter()
            .all(|attempt| attempt.event.as_ref() == Some(&root) && attempt.end.is_some())
    );
}
