//! `manes eval` on recorded turns: runs the current files on each of them, and compares that with what happened.

mod judge;
mod report;

use super::flows;
use super::test::eval::changed;
use crate::args::{EvalArgs, Global};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use manes_api::{ComparedTurn, ComparisonView, FlowSummary, TurnVerdict};
use manes_engine::content::time::rfc3339;
use manes_format::ids::{FlowId, hex};
use manes_ledger::LedgerReader;
use manes_policy::budget::dollars;
use manes_policy::likeness::Likeness;
use manes_runtime::manifest::Manifest;
use manes_runtime::rerun::{Options, Purse, RecordedTurn, Rerunner, Services, UsedValues, Version};
use manes_runtime::turns::Turn;
use manes_runtime::{comparisons, query};
use manes_system::System;
use report::{Report, Tried};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The number of turns that run at the same time.
const TURNS_AT_ONCE: usize = 8;

struct Trial<'a> {
    args: &'a EvalArgs,
    reader: &'a LedgerReader,
    runner: Rerunner<'a, LedgerReader>,
    /// The manifest without `--set` and `--against`.
    files: &'a Manifest,
    new: Arc<Version>,
    judge: Option<(&'a str, Arc<Version>)>,
    /// See [`manes_runtime::rerun::Rerun::has_other_servers`].
    has_other_servers: AtomicBool,
}

pub(crate) async fn eval(global: &Global, args: &EvalArgs) -> anyhow::Result<CommandExit> {
    let (system, traffic) = (System::real(), &args.traffic);
    let time = rfc3339(system.clock.now_ns());
    let files = context::manifest(global)?;
    let changed = changed(&files, args)?;
    args.judge
        .iter()
        .try_for_each(|judge| judge::check(&files, judge))?;
    let flows = chosen(global, args).await?;
    for manifest in [&files].into_iter().chain(&changed) {
        build::refresh(manifest).await?;
    }
    let options = Arc::new(Options {
        reads: traffic.reads,
        likeness: Likeness {
            free: traffic.free.clone(),
            exact: traffic.exact.clone(),
        },
        purse: Purse::new(traffic.budget),
        time_max: Duration::from_secs(args.timeout),
    });
    let reader = context::reader(global)?;
    let trial = Trial::new(args, &reader, (&files, changed.as_ref()), options.clone())?;
    let mut untried = trial
        .runner
        .untried(&trial.new, flows.iter().map(|flow| flow.record))?;

    let progress = Progress::with_parts("running the turns", flows.len());
    let compare = async |flow, earlier: &UsedValues| {
        anyhow::Ok(match trial.compare(flow, earlier).await {
            // The results that were paid for must not get lost.
            Err(error) if options.purse.spent().requests > 0 => Tried {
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
    let running = stream::iter(&flows).map(|flow| async {
        let tried = compare(flow.flow, &UsedValues::default()).await?;
        anyhow::Ok((flow.record, tried))
    });
    let running = running.buffer_unordered(TURNS_AT_ONCE).inspect_ok(|_| {
        progress.set_message(format!(
            "running the turns, {} spent",
            dollars(options.purse.spent().money)
        ));
        progress.step();
    });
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
    drop(progress);
    if trial.has_other_servers.load(Ordering::Relaxed) {
        untried.insert("the definition of a tool server".to_owned());
    }

    let view = ComparisonView {
        id: hex(&system.salt()[..8]),
        time,
        about: about(args),
        spent: options.purse.spent().money,
        untried: untried.into_iter().collect(),
        turns: Vec::new(),
    };
    let report = Report::new(
        view,
        tried.into_iter().map(|(_, tried)| tried),
        options.purse.spent().requests,
    );
    match global.json {
        true => print_line!("{}", serde_json::to_string(&report)?),
        false => report.print(),
    }
    // Only a new reader knows what was erased during the run.
    let reader = crate::context::reader(global);
    match reader.and_then(|reader| Ok(comparisons::store(&reader, &report.view)?)) {
        Ok(()) if global.json => {}
        Ok(()) => print_note!("the dashboard shows each turn side by side, under Comparisons"),
        Err(error) => print_note!("the dashboard cannot show this comparison: {error}"),
    }
    if traffic.budget.is_some() && report.requests > 0 && report.view.spent == 0 {
        print_note!(
            "--budget does not limit a model without a `price` and a key, which counts as free"
        );
    }
    let recorded: Vec<String> = report
        .view
        .turns
        .iter()
        .flat_map(|turn| &turn.actions)
        .filter_map(|action| Some(action.before.as_ref()?.to_string()))
        .collect();
    for field in traffic.exact.iter().filter(|field| {
        !recorded
            .iter()
            .any(|text| field.split('.').all(|name| text.contains(name)))
    }) {
        print_note!("--exact {field}: no recorded action has such a field");
    }
    Ok(report.exit(traffic.tolerate.unwrap_or(0)))
}

/// The turns in the order of their ids, which is random. So those that a budget reaches are a fair sample too.
async fn chosen(global: &Global, args: &EvalArgs) -> anyhow::Result<Vec<FlowSummary>> {
    let traffic = &args.traffic;
    if !args.cases.is_empty() || args.repeat != 1 {
        return Err(usage(
            "the options for recorded turns do not go with case files or --repeat; see `manes eval --help`",
        ));
    }
    if traffic.flows == Default::default() && traffic.sample.is_none() {
        return Err(usage(
            "choose the recorded turns, as in --since 7d or --sample 200",
        ));
    }
    let mut flows = flows::selected(global, &traffic.flows).await?;
    flows.retain(|flow| flow.forked_from.is_none());
    flows.sort_by_key(|flow| flow.flow);
    flows.truncate(traffic.sample.map_or(usize::MAX, |sample| sample as usize));
    match flows.is_empty() {
        true => Err(usage(
            "no recorded turn matches; `manes flows` lists them, and takes the same filters",
        )),
        false => Ok(flows),
    }
}

fn about(args: &EvalArgs) -> String {
    let project = args.against.as_ref().map_or_else(
        || "the project as it is now".to_owned(),
        |file| file.display().to_string(),
    );
    let keys: Vec<&str> = args
        .set
        .iter()
        .filter_map(|set| set.split('=').next())
        .map(str::trim)
        .collect();
    match keys.is_empty() {
        true => format!("{project} against what ran"),
        false => format!(
            "{project}, with another {}, against what ran",
            keys.join(" and ")
        ),
    }
}

impl<'a> Trial<'a> {
    fn new(
        args: &'a EvalArgs,
        reader: &'a LedgerReader,
        (files, changed): (&'a Manifest, Option<&Manifest>),
        options: Arc<Options>,
    ) -> anyhow::Result<Self> {
        let _loading = Progress::with_note("loading components; new ones are compiled once");
        let (wasm, all) = (context::wasm()?, context::services());
        let services = Services {
            providers: context::providers(&wasm),
            native: vec![
                all.models.clone(),
                all.mcp.clone(),
                all.apis.clone(),
                all.documents.clone(),
                Arc::new(manes_skills::SkillsFactory),
            ],
            embedders: Arc::new(manes_llm::EmbedderFactory),
        };
        let runner = Rerunner::new(reader, wasm, services, options)?;
        let version = |manifest| {
            runner
                .version(manifest)
                .map_err(|error| context::with_manifest_line(manifest, error))
        };
        let new = version(changed.unwrap_or(files))?;
        let judge = match args.judge.as_deref() {
            Some(topic) => Some((
                topic,
                if changed.is_some() {
                    version(files)?
                } else {
                    new.clone()
                },
            )),
            None => None,
        };
        Ok(Self {
            args,
            reader,
            runner,
            files,
            new,
            judge,
            has_other_servers: AtomicBool::new(false),
        })
    }

    async fn compare(&self, flow: FlowId, earlier: &UsedValues) -> anyhow::Result<Tried> {
        let record = query::gather(self.reader, flow)?;
        let root = record.events.first().and_then(Turn::of);
        let mut turn = ComparedTurn {
            flow,
            message: root.as_ref().map(Turn::text).unwrap_or_default(),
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
        // After another action, the answer rests on a result that was recorded for other arguments.
        if let (TurnVerdict::Answered, Some((topic, version)), Some(root)) =
            (turn.verdict, &self.judge, &root)
        {
            let question = judge::question(self.reader, root, &turn)?;
            (turn.judged, turn.reason) =
                judge::verdict(flow, self.runner.ask(version, topic, question).await?);
        }
        let mut again_stopped = None;
        if self.args.traffic.again {
            let again = self.again(&recorded, &turn).await;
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
