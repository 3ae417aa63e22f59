//! Measures hostile guests: each one alone beside a neighbour, then all of them together.
//!
//! The neighbour is an agent that answers an event every 25 milliseconds. All its events are
//! created before the attack, each with its due time, so a host that stalls cannot delay them. The
//! neighbour's waits are compared with its waits on the same host beside a harmless agent that is
//! just as busy. All bounds apply to the host's own time. The long attack also takes its pace from
//! that clock: a host that gets a sixth of the machine would otherwise get six times the load.

use super::delays::{DEADLINE, DEADLINE_TOLERANCE, Delays};
use super::own_time::now_ns;
use super::process::{COMMAND, CommandResult, HostExit, HostProcess};
use super::recorded::{EndedAttempt, RecordedRun, TICK, TOCK};
use super::report::{GuestReport, HostMemory};
use super::{ExpectedEnd, GuestSource, HostileGuest, TestGround, catalogue};
use crate::TestHost;
use anyhow::Result;
use manes_format::record::EndStatus;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// The interval between two events for the neighbour. With a shorter interval the neighbour's
/// events would wait for each other as soon as other agents compute.
const EVERY: Duration = Duration::from_millis(25);
/// How long the neighbour gets events: as long as a hostile attempt may take.
const WINDOW: Duration = Duration::from_millis(1_200);
/// The delay between creating the events and the due time of the first one. The attack begins
/// within this time.
const AHEAD: Duration = Duration::from_millis(150);
/// A host may keep this much more memory after an attack.
const MEMORY_KEPT_MAX: u64 = 32 << 20;
/// The time limit for freeing the rest of the memory.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for the events that guests have sent to themselves, after the end of the attack.
const IDLE: Duration = Duration::from_secs(300);
/// The time limit for refusing a component.
const LOAD: Duration = Duration::from_secs(10);
/// The number of attempts that a host runs at a time.
const ATTEMPTS: u32 = 32;
/// The number of windows with harmless agents before all guests attack together. With fewer events
/// the 99th percentile would be the longest wait of all.
const CALM_WINDOWS: u32 = 8;
/// The interval between two attacks by all guests.
const ROUND: Duration = Duration::from_secs(3);

/// The observations during one window.
#[derive(Debug, Default)]
struct NeighbourWindow {
    /// The flows of the neighbour's events.
    flows: Vec<String>,
    /// The errors of failed commands.
    unanswered: Vec<String>,
    /// The duration of the slowest command.
    command: Duration,
}

impl NeighbourWindow {
    fn ran(&mut self, ran: CommandResult) {
        self.command = self.command.max(ran.took);
        if !ran.ok {
            self.unanswered.push(ran.err);
        }
    }

    fn emitted(&mut self, emitted: Result<String>) -> Option<String> {
        emitted
            .map_err(|error| self.unanswered.push(error.to_string()))
            .ok()
    }

    /// Creates the neighbour's events for a window that lasts `slowdown` times as long as usual.
    async fn tick(&mut self, host: &HostProcess, slowdown: u32) {
        let answer = json!([["emit", TOCK, "[]"]]).to_string();
        let count = (WINDOW.as_millis() / EVERY.as_millis()) as u64;
        let every_ms = (EVERY * slowdown).as_millis() as u64;
        let options =
            json!({ "count": count, "every": every_ms, "delay": AHEAD.as_millis() as u64 });
        let flow = self.emitted(
            host.emit("pace.do", &json!([["emit", TICK, answer, options]]))
                .await,
        );
        self.flows.extend(flow);
    }

    /// Sends an event to the neighbour with `manes run`, which waits for the answer.
    async fn ask(&mut self, host: &HostProcess) {
        let question = json!([["emit", "neighbour.answer", "here"]]).to_string();
        self.ran(
            host.command(
                &["run", "--timeout", "600", "neighbour.ask", &question],
                COMMAND,
            )
            .await,
        );
    }

    /// Sends `count` events to an agent.
    async fn send(&mut self, host: &HostProcess, topic: &str, data: &str, count: u32) {
        let sent = host
            .emit(
                "pace.do",
                &json!([["emit", topic, data, { "count": count }]]),
            )
            .await;
        self.emitted(sent);
    }
}

/// Builds a host with the neighbour, a harmless agent, and an agent that creates events.
fn host(slots: u32) -> TestHost {
    TestHost::new()
        .agent("neighbour", "script")
        .subscribe(TICK)
        .subscribe(TOCK)
        .subscribe("neighbour.ask")
        .publish("neighbour.*")
        .results("neighbour.answer")
        // High enough that the neighbour's events wait only for the host, not for each other.
        .line("concurrency = 16")
        .agent("harmless", "script")
        .subscribe("harmless.do")
        .line(&format!("concurrency = {slots}"))
        .agent("pace", "script")
        .subscribe("pace.do")
        .publish(">")
        .limits("drafts_max = 10000")
}

fn limits() -> String {
    format!("deadline_ms = {}", DEADLINE.as_millis())
}

/// Runs the harmless agent. It gets as many attempts as the guest, with the same total computing
/// time as hostile attempts may use.
async fn harmless(host: &HostProcess, events: u32, slots: u32) -> NeighbourWindow {
    let mut phase = NeighbourWindow::default();
    phase.tick(host, 1).await;
    let began = Instant::now();
    let events = events.max(slots);
    let ms = DEADLINE.as_millis() as u64 * u64::from(slots) / u64::from(events);
    phase
        .send(
            host,
            "harmless.do",
            &json!([["compute", ms]]).to_string(),
            events,
        )
        .await;
    phase.ask(host).await;
    sleep_until(began + AHEAD + WINDOW).await;
    phase
}

/// Measures one guest alone.
///
/// # Errors
/// Fails if the measurement itself fails. Harm to the host is a result, not an error.
pub async fn alone(ground: &TestGround, guest: &HostileGuest) -> Result<GuestReport> {
    // If the guest's component must be refused, the host starts with a harmless one in its place.
    let stand_in = HostileGuest {
        component: GuestSource::Built("script"),
        ..*guest
    };
    let initial_guest = if matches!(guest.end, ExpectedEnd::Refused(_)) {
        &stand_in
    } else {
        guest
    };
    let manifest = initial_guest
        .join(host(guest.slots), ground, &limits())?
        .manifest();
    let host = HostProcess::start(ground, guest.name, &manifest).await?;
    let calm = harmless(&host, guest.events, guest.slots).await;
    sleep(DEADLINE_TOLERANCE).await;
    let before = host.resident().unwrap_or_default();
    // Resets the maximum, so that it covers only the attack.
    let _calm = host.peak();

    let mut phase = NeighbourWindow::default();
    phase.tick(&host, 1).await;
    let began = Instant::now();
    let mut over = Vec::new();
    let mut refused = false;
    if let ExpectedEnd::Refused(why) = guest.end {
        let (loaded, ()) = tokio::join!(
            load(&host, ground, guest.name, guest, why),
            phase.ask(&host)
        );
        refused = loaded.refused;
        over.extend(loaded.over);
    }
    if !refused {
        phase
            .send(
                &host,
                &guest.topic(),
                &ground.fill_placeholders(guest.event),
                guest.events,
            )
            .await;
        phase.ask(&host).await;
    }
    sleep_until(began + AHEAD + WINDOW).await;
    let memory = memory(&host, before).await;
    phase.ask(&host).await;
    let measuring = HostMeasurement {
        calm: calm.flows,
        phase,
        memory,
        over,
    };
    let ended = if refused {
        &[][..]
    } else {
        std::slice::from_ref(guest)
    };
    let mut measured = measuring
        .evaluate(host, guest.name, guest.tries, ended)
        .await?;
    if refused {
        measured.ended.insert("refused", 1);
    }
    Ok(measured)
}

/// The result of an attempt to load a component.
struct LoadAttempt {
    refused: bool,
    over: Option<String>,
}

/// Replaces an agent's component with the component of a guest, which the host must refuse.
async fn load(
    host: &HostProcess,
    ground: &TestGround,
    agent: &str,
    guest: &HostileGuest,
    why: &str,
) -> LoadAttempt {
    let file = match ground.component(guest.name, guest.component) {
        Ok(file) => file.to_string_lossy().into_owned(),
        Err(error) => {
            return LoadAttempt {
                refused: true,
                over: Some(format!("{error:#}")),
            };
        }
    };
    let ran = host.command(&["swap", agent, &file], LOAD).await;
    let over = match (ran.ok, ran.err.contains(why)) {
        (true, _) => Some(format!("{}: the host loaded the component", guest.name)),
        (false, true) => None,
        (false, false) => Some(format!(
            "{}: the component was refused for another reason: {}",
            guest.name, ran.err
        )),
    };
    LoadAttempt {
        refused: !ran.ok,
        over,
    }
}

/// Waits until the host has freed the memory that an attack used.
async fn memory(host: &HostProcess, before: u64) -> HostMemory {
    let began = now_ns();
    let returned = loop {
        match host.resident() {
            Some(bytes)
                if bytes > before + MEMORY_KEPT_MAX && host.since(began) < MEMORY_TIMEOUT =>
            {
                sleep(DEADLINE_TOLERANCE).await
            }
            Some(bytes) => break bytes <= before + MEMORY_KEPT_MAX,
            None => break true,
        }
    };
    HostMemory {
        before,
        peak: host.peak(),
        after: host.resident().unwrap_or_default(),
        freed: returned,
    }
}

/// Waits until no agent has work. Until then the attack continues.
async fn idle(host: &HostProcess) {
    let began = now_ns();
    while host.since(began) < IDLE {
        let ran = host.command(&["agents", "--json"], COMMAND).await;
        let answer: serde_json::Value = serde_json::from_str(&ran.out).unwrap_or_default();
        let is_idle = |agent: &serde_json::Value| agent["queued"] == 0 && agent["running"] == 0;
        if answer["agents"]
            .as_array()
            .is_some_and(|agents| agents.iter().all(is_idle))
        {
            return;
        }
        sleep(DEADLINE).await;
    }
}

/// Measures all guests together. They attack again and again for `time` of the host's own time.
///
/// # Errors
/// Fails if the measurement itself fails.
pub async fn together(
    ground: &TestGround,
    guests: &[HostileGuest],
    time: Duration,
) -> Result<GuestReport> {
    let (refused, ended): (Vec<HostileGuest>, Vec<HostileGuest>) = guests
        .iter()
        .copied()
        .partition(|guest| matches!(guest.end, ExpectedEnd::Refused(_)));
    let with_guests = ended.iter().try_fold(host(ATTEMPTS), |host, guest| {
        guest.join(host, ground, &limits())
    })?;
    let manifest = with_guests
        .agent("other", "script")
        .subscribe("other.do")
        .manifest();
    let host = HostProcess::start(ground, "together", &manifest).await?;
    let (mut calm, calm_began) = (Vec::new(), now_ns());
    for _ in 0..CALM_WINDOWS {
        calm.extend(harmless(&host, ATTEMPTS, ATTEMPTS).await.flows);
    }
    sleep(DEADLINE_TOLERANCE).await;
    let before = host.resident().unwrap_or_default();
    // Resets the maximum, so that it covers only the attack.
    let _calm = host.peak();

    let began = now_ns();
    let goes_on = || host.since(began) < time && host.resident().is_some();
    let attack = async {
        let mut phase = NeighbourWindow::default();
        while goes_on() {
            let round = now_ns();
            // One command sends all events, because many commands would take computing time.
            let events = ended
                .iter()
                .map(|guest| json!(["emit", guest.topic(), ground.fill_placeholders(guest.event)]));
            phase.emitted(host.emit("pace.do", &events.collect()).await);
            while goes_on() && host.since(round) < ROUND {
                sleep(DEADLINE_TOLERANCE).await;
            }
        }
        phase
    };
    let loads = async {
        let mut over = Vec::new();
        for guest in &refused {
            let ExpectedEnd::Refused(why) = guest.end else {
                continue;
            };
            over.extend(load(&host, ground, "other", guest, why).await.over);
        }
        over
    };
    let neighbour = async {
        let mut phase = NeighbourWindow::default();
        let mut last_window = calm_began;
        while goes_on() {
            let slowdown = host.slowdown(std::mem::replace(&mut last_window, now_ns()));
            let next = Instant::now() + WINDOW * slowdown;
            phase.tick(&host, slowdown).await;
            phase.ask(&host).await;
            sleep_until(next).await;
        }
        phase
    };
    let (attack, over, mut phase) = tokio::join!(attack, loads, neighbour);
    phase.unanswered.extend(attack.unanswered);
    idle(&host).await;
    let memory = memory(&host, before).await;
    phase.ask(&host).await;
    HostMeasurement {
        calm,
        phase,
        memory,
        over,
    }
    .evaluate(
        host,
        "all together",
        "do all of this again and again",
        &ended,
    )
    .await
}

/// The observations of a host, before its ledger is read.
struct HostMeasurement {
    calm: Vec<String>,
    phase: NeighbourWindow,
    memory: HostMemory,
    over: Vec<String>,
}

impl HostMeasurement {
    /// Stops the host, reads its ledger and compares all results with their bounds.
    async fn evaluate(
        self,
        mut host: HostProcess,
        name: &str,
        tries: &str,
        guests: &[HostileGuest],
    ) -> Result<GuestReport> {
        let Self {
            calm,
            phase,
            memory,
            mut over,
        } = self;
        let lived = host.is_running();
        let ledger = host.ledger();
        let clocks = host.clocks.clone();
        let HostExit {
            clean,
            stderr_end: words,
            controls,
        } = host.stop().await;
        let stopped_ns = now_ns();
        if !lived {
            over.push(format!(
                "the host ended: {}",
                words.lines().last().unwrap_or_default()
            ));
        } else if !clean {
            over.push("the host did not stop on request".to_owned());
        }
        if controls {
            over.push("the host wrote control characters to its terminal".to_owned());
        }
        over.extend(
            phase
                .unanswered
                .first()
                .map(|error| format!("a command failed: {error}")),
        );
        if !memory.freed {
            over.push(format!(
                "{} MiB of memory were not freed",
                (memory.after - memory.before) >> 20
            ));
        }
        let recorded = RecordedRun::read(&ledger, stopped_ns)?;
        let mut attempts = Vec::new();
        for guest in guests {
            let own = |agent: &str| {
                agent == guest.name || agent.strip_suffix("-twin") == Some(guest.name)
            };
            let open = recorded.open.iter().filter(|agent| own(agent)).count();
            let ended: Vec<EndedAttempt> = recorded
                .attempts
                .iter()
                .filter(|attempt| own(&attempt.agent))
                .cloned()
                .collect();
            over.extend(ends(guest, &ended, open));
            attempts.extend(ended);
        }
        let (calm, attacked) = (recorded.waits(&calm), recorded.waits(&phase.flows));
        let delays = Delays::new(&clocks.borrow(), &calm, &attacked, &attempts);
        over.extend(delays.over());
        Ok(GuestReport::new(
            name,
            tries,
            &attempts,
            memory,
            &delays,
            phase.command,
            over,
        ))
    }
}

/// Checks the ends of a guest's attempts, and returns the violations.
fn ends(guest: &HostileGuest, ended: &[EndedAttempt], open: usize) -> Vec<String> {
    let name = guest.name;
    let mut over = Vec::new();
    if ended.is_empty() {
        over.push(format!("{name}: the ledger has no end of an attempt"));
    } else if open > 0 {
        over.push(format!("{name}: the ledger has no end for {open} attempts"));
    }
    // The deadline is so short that every guest may reach it before its own limit. Fuel may run out
    // too, because the fuel that one second uses is not known.
    let expected = |status: EndStatus| match guest.end {
        ExpectedEnd::Ends(ends) => {
            matches!(status, EndStatus::Deadline | EndStatus::OutOfFuel) || ends.contains(&status)
        }
        ExpectedEnd::Refused(_) => true,
    };
    if let Some(other) = ended.iter().find(|attempt| !expected(attempt.status)) {
        over.push(format!(
            "{name}: an attempt ended as {}: {}",
            other.status.name(),
            other.message
        ));
    }
    if ended
        .iter()
        .any(|attempt| attempt.status != EndStatus::Done && attempt.message.is_empty())
    {
        over.push(format!(
            "{name}: the ledger has no reason for the end of an attempt"
        ));
    }
    over
}

/// Returns the guests with these names, or all guests if `names` is empty.
///
/// # Errors
/// Fails if a name is unknown.
pub fn named(names: &[String]) -> Result<Vec<HostileGuest>> {
    if let Some(name) = names
        .iter()
        .find(|name| !catalogue::all().any(|guest| guest.name == **name))
    {
        let known: Vec<&str> = catalogue::all().map(|guest| guest.name).collect();
        anyhow::bail!("unknown guest {name}: the guests are {}", known.join(", "));
    }
    Ok(catalogue::all()
        .filter(|guest| names.is_empty() || names.iter().any(|name| name == guest.name))
        .copied()
        .collect())
}
