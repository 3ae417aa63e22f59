use super::*;
use futures_util::FutureExt as _;
use std::pin::pin;

fn slots(instances: u32) -> Slots {
    Slots::new(
        Capacity::of_process(0)
            .with_memory(u64::MAX)
            .with_instances(instances),
    )
}

fn begin(slots: &Slots, agent: &str, limit: u32) -> AttemptSlot {
    let slot = slots.begin(agent, limit);
    slot.add_instances(1);
    slot
}

#[test]
fn an_attempt_whose_wait_has_ended_comes_before_new_ones() {
    let slots = slots(100);
    let first = begin(&slots, "a", 1);
    assert_eq!(slots.shortage("a", None, 1), Some(Shortage::OwnSlots));
    first.leave(WaitEnd::Endpoint);
    assert!(slots.freed().now_or_never().is_some());
    assert_eq!(slots.shortage("a", None, 1), None);

    let second = begin(&slots, "a", 1);
    let mut returning = pin!(first.enter());
    assert!(returning.as_mut().now_or_never().is_none());
    assert_eq!(slots.waits("a"), [(Wait::Slot, 1)].into());
    drop(second);
    assert_eq!(slots.shortage("a", None, 1), Some(Shortage::OwnSlots));
    assert!(returning.now_or_never().is_some());
}

#[test]
fn without_room_an_attempt_keeps_its_slot_or_drops_its_instances() {
    let slots = slots(4);
    let attempts: Vec<_> = (0..6).map(|_| begin(&slots, "a", 10)).collect();
    assert!(!attempts[0].should_drop_instances());
    attempts
        .iter()
        .for_each(|attempt| attempt.leave(WaitEnd::Endpoint));
    assert_eq!(slots.state().taken, 2);
    attempts[4].pin();
    assert!(!attempts[4].should_drop_instances());
    assert!(attempts[5].should_drop_instances());
    attempts[5].release();
    assert_eq!(slots.state().taken, 1);
    drop(attempts);
    let state = slots.state();
    assert_eq!(
        (state.taken, state.kept_instances, state.agents.len()),
        (0, 0, 0)
    );
}

#[test]
fn waits_that_no_gate_limits_are_bounded() {
    let slots = slots(1000);
    let mut attempts = Vec::new();
    while slots.shortage("a", None, 4).is_none() {
        let attempt = begin(&slots, "a", 4);
        attempt.leave(WaitEnd::Other);
        attempts.push(attempt);
    }
    assert_eq!(attempts.len(), UNLIMITED_WAITS_MAX as usize + 4);
    for attempt in &attempts {
        assert!(attempt.enter().now_or_never().is_some());
        attempt.leave(WaitEnd::Other);
    }
}

#[test]
fn thousands_of_idle_streams_hold_no_slot() {
    let slots = slots(5120);
    let mut streams = Vec::new();
    while slots.shortage("a", None, 4).is_none() {
        let stream = begin(&slots, "a", 4);
        // Its calls of WASI have an instance of their own.
        stream.add_instances(1);
        stream.expect_streams();
        stream.leave(WaitEnd::Other);
        streams.push(stream);
    }
    assert_eq!((streams.len(), slots.state().taken), (2240, 0));
    assert_eq!(slots.shortage("a", None, 4), Some(Shortage::Waits));
    assert_eq!(slots.shortage("b", None, 4), None);
    assert!(streams[0].enter().now_or_never().is_some());
}

#[test]
fn a_full_memory_or_a_long_queue_holds_back_only_agents_that_have_attempts() {
    let full = Slots::new(Capacity::of_process(0).with_memory(0).with_instances(100));
    let attempt = begin(&full, "a", 4);
    attempt.leave(WaitEnd::Endpoint);
    assert_eq!(full.state().taken, 1);
    assert_eq!(full.shortage("a", None, 4), Some(Shortage::Memory(0)));
    assert_eq!(full.shortage("b", None, 4), None);

    let slots = slots(100);
    let attempt = begin(&slots, "a", 4);
    let mut notes: Vec<_> = (0..QUEUED_CALLS_MAX)
        .map(|_| attempt.note(Wait::Budget))
        .collect();
    assert_eq!(slots.shortage("a", None, 4), Some(Shortage::LongQueue));
    notes.pop();
    assert!(slots.freed().now_or_never().is_some());
    assert_eq!(slots.shortage("a", None, 4), None);
}
