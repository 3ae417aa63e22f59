//! An application with a Manes host inside. `./justw embed` runs it.

use manes_embed::{Capability, Event, Flow, Helpers, Host, Outcome};
use std::process::ExitCode;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> ExitCode {
    // The host starts this executable again to compile components in a process of their own.
    manes_embed::main(run)
}

#[tokio::main]
async fn run(helpers: Helpers) -> Result<()> {
    // A capability in Rust. The agent imports it like any other WIT interface.
    let prices = Capability::new("prices", include_str!("../till.wit")).read(
        "prices.price",
        |call, (item,): (String,)| async move {
            println!("{} asks for the price of {item}", call.agent);
            match item.as_str() {
                "tea" => Ok(400),
                _ => Err(format!("we sell no {item}")),
            }
        },
    );
    let host = Host::builder(helpers, "examples/embed/manes.toml")
        .capability(prices)
        .start()
        .await?;

    host.load("discount").await?;
    let before = order(&host, "tea").await?;

    let sale = "guests/target/wasm32-wasip2/release/large_discount.wasm";
    host.swap("discount", sale).await?;
    let after = order(&host, "tea").await?;

    // Each replay takes its price and its discount from the record.
    for flow in [before, after] {
        let replay = host.replay(flow.id()).await?;
        println!("flow {} is identical: {}", flow.id(), replay.is_identical());
    }
    Ok(host.stop().await?)
}

async fn order(host: &Host, item: &str) -> Result<Flow> {
    let flow = host.submit(Event::json("order.placed", item)?).await?;
    match host.wait(&flow).await? {
        Outcome::Done { results, .. } => {
            for result in results {
                println!("{item} costs {} cents", result.parse::<u32>()?);
            }
            Ok(flow)
        }
        other => Err(format!("the order has no price: {other:?}").into()),
    }
}
