//! Imports a program once before it is deployed. The trial may read with the agent's grants. It cannot write, because a write
//! needs a durable intent, and the trial's records never become durable.

use crate::manifest::{Manifest, only_loading};
use futures_util::future::BoxFuture;
use manes_engine::attempt;
use manes_engine::content::event::{Event, EventContent};
use manes_engine::deploy::{self, Deployment};
use manes_engine::journal::{AttemptContext, Journal};
use manes_engine::limits::START_MS_MIN;
use manes_engine::recorded::prior_calls::PriorCalls;
use manes_engine::recorded::prior_writes::PriorWrites;
use manes_engine::sandbox::engine::WasmEngine;
use manes_engine::sandbox::preparation;
use manes_engine::sandbox::start::Inputs;
use manes_format::ids::{Digest, EventKey, FlowId};
use manes_format::record::{EndStatus, Envelope, Record, RecordKind};
use manes_ledger::{Appended, LedgerError, RecordSink};
use manes_policy::classifier::Effect;
use manes_system::System;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

#[derive(Debug)]
pub(crate) enum Trial {
    Passed,
    /// The program writes or waits while it is imported, so the trial has stopped there.
    Stopped,
    Failed(String),
}

/// Discards records, and refuses those that would let the attempt act.
#[derive(Debug, Default)]
struct NoEffects {
    has_refused: AtomicBool,
}

impl RecordSink for NoEffects {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        let acts = |record: &Envelope| match record.kind() {
            RecordKind::Start | RecordKind::Outcome => false,
            RecordKind::Intent => record.effect != Some(Effect::Read.as_u64()),
            _ => true,
        };
        let acts = batch.iter().any(|record| {
            Envelope::decode(&record.envelope)
                .as_ref()
                .map_or(true, acts)
        });
        Box::pin(std::future::ready(
            match self.has_refused.fetch_or(acts, Ordering::Relaxed) || acts {
                true => Err(LedgerError::Closed),
                false => Ok(Appended {
                    first: 0,
                    block: Digest::default(),
                }),
            },
        ))
    }
}

/// Imports the program of an agent. An agent of another kind passes.
pub(crate) async fn import(mut agent: Deployment, system: System) -> Trial {
    let Some(config) = only_loading(&agent.config) else {
        return Trial::Passed;
    };
    agent.config = config.into();
    let subject = AttemptContext {
        agent: agent.name.clone(),
        section: agent.section(),
        call_kib: agent.limits.call_kib,
        ..AttemptContext::default()
    };
    let event = Event {
        key: EventKey::default(),
        flow: FlowId::default(),
        topic: agent.name.clone(),
        source: "host".to_owned(),
        cause: None,
        hops: 0,
        time_ns: system.clock.now_ns(),
        not_before_ns: None,
        content: EventContent::json("{}"),
        task: None,
        user: None,
        thread: None,
        original: None,
    };
    let records = Arc::new(NoEffects::default());
    let journal = Journal::live(
        subject,
        system,
        records.clone(),
        agent.limits.recorded_mib,
        PriorWrites::default(),
    );
    let run = attempt::run(&agent, &event, 1, &journal, PriorCalls::default()).await;
    match run.status {
        _ if records.has_refused.load(Ordering::Relaxed) => Trial::Stopped,
        EndStatus::Done => Trial::Passed,
        _ => Trial::Failed(
            format!("{}\n{}", run.message, run.stderr)
                .trim_end()
                .to_owned(),
        ),
    }
}

/// Says why the top level of an agent's program has to run for each event. Why it cannot run at all is left to the host.
pub async fn slow_start(wasm: &WasmEngine, manifest: &Manifest, agent: &str) -> Option<String> {
    let (section, grants) = (manifest.agent_of(agent)?, manifest.grants(agent)?);
    let component = deploy::load_agent(
        wasm,
        &manes_system::named_file::read_regular(&section.component).ok()?,
    )
    .ok()?;
    let limits = section.limits_for(component.bytes);
    let granted = manifest
        .granted_variables(&section.config, &grants.env)
        .ok()?;
    let inputs = Inputs {
        variables: deploy::variables(&section.config, &granted),
        config: section.config,
        has_folders: !grants.directories.is_empty(),
        fuel: limits.fuel,
        memory_mib: limits.memory_mib,
    };
    let clock = System::real().clock;
    let finding = preparation::obstacle(&component, agent, &inputs, &*clock);
    tokio::time::timeout(Duration::from_millis(START_MS_MIN), finding)
        .await
        .ok()?
        .ok()?
}
