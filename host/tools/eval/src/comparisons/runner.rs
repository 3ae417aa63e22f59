//! Runs one recorded turn under one version of the project.

use super::memory::{MemoryHistory, UsedValues};
use super::recorded::{self, RecordedTurn};
use super::scratch::{self, Scratch};
use super::services::Services;
use super::version::{Components, Version};
use super::world::{Options, World};
use super::{races, workspaces};
use manes_api::{ActionChange, ComparedAction, TurnOutcome, TurnVerdict};
use manes_engine::content::event::{Event, EventContent};
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::{Digest, EventKey};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_runtime::activation::once;
use manes_runtime::host::HostError;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::FlowRecord;
use manes_runtime::turns::Turn;
use manes_system::System;
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use tokio::sync::SetOnce;

/// Runs the turns of one ledger.
#[derive(Debug)]
pub(super) struct TurnRunner<'a, R> {
    records: &'a R,
    components: Components,
    options: Arc<Options>,
    memory: MemoryHistory,
    /// The position, the name and the leaf hash of each deployment record.
    deployments: Vec<(u64, String, Digest)>,
    old: Mutex<HashMap<u64, Result<Arc<Version>, String>>>,
}

/// The result of one run.
#[derive(Debug)]
pub(super) struct TurnRun {
    pub(super) outcome: TurnOutcome,
    pub(super) actions: Vec<ComparedAction>,
    /// Why it did not reach its end.
    pub(super) stopped: Option<String>,
    /// True if the record has answered calls although a web API, an MCP server or a folder of documents has changed.
    pub(super) has_other_servers: bool,
    pub(super) used: UsedValues,
}

impl TurnRun {
    #[must_use]
    pub(super) fn verdict(&self, before: &TurnOutcome) -> TurnVerdict {
        let after = &self.outcome;
        if self
            .actions
            .iter()
            .any(|action| !matches!(action.change, ActionChange::Same | ActionChange::Unreached))
        {
            TurnVerdict::Acted
        } else if self.stopped.is_some() {
            TurnVerdict::Unjudged
        } else if (&before.answer, before.error.is_some()) == (&after.answer, after.error.is_some())
        {
            TurnVerdict::Same
        } else {
            TurnVerdict::Answered
        }
    }
}

impl<'a, R: Records> TurnRunner<'a, R> {
    /// # Errors
    /// The ledger cannot be read.
    pub(super) fn new(
        records: &'a R,
        wasm: WasmEngine,
        services: Services,
        options: Arc<Options>,
    ) -> Result<Self, LedgerError> {
        let mut deployments = Vec::new();
        records.each_at(&records.positions(&RecordQuery::Deployments)?, |entry| {
            let name = entry.envelope.agent.clone().unwrap_or_default();
            deployments.push((entry.index, name, entry.leaf));
        })?;
        Ok(Self {
            memory: MemoryHistory::read(records)?,
            deployments,
            components: Components {
                wasm,
                services,
                known: Mutex::default(),
            },
            old: Mutex::default(),
            records,
            options,
        })
    }

    /// # Errors
    /// A component of the manifest cannot be used.
    pub(super) fn version(&self, manifest: &Manifest) -> anyhow::Result<Arc<Version>> {
        Version::of_files(&self.components, manifest)
    }

    /// The position after the last deployment before `position`.
    fn deployed_at(&self, position: u64) -> u64 {
        self.deployments
            .iter()
            .rfind(|(deployed, ..)| *deployed < position)
            .map_or(0, |(deployed, ..)| deployed + 1)
    }

    /// The version that has run a turn.
    ///
    /// # Errors
    /// The ledger or this machine lacks a part of it.
    pub(super) fn version_of(
        &self,
        turn: &RecordedTurn,
        files: &Manifest,
    ) -> Result<Arc<Version>, String> {
        let (position, mut old) = (self.deployed_at(turn.began.0), self.old.lock());
        old.entry(position)
            .or_insert_with(|| Version::recorded(&self.components, self.records, position, files))
            .clone()
    }

    /// The code that has changed since the turns at these positions, and for which their records stand in.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub(super) fn untried(
        &self,
        version: &Version,
        turns: impl Iterator<Item = u64>,
    ) -> Result<BTreeSet<String>, LedgerError> {
        let mut untried = BTreeSet::new();
        for position in turns
            .map(|position| self.deployed_at(position))
            .collect::<BTreeSet<_>>()
        {
            untried.extend(version.untried(&self.components, self.records, position)?);
        }
        Ok(untried)
    }

    /// # Errors
    /// The reason why the flow cannot run again.
    pub(super) fn turn(&self, flow: FlowRecord) -> Result<Arc<RecordedTurn>, String> {
        let delay = |event: &Entry| {
            event
                .envelope
                .not_before_ns
                .unwrap_or(0)
                .saturating_sub(event.envelope.time_ns)
        };
        if flow
            .events
            .iter()
            .any(|event| u128::from(delay(event)) > self.options.time_max.as_nanos())
        {
            return Err("it delays an event for longer than --timeout".to_owned());
        }
        RecordedTurn::read(self.records, &self.components, flow).map(Arc::new)
    }

    /// Runs a turn as if earlier turns had used the values `earlier`.
    ///
    /// # Errors
    /// No host can start with this version.
    pub(super) async fn run(
        &self,
        version: &Arc<Version>,
        turn: &Arc<RecordedTurn>,
        earlier: &UsedValues,
    ) -> Result<TurnRun, HostError> {
        let root = turn.flow.events.first().ok_or(HostError::Stopped)?;
        let moment = self.memory.before(
            turn.began.0,
            // Another flow may have taken a value while this one ran.
            turn.last_denial().unwrap_or(turn.began.0),
            &Turn::of(root)
                .map(|root| root.event.audience())
                .unwrap_or_default(),
        );
        let mut memory = Vec::new();
        self.records
            .each_at(&moment.records, |entry| memory.push(entry))?;
        memory.retain(|entry| once::taker(entry) != root.envelope.flow);
        // Where the real ledger knows a value, it decides: an operator may have freed it.
        let is_new = |key: &str| !self.memory.knows(key, turn.began.0);
        memory.extend(
            earlier
                .0
                .iter()
                .filter(|(key, _)| is_new(key))
                .map(|(_, entry)| entry.clone()),
        );
        let deployments = self
            .deployments
            .iter()
            .filter(|(position, ..)| *position < turn.began.0);
        let (workspaces, wishes) = workspaces::Workspaces::new();
        let world = Arc::new(World {
            deployments: deployments
                .map(|(_, name, leaf)| (name.clone(), *leaf))
                .collect(),
            turn: turn.clone(),
            version: version.clone(),
            options: self.options.clone(),
            lost: moment.lost,
            stopped: SetOnce::new(),
            workspaces,
            races: races::Races::default(),
            state: Mutex::default(),
        });
        let scratch = Scratch::start(
            world.clone(),
            (self.records.id(), &memory),
            &self.components.wasm,
        )
        .await?;
        let ledger = scratch.host.ledger().clone();
        let (flow, mut used) = tokio::select! {
            ended = Box::pin(scratch.run(root)) => ended?,
            never = Box::pin(workspaces::supply(wishes, self.records, turn, &*ledger)) => match never {},
        };
        used.0.retain(|key, _| is_new(key));
        let (stopped, model_ms) = (world.stopped.get().cloned(), world.state().model_ms);
        let actions = world.actions(&recorded::published(&flow));
        let mut outcome = recorded::outcome(flow, model_ms);
        outcome.error.take_if(|_| stopped.is_some());
        let has_other_servers = world.state().has_other_servers;
        Ok(TurnRun {
            used,
            has_other_servers,
            outcome,
            actions,
            stopped,
        })
    }

    /// Runs a new event under the same protection and budget, for example the question to a judge.
    ///
    /// # Errors
    /// No host can start with this version.
    pub(super) async fn ask(
        &self,
        version: &Arc<Version>,
        topic: &str,
        json: String,
    ) -> Result<TurnRun, HostError> {
        let (key, time_ns) = (
            EventKey(Digest::of(json.as_bytes()).0),
            System::real().clock.now_ns(),
        );
        let event = Event {
            key,
            flow: key.flow(),
            topic: topic.to_owned(),
            source: scratch::PRINCIPAL.to_owned(),
            cause: None,
            hops: 0,
            time_ns,
            not_before_ns: None,
            content: EventContent::json(json),
            task: None,
            user: None,
            thread: None,
            original: None,
        };
        let mut turn = RecordedTurn {
            began: (0, time_ns),
            ..RecordedTurn::default()
        };
        turn.flow.events.push(Entry {
            index: 0,
            envelope: Arc::new(event.envelope(None)),
            leaf: Digest::default(),
            body: Some(event.body().into()),
            hidden: None,
        });
        self.run(version, &Arc::new(turn), &UsedValues::default())
            .await
    }
}
