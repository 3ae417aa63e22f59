//! The model and the bank, which see the calls of all hosts.

use super::takeovers::{RECORDED_MS, Takeovers};
use anyhow::{Result, ensure};
use manes_engine::interface::{offer_started, parse_wit};
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFactory,
};
use manes_engine::providers::toolbox;
use manes_engine::scheduling::gate::Gate;
use manes_engine::shared::spending::{CallCost, CostRange};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use manes_runtime::manifest::{BuiltinCapabilities, Manifest};
use manes_tests::Seed;
use manes_tests::sim::Machine;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// The number of calls that each endpoint takes at once.
pub(super) const LIMIT: usize = 4;
/// The tokens that a call of the model needs, that it uses if it may, and that it asks for.
pub(super) const NEEDED: u64 = 10;
pub(super) const USED: u64 = 20;
const MOST: u64 = 30;

#[derive(Debug)]
pub(super) struct Call {
    /// The tool, or `ask` for the model.
    pub(super) name: String,
    /// The text between two `#` in its arguments. Only a repetition has the same name and label.
    pub(super) label: String,
    process: usize,
    began_ms: u64,
    ended_ms: Option<u64>,
    is_answered: bool,
    tokens: u64,
    /// The number of open calls at its endpoint when it began, with itself.
    pub(super) at_once: usize,
}

#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) now_ms: u64,
    pub(super) calls: Vec<Call>,
    /// The processes that were lost, each with the time of its absence.
    pub(super) losses: Vec<(usize, RangeInclusive<u64>)>,
    /// The processes that were paused, each with the time at which it woke up.
    pub(super) wakings: Vec<(usize, u64)>,
    pub(super) takeovers: Takeovers,
}

impl History {
    /// True if the host of a call was lost while the ledger may not have had its outcome.
    pub(super) fn is_lost(&self, call: &Call) -> bool {
        self.losses.iter().any(|(process, away)| {
            *process == call.process
                && call.began_ms <= away.end().saturating_add(RECORDED_MS)
                && call
                    .ended_ms
                    .is_none_or(|ended| self.takeovers.recorded_ms(ended) >= *away.start())
        })
    }

    /// True if `call` began in the step in which its host woke up, and another host began `repetition` while it slept.
    /// No leader can answer in that step, so the intent of the call is from before the pause.
    fn is_overtaken(&self, call: &Call, repetition: &Call) -> bool {
        self.wakings.contains(&(call.process, call.began_ms))
            && self.losses.iter().any(|(process, away)| {
                *process == call.process
                    && call.began_ms == *away.end()
                    && away.contains(&repetition.began_ms)
            })
    }

    /// The number of calls that were open when their leader went, and that [`Self::check`] allows no host to repeat.
    pub(super) fn adopted(&self) -> usize {
        let spans_change = |call: &Call| {
            let mut changes = self.takeovers.elections();
            changes.any(|change| call.began_ms <= change && Some(change) < call.ended_ms)
        };
        self.calls
            .iter()
            .filter(|call| spans_change(call) && !self.is_lost(call))
            .count()
    }

    /// `cancelled` lists the labels of the calls that a cancellation has closed without an answer.
    pub(super) fn check(&self, budget: u64, cancelled: &[String]) -> Result<()> {
        self.takeovers.check()?;
        let (mut latest, mut tokens) = (BTreeMap::new(), 0);
        for call in &self.calls {
            ensure!(
                call.at_once <= LIMIT,
                "{call:?} exceeds the limit of its endpoint"
            );
            if let Some(earlier) = latest.insert((&call.name, &call.label), call) {
                let is_late = self.is_overtaken(call, earlier);
                ensure!(
                    call.name != "pay" && (self.is_lost(earlier) || is_late),
                    "{call:?} repeats {earlier:?}"
                );
                if is_late {
                    latest.insert((&call.name, &call.label), earlier);
                }
            }
            ensure!(
                !(call.is_answered && cancelled.contains(&call.label)) || self.is_lost(call),
                "a cancellation has discarded the answer to {call:?}"
            );
            tokens += if self.is_lost(call) {
                call.tokens.min(NEEDED)
            } else {
                call.tokens
            };
        }
        ensure!(
            tokens <= budget,
            "the model has used {tokens} tokens of {budget}"
        );
        Ok(())
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Outside(Arc<Mutex<History>>);

impl Outside {
    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        self.0.lock().expect("no test panicked here")
    }

    /// The capabilities of one process. It has the same gates as a worker and as the leader.
    pub(super) fn services(
        &self,
        process: usize,
        machine: &Machine,
    ) -> Result<Arc<dyn BuiltinCapabilities>> {
        let builtin = |name, section, interfaces: BTreeMap<_, _>| {
            let (outside, machine) = (self.clone(), machine.clone());
            let create = move |_: &GuestContext, interfaces| Instance {
                outside: outside.clone(),
                machine: machine.clone(),
                process,
                interfaces,
            };
            let limit = u32::try_from(LIMIT).expect("a small number");
            BuiltinCapability::new(name, interfaces.into(), create).with_gate(Gate::new(
                section,
                limit,
                Duration::MAX,
            ))
        };
        let mut model = parse_wit(include_str!("../../../../wit/llm/llm.wit"))?;
        offer_started(&mut model);
        let model = builtin("llm", "model.default", model).with_cost(|_| CostRange {
            needed: cost(NEEDED),
            most: cost(MOST),
            is_optional: false,
        });
        let claims = EffectClaims::new([("toolbox.rate", Effect::Read)])
            .with_idempotent(["note".to_owned()]);
        let bank = builtin("bank", "mcp.bank", toolbox()?).with_effects(claims);
        Ok(Arc::new(Services(vec![Arc::new(model), Arc::new(bank)])))
    }
}

const fn cost(tokens: u64) -> CallCost {
    CallCost {
        tokens,
        money: Some(0),
    }
}

#[derive(Debug)]
struct Services(Vec<Arc<dyn ProviderFactory>>);

impl BuiltinCapabilities for Services {
    fn create<'a>(
        &'a self,
        _: &'a Manifest,
        _: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(std::future::ready(Ok(self.0.clone())))
    }
}

#[derive(Debug, Clone)]
struct Instance {
    outside: Outside,
    machine: Machine,
    process: usize,
    interfaces: BuiltinInterfaces,
}

/// Ends the call at this place of the history when it is dropped.
struct OpenCall<'a>(&'a Outside, usize);

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        let history = &mut *self.0.history();
        history.calls[self.1].ended_ms = Some(history.now_ms);
    }
}

impl Instance {
    /// Notes a call, and takes some time for it. If its host cancels it, it has used only the tokens that it needs.
    async fn serve(&self, name: &str, label: &str, tokens: u64) {
        if self.machine.is_off() {
            return std::future::pending().await;
        }
        let (open, mut seed) = {
            let history = &mut *self.outside.history();
            let mut call = Call {
                name: name.to_owned(),
                label: label.to_owned(),
                process: self.process,
                began_ms: history.now_ms,
                ended_ms: None,
                is_answered: false,
                tokens: tokens.min(NEEDED),
                at_once: 0,
            };
            let is_open = |other: &&Call| {
                other.ended_ms.is_none()
                    && (other.name == "ask") == (name == "ask")
                    && !history.is_lost(other)
            };
            call.at_once = history.calls.iter().chain([&call]).filter(is_open).count();
            let place = history.calls.len();
            history.calls.push(call);
            (
                OpenCall(&self.outside, place),
                Seed::new(history.now_ms + place as u64),
            )
        };
        tokio::time::sleep(Duration::from_millis(50 + seed.below(1_200) as u64)).await;
        let call = &mut self.outside.history().calls[open.1];
        (call.is_answered, call.tokens) = (true, tokens);
    }
}

impl Provider for Instance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            if call.function.name == "list-tools" {
                let tool = |name| json!({ "name": name, "description": "", "parameters": "{}" });
                return self
                    .interfaces
                    .answer(call.function, &json!(["rate", "note", "pay"].map(tool)))
                    .into();
            }
            let is_plain = call.function.name == "ask";
            let name = call.args[0].as_str().filter(|_| !is_plain).unwrap_or("ask");
            let args = Value::Tuple(call.args.clone()).to_json().to_string();
            let turn = json!({ "text": "answered", "calls": [], "state": "" });
            let usage = json!({ "input": 0, "cached": 0, "output": 0, "cost": null });
            let allowed = call.allowance.tokens.map_or(USED, |most| most.min(USED));
            let (answer, tokens) = match name {
                "ask" if is_plain => (json!("answered"), allowed),
                "ask" => (
                    json!({ "turn": turn, "stop": "done", "model": "", "usage": usage }),
                    allowed,
                ),
                _ => (json!({ "text": "done", "data": null }), 0),
            };
            self.serve(name, args.split('#').nth(1).expect("a label"), tokens)
                .await;
            let outcome = self
                .interfaces
                .answer(call.function, &json!({ "ok": answer }));
            drop(call.pass);
            ProviderAnswer {
                outcome,
                notes: None,
                cost: Some(cost(tokens)),
            }
        })
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}
