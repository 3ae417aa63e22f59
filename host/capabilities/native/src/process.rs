//! The running processes of one turn: their lines, their output, their connections and their limits.

use crate::intercept::Interceptor;
use crate::judging::OwnRules;
use crate::news::{News, Reply, Reporter};
use crate::site::Site;
use crate::transcript::Answer;
use manes_engine::abort::AbortReason;
use manes_engine::journal::LastHeard;
use manes_engine::legacy::logins::Logins;
use manes_engine::limits::Limits;
use manes_engine::scheduling::capacity::{Capacity, ProcessMemory};
use manes_manifest::SecretValue;
use manes_process::{Arrival, Life, Usage};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _,
    BufReader,
};
use tokio::net::unix::{OwnedReadHalf, pipe};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The longest line. The agent's limit for calls is usually lower.
const LINE_BYTES_MAX: u64 = 64 << 20;
const OUTPUT_BYTES_MAX: usize = 64 << 10;
const OUTPUT_INTERVAL: Duration = Duration::from_millis(10);
const PROCESSES_MAX: usize = 512;
const CONNECTIONS_MAX: usize = 128;
const MEASURING_INTERVAL: Duration = Duration::from_millis(200);
/// The time for the last words of a process that has ended.
const LAST_WORDS: Duration = Duration::from_millis(300);
/// The time after which a process no longer counts as starting, even if it has made no request.
const STARTING_MAX: Duration = Duration::from_secs(10);
/// The time in which a parent has to load its libraries.
const LOADING_MAX: Duration = Duration::from_secs(300);

/// How to start a process.
pub(crate) struct Start {
    pub(crate) site: Arc<Site>,
    /// Equal for all processes of a turn.
    pub(crate) key: String,
    pub(crate) first_line: String,
    /// The first line of a spare process, if the turn may use one.
    pub(crate) spare_line: Option<String>,
    pub(crate) secrets: Vec<SecretValue>,
    pub(crate) rules: OwnRules,
    pub(crate) heard: LastHeard,
    pub(crate) logins: Option<Logins>,
    /// The header of the agent's section, for advice.
    pub(crate) section: String,
    pub(crate) is_sealed: bool,
    pub(crate) memory_mib: u32,
    pub(crate) limits: Limits,
}

/// Dropping it ends the cell.
pub(crate) struct Process {
    pub(crate) news: mpsc::Receiver<News>,
    /// Who waits for each request, by its number in the record.
    replies: HashMap<u64, Reply>,
    lines: mpsc::UnboundedSender<String>,
    logins: Option<Logins>,
    watch: Arc<Mutex<Option<Watch>>>,
    /// The site and the first line of the next spare process.
    successor: Option<(Arc<Site>, String)>,
    _tasks: JoinSet<()>,
}

/// What a cell holds of the machine.
struct Watch {
    life: Box<dyn Life>,
    site: Arc<Site>,
    memory: ProcessMemory,
    peak_bytes: u64,
    starting: Option<(OwnedSemaphorePermit, Instant)>,
    busy_at: Instant,
}

impl Process {
    /// Waits until the host has room for a process, and starts it.
    pub(crate) async fn start(start: Start, capacity: &Capacity) -> Result<Self, String> {
        let site = start.site;
        let starting = site.starting.clone().acquire_owned().await.ok();
        let memory = capacity.reserve(site.usual_bytes()).await;
        let spare = match &start.spare_line {
            Some(line) => site.spare.take(line).await,
            None => None,
        };
        let cell = match spare {
            Some(cell) => cell,
            None => timeout(LOADING_MAX, site.cells.start(&start.key))
                .await
                .map_err(|_| "its libraries have not loaded in five minutes")??,
        };
        let successor = start.spare_line.map(|line| (site.clone(), line));

        let (sender, news) = mpsc::channel(16);
        let (lines, unsent) = mpsc::unbounded_channel();
        let reporter = Reporter {
            news: sender,
            lines: lines.clone(),
            rules: Arc::new(start.rules),
            heard: start.heard,
            logins: start.logins.clone(),
            secrets: start.secrets,
            section: start.section,
        };
        let interceptor = Interceptor {
            authority: site.authority.clone(),
            reporter: reporter.clone(),
            has_warned_of_budget: Arc::default(),
            body_bytes_max: usize::try_from(start.limits.call_kib << 10).unwrap_or(usize::MAX),
        };
        let now = Instant::now();
        let starting = starting.zip(Some(now));
        let watch = Arc::new(Mutex::new(Some(Watch {
            life: cell.life,
            site,
            memory,
            peak_bytes: 0,
            starting,
            busy_at: now,
        })));
        let (requests, answers) = cell.channel.into_split();
        let mut tasks = JoinSet::new();
        tasks.spawn(write_lines(answers, unsent));
        tasks.spawn(read_lines(requests, reporter.clone()));
        tasks.spawn(read_output(
            cell.output,
            start.limits.log_kib,
            reporter.clone(),
        ));
        tasks.spawn(accept(cell.arrivals, interceptor, start.is_sealed));
        tasks.spawn(enforce(watch.clone(), start.memory_mib, reporter));
        let process = Self {
            news,
            replies: HashMap::new(),
            lines,
            logins: start.logins,
            watch,
            successor,
            _tasks: tasks,
        };
        process.write(start.first_line);
        Ok(process)
    }

    fn write(&self, line: String) {
        let _may_have_ended = self.lines.send(line + "\n");
    }

    /// Notes the number that a request has in the record.
    pub(crate) fn expect(&mut self, number: u64, reply: Reply) {
        self.replies.insert(number, reply);
        self.watch
            .lock()
            .iter_mut()
            .for_each(|watch| watch.starting = None);
    }

    /// Starts a spare process. Nothing limits its time, so call this only after a turn has shown that the loading ends.
    pub(crate) fn prepare_successor(&mut self) {
        if let Some((site, line)) = self.successor.take() {
            tokio::spawn(async move { site.spare.fill(&site.cells, line).await });
        }
    }

    pub(crate) fn answer(&mut self, answer: &Answer) {
        let number = &answer.id;
        let unsealed = self
            .logins
            .as_ref()
            .map(|logins| logins.unseal(&answer.fields));
        let fields = unsealed.unwrap_or_else(|| answer.fields.clone());
        match self.replies.get(number) {
            Some(Reply::Line(id)) => {
                self.write(fields.replacen('{', &format!("{{\"id\":{id},"), 1))
            }
            Some(Reply::Intercepted(client)) => {
                let _may_have_left = client.send(fields);
                if answer.is_result() {
                    self.forget(*number);
                }
            }
            None => {}
        }
    }

    /// The numbers of the requests that a [`News::Cancel`] stands for.
    pub(crate) fn given_up(&self, given: Option<u64>) -> Vec<u64> {
        let is_meant = |reply: &Reply| match reply {
            Reply::Line(id) => Some(*id) == given,
            Reply::Intercepted(client) => client.is_closed(),
        };
        self.replies
            .iter()
            .filter(|(_, reply)| is_meant(reply))
            .map(|(number, _)| *number)
            .collect()
    }

    pub(crate) fn forget(&mut self, number: u64) {
        self.replies.remove(&number);
    }

    /// Waits until the processes have done nothing for this time.
    pub(crate) fn quiet(&self, time: Duration) -> impl Future<Output = ()> + use<> {
        let watch = self.watch.clone();
        let busy_after = move |since| {
            watch
                .lock()
                .as_ref()
                .map(|watch| watch.busy_at)
                .filter(|at| *at > since)
        };
        async move {
            let mut busy_at = Some(Instant::now());
            while let Some(since) = busy_at {
                sleep_until(since + time).await;
                busy_at = busy_after(since);
            }
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(watch) = self
            .watch
            .lock()
            .take()
            .filter(|watch| watch.peak_bytes > 0)
        {
            watch.site.learn(watch.peak_bytes);
        }
    }
}

impl Watch {
    fn measure(&mut self) -> Usage {
        let usage = self.life.usage();
        self.peak_bytes = self.peak_bytes.max(usage.bytes);
        self.memory.set(usage.bytes.max(self.site.usual_bytes()));
        // A process that waits, or that computes for long, does not hold up the others.
        self.starting
            .take_if(|(_, since)| !usage.is_busy || since.elapsed() > STARTING_MAX);
        if usage.is_busy {
            self.busy_at = Instant::now();
        }
        usage
    }
}

/// Ends a cell that exceeds a limit, also while its driver waits for something else.
async fn enforce(watch: Arc<Mutex<Option<Watch>>>, memory_mib: u32, reporter: Reporter) {
    let (what, advice) = loop {
        sleep(MEASURING_INTERVAL).await;
        let usage = watch
            .lock()
            .as_mut()
            .map(Watch::measure)
            .unwrap_or_default();
        if usage.processes > PROCESSES_MAX {
            break (
                format!("the number of the program's processes ({PROCESSES_MAX})"),
                "start fewer at a time".to_owned(),
            );
        } else if usage.bytes > u64::from(memory_mib) << 20 {
            let advice = format!(
                "raise it in {} with: memory_mib = {}",
                reporter.section,
                memory_mib.saturating_mul(2)
            );
            break (
                format!("the memory of the program ({memory_mib} MiB)"),
                advice,
            );
        }
    };
    watch.lock().take();
    reporter
        .send(News::Failed(AbortReason::Limit { what, advice }))
        .await;
}

async fn write_lines(
    mut socket: impl AsyncWrite + Unpin,
    mut lines: mpsc::UnboundedReceiver<String>,
) {
    while let Some(line) = lines.recv().await
        && socket.write_all(line.as_bytes()).await.is_ok()
    {}
}

async fn next_line(from: impl AsyncBufRead + Unpin, bytes_max: u64) -> Option<Vec<u8>> {
    let mut line = Vec::new();
    let read = from.take(bytes_max).read_until(b'\n', &mut line).await;
    matches!(read, Ok(1..)).then_some(line)
}

async fn read_lines(socket: OwnedReadHalf, reporter: Reporter) {
    let mut socket = BufReader::new(socket);
    let why = loop {
        match next_line(&mut socket, LINE_BYTES_MAX).await {
            Some(line) if line.ends_with(b"\n") => {
                if reporter.line(&line).await.is_none() {
                    break "has sent something that is no request";
                }
            }
            Some(line) if line.len() as u64 == LINE_BYTES_MAX => {
                break "has sent a request of more than 64 MiB";
            }
            _ => break "has ended without a result",
        }
    };
    sleep(LAST_WORDS).await;
    reporter.fail(format!("the program's process {why}")).await;
}

/// Reports the output in whole lines, many at a time, because each report takes several records.
async fn read_output(output: pipe::Receiver, kib_max: u64, reporter: Reporter) {
    let (mut output, mut bytes) = (BufReader::with_capacity(OUTPUT_BYTES_MAX, output), 0);
    while let Some(mut lines) = next_line(&mut output, OUTPUT_BYTES_MAX as u64).await {
        let read = lines.len();
        lines.extend(
            output
                .buffer()
                .split_inclusive(|byte| *byte == b'\n')
                .filter(|line| line.ends_with(b"\n"))
                .flatten(),
        );
        output.consume(lines.len() - read);
        if bytes <= kib_max << 10 {
            bytes += lines.len() as u64;
            reporter
                .note("stderr", String::from_utf8_lossy(&lines).into())
                .await;
            sleep(OUTPUT_INTERVAL).await;
        }
    }
}

async fn accept(mut arrivals: mpsc::Receiver<Arrival>, interceptor: Interceptor, is_sealed: bool) {
    let (mut open, reporter) = (JoinSet::new(), &interceptor.reporter);
    while let Some(arrival) = arrivals.recv().await {
        if open.len() >= CONNECTIONS_MAX && open.try_join_next().is_none() {
            reporter
                .warn(format!(
                    "a connection waits, because the program keeps {CONNECTIONS_MAX} others open"
                ))
                .await;
            open.join_next().await;
        }
        match arrival {
            Arrival::Leaving { .. } => {}
            Arrival::Intercepted(stream) => drop(open.spawn(interceptor.clone().serve(stream))),
            // The program learns of the failure only afterwards, when `_held` closes.
            Arrival::Failed {
                address,
                stream: _held,
                ..
            } if is_sealed => reporter.send(News::Sealed(address)).await,
            Arrival::Failed {
                address,
                why,
                stream: _held,
            } => {
                reporter
                    .warn(format!("cannot connect to {address}: {why}"))
                    .await
            }
        }
    }
}
