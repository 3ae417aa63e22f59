//! Runs recorded turns again under another version of the project, without touching the world.
//!
//! A replay demands the recorded calls in their order, and a fork goes live after them. A comparison lies between the two. It uses the host
//! of a test case, with the real router and call path, and the recorded calls take the place of the stubs.
//!
//! | module | job |
//! |---|---|
//! | `runner`, `judge` | run one turn, and let an agent choose between its two answers |
//! | `recorded`, `memory`, `version` | read a turn, the memory of its moment, and the project that runs it |
//! | `call`, `tape` | describe calls, and pair new ones with recorded ones |
//! | `tools` | compare today's tools with those of the turn |
//! | `world`, `purse`, `races` | answer each call from the record, make it within the budget, or stop the run |
//! | `workspaces` | run new commands on the files of their moment |
//! | `scratch`, `services` | the host of one run |

mod call;
mod judge;
mod memory;
mod purse;
mod races;
mod recorded;
mod runner;
mod scratch;
mod services;
mod tape;
mod tools;
mod version;
mod workspaces;
mod world;

pub use judge::check_judge;

use crate::HostParts;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use manes_api::{ComparedTurn, FlowSummary, TurnVerdict};
use manes_engine::credentials::Credentials;
use manes_format::ids::FlowId;
use manes_ledger::LedgerReader;
use manes_policy::likeness::Likeness;
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_runtime::turns::Turn;
use memory::UsedValues;
use purse::Purse;
use recorded::RecordedTurn;
use runner::TurnRunner;
use services::Services;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use version::Version;
use world::Options;

/// The number of turns that run at the same time.
const TURNS_AT_ONCE: usize = 8;

/// What the user wants to compare with the record, and how.
#[derive(Debug)]
pub struct Plan<'a> {
    /// The manifest without `--set` and `--against`. The judge always comes from it.
    pub files: &'a Manifest,
    /// The manifest that runs the turns, if it is another one.
    pub changed: Option<&'a Manifest>,
    /// The topic of the agent that chooses between two answers.
    pub judge: Option<&'a str>,
    /// True if the old version runs again too.
    pub again: bool,
    /// True if a read without a record is made.
    pub reads: bool,
    pub likeness: Likeness,
    /// The most that all runs may cost, in millionths of a US dollar.
    pub budget: Option<u64>,
    /// The time limit of one run.
    pub time_max: Duration,
}

/// A plan whose components are loaded.
pub struct Comparison<'a> {
    reader: &'a LedgerReader,
    runner: TurnRunner<'a, LedgerReader>,
    options: Arc<Options>,
    files: &'a Manifest,
    new: Arc<Version>,
    judge: Option<(&'a str, Arc<Version>)>,
    again: bool,
    /// See [`runner::TurnRun::has_other_servers`].
    has_other_servers: AtomicBool,
}

/// The result of a comparison.
#[derive(Debug)]
pub struct Findings {
    /// The turns in the order of the ledger.
    pub turns: Vec<ComparedTurn>,
    /// The number of turns whose records allow no new run.
    pub unusable: usize,
    /// Why the old version did not reach the end of a turn.
    pub again_stopped: BTreeMap<FlowId, String>,
    /// The code that has changed, and for which the records stood in.
    pub untried: BTreeSet<String>,
    /// The cost of all runs, in millionths of a US dollar.
    pub spent: u64,
    /// The requests that models have really got.
    pub requests: u64,
}

struct Tried {
    turn: ComparedTurn,
    /// False if its record allows no new run.
    has_run: bool,
    /// Why the old version did not reach its end.
    again_stopped: Option<String>,
    used: UsedValues,
}

impl<'a> Comparison<'a> {
    /// # Errors
    /// The ledger cannot be read, or a component cannot be used.
    pub fn new(reader: &'a LedgerReader, parts: HostParts, plan: Plan<'a>) -> anyhow::Result<Self> {
        let options = Arc::new(Options {
            reads: plan.reads,
            likeness: plan.likeness,
            purse: Purse::new(plan.budget),
            time_max: plan.time_max,
        });
        let services = Services {
            providers: parts.providers,
            supplied: parts.services.all(),
        };
        let runner = TurnRunner::new(reader, parts.wasm, services, options.clone())?;
        let new = runner.version(plan.changed.unwrap_or(plan.files))?;
        let judge = match plan.judge {
            Some(topic) if plan.changed.is_some() => Some((topic, runner.version(plan.files)?)),
            Some(topic) => Some((topic, new.clone())),
            None => None,
        };
        Ok(Self {
            reader,
            runner,
            options,
            files: plan.files,
            new,
            judge,
            again: plan.again,
            has_other_servers: AtomicBool::new(false),
        })
    }

    /// Runs the turns. After each of them, `on_turn` gets the money that was spent so far.
    ///
    /// # Errors
    /// The ledger cannot be read, or no host can start. Once a model has got a request, such an error stops only its turn.
    pub async fn run(
        &self,
        flows: &[FlowSummary],
        on_turn: impl Fn(u64),
    ) -> anyhow::Result<Findings> {
        let mut untried = self
            .runner
            .untried(&self.new, flows.iter().map(|flow| flow.record))?;
        let compare = async |flow, earlier: &UsedValues| {
            anyhow::Ok(match self.compare(flow, earlier).await {
                // The results that were paid for must not get lost.
                Err(error) if self.options.purse.spent().requests > 0 => Tried {
                    turn: ComparedTurn {
                        flow,
                        stopped: Some(format!("{error:#}")),
                        ..ComparedTurn::default()
                    },
                    has_run: true,
                    again_stopped: None,
                    used: UsedValues::default(),
                },
                tried => tried?,
            })
        };
        let running = stream::iter(flows).map(|flow| async {
            let tried = compare(flow.flow, &UsedValues::default()).await?;
            anyhow::Ok((flow.record, tried))
        });
        let running = running
            .buffer_unordered(TURNS_AT_ONCE)
            .inspect_ok(|_| on_turn(self.options.purse.spent().money));
        let mut tried: Vec<(u64, Tried)> = running.try_collect().await?;
        tried.sort_by_key(|(position, _)| *position);
        // The turns ran side by side. One that has used the same value of `once` as an earlier one runs again, and finds it used.
        let mut used = UsedValues::default();
        for (_, tried) in &mut tried {
            if tried.used.overlap(&used) {
                *tried = compare(tried.turn.flow, &used).await?;
            }
            used.append(&mut tried.used);
        }
        if self.has_other_servers.load(Ordering::Relaxed) {
            untried.insert("the definition of a tool server".to_owned());
        }

        let (mut turns, mut unusable, mut again_stopped) = (Vec::new(), 0, BTreeMap::new());
        for (_, tried) in tried {
            unusable += usize::from(!tried.has_run);
            again_stopped.extend(tried.again_stopped.map(|why| (tried.turn.flow, why)));
            turns.push(tried.turn);
        }
        let spent = self.options.purse.spent();
        Ok(Findings {
            turns,
            unusable,
            again_stopped,
            untried,
            spent: spent.money,
            requests: spent.requests,
        })
    }

    async fn compare(&self, flow: FlowId, earlier: &UsedValues) -> anyhow::Result<Tried> {
        let record = query::gather(self.reader, flow)?;
        let root = record.events.first().and_then(Turn::of);
        let mut turn = ComparedTurn {
            flow,
            message: Credentials::default()
                .shown(&root.as_ref().map(Turn::text).unwrap_or_default())
                .into_owned(),
            ..ComparedTurn::default()
        };
        let recorded = match self.runner.turn(record) {
            Ok(recorded) => recorded,
            Err(why) => {
                return Ok(Tried {
                    turn: ComparedTurn {
                        stopped: Some(why),
                        ..turn
                    },
                    has_run: false,
                    again_stopped: None,
                    used: UsedValues::default(),
                });
            }
        };
        let run = self.runner.run(&self.new, &recorded, earlier).await?;
        self.has_other_servers
            .fetch_or(run.has_other_servers, Ordering::Relaxed);
        turn.before = recorded.outcome();
        turn.verdict = run.verdict(&turn.before);
        (turn.after, turn.actions, turn.stopped) = (run.outcome, run.actions, run.stopped);
        let again = match self.again {
            true => Some(self.again(&recorded, &turn).await),
            false => None,
        };
        let mut turn = recorded.credentials.conceal(turn)?;
        // After another action, the answer rests on a result that was recorded for other arguments.
        if let (TurnVerdict::Answered, Some((topic, version)), Some(root)) =
            (turn.verdict, &self.judge, &root)
        {
            let question = judge::question(self.reader, root, &turn)?;
            (turn.judged, turn.reason) =
                judge::verdict(flow, self.runner.ask(version, topic, question).await?);
        }
        let mut again_stopped = None;
        if let Some(again) = again {
            turn.again = Some(again.clone().unwrap_or(TurnVerdict::Unjudged));
            again_stopped = again.err();
        }
        Ok(Tried {
            turn,
            has_run: true,
            again_stopped,
            used: run.used,
        })
    }

    async fn again(
        &self,
        recorded: &Arc<RecordedTurn>,
        turn: &ComparedTurn,
    ) -> Result<TurnVerdict, String> {
        let old = self.runner.version_of(recorded, self.files)?;
        let run = self
            .runner
            .run(&old, recorded, &UsedValues::default())
            .await
            .map_err(|error| error.to_string())?;
        match run.verdict(&turn.before) {
            TurnVerdict::Unjudged => Err(run.stopped.unwrap_or_default()),
            verdict => Ok(verdict),
        }
    }
}
