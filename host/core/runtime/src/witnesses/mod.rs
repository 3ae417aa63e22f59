//! `[witness.NAME]`: sends checkpoints to witnesses, and records their answers.
//!
//! No work waits for this. The ledger contains the whole state, so the next host continues, also on another machine.

mod proof;
mod protocol;

use crate::host::Host;
use crate::manifest::WitnessSection;
use crate::query::WitnessState;
use futures_util::future::{BoxFuture, join_all};
use manes_api::error_text as text;
use manes_format::checkpoint;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::witness::{CONFLICT, COSIGNED, WitnessBody};
use manes_system::System;
use proof::Offer;
use protocol::Answer;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};

/// Longest time until a new manifest is noticed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Longest pause after a failure.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// How long a stopping host waits for its witnesses.
pub const LAST_ROUND_MAX: Duration = Duration::from_secs(5);
/// How often a witness may correct the size of its tree in one round.
const CORRECTIONS_MAX: u32 = 3;

/// Serves the witnesses of the active manifest, for as long as this future runs.
pub async fn run(host: Arc<Host>) {
    loop {
        let witnesses = host.manifest().witness.clone();
        let mut tasks = JoinSet::new();
        for (name, section) in witnesses.clone() {
            let host = host.clone();
            tasks.spawn(async move { Witness::new(&host, &name, &section).serve().await });
        }
        while witnesses == host.manifest().witness {
            sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Shows the witnesses the last records of a host that stops. It is meant for [`Host::set_last_duty`].
#[must_use]
pub fn last_round(host: &Host) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let manifest = host.manifest();
        join_all(manifest.witness.iter().map(|(name, section)| async move {
            let witness = Witness::new(host, name, section);
            let round = timeout(LAST_ROUND_MAX, witness.round(false)).await;
            if let Err(why) = round.unwrap_or_else(|_| Err("it does not answer in time".to_owned()))
            {
                tracing::warn!("the witness {name} has not cosigned the latest records: {why}");
            }
        }))
        .await;
    })
}

struct Witness<'a> {
    host: &'a Host,
    name: &'a str,
    section: &'a WitnessSection,
}

impl<'a> Witness<'a> {
    const fn new(host: &'a Host, name: &'a str, section: &'a WitnessSection) -> Self {
        Self {
            host,
            name,
            section,
        }
    }

    async fn serve(&self) {
        // A ledger that was rolled back has no new records, but the witness must still be asked.
        let (mut is_first, mut reported) = (true, None);
        loop {
            let failure = self.round(is_first).await.err();
            let mut pause = self.section.every();
            match &failure {
                None => is_first = false,
                Some(why) => {
                    pause = pause.min(RETRY_INTERVAL);
                    if failure != reported {
                        let name = self.name;
                        tracing::warn!(
                            "the witness {name} does not cosign: {why}; the host keeps trying"
                        );
                    }
                }
            }
            reported = failure;
            sleep(pause).await;
        }
    }

    /// Asks for a cosignature if records wait for one, or in any case.
    async fn round(&self, in_any_case: bool) -> Result<(), String> {
        let (ledger, key) = (self.host.ledger().clone(), self.section.key.key);
        // This makes the latest records durable, so that the state counts them.
        ledger.checkpoint().await.map_err(|error| text(&error))?;
        let state =
            blocking(move || WitnessState::read(&ledger, key).map_err(|error| text(&error)))
                .await?;
        if !in_any_case && state.unseen_since_ns.is_none() && state.conflict.is_none() {
            return Ok(());
        }
        let last = state
            .cosigned
            .as_ref()
            .and_then(|(_, body)| checkpoint::parse(&body.note).ok());
        let cosigned = last.map_or(0, |(_, head)| head.size);
        // Nobody signs a refusal or its size. So each round begins at the cosigned tree, and only a repeated refusal is recorded.
        let (status, body) = match self.exchange(cosigned).await? {
            (CONFLICT, _) if state.conflict.is_none() => self.exchange(cosigned).await?,
            answer => answer,
        };
        // A host that has lost the lead fails here, so it does not mistake the tree of its successor for a fork.
        if status == COSIGNED || state.conflict.is_none() {
            self.record(&state, status, &body).await?;
        }
        let (name, known) = (self.name, body.known);
        if status == CONFLICT {
            tracing::error!(
                "possible fork or rollback: the witness {name} has cosigned a tree of {known} blocks that this ledger does not extend; \
                 see \"After a restore\" in docs/witnesses.md"
            );
        } else if known < cosigned {
            tracing::warn!(
                "the witness {name} had forgotten its tree of {cosigned} blocks, so it has not checked that the ledger extends that tree"
            );
        }
        Ok(())
    }

    /// Offers a checkpoint. `known` is the presumed size of the witness's tree.
    async fn exchange(&self, mut known: u64) -> Result<(u64, WitnessBody), String> {
        let file = format!("witness-{}", self.section.key.key);
        for _ in 0..=CORRECTIONS_MAX {
            let (ledger, name) = (self.host.ledger().clone(), file.clone());
            // Each checkpoint is newer than what the witness has said, so a larger tree cannot be one of this host.
            let note = ledger.checkpoint().await.map_err(|error| text(&error))?;
            let offer = blocking(move || Offer::new(&*ledger, note, known, &name)).await?;
            let answer = match known <= offer.head.size {
                true => {
                    protocol::add_checkpoint(self.section, known, &offer.path, &offer.note).await?
                }
                false => Answer::Refused,
            };
            let records = offer.records;
            let body = |note| WitnessBody {
                note,
                known,
                records,
            };
            match answer {
                Answer::Knows(size) => known = size,
                Answer::Refused => return Ok((CONFLICT, body(offer.note))),
                Answer::Cosigned(note) => return Ok((COSIGNED, body(note))),
            }
        }
        Err(
            "the size of its tree keeps changing, so another host may write a copy of this ledger"
                .to_owned(),
        )
    }

    async fn record(
        &self,
        state: &WitnessState,
        status: u64,
        body: &WitnessBody,
    ) -> Result<(), String> {
        let envelope = Envelope {
            cause: state.last,
            status: Some(status),
            key: Some(self.section.key.key),
            ..Envelope::new(RecordKind::Witness, self.host.now_ns())
        };
        let record = Record::new(envelope, Some((System::real().salt(), body.encode())), true);
        let appended = self.host.ledger().append(vec![record]).await;
        appended.map(drop).map_err(|error| text(&error))
    }
}

async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    spawn_blocking(read).await.map_err(|error| text(&error))?
}
