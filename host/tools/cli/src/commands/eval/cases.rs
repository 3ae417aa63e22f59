//! `manes eval` on test cases: prints their scores, before and after a change.

use super::changed;
use crate::args::{EvalArgs, Global};
use crate::commands::test::found;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::render::{self, Style};
use crate::{build, context};
use futures_util::{StreamExt as _, stream};
use manes_eval::SignTest;
use manes_eval::cases::{CaseRunner, CaseScore, EvaluatedCase, Evaluator, TestCase};
use manes_policy::budget::dollars;
use serde_json::json;
use std::time::Duration;

/// Number of cases that run at the same time.
const CASES_AT_ONCE: usize = 4;

/// Runs the cases, and prints their scores.
pub(super) async fn eval(global: &Global, args: &EvalArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let changed = changed(&manifest, args)?;
    let paths = found(&manifest, &args.cases)?;
    let cases: Vec<TestCase> = paths
        .iter()
        .map(|path| TestCase::read(path))
        .collect::<Result<_, _>>()?;
    Evaluator::check(&manifest, args.judge.as_deref(), &cases)?;
    build::refresh(&manifest).await?;
    if let Some(changed) = &changed {
        build::refresh(changed).await?;
        crate::commands::tools::schemas(global, changed).await?;
    }
    let wasm = context::wasm()?;
    let runner = |manifest| CaseRunner {
        manifest,
        parts: context::host_parts(&wasm),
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
    let compared = (!after.is_empty()).then(|| (CaseScore::mean(&after), SignTest::new(&pairs)));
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
    let SignTest {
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
