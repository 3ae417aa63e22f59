//! Goal: the router handles every valid ledger, and closes all work of a cancelled flow.
//!
//! Method: these tests build ledgers record by record. They read them like the router's task, once
//! as records of an earlier host and once as records of a running host.

use super::snapshot::take;
use super::state::RouterState;
use crate::activation::open_activations::ActivationPhase;
use crate::ledger_builder::{FLOW, LedgerBuilder};
use manes_engine::journal::LEFT;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::next_step::NextStep;
use manes_format::record::{EndStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use manes_ledger::records::Records;

/// A second flow, different from [`FLOW`].
const OTHER: FlowId = FlowId([2; 16]);

/// Reads new records like the router's task.
fn read(state: &mut RouterState, ledger: &LedgerBuilder) {
    while let Some(entry) = ledger.entries.get(state.next as usize) {
        while let Some((name, from)) = state.find_queue_gap(entry) {
            let name = name.to_owned();
            let more = ledger.window(from, 100).expect("entries");
            assert!(
                state
                    .agents
                    .get_mut(&name)
                    .is_some_and(|agent| agent.queue.extend(&name, &more))
            );
        }
        take(state, ledger, entry).expect("entries");
    }
}

fn reader(ledger: &LedgerBuilder) -> RouterState {
    let mut state = RouterState::new(ledger.id(), Vec::new());
    read(&mut state, ledger);
    state
}

fn activation(ledger: &LedgerBuilder, event: &Entry, agent: &str) -> ActivationId {
    ActivationId::new(
        &ledger.id(),
        agent,
        &event.envelope.event.expect("an event"),
        0,
    )
}

/// Many events of one flow were closed at once, and an attempt behind them started. Only the start
/// of that attempt was durable.
#[test]
fn an_attempt_that_began_far_behind_is_found() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    for _ in 0..5_000 {
        ledger.event("x");
    }
    ledger.flow = OTHER;
    let event = ledger.event("x");
    ledger.flow = FLOW;
    for _ in 0..2_000 {
        ledger.event("x");
    }
    ledger.flow = OTHER;
    ledger.start(&event, "a");
    let mut state = reader(&ledger);
    let open = state.begin().expect("records that fit together");
    assert_eq!(open, [activation(&ledger, &event, "a")]);
    assert_eq!(state.agents["a"].queued(), 7_000);
}

#[test]
fn an_attempt_for_an_event_that_was_never_queued_is_noticed() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let event = ledger.event("y");
    ledger.start(&event, "a");
    assert_eq!(reader(&ledger).begin(), Err("a".to_owned()));
}

#[test]
fn new_work_of_a_cancelled_flow_is_closed_too() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let events: Vec<Entry> = (0..4).map(|_| ledger.event("x")).collect();
    let starts: Vec<Entry> = events[..3]
        .iter()
        .map(|event| ledger.start(event, "a"))
        .collect();
    let mut state = reader(&ledger);
    assert_eq!(state.begin().expect("a begin").len(), 3);
    assert_eq!(state.sweep(), []);
    ledger.steer(RecordKind::Cancel, &events[0], None);
    read(&mut state, &ledger);
    let all: Vec<ActivationId> = events
        .iter()
        .map(|event| activation(&ledger, event, "a"))
        .collect();
    assert_eq!(state.sweep(), all, "running or queued");
    assert_eq!(state.sweep(), [], "no new work since");
    // These attempts ended without noticing the cancellation. The first one is to be retried, the
    // second one waits for an answer, and the third one emitted an event.
    ledger.end_with(&starts[0], EndStatus::Retry, NextStep::Retry, None);
    ledger.end_with(
        &starts[1],
        EndStatus::Unknown,
        NextStep::AskOperator,
        Some(Digest([7; 32])),
    );
    let late = ledger.event_after("x", Some(&starts[2]), 1);
    ledger.end(&starts[2], EndStatus::Done);
    read(&mut state, &ledger);
    assert!(
        state.asking(&all[1]).is_none(),
        "no questions about a cancelled flow"
    );
    assert_eq!(
        state.sweep(),
        [all[0], all[1], all[3], activation(&ledger, &late, "a")]
    );
    assert_eq!(state.agents["a"].queued(), 0);
    assert!(state.is_open(&FLOW), "the closing records are missing");
}

/// The host has found no question before it wrote the record of the closed connection.
#[test]
fn of_a_closed_connection_and_a_question_the_first_counts() {
    for asks_first in [true, false] {
        let mut ledger = LedgerBuilder::default();
        ledger.agent("a", "x");
        let event = ledger.event("x");
        let start = ledger.start(&event, "a");
        if asks_first {
            ledger.steer(RecordKind::Question, &start, None);
        }
        let left = Envelope {
            flow: Some(FLOW),
            rule: Some(LEFT.to_owned()),
            ..Envelope::new(RecordKind::Cancel, 0)
        };
        ledger.add(left, None);
        if !asks_first {
            ledger.steer(RecordKind::Question, &start, None);
        }
        let mut state = reader(&ledger);
        let id = activation(&ledger, &event, "a");
        assert_eq!(state.asking(&id).is_some(), asks_first);
        assert_eq!(state.sweep().is_empty(), asks_first);
    }
}

/// Both commands were valid when they were sent. The one with the first durable record counts, for
/// every reader.
#[test]
fn of_a_cancel_and_an_answer_the_first_counts() {
    for first in [RecordKind::Cancel, RecordKind::Answer] {
        let mut ledger = LedgerBuilder::default();
        ledger.agent("a", "x");
        let event = ledger.event("x");
        let start = ledger.start(&event, "a");
        let about = Digest([7; 32]);
        ledger.end_with(
            &start,
            EndStatus::Unknown,
            NextStep::AskOperator,
            Some(about),
        );
        let id = activation(&ledger, &event, "a");
        let mut state = reader(&ledger);
        assert!(state.begin().expect("a begin").is_empty());
        assert!(state.asking(&id).is_some());
        let mut both = [RecordKind::Cancel, RecordKind::Answer];
        if first == RecordKind::Answer {
            both.reverse();
        }
        both.into_iter().for_each(|kind| {
            ledger.steer(kind, &start, (kind == RecordKind::Answer).then_some(about))
        });
        for mut state in [reader(&ledger), {
            read(&mut state, &ledger);
            state
        }] {
            assert_eq!(state.sweep(), [id], "it is closed either way");
            let answered = matches!(
                state.works.get(&id).unwrap().phase,
                ActivationPhase::WaitsForTime { .. }
            );
            assert_eq!(answered, first == RecordKind::Answer);
        }
    }
}

#[test]
fn a_run_that_a_restore_may_repeat_is_forgotten_at_its_end_and_known_to_its_dead_letter() {
    for kind in [RecordKind::Requeue, RecordKind::Retry] {
        let mut ledger = LedgerBuilder::default();
        ledger.agent("a", "x");
        ledger.add(Envelope::new(RecordKind::Restore, 0), None);
        let planned = Envelope {
            flow: Some(FLOW),
            event: Some(EventKey([9; 32])),
            topic: Some("x".to_owned()),
            principal: Some("schedule/daily".to_owned()),
            ..Envelope::new(RecordKind::Event, 0)
        };
        let event = ledger.add(planned, None);
        let start = ledger.start(&event, "a");
        let restored = |state: &RouterState| {
            Vec::from_iter(state.works.iter().map(|work| state.is_restored(work)))
        };
        let mut state = reader(&ledger);
        assert_eq!(restored(&state), [true]);
        ledger.end(&start, EndStatus::Fault);
        read(&mut state, &ledger);
        assert_eq!(state.take_ended(), [FLOW]);
        assert!(!format!("{state:?}").contains(&format!("{FLOW:?}")));
        let again = Envelope {
            kind: kind.number(),
            generation: Some(u64::from(kind == RecordKind::Requeue)),
            ..(*start.envelope).clone()
        };
        ledger.add(again, None);
        read(&mut state, &ledger);
        assert_eq!(restored(&state), [true]);
    }
}

#[test]
fn a_second_requeue_of_a_dead_letter_has_no_effect() {
    let mut ledger = LedgerBuilder::default();
    ledger.agent("a", "x");
    let event = Envelope {
        flow: Some(FLOW),
        event: Some(EventKey([9; 32])),
        topic: Some("x".to_owned()),
        ..Envelope::new(RecordKind::Event, 0)
    };
    let event = ledger.add(event, None);
    let start = ledger.start(&event, "a");
    ledger.end(&start, EndStatus::Fault);
    // The generations differ, so that a second activation would show.
    for generation in [1, 2] {
        let requeue = Envelope {
            kind: RecordKind::Requeue.number(),
            generation: Some(generation),
            ..(*start.envelope).clone()
        };
        ledger.add(requeue, None);
    }
    let state = reader(&ledger);
    let generations = Vec::from_iter(state.works.iter().map(|work| work.generation));
    assert_eq!(generations, [1]);
}
