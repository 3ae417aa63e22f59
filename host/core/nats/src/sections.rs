//! Connects the sections of `[nats]` to their server. Each has its own connection, so a fault of one stops no other.

use super::incoming::{Origin, receive_from};
use super::outgoing::{Progress, publish_section};
use super::{following, repeat};
use futures_util::future::{join_all, join3};
use manes_cluster::{
    Credentials, Problem, Publisher, ServerError, SharedAddress, SharedLedger, StreamReading,
    UserServer,
};
use manes_policy::topic::Pattern;
use manes_runtime::host::Host;
use manes_runtime::manifest::{Manifest, NatsInput, NatsOutput, NatsStart};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The longest time for which the start of a host waits for the sections.
pub const SUBSCRIBING_MAX: Duration = Duration::from_secs(5);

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
) -> Vec<(String, Result<&'static str, ServerError>)> {
    let connect = || connect(ledger, Arc::new(manifest.clone()));
    let mut tried = Vec::new();
    for (name, input) in &manifest.nats.inputs {
        let reached = async { try_input(&connect().await?, manifest, input).await };
        tried.push((format!("[nats.in.{name}]"), reached.await));
    }
    for (name, output) in &manifest.nats.outputs {
        let reached = async {
            let server = connect().await?;
            let stream = output.stream.as_deref();
            match Publisher::open(server, stream, subjects_of(output))
                .await?
                .keeps_duplicates()
            {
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
    input: &NatsInput,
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
) -> Infallible {
    let mut starting = Some(starting);
    following(
        host,
        |manifest| manifest.nats.clone(),
        |nats| {
            let starting = starting.take();
            async move {
                let problems = Mutex::new(BTreeMap::new());
                let report = |what: &str, why: Option<String>| {
                    let mut problems = problems.lock();
                    problems.insert(what.to_owned(), why);
                    let all = Vec::from_iter(problems.values().flatten().cloned());
                    let why = (!all.is_empty()).then(|| all.join("; "));
                    shared.map(|shared| shared.set_problem(Problem::Subjects, why));
                };
                report("", None);
                let report = &report;
                let inputs = join_all(nats.inputs.iter().map(|(name, input)| {
                    let starting = Mutex::new(starting.clone());
                    async move {
                        let what = format!("receive the events of [nats.in.{name}]");
                        repeat(
                            |why| report(&what, why),
                            &what,
                            || receive(ledger, host, (name, input), starting.lock().take()),
                        )
                        .await
                    }
                }));
                drop(starting);
                let outputs = join_all(nats.outputs.iter().map(|(name, output)| async move {
                    let what = format!("publish the events of [nats.out.{name}]");
                    let progress = Mutex::new(Progress::default());
                    repeat(
                        |why| report(&what, why),
                        &what,
                        || publish(ledger, host, (name, output), &progress),
                    )
                    .await
                }));
                join3(inputs, outputs, pending()).await.2
            }
        },
    )
    .await
}

async fn receive(
    ledger: Option<&SharedAddress>,
    host: &Host,
    (name, input): (&str, &NatsInput),
    starting: Option<mpsc::Sender<()>>,
) -> Result<Infallible, ServerError> {
    let server = connect(ledger, host.manifest()).await?;
    let subject = input.subject.as_ref().map(|subject| subject.as_str());
    let incoming = match &input.stream {
        Some(stream) => {
            let reading = StreamReading {
                stream,
                subject,
                consumer: &format!("manes-{}-{name}", host.ledger().id().short()),
                only_new: input.start == Some(NatsStart::New),
            };
            server.read(reading, || drop(starting)).await?
        }
        None => {
            let subscribed = server.subscribe(subject.unwrap_or_default()).await;
            drop(starting);
            subscribed?
        }
    };
    receive_from(host, incoming, Origin::Section(name, input)).await
}

async fn publish(
    ledger: Option<&SharedAddress>,
    host: &Host,
    (name, output): (&str, &NatsOutput),
    progress: &Mutex<Progress>,
) -> Result<Infallible, ServerError> {
    let server = connect(ledger, host.manifest()).await?;
    let publisher = Publisher::open(server, output.stream.as_deref(), subjects_of(output)).await?;
    publish_section(host, (name, output), publisher, progress).await
}
