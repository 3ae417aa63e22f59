//! The time of an attempt that counts for its deadline.
//!
//! Calls wait at the same time, and only the end of a wait may show whether it counts. So each wait notes the reading at
//! its start, and an excused one sets the watch back to that reading. No moment is then excused twice.

/// All times are nanoseconds, and `now` is on the monotonic clock.
#[derive(Debug)]
pub(super) struct Stopwatch {
    began: u64,
    /// The moment at which a watch that was never set back would have shown zero.
    zero: u64,
    last_wait: WaitId,
    /// The open waits, each with the reading at its start.
    waits: Vec<(WaitId, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct WaitId(u64);

impl Stopwatch {
    pub(super) const fn new(now: u64) -> Self {
        Self {
            began: now,
            zero: now,
            last_wait: WaitId(0),
            waits: Vec::new(),
        }
    }

    pub(super) fn begin_wait(&mut self, now: u64) -> WaitId {
        self.last_wait.0 += 1;
        self.waits
            .push((self.last_wait, now.saturating_sub(self.zero)));
        self.last_wait
    }

    pub(super) fn end_wait(&mut self, wait: WaitId, is_excused: bool, now: u64) {
        let Some(place) = self.waits.iter().position(|(id, _)| *id == wait) else {
            return;
        };
        let (_, reading) = self.waits.swap_remove(place);
        if is_excused {
            self.set_back(reading, now);
        }
    }

    pub(super) fn set_back(&mut self, reading: u64, now: u64) {
        self.zero = self.zero.max(now.saturating_sub(reading));
        for (_, at_start) in &mut self.waits {
            *at_start = reading.min(*at_start);
        }
    }

    /// The time so far that does not count, if all open waits turn out to be excused.
    pub(super) fn excused(&self, now: u64) -> u64 {
        let zeros = self
            .waits
            .iter()
            .map(|(_, reading)| now.saturating_sub(*reading));
        zeros.fold(self.zero, u64::max) - self.began
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_moment_of_any_three_waits_is_excused_at_most_once() {
        let spans = (10..15).flat_map(|from| (from + 1..16).map(move |to| from..to));
        let all: Vec<_> = spans
            .flat_map(|span| [(span.clone(), true), (span, false)])
            .collect();
        for choice in 0..all.len().pow(3) {
            let waits = [0, 1, 2].map(|place| &all[choice / all.len().pow(place) % all.len()]);
            let (mut watch, mut ids) = (Stopwatch::new(9), [None; 3]);
            for now in 10..17 {
                for ((span, is_excused), id) in waits.iter().zip(&mut ids) {
                    if now == span.start {
                        *id = Some(watch.begin_wait(now));
                    } else if now == span.end {
                        watch.end_wait(id.unwrap(), *is_excused, now);
                    }
                }
                let excused = (9..now).filter(|moment| {
                    waits.iter().any(|(span, is_excused)| {
                        span.contains(moment) && (*is_excused || now < span.end)
                    })
                });
                assert_eq!(watch.excused(now), excused.count() as u64, "{waits:?}");
            }
        }
    }

    #[test]
    fn a_renewal_in_the_future_outlasts_the_waits_before_it() {
        let mut watch = Stopwatch::new(0);
        watch.set_back(0, 300);
        let wait = watch.begin_wait(5);
        assert_eq!(watch.excused(7), 300);
        watch.end_wait(wait, true, 9);
        assert_eq!(watch.excused(400), 300);
    }

    #[test]
    fn a_renewal_during_a_wait_excuses_all_earlier_time() {
        for (is_excused, expected) in [(true, 9), (false, 7)] {
            let mut watch = Stopwatch::new(0);
            let wait = watch.begin_wait(5);
            watch.set_back(0, 7);
            watch.end_wait(wait, is_excused, 9);
            assert_eq!(watch.excused(20), expected);
        }
    }
}
