//! Finds out by trial whether the new log lines of a component [read a clock](manes_policy::cursor::Misfits).

use manes_engine::journal::Journal;
use manes_policy::cursor::ReplayCursor;

/// The most readings of a clock that a logger is assumed to take for one line. The package `log` of Go takes two.
const READINGS_MAX: usize = 3;

/// Returns the cursor under which the run gets the readings that the recorded one got. `trial` runs the component against a journal.
pub(super) async fn fit(
    plain: ReplayCursor,
    journal: impl Fn(ReplayCursor) -> Journal,
    trial: impl AsyncFn(Journal),
) -> ReplayCursor {
    let misfits = async |spared| {
        let journal = journal(plain.clone().sparing_readings(spared));
        trial(journal.clone()).await;
        journal.misfits().by_log()
    };
    if !plain.can_shift() {
        return plain;
    }
    // For each clock, its smallest misfit so far, and the number of readings that a line has given back for that.
    let mut best = misfits([0, 0]).await.map(|misfit| (misfit, 0));
    for count in 1..=READINGS_MAX {
        if best.iter().all(|(misfit, _)| *misfit == 0) {
            break;
        }
        let spared = best.map(|(misfit, spared)| if misfit == 0 { spared } else { count });
        for (best, found) in best.iter_mut().zip(misfits(spared).await) {
            *best = (found, count).min(*best);
        }
    }
    plain.sparing_readings(best.map(|(_, spared)| spared))
}
