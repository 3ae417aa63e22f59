//! Replay: executes recorded attempts again from their records alone, and checks that the result is
//! identical.
//!
//! A replay uses the same code as a live attempt, with the same call path. The journal answers the
//! calls instead of the providers. The replay compares the function, arguments and order of every
//! call, the decisions that follow from the deployment's grants (`decisions`), the records of the
//! emitted events, the end and its reason (`compare`), and the fuel if the engine is the same.

mod capability;
mod compare;
mod current;
mod decisions;
mod flow;
mod plan;
mod readings;
mod stand_ins;
mod verdict;

pub use manes_api::{FuelComparison, NativeReplay, ReplayReport};

pub use flow::replay_attempts;

use crate::activation::undoing;
use crate::activation::unfinished;
use crate::assembly;
use crate::attempt_record::AttemptRecord;
use crate::manifest::Manifest;
use crate::manifest::processes::{Agent, Machine, Processes, Purpose};
use compare::is_imposed;
use manes_engine::abort::AbortReason;
use manes_engine::attempt::{self, AttemptResult};
use manes_engine::content::event::Event;
use manes_engine::deploy::{self, Deployment, DeploymentBody};
use manes_engine::journal::{CallObserver, Journal, ObservedCall, Stop};
use manes_engine::provider::HostProviders;
use manes_engine::provider::process::ProgramHost;
use manes_engine::providers::{Incomplete, host_providers};
use manes_engine::recorded::calls::MissingRecord;
use manes_engine::recorded::prior_calls::PriorCalls;
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::LoadError;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::Digest;
use manes_format::record::EndStatus;
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use manes_policy::cursor::{Divergence, ReplayCursor};
use manes_system::System;
use plan::{Mode, Plan};
use stand_ins::Opened;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;
use verdict::Run;

/// Errors that prevent a replay.
#[derive(Debug, Error)]
pub enum ReplayError {
    /// The ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// A body of the attempt's records is missing or malformed.
    #[error(transparent)]
    Missing(#[from] MissingRecord),
    /// The records lack something that the replay of a capability needs.
    #[error(transparent)]
    Incomplete(#[from] Incomplete),
    /// Only the code of agents is exported.
    #[error(
        "the records lack the component of {0}, as every export does; replay the flow where its ledger is, or add --current or --component FILE"
    )]
    Capability(String),
    /// A record to which the attempt refers is missing.
    #[error("the {0} of this attempt is not in the ledger")]
    Absent(&'static str),
    /// The component is not stored with the ledger.
    #[error("component {0} is not in this ledger's folder")]
    Component(Digest),
    /// The component cannot be used by this host.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The run has left the record where it has only had stand-ins for credentials.
    #[error(
        "the replay stops {place}, because it has only stand-ins for sealed credentials ({lacking}); replay the flow on a host of its ledger"
    )]
    Sealed { place: String, lacking: String },
    /// The credentials in the report cannot be hidden.
    #[error("its report cannot be shown without a credential: {0}")]
    Unshown(String),
    /// The attempt has not ended.
    #[error("this attempt has not ended yet")]
    Open,
    /// Its native program cannot run here.
    #[error("cannot run its program: {0}")]
    Program(String),
    /// The project cannot provide the current form of its agent.
    #[error("{0}")]
    Current(String),
}

/// Replays attempts of one ledger. Compiles each component once.
#[derive(Debug)]
pub struct Replayer {
    wasm: WasmEngine,
    providers: Arc<HostProviders>,
    system: System,
    compiled: HashMap<Digest, Arc<CompiledComponent>>,
    /// The component to run instead of the recorded one, for a what-if replay.
    replacement: Option<Arc<CompiledComponent>>,
    /// The number of the call before which each attempt stops.
    until: Option<u64>,
    /// What runs native programs too, with its manifest and its home folder.
    programs: Option<(Arc<dyn Processes>, Manifest, PathBuf)>,
    /// The project whose agents run instead of the recorded ones.
    current: Option<current::Project>,
    /// True if the lines of the guests go to the log of this process.
    logs: bool,
}

impl Replayer {
    /// Creates a replayer. With `instead`, it makes what-if replays with that component.
    ///
    /// # Errors
    /// The component cannot be used.
    pub fn new(
        wasm: WasmEngine,
        system: System,
        instead: Option<&[u8]>,
    ) -> Result<Self, LoadError> {
        let instead = instead
            .map(|bytes| deploy::load_agent(&wasm, bytes))
            .transpose()?;
        let providers = Arc::new(host_providers(&wasm));
        Ok(Self {
            wasm,
            providers,
            system,
            compiled: HashMap::new(),
            replacement: instead,
            until: None,
            programs: None,
            current: None,
            logs: false,
        })
    }

    /// Stops each attempt before its call with this number.
    #[must_use]
    pub fn until(self, call: Option<u64>) -> Self {
        Self {
            until: call,
            ..self
        }
    }

    /// Also runs each native program against its record, with the libraries and the folders of this manifest.
    #[must_use]
    pub fn with_programs(
        self,
        processes: Arc<dyn Processes>,
        manifest: Manifest,
        home: PathBuf,
    ) -> Self {
        Self {
            programs: Some((processes, manifest, home)),
            ..self
        }
    }

    /// Runs the agents of this project, with their components, settings and limits, instead of the recorded ones.
    #[must_use]
    pub fn with_current(self, manifest: Manifest) -> Self {
        Self {
            current: Some(current::Project::new(manifest)),
            ..self
        }
    }

    /// Decides whether the guests write to the log of this process.
    #[must_use]
    pub fn logging(self, logs: bool) -> Self {
        Self { logs, ..self }
    }

    fn native_host(&self, deployment: &Deployment) -> Result<Option<Arc<dyn ProgramHost>>, String> {
        let Some((processes, manifest, home)) = &self.programs else {
            return Ok(None);
        };
        let Deployment {
            name,
            component,
            grants,
            config,
            ..
        } = deployment;
        let machine = Machine {
            manifest,
            home: Some(home),
        };
        assembly::native_host(
            Some(&**processes),
            Agent {
                name,
                component,
                grants,
                config,
            },
            Some(machine),
            Purpose::Past,
        )
    }

    fn load(
        &mut self,
        records: &impl Records,
        digest: Digest,
    ) -> Result<Arc<CompiledComponent>, ReplayError> {
        if let Some(loaded) = self
            .replacement
            .as_ref()
            .or_else(|| self.compiled.get(&digest))
        {
            return Ok(loaded.clone());
        }
        let bytes = records
            .component(&digest)?
            .ok_or(ReplayError::Component(digest))?;
        let loaded = deploy::load_agent(&self.wasm, &bytes)?;
        self.compiled.insert(digest, loaded.clone());
        Ok(loaded)
    }

    /// Replays one attempt.
    ///
    /// # Errors
    /// The attempt cannot be replayed. A difference is part of the result, not an error.
    pub async fn replay(
        &mut self,
        records: &impl Records,
        recorded: &AttemptRecord,
    ) -> Result<ReplayReport, ReplayError> {
        self.replay_with_calls(records, recorded)
            .await
            .map(|(verdict, _)| verdict)
    }

    /// Replays one attempt, and also returns the calls that it made.
    ///
    /// # Errors
    /// Same errors as [`Replayer::replay`].
    pub async fn replay_with_calls(
        &mut self,
        records: &impl Records,
        recorded: &AttemptRecord,
    ) -> Result<(ReplayReport, Vec<ObservedCall>), ReplayError> {
        let opened = Box::new(Opened::new(recorded));
        let (mut plan, cursor) = self.prepare(records, &opened.recorded)?;
        plan.subject.credentials = opened.credentials.clone();
        plan.has_stand_ins = opened.has_stand_ins();
        let run = self.run(&plan, cursor).await;
        let (report, calls) = verdict::judge(&opened.recorded, &plan, run)?;
        Ok((opened.report(report)?, calls))
    }

    /// Decides what runs, and reads the calls that answer it.
    fn prepare(
        &mut self,
        records: &impl Records,
        recorded: &AttemptRecord,
    ) -> Result<(Plan, ReplayCursor), ReplayError> {
        let end = recorded.end.as_ref().ok_or(ReplayError::Open)?;
        let expected = recorded.status().ok_or(ReplayError::Open)?;
        let (event, mut body) = inputs(recorded)?;
        let loaded = match &mut self.current {
            Some(project) => project.adopt(&self.wasm, &mut body)?,
            None => self.load(records, body.component)?,
        };
        let mode = match (&self.current, &self.replacement) {
            (Some(_), _) => Mode::Current,
            (None, Some(_)) => Mode::Replaced,
            (None, None) => Mode::Audit,
        };
        // A resumed attempt has used its fuel in the engine of a later deployment.
        let later = recorded.later_deployments.iter();
        let later: Vec<_> = later.map(DeploymentBody::read).collect::<Result<_, _>>()?;
        let later = later.into_iter().flatten().map(|body| body.engine);
        let is_same_engine = later
            .chain([body.engine])
            .all(|engine| engine == loaded.engine);
        let grants = body.grants.clone();
        let leaf = recorded.start.envelope.deployment.unwrap_or_default();
        let mut deployment = Deployment::recorded(body, leaf, loaded, self.providers.clone());
        deployment.native = self
            .native_host(&deployment)
            .map_err(ReplayError::Program)?;
        if undoing::is_marked(&recorded.start) {
            deployment.limits = deployment.limits.for_undoing();
        }
        if !self.logs {
            deployment.limits.log_kib = 0;
        }
        let mut plan = Plan {
            subject: plan::subject(recorded, &event, &deployment),
            event,
            deployment,
            grants,
            mode,
            until: self.until,
            expected,
            recorded_fuel: end.envelope.fuel.unwrap_or_default(),
            is_same_engine,
            has_stand_ins: false,
            // A project may have raised its fuel, which a replay counts by itself.
            is_imposed: is_imposed(recorded, expected)
                && !(mode == Mode::Current && expected == EndStatus::OutOfFuel),
        };
        plan.limit_fuel();
        emitted_kept(recorded)?;
        let cursor = plan.cursor(recorded)?;
        Ok((plan, cursor))
    }

    /// Runs the component against its recorded calls.
    async fn run(&self, plan: &Plan, cursor: ReplayCursor) -> Run {
        let Plan {
            deployment,
            event,
            subject,
            ..
        } = plan;
        let attempt = u32::try_from(subject.attempt).unwrap_or(u32::MAX);
        let replaying = |cursor| Journal::replaying(subject.clone(), self.system.clone(), cursor);
        let trial =
            async |journal| drop(run_quietly(deployment.clone(), event, attempt, &journal).await);
        let cursor = Box::pin(readings::fit(cursor, replaying, trial)).await;
        let stop = plan.until.map(|call| Stop {
            call,
            counts_as_recorded: plan.mode == Mode::Current,
            asks_script: false,
        });
        let again = (stop.is_some() || plan.mode != Mode::Audit).then(|| cursor.clone());
        let observer = Arc::new(CallObserver::default());
        let journal = replaying(cursor)
            .with_observer(observer.clone())
            .until(stop);
        if self.logs {
            tracing::info!(target: "replay", agent = %subject.agent, "attempt {attempt} of activation {}", subject.activation.short());
        }
        let mut result =
            attempt::run(deployment, event, attempt, &journal, PriorCalls::default()).await;
        if let Some(cursor) = again
            && let Some(stop) = last_stop(&result, stop)
        {
            let journal = replaying(cursor).until(Some(stop));
            let asked = run_quietly(deployment.clone(), event, attempt, &journal).await;
            result.stack = asked.script_stack.unwrap_or(result.stack);
        }
        Run {
            result,
            journal,
            calls: observer.take(),
        }
    }
}

/// The stop at which a second run can ask a script for its stack, if `run` has ended at a call.
fn last_stop(run: &AttemptResult, stop: Option<Stop>) -> Option<Stop> {
    match run.ended.as_ref()? {
        AbortReason::Stopped => stop.map(|stop| Stop {
            asks_script: true,
            ..stop
        }),
        AbortReason::Diverged(divergence) if let Divergence::Extra { call, .. } = **divergence => {
            Some(Stop {
                call,
                counts_as_recorded: false,
                asks_script: true,
            })
        }
        _ => None,
    }
}

/// Runs an attempt without its log and its native program.
async fn run_quietly(
    mut deployment: Deployment,
    event: &Event,
    attempt: u32,
    journal: &Journal,
) -> AttemptResult {
    (deployment.limits.log_kib, deployment.native) = (0, None);
    Box::pin(attempt::run(
        &deployment,
        event,
        attempt,
        journal,
        PriorCalls::default(),
    ))
    .await
}

fn inputs(recorded: &AttemptRecord) -> Result<(Event, DeploymentBody), ReplayError> {
    let expired = |what, index| ReplayError::Missing(MissingRecord::Expired { what, index });
    let event_entry = recorded
        .event
        .as_ref()
        .ok_or(ReplayError::Absent("event"))?;
    let data = event_entry
        .body
        .as_deref()
        .ok_or_else(|| expired("data", event_entry.index))?;
    let event = Event::from_record(&event_entry.envelope, data)
        .ok_or(ReplayError::Absent("event's data"))?;
    let deployment = recorded
        .deployment
        .as_ref()
        .ok_or(ReplayError::Absent("deployment"))?;
    let bytes = deployment
        .body
        .as_deref()
        .ok_or_else(|| expired("deployment", deployment.index))?;
    let body = DeploymentBody::decode(bytes).ok_or(ReplayError::Absent("deployment's body"))?;
    Ok((
        unfinished::added_to(event, unfinished::in_start(&recorded.start)),
        body,
    ))
}

/// Checks that the bodies of the emitted events are stored, because the replay must compare them.
fn emitted_kept(recorded: &AttemptRecord) -> Result<(), MissingRecord> {
    match recorded.emitted.iter().find(|entry| entry.body.is_none()) {
        Some(entry) => Err(MissingRecord::Expired {
            what: "data of an emitted event",
            index: entry.index,
        }),
        None => Ok(()),
    }
}
