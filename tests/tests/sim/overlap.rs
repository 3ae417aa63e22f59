//! An attempt with several open calls survives a crash at any point.
//!
//! Goal: no write happens twice, the budgets count each call once, and each attempt replays identically. Method: the agent
//! `juggler` runs on a simulated machine, which is cut off at each of its appends. Its calls end in another order than they
//! began, no answer is given twice, and its later writes depend on both.

use super::decisions::each;
use anyhow::{Context as _, Result, ensure};
use manes_api::FlowView;
use manes_engine::content::event::EventContent;
use manes_engine::interface::{offer_started, parse_wit};
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFactory,
};
use manes_engine::providers::toolbox;
use manes_engine::scheduling::gate::Gate;
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use manes_runtime::host::{PreparedManifest, Submission};
use manes_runtime::manifest::{BuiltinCapabilities, Manifest};
use manes_runtime::query;
use manes_system::System;
use manes_tests::sim::{CutPoint, Machine, SimDisk, boot_with};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The calls that the budget allows. The steps have one more.
const CALLS: usize = 8;

fn steps(fails_once: bool) -> Json {
    // Long texts are stored as edits of earlier data.
    let long = "A long conversation. ".repeat(100);
    json!([
        ["tool", "bank/pay", "slow"],
        ["ask", format!("{long} slow")],
        ["tool", "post/rate"],
        ["ask", "never"],
        ["first"],
        ["tool", "post/mail", "$"],
        ["cancel", 3],
        ["tool", "bank/refund", "$"],
        ["all"],
        ["ask", format!("{long} $")],
        ["finish", 6],
        ["blocking-tool", "bank/close", "$"],
        [if fails_once { "retry-once" } else { "nothing" }],
        ["blocking-tool", "post/rate", "over the budget"],
    ])
}

/// The servers of the model and the tools.
#[derive(Debug, Clone, Default)]
struct Outside {
    /// The names and the keys of all calls that have arrived.
    arrived: Arc<Mutex<Vec<(String, String)>>>,
    /// True if the tools perform a call with the same key only once, so that the host may repeat it.
    has_keys: bool,
}

#[derive(Debug, Clone)]
struct Instance(Outside, BuiltinInterfaces);

impl BuiltinCapabilities for Outside {
    fn create<'a>(
        &'a self,
        _: &'a Manifest,
        _: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let builtin = |name, interfaces: BTreeMap<_, _>| {
            let outside = self.clone();
            let create = move |_: &GuestContext, interfaces| Instance(outside.clone(), interfaces);
            let claims = EffectClaims::new([("toolbox.rate", Effect::Read)]);
            let claims =
                claims.with_idempotent(Vec::from_iter(self.has_keys.then(|| "*".to_owned())));
            let capability = BuiltinCapability::new(name, interfaces.into(), create)
                .with_effects(claims)
                .with_gate(Gate::new(name, 8, Duration::MAX));
            Arc::new(capability) as Arc<dyn ProviderFactory>
        };
        let mut model = parse_wit(include_str!("../../../wit/llm/llm.wit")).expect("the contract");
        offer_started(&mut model);
        let tools = || toolbox().expect("the contract");
        let all = vec![
            builtin("llm", model),
            builtin("bank", tools()),
            builtin("post", tools()),
        ];
        Box::pin(std::future::ready(Ok(all)))
    }
}

impl Instance {
    async fn answer(&self, call: &ProviderCall<'_>) -> Json {
        if call.function.name == "list-tools" {
            let tool = |name| json!({ "name": name, "description": "", "parameters": "{}" });
            return json!(["rate", "pay", "mail", "refund", "close"].map(tool));
        }
        let name = call.args[0].as_str().unwrap_or("ask");
        let text = {
            let mut arrived = self.0.arrived.lock().expect("no test panicked here");
            arrived.push((name.to_owned(), call.key.unwrap_or_default().to_string()));
            format!(
                "This is the answer to request {}, which is long enough to be stored only once.",
                arrived.len()
            )
        };
        let args = Value::Tuple(call.args.clone()).to_json().to_string();
        match (args.contains("never"), args.contains("slow")) {
            (true, _) => std::future::pending().await,
            (_, true) => tokio::time::sleep(Duration::from_millis(30)).await,
            _ => {}
        }
        let turn = json!({ "text": text, "calls": [], "state": "" });
        let usage = json!({ "input": 0, "cached": 0, "output": 0, "cost": null });
        match name {
            "ask" => json!({ "ok": { "turn": turn, "stop": "done", "model": "", "usage": usage } }),
            _ => json!({ "ok": { "text": text, "data": null } }),
        }
    }
}

impl Provider for Instance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(async move { self.1.answer(call.function, &self.answer(&call).await) })
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}

#[derive(Debug, Clone, Copy)]
struct Case {
    /// True if the attempt gives up its instance at each wait.
    drops: bool,
    fails_once: bool,
    has_keys: bool,
}

struct Office {
    case: Case,
    outside: Outside,
    machine: Machine,
    disk: SimDisk,
}

impl Office {
    fn new(case: Case) -> Self {
        let machine = Machine::default();
        Self {
            case,
            outside: Outside {
                has_keys: case.has_keys,
                ..Outside::default()
            },
            disk: SimDisk::new(machine.clone()),
            machine,
        }
    }

    /// Runs a host until the flow has ended, or until the machine is cut off.
    fn live(&self, cut: Option<(CutPoint, u64)>) -> Result<Option<FlowView>> {
        let component = manes_tests::components::path("juggler");
        let text = format!(
            "results = [\"juggled\"]\n[agent.juggler]\ncomponent = {component:?}\nsubscribe = [\"go\"]\n\
             publish = [\"juggled\"]\nmodels = [\"default\"]\ntools = [\"*\"]\nbudget = [\"{CALLS} calls per flow\"]"
        );
        let manifest =
            Manifest::parse(&text, &manes_tests::components::root()).map_err(anyhow::Error::msg)?;
        let kept = if self.case.drops { 0 } else { 100 };
        let engine = manes_tests::host::engine()
            .clone()
            .with_capacity(|capacity| capacity.with_instances(kept));
        self.machine.start(cut);
        let mut view = None;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(self.machine.run_until_cut(async {
            let prepared = PreparedManifest::compile(&engine, &manifest)?
                .with_supplied(crate::with_models(Arc::new(self.outside.clone())));
            let (host, ledger) = boot_with(
                &self.machine,
                &self.disk,
                System::real(),
                &manifest,
                prepared,
            )
            .await?;
            let submission = Submission {
                submitter: "client/test".into(),
                id: "go".into(),
                topic: "go".into(),
                content: EventContent::json(steps(self.case.fails_once).to_string()),
            };
            let submitted = host.submit(submission).await?;
            tokio::select! {
                ended = host.flow_ended(&submitted) => ended?,
                asked = host.flow_needs_answer(&submitted) => asked?,
            }
            let record = query::gather(&ledger, submitted.flow)?;
            let replays = manes_tests::running::replay(&ledger, &record).await?;
            ensure!(
                replays.iter().all(|replay| replay.identical),
                "{replays:#?}"
            );
            host.stop().await?;
            view = Some(query::view(submitted.flow, &record));
            Ok(())
        }))?;
        self.disk.kill();
        Ok(view)
    }

    /// Each write has happened once. Only a write whose outcome is unknown may have stopped the flow before.
    fn check(&self, view: &FlowView, may_be_unknown: bool) -> Result<()> {
        let mut writes = self
            .outside
            .arrived
            .lock()
            .expect("no test panicked here")
            .clone();
        writes.retain(|(name, _)| name != "ask" && name != "rate");
        if self.case.has_keys {
            writes.sort();
            writes.dedup();
        }
        let names: BTreeSet<_> = writes.iter().map(|(name, _)| name).collect();
        ensure!(names.len() == writes.len(), "{writes:?}");
        let last = view.activations.last().context("an attempt")?;
        if view.status != "done" {
            ensure!(
                may_be_unknown && last.message.contains("its outcome is unknown"),
                "{}",
                last.message
            );
            return Ok(());
        }
        let results = serde_json::to_string(view.events.last().context("a result")?)?;
        ensure!(writes.len() == 4, "{writes:?}");
        ensure!(
            results.matches("This is the answer").count() == CALLS - 1,
            "{results}"
        );
        ensure!(
            results.matches("does not allow this").count() == 1,
            "{results}"
        );
        Ok(())
    }
}

#[test]
fn no_crash_repeats_a_write_or_changes_a_budget() -> Result<()> {
    use CutPoint::{AppendBefore, IntentAfter, OutcomeAfter, OutcomeBefore};
    let case = |bits: u8| Case {
        drops: bits & 1 > 0,
        fails_once: bits & 2 > 0,
        has_keys: bits & 4 > 0,
    };
    let mut cases = vec![
        (AppendBefore, case(0)),
        (OutcomeBefore, case(1)),
        (IntentAfter, case(4)),
        (OutcomeAfter, case(7)),
    ];
    if std::env::var_os("MANES_SOAK").is_some() {
        let points = [AppendBefore, IntentAfter, OutcomeBefore, OutcomeAfter];
        cases = (0..8)
            .flat_map(|bits| points.map(|point| (point, case(bits))))
            .collect();
    }
    each(&cases, |(point, case)| {
        for visits in 0.. {
            let office = Office::new(*case);
            if let Some(view) = office.live(Some((*point, visits)))? {
                ensure!(visits > 2, "the agent reaches this point too rarely");
                ensure!(view.activations.len() == 1 + usize::from(case.fails_once));
                return office.check(&view, false);
            }
            let view = office.live(None)?.context("the machine was cut off")?;
            office
                .check(&view, !case.has_keys)
                .with_context(|| format!("after {visits} visits"))?;
        }
        Ok(())
    })
}
