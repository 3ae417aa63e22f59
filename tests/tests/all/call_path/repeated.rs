//! Arguments that repeat earlier data, such as the messages of a conversation, are stored once.

use anyhow::{Result, ensure};
use manes_engine::interface::{Interface, parse_wit};
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use manes_tests::TestHost;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::future::ready;
use std::sync::Arc;

/// Number of calls, and the size of the text that each answer adds.
const CALLS: usize = 1_000;
const TEXT_BYTES: usize = 5_000;
/// Maximum size of all records of the attempt.
const RECORDED_BYTES_MAX: usize = 12_000_000;

/// Returns a new text for each call.
#[derive(Debug)]
struct Speaker {
    interfaces: BTreeMap<String, Interface>,
    effects: EffectClaims,
}

impl Speaker {
    fn new() -> Result<Self> {
        let wit =
            "package fixture:echo@0.1.0; interface relay { relay: func(text: string) -> string; }";
        Ok(Self {
            interfaces: parse_wit(wit)?,
            effects: EffectClaims::new([("relay.relay", Effect::Read)]),
        })
    }
}

impl ProviderFactory for Speaker {
    fn name(&self) -> &str {
        "speaker"
    }
    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }
    fn effects(&self) -> &EffectClaims {
        &self.effects
    }
    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity::builtin("speaker", "1")
    }
    fn instantiate<'a>(
        &'a self,
        _guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(Speaker {
            interfaces: BTreeMap::new(),
            effects: EffectClaims::default(),
        });
        Box::pin(ready(Ok(instance)))
    }
}

impl Provider for Speaker {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        let mut text = String::new();
        let mut word = 0;
        while text.len() < TEXT_BYTES {
            // Writing to a String cannot fail.
            let _ = write!(text, "{}-{word} ", call.number);
            word += 1;
        }
        ProviderAnswer::free(ready(Ok(Some(Value::String(text)))))
    }
}

#[tokio::test]
async fn a_long_conversation_is_stored_once_and_replays() -> Result<()> {
    let host = TestHost::script()
        .grant_capability("fixture:echo/relay")
        .limits("call_kib = 8192, memory_mib = 256, deadline_ms = 600000")
        .builtin(Arc::new(Speaker::new()?))
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([
            ["converse", "hello ", CALLS],
            ["report", "a.reported"]
        ]))
        .await?;
    ensure!(flow.status == "done", "{flow:?}");
    let record = host.record(flow.flow)?;
    let calls = &record.attempts[0].calls;
    let bytes: usize = calls
        .iter()
        .map(|entry| entry.envelope.encode().len() + entry.body.as_ref().map_or(0, |b| b.len()))
        .sum();
    ensure!(bytes < RECORDED_BYTES_MAX, "{bytes} bytes");
    let replayed = host.replay_all(flow.flow).await?;
    ensure!(replayed.iter().all(|report| report.identical));
    Ok(())
}
