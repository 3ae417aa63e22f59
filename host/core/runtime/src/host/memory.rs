//! The memory of agents, for operators and for the host itself.

use super::{Host, HostError, users};
use crate::activation::HostContext;
use crate::activation::memory_writer::MemoryWriter;
use manes_engine::content::memory_keys::{self, Owner};
use manes_engine::credentials::has_stand_in;
use manes_engine::journal::MemoryChange;
use manes_format::ids::{FlowId, UserId};
use manes_ledger::RecordQuery;
use manes_memory::{Memory, MemoryError, check_change};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Host {
    /// The memory of all agents.
    #[must_use]
    pub const fn memory(&self) -> &Arc<Memory> {
        &self.context.memory
    }

    /// Changes an entry for an operator, or removes it if `value` is `None`. Returns when the change is durable.
    ///
    /// # Errors
    /// The key or the value is invalid.
    pub async fn change_memory(
        &self,
        key: String,
        value: Option<String>,
        principal: &str,
    ) -> Result<(), HostError> {
        check_change(&key, value.as_deref())?;
        if value.as_deref().is_some_and(has_stand_in)
            && let Some(old) = self.memory().entries().await?.get(&key)?
            && !old.hidden.is_empty()
        {
            let why = format!(
                "{key} has credentials, and the new value would replace them by their stand-ins; write the real values in the place of xxxx, or leave them out"
            );
            return Err(MemoryError::Invalid(why).into());
        }
        self.write_memory(key, value, None, principal).await
    }

    /// Changes or removes an entry, if that makes a difference. The record belongs to `flow`, if there is one.
    /// The key may be one of the host's own.
    ///
    /// # Errors
    /// The memory or the ledger failed.
    pub async fn write_memory(
        &self,
        key: String,
        value: Option<String>,
        flow: Option<FlowId>,
        principal: &str,
    ) -> Result<(), HostError> {
        let context = self.context.clone();
        let principal = principal.to_owned();
        // Runs in its own task: a client that disconnects must not separate the record from its effect.
        let work = tokio::spawn(async move {
            let user = owner(&context, &key, value.is_some()).await?;
            let change = MemoryChange {
                value,
                ..MemoryChange::default()
            };
            MemoryWriter::of(&context)
                .write(BTreeMap::from([(key, change)]), flow, user, principal)
                .await?;
            Ok(())
        });
        work.await.unwrap_or(Err(HostError::Stopped))
    }

    /// Changes entries of the host's own in one append. Returns false, and changes nothing, if one lacks its expected version.
    ///
    /// # Errors
    /// The memory or the ledger failed.
    pub async fn write_together(
        &self,
        changes: BTreeMap<String, MemoryChange>,
    ) -> Result<bool, HostError> {
        let writer = MemoryWriter::of(&self.context);
        let work = tokio::spawn(writer.write(changes, None, None, "host".to_owned()));
        match work.await.map_err(|_| HostError::Stopped)? {
            Ok(()) => Ok(true),
            Err(MemoryError::Conflict { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

/// The user with whom an entry is erased. With `may_add`, this can be a new user.
async fn owner(
    context: &HostContext,
    key: &str,
    may_add: bool,
) -> Result<Option<UserId>, HostError> {
    Ok(match memory_keys::owner(key) {
        None => None,
        Some(Owner::User(name)) if may_add => {
            users::check_name(&name)?;
            Some(users::find_or_add(context, &name).await?.id())
        }
        Some(Owner::User(name)) => context
            .memory
            .entries()
            .await?
            .user(&name)?
            .map(|user| user.id()),
        Some(Owner::Flow(flow)) => {
            let root = context
                .ledger
                .positions(&RecordQuery::Flow(flow))?
                .first()
                .copied();
            context
                .ledger
                .read_each(root.as_slice())?
                .pop()
                .and_then(|root| root.envelope.user)
        }
    })
}
