//! `[notify.GROUP]`: tells a group about its questions, at least once and in order.
//!
//! An entry of the memory has the position of the last delivered question. So the next host, also on another machine, delivers
//! the rest, and repeats one at most.

use crate::error::text;
use crate::signature;
use crate::watches::{Subject, Watches};
use manes_api::{DeadLetter, QuestionView};
use manes_format::record::RecordKind;
use manes_ledger::{Ledger, LedgerError, RecordQuery};
use manes_memory::NOTIFIED;
use manes_runtime::host::{Host, HostError};
use manes_runtime::manifest::{
    Manifest, SecretReference, SignatureScheme, VariableValue, is_plain_http,
};
use manes_runtime::query;
use reqwest::Url;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

/// Longest time until a new manifest is noticed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause after the first failure. Each further pause is twice as long.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// The number of times that a receiver may refuse the content of one notification.
const REFUSALS_MAX: u32 = 3;
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// Slack refuses a block with more than 3,000 characters.
const BLOCK_CHARS_MAX: usize = 1400;
/// The size up to which a notification has the arguments, so that no receiver refuses it for ever.
const ARGUMENTS_BYTES_MAX: usize = 8 << 10;

/// Where a group is notified.
struct Receiver {
    url: Url,
    key: Option<Vec<u8>>,
}

impl Receiver {
    /// Reads the address and the key of a group. This can run programs.
    fn read(manifest: &Manifest, group: &str) -> Result<Self, String> {
        let read = || {
            let section = manifest.notify.get(group).ok_or("the section is missing")?;
            let url = Url::parse(manifest.variable(&section.url, &mut Vec::new())?.reveal()).ok();
            let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
            if let VariableValue::Secret(SecretReference(name)) = &section.url
                && url.as_ref().is_some_and(|url| is_plain_http(url.as_str()))
                && !manifest.secret.get(name).is_some_and(|own| own.plain_http)
            {
                return Err(format!(
                    "the secret address would go over plain HTTP; use https://, or add plain_http = true to [secret.{name}] if nobody else can read this network"
                ));
            }
            let secret = section
                .key
                .as_ref()
                .map(|key| manifest.secret(key))
                .transpose()?;
            Ok(Self {
                url: url.ok_or("`url` is not an address such as https://example.com/hook")?,
                key: secret
                    .map(|secret| signature::key(SignatureScheme::Standard, secret.reveal()))
                    .transpose()?,
            })
        };
        read().map_err(|why: String| format!("[notify.{group}]: {why}"))
    }
}

/// Checks that the notifications of a manifest can be sent.
///
/// # Errors
/// An address or a key cannot be read.
pub fn check(manifest: &Manifest) -> Result<(), String> {
    manifest
        .notify
        .keys()
        .try_for_each(|group| Receiver::read(manifest, group).map(drop))
}

/// Notifies the groups of the active manifest, for as long as this future runs. `address` is where people reach the host.
pub async fn run(host: Arc<Host>, address: Option<String>) {
    let watches = Watches::new(host.ledger().clone());
    loop {
        let manifest = host.manifest();
        let mut tasks = JoinSet::new();
        for group in manifest.notify.keys() {
            let notifier = Notifier {
                host: host.clone(),
                address: address.clone(),
                group: group.clone(),
            };
            tasks.spawn(notifier.run(watches.clone()));
        }
        while Arc::ptr_eq(&manifest, &host.manifest()) {
            sleep(CHECK_INTERVAL).await;
        }
        tasks.shutdown().await;
        for group in manifest.notify.keys() {
            host.sections().remove(&label(group));
        }
    }
}

fn label(group: &str) -> String {
    format!("notify.{group}")
}

struct Notifier {
    host: Arc<Host>,
    address: Option<String>,
    group: String,
}

impl Notifier {
    async fn run(self, watches: Watches) {
        let watch = watches.watch(Subject::Questions);
        let (mut done, mut pause) = (0, FIRST_PAUSE);
        // The record of the last refused question, and the number of its refusals.
        let mut refusals = (0, 0);
        loop {
            let delivered = self.deliver_next(&mut done, &mut refusals).await;
            let problem = delivered
                .as_ref()
                .err()
                .map(|(why, _)| format!("cannot notify the group: {why}"));
            self.host.sections().report(&label(&self.group), problem);
            match delivered {
                Ok(true) => pause = FIRST_PAUSE,
                Ok(false) => watch.woken().await,
                Err((why, wait)) => {
                    let wait = wait.unwrap_or(pause).clamp(FIRST_PAUSE, PAUSE_MAX);
                    tracing::warn!(
                        "cannot notify {}: {why}; the host tries again in {wait:.0?}",
                        self.group
                    );
                    sleep(wait).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                }
            }
        }
    }

    /// Delivers the first open question after the record `done`. Returns false if there is none. An error has the pause that the
    /// receiver has asked for.
    async fn deliver_next(
        &self,
        done: &mut u64,
        refusals: &mut (u64, u32),
    ) -> Result<bool, (String, Option<Duration>)> {
        let failed = |error: HostError| (text(&error), None);
        let key = format!("{NOTIFIED}{}", self.group);
        let Some(letter) = self.next(&key, done).await.map_err(failed)? else {
            return Ok(false);
        };
        self.send(&letter, refusals).await?;
        *done = letter.record;
        self.host
            .write_memory(key, Some(done.to_string()), None, "host")
            .await
            .map_err(failed)?;
        Ok(true)
    }

    async fn next(&self, key: &str, done: &mut u64) -> Result<Option<DeadLetter>, HostError> {
        let stored = self.host.memory().entries().await?.get(key)?;
        let after = stored
            .and_then(|entry| entry.value.parse().ok())
            .unwrap_or(0)
            .max(*done);
        let (ledger, group) = (self.host.ledger().clone(), self.group.clone());
        let found = spawn_blocking(move || first_open(&ledger, &group, after)).await;
        let letter;
        (*done, letter) = found.map_err(|_| HostError::Stopped)??;
        Ok(letter)
    }

    async fn send(
        &self,
        letter: &DeadLetter,
        refusals: &mut (u64, u32),
    ) -> Result<(), (String, Option<Duration>)> {
        // Each try reads the secrets, so that a store that has failed once loses no notification.
        let (manifest, group) = (self.host.manifest(), self.group.clone());
        let receiver = spawn_blocking(move || Receiver::read(&manifest, &group)).await;
        let receiver = receiver
            .unwrap_or_else(|panic| Err(text(&panic)))
            .map_err(|why| (why, None))?;
        // The address can be a credential.
        let failed = |error: reqwest::Error| (text(&error.without_url()), None);
        let client = manes_tls::http_client().timeout(REQUEST_TIMEOUT);
        let body = letter
            .question
            .as_ref()
            .map(|question| self.body(letter, question))
            .unwrap_or_default()
            .to_string();
        let (id, timestamp) = (
            format!("{}-{}", self.group, letter.id),
            (self.host.now_ns() / 1_000_000_000).to_string(),
        );
        let mut request = client.build().map_err(failed)?.post(receiver.url);
        if let Some(key) = &receiver.key {
            request = request.header(
                "webhook-signature",
                signature::sign(key, &id, &timestamp, body.as_bytes()),
            );
        }
        let request = request
            .header("webhook-id", id)
            .header("webhook-timestamp", timestamp);
        let response = request
            .header("content-type", "application/json")
            .body(body)
            .send()
            .await
            .map_err(failed)?;
        let is_refusal = matches!(response.status().as_u16(), 400 | 413 | 422);
        let before = if refusals.0 == letter.record {
            refusals.1
        } else {
            0
        };
        *refusals = (letter.record, before + u32::from(is_refusal));
        match response.status() {
            status if status.is_success() => Ok(()),
            // The receiver refuses this content, and the later questions must not wait for it.
            status if refusals.1 >= REFUSALS_MAX => {
                let (group, id) = (&self.group, letter.id.short());
                tracing::error!(
                    "{group} is not notified of the question {id}, because the receiver refuses it with status {status}; `manes answer {id}` shows it"
                );
                Ok(())
            }
            status => Err((
                format!("status {status}"),
                manes_tls::retry_after(response.headers()),
            )),
        }
    }

    /// `type`, `timestamp` and `data` are those of Standard Webhooks, and `text` and `blocks` those of Slack. Text of users and
    /// agents stands only where Slack finds neither links nor mentions.
    fn body(&self, letter: &DeadLetter, question: &QuestionView) -> Value {
        let (agent, group) = (&letter.agent, &self.group);
        let link = self
            .address
            .as_ref()
            .map(|address| format!("{address}/approvals/{}", letter.id));
        let how = link.as_ref().map_or_else(
            || format!("`manes answer {}`", letter.id.short()),
            |link| format!("<{link}>"),
        );
        let title = format!("{agent} needs an approval of {group}: {how}");
        let arguments = question.arguments.to_string();
        let user = letter
            .user
            .as_ref()
            .map(|user| format!("For {user}: "))
            .unwrap_or_default();
        let call = format!("{user}{} {arguments}", question.about);
        json!({
            "type": "approval.requested",
            "timestamp": letter.time,
            "data": {
                "question": letter.id, "activation": letter.activation, "flow": letter.flow, "group": group, "agent": agent,
                "user": letter.user, "about": question.about.chars().take(BLOCK_CHARS_MAX).collect::<String>(),
                "arguments": (arguments.len() <= ARGUMENTS_BYTES_MAX).then_some(&question.arguments),
                "until": question.until, "link": link, "input": question.input,
            },
            "text": title,
            "blocks": [
                { "type": "section", "text": { "type": "mrkdwn", "text": title } },
                { "type": "section", "text": { "type": "plain_text", "text": slack_text(&call), "emoji": false } },
            ],
        })
    }
}

/// Escapes the three characters that Slack reads as markup. A text that exceeds a block says so first, or a reader would take it for the whole call.
fn slack_text(text: &str) -> String {
    let escaped = text
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    match escaped.char_indices().nth(BLOCK_CHARS_MAX) {
        None => escaped,
        Some((end, _)) => format!(
            "This is only the beginning; open the question to see the whole call: {}…",
            escaped.get(..end).unwrap_or_default()
        ),
    }
}

/// The first open question of a group after the record `after`, and the position up to which there is none.
fn first_open(
    ledger: &Arc<dyn Ledger>,
    group: &str,
    mut after: u64,
) -> Result<(u64, Option<DeadLetter>), LedgerError> {
    let mut positions = ledger.positions(&RecordQuery::DeadLetters)?;
    positions.retain(|position| *position > after);
    for position in positions {
        let record = ledger
            .read_durable(position, 1)?
            .pop()
            .filter(|entry| entry.envelope.kind() == RecordKind::Question);
        if let Some(flow) = record.and_then(|question| question.envelope.flow) {
            let is_wanted = |letter: &DeadLetter| {
                letter.record == position
                    && letter
                        .question
                        .as_ref()
                        .is_some_and(|question| question.people.get(group).is_some())
            };
            if let Some(letter) = query::dead_letters_of(ledger, flow)?
                .1
                .into_iter()
                .find(is_wanted)
            {
                return Ok((after, Some(letter)));
            }
        }
        after = position;
    }
    Ok((after, None))
}
