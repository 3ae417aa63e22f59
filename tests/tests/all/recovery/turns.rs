//! Turns that have failed or were cancelled.

use super::Service;

const ADA: &str = "--user ada --thread t";

#[test]
fn a_failed_turn_stays_in_its_thread_until_its_user_is_forgotten() {
    let service = Service::new("shop/refund");
    service.after_refund.set(400);
    service.manes(&format!("run clerk kettle {ADA}")).exits(3);
    service.after_refund.set(0);
    service.manes("run clerk cup --user bob --thread t").ok();
    assert!(!service.last_prompt().contains("kettle"));
    for order in ["pot", "pan"] {
        service.manes(&format!("run clerk {order} {ADA}")).ok();
        let prompt = service.last_prompt();
        assert_eq!(
            prompt
                .matches("took effect. The tool returned: booked")
                .count(),
            1,
            "{prompt}"
        );
        assert_eq!(
            prompt.matches("kettle").count(),
            2,
            "the message and the argument"
        );
    }
    service.replays();
    assert!(service.stores("kettle"));
    service.manes("forget ada --yes").ok();
    assert!(!service.stores("kettle"));
    service.manes("verify").ok();
}

#[test]
fn the_next_turn_hears_of_a_cancellation_and_of_an_unknown_outcome() {
    let service = Service::new("shop/refund");
    let _up = service.desk.up();
    service.in_shop.set(504);
    service.manes(&format!("run clerk A1 {ADA}")).exits(3);
    service.in_shop.set(0);
    let cancelled = service.emit_slow(ADA);
    let next = service.emit(&format!("B2 {ADA}"));
    service.manes("cancel").arg(cancelled).ok();
    assert_eq!(service.ended(&next)["status"], "done");
    service.thought.add();
    let prompt = service.last_prompt();
    for part in [
        "its outcome is unknown",
        "\"slow\"",
        "was cancelled before I answered. It changed nothing.",
    ] {
        assert!(prompt.contains(part), "{prompt}");
    }
}

#[test]
fn a_message_that_the_model_refuses_does_not_spoil_its_thread() {
    let service = Service::new("shop/refund");
    service
        .manes(&format!("run clerk forbidden {ADA}"))
        .exits(3);
    service.manes(&format!("run clerk unlucky {ADA}")).exits(3);
    service.manes(&format!("run clerk A1 {ADA}")).ok();
    assert!(service.last_prompt().contains("left out"));
    assert!(service.last_prompt().contains("unlucky"));
}
