//! Goal: every sync is needed, and a missing one is noticed. Method: for each sync in the code
//! there is a disk that omits it but reports success. At least one seed must fail on that disk. If
//! no seed fails, the sync proves nothing and must be removed.

use super::each;
use manes_tests::sim::{CutPoint, DiskOperation, Interruption, OmittedSync, SimPlan, simulate};
use parking_lot::Mutex;
use std::fs;
use std::path::Path;

/// Selects the syncs to test, by a part of their description. All are tested by default.
const ONLY: &str = "MANES_SYNC";
/// The maximum number of seeds until a missing sync must be noticed.
const SEEDS: u64 = 1_000;

/// A disk that omits one sync.
struct Mutation {
    /// The data that is not synced.
    what: &'static str,
    forgotten: OmittedSync,
    /// The ends of the first lives, where random ends would rarely find the problem. The number is
    /// the maximum number of visits before the cut; the seed chooses one.
    ends: &'static [(CutPoint, u64, Interruption)],
    /// Lets another sync fail in the first life: at least the first number of syncs succeed before.
    /// The seed adds less than the second number.
    fails: Option<(u64, u64)>,
}

const fn file(path: &'static str, after: DiskOperation, of: &'static str) -> OmittedSync {
    OmittedSync {
        sync: DiskOperation::SyncFile,
        path,
        after,
        after_path: of,
    }
}

const fn names(path: &'static str, after: DiskOperation, of: &'static str) -> OmittedSync {
    OmittedSync {
        sync: DiskOperation::SyncDir,
        path,
        after,
        after_path: of,
    }
}

const fn chance(what: &'static str, forgotten: OmittedSync) -> Mutation {
    Mutation {
        what,
        forgotten,
        ends: &[],
        fails: None,
    }
}

const fn after(
    what: &'static str,
    forgotten: OmittedSync,
    ends: &'static [(CutPoint, u64, Interruption)],
) -> Mutation {
    Mutation {
        what,
        forgotten,
        ends,
        fails: None,
    }
}

const EXISTING_ARTIFACTS: OmittedSync = names("artifacts", DiskOperation::SyncDir, "segments");

const MUTATIONS: [Mutation; 24] = [
    chance("a block", file(".seg", DiskOperation::Write, ".seg")),
    // After a failed sync the kernel treats the pages as clean: they can be read, but no later sync
    // writes them. So a start has to write the last block again.
    Mutation {
        what: "the last block, before new blocks depend on it",
        forgotten: file(".seg", DiskOperation::Truncate, ".seg"),
        ends: &[
            (CutPoint::CheckpointAfter, 1_000, Interruption::Killed),
            (CutPoint::AppendBefore, 0, Interruption::Power),
        ],
        fails: Some((0, 60)),
    },
    after(
        "the head of a segment",
        file(".seg", DiskOperation::Begin, ".seg"),
        &[(CutPoint::AppendAfter, 20, Interruption::Power)],
    ),
    after(
        "all segments, before new blocks depend on them",
        file(".seg", DiskOperation::Read, ".seg"),
        &[
            (CutPoint::EndAfter, 4, Interruption::Copied),
            (CutPoint::AppendAfter, 4, Interruption::Power),
        ],
    ),
    chance(
        "the name of a new segment",
        names("segments", DiskOperation::SyncFile, ".seg"),
    ),
    after(
        "the names of all segments, before new blocks depend on them",
        names("segments", DiskOperation::SyncDir, "/data/ledger"),
        &[(CutPoint::RollAfter, 0, Interruption::Killed)],
    ),
    chance(
        "an artifact",
        file("artifacts/", DiskOperation::Begin, "artifacts/"),
    ),
    chance(
        "the name of an artifact",
        names("artifacts", DiskOperation::Rename, "artifacts/"),
    ),
    after(
        "the names of the artifacts that exist already",
        EXISTING_ARTIFACTS,
        &[(CutPoint::ArtifactNamed, 0, Interruption::Killed)],
    ),
    chance(
        "the checkpoint in the ledger's folder",
        file("checkpoint", DiskOperation::Begin, "checkpoint"),
    ),
    chance(
        "the name of the checkpoint in the ledger's folder",
        names("/data/ledger", DiskOperation::Rename, "checkpoint"),
    ),
    chance(
        "the checkpoint in the key store",
        file("heads/", DiskOperation::Begin, "heads/"),
    ),
    chance(
        "the name of the checkpoint in the key store",
        names("heads", DiskOperation::Rename, "heads/"),
    ),
    chance(
        "the incarnation",
        file("incarnation", DiskOperation::Begin, "incarnation"),
    ),
    after(
        "the name of the incarnation",
        names("keys", DiskOperation::Rename, "incarnation"),
        &[
            (CutPoint::EndAfter, 3, Interruption::Power),
            (CutPoint::AppendAfter, 0, Interruption::Power),
        ],
    ),
    // The first life ends before the first block of its ledger. The key store then names the folder
    // of a ledger that does not exist.
    after(
        "the path of the ledger's folder in the key store",
        file(".lock", DiskOperation::Truncate, ".lock"),
        &[
            (CutPoint::AppendBefore, 0, Interruption::Power),
            (CutPoint::AppendAfter, 2, Interruption::Power),
        ],
    ),
    chance(
        "the next host key",
        file("host-next", DiskOperation::Begin, "host-next"),
    ),
    chance(
        "the name of the next host key",
        names("keys", DiskOperation::Rename, "host-next"),
    ),
    chance("the root key", file(".root", DiskOperation::Begin, ".root")),
    chance("the host key", file(".host", DiskOperation::Begin, ".host")),
    chance(
        "the folders in the key store",
        names("/home", DiskOperation::CreateDir, "/home/"),
    ),
    // A checkpoint without the folder of its blocks would look like lost blocks.
    Mutation {
        what: "the folders in the ledger's folder",
        forgotten: names("/data/ledger", DiskOperation::CreateDir, "/data/ledger/"),
        ends: &[(CutPoint::CheckpointAfter, 1_000, Interruption::Power)],
        fails: Some((10, 12)),
    },
    chance(
        "the ledger's folder",
        names("/data", DiskOperation::CreateDir, "/data/ledger"),
    ),
    chance(
        "the folder of the key store",
        names("/", DiskOperation::CreateDir, "/home"),
    ),
];

/// The first result of `run` for any seed. The seed is stored under `name`, and the next search begins with it.
fn search<T>(name: &str, mut run: impl FnMut(u64) -> Option<T>) -> Option<(u64, T)> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("seeds");
    let stored = fs::read_to_string(folder.join(name)).unwrap_or_default();
    let stored = stored.parse::<u64>().ok().filter(|seed| *seed < SEEDS);
    let others = (0..SEEDS).filter(|seed| Some(*seed) != stored);
    let mut seeds = stored.into_iter().chain(others);
    let (seed, found) = seeds.find_map(|seed| Some((seed, run(seed)?)))?;
    fs::create_dir_all(&folder).expect("a folder for seeds");
    fs::write(folder.join(name), seed.to_string()).expect("the seed is stored");
    Some((seed, found))
}

#[test]
fn every_omitted_sync_is_noticed() {
    let missed = Mutex::new(Vec::new());
    each(0..MUTATIONS.len() as u64, |place| {
        let Mutation {
            what,
            forgotten,
            ends,
            fails,
        } = &MUTATIONS[place as usize];
        if std::env::var(ONLY).is_ok_and(|only| !what.contains(&only)) {
            return;
        }
        let mut left_out = 0;
        let noticed = search(what, |seed| {
            let ends: Vec<_> = ends
                .iter()
                .map(|(site, visits, cut)| (*site, seed % (visits + 1), *cut))
                .collect();
            let run = |forgotten: Option<OmittedSync>| {
                let fails_in = fails.map(|(from, below)| from + seed % below);
                simulate(&SimPlan {
                    is_shared: false,
                    seed,
                    omitted_sync: forgotten,
                    replayed: false,
                    ends: ends.clone(),
                    fails_in,
                })
            };
            match run(Some(*forgotten)) {
                Ok(outcome) => {
                    left_out += outcome.omitted_syncs;
                    None
                }
                // The missing sync must be the only reason: without the mutation the seed succeeds.
                Err(error) => run(None).is_ok().then(|| format!("{error:#}")),
            }
        });
        match noticed {
            Some((seed, error)) => println!("{what}: seed {seed}: {error}"),
            None => {
                let problem = format!(
                    "{what}: the sync was omitted {left_out} times in {SEEDS} seeds, but no run failed"
                );
                missed.lock().push(problem);
            }
        }
    });
    let missed = missed.into_inner();
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

/// A host is killed before the name of a component is durable. Another host deploys the component. The copy of the
/// first host then finds the file, and does not fetch it.
#[test]
fn a_copy_keeps_a_component_that_its_killed_host_has_stored() {
    let run = |seed, omitted_sync| {
        simulate(&SimPlan {
            is_shared: true,
            seed,
            omitted_sync,
            replayed: false,
            ends: vec![
                (CutPoint::ArtifactNamed, 0, Interruption::Killed),
                (CutPoint::EndAfter, 0, Interruption::Power),
                (CutPoint::Recovery, 15, Interruption::Power),
            ],
            fails_in: None,
        })
    };
    let is_lost = |seed: &u64| {
        let error = run(*seed, Some(EXISTING_ARTIFACTS)).err();
        let error = error.map(|error| format!("{error:#}")).unwrap_or_default();
        error.starts_with("after life 2") && error.contains("the component of record")
    };
    let seed = search("a copy", |seed| is_lost(&seed).then_some(()));
    let (seed, ()) = seed.expect("a seed loses the component without the sync");
    run(seed, None).expect("the sync keeps the component");
}
