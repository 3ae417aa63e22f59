//! Threads for guests, separate from the threads of the host.
//!
//! Guests may occupy all of their own threads. The router, the ledger, the control interface and
//! signals have other threads. Guests cannot occupy these threads, and the operating system prefers
//! them.
//!
//! The guests have two groups of threads. Light agents have computed little in their recent
//! attempts, and have the first group to themselves. So their attempts do not queue behind those of
//! heavy agents, or behind a single long instruction such as `memory.copy`. An attempt stays in its
//! group. So the first long attempts of a light agent still share the threads of other light agents.
//!
//! Each group has twice as many threads as there are cores. Attempts that compute for a long time
//! take turns, and so do all attempts of agents that compute much. Together they use at most one
//! thread for each core. So a short attempt finds a free thread in either group.

use manes_system::os::lower_thread_priority;
use parking_lot::Mutex;
use std::cell::Cell;
use std::collections::HashMap;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

/// The number of tasks that a thread runs before it checks timers and sockets. Each task may take a
/// whole epoch, and an attempt must end soon after its deadline.
const TASKS_BETWEEN_TIMERS: u32 = 2;
/// The number of tasks that a thread runs before it looks for new ones. With a larger number, a new
/// attempt would wait until each running attempt had many turns.
const TASKS_BETWEEN_NEW_ONES: u32 = 2;
/// The priority of the threads for heavy agents, as for `nice`. If the host's own threads have work, they get about
/// three times as much time.
const NICE: i32 = 5;
/// The priority of the threads for light agents. They get twice as much time as those for heavy
/// agents, and less than the host's own threads.
const NICE_LIGHT: i32 = 2;
/// The computing time after which an attempt has to take turns, and its agent is heavy. Most
/// attempts end earlier.
const ATTEMPT_TIME_WITHOUT_TURNS: Duration = Duration::from_millis(5);
/// The period for which the load of an agent is remembered. The current and the previous period
/// count.
const PERIOD: Duration = Duration::from_secs(5);
/// The computing time within one second after which an agent is heavy, and all its attempts take
/// turns. A higher limit lets a flood of short attempts stay longer among the light agents. With a
/// lower one, an agent with a hundred short attempts per second waits behind all heavy agents.
const AGENT_TIME_WITHOUT_TURNS: Duration = Duration::from_millis(100);
/// Reading the computing time of a thread is a system call, and most steps of an attempt are short. So a step may be
/// counted as this much longer than it was. It is never counted as shorter.
const CPU_TIME_ERROR_MAX: Duration = Duration::from_micros(250);
const SECOND: Duration = Duration::from_secs(1);

/// How much an agent has computed recently. This decides which threads run its next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AgentLoad {
    /// All recent attempts were short, and used little time together.
    Light,
    /// Any other agent, and an agent whose first attempt has not begun. Only further attempts make an
    /// agent light again. Otherwise it could pause before each attack.
    Heavy,
}

/// Runs the tasks of guests.
#[derive(Debug, Clone)]
pub struct AgentThreads {
    light: ThreadGroup,
    heavy: ThreadGroup,
}

impl AgentThreads {
    /// Starts both groups of threads. If the host runs on a single thread, as in a simulation, its
    /// guests run on that thread too.
    ///
    /// # Errors
    /// Fails if the operating system does not provide the threads.
    pub fn new() -> io::Result<Self> {
        LazyLock::force(&STREAMS);
        Ok(Self {
            light: ThreadGroup::new("manes-light", NICE_LIGHT)?,
            heavy: ThreadGroup::new("manes-heavy", NICE)?,
        })
    }

    /// Runs a task on one of the threads for agents with this load.
    pub fn spawn<F>(&self, load: AgentLoad, task: F) -> JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        match load {
            AgentLoad::Light => self.light.handle.spawn(task),
            AgentLoad::Heavy => self.heavy.handle.spawn(task),
        }
    }
}

/// Threads that share their queues of tasks.
#[derive(Debug, Clone)]
struct ThreadGroup {
    handle: Handle,
    /// Stops the threads when the last user is dropped.
    _own: Option<Arc<OwnedRuntime>>,
}

#[derive(Debug)]
struct OwnedRuntime(Option<Runtime>);

impl Drop for OwnedRuntime {
    fn drop(&mut self) {
        // This does not wait for the tasks, because waiting is not allowed inside a task.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl ThreadGroup {
    fn new(name: &str, nice: i32) -> io::Result<Self> {
        let host = Handle::current();
        if host.runtime_flavor() == RuntimeFlavor::CurrentThread {
            return Ok(Self {
                handle: host,
                _own: None,
            });
        }
        let runtime = Builder::new_multi_thread()
            .thread_name(name)
            .worker_threads(2 * cores())
            .event_interval(TASKS_BETWEEN_TIMERS)
            .global_queue_interval(TASKS_BETWEEN_NEW_ONES)
            .on_thread_start(move || lower_thread_priority(nice))
            .enable_all()
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            _own: Some(Arc::new(OwnedRuntime(Some(runtime)))),
        })
    }
}

/// The threads for streams. New threads inherit the priority of their creator, so [`AgentThreads::new`] starts them.
static STREAMS: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread()
        .thread_name("manes-streams")
        .on_thread_start(|| lower_thread_priority(NICE_LIGHT))
        .enable_all()
        .build()
});

/// Runs work that mostly passes on the pieces of a stream. Dropping the future stops it.
///
/// In the task of an attempt, each piece would wake the guest. And the threads of guests check their sockets after
/// every few tasks, so streams have threads of their own, with the priority of light agents.
pub async fn beside_guests<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let mut task = JoinSet::new();
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::MultiThread if let Ok(streams) = &*STREAMS => {
            task.spawn_on(work, streams.handle())
        }
        _ => task.spawn(work),
    };
    match task.join_next().await {
        Some(Ok(result)) => result,
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime shuts down, and drops this future too.
        _ => std::future::pending().await,
    }
}

/// Gives the calling thread the low priority of heavy agents.
/// Long work in the background uses this, so that it does not displace agents.
pub fn use_agent_priority() {
    lower_thread_priority(NICE);
}

/// The computing time of this thread, at most [`CPU_TIME_ERROR_MAX`] before `now`.
fn recent_cpu_time(now: Instant) -> Duration {
    thread_local!(static LAST: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) });
    let recent = LAST
        .get()
        .filter(|(at, _)| now.saturating_duration_since(*at) <= CPU_TIME_ERROR_MAX);
    let last = recent.unwrap_or_else(|| {
        let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
        (now, time.try_into().unwrap_or_default())
    });
    LAST.set(Some(last));
    last.1
}

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Lets attempts take turns if they or their agents compute much.
#[derive(Debug, Clone)]
pub struct ComputeTurns {
    /// One permit for each core.
    turns: Arc<Semaphore>,
    /// The recent computing time of each agent.
    agents: Arc<Mutex<HashMap<String, Arc<Mutex<AgentComputeTime>>>>>,
}

impl ComputeTurns {
    /// The state at the start of a host: no agent has computed anything.
    #[must_use]
    pub fn new() -> Self {
        Self {
            turns: Arc::new(Semaphore::new(cores())),
            agents: Arc::default(),
        }
    }

    /// Returns the recent load of an agent.
    #[must_use]
    pub fn load(&self, agent: &str) -> AgentLoad {
        let agents = self.agents.lock();
        agents.get(agent).map_or(AgentLoad::Heavy, |computed| {
            let computed = computed.lock();
            computed.load()
        })
    }

    /// Starts to measure a new attempt of an agent.
    #[must_use]
    pub fn attempt(&self, agent: &str) -> AttemptComputeTime {
        let mut agents = self.agents.lock();
        let agent = match agents.get(agent) {
            Some(computed) => computed.clone(),
            None => agents
                .entry(agent.to_owned())
                .or_insert_with(|| Arc::new(Mutex::new(AgentComputeTime::new())))
                .clone(),
        };
        AttemptComputeTime {
            turns: self.turns.clone(),
            agent,
            time: Duration::ZERO,
        }
    }
}

impl Default for ComputeTurns {
    fn default() -> Self {
        Self::new()
    }
}

/// The recent computing time of an agent.
#[derive(Debug)]
struct AgentComputeTime {
    /// The start of the current period.
    since: Instant,
    current: PeriodComputeTime,
    previous: PeriodComputeTime,
    /// The start of the current second, and the computing time in it.
    second: (Instant, Duration),
}

/// The computing time of an agent in one period.
#[derive(Debug, Default, Clone, Copy)]
struct PeriodComputeTime {
    busiest_second: Duration,
    longest_attempt: Duration,
}

impl AgentComputeTime {
    fn new() -> Self {
        Self {
            since: Instant::now(),
            current: PeriodComputeTime::default(),
            previous: PeriodComputeTime::default(),
            second: (Instant::now(), Duration::ZERO),
        }
    }

    /// Adds `time` of an attempt that has computed for `attempt_time` up to now.
    fn add(&mut self, now: Instant, time: Duration, attempt_time: Duration) {
        let passed = now.saturating_duration_since(self.since);
        if passed >= PERIOD {
            self.previous = if passed < 2 * PERIOD {
                self.current
            } else {
                PeriodComputeTime::default()
            };
            self.since = now;
            self.current = PeriodComputeTime::default();
        }
        if now.saturating_duration_since(self.second.0) >= SECOND {
            self.second = (now, Duration::ZERO);
        }
        self.second.1 += time;
        self.current.busiest_second = self.current.busiest_second.max(self.second.1);
        self.current.longest_attempt = self.current.longest_attempt.max(attempt_time);
    }

    fn is_much(&self) -> bool {
        self.current
            .busiest_second
            .max(self.previous.busiest_second)
            >= AGENT_TIME_WITHOUT_TURNS
    }

    fn load(&self) -> AgentLoad {
        let had_long_attempt = [self.current, self.previous]
            .iter()
            .any(|period| period.longest_attempt >= ATTEMPT_TIME_WITHOUT_TURNS);
        if had_long_attempt || self.is_much() {
            AgentLoad::Heavy
        } else {
            AgentLoad::Light
        }
    }
}

/// The computing time of an attempt.
#[derive(Debug)]
pub struct AttemptComputeTime {
    turns: Arc<Semaphore>,
    agent: Arc<Mutex<AgentComputeTime>>,
    time: Duration,
}

impl AttemptComputeTime {
    /// Runs a part of the attempt. Once the attempt or its agent has computed much, the attempt
    /// waits for its turn each time before it continues.
    pub async fn run<F: Future>(&mut self, work: F) -> F::Output {
        let mut work = pin!(work);
        let mut waits = None;
        poll_fn(|context| {
            let _turn = if self.takes_turns() {
                let turn =
                    waits.get_or_insert_with(|| Box::pin(self.turns.clone().acquire_owned()));
                let Poll::Ready(turn) = turn.as_mut().poll(context) else {
                    return Poll::Pending;
                };
                waits = None;
                Some(turn)
            } else {
                // The attempt does not need a turn now. Dropping the request leaves the turn to
                // others.
                waits = None;
                None
            };
            let began = Instant::now();
            let cpu = recent_cpu_time(began);
            let done = work.as_mut().poll(context);
            let now = Instant::now();
            let mut time = now.saturating_duration_since(began);
            // Only time on a core counts. The operating system may have given the core to another
            // thread in between.
            if time > CPU_TIME_ERROR_MAX {
                time = time.min(recent_cpu_time(now).saturating_sub(cpu));
            }
            self.time += time;
            self.agent.lock().add(now, time, self.time);
            done
        })
        .await
    }

    fn takes_turns(&self) -> bool {
        self.time >= ATTEMPT_TIME_WITHOUT_TURNS || self.agent.lock().is_much()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(1);

    #[test]
    fn an_agent_is_heavy_before_its_first_attempt() {
        let turns = ComputeTurns::new();
        assert_eq!(turns.load("new"), AgentLoad::Heavy);
        drop(turns.attempt("new"));
        assert_eq!(turns.load("new"), AgentLoad::Light);
    }

    #[test]
    fn one_long_attempt_makes_an_agent_heavy_for_two_periods() {
        let mut agent = AgentComputeTime::new();
        let start = agent.since;
        agent.add(start, SHORT, ATTEMPT_TIME_WITHOUT_TURNS);
        assert_eq!(agent.load(), AgentLoad::Heavy);
        assert!(!agent.is_much());
        agent.add(start + PERIOD, SHORT, SHORT);
        assert_eq!(agent.load(), AgentLoad::Heavy);
        agent.add(start + 2 * PERIOD, SHORT, SHORT);
        assert_eq!(agent.load(), AgentLoad::Light);
    }

    #[test]
    fn many_short_attempts_make_an_agent_heavy() {
        let mut agent = AgentComputeTime::new();
        for _ in 0..AGENT_TIME_WITHOUT_TURNS.as_millis() {
            assert_eq!(agent.load(), AgentLoad::Light);
            agent.add(agent.since, SHORT, SHORT);
        }
        assert_eq!(agent.load(), AgentLoad::Heavy);
    }

    #[test]
    fn an_agent_with_a_steady_small_load_stays_light() {
        let mut agent = AgentComputeTime::new();
        let start = agent.since;
        // 80 attempts per second for 20 seconds use 8 % of a core.
        for attempt in 0..1_600 {
            agent.add(start + SECOND * attempt / 80, SHORT, SHORT);
            assert_eq!(agent.load(), AgentLoad::Light);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn light_agents_have_a_higher_priority_than_heavy_ones() {
        use rustix::process::getpriority_process;
        // Only Linux keeps this number for each thread.
        if !manes_system::os::is_linux() {
            return;
        }
        const { assert!(NICE_LIGHT < NICE) };
        let threads = AgentThreads::new().unwrap();
        let own = getpriority_process(None).unwrap();
        for (load, nice) in [(AgentLoad::Light, NICE_LIGHT), (AgentLoad::Heavy, NICE)] {
            let found = threads.spawn(load, async { getpriority_process(None) });
            assert_eq!(found.await.unwrap(), Ok(nice.max(own)));
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_light_agent_runs_while_heavy_agents_block_all_their_threads() {
        let threads = AgentThreads::new().unwrap();
        let release = Arc::new(std::sync::Barrier::new(2 * cores() + 1));
        for _ in 0..2 * cores() {
            let release = release.clone();
            let (started, has_started) = tokio::sync::oneshot::channel();
            threads.spawn(AgentLoad::Heavy, async move {
                started.send(()).unwrap();
                release.wait();
            });
            has_started.await.unwrap();
        }
        let light = threads.spawn(AgentLoad::Light, async move { release.wait() });
        let ended = tokio::time::timeout(Duration::from_secs(60), light).await;
        ended.expect("the light agent got no thread").unwrap();
    }
}
