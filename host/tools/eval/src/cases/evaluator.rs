//! `manes eval`: runs test cases with real models, and scores the results. With a change of the manifest, it compares
//! the versions before and after the change.

use super::case::{ExpectedEvent, TestCase, json as json_of};
use super::lasting;
use super::play::{CaseEvaluation, CaseRunner};
use super::score::{CaseScore, by_expectation};
use super::transcript::CaseOutcome;
use crate::{check_judge, usage};
use manes_engine::content::event::HISTORY;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::{self, FlowView};
use serde::Serialize;
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::time::Duration;

/// The scores of one case.
#[derive(Debug, Serialize)]
pub struct EvaluatedCase {
    pub case: PathBuf,
    pub about: String,
    /// The scores of the manifest.
    pub before: CaseScore,
    /// The scores of the changed manifest.
    pub after: Option<CaseScore>,
}

/// The versions of the manifest, and how their results are scored.
pub struct Evaluator {
    pub before: CaseRunner,
    pub after: Option<CaseRunner>,
    /// The topic of the agent that scores the results. Without it, the expectations of a case decide.
    pub judge: Option<String>,
    pub repeat: u32,
    pub time_max: Duration,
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
    /// Checks that the results of these cases can get a score.
    ///
    /// # Errors
    /// The judge does not exist, or there is none and a case expects nothing.
    pub fn check(
        manifest: &Manifest,
        judge: Option<&str>,
        cases: &[TestCase],
    ) -> anyhow::Result<()> {
        match judge {
            Some(judge) => check_judge(manifest, judge),
            None => check_expectations(cases),
        }
    }

    /// # Errors
    /// No host can start for the case, or the judge gives no score.
    pub async fn evaluate(&self, case: &TestCase) -> anyhow::Result<EvaluatedCase> {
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
