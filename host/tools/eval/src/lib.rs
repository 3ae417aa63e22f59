//! Tests and evaluations of a project. Each run has a host of its own, whose ledger is in memory.
//!
//! | module | job |
//! |---|---|
//! | [`cases`] | makes case files from flows, plays them with stubs (`manes test`), and scores them with real models (`manes eval`) |
//! | [`comparisons`] | runs recorded turns under changed files (`manes eval --since`) |
//!
//! This crate prints nothing, and does not escape the texts of guests. An error that the user can correct is a [`Misconfigured`].

pub mod cases;
pub mod comparisons;
mod exchange;
mod legacy;
mod sign_test;

pub use sign_test::SignTest;

use manes_engine::provider::HostProviders;
use manes_engine::sandbox::engine::WasmEngine;
use manes_policy::topic::Topic;
use manes_runtime::manifest::Manifest;
use manes_runtime::opening::Misconfigured;
use manes_wiring::Services;
use std::sync::Arc;

/// What the hosts of the runs are made of.
#[derive(Debug)]
pub struct HostParts {
    pub wasm: WasmEngine,
    pub providers: Arc<HostProviders>,
    pub services: &'static Services,
}

fn usage(message: impl Into<String>) -> anyhow::Error {
    Misconfigured(message.into()).into()
}

fn check_judge(manifest: &Manifest, judge: &str) -> anyhow::Result<()> {
    let topic: Topic = judge
        .parse()
        .map_err(|error| usage(format!("--judge: {error}")))?;
    let mut patterns = manifest.agent.values().flat_map(|agent| &agent.subscribe);
    if patterns.any(|pattern| pattern.matches(&topic)) {
        return Ok(());
    }
    Err(usage(format!(
        "--judge: no agent subscribes to {judge}; add for example a role [role.{judge}] with answer = {{ score = \
         \"number\", why = \"text\" }}"
    )))
}
