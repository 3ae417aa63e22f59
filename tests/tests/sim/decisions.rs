//! An attempt never decides again what led to an effect.
//!
//! Goal: whatever fails, a bill is paid once and reported once, or a person decides. Method: the agent `payer` runs on a
//! simulated machine, with a model and a tool that never give the same answer twice. Each run has a failure of another
//! kind at another call, and the runs of one failure also kill the host at each step.

use anyhow::{Context as _, Result, ensure};
use manes_api::FlowView;
use manes_engine::content::event::EventContent;
use manes_engine::interface::parse_wit;
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFactory, ProviderFailure,
};
use manes_engine::providers::toolbox;
use manes_format::record::AnswerStatus;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use manes_runtime::host::{Host, PreparedManifest, Submission};
use manes_runtime::manifest::BuiltinCapabilities;
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_system::System;
use manes_tests::sim::{CutPoint, Machine, SimDisk, boot_with};
use serde_json::{Value as Json, json};
use std::future::ready;
use std::sync::{Arc, Mutex, Weak};

/// The agent's calls of the model and of tools, in order.
const CALLS: [&str; 6] = ["rate", "ask", "pay", "ask", "mail", "ask"];
const AFTER_PAYMENT: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Failure {
    /// The call returns an error.
    Error,
    /// The provider itself fails.
    Fault,
    /// The call takes effect, and its answer is lost.
    Lost,
    /// The answer makes the agent trap, exit, or ask for a retry.
    Answer(&'static str),
    /// Another agent changes the entry of the memory that the agent has read.
    Conflict,
}

/// Everything outside the host.
#[derive(Debug, Default)]
struct World {
    /// The failures, by the number of calls that have arrived before.
    failures: Vec<(usize, Failure)>,
    arrived: usize,
    /// The tools that have had an effect.
    effects: Vec<String>,
    host: Weak<Host>,
}

#[derive(Debug, Clone)]
struct Outside(Arc<Mutex<World>>);

#[derive(Debug)]
struct Instance(Outside, BuiltinInterfaces);

impl BuiltinCapabilities for Outside {
    fn create<'a>(
        &'a self,
        _: &'a Manifest,
        _: &'a std::collections::BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        let builtin = |name, interfaces: std::collections::BTreeMap<_, _>| {
            let outside = self.clone();
            let create = move |_: &GuestContext, interfaces| Instance(outside.clone(), interfaces);
            let claims = EffectClaims::new([("toolbox.rate", Effect::Read)]);
            Arc::new(BuiltinCapability::new(name, interfaces.into(), create).with_effects(claims))
                as Arc<dyn ProviderFactory>
        };
        let model = parse_wit(include_str!("../../../wit/llm/llm.wit")).expect("the contract");
        Box::pin(ready(Ok(vec![
            builtin("llm", model),
            builtin("bank", toolbox().expect("the contract")),
        ])))
    }
}

impl Instance {
    async fn answer(&self, call: &ProviderCall<'_>) -> Result<Json, ProviderFailure> {
        let name = match call.function.name.as_str() {
            "list-tools" => {
                let tool = |name| json!({ "name": name, "description": "", "parameters": "{}" });
                return Ok(json!(["rate", "pay", "mail"].map(tool)));
            }
            "ask" => "ask",
            _ => call.args[0].as_str().expect("a tool"),
        };
        let (number, failure, host) = {
            let mut world = self.0.0.lock().expect("no test panicked here");
            let failure = world.failures.iter().find(|(at, _)| *at == world.arrived);
            let failure = failure.map(|(_, failure)| *failure);
            world.arrived += 1;
            if ["pay", "mail"].contains(&name)
                && !matches!(failure, Some(Failure::Error | Failure::Fault))
            {
                world.effects.push(name.to_owned());
            }
            (world.arrived, failure, world.host.upgrade())
        };
        let text = match failure {
            Some(Failure::Error) => return Ok(json!({ "err": { "unavailable": "later" } })),
            Some(Failure::Fault) => return Err(ProviderFailure::Trap("a defect".to_owned())),
            Some(Failure::Lost) => return Err(ProviderFailure::Unknown("no answer".to_owned())),
            Some(Failure::Answer(order)) => order.to_owned(),
            Some(Failure::Conflict) => {
                let host = host.expect("a host");
                let changed = host.change_memory(
                    "shared/bills".into(),
                    Some(number.to_string()),
                    "client/test",
                );
                changed.await.expect("a change");
                format!("answer {number}")
            }
            None => format!("answer {number}"),
        };
        Ok(match name {
            "ask" => json!({ "ok": text }),
            _ => json!({ "ok": { "text": text, "data": null } }),
        })
    }
}

impl Provider for Instance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(
            async move { self.1.answer(call.function, &self.answer(&call).await?) },
        )
    }
}

/// A machine, and the world around it.
struct Office {
    outside: Outside,
    machine: Machine,
    disk: SimDisk,
}

impl Office {
    fn new(failures: &[(usize, Failure)]) -> Self {
        let machine = Machine::default();
        let world = World {
            failures: failures.to_vec(),
            ..World::default()
        };
        Self {
            outside: Outside(Arc::new(Mutex::new(world))),
            disk: SimDisk::new(machine.clone()),
            machine,
        }
    }

    /// Runs a host until the flow has ended or needs a person, or until the machine is cut off. `lines` are further lines
    /// in the section of the agent. If `goes_on`, a person has decided that the agent goes on.
    fn live(
        &self,
        cut: Option<(CutPoint, u64)>,
        lines: &str,
        goes_on: bool,
    ) -> Result<Option<FlowView>> {
        let component = manes_tests::components::path("payer");
        let text = format!(
            "retry_for = 'off'\nresults = [\"paid\"]\n[agent.payer]\ncomponent = {component:?}\nsubscribe = [\"bill\"]\npublish = [\"paid\"]\n\
             models = [\"default\"]\ntools = [\"*\"]\nmemory = [\"shared/*\"]\n{lines}"
        );
        let manifest =
            Manifest::parse(&text, &manes_tests::components::root()).map_err(anyhow::Error::msg)?;
        self.machine.start(cut);
        let mut view = None;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(self.machine.run_until_cut(async {
            let prepared = PreparedManifest::compile(manes_tests::host::engine(), &manifest)?;
            let prepared =
                prepared.with_supplied(crate::with_models(Arc::new(self.outside.clone())));
            let (host, ledger) = boot_with(
                &self.machine,
                &self.disk,
                System::real(),
                &manifest,
                prepared,
            )
            .await?;
            self.outside.0.lock().expect("no test panicked here").host = Arc::downgrade(&host);
            for letter in query::waiting_for_answer(host.ledger())?
                .iter()
                .filter(|_| goes_on)
            {
                host.answer(
                    letter.activation,
                    letter.id,
                    AnswerStatus::Repeat,
                    "client/test",
                )
                .await?;
            }
            let submission = Submission {
                submitter: "client/test".into(),
                id: "bill".into(),
                topic: "bill".into(),
                content: EventContent::json("{}"),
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

    fn finish(&self, lines: &str) -> Result<FlowView> {
        self.live(None, lines, false)?
            .context("the machine was cut off")
    }

    fn effects(&self) -> String {
        self.outside
            .0
            .lock()
            .expect("no test panicked here")
            .effects
            .join(" ")
    }

    /// Each effect has happened once. Only a write whose outcome is unknown may have stopped the agent before.
    fn check(&self, view: &FlowView, may_be_unknown: bool) -> Result<()> {
        let effects = self.effects();
        let last = view.activations.last().context("an attempt")?;
        let has_stopped = may_be_unknown && last.message.contains("its outcome is unknown");
        ensure!(
            (view.status == "done" && effects == "pay mail")
                || (has_stopped && "pay mail".starts_with(&effects)),
            "{effects:?} after {:#?}",
            view.activations
                .iter()
                .map(|attempt| (&attempt.status, &attempt.message))
                .collect::<Vec<_>>()
        );
        Ok(())
    }
}

/// Runs the cases at the same time, because most of their time is the wait before a retry.
pub(crate) fn each<T: Sync + std::fmt::Debug>(
    cases: &[T],
    run: impl Fn(&T) -> Result<()> + Sync,
) -> Result<()> {
    cases.chunks(8).try_for_each(|cases| {
        std::thread::scope(|scope| {
            let run = &run;
            let run = |case| scope.spawn(move || run(case).with_context(|| format!("{case:?}")));
            let threads: Vec<_> = cases.iter().map(run).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().expect("no panic"))
        })
    })
}

#[test]
fn no_failure_at_any_call_repeats_an_effect() -> Result<()> {
    let mut cases = Vec::new();
    for (at, call) in CALLS.into_iter().enumerate() {
        let mut failures = vec![Failure::Error, Failure::Fault, Failure::Lost];
        let is_write = ["pay", "mail"].contains(&call);
        if !is_write {
            failures.extend(["trap", "exit", "retry"].map(Failure::Answer));
        }
        cases.extend(
            failures
                .into_iter()
                .map(|failure| (vec![(at, failure)], is_write && failure != Failure::Error)),
        );
        // The next attempts fail too, so the last one follows a record that was itself copied.
        cases.push((
            vec![
                (at, Failure::Error),
                (at + 1, Failure::Error),
                (at + 3, Failure::Error),
            ],
            false,
        ));
    }
    each(&cases, |(failures, may_be_unknown)| {
        let office = Office::new(failures);
        let view = office.finish("")?;
        ensure!(view.activations.len() > 1, "nothing has failed");
        office.check(&view, *may_be_unknown)
    })
}

#[test]
fn a_retry_repeats_no_effect_if_the_host_is_killed_at_any_step() -> Result<()> {
    let points = [
        CutPoint::IntentAfter,
        CutPoint::OutcomeBefore,
        CutPoint::OutcomeAfter,
        CutPoint::EndBefore,
        CutPoint::EndAfter,
    ];
    each(&points, |point| {
        for visits in 0.. {
            let office = Office::new(&[(AFTER_PAYMENT, Failure::Error)]);
            if office.live(Some((*point, visits)), "", false)?.is_some() {
                ensure!(visits > 0, "the agent never reaches this point");
                break;
            }
            office
                .check(&office.finish("")?, true)
                .with_context(|| format!("after {visits} visits"))?;
        }
        Ok(())
    })
}

/// The agent has paid once, and waits for a person.
fn check_question(office: &Office, view: &FlowView, effects: &str) -> Result<()> {
    let last = view.activations.last().context("an attempt")?;
    ensure!(
        last.next_step == "question" && last.message.contains("bank/pay"),
        "{last:#?}"
    );
    ensure!(office.effects() == effects, "{}", office.effects());
    Ok(())
}

#[test]
fn after_a_conflict_in_the_memory_a_person_decides_about_a_second_payment() -> Result<()> {
    let office = Office::new(&[(AFTER_PAYMENT, Failure::Conflict)]);
    check_question(&office, &office.finish("")?, "pay mail")?;
    // A restart is no decision.
    check_question(&office, &office.finish("")?, "pay mail")?;
    let view = office.live(None, "", true)?.context("a flow")?;
    ensure!(
        view.status == "done" && office.effects() == "pay mail pay mail",
        "{view:#?}"
    );
    Ok(())
}

#[test]
fn a_changed_agent_goes_on_only_if_it_comes_to_the_same_payment() -> Result<()> {
    for (lines, asks) in [
        ("config = { unused = \"1\" }", false),
        ("config = { style = \"Be brief.\" }", true),
    ] {
        let office = Office::new(&[(AFTER_PAYMENT, Failure::Error)]);
        office.live(Some((CutPoint::EndAfter, 0)), "", false)?;
        let view = office.finish(lines)?;
        match asks {
            true => check_question(&office, &view, "pay")?,
            false => office.check(&view, false)?,
        }
    }
    Ok(())
}

#[test]
fn restarts_do_not_use_up_the_attempts_of_an_agent_that_makes_progress() -> Result<()> {
    let office = Office::new(&[]);
    let mut lives = 0;
    // Each host is killed after the first write that it has made.
    let view = loop {
        lives += 1;
        if let Some(view) = office.live(Some((CutPoint::OutcomeAfter, 0)), "attempts = 1", false)? {
            break view;
        }
    };
    ensure!(
        lives > 5 && view.activations.len() == 1,
        "{lives} hosts: {view:#?}"
    );
    office.check(&view, false)
}
