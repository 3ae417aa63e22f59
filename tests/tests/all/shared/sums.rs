//! Fifty refunds compete for a daily sum on two hosts, and one of the hosts is killed while they run.

use super::server::NatsServer;
use super::{manes, two_machines};
use crate::cli::cmd::until;
use crate::cli::desk::{Up, component};
use crate::models::mock::Mock;
use crate::waiting::Counter;
use serde_json::json;

/// The budget has room for 33 refunds of 30.
const ALLOWED: usize = 33;

fn refund_while_killing(kills_leader: bool) {
    let (server, release) = (NatsServer::start(""), Counter::default());
    let (ledger, held) = (server.ledger("", "orders"), release.clone());
    let shop = Mock::tools(&["refund"], move |_| {
        held.reach(1);
        json!({ "content": [] }).to_string()
    });
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let desks = [first, second];
    for desk in &desks {
        desk.write_manifest(&format!(
            "results = ['pay.done']\nbudget = ['1000 amount of shop/refund per month']
            [agent.payer]\ncomponent = {:?}\nsubscribe = ['pay']\npublish = ['pay.done']\ntools = ['shop/refund']\nhosts = 'all'
            {}concurrency = 20",
            component("ask"),
            shop.server("shop")
        ));
    }
    let command = |desk: usize, words: &str| manes(&desks[desk], &ledger).args(words.split(' '));
    let leader = Up::ready(command(0, "up"));
    let mut standby = command(1, "up --json").start();
    let hosts = |desk| command(desk, "hosts").json();
    until("the standby", || hosts(0).as_array()?.get(1).map(drop));
    standby.must_run();
    command(0, "pause payer").ok();
    let refund =
        |order: usize| json!({ "call": ["shop/refund", { "order": order, "amount": 30 }] });
    for order in 0..50 {
        command(0, "emit pay").arg(refund(order).to_string()).ok();
    }
    command(0, "resume payer").ok();
    until("refunds on both hosts", || {
        let is_busy = |host: &serde_json::Value| host["attempts"].as_u64() > Some(0);
        (shop.calls().len() == 20 && hosts(0).as_array()?.iter().all(is_busy)).then_some(())
    });
    let survivor = usize::from(kills_leader);
    let _running = match kills_leader {
        true => {
            leader.kill();
            None
        }
        false => {
            standby.signal("KILL");
            Some(leader)
        }
    };
    release.add();
    until("the end of all flows", || {
        let ran = command(survivor, "flows --last 100 --json").run();
        let flows: Vec<serde_json::Value> = serde_json::from_str(&ran.stdout).ok()?;
        let has_ended =
            |flow: &&serde_json::Value| flow["status"] == "done" || flow["status"] == "failed";
        (flows.iter().filter(has_ended).count() == 50).then_some(())
    });
    assert_eq!(shop.calls().len(), ALLOWED, "{:?}", shop.calls());
    let late = command(survivor, "run pay")
        .arg(refund(50).to_string())
        .run();
    assert!(
        format!("{}{}", late.stdout, late.stderr).contains("990 used"),
        "{}",
        late.stderr
    );
}

#[test]
fn a_sum_holds_when_the_leader_is_killed() {
    refund_while_killing(true);
}

#[test]
fn a_sum_holds_when_a_worker_is_killed() {
    refund_while_killing(false);
}
