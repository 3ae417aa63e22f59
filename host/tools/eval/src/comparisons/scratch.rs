//! The host of one run. Its ledger is in memory, and begins with the memory and the event of the recorded turn.

use super::call::Call;
use super::memory::UsedValues;
use super::world::World;
use manes_engine::provider::HostProviders;
use manes_engine::providers::script::{OUTSIDE, StubScript};
use manes_engine::recorded::bodies::QuestionBody;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::LedgerId;
use manes_format::record::{AnswerStatus, Envelope, Record, RecordKind};
use manes_ledger::{EmbeddedLedger, Entry, Ledger};
use manes_runtime::host::{Host, HostError, SubmissionReceipt};
use manes_runtime::query::{self, FlowRecord};
use manes_system::{Clock, System};
use std::sync::Arc;

/// The entries of the memory that one append takes.
const ENTRIES_AT_ONCE: usize = 32;
pub(super) const PRINCIPAL: &str = "client/eval";

/// A clock that is behind another one by a fixed time.
#[derive(Debug)]
struct Behind(Arc<dyn Clock>, u64);

impl Clock for Behind {
    fn now_ns(&self) -> u64 {
        self.0.now_ns().saturating_sub(self.1)
    }

    fn monotonic_ns(&self) -> u64 {
        self.0.monotonic_ns()
    }
}

pub(super) struct Scratch {
    pub(super) host: Host,
    system: System,
    world: Arc<World>,
}

/// The body of a record with its credentials, as far as this machine has their key. The ledger of a run has another one.
fn opened(record: &Entry) -> Option<Vec<u8>> {
    let mut record = record.clone();
    record.open();
    record.body.map(Vec::from)
}

fn with_body(system: &System, envelope: Envelope, of: Option<&Entry>) -> Record {
    Record::new(
        envelope,
        of.and_then(|entry| Some((system.salt(), opened(entry)?))),
        true,
    )
}

impl Scratch {
    pub(super) async fn start(
        world: Arc<World>,
        (id, memory): (LedgerId, &[Entry]),
        wasm: &WasmEngine,
    ) -> Result<Self, HostError> {
        let (mut system, manifest) = (System::real(), &world.version.manifest);
        system.clock = Arc::new(Behind(
            system.clock.clone(),
            system.clock.now_ns().saturating_sub(world.turn.began.1),
        ));
        let ledger = EmbeddedLedger::scratch(id, system.clone())
            .map_err(|error| HostError::Other(error.to_string()))?;
        for entries in memory.chunks(ENTRIES_AT_ONCE) {
            let copy = |entry: &Entry| {
                with_body(
                    &system,
                    Envelope {
                        user: entry.envelope.user,
                        ..Envelope::new(entry.envelope.kind(), entry.envelope.time_ns)
                    },
                    Some(entry),
                )
            };
            ledger.append(entries.iter().map(copy).collect()).await?;
        }
        let mut env = world.turn.env.clone();
        let names = manifest
            .agent
            .values()
            .flat_map(|agent| &agent.env)
            .filter(|_| !world.version.is_old);
        let names = names.chain(
            manifest
                .capability
                .values()
                .flat_map(|capability| &capability.env),
        );
        env.extend(names.filter_map(|name| Some((name.clone(), std::env::var(name).ok()?))));
        let live = world.options.reads.then(|| OUTSIDE.to_owned());
        let services = &world.version.services;
        let prepared = services
            .prepared()
            .with_components(world.version.components.clone())
            .with_providers(Arc::new(HostProviders {
                past: Some(world.clone()),
                secrets: Default::default(),
                ..HostProviders::clone(&services.providers)
            }))
            .with_script(Arc::new(StubScript::new(
                Vec::new(),
                env,
                live.into_iter().collect(),
            )));
        let host = Box::pin(Host::start_prepared(
            Arc::new(ledger),
            wasm.clone(),
            system.clone(),
            manifest.clone(),
            prepared,
        ))
        .await?;
        Ok(Self {
            host,
            system,
            world,
        })
    }

    /// Runs the flow of an event to its end, or until it is stopped.
    pub(super) async fn run(self, root: &Entry) -> Result<(FlowRecord, UsedValues), HostError> {
        let flow = self.follow(root).await;
        let _may_have_ended = self
            .host
            .cancel_without_undoing(root.envelope.flow.unwrap_or_default(), PRINCIPAL)
            .await;
        self.host.stop().await.and(flow)
    }

    async fn follow(&self, root: &Entry) -> Result<(FlowRecord, UsedValues), HostError> {
        let Self { host, world, .. } = self;
        host.begin().await?;
        let event = with_body(&self.system, Envelope::clone(&root.envelope), Some(root));
        let receipt = SubmissionReceipt {
            key: root.envelope.event.unwrap_or_default(),
            flow: root.envelope.flow.unwrap_or_default(),
            index: host.ledger().append(vec![event]).await?.first,
            new: true,
        };
        tokio::select! {
            ended = host.flow_ended(&receipt) => ended?,
            answered = self.answer(&receipt) => answered?,
            _ = world.stopped.wait() => {}
            () = tokio::time::sleep(world.options.time_max) => drop(world.stop("it did not end within --timeout")),
        }
        let mut flow = query::gather(host.ledger(), receipt.flow)?;
        flow.open(&world.turn.credentials);
        Ok((flow, UsedValues::read(host.ledger(), receipt.flow)?))
    }

    /// Answers as people did then. A new question is reported, and gets a yes, so that the run shows what would follow.
    async fn answer(&self, receipt: &SubmissionReceipt) -> Result<(), HostError> {
        loop {
            self.host.flow_needs_answer(receipt).await?;
            let attempts = query::gather(self.host.ledger(), receipt.flow)?.attempts;
            for asked in attempts
                .into_iter()
                .filter_map(|attempt| Some(attempt.question?.asked))
            {
                let question = QuestionBody::decode(&asked.envelope, opened(&asked).as_deref())
                    .unwrap_or_default();
                let decision = self.world.decision(&asked, &Call::question(question));
                let envelope = Envelope {
                    cause: Some(asked.leaf),
                    flow: Some(receipt.flow),
                    event: asked.envelope.event,
                    agent: asked.envelope.agent.clone(),
                    activation: asked.envelope.activation,
                    principal: Some(PRINCIPAL.to_owned()),
                    status: decision
                        .as_ref()
                        .map_or(Some(AnswerStatus::Approved.number()), |answer| {
                            answer.envelope.status
                        }),
                    arguments: decision
                        .as_ref()
                        .and_then(|answer| answer.envelope.arguments),
                    ..Envelope::new(RecordKind::Answer, self.system.clock.now_ns())
                };
                self.host
                    .ledger()
                    .append(vec![with_body(&self.system, envelope, decision.as_ref())])
                    .await?;
            }
        }
    }
}
