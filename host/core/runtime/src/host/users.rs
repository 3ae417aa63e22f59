//! Gives the names of users and threads their ids.
//!
//! The first event with a name adds a record with a random key, and envelopes have only hashes with that key. The
//! key is in a body and not in the key store, so backups and other hosts have it, and it is erased with the user.
//! The memory's SQLite file finds it by the name.

use super::{Host, HostError, Submission};
use crate::activation::HostContext;
use manes_engine::content::event::{
    Audience, EventContent, Named, RECIPIENT, THREAD, USER, WEBHOOK,
};
use manes_format::ids::{UserId, UserKey};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_memory::{MemoryError, User};
use manes_policy::topic::Topic;
use std::collections::BTreeMap;

/// The longest name of a user. Each event of their flows repeats it.
const NAME_BYTES_MAX: usize = 256;

/// Checks the name of a user.
///
/// # Errors
/// [`HostError::Name`].
pub fn check_name(name: &str) -> Result<(), HostError> {
    match (1..=NAME_BYTES_MAX).contains(&name.len())
        && !name.contains(char::is_control)
        && name.trim() == name
    {
        true => Ok(()),
        false => Err(HostError::Name(format!(
            "the name of a user needs 1 to {NAME_BYTES_MAX} bytes, without control characters, and without spaces at its ends"
        ))),
    }
}

/// The user and the thread that a submitted event names.
pub(super) async fn audience(
    context: &HostContext,
    content: &EventContent,
) -> Result<Audience, HostError> {
    let name = content.extensions.get(USER);
    let thread = content
        .extensions
        .get(THREAD)
        .filter(|name| !name.is_empty());
    match (name, thread) {
        (None, None) => return Ok(Audience::default()),
        (Some(name), _) => check_name(name)?,
        (None, Some(_)) => {}
    }
    let user = find_or_add(context, name.map_or("", String::as_str)).await?;
    Ok(Audience {
        user: name.map(|name| Named {
            id: user.id(),
            name: name.clone(),
        }),
        thread: thread.map(|name| Named {
            id: user.key.thread(name),
            name: name.clone(),
        }),
    })
}

/// The user with this name. The record of a new user becomes durable with the caller's next append.
pub(super) async fn find_or_add(context: &HostContext, name: &str) -> Result<User, HostError> {
    let HostContext {
        memory,
        system,
        ledger,
        ..
    } = context;
    let locked = memory.prepare(BTreeMap::new(), None).await?;
    if let Some(user) = locked.entries().user(name)? {
        locked.apply(&[]);
        return Ok(user);
    }
    let mut user = User {
        name: name.to_owned(),
        key: UserKey::default(),
    };
    system.entropy.fill(&mut user.key.0);
    let envelope = Envelope {
        user: Some(user.id()),
        ..Envelope::new(RecordKind::User, system.clock.now_ns())
    };
    let records = vec![Record::new(
        envelope,
        Some((system.salt(), user.encode())),
        true,
    )];
    if let Err(records) = ledger.append_in_background(records.clone()) {
        ledger.append(records).await?;
    }
    locked.apply(&records);
    Ok(user)
}

impl Host {
    /// Refuses an event that would share a memory with those of other clients. Schedules are the project's own, and the check of the
    /// manifest covers webhooks, whose senders may not repeat a delivery.
    pub(super) fn check_has_user(
        &self,
        submission: &Submission,
        topic: &Topic,
    ) -> Result<(), HostError> {
        let (names, submitter) = (&submission.content.extensions, &submission.submitter);
        if names.contains_key(USER)
            || submitter.starts_with("schedule/")
            || submitter.starts_with(WEBHOOK)
        {
            return Ok(());
        }
        let to = names.get(RECIPIENT).map(String::as_str);
        let why = self.manifest().why_user_is_needed(topic, to);
        why.map_or(Ok(()), |why| Err(HostError::Name(why)))
    }

    /// Fails if the user was forgotten.
    pub(super) async fn check_user(&self, user: UserId) -> Result<(), MemoryError> {
        self.memory().entries().await?.check_user(user)
    }
}
