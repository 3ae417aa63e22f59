//! `manes eval`: runs test cases with real models, and scores the results. With a change of the manifest, it compares
//! the versions before and after the change.

use super::case::{ExpectedEvent, TestCase, json as json_of};
use super::play::{CaseEvaluation, CaseRunner};
use super::score::{CaseScore, Comparison, by_expectation};
use super::transcript::CaseOutcome;
use super::{found, lasting};
use crate::args::{EvalArgs, Global};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::render::{self, Style};
use crate::{build, context};
use futures_util::{StreamExt as _, stream};
use manes_engine::content::event::HISTORY;
use manes_policy::budget::dollars;
use manes_policy::topic::Topic;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::{self, FlowView};
use serde::Serialize;
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::time::Duration;

/// Number of cases that run at the same time.
const CASES_AT_ONCE: usize = 4;

/// The scores of one case.
#[derive(Debug, Serialize)]
struct EvaluatedCase {
    case: PathBuf,
    about: String,
    /// The scores of the manifest.
    before: CaseScore,
    /// The scores of the changed manifest.
    after: Option<CaseScore>,
}

/// The versions of the manifest, and how their results are scored.
struct Evaluator {
    before: CaseRunner,
    after: Option<CaseRunner>,
    /// The topic of the agent that scores the results. Without it, the expectations of a case decide.
    judge: Option<String>,
    repeat: u32,
    time_max: Duration,
}

/// Runs the cases, and prints their scores.
pub(crate) async fn eval(global: &Global, args: &EvalArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let changed = changed(&manifest, args)?;
    let paths = found(&manifest, &args.cases)?;
    let cases: Vec<TestCase> = paths
        .iter()
        .map(|path| TestCase::read(path))
        .collect::<Result<_, _>>()?;
    match &args.judge {
        Some(judge) => check_judge(&manifest, judge)?,
        None => check_expectations(&cases)?,
    }
    build::refresh(&manifest).await?;
    if let Some(changed) = &changed {
        build::refresh(changed).await?;
    }
    let wasm = context::wasm()?;
    let runner = |manifest| CaseRunner {
        manifest,
        providers: context::providers(&wasm),
        wasm: wasm.clone(),
    };
    let evaluator = Evaluator {
        before: runner(manifest),
        after: changed.map(runner),
        judge: args.judge.clone(),
        repeat: args.repeat,
        time_max: Duration::from_secs(args.timeout),
    };
    let progress = Progress::with_parts("running the cases", cases.len());
    let mut running = stream::iter(&cases)
        .map(|case| evaluator.evaluate(case))
        .buffered(CASES_AT_ONCE);
    let mut evaluated = Vec::new();
    while let Some(case) = running.next().await {
        evaluated.push(case?);
        progress.step();
    }
    drop(progress);
    Ok(print(global, &evaluated))
}

/// The manifest with the changes of `--set` and `--against`. `None` without such an option.
pub(crate) fn changed(manifest: &Manifest, args: &EvalArgs) -> anyhow::Result<Option<Manifest>> {
    let other = args.against.as_deref().map(Manifest::read).transpose();
    let other = other.map_err(|error| usage(error.to_string()))?;
    if args.set.is_empty() {
        return Ok(other);
    }
    let base = other.as_ref().unwrap_or(manifest);
    let mut table: toml::Table = toml::from_str(base.text())?;
    for set in &args.set {
        let change = toml::from_str(set).map_err(|error: toml::de::Error| {
            usage(format!(
                "--set {set} is not TOML: {}; a text needs quotes, as in --set 'role.writer.prompt = \"Write one \
                 sentence.\"'",
                error.message()
            ))
        })?;
        put(&mut table, change, &mut Vec::new())?;
    }
    let changed = base.with_text(&toml::to_string(&table)?);
    Ok(Some(changed.map_err(|error| usage(error.to_string()))?))
}

/// Puts the values of `change` into `table`, which is the section `path`.
fn put(table: &mut toml::Table, change: toml::Table, path: &mut Vec<String>) -> anyhow::Result<()> {
    for (key, value) in change {
        path.push(key.clone());
        match (table.get_mut(&key), value) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => put(old, new, path)?,
            // Otherwise, a typing error in a name would add an agent.
            (None, toml::Value::Table(_)) if path.len() <= 2 => {
                return Err(usage(format!(
                    "--set: the manifest has no section [{}]",
                    path.join(".")
                )));
            }
            (_, value) => {
                table.insert(key, value);
            }
        }
        path.pop();
    }
    Ok(())
}

pub(crate) fn check_judge(manifest: &Manifest, judge: &str) -> anyhow::Result<()> {
    let topic: Topic = judge
        .parse()
        .map_err(|error| usage(format!("--judge: {error}")))?;
    let mut patterns = manifest.agent.values().flat_map(|agent| &agent.subscribe);
    if patterns.any(|pattern| pattern.matches(&topic)) {
        return Ok(());
    }
    Err(usage(format!(
        "--judge: no agent subscribes to {judge}; add for example a role [role.{judge}] with answer = {{ score = \
         \"number\", why = \"text\" }}"
    )))
}

fn check_expectations(cases: &[TestCase]) -> anyhow::Result<()> {
    let is_empty = |case: &&TestCase| case.expect.is_empty() && case.fail.is_empty();
    match cases.iter().find(is_empty) {
        None => Ok(()),
        Some(case) => Err(usage(format!(
            "{} has no [[expect]], so its results have no score; add one, or let an agent score the results with --judge \
             TOPIC",
            case.path.display()
        ))),
    }
}

impl Evaluator {
    async fn evaluate(&self, case: &TestCase) -> anyhow::Result<EvaluatedCase> {
        let (mut before, mut after) = (Vec::new(), Vec::new());
        for _ in 0..self.repeat {
            before.push(self.score(&self.before, case).await?);
            if let Some(version) = &self.after {
                after.push(self.score(version, case).await?);
            }
        }
        Ok(EvaluatedCase {
            case: case.path.clone(),
            about: case.about.clone(),
            before: CaseScore::mean(&before),
            after: self.after.as_ref().map(|_| CaseScore::mean(&after)),
        })
    }

    /// Runs the case once.
    async fn score(&self, version: &CaseRunner, case: &TestCase) -> anyhow::Result<CaseScore> {
        let run = version.evaluate(case, self.time_max).await?;
        let outcome = CaseOutcome::of(&run.flows);
        let views = views_of(&run);
        let mut notes: Vec<String> = run.unfinished.map(str::to_owned).into_iter().collect();
        let failures = outcome.failures.iter().map(|failure| {
            format!(
                "{} failed, {}: {}",
                failure.agent, failure.status, failure.message
            )
        });
        let is_bad = |answer: String| {
            case.avoid
                .iter()
                .any(|bad| !answer.is_empty() && bad.answer == answer)
        };
        let (score, why) = match &self.judge {
            _ if !run.other_actions.is_empty() => (0.0, run.other_actions.clone()),
            None if run.flows.last().map(lasting::answer).is_some_and(is_bad) => (
                0.0,
                vec!["it repeats the answer that was rated as bad".to_owned()],
            ),
            None => by_expectation(case, &outcome),
            Some(judge) if results(&views).is_empty() => (0.0, vec!["no result".to_owned()]),
            Some(judge) => self.judge(judge, case, &views).await?,
        };
        notes.extend(why);
        notes.extend(run.reworded);
        if self.judge.is_none() && !case.avoid.is_empty() && score > 0.0 {
            notes.push(
                "only --judge can tell whether this answer is better than the bad one".to_owned(),
            );
        }
        if score < 1.0 {
            notes.extend(failures);
        }
        Ok(CaseScore {
            score,
            cost: views.iter().map(|view| view.cost).sum(),
            notes,
        })
    }

    /// Lets an agent score the results. It does not see from which version they come.
    async fn judge(
        &self,
        judge: &str,
        case: &TestCase,
        views: &[FlowView],
    ) -> anyhow::Result<(f64, Vec<String>)> {
        let events = case
            .event
            .iter()
            .filter_map(|event| event.data.as_ref())
            .map(json_of);
        let expected = case
            .expect
            .iter()
            .filter_map(ExpectedEvent::example)
            .map(json_of)
            .collect::<Vec<_>>();
        let mut question = json!({
            "event": one_or_all(events.collect()),
            "result": one_or_all(results(views)),
        });
        if let Some(fields) = question.as_object_mut() {
            if !expected.is_empty() || (!case.expect.is_empty() && case.avoid.is_empty()) {
                fields.insert("expected".to_owned(), one_or_all(expected));
            }
            fields.extend(history(case).map(|history| ("history".to_owned(), history)));
            if !case.avoid.is_empty() {
                fields.insert("avoid".to_owned(), json!(case.avoid));
            }
        }
        let question = TestCase::of_event(judge, question.to_string());
        let run = self.before.evaluate(&question, self.time_max).await?;
        let answer = results(&views_of(&run)).into_iter().next();
        let score = answer.as_ref().and_then(|answer| {
            let score = answer.get("score").unwrap_or(answer);
            score.as_f64().filter(|score| (0.0..=1.0).contains(score))
        });
        let Some(score) = score else {
            let failures = CaseOutcome::of(&run.flows).failures;
            let what = match (&answer, failures.first()) {
                (Some(answer), _) => format!("its answer is {answer}"),
                (None, Some(failure)) => failure.message.clone(),
                (None, None) => run.unfinished.unwrap_or("it has no result").to_owned(),
            };
            return Err(anyhow::anyhow!(
                "{judge} gives no score from 0 to 1: {what}; a role can have answer = {{ score = \"number\", why = \
                 \"text\" }}"
            ));
        };
        let why = answer.as_ref().and_then(|answer| answer.get("why"));
        let why = why.and_then(Json::as_str).filter(|_| score < 1.0);
        Ok((score, why.map(str::to_owned).into_iter().collect()))
    }
}

/// The messages before the first event, from the case or from the chat client that has sent the event.
fn history(case: &TestCase) -> Option<Json> {
    match case.history.is_empty() {
        true => serde_json::from_str(case.event.first()?.extensions.get(HISTORY)?).ok(),
        false => Some(json!(case.history)),
    }
}

fn views_of(run: &CaseEvaluation) -> Vec<FlowView> {
    let view = |flow: &query::FlowRecord| {
        let id = flow.events.first().and_then(|event| event.envelope.flow);
        query::view(id.unwrap_or_default(), flow)
    };
    run.flows.iter().map(view).collect()
}

/// The data of all results.
fn results(views: &[FlowView]) -> Vec<Json> {
    let events = views.iter().flat_map(|view| &view.events);
    let results = events.filter(|event| event.result);
    results
        .filter_map(|event| event.data.as_deref())
        .map(|data| serde_json::from_str(data).unwrap_or_else(|_| Json::from(data)))
        .collect()
}

/// A single value, or else the list.
fn one_or_all(mut values: Vec<Json>) -> Json {
    match values.len() {
        1 => values.remove(0),
        _ => Json::Array(values),
    }
}

fn print(global: &Global, cases: &[EvaluatedCase]) -> CommandExit {
    let before = CaseScore::mean(
        &cases
            .iter()
            .map(|case| case.before.clone())
            .collect::<Vec<_>>(),
    );
    let pairs: Vec<(f64, f64)> = cases
        .iter()
        .filter_map(|case| Some((case.before.score, case.after.as_ref()?.score)))
        .collect();
    let after: Vec<CaseScore> = cases.iter().filter_map(|case| case.after.clone()).collect();
    let compared = (!after.is_empty()).then(|| (CaseScore::mean(&after), Comparison::new(&pairs)));
    let is_worse = compared.as_ref().is_some_and(|(_, comparison)| {
        comparison.is_significant() && comparison.worse > comparison.better
    });
    let exit = if is_worse {
        CommandExit::Failed
    } else {
        CommandExit::Done
    };
    if global.json {
        let total = |total: &CaseScore| json!({ "score": total.score, "cost": total.cost });
        print_line!(
            "{}",
            json!({
                "cases": cases,
                "before": total(&before),
                "after": compared.as_ref().map(|(after, _)| total(after)),
                "comparison": compared.as_ref().map(|(_, comparison)| comparison),
            })
        );
        return exit;
    }
    let style = Style::stdout();
    for case in cases {
        let score = match &case.after {
            Some(after) => format!("{:.2} → {:.2}", case.before.score, after.score),
            None => format!("{:.2}", case.before.score),
        };
        let about = render::plain(&case.about);
        print_line!("{score}  {}  {}", case.case.display(), style.dim(&about));
        for note in &case.before.notes {
            print_line!("  {}", render::plain(note));
        }
        for note in case.after.iter().flat_map(|after| &after.notes) {
            print_line!("  after the change: {}", render::plain(note));
        }
    }
    let Some((after, comparison)) = compared else {
        print_line!(
            "score {:.2} in {} cases, {} each",
            before.score,
            cases.len(),
            dollars(before.cost)
        );
        return exit;
    };
    print_line!(
        "score {:.2} → {:.2}, {} → {} for each case",
        before.score,
        after.score,
        dollars(before.cost),
        dollars(after.cost)
    );
    let Comparison {
        better,
        worse,
        equal,
        p,
    } = comparison;
    print_line!("better in {better} cases, worse in {worse}, equal in {equal}: p = {p:.3}");
    if better + worse > 0 && !comparison.is_significant() {
        print_note!("this difference can be chance; more cases or --repeat make it clearer");
    }
    exit
}
