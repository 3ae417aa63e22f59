//! Judges the delays of a host by its own time.

use super::own_time::Clocks;
use super::recorded::EndedAttempt;
use std::ops::Range;
use std::time::Duration;

/// The deadline of a hostile attempt.
pub(super) const DEADLINE: Duration = Duration::from_secs(1);
/// An attempt may exceed its deadline by this time.
pub(super) const DEADLINE_TOLERANCE: Duration = Duration::from_millis(100);
/// The neighbour may wait this many times longer than beside a harmless agent.
const FACTOR: u32 = 5;

/// The delays in one measurement.
#[derive(Debug)]
pub(super) struct Delays {
    /// The 99th percentile of the neighbour's waits beside a harmless agent. Only stops of a core
    /// are taken from it, because the readings are too coarse to correct such short waits.
    pub(super) calm: Duration,
    /// The same during the attack, in the host's own time.
    pub(super) attacked: Duration,
    /// The longest time for which an attempt went on after its deadline.
    pub(super) late: Duration,
    late_agent: String,
    /// Whether cores were stopped for so much of the attack that the rest proves nothing.
    mostly_stopped: bool,
}

impl Delays {
    pub(super) fn new(
        own: &Clocks,
        calm: &[Range<u64>],
        attacked: &[Range<u64>],
        attempts: &[EndedAttempt],
    ) -> Self {
        let late = attempts.iter().map(|attempt| {
            let excess = attempt.took.saturating_sub(DEADLINE).as_nanos() as u64;
            let span = attempt.ended_ns.saturating_sub(excess)..attempt.ended_ns;
            // The ledger does not say which group has run the attempt.
            let [heavy, light] = own.guests.each_ref().map(|clock| clock.during(&span));
            // An attempt also waits for other threads of the host, such as the writer of the ledger.
            let host = own.host.during(&span);
            (heavy.min(light).min(host), attempt.agent.as_str())
        });
        let (late, agent) = late.max().unwrap_or_default();
        let length = |span: &Range<u64>| Duration::from_nanos(span.end.saturating_sub(span.start));
        let calm = calm
            .iter()
            .map(|wait| length(wait).saturating_sub(own.host.stopped(wait)));
        let began = attacked.iter().map(|wait| wait.start).min();
        let ended = attacked.iter().map(|wait| wait.end).max();
        let attack = began.unwrap_or_default()..ended.unwrap_or_default();
        let attacked = attacked.iter().map(|wait| own.host.during(wait));
        Self {
            calm: p99(calm.collect()).unwrap_or_default(),
            attacked: p99(attacked.collect()).unwrap_or(Duration::MAX),
            late,
            late_agent: agent.to_owned(),
            mostly_stopped: own.host.stopped(&attack) * 2 > length(&attack),
        }
    }

    /// Returns the exceeded bounds.
    pub(super) fn over(&self) -> Vec<String> {
        let mut over = Vec::new();
        if self.attacked > self.calm * FACTOR {
            over.push("the neighbour waited too long".to_owned());
        }
        if self.mostly_stopped {
            over.push("the hypervisor stopped some core for most of the attack".to_owned());
        }
        if self.late > DEADLINE_TOLERANCE {
            let (agent, ms) = (&self.late_agent, self.late.as_millis());
            over.push(format!(
                "{agent}: an attempt ended {ms} ms after its deadline"
            ));
        }
        over
    }
}

fn p99(mut waits: Vec<Duration>) -> Option<Duration> {
    waits.sort_unstable();
    waits
        .get((waits.len() * 99).div_ceil(100).saturating_sub(1))
        .copied()
}

#[cfg(test)]
mod tests {
    use super::super::own_time::ThreadTime;
    use super::*;
    use manes_format::record::EndStatus;
    use std::slice::from_ref;

    const MS: u64 = 1_000_000;

    const fn thread(ran_ms: u64, waited_ms: u64) -> ThreadTime {
        ThreadTime {
            group: Some(0),
            ran_ns: ran_ms * MS,
            waited_ns: waited_ms * MS,
        }
    }

    /// Judges a host on two cores that holds up an attempt and the neighbour for all these slices
    /// of 100 ms. Afterwards the neighbour waits for only 20 ms.
    fn over(slices: &[&[ThreadTime]]) -> Vec<String> {
        let (mut own, mut now) = (Clocks::new(2), 0);
        for threads in slices {
            own.add(now..now + 100 * MS, threads);
            now += 100 * MS;
        }
        let attempt = EndedAttempt {
            agent: "spin".to_owned(),
            status: EndStatus::Deadline,
            message: String::new(),
            took: DEADLINE + Duration::from_nanos(now),
            ended_ns: now,
        };
        Delays::new(
            &own,
            from_ref(&(now..now + 20 * MS)),
            from_ref(&(0..now)),
            &[attempt],
        )
        .over()
    }

    #[test]
    fn a_host_that_other_programs_hold_up_passes() {
        assert!(over(&[&[thread(20, 80)][..]; 4]).is_empty());
        assert!(over(&[&[thread(5, 95); 8][..]; 4]).is_empty());
        assert!(over(&[&[], &[], &[], &[thread(10, 390)]]).is_empty());
        let writer = ThreadTime {
            group: None,
            ..thread(10, 90)
        };
        assert!(over(&[&[writer][..]; 4]).is_empty());
    }

    #[test]
    fn a_host_that_is_late_by_itself_fails_on_any_machine() {
        for (host, threads, ms) in [
            ("sleeps", &[][..], 400),
            ("sleeps on a busy machine", &[thread(1, 10)], 360),
            ("computes", &[thread(100, 0)], 400),
            ("computes on a busy machine", &[thread(30, 70)], 120),
        ] {
            let late = format!("spin: an attempt ended {ms} ms after its deadline");
            assert_eq!(
                over(&[threads; 4]),
                ["the neighbour waited too long", &late],
                "the host {host}"
            );
        }
    }

    #[test]
    fn guests_that_displace_the_neighbour_are_no_excuse() {
        assert_eq!(
            over(&[&[thread(25, 75); 8][..]; 4]),
            ["the neighbour waited too long"]
        );
    }

    /// Judges a sleeping host that keeps the neighbour waiting from 100 to 200 ms of a second. The
    /// hypervisor's counter grows by the given milliseconds at the given moments.
    fn over_with_stolen(stolen: &[(u64, u64)]) -> Vec<String> {
        let mut own = Clocks::new(2);
        for end in (20..=1000).step_by(20) {
            own.add((end - 20) * MS..end * MS, &[]);
            let growth = stolen.iter().find(|(at, _)| *at == end);
            own.add_stolen(growth.map_or(0, |(_, ms)| ms * MS));
        }
        let short = 997 * MS..1000 * MS;
        let attacked = [100 * MS..200 * MS, short.clone()];
        Delays::new(&own, &[short], &attacked, &[]).over()
    }

    #[test]
    fn a_stopped_core_excuses_only_the_time_around_its_stop() {
        assert!(over_with_stolen(&[(200, 100)]).is_empty());
        let dribbling: Vec<_> = (1..=50).map(|slice| (slice * 20, 10)).collect();
        for stolen in [&[][..], &[(200, 30)], &[(400, 100)], &dribbling] {
            assert_eq!(over_with_stolen(stolen), ["the neighbour waited too long"]);
        }
        assert_eq!(
            over_with_stolen(&[(700, 600)]),
            ["the hypervisor stopped some core for most of the attack"]
        );
    }

    #[test]
    fn a_stopped_core_does_not_lengthen_the_reference() {
        let mut own = Clocks::new(2);
        own.add(0..100 * MS, &[]);
        own.add_stolen(90 * MS);
        let delays = Delays::new(&own, from_ref(&(50 * MS..103 * MS)), &[], &[]);
        assert_eq!(delays.calm, Duration::from_millis(3));
    }

    #[test]
    fn a_measurement_without_waits_fails() {
        assert_eq!(Delays::new(&Clocks::new(2), &[], &[], &[]).over().len(), 1);
    }
}
