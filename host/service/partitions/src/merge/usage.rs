//! The usage of all partitions in one period.

use manes_api::{Usage, UsageSeries, UsageView};
use std::collections::BTreeMap;

pub(super) fn join(views: Vec<UsageView>) -> Option<UsageView> {
    // A partition whose clock is ahead can have one more step.
    let length = views.iter().map(|view| view.total.len()).max()?;
    let zeros = || vec![Usage::default(); length];
    let (mut total, mut agents, mut users) = (zeros(), BTreeMap::new(), Vec::new());
    for view in &views {
        add(&mut total, &view.total);
        for UsageSeries { name, steps } in &view.agents {
            add(agents.entry(name.clone()).or_insert_with(zeros), steps);
        }
        for UsageSeries { name, mut steps } in view.users.iter().cloned() {
            steps.resize(length, Usage::default());
            users.push((name, steps));
        }
    }
    // A full list may have left out an agent that another partition names.
    let names = agents.len();
    let is_exact = |view: &UsageView| {
        view.exact && !(UsageView::SERIES_MAX..names).contains(&view.agents.len())
    };
    Some(UsageView {
        complete: views.iter().all(|view| view.complete),
        exact: views.iter().all(is_exact),
        total,
        agents: largest(agents),
        users: largest(users),
        ..*views.first()?
    })
}

fn add(sums: &mut [Usage], steps: &[Usage]) {
    for (sum, step) in sums.iter_mut().zip(steps) {
        *sum += *step;
    }
}

fn largest(all: impl IntoIterator<Item = (String, Vec<Usage>)>) -> Vec<UsageSeries> {
    let mut all = Vec::from_iter(
        all.into_iter()
            .map(|(name, steps)| UsageSeries { name, steps }),
    );
    all.sort_by_cached_key(|series| {
        let mut sum = Usage::default();
        series.steps.iter().for_each(|step| sum += *step);
        sum.rank()
    });
    all.truncate(UsageView::SERIES_MAX);
    all
}
