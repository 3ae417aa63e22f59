//! The agents of a service, with the work and the budgets of all partitions.

use manes_api::{AgentView, AgentWithComponent, BudgetView, DeploymentsView};
use manes_policy::budget::{dollars, millionths};
use manes_runtime::manifest::Manifest;
use std::collections::BTreeMap;

/// The first partition describes the components and grants, which differ only in the middle of a deployment.
#[must_use]
pub fn join(views: Vec<DeploymentsView>, manifest: &Manifest) -> Option<DeploymentsView> {
    let mut views = views.into_iter();
    let mut all = views.next()?;
    for view in views {
        let mut others = BTreeMap::from_iter(
            view.agents
                .into_iter()
                .map(|one| (one.agent.name.clone(), one)),
        );
        for sum in &mut all.agents {
            if let Some(other) = others.remove(&sum.agent.name) {
                add_work(&mut sum.agent, other.agent);
                sum.budgets
                    .iter_mut()
                    .for_each(|sum| add_spending(sum, &other.budgets));
            }
        }
        all.agents.extend(others.into_values());
        for problem in view.rule_problems {
            if !all.rule_problems.contains(&problem) {
                all.rule_problems.push(problem);
            }
        }
    }
    for agent in &mut all.agents {
        name_whole_budgets(agent, manifest.undivided());
    }
    Some(all)
}

fn add_work(sum: &mut AgentView, other: AgentView) {
    if sum.state == "ready" {
        sum.state = other.state;
    }
    sum.queued += other.queued;
    sum.running += other.running;
    sum.parked += other.parked;
    sum.asking += other.asking;
    sum.deviation = sum
        .deviation
        .into_iter()
        .chain(other.deviation)
        .reduce(f64::max);
    sum.held_back = sum.held_back.take().or(other.held_back);
    for wait in other.waits {
        match sum
            .waits
            .iter_mut()
            .find(|known| known.reason == wait.reason && known.endpoint == wait.endpoint)
        {
            Some(known) => known.count += wait.count,
            None => sum.waits.push(wait),
        }
    }
}

fn add_spending(sum: &mut BudgetView, others: &[BudgetView]) {
    let is_same = |other: &&BudgetView| other.budget == sum.budget && other.shared == sum.shared;
    if let Some(other) = others.iter().find(is_same)
        && let Some(used) = add_amounts(&sum.used, &other.used)
    {
        sum.used = used;
        // Calls are refused as soon as one share is used up, which an average would hide.
        sum.percent = sum.percent.max(other.percent);
    }
}

fn add_amounts(one: &str, other: &str) -> Option<String> {
    Some(match one.strip_prefix('$').zip(other.strip_prefix('$')) {
        Some((one, other)) => dollars(millionths(one)?.saturating_add(millionths(other)?)),
        None if one.contains('.') || other.contains('.') => {
            dollars(millionths(one)?.saturating_add(millionths(other)?)).replace('$', "")
        }
        None => u64::saturating_add(one.parse().ok()?, other.parse().ok()?).to_string(),
    })
}

/// Replaces the text of each share by the budget in the manifest.
fn name_whole_budgets(agent: &mut AgentWithComponent, manifest: &Manifest) {
    let count = manifest.partitions.unwrap_or(1);
    let own = manifest.agent.get(&agent.agent.name).map(|own| &own.budget);
    for view in &mut agent.budgets {
        let written = if view.shared {
            Some(&manifest.budget)
        } else {
            own
        };
        let whole = written.into_iter().flatten().find(|whole| {
            whole
                .share(count)
                .is_some_and(|share| view.budget.starts_with(&share.to_string()))
        });
        if let Some(whole) = whole {
            view.budget = whole.to_string();
        }
    }
}
