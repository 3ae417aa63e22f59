//! New results renew the default limits.

use super::juggler;
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use serde_json::json;

/// These rounds take more than half of the default fuel.
const ROUNDS: u64 = 640_000;

#[test]
fn only_a_new_result_renews_the_fuel_and_only_its_default() {
    let model = Mock::new(|_| Reply::say("ok"));
    for (limits, second, status) in [
        ("", "b", "done"),
        ("", "a", "out of fuel"),
        (", fuel = 17_500_000_000", "b", "out of fuel"),
    ] {
        let desk = juggler(&[
            &format!("attempts = 1\nlimits = {{ deadline_ms = 600_000{limits} }}"),
            &model.section(""),
        ]);
        let steps = json!([
            ["blocking-ask", "a"],
            ["fill", ROUNDS],
            ["blocking-ask", second],
            ["fill", ROUNDS]
        ]);
        manes(&desk, &format!("run go {steps}")).exits(if status == "done" { 0 } else { 3 });
        let flow = listed(&desk, "flows", "flow").remove(0);
        let attempt = manes(&desk, &format!("flow {flow}")).json()["activations"][0].take();
        assert_eq!(attempt["status"], status);
        assert!(attempt["fuel"].as_u64() > Some(17_499_000_000), "{attempt}");
        if status == "done" {
            assert!(
                manes(&desk, &format!("replay {flow}"))
                    .ok()
                    .stdout
                    .contains("equal fuel")
            );
        }
    }
}
