//! A host inside an application.
//!
//! Goal: Rust functions of an application are under the same rules and record as components. Method: the tests run the example, and
//! embed hosts themselves, with the example as their helper.

mod small;

use crate::cli::cmd::{Cmd, binary};
use crate::cli::desk::{Desk, repository};
use crate::shared::server::NatsServer;
use crate::users::manes;
use manes_embed::{Capability, Component, Error, Event, Helpers, Host, Outcome};
use manes_tests::components;
use std::sync::{Arc, Mutex};

const WIT: &str = include_str!("../../../examples/embed/till.wit");

fn till(grant: &str) -> Desk {
    Desk::new(&format!(
        "results = ['order.priced']\n[agent.cashier]\ncomponent = {:?}\nsubscribe = ['order.placed']\npublish = ['order.priced']\nattempts = 1\n\
         capabilities = ['{grant}', 'shop:till/discounts']\n[capability.discount]\ncomponent = {:?}\n",
        components::path("cashier"),
        components::path("large-discount")
    ))
}

async fn start(desk: &Desk, capability: Capability) -> Result<Host, Error> {
    let builder = Host::builder(
        Helpers::in_executable(binary("embed-example"))?,
        desk.manifest(),
    );
    // As a task, because applications need futures that are `Send`.
    tokio::spawn(
        builder
            .home(desk.home())
            .ledger(desk.ledger())
            .capability(capability)
            .start(),
    )
    .await
    .unwrap()
}

fn order(item: &str) -> Event {
    Event::json("order.placed", item).unwrap()
}

#[test]
fn the_example_compiles_in_its_own_helper_and_leaves_an_ordinary_ledger() {
    assert!(
        include_str!("../../../examples/embed/src/main.rs")
            .lines()
            .count()
            < 80
    );
    let desk = Desk::new("");
    std::fs::remove_file(desk.home().join("cache")).unwrap();
    let example = Cmd::program(binary("embed-example"))
        .inside(repository())
        .env("MANES_HOME", desk.home())
        .env("MANES_LEDGER", desk.ledger());
    // These arguments mean something only to a helper.
    let printed = example.args(["compile", "folder", "1"]).ok().stdout;
    for (text, times) in [
        ("asks for the price", 2),
        ("360 cents", 1),
        ("200 cents", 1),
        ("identical: true", 2),
    ] {
        assert_eq!(printed.matches(text).count(), times, "{printed}");
    }
    manes(&desk, "verify").ok();
    manes(&desk, "replay")
        .arg(manes(&desk, "flows").json()[0]["flow"].as_str().unwrap())
        .ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_waits_for_its_approval_across_a_restart_and_happens_once() -> Result<(), Error> {
    let desk = till("shop:till/prices ask");
    let users = Arc::new(Mutex::new(Vec::new()));
    let prices = || {
        let users = users.clone();
        Capability::new("prices", WIT).write("prices.price", move |call, _: (String,)| {
            users.lock().unwrap().push(call.user);
            async { Ok::<_, String>(400) }
        })
    };
    let event = order("tea")
        .with_user("ada")
        .with_thread("t")
        .with_id("one");
    let first = start(&desk, prices()).await?;
    let flow = first.submit(event.clone()).await?;
    assert!(matches!(first.wait(&flow).await?, Outcome::Waiting { .. }));
    assert!(
        first
            .replay(flow.id())
            .await
            .unwrap_err()
            .to_string()
            .contains("not ended")
    );
    assert!(
        start(&desk, prices()).await.is_err(),
        "the ledger is locked"
    );
    first.stop().await?;
    assert!(first.submit(order("tea")).await.is_err());

    let host = start(&desk, prices()).await?;
    assert_eq!(host.submit(event).await?.id(), flow.id());
    manes(
        &desk,
        &format!(
            "answer {} yes",
            manes(&desk, "answer").json()[0]["id"].as_str().unwrap()
        ),
    )
    .ok();
    let Outcome::Done { results, .. } = host.wait(&flow).await? else {
        panic!("no result")
    };
    assert_eq!(results[0].parse::<u32>()?, 200);
    assert!(host.replay(flow.id()).await?.is_identical());
    assert_eq!(*users.lock().unwrap(), [Some("ada".to_owned())]);
    host.stop().await
}

#[tokio::test]
async fn a_void_rule_keeps_an_embedded_host_from_starting() {
    let desk = till("shop:till/prices', 'shop:till/prices#price ask");
    let prices = Capability::new("prices", WIT).read("prices.price", |_, (_,): (String,)| async {
        Ok::<u32, String>(400)
    });
    let refusal = start(&desk, prices).await.unwrap_err().to_string();
    assert!(refusal.contains("never asks"), "{refusal}");
}

#[tokio::test]
async fn mistakes_of_the_application_are_errors_and_the_host_goes_on() -> Result<(), Error> {
    let desk = till("shop:till/prices");
    let misspelt = Capability::new("prices", WIT).read("prices.cost", |_, ()| async {});
    assert!(
        start(&desk, misspelt)
            .await
            .unwrap_err()
            .to_string()
            .contains("prices.price")
    );
    assert!(!desk.ledger().exists());
    let prices =
        Capability::new("prices", WIT).read("prices.price", |_, (item,): (String,)| async move {
            match item.as_str() {
                "tea" => Ok(400),
                "debt" => Ok(-1),
                "bomb" => panic!("a fault of the application"),
                _ => Err("sold out"),
            }
        });
    let host = start(&desk, prices).await?;
    assert!(
        host.swap("discount", components::path("greeter"))
            .await
            .is_err()
    );
    assert!(
        host.submit(Event::json("typo", &())?)
            .await
            .unwrap_err()
            .to_string()
            .contains("order.placed")
    );
    for (item, expected) in [
        ("debt", "does not fit the WIT"),
        ("bomb", "a fault of the application"),
        ("cake", "sold out"),
        ("tea", "Done"),
    ] {
        let outcome = format!("{:?}", host.wait(&host.submit(order(item)).await?).await?);
        assert!(outcome.contains(expected), "{outcome}");
    }
    host.stop().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_subjects_of_the_manifest_reach_an_embedded_host() -> Result<(), Error> {
    let server = NatsServer::start("");
    let desk = till("shop:till/prices");
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    let sections = "[nats.in.orders]\nsubject = 'shop.orders'\ntopic = 'order.placed'\n\
                    [nats.out.prices]\ntopic = 'order.priced'\nsubject = 'shop.prices'";
    let url = server.ledger("", "");
    let manifest = manifest.replace("results = ['order.priced']", "");
    desk.write_manifest(&format!("{manifest}[nats]\nurl = '{url}'\n{sections}"));
    let prices = Capability::new("prices", WIT).read("prices.price", |_, _: (String,)| async {
        Ok::<_, String>(400)
    });
    let mut client = server.client();
    client.subscribe("shop.prices");
    client.await_server();
    let host = start(&desk, prices).await?;
    client.publish("shop.orders", "\"tea\"");
    assert_eq!(client.message().payload, b"200");
    let refusal = host.unload("cashier").await.unwrap_err().to_string();
    assert!(refusal.contains("[nats.in.orders]"), "{refusal}");
    // The price is no result, and has still reached its receiver.
    let outcome = host.wait(&host.submit(order("tea")).await?).await?;
    assert!(
        matches!(&outcome, Outcome::Done { results, .. } if results.is_empty()),
        "{outcome:?}"
    );
    host.stop().await
}

#[tokio::test(flavor = "multi_thread")]
async fn components_from_bytes_stand_beside_those_of_the_file() -> Result<(), Error> {
    let desk = till("shop:till/prices");
    let prices = Capability::new("prices", WIT).read("prices.price", |_, _: (String,)| async {
        Ok::<_, String>(400)
    });
    let host = start(&desk, prices).await?;
    let greeter = |name| {
        Component::agent(name, std::fs::read(components::path("greeter")).unwrap())
            .subscribe("hello.asked")
            .publish("hello.greeted")
            .result("hello.greeted")
    };
    let taken = host.load_component(greeter("cashier")).await.unwrap_err();
    assert!(
        taken.to_string().contains("already has a section"),
        "{taken}"
    );
    host.load_component(greeter("greeter")).await?;
    host.load("cashier").await?;
    let ran = manes(&desk, "run hello.asked")
        .arg(r#"{"name":"Ada"}"#)
        .ok();
    assert!(ran.stdout.contains("Hello, Ada"), "{}", ran.stdout);
    assert!(!ran.stderr.contains("manes apply"), "{}", ran.stderr);
    host.stop().await
}

#[test]
fn a_project_imports_the_wit_file_of_an_application() {
    let desk = Desk::new("");
    std::fs::write(
        desk.folder().join("till.wit"),
        "package shop:till; interface {",
    )
    .unwrap();
    manes(&desk, "wit add till.wit").refuses(2, &["not valid WIT"]);
    std::fs::write(desk.folder().join("till.wit"), WIT).unwrap();
    let advice = manes(&desk, "wit add till.wit").ok().stderr;
    assert!(!advice.contains("component ="), "{advice}");
    let imports = std::fs::read_to_string(desk.folder().join("wit/imports.wit")).unwrap();
    assert!(
        imports.contains("import shop:till/prices@1.0.0;"),
        "{imports}"
    );
}
