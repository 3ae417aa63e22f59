//! Refuses state that different users share. Each partition would have its own copy, and nobody would notice that they differ.

use crate::program::setting::AGENT_STORE;
use crate::{AgentSection, Invalid, Manifest, McpSection, native_name, outside_name};
use manes_engine::content::memory_keys::is_shared;
use manes_engine::deploy::AgentHosts;
use manes_engine::providers::may_use_server;
use manes_policy::grants::{CapabilityGrant, DirectoryAccess, Rule};

const INSTEAD: &str = "keep what users share in a database behind a tool";

/// Refuses the item of a list at this index, if there is one.
fn refuse_item(list: &[&str], index: Option<usize>, why: &str) -> Result<(), Invalid> {
    index.map_or(Ok(()), |index| {
        let why = format!("{why}; {INSTEAD}");
        Err(Invalid::at(&[list, &[&index.to_string()]].concat(), why))
    })
}

fn refuse_buckets(kind: &str, name: &str, grants: &[CapabilityGrant]) -> Result<(), Invalid> {
    let is_store = |grant: &CapabilityGrant| grant.interface().starts_with("wasi:keyvalue/");
    refuse_item(
        &[kind, name, "capabilities"],
        grants.iter().position(is_store),
        "all users share the buckets of wasi:keyvalue, but each partition would have its own",
    )
}

/// Roles and the stores of programs use `agent/` only for events without a user, which are all on partition 0. The memory denies
/// any other use of these grants.
fn refuse_memory(name: &str, agent: &AgentSection) -> Result<(), Invalid> {
    if agent.store.as_deref().is_some_and(is_shared) {
        let why = format!(
            "all users share this store, but each partition would have its own; remove the line to give each user a store, or {INSTEAD}"
        );
        return Err(Invalid::at(&["agent", name, "store"], why));
    }
    let is_store = |rule: &Rule| agent.function.is_some() && rule.name().starts_with(AGENT_STORE);
    let is_refused = |rule: &Rule| is_shared(rule.name()) && !is_store(rule);
    refuse_item(
        &["agent", name, "memory"],
        agent.memory.iter().position(is_refused),
        "all users share these keys, but each partition has its own memory, so only keys below user/, thread/ and flow/ are possible",
    )
}

impl Manifest {
    pub(super) fn refuse_shared_state(&self) -> Result<(), Invalid> {
        for (name, agent) in &self.agent {
            if self.role.contains_key(name) {
                continue;
            }
            refuse_memory(name, agent)?;
            refuse_buckets("agent", name, &agent.capabilities)?;
            self.refuse_writing(&["agent", name], name)?;
            self.refuse_writing(&["agent", name, "outside"], &outside_name(name))?;
            self.refuse_writing(&["agent", name, "native"], &native_name(name))?;
        }
        for (name, capability) in &self.capability {
            let kind = capability.kind();
            if !capability.load {
                let why = "this capability could never be loaded, because only `manes deploy` changes a service with partitions; \
                           remove the line or the section";
                return Err(Invalid::at(&[kind, name, "load"], why));
            }
            refuse_buckets(kind, name, &capability.capabilities)?;
            self.refuse_writing(&[kind, name], name)?;
        }
        for (name, server) in &self.mcp {
            self.refuse_writing(&["mcp", name], name)?;
            self.refuse_unconfined(name, server)?;
        }
        Ok(())
    }

    fn refuse_writing(&self, section: &[&str], name: &str) -> Result<(), Invalid> {
        let mut folders = self.directories_of(name).into_iter();
        refuse_item(
            &[section, &["directories"]].concat(),
            folders.position(|grant| grant.access() == DirectoryAccess::ReadWrite),
            "all users share this folder, but each partition would write to its own machine, so only access = \"read\" is possible",
        )
    }

    /// Such a program can write anywhere. With `hosts = "all"`, the manifest already says that any copy of it will do.
    fn refuse_unconfined(&self, name: &str, server: &McpSection) -> Result<(), Invalid> {
        if server.command.is_empty() || server.is_confined() {
            return Ok(());
        }
        let needing_one = self.agent.iter().find(|(_, agent)| {
            agent.hosts != Some(AgentHosts::All) && may_use_server(&agent.tools, name)
        });
        needing_one.map_or(Ok(()), |(agent, _)| {
            let why = format!(
                "each partition would start its own copy of this program, with its own data; run it once and name its `url`. If it \
                 keeps no data itself, confine it with `network` or `connect`, or write hosts = \"all\" in [{}.{agent}]",
                self.kind_of(agent)
            );
            Err(Invalid::at(&["mcp", name, "command"], why))
        })
    }
}
