//! Three hosts work together while they are killed, paused, cut off and replaced.
//!
//! Goal: nothing acknowledged is lost, nobody is paid twice, threads stay in order, budgets and the limits of endpoints hold over
//! all hosts, and a fault costs only the calls of the host that it hits. Method: each host has a runtime with a paused clock, and
//! all of them advance in small steps. Each round submits events, and has one fault after a random number of messages. Connections
//! also break at random messages all the time. On Linux, a seed always gives the same run.
//!
//! A host is *lost* if it dies, or stays away until the others go on without it. Nobody can learn what became of its open calls,
//! so the checks make these exceptions for them, and no others:
//! - They may be repeated, except for payments. The flow of such a payment waits for the operator.
//! - If a pause comes between an intent and its request, that request may arrive after its repetition.
//! - They count for a budget with the amounts in their intents, although they may have used all that was granted to them.
//! - They do not count for the limit of their endpoint, which may still be working on them.
//!
//! A finished call counts as open until the ledger can contain its outcome, which takes longer while a new leader waits for a worker.

mod hosts;
mod outside;
mod own_process;
mod storage;
mod takeovers;
mod wire;
mod work;

use anyhow::{Context as _, Result, ensure};
use hosts::{Cluster, Project};
use manes_tests::Seed;
use manes_tests::sim::CutPoint;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A run takes as long as this many runs of a single host.
const SEED_STEP: usize = 25;
/// One in so many seeds runs twice.
const REPEATED: u64 = 100;
/// The others wait for a host that is away for the short time, and not for the long one.
const SHORT_MS: u64 = 700;
const LONG_MS: u64 = 3_000;

#[derive(Debug, Clone, Copy)]
enum Fault {
    KillLeader,
    /// The leader dies right before or after the server has stored a block.
    KillLeaderInAppend,
    /// It wakes up after another host has taken over.
    PauseLeader,
    HandOver,
    KillWorker,
    PauseWorker,
    CutOffWorker,
    StopWorker,
}

const FAULTS: [Fault; 8] = [
    Fault::KillLeader,
    Fault::KillLeaderInAppend,
    Fault::PauseLeader,
    Fault::HandOver,
    Fault::KillWorker,
    Fault::PauseWorker,
    Fault::CutOffWorker,
    Fault::StopWorker,
];

/// Causes a fault, and restarts the host that it has ended.
fn suffer(cluster: &mut Cluster, fault: Fault, seed: &mut Seed) -> Result<()> {
    let (leader, worker) = (cluster.leader, (cluster.leader + 1 + seed.below(2)) % 3);
    let pause_ms = seed.below(200) as u64;
    match fault {
        Fault::KillLeader | Fault::KillLeaderInAppend => {
            if let Fault::KillLeaderInAppend = fault {
                let machine = cluster.machine(leader);
                machine.plan_cut(*seed.pick(&CutPoint::SHARED));
                cluster.run_until(SHORT_MS, |_| machine.is_off())?;
            }
            cluster.kill(leader);
            cluster.start(leader)?;
            cluster.run(pause_ms)?;
            cluster.elect(worker)
        }
        Fault::PauseLeader => {
            cluster.write_off(leader, u64::MAX);
            cluster.pause(leader, SHORT_MS + pause_ms);
            cluster.run(SHORT_MS)?;
            cluster.elect(worker)?;
            cluster.run(SHORT_MS)?;
            cluster.kill(leader);
            cluster.start(leader)
        }
        Fault::HandOver => {
            cluster.stop(leader)?;
            cluster.start(leader)?;
            cluster.elect(worker)
        }
        Fault::KillWorker => {
            cluster.kill(worker);
            cluster.start(worker)?;
            cluster.run(LONG_MS)
        }
        Fault::PauseWorker | Fault::CutOffWorker => {
            let away_ms = *seed.pick(&[SHORT_MS, LONG_MS]);
            if away_ms == LONG_MS {
                cluster.write_off(worker, away_ms);
            }
            if let Fault::PauseWorker = fault {
                cluster.pause(worker, away_ms);
            }
            cluster.cut_off(worker, away_ms);
            cluster.run(away_ms)
        }
        Fault::StopWorker => {
            cluster.stop(worker)?;
            cluster.start(worker)
        }
    }
}

/// Returns the number of calls that have outlived their leader, and a hash of the whole run.
fn simulate(project: Project, seed: u64) -> Result<String> {
    let mut seed = Seed::new(seed);
    let mut cluster = Cluster::new(project, Seed::new(seed.number()))?;
    let mut faults = FAULTS;
    seed.shuffle(&mut faults);
    for fault in faults {
        cluster.run(SHORT_MS)?;
        cluster.work.add_round(&mut seed);
        let messages = cluster.messages + 20 + seed.below(120);
        cluster.run_until(SHORT_MS, |cluster| cluster.messages >= messages)?;
        suffer(&mut cluster, fault, &mut seed).with_context(|| format!("at {fault:?}"))?;
    }
    cluster
        .finish()
        .with_context(|| format!("after {faults:?}"))
}

#[test]
fn three_hosts_keep_all_promises_through_any_fault() -> Result<()> {
    const TEST: &str = "cluster::three_hosts_keep_all_promises_through_any_fault";
    if let Some(result) = own_process::serve(Project::compile, simulate) {
        return result;
    }
    let seeds: Vec<u64> = super::seeds().step_by(SEED_STEP).collect();
    let adopted = AtomicUsize::new(0);
    super::decisions::each(&seeds, |seed| {
        let run = || own_process::run(TEST, *seed).with_context(|| format!("MANES_SEED={seed}"));
        let result = run()?;
        if cfg!(target_os = "linux") && (seed - seeds[0]).is_multiple_of(REPEATED) {
            ensure!(run()? == result, "MANES_SEED={seed} does not fix the run");
        }
        let (calls, _) = result.split_once(' ').context("a number")?;
        adopted.fetch_add(calls.parse()?, Ordering::Relaxed);
        Ok(())
    })?;
    ensure!(
        adopted.into_inner() > 0 || seeds.len() == 1,
        "no call has outlived its leader"
    );
    Ok(())
}
