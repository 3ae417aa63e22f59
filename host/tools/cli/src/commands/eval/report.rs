//! Sums up a comparison: actions first, then answers, denials, cost and time.

use super::contrast;
use crate::exit::CommandExit;
use crate::output::print_line;
use crate::render::{self, Style};
use manes_api::{
    ActionChange, ComparedAction, ComparedTurn, ComparisonView, TurnOutcome, TurnVerdict,
};
use manes_eval::SignTest;
use manes_eval::comparisons::Findings;
use manes_format::ids::FlowId;
use manes_policy::budget::dollars;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The most lines of one list.
const LINES_MAX: usize = 10;
/// The most flows that a line names.
const EXAMPLES_MAX: usize = 3;

/// The findings about one turn, each with the lines that show its old and new values.
type Detailed = BTreeMap<String, Vec<String>>;

#[derive(Debug, Default, Serialize)]
struct Counts {
    same: usize,
    answered: usize,
    acted: usize,
    unjudged: usize,
}

#[derive(Debug, Serialize)]
pub(super) struct Report {
    #[serde(flatten)]
    counts: Counts,
    again: Option<Counts>,
    judge: Option<SignTest>,
    /// The requests that models have really got.
    pub(super) requests: u64,

    #[serde(flatten)]
    pub(super) view: ComparisonView,
    #[serde(skip)]
    unusable: usize,
    #[serde(skip)]
    again_stopped: BTreeMap<FlowId, String>,
}

impl Counts {
    fn of(verdicts: impl Iterator<Item = TurnVerdict>) -> Option<Self> {
        let mut all: Option<Self> = None;
        for verdict in verdicts {
            let counts = all.get_or_insert_default();
            *match verdict {
                TurnVerdict::Same => &mut counts.same,
                TurnVerdict::Answered => &mut counts.answered,
                TurnVerdict::Acted => &mut counts.acted,
                TurnVerdict::Unjudged => &mut counts.unjudged,
            } += 1;
        }
        all
    }

    fn print(&self) {
        let Self {
            same,
            answered,
            acted,
            unjudged,
        } = self;
        let rest = if *unjudged > 0 {
            format!("    {unjudged} could not be judged")
        } else {
            String::new()
        };
        print_line!(
            "  {same} did the same    {answered} answered differently    {acted} acted differently{rest}"
        );
    }
}

impl Report {
    pub(super) fn new(id: String, time: String, about: String, findings: Findings) -> Self {
        let view = ComparisonView {
            id,
            time,
            about,
            spent: findings.spent,
            untried: findings.untried.into_iter().collect(),
            turns: findings.turns,
        };
        let judged = view.turns.iter().filter_map(|turn| turn.judged.as_deref());
        let scores: Vec<_> = judged
            .map(|judged| (f64::from(judged == "worse"), f64::from(judged == "better")))
            .collect();
        Self {
            counts: Counts::of(view.turns.iter().map(|turn| turn.verdict)).unwrap_or_default(),
            again: Counts::of(view.turns.iter().filter_map(|turn| turn.again)),
            judge: (!scores.is_empty()).then(|| SignTest::new(&scores)),
            requests: findings.requests,
            view,
            unusable: findings.unusable,
            again_stopped: findings.again_stopped,
        }
    }

    /// A turn whose record allows no new run says nothing about the change, unless all turns are like that.
    pub(super) fn exit(&self, tolerated: usize) -> CommandExit {
        let turns = || self.view.turns.iter();
        let different = turns()
            .filter(|turn| turn.verdict == TurnVerdict::Acted || new_error(turn).is_some())
            .count();
        let open = self.counts.unjudged - self.unusable
            + self.again_stopped.len()
            + turns().filter_map(no_verdict).count();
        if different > tolerated
            || self
                .judge
                .is_some_and(|judge| judge.is_significant() && judge.worse > judge.better)
        {
            CommandExit::Diverged
        } else if different + open > tolerated || self.counts.unjudged == turns().len() {
            CommandExit::Unfinished
        } else {
            CommandExit::Done
        }
    }

    pub(super) fn print(&self) {
        print_line!(
            "{}, {}",
            render::count(self.view.turns.len() as u64, "turn"),
            render::plain(&self.view.about)
        );
        self.counts.print();
        for code in &self.view.untried {
            print_line!(
                "{} {code} has changed, and its calls got their recorded results",
                Style::stdout().bad("not tried:")
            );
        }
        if !self.view.untried.is_empty() {
            print_line!(
                "  to try a capability, run `manes replay FLOW --capability NAME --current`"
            );
        }
        self.list_with_details("actions", |turn| {
            turn.actions
                .iter()
                .filter_map(|one| Some((action(one)?, contrast::fields(one))))
                .collect()
        });
        self.list("free text, which does not count", |turn| {
            let reworded = turn
                .actions
                .iter()
                .filter(|action| !action.approval && !action.reworded.is_empty());
            reworded
                .map(|action| {
                    format!(
                        "reworded {} of {}",
                        action.reworded.join(", "),
                        target(action)
                    )
                })
                .collect()
        });
        self.list_with_details("answers", |turn| {
            let mut findings = without_details(answer(turn));
            findings.extend(other_answer(turn));
            findings
        });
        if let Some(judge) = self.judge.filter(|judge| judge.better + judge.worse > 0) {
            print_line!(
                "      p = {:.3}{}",
                judge.p,
                if judge.is_significant() {
                    ""
                } else {
                    ", so this can be chance"
                }
            );
        }
        self.list("denials", denials);
        for (title, verdict) in [
            (
                "stopped early, after acting differently",
                TurnVerdict::Acted,
            ),
            ("not judged", TurnVerdict::Unjudged),
        ] {
            self.list(title, |turn| {
                turn.stopped
                    .iter()
                    .filter(|_| turn.verdict == verdict)
                    .map(|why| format!("× {why}"))
                    .collect()
            });
        }
        self.print_usage();
        if let Some(again) = &self.again {
            print_line!("by chance, when the old version runs again");
            again.print();
            self.list("not judged in the old version", |turn| {
                self.again_stopped
                    .get(&turn.flow)
                    .map(|why| format!("× {why}"))
                    .into_iter()
                    .collect()
            });
        }
        print_line!(
            "this run sent {} to models, for {}",
            render::count(self.requests, "request"),
            dollars(self.view.spent)
        );
    }

    fn list(&self, title: &str, findings: impl Fn(&ComparedTurn) -> BTreeSet<String>) {
        self.list_with_details(title, |turn| without_details(findings(turn)));
    }

    /// Prints how many turns each finding has, the most frequent first, and the details of its first turn.
    fn list_with_details(&self, title: &str, findings: impl Fn(&ComparedTurn) -> Detailed) {
        let mut found: BTreeMap<String, (Vec<String>, Vec<String>)> = BTreeMap::new();
        for turn in &self.view.turns {
            for (finding, details) in findings(turn) {
                let (flows, _) = found.entry(finding).or_insert((Vec::new(), details));
                flows.push(turn.flow.short());
            }
        }
        let mut found = Vec::from_iter(found);
        found.sort_by_key(|(_, (flows, _))| Reverse(flows.len()));
        if !found.is_empty() {
            print_line!("{title}");
        }
        for (finding, (flows, details)) in found.iter().take(LINES_MAX) {
            let examples = flows.get(..EXAMPLES_MAX).unwrap_or(flows).join(" ");
            print_line!(
                "{:>5} {}  {}",
                flows.len(),
                render::plain(finding),
                Style::stdout().dim(&examples)
            );
            for detail in details {
                print_line!("        {}", render::plain(detail));
            }
        }
        if found.len() > LINES_MAX {
            print_line!("      and {} more, see --json", found.len() - LINES_MAX);
        }
    }

    fn print_usage(&self) {
        let ended: Vec<_> = self
            .view
            .turns
            .iter()
            .filter(|turn| turn.stopped.is_none())
            .collect();
        if ended.is_empty() {
            return;
        }
        let change = |amount: fn(&TurnOutcome) -> u64, show: fn(u64) -> String| {
            let sums = ended.iter().fold([0, 0], |[before, after], turn| {
                [before + amount(&turn.before), after + amount(&turn.after)]
            });
            sums.map(|sum| show(sum / ended.len() as u64)).join(" → ")
        };
        print_line!(
            "an average turn: {}, {} tokens, {} of models' time",
            change(|outcome| outcome.cost, dollars),
            change(|outcome| outcome.tokens, |tokens| tokens.to_string()),
            change(|outcome| outcome.model_ms * 1_000_000, render::duration)
        );
    }
}

/// Stores and checkpointers use the memory without naming it, so its functions get a familiar word.
fn target(action: &ComparedAction) -> String {
    action
        .target
        .replace("manes:memory/memory#", "the memory's ")
}

fn action(action: &ComparedAction) -> Option<String> {
    let what = format!(
        "{} {}",
        if action.approval {
            "asked people about"
        } else {
            "called"
        },
        target(action)
    );
    match action.change {
        ActionChange::Same | ActionChange::Unreached => None,
        ActionChange::Changed => Some(format!("{what} with another {}", action.fields.join(", "))),
        ActionChange::New => Some(format!("newly {what}")),
        ActionChange::Missing => Some(format!("no longer {what}")),
    }
}

fn new_error(turn: &ComparedTurn) -> Option<&String> {
    turn.after
        .error
        .as_ref()
        .filter(|_| turn.before.error.is_none())
}

fn no_verdict(turn: &ComparedTurn) -> Option<&String> {
    turn.reason.as_ref().filter(|_| turn.judged.is_none())
}

fn answer(turn: &ComparedTurn) -> BTreeSet<String> {
    let is_cured =
        turn.stopped.is_none() && turn.before.error.is_some() && turn.after.error.is_none();
    let findings = [
        new_error(turn).map(|error| format!("newly failed: {}", render::excerpt(error))),
        is_cured.then(|| "no longer failed".to_owned()),
        turn.judged
            .as_ref()
            .map(|judged| format!("judged {judged}")),
        no_verdict(turn).map(|why| format!("got no verdict: {why}")),
    ];
    findings.into_iter().flatten().collect()
}

fn other_answer(turn: &ComparedTurn) -> Option<(String, Vec<String>)> {
    let (old, new) = (&turn.before.answer, &turn.after.answer);
    (turn.stopped.is_none() && turn.after.error.is_none() && old != new).then(|| {
        (
            "gave another answer".to_owned(),
            vec![contrast::texts(old, new)],
        )
    })
}

fn without_details(findings: BTreeSet<String>) -> Detailed {
    findings
        .into_iter()
        .map(|finding| (finding, Vec::new()))
        .collect()
}

fn denials(turn: &ComparedTurn) -> BTreeSet<String> {
    let (before, after) = (&turn.before.denials, &turn.after.denials);
    let new = after
        .iter()
        .filter(|target| !before.contains(target))
        .map(|target| format!("newly met a denial of {target}"));
    let gone = before
        .iter()
        .filter(|target| turn.stopped.is_none() && !after.contains(target));
    new.chain(gone.map(|target| format!("no longer met a denial of {target}")))
        .collect()
}
