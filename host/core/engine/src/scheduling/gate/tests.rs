//! These tests use a clock that jumps, so their times are exact.

use super::*;
use futures_util::future::join_all;
use std::cell::{Cell, RefCell};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);
const ROUND_TRIP: Duration = Duration::from_millis(20);

fn gate(most: u32) -> Gate {
    Gate::new("model.test", most, 600 * SECOND)
}

async fn enter(gate: &Gate, agent: &str) -> GatePass {
    let descriptors = Quota::new("descriptors", 1 << 20);
    gate.enter(agent, &AttemptSlot::default(), &descriptors)
        .await
}

/// Sends `calls` requests of one second. `refuses` gets the number of requests in flight, and returns the pause that
/// the server asks for. Returns the seconds for all of them.
async fn seconds(calls: u32, refuses: impl Fn(u32) -> Option<Option<Duration>>) -> f64 {
    let (gate, in_flight, start) = (gate(u32::MAX), Cell::new(0), Instant::now());
    let call = |_| async {
        let mut pass = enter(&gate, "a").await;
        while let Some(wait) = refuses(in_flight.get()) {
            sleep(ROUND_TRIP).await;
            assert!(pass.refused(wait).await);
        }
        in_flight.set(in_flight.get() + 1);
        sleep(SECOND).await;
        in_flight.set(in_flight.get() - 1);
        pass.answered();
    };
    join_all((0..calls).map(call)).await;
    start.elapsed().as_secs_f64()
}

#[tokio::test(start_paused = true)]
async fn a_limit_of_requests_at_once_is_found() {
    for wait in [None, Some(SECOND), Some(2 * SECOND)] {
        let seconds = seconds(500, |in_flight| (in_flight >= 16).then_some(wait)).await;
        assert!(seconds < 1.2 * 32.0, "{seconds} with {wait:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_limit_of_requests_per_minute_is_used_in_each_minute() {
    let (start, sent) = (Instant::now(), Cell::new((0, 0)));
    let refuses = |_| {
        let minute = start.elapsed().as_secs() / 60;
        let count = if sent.get().0 == minute {
            sent.get().1
        } else {
            0
        };
        sent.set((minute, count + 1));
        (count >= 200).then(|| Some(60 * SECOND * (minute as u32 + 1) - start.elapsed()))
    };
    let seconds = seconds(1000, refuses).await;
    assert!(seconds < 5.0 * 60.0, "{seconds}");
}

#[tokio::test(start_paused = true)]
async fn agents_take_turns() {
    let (gate, order) = (gate(1), RefCell::new(String::new()));
    let call = async |agent: &str| {
        let _pass = enter(&gate, agent).await;
        order.borrow_mut().push_str(agent);
        sleep(SECOND).await;
    };
    join_all(["a", "a", "a", "a", "b", "b", "c"].map(call)).await;
    assert_eq!(order.into_inner(), "aabcaba");
}

#[tokio::test(start_paused = true)]
async fn refusals_without_any_answer_end_as_a_failure() {
    let (gate, start) = (gate(4), Instant::now());
    let mut pass = enter(&gate, "a").await;
    assert!(!pass.refused(Some(601 * SECOND)).await);
    while pass.refused(None).await {}
    assert!((570..=600).contains(&start.elapsed().as_secs()));
    sleep(60 * SECOND).await;
    drop(pass);
    assert!(enter(&gate, "a").await.refused(None).await);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_always_refused_fails_alone() {
    for (wait, delay_max) in [(None, 2 * SECOND), (Some(5 * SECOND), 16 * SECOND)] {
        let (gate, start) = (gate(u32::MAX), Instant::now());
        let refused = async {
            let mut pass = enter(&gate, "a").await;
            while pass.refused(wait).await {
                sleep(ROUND_TRIP).await;
            }
            assert!((570..=620).contains(&start.elapsed().as_secs()));
        };
        let others = async {
            while start.elapsed() < 700 * SECOND {
                let pass = tokio::time::timeout(delay_max, enter(&gate, "a"))
                    .await
                    .unwrap();
                sleep(SECOND).await;
                pass.answered();
            }
        };
        tokio::join!(refused, others);
    }
}

#[tokio::test(start_paused = true)]
async fn a_bucket_of_requests_is_emptied_as_it_fills() {
    for wait in [None, Some(SECOND)] {
        let bucket = Cell::new((Instant::now(), 50.0));
        let refuses = |_| {
            let (at, before) = bucket.get();
            let tokens = f64::min(50.0, before + 5.0 * at.elapsed().as_secs_f64());
            bucket.set((Instant::now(), tokens - f64::from(tokens >= 1.0)));
            (tokens < 1.0).then_some(wait)
        };
        let seconds = seconds(1000, refuses).await;
        assert!(seconds < 1.3 * 190.0, "{seconds} with {wait:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_pause_ends_although_the_refused_call_was_cancelled() {
    let (gate, start) = (gate(4), Instant::now());
    let mut pass = enter(&gate, "a").await;
    assert!(
        tokio::time::timeout(SECOND, pass.refused(Some(5 * SECOND)))
            .await
            .is_err()
    );
    drop(pass);
    enter(&gate, "b").await;
    assert_eq!(start.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn refused_calls_leave_their_descriptors_to_others() {
    let (gate, descriptors) = (gate(u32::MAX), Quota::new("descriptors", 6));
    let call = async |_| {
        let mut pass = gate.enter("a", &AttemptSlot::default(), &descriptors).await;
        sleep(ROUND_TRIP).await;
        assert!(pass.refused(Some(SECOND)).await);
        pass.answered();
    };
    assert!(
        tokio::time::timeout(100 * SECOND, join_all((0..10).map(call)))
            .await
            .is_ok()
    );
}
