//! `manes score` and `manes baseline`: how good flows and agents are.

use crate::args::{BaselineArgs, Global, ScoreArgs};
use crate::client::HostClient;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::{context, render, service};
use manes_api::{BehaviorView, ScoreRequest, ScoreView, TraitView};
use manes_memory::{Entries, SCORES};
use manes_runtime::query;

/// Scores a flow, or lists all scores.
pub(crate) async fn score(global: &Global, args: ScoreArgs) -> anyhow::Result<CommandExit> {
    let ScoreArgs {
        id,
        score,
        reason,
        by,
    } = args;
    let (Some(id), Some(score)) = (id, score) else {
        return scores(global);
    };
    let flow = manes_runtime::ids::find_flow(&context::reader(global)?, &id)?;
    let by = by.or_else(|| std::env::var("USER").ok());
    let score = ScoreRequest {
        score,
        reason: reason.unwrap_or_default(),
        by: by.unwrap_or_else(|| "operator".to_owned()),
    };
    let host = HostClient::open_idle(global).await?;
    let scored = host.score(flow, &score).await;
    host.close().await?;
    scored?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "flow": flow, "score": score.score, "by": score.by })
        );
    } else {
        print_note!("{} scored {:.2} by {}", flow.short(), score.score, score.by);
    }
    Ok(CommandExit::Done)
}

fn scores(global: &Global) -> anyhow::Result<CommandExit> {
    let entries = service::gather(global, |part| {
        Ok(Entries::of(&context::reader(part)?)?.scan(SCORES, "", usize::MAX, usize::MAX)?)
    })?;
    let mut scores: Vec<ScoreView> = entries.iter().flatten().filter_map(query::score).collect();
    scores.sort_by(|a, b| a.time.cmp(&b.time));
    if global.json {
        print_line!("{}", serde_json::to_string(&scores)?);
        return Ok(CommandExit::Done);
    }
    if scores.is_empty() {
        print_note!("no scores; `manes score FLOW 0.2 \"wrong year\"` adds one");
    }
    let style = render::Style::stdout();
    for score in &scores {
        let flow = style.name(&score.flow.short().to_string());
        print_line!("{flow}  {}", render::score(score, style));
    }
    Ok(CommandExit::Done)
}

/// Sets the baseline of an agent, or compares all agents with their baselines.
pub(crate) async fn baseline(global: &Global, args: BaselineArgs) -> anyhow::Result<CommandExit> {
    let host = HostClient::open_idle(global).await?;
    let behaviors = match &args.agent {
        Some(agent) if args.set => host.set_baseline(agent).await.map(|one| vec![one]),
        _ => host.behaviors().await,
    };
    host.close().await?;
    let mut behaviors = behaviors?;
    behaviors.retain(|one| args.agent.as_ref().is_none_or(|agent| one.agent == *agent));
    if global.json {
        print_line!("{}", serde_json::to_string(&behaviors)?);
        return Ok(CommandExit::Done);
    }
    if let (Some(agent), [behavior], true) = (&args.agent, behaviors.as_slice(), args.set) {
        let attempts = behavior.attempts;
        print_line!("the last {attempts} attempts of {agent} are its baseline");
        return Ok(CommandExit::Done);
    }
    if behaviors.is_empty() {
        let agent = args.agent.as_deref().unwrap_or("AGENT");
        print_note!(
            "no baseline; `manes baseline {agent} --set` makes the last attempts the baseline"
        );
    }
    let style = render::Style::stdout();
    for behavior in &behaviors {
        print_behavior(behavior, style);
    }
    Ok(CommandExit::Done)
}

fn print_behavior(behavior: &BehaviorView, style: render::Style) {
    let verdict = match behavior.deviation > 1.0 {
        true => style.bad("unusual"),
        false => style.good("as usual"),
    };
    let deviation = behavior.deviation;
    print_line!("{}  {verdict}  {deviation:.1}", style.name(&behavior.agent));
    for changed in behavior.traits.iter().filter(|one| one.deviation > 1.0) {
        let TraitView {
            name,
            value,
            before,
            now,
            ..
        } = changed;
        let value = render::plain(value);
        let (before, now) = (before * 100.0, now * 100.0);
        print_line!("  {name}: {value}  {before:.0} % -> {now:.0} %");
    }
}
