//! The *own time* of a host: the wall clock, without the time that other programs took from it.
//!
//! Linux counts how long each thread has run, and how long it has waited for a core. A host has
//! lost time to other programs only if its threads waited while they did not use all cores themselves. So a host that
//! sleeps, blocks, or lets its guests displace each other has no such excuse.
//!
//! The threads of guests have clocks of their own, which leave out every wait for a core. The host
//! gives these threads a low priority on purpose, and cannot end an attempt whose thread does not run.
//!
//! A hypervisor can also stop a whole core. Linux counts that as *stolen* time, and not as a wait of
//! any thread, although the timers and threads of that core stand still. No thread tells on which core it
//! waits, so such a stop is left out for the whole host.

use manes_system::System;
use std::collections::HashMap;
use std::fs;
use std::ops::Range;
use std::time::Duration;
use tokio::sync::watch;

/// The interval between two readings of the scheduler's counters.
const SLICE: Duration = Duration::from_millis(20);
/// The unit of the counters in `/proc/stat`.
const TICK_NS: u64 = 10_000_000;
const GUEST_THREADS: [&str; 2] = ["manes-heavy", "manes-light"];
/// This thread wakes all the time, so its waits would excuse a host that does nothing.
const TICKING_THREAD: &str = "manes-epochs";

/// The scheduler's counters for one thread.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ThreadTime {
    /// Its place in [`GUEST_THREADS`], if it runs guests.
    pub(super) group: Option<usize>,
    pub(super) ran_ns: u64,
    pub(super) waited_ns: u64,
}

/// The processor time that a host has asked for between two readings, and the part that it got.
#[derive(Debug, Clone)]
struct Slice {
    span: Range<u64>,
    wanted_ns: u64,
    ran_ns: u64,
    /// Whether the hypervisor had stopped a core.
    stopped: bool,
}

impl Slice {
    fn length(&self) -> u64 {
        self.span.end - self.span.start
    }

    fn overlap(&self, span: &Range<u64>) -> u64 {
        let end = self.span.end.min(span.end);
        end.saturating_sub(self.span.start.max(span.start))
    }
}

/// The clock of some threads. Moments are nanoseconds since 1970, as in the ledger.
#[derive(Debug, Clone)]
pub(super) struct OwnTime {
    /// Waits are excused only while the threads use fewer cores than this.
    cores: u64,
    slices: Vec<Slice>,
}

/// The clocks of a host, and of its two groups of threads for guests.
#[derive(Debug)]
pub(super) struct Clocks {
    pub(super) host: OwnTime,
    pub(super) guests: [OwnTime; 2],
}

impl Clocks {
    pub(super) fn new(cores: u64) -> Self {
        let clock = |cores| OwnTime {
            cores,
            slices: Vec::new(),
        };
        Self {
            host: clock(cores),
            guests: [u64::MAX; 2].map(clock),
        }
    }

    /// Follows a process and its children until the receiver is dropped. Without the counters of
    /// Linux, the own time equals the wall clock.
    pub(super) fn follow(pid: u32) -> watch::Receiver<Self> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let (sender, receiver) = watch::channel(Self::new(cores as u64));
        std::thread::spawn(move || {
            let (mut since, mut known) = (now_ns(), HashMap::new());
            let mut stolen = stolen_ns();
            while !sender.is_closed() {
                std::thread::sleep(SLICE);
                let before = std::mem::replace(&mut stolen, stolen_ns());
                let now = now_ns().max(since);
                let cores = stolen.iter().zip(before);
                let longest = cores.map(|(now, before)| now.saturating_sub(before)).max();
                let growth = threads(pid).into_iter().map(|(id, time)| {
                    let before = known.insert(id, time).unwrap_or_default();
                    ThreadTime {
                        ran_ns: time.ran_ns.saturating_sub(before.ran_ns),
                        waited_ns: time.waited_ns.saturating_sub(before.waited_ns),
                        ..time
                    }
                });
                let growth: Vec<_> = growth.collect();
                sender.send_modify(|own| {
                    own.add(since..now, &growth);
                    own.add_stolen(longest.unwrap_or_default());
                });
                since = now;
            }
        });
        receiver
    }

    /// Adds the amounts by which the counters of the threads have grown during `span`.
    pub(super) fn add(&mut self, span: Range<u64>, threads: &[ThreadTime]) {
        for (group, clock) in self.guests.iter_mut().enumerate() {
            let own = threads.iter().filter(|thread| thread.group == Some(group));
            clock.add(span.clone(), &own.copied().collect::<Vec<_>>());
        }
        self.host.add(span, threads);
    }

    /// Adds the most time that was stolen from one core during the last slice.
    pub(super) fn add_stolen(&mut self, stolen_ns: u64) {
        for clock in self.guests.iter_mut().chain([&mut self.host]) {
            clock.add_stolen(stolen_ns);
        }
    }
}

impl OwnTime {
    fn add(&mut self, span: Range<u64>, threads: &[ThreadTime]) {
        let ran_ns = threads.iter().map(|thread| thread.ran_ns).sum();
        self.slices.push(Slice {
            span,
            wanted_ns: 0,
            ran_ns,
            stopped: false,
        });
        for thread in threads {
            // A wait is counted only when it ends, so a long one belongs to earlier slices too.
            let mut rest = thread.ran_ns + thread.waited_ns;
            for slice in self.slices.iter_mut().rev() {
                let part = rest.min(slice.length());
                slice.wanted_ns += part;
                rest -= part;
                if rest == 0 {
                    break;
                }
            }
        }
    }

    fn add_stolen(&mut self, stolen_ns: u64) {
        // Many short interruptions also add up to a tick now and then, but stop nothing.
        let last = self.slices.last().map_or(0, Slice::length);
        if stolen_ns < (2 * TICK_NS).max(last / 2) {
            return;
        }
        // A stop is counted only when it ends, and the reading follows within its usual interval.
        let mut rest = stolen_ns + SLICE.as_nanos() as u64;
        for slice in self.slices.iter_mut().rev() {
            slice.stopped = true;
            rest = rest.saturating_sub(slice.length());
            if rest < TICK_NS {
                break;
            }
        }
    }

    fn slices(&self, span: &Range<u64>) -> impl Iterator<Item = &Slice> {
        let first = self
            .slices
            .partition_point(|slice| slice.span.end <= span.start);
        let later = self.slices.iter().skip(first);
        later.take_while(|slice| slice.span.start < span.end)
    }

    /// Returns the time between two moments in which the hypervisor had stopped a core.
    pub(super) fn stopped(&self, span: &Range<u64>) -> Duration {
        let stopped = self.slices(span).filter(|slice| slice.stopped);
        Duration::from_nanos(stopped.map(|slice| slice.overlap(span)).sum())
    }

    /// Returns the own time between two moments.
    pub(super) fn during(&self, span: &Range<u64>) -> Duration {
        let lost = |slice: &Slice| {
            let (overlap, length) = (slice.overlap(span), slice.length());
            if slice.stopped {
                return overlap;
            }
            let wanted = slice.wanted_ns.min(self.cores.saturating_mul(length));
            let withheld = wanted.saturating_sub(slice.ran_ns);
            (u128::from(overlap) * u128::from(withheld) / u128::from(wanted.max(length).max(1)))
                as u64
        };
        let lost: u64 = self.slices(span).map(lost).sum();
        Duration::from_nanos(span.end.saturating_sub(span.start + lost))
    }
}

/// Returns the time that the hypervisor has taken from each core.
fn stolen_ns() -> Vec<u64> {
    let counters = fs::read_to_string("/proc/stat").unwrap_or_default();
    // The first line sums all cores.
    let cores = counters.lines().skip(1);
    cores
        .take_while(|line| line.starts_with("cpu"))
        .filter_map(|line| line.split_whitespace().nth(8)?.parse::<u64>().ok())
        .map(|ticks| ticks * TICK_NS)
        .collect()
}

pub(super) fn now_ns() -> u64 {
    System::real().clock.now_ns()
}

/// The threads of a process and of its children, such as compilers, with their ids.
fn threads(pid: u32) -> Vec<(std::ffi::OsString, ThreadTime)> {
    let mut found = Vec::new();
    for task in fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let read = |name| fs::read_to_string(task.path().join(name)).unwrap_or_default();
        let counters: Vec<u64> = read("schedstat")
            .split_whitespace()
            .flat_map(str::parse)
            .collect();
        let name = read("comm");
        let group = GUEST_THREADS.iter().position(|each| *each == name.trim());
        if let [ran_ns, waited_ns, ..] = counters[..]
            && name.trim() != TICKING_THREAD
        {
            found.push((
                task.file_name(),
                ThreadTime {
                    group,
                    ran_ns,
                    waited_ns,
                },
            ));
        }
        found.extend(
            read("children")
                .split_whitespace()
                .flat_map(str::parse)
                .flat_map(threads),
        );
    }
    found
}
