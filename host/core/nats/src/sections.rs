//! Connects the sections of `[nats]` to their server. Each has its own connection, so a fault of one stops no other.

use super::incoming::{Origin, receive_from};
use super::known::consumer_name;
use super::losses::Losses;
use super::sink::{Progress, count_unpublished, note_progress, publish_section};
use super::source::{self, Source};
use super::{LOOK, repeat};
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use manes_cluster::{
    Credentials, Problem, Publisher, ServerError, SharedAddress, SharedLedger, UserServer,
};
use manes_policy::topic::Pattern;
use manes_runtime::host::Host;
use manes_runtime::manifest::{Manifest, NatsInput, NatsOutput, VariableValue};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::sync::mpsc;

pub use super::known::KnownInputs;
pub use super::losses::UnreportedLosses;

/// The longest time for which the start of a host waits for the sections.
pub const SUBSCRIBING_MAX: Duration = Duration::from_secs(5);

/// The time between two questions for the backlog of a stream.
const COUNT_EVERY: Duration = Duration::from_secs(5);

const URL: &str = "NATS_URL";

/// The server of the sections, with the credentials that it may get.
///
/// A manifest may come from a stranger. So the secret ones go only to a server that the user has named: that of the ledger, or the
/// one in `NATS_URL`.
fn server(
    ledger: Option<&SharedAddress>,
    manifest: &Manifest,
) -> Result<(SharedAddress, Credentials), String> {
    let parsed = |url: &str, place: &str| {
        let address = SharedAddress::of_servers(url);
        address.ok_or_else(|| format!("{place} is not an address such as nats://127.0.0.1:4222"))
    };
    let variable = std::env::var(URL).ok().filter(|url| !url.is_empty());
    let of_user = variable.map(|url| parsed(&url, URL)).transpose()?;
    let named = Vec::from_iter(of_user.into_iter().chain(ledger.cloned()));
    let address = match &manifest.nats.url {
        Some(url) => parsed(
            manifest.variable(url, &mut Vec::new())?.reveal(),
            "`url` in [nats]",
        )?,
        None => (named.first().cloned())
            .ok_or("[nats] names no server; add url = \"nats://HOST:PORT\", or set NATS_URL")?,
    };
    let credentials = Credentials::from_variables(|name| std::env::var(name).ok());
    Ok(
        match named.iter().any(|one| one.servers() == address.servers()) {
            true => (address, credentials),
            false => (address, credentials.without_secrets()),
        },
    )
}

/// Refuses a manifest whose sections could never connect. `ledger` is the address of a shared ledger.
///
/// # Errors
/// No server is named, or its address is invalid.
pub fn check(ledger: Option<&SharedAddress>, manifest: &Manifest) -> Result<(), String> {
    let nats = &manifest.nats;
    match nats.inputs.is_empty() && nats.outputs.is_empty() {
        true => Ok(()),
        false => server(ledger, manifest).map(drop),
    }
}

async fn connect(
    ledger: Option<&SharedAddress>,
    manifest: Arc<Manifest>,
) -> Result<UserServer, ServerError> {
    let ledger = ledger.cloned();
    // A secret can come from a command.
    let found = tokio::task::spawn_blocking(move || server(ledger.as_ref(), &manifest)).await;
    let (address, credentials) = found.map_err(ServerError::new)?.map_err(ServerError::new)?;
    UserServer::connect(&address, &credentials).await
}

fn subjects_of(output: &NatsOutput) -> &str {
    let own = output.subject.as_ref();
    own.map_or(output.topic.as_str(), |subject| subject.as_str())
}

/// Tries each section without changing anything. A success comes with a remark for the user, which may be empty.
pub async fn try_all(
    ledger: Option<&SharedAddress>,
    manifest: &Manifest,
    known: &KnownInputs,
) -> Vec<(String, Result<&'static str, ServerError>)> {
    let connect = || connect(ledger, Arc::new(manifest.clone()));
    let mut tried = Vec::new();
    for (name, input) in &manifest.nats.inputs {
        let reached = async { try_input(&connect().await?, manifest, (name, input), known).await };
        tried.push((format!("[nats.in.{name}]"), reached.await));
    }
    for (name, output) in &manifest.nats.outputs {
        let reached = async {
            let server = connect().await?;
            let stream = output.stream.as_deref();
            let publisher = Publisher::open(server, stream, subjects_of(output)).await?;
            if publisher.discards_all() {
                return Err(ServerError::new(
                    "its stream discards every message, because it has interest retention and no consumer; create the consumer first",
                ));
            }
            match publisher.duplicate_window() == Some(Duration::ZERO) {
                true => Err(ServerError::new(
                    "its stream stores a message twice if a confirmation is lost; give the stream a `duplicate_window`",
                )),
                false => Ok(""),
            }
        };
        tried.push((format!("[nats.out.{name}]"), reached.await));
    }
    tried
}

async fn try_input(
    server: &UserServer,
    manifest: &Manifest,
    (section, input): (&str, &NatsInput),
    known: &KnownInputs,
) -> Result<&'static str, ServerError> {
    let subject = input.subject.as_ref().map(|subject| subject.as_str());
    let Some(stream) = &input.stream else {
        let subscribed = server.subscribe(subject.unwrap_or_default()).await;
        return subscribed.map(|_| "");
    };
    let (stored, is_queue) = server.describe(stream, subject).await?;
    // The check of the manifest has compared only the subjects that the sections name.
    let stored = stored.iter().filter(|_| subject.is_none());
    let stored: Vec<Pattern> = stored.filter_map(|one| one.parse().ok()).collect();
    for (name, output) in &manifest.nats.outputs {
        let written = subjects_of(output).parse();
        if written.is_ok_and(|written| stored.iter().any(|one| one.overlaps(&written))) {
            return Err(ServerError::new(format!(
                "the stream {stream} also stores the messages of [nats.out.{name}], which would become dead letters; add a `subject` that leaves them out"
            )));
        }
    }
    if let Some(reading) = source::reading(input, "") {
        let is_own = |consumer: &str| {
            let rest = consumer
                .strip_prefix("manes-")
                .and_then(|rest| rest.split_once('-'));
            rest.is_some_and(|(_, name)| name == section)
        };
        Box::pin(known.check_rename(server, manifest, (section, reading))).await?;
        let has_position = known.continues(section, stream);
        Box::pin(server.check_reading(reading, is_own, has_position)).await?;
    }
    Ok(match is_queue {
        true => ", and takes its messages out of a work queue, so that no other program gets them",
        false => "",
    })
}

/// Exchanges events for the sections of the active manifest. `starting` is dropped when each input has tried to connect.
pub async fn exchange(
    ledger: Option<&SharedAddress>,
    host: &Host,
    shared: Option<&SharedLedger>,
    starting: mpsc::Sender<()>,
    unreported: &UnreportedLosses,
) -> Infallible {
    let mut starting = Some(starting);
    let mut running = BTreeSet::new();
    let mut tasks: FuturesUnordered<BoxFuture<'_, String>> = FuturesUnordered::new();
    loop {
        for section in Section::all(&host.manifest()) {
            if running.insert(section.label()) {
                let starting = starting.clone();
                tasks.push(Box::pin(run(ledger, host, section, starting, unreported)));
            }
        }
        drop(starting.take());
        tokio::select! {
            Some(label) = tasks.next() => {
                running.remove(&label);
                host.sections().remove(&label);
            }
            () = tokio::time::sleep(LOOK) => {}
        }
        if let Some(shared) = shared {
            let all = host.sections().all().into_iter();
            let all = all.filter(|section| section.kind() == "nats");
            let all = Vec::from_iter(all.filter_map(|section| section.problem));
            shared.set_problem(Problem::Subjects, (!all.is_empty()).then(|| all.join("; ")));
        }
    }
}

/// All that the manifest says about one section.
#[derive(PartialEq)]
struct Section {
    url: Option<VariableValue>,
    name: String,
    direction: Direction,
}

#[derive(PartialEq)]
enum Direction {
    In(NatsInput),
    Out(NatsOutput),
}

impl Section {
    fn all(manifest: &Manifest) -> Vec<Self> {
        let nats = manifest.nats.clone();
        let inputs = (nats.inputs.into_iter()).map(|(name, one)| (name, Direction::In(one)));
        let outputs = (nats.outputs.into_iter()).map(|(name, one)| (name, Direction::Out(one)));
        let section = |(name, direction)| Self {
            url: manifest.nats.url.clone(),
            name,
            direction,
        };
        inputs.chain(outputs).map(section).collect()
    }

    fn label(&self) -> String {
        match self.direction {
            Direction::In(_) => format!("nats.in.{}", self.name),
            Direction::Out(_) => format!("nats.out.{}", self.name),
        }
    }
}

/// Runs a section until the manifest changes it, and returns its label. Other changes leave it alone, with its waiting messages.
async fn run(
    ledger: Option<&SharedAddress>,
    host: &Host,
    section: Section,
    starting: Option<mpsc::Sender<()>>,
    unreported: &UnreportedLosses,
) -> String {
    let (label, name) = (section.label(), section.name.as_str());
    let report = |why: Option<String>| {
        host.sections().change(&label, |state| state.problem = why);
    };
    report(None);
    let lost: Arc<AtomicU64> = match &section.direction {
        Direction::In(_) => unreported.of(name),
        Direction::Out(_) => Arc::default(),
    };
    let mut losses = Losses::new(name, &lost);
    let progress = Mutex::new(Progress::default());
    let working = async {
        match &section.direction {
            Direction::In(input) => {
                let starting = Mutex::new(starting);
                let what = format!("receive the events of [{label}]");
                let task = || {
                    receive(
                        ledger,
                        host,
                        (name, input),
                        &lost,
                        starting.lock().take(),
                        report,
                    )
                };
                let counting = count_waiting(ledger, host, (name, input), &label);
                tokio::join!(repeat(report, &what, task), counting).0
            }
            Direction::Out(output) => {
                drop(starting);
                let what = format!("publish the events of [{label}]");
                let task = || publish(ledger, host, (name, output), &progress);
                // A message that waits long for its answer is no sign of recovery.
                let report = |why: Option<String>| {
                    if why.is_some() || !progress.lock().is_busy {
                        report(why);
                    }
                };
                let counting = count_unpublished(host, (name, output), &progress);
                tokio::join!(repeat(report, &what, task), counting).0
            }
        }
    };
    let changed = async {
        while Section::all(&host.manifest()).contains(&section) {
            losses.report_if_due(host).await;
            tokio::time::sleep(LOOK).await;
        }
    };
    tokio::select! {
        () = changed => {}
        never = Box::pin(working) => match never {},
    }
    losses.report(host).await;
    if let Direction::Out(output) = &section.direction
        && let Err(error) = Box::pin(note_progress(host, (name, output), &progress)).await
    {
        tracing::warn!("[{label}] may repeat its last messages: {error}");
    }
    section.label()
}

/// Reports the backlog of an input with a stream. The section itself reports why its server does not answer.
async fn count_waiting(
    ledger: Option<&SharedAddress>,
    host: &Host,
    (name, input): (&str, &NatsInput),
    label: &str,
) {
    let Some(stream) = &input.stream else { return };
    let consumer = consumer_of(host, name);
    let mut server = None;
    loop {
        tokio::time::sleep(COUNT_EVERY).await;
        if server.is_none() {
            server = connect(ledger, host.manifest()).await.ok();
        }
        let backlog = match &server {
            Some(server) => server.backlog(stream, &consumer).await.ok(),
            None => None,
        };
        host.sections()
            .change(label, |state| state.backlog = backlog);
        server = server.filter(|_| backlog.is_some());
    }
}

fn consumer_of(host: &Host, name: &str) -> String {
    consumer_name(&host.ledger().id().short(), name)
}

async fn receive(
    ledger: Option<&SharedAddress>,
    host: &Host,
    (name, input): (&str, &NatsInput),
    lost: &Arc<AtomicU64>,
    starting: Option<mpsc::Sender<()>>,
    report: impl Fn(Option<String>),
) -> Result<Infallible, ServerError> {
    let server = connect(ledger, host.manifest()).await?;
    let subject = input.subject.as_ref().map(|subject| subject.as_str());
    let consumer = consumer_of(host, name);
    let (source, incoming) = match source::reading(input, &consumer) {
        Some(reading) => {
            let opened = Source::of_section(host, &server, (name, reading), || drop(starting));
            let (source, incoming) = Box::pin(opened).await?;
            (Some(source), incoming)
        }
        None => {
            let subscribed = server.subscribe(subject.unwrap_or_default()).await;
            drop(starting);
            (None, subscribed?)
        }
    };
    incoming.count_losses_in(lost);
    receive_from(
        host,
        incoming,
        Origin::Section(name, input),
        source.as_ref(),
        report,
    )
    .await
}

async fn publish(
    ledger: Option<&SharedAddress>,
    host: &Host,
    (name, output): (&str, &NatsOutput),
    progress: &Mutex<Progress>,
) -> Result<Infallible, ServerError> {
    // Nothing more leaves until the ledger knows what has left.
    Box::pin(note_progress(host, (name, output), progress)).await?;
    let server = connect(ledger, host.manifest()).await?;
    let publisher = Publisher::open(server, output.stream.as_deref(), subjects_of(output)).await?;
    publish_section(host, (name, output), publisher, progress).await
}
