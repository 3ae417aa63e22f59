//! A whole host on a simulated machine.
//!
//! Goal: an interruption of the machine at any point loses no acknowledged data, makes no event
//! visible twice and never silently repeats a write. The next host resumes the work.
//!
//! Method: random runs. A run consists of a few lives of one host on one disk. Each life ends at a
//! named point in the middle of work, and only a part of the unsynced data survives. See
//! [`manes_tests::sim`].

mod cluster;
mod deadlines;
mod decisions;
mod disks;
mod edges;
mod forget;
mod memory;
mod overlap;
mod payments;
mod power_cut;
mod syncs;

use manes_tests::sim::{CutPoint, SimOutcome, SimPlan, simulate};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// The number of seeds in a normal run. They are a part of those of a long run, and rotate with the commit.
const SEEDS: u64 = 100;
const SEEDS_SOAK: u64 = 10_000;
/// The machine must be cut off at each point so often.
const CUTS: u64 = 10;
/// The number of further seeds that may aim at one point, until it has these cuts.
const AIMED_SEEDS: usize = 100;
/// The attempts of one in this many runs are replayed at the end.
const REPLAYED: u64 = 10;

/// Returns the seeds to run. `MANES_SEED=7` selects a single seed, and `MANES_SEED=0..500` a part of a long run.
fn seeds() -> std::ops::Range<u64> {
    if let Ok(chosen) = std::env::var("MANES_SEED") {
        let number = |text: &str| text.parse().expect("MANES_SEED is like 7 or 0..500");
        return match chosen.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => number(&chosen)..number(&chosen) + 1,
        };
    }
    if std::env::var_os("MANES_SOAK").is_some() {
        return 0..SEEDS_SOAK;
    }
    let first = manes_tests::seed::rotation() % (SEEDS_SOAK / SEEDS) * SEEDS;
    first..first + SEEDS
}

/// Calls `work` for each seed, on all cores.
fn each(seeds: std::ops::Range<u64>, work: impl Fn(u64) + Sync) {
    let next = AtomicU64::new(seeds.start);
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    work(seed);
                }
            });
        }
    });
}

fn run(seed: u64, is_shared: bool) -> anyhow::Result<SimOutcome> {
    simulate(&SimPlan {
        seed,
        is_shared,
        omitted_sync: None,
        replayed: seed.is_multiple_of(REPLAYED),
        ends: Vec::new(),
        fails_in: None,
    })
}

/// Runs all seeds. The machine must have been cut off at each of `points` several times.
fn check(points: &[CutPoint], run: impl Fn(u64) -> anyhow::Result<SimOutcome> + Sync) {
    let failed = Mutex::new(BTreeMap::new());
    let hits: Mutex<BTreeMap<CutPoint, u64>> = Mutex::default();
    let run_seed = |seed| match run(seed) {
        Ok(outcome) => {
            let mut hits = hits.lock();
            for (point, times) in outcome.hits {
                *hits.entry(point).or_default() += times;
            }
        }
        Err(error) => {
            let mut failed = failed.lock();
            failed.insert(seed, format!("{error:#}"));
        }
    };
    each(seeds(), run_seed);
    let is_one_seed = seeds().count() == 1;
    // The first cut of a run aims at the point whose place is the remainder of its seed.
    let places = points.len() as u64;
    each(0..if is_one_seed { 0 } else { places }, |place| {
        let is_rare = |_: &u64| {
            let hits = hits.lock();
            hits.get(&points[place as usize]) < Some(&CUTS)
        };
        let aimed = (seeds().end..).filter(|seed| seed % places == place);
        aimed
            .take(AIMED_SEEDS)
            .take_while(is_rare)
            .for_each(run_seed);
    });
    let failed = failed.into_inner();
    let hits = hits.into_inner();
    let list = failed
        .iter()
        .take(20)
        .map(|(seed, problem)| format!("MANES_SEED={seed}: {problem}\n"))
        .collect::<String>();
    assert!(failed.is_empty(), "{} seeds failed\n{list}", failed.len());
    if !is_one_seed {
        for point in points {
            let times = hits.get(point).copied().unwrap_or_default();
            assert!(
                times >= CUTS,
                "the machine was cut off at {point:?} only {times} times: {hits:?}"
            );
        }
    }
}

#[test]
fn an_interrupted_host_loses_nothing_and_repeats_nothing() {
    check(&CutPoint::ALL, |seed| {
        let (first, second) = (run(seed, false)?, run(seed, false)?);
        anyhow::ensure!(first == second, "two runs of this seed differ");
        Ok(first)
    });
}

#[test]
fn hosts_that_share_a_ledger_lose_nothing_and_repeat_nothing() {
    let points = [&CutPoint::ALL[..], &CutPoint::SHARED].concat();
    check(&points, |seed| run(seed, true));
}

/// The capabilities of a host whose models, and maybe more, come from `models`.
fn with_models(
    models: std::sync::Arc<dyn manes_runtime::manifest::BuiltinCapabilities>,
) -> manes_runtime::Supplied {
    manes_runtime::Supplied {
        models: Some(models),
        ..Default::default()
    }
}
