//! `manes-embed` without its default features, and what an application does in code.
//!
//! Method: the package in `tests/small` compiles the same sources without features. `./justw check-small` compiles the real one.

use super::WIT;
use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, repository};
use crate::users::manes;
use manes_embed_small::{
    Answer, Builder, Capability, Component, Error, Event, Flow, Helpers, Host, Outcome, Question,
};
use manes_tests::components;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

fn helpers() -> Helpers {
    Helpers::in_executable(binary("embed-example")).unwrap()
}

fn bytes(name: &str) -> Vec<u8> {
    std::fs::read(components::path(name)).unwrap()
}

fn cashier() -> Component {
    Component::agent("cashier", bytes("cashier"))
        .subscribe("order.placed")
        .publish("order.priced")
        .result("order.priced")
        .import("shop:till/prices")
        .import("shop:till/discounts")
        .with("attempts", 1)
}

fn discount(size: &str) -> Component {
    Component::capability("discount", bytes(&format!("{size}-discount")))
}

/// A host without a manifest. `calls` counts the prices that it was asked for, and the first two prices of a bomb panic.
fn empty(desk: &Desk, calls: &Arc<AtomicU32>) -> Builder {
    let calls = calls.clone();
    let prices =
        Capability::new("prices", WIT).write("prices.price", move |_, (item,): (String,)| {
            let earlier = calls.fetch_add(1, Ordering::SeqCst);
            async move {
                assert!(item != "bomb" || earlier > 1);
                Ok::<_, String>(400)
            }
        });
    Builder::new(helpers())
        .home(desk.home())
        .ledger(desk.ledger())
        .capability(prices)
}

async fn order(host: &Host, item: &str) -> Result<Flow, Error> {
    host.submit(Event::json("order.placed", item)?).await
}

async fn price(host: &Host, flow: &Flow) -> Result<u32, Error> {
    match host.wait(flow).await? {
        Outcome::Done { results, .. } => results[0].parse(),
        other => panic!("{other:?}"),
    }
}

async fn failure(host: &Host, flow: &Flow) -> String {
    match host.wait(flow).await {
        Ok(Outcome::Failed { reason, .. }) => reason,
        other => panic!("{other:?}"),
    }
}

async fn question(host: &Host, flow: &Flow) -> Question {
    match host.wait(flow).await {
        Ok(Outcome::Waiting { questions, .. }) if questions.len() == 1 => questions[0].clone(),
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn says<T: std::fmt::Debug>(result: Result<T, Error>, part: &str) {
    let text = result.unwrap_err().to_string();
    assert!(text.contains(part), "{text}");
}

#[test]
fn it_compiles_at_most_345_crates() {
    let tree = Cmd::program("cargo")
        .inside(repository())
        .args(["tree", "--locked", "--package", "manes-embed"])
        .args(["--no-default-features", "--edges", "normal,build"])
        .args(["--prefix", "none"])
        .ok()
        .stdout;
    let crates = BTreeSet::from_iter(tree.lines().map(|line| line.split(" (").next()));
    assert!((200..=345).contains(&crates.len()), "{}", crates.len());
    for group in ["capabilities", "tools"] {
        assert!(!tree.contains(&format!("host/{group}/")), "{tree}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn components_come_from_bytes_with_their_grants_and_leave_again() -> Result<(), Error> {
    let desk = Desk::new("");
    let host = empty(&desk, &Arc::default()).start().await?;
    says(order(&host, "tea").await, "no agent subscribes");
    host.load_component(cashier()).await?;
    // Both events wait, because the discount is missing.
    let (first, second) = (order(&host, "tea").await?, order(&host, "gin").await?);
    host.cancel(second.id()).await?;
    let cancelled = host.wait(&second).await?;
    assert!(
        matches!(
            cancelled,
            Outcome::Failed {
                is_cancelled: true,
                ..
            }
        ),
        "{cancelled:?}"
    );
    host.load_component(discount("large")).await?;
    assert_eq!(price(&host, &first).await?, 200);
    host.load_component(discount("small")).await?;
    assert_eq!(price(&host, &order(&host, "tea").await?).await?, 360);
    assert!(host.replay(first.id()).await?.is_identical());

    let restricted = cashier().restrict("shop:till/prices#price never if item = gin");
    host.load_component(restricted).await?;
    let reason = failure(&host, &order(&host, "gin").await?).await;
    assert!(reason.contains("never if item = gin"), "{reason}");

    let without_result = Component::agent("cashier", bytes("cashier"))
        .subscribe("order.placed")
        .publish("order.priced")
        .import("shop:till/prices")
        .import("shop:till/discounts");
    host.load_component(without_result).await?;
    assert!(
        failure(&host, &order(&host, "tea").await?)
            .await
            .contains("unrouted")
    );

    says(host.unload("discount").await, "users: cashier");
    host.unload("cashier").await?;
    says(order(&host, "tea").await, "no agent subscribes");
    says(host.unload("cashier").await, "cashier");
    host.load_component(cashier()).await?;
    assert_eq!(price(&host, &order(&host, "gin").await?).await?, 360);

    // The host finishes a change whose caller gives up, so that the next change begins from the true state.
    for patience in 0..20 {
        let wide = host.load_component(cashier());
        let _given_up = tokio::time::timeout(Duration::from_micros(300 * patience), wide).await;
        let narrow = cashier().restrict("shop:till/prices#price never");
        host.load_component(narrow).await?;
        failure(&host, &order(&host, "gin").await?).await;
    }
    host.stop().await?;
    manes(&desk, "verify").ok();
    manes(&desk, "replay").arg(first.id()).ok();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_in_a_component_is_named_and_changes_nothing() -> Result<(), Error> {
    let desk = Desk::new("");
    let builder = || empty(&desk, &Arc::default()).component(cashier());
    says(
        builder().component(cashier()).start().await,
        "two components",
    );
    let junk = Component::capability("discount", "junk");
    says(builder().component(junk.clone()).start().await, "discount");
    assert!(!desk.ledger().exists());

    let host = builder().component(discount("large")).start().await?;
    let forged = "x]\nhttp = ['* example.com/']\n[agent.y";
    for (component, named) in [
        (junk, "discount"),
        (
            Component::capability("cashier", bytes("cashier")),
            "no capability",
        ),
        (cashier().http("FETCH"), "FETCH"),
        (cashier().result("a..b"), "a..b"),
        (cashier().import("shop:till/prizes"), "prizes"),
        (cashier().with("htpp", ["GET a.example/"]), "htpp"),
        (cashier().with("attempts", 2), "twice"),
        (cashier().with("source", "main.py"), "`source`"),
        (cashier().with("config", None::<u8>), "`config`"),
        (cashier().with("models", ["default"]), "feature `full`"),
        (
            Component::agent(forged, bytes("cashier")).subscribe("a"),
            "name",
        ),
    ] {
        says(host.load_component(component).await, named);
    }
    host.load("cashier").await?;
    assert_eq!(price(&host, &order(&host, "tea").await?).await?, 200);
    host.stop().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_application_answers_and_cancels_also_after_a_restart() -> Result<(), Error> {
    let (desk, calls) = (Desk::new(""), Arc::default());
    let start = || {
        empty(&desk, &calls)
            .component(cashier().restrict("shop:till/prices#price ask"))
            .component(discount("large"))
            .start()
    };
    let host = start().await?;
    let mut asked = Vec::new();
    for item in ["tea", "gin", "rum"] {
        let flow = order(&host, item).await?;
        let question = question(&host, &flow).await;
        assert!(question.is_approval && question.arguments.contains(item));
        assert!(question.about.contains("price") && question.flow == flow.id());
        asked.push((flow, question.id));
    }
    host.stop().await?;

    let host = start().await?;
    assert_eq!(host.questions().await?.len(), 3);
    let [tea, gin, rum] = &asked[..] else {
        unreachable!()
    };
    says(host.answer("", Answer::yes()).await, "no open question");
    says(host.answer(&tea.1, Answer::repeat()).await, "`yes`");
    says(host.answer(&tea.1, Answer::form("{}")).await, "no form");
    host.answer(&tea.1, Answer::yes().by("ada")).await?;
    assert_eq!(price(&host, &host.flow(tea.0.id()).await?).await?, 200);
    says(host.answer(&tea.1, Answer::yes()).await, "no open question");
    host.answer(&gin.1, Answer::no("not today")).await?;
    assert!(failure(&host, &gin.0).await.contains("not today"));
    host.cancel(rum.0.id()).await?;
    assert!(failure(&host, &rum.0).await.contains("cancel"));
    says(host.cancel(rum.0.id()).await, "ended");
    assert!(host.cancel("").await.is_err());
    assert!(host.questions().await?.is_empty());
    assert_eq!(calls.load(Ordering::SeqCst), 1);
    host.stop().await?;
    let record = manes(&desk, "flow").arg(tea.0.id()).json().to_string();
    assert!(record.contains("ada (client/application)"), "{record}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flow_that_fails_after_it_has_cancelled_a_task_is_not_cancelled() -> Result<(), Error> {
    let desk = Desk::new("");
    let ask = Component::agent("ask", bytes("ask"))
        .subscribe("ask")
        .publish("ask")
        .publish("ask.done");
    let host = empty(&desk, &Arc::default()).component(ask).start().await?;
    let work = serde_json::json!({
        "ask": [["ask", {}]], "delays": [600_000], "within_ms": 1, "cancel": [0], "fail": "too slow",
    });
    let flow = host.submit(Event::json("ask", &work)?).await?;
    let outcome = host.wait(&flow).await?;
    assert!(
        matches!(&outcome, Outcome::Failed { reason, is_cancelled: false, .. } if reason.contains("too slow")),
        "{outcome:?}"
    );
    host.stop().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_application_decides_about_a_write_with_an_unknown_outcome() -> Result<(), Error> {
    let (desk, calls) = (Desk::new(""), Arc::default());
    let cashier = Component::agent("cashier", bytes("cashier"))
        .subscribe("order.placed")
        .publish("order.priced")
        .result("order.priced")
        .import("shop:till/discounts")
        .with(
            "capabilities",
            serde_json::json!([{ "interface": "shop:till/prices", "on-unknown": "ask" }]),
        );
    let builder = empty(&desk, &calls).component(cashier);
    let host = builder.component(discount("large")).start().await?;
    let flow = order(&host, "bomb").await?;
    let first = question(&host, &flow).await;
    assert!(
        !first.is_approval && first.about.contains("price"),
        "{first:?}"
    );
    assert!(first.arguments.contains("bomb"), "{first:?}");
    says(host.answer(&first.id, Answer::yes()).await, "`repeat`");
    host.answer(&first.id, Answer::repeat().by("ada")).await?;
    let second = question(&host, &flow).await;
    says(
        host.answer(&first.id, Answer::repeat()).await,
        "no open question",
    );
    host.answer(&second.id, Answer::repeat()).await?;
    assert_eq!(price(&host, &flow).await?, 200);
    assert_eq!(calls.load(Ordering::SeqCst), 3);
    host.stop().await?;
    manes(&desk, "verify").ok();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_gets_each_event_once_and_continues_after_a_restart() -> Result<(), Error> {
    let desk = Desk::new("");
    let start = || {
        let builder = empty(&desk, &Arc::default()).component(cashier());
        builder.component(discount("large")).start()
    };
    let host = start().await?;
    price(&host, &order(&host, "earlier").await?).await?;
    says(host.follow("a..b").await, "a..b");
    let mut follower = host.follow("order.priced").await?;
    let first = follower.position();
    let (index, hash) = first.split_once('-').unwrap();
    for foreign in [
        "",
        "7",
        &format!("{index}-{}", "0".repeat(64)),
        &format!("999999-{hash}"),
    ] {
        says(
            host.follow_from("order.>", Some(foreign)).await,
            "does not contain",
        );
    }
    let mut flows = Vec::new();
    // These are more records than a follower reads at a time.
    for number in 0..60 {
        let event = Event::json("order.placed", "tea")?.with_user(&format!("u{number}"));
        flows.push(host.submit(event).await?);
        price(&host, &flows[number]).await?;
    }
    host.stop().await?;
    let mut seen = Vec::new();
    loop {
        // A wait that is given up at once must lose nothing.
        let next = tokio::select! {
            biased;
            next = follower.next() => next?,
            () = std::future::ready(()) => follower.next().await?,
        };
        let Some(next) = next else { break };
        seen.push((next.flow, follower.position()));
    }
    assert!(seen.iter().map(|one| &one.0).eq(flows.iter().map(Flow::id)));

    manes(&desk, "forget u58 --yes").ok();
    let host = start().await?;
    let mut follower = host.follow_from("order.priced", Some(&first)).await?;
    assert_eq!(follower.next().await?.unwrap().flow, flows[0].id());
    let mut follower = host.follow_from("order.placed", None).await?;
    assert_eq!(
        follower.next().await?.unwrap().event.parse::<String>()?,
        "earlier"
    );
    let mut follower = host.follow_from("order.priced", Some(&seen[57].1)).await?;
    assert!(follower.next().await.unwrap_err().is_erased());
    assert_eq!(follower.next().await?.unwrap().flow, flows[59].id());
    host.stop().await
}

#[tokio::test]
async fn a_manifest_that_needs_a_missing_feature_is_refused() {
    for (manifest, named) in [
        ("[model.default]\nuses = 'script'", "[model.default]"),
        ("[role.helper]\nprompt = 'Help.'", "[role.helper]"),
        ("[mcp.files]\ncommand = ['true']", "[mcp.files]"),
        (
            "[agent.a]\nsource = 'a.py'\nsubscribe = ['a']",
            "building a",
        ),
        (
            "[agent.a]\ncomponent = 'a.wasm'\nsubscribe = ['a']\ntools = ['code/python']",
            "building",
        ),
        (
            "[nats]\nurl = 'nats://127.0.0.1:1'\n[nats.in.a]\nsubject = 'a'\n[agent.a]\ncomponent = 'a.wasm'\nsubscribe = ['a']",
            "feature `nats`",
        ),
    ] {
        let desk = Desk::new(manifest);
        let builder = Host::builder(helpers(), desk.manifest());
        says(
            builder
                .home(desk.home())
                .ledger(desk.ledger())
                .start()
                .await,
            named,
        );
        assert!(!desk.ledger().exists());
    }
}
