//! A built-in capability: everything that it needs is in this folder.
//!
//! Goal: native code can provide an interface without a change in any crate of the host. Method:
//! [`provider`] implements an interface that the `script` fixture imports, and the host gets it
//! through the public `ProviderFactory` trait.

mod provider;

use anyhow::{Result, ensure};
use manes_tests::{TestHost, view};
use provider::Shout;
use serde_json::json;
use std::sync::Arc;

const INTERFACE: &str = "fixture:echo/relay";

#[tokio::test]
async fn a_builtin_capability_is_granted_recorded_and_replayed_like_a_component() -> Result<()> {
    let host = TestHost::script()
        .grant_capability(INTERFACE)
        .builtin(Arc::new(Shout::new()?))
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([["relay", "hello"], ["report", "a.reported"]]))
        .await?;
    ensure!(view::reported(&flow)? == [json!("HELLO")]);
    let call = view::only_call(view::done_activation(&flow)?, "relay")?;
    ensure!(
        call.provider == "shout" && call.effect == "read",
        "{call:?}"
    );
    let replayed = host.replay_all(flow.flow).await?;
    ensure!(replayed.iter().all(|report| report.identical));
    Ok(())
}

#[tokio::test]
async fn a_builtin_capability_is_denied_without_a_grant() -> Result<()> {
    let host = TestHost::script()
        .builtin(Arc::new(Shout::new()?))
        .start_memory()
        .await?;
    let flow = host.run(&json!([["relay", "hello"]])).await?;
    let activation = view::ended_activation(&flow, "denied", "relay")?;
    let line = view::manifest_line(&activation.message)?;
    ensure!(line.contains(INTERFACE), "{line}");
    Ok(())
}

#[tokio::test]
async fn a_component_must_import_the_types_that_the_builtin_capability_has() -> Result<()> {
    let error = TestHost::script()
        .grant_capability(INTERFACE)
        .builtin(Arc::new(Shout::with_wit(
            "package fixture:echo@0.1.0; interface relay { relay: func(text: u32) -> string; }",
        )?))
        .start_error()
        .await?;
    let text = error.to_string();
    ensure!(text.contains("as shout declares it"), "{text}");
    Ok(())
}
