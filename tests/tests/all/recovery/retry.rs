//! Outages, and the retry of dead letters.

use super::Service;
use crate::cli::cmd::until;
use crate::dashboard::{check_accessibility, check_console, open};
use crate::front_door::{client, start};
use crate::users::listed;
use serde_json::json;

#[test]
fn dead_letters_continue_in_their_flows_with_a_new_prompt_and_model() {
    let service = Service::new("shop/refund");
    service.after_refund.set(400);
    for (order, user) in [("A1", "ada"), ("B2", "bob"), ("C3", "cy")] {
        service
            .manes(&format!("run clerk {order} --user {user} --thread t"))
            .exits(3);
    }
    let letters = service.manes("dead").json();
    assert_eq!(letters[0]["writes"].as_array().unwrap().len(), 1);
    let [flow, id] = ["flow", "id"].map(|key| &letters[0][key].as_str().unwrap()[..8]);
    let mistaken = service.manes(&format!("retry {flow}")).exits(2);
    assert!(mistaken.stderr.contains(&format!("its dead letter: {id}")));
    service.manes("retry --user ada").exits(3);
    service.after_refund.set(0);
    service.edit("Help.\"", "Be brief.\"\nmodel = \"spare\"");
    service.edit(
        "[model.default]",
        &(service.model.model("spare", "openai/s", "") + "[model.default]"),
    );
    service.manes("run clerk D4 --user bob --thread t").ok();
    let (up, app) = start(&service.desk);
    let route = format!(
        "/v1/dead-letters/{}/retry",
        letters[2]["activation"].as_str().unwrap()
    );
    app.post(&route, &json!({})).json(403);
    client(&service.desk, &up, "ops --operate")
        .post(&route, &json!({}))
        .json(200);
    let mut fates = listed(&service.desk, "retry --all", "status");
    fates.sort();
    assert_eq!(fates, ["done", "skipped"]);
    for letter in [0, 2] {
        assert_eq!(
            service.ended(letters[letter]["flow"].as_str().unwrap())["status"],
            "done"
        );
    }
    assert_eq!(
        (service.refunds(), listed(&service.desk, "dead", "id").len()),
        (4, 1)
    );
    service.replays();
}

#[test]
fn a_retry_asks_about_a_write_whose_outcome_is_unknown() {
    for (answer, refunds) in [("done", 1), ("repeat", 2)] {
        let service = Service::new("shop/refund");
        service.in_shop.set(502);
        service.manes("run clerk A1").exits(3);
        service.in_shop.set(0);
        assert_eq!(
            service.manes("retry --all --json").run().json()[0]["status"],
            "waiting"
        );
        assert_eq!(service.refunds(), 1);
        service
            .manes("answer")
            .args([&service.question(), answer])
            .ok();
        assert_eq!(service.refunds(), refunds);
        service.replays();
    }
}

#[test]
fn an_event_waits_out_an_outage_and_a_crash() {
    let service = Service::new("shop/refund");
    service.edit("[model.default]", "[model.default]\ntimeout_s = 1");
    service.after_refund.set(503);
    let up = service.desk.up();
    let flow = service.emit("A1 --thread t");
    service
        .manes("cancel")
        .arg(service.emit("hello --thread t"))
        .ok();
    let attempt = |number: usize| {
        until("another attempt", || {
            let view = service.manes("flow").arg(&flow).json();
            (view["activations"][number - 1]["status"] == "retry").then_some(())
        })
    };
    (1..=5).for_each(attempt);
    up.kill();
    service.after_refund.set(0);
    let _up = service.desk.up();
    assert_eq!(service.ended(&flow)["status"], "done");
    assert_eq!(service.refunds(), 1);
    service.replays();
}

#[test]
fn a_slow_answer_begins_before_the_model_has_decided_and_breaks_off_if_it_fails() {
    for trouble in [0, 400] {
        let service = Service::new("shop/refund");
        service.edit("[role.clerk]", "keep_alive = \"1s\"\n[role.clerk]");
        service.after_refund.set(trouble);
        let (_up, app) = start(&service.desk);
        let request =
            json!({ "model": "clerk", "messages": [{ "role": "user", "content": "slow" }] });
        let mut head = app.post_for_chunks("/v1/chat/completions", &request);
        service.thought.add();
        let (body, is_whole) = head.rest();
        let has_choices = String::from_utf8_lossy(&body).contains("choices");
        assert_eq!(
            (head.status, is_whole, has_choices),
            (200, trouble == 0, trouble == 0)
        );
        if !is_whole {
            // A client repeats a request whose connection has broken.
            let again = app.post_for_chunks("/v1/chat/completions", &request);
            assert_eq!(again.status, 422);
            assert_eq!(listed(&service.desk, "flows", "flow").len(), 1);
        }
        assert_eq!(service.refunds(), 1);
    }
}

#[test]
fn a_letter_that_was_forked_or_requeued_is_skipped() {
    for (command, options) in [("fork", "--call 1 --yes"), ("requeue", "--yes")] {
        let service = Service::new("shop/refund");
        service.after_refund.set(400);
        service.manes("run clerk A1").exits(3);
        let letter = listed(&service.desk, "dead", "id").remove(0);
        service
            .manes(&format!("{command} {letter} {options}"))
            .exits(3);
        service.after_refund.set(0);
        let mut fates = listed(&service.desk, "retry --all", "status");
        fates.dedup();
        assert_eq!(fates, ["skipped"]);
    }
}

#[test]
fn a_letter_lists_its_tasks_and_the_arguments_that_a_person_has_set() {
    let service = Service::new("shop/refund ask");
    service.edit(
        "[mcp.shop]",
        "[workflow.team]\nsteps = [{ do = \"clerk\" }]\n[mcp.shop]",
    );
    service.after_refund.set(400);
    let _up = service.desk.up();
    let flow = service.manes("emit team A1").json();
    service
        .manes("answer")
        .args([&service.question(), "yes", "--change", r#"{"order":"B2"}"#])
        .run();
    service.ended(flow["flow"].as_str().unwrap());
    let letters = service.manes("dead").json();
    assert_eq!(
        letters[0]["writes"][0]["arguments"],
        r#"{"note":0,"order":"B2"}"#
    );
    assert_eq!(letters[1]["writes"], letters[0]["writes"]);
}

#[test]
fn the_dashboard_shows_the_writes_of_a_letter_and_retries_it() {
    let service = Service::new("shop/refund");
    let up = service.desk.up();
    let Some(mut browser) = open(&up) else { return };
    service.after_refund.set(400);
    let flow = service.emit("A1");
    service.ended(&flow);
    service.after_refund.set(0);
    browser.click("Dead letters");
    browser.until("document.querySelector('manes-letters')?.textContent.includes('shop/refund')");
    check_accessibility(&mut browser, "dead letters");
    browser.click("Retry all");
    until("the answer", || {
        (service.ended(&flow)["status"] == "done").then_some(())
    });
    assert_eq!(service.refunds(), 1);
    check_console(&mut browser);
}

#[test]
fn a_retry_says_when_it_keeps_the_old_prompt() {
    let service = Service::new("shop/refund");
    service.after_refund.set(401);
    service.manes("run clerk A1").exits(3);
    service.after_refund.set(0);
    service.edit("Help.", "Be brief.");
    service.manes("deploy").ok();
    let said = service.manes("retry --all").ok().stderr;
    assert!(said.contains("keeps the prompt"), "{said}");
    assert!(service.last_prompt().contains("Help."));
    assert_eq!(service.refunds(), 1);
}
