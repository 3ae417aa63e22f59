//! Keeps a restore from bringing back a revoked token.
//!
//! A backup lacks the later revocations. So a host lists the hashes of the valid tokens outside of the ledger, and after a restore,
//! it revokes each token of the backup that this list does not confirm.

use super::{TokenTable, key, stored};
use crate::host::{Host, HostError};
use crate::manifest::Partition;
use manes_format::record::RecordKind;
use manes_ledger::{LedgerError, RecordQuery, Tag};
use manes_memory::TOKENS;
use manes_system::disk::{RealDisk, ensure_dir, remove_if_exists, replace};
use std::path::PathBuf;

/// The folder of the lists in the host's home.
const FOLDER: &str = "valid-tokens";
/// The key below [`TOKENS`] with the position of the last restore after which a list has confirmed tokens. No token has this name.
const CONFIRMED: &str = ".confirmed";
/// Number of records that are read at a time.
const WINDOW: usize = 256;

impl Host {
    fn valid_tokens_file(&self) -> Option<PathBuf> {
        let folder = self.own.home.as_ref()?.join(FOLDER);
        Some(folder.join(self.ledger().id().to_string()))
    }

    /// Lists the valid tokens. If the disk refuses that, the list is removed, because it may confirm too much.
    pub(super) fn list_valid_tokens(&self, table: &TokenTable) {
        let Some(file) = self.valid_tokens_file() else {
            return;
        };
        let _one = self.tokens.listing.lock();
        let hashes: Vec<String> = table
            .read()
            .iter()
            .filter(|(_, token)| !*token.is_revoked.borrow())
            .map(|(hash, _)| hash.to_string())
            .collect();
        let text = hashes.join("\n");
        if manes_system::named_file::read_text(&file).unwrap_or_default() == text {
            return;
        }
        let is_stored = file
            .parent()
            .is_some_and(|folder| ensure_dir(&RealDisk, folder).is_ok())
            && replace(&RealDisk, &file, text.as_bytes()).is_ok();
        if !is_stored && let Err(error) = remove_if_exists(&RealDisk, &file) {
            let file = file.display();
            tracing::error!("cannot update {file}: {error}; delete it before you restore a backup");
        }
    }

    /// The time of the last restore, unless the ledger has had an event since.
    fn fresh_restore_ns(&self, restored_at: u64) -> Result<Option<u64>, LedgerError> {
        let (mut from, mut time_ns) = (restored_at, None);
        loop {
            let entries = self.ledger().read(from, WINDOW)?;
            if entries.is_empty() {
                return Ok(time_ns);
            }
            for entry in &entries {
                if entry.envelope.kind() == RecordKind::Event {
                    return Ok(None);
                }
                time_ns = time_ns.or(Some(entry.envelope.time_ns));
                from = entry.index + 1;
            }
        }
    }

    /// Checks the tokens after a restore, and otherwise lists them for the next one. This must precede the first request.
    pub(in crate::host) async fn check_tokens(&self) -> Result<(), HostError> {
        if !self.revoke_restored_tokens().await?
            && let Err(error) = self.list_stored_tokens().await
        {
            tracing::warn!("cannot list the valid tokens, so a restore may revoke them: {error}");
        }
        Ok(())
    }

    /// Lists the tokens before their first use, because an earlier version or another machine may have created them.
    async fn list_stored_tokens(&self) -> Result<(), HostError> {
        // No list counts for a shared ledger, and a takeover should not wait for the memory.
        let leads = self.ledger().positions(&RecordQuery::Tagged(Tag::Leads))?;
        if leads.is_empty() && self.own.home.is_some() && self.memory().is_used().await? {
            self.token_table().await?;
        }
        Ok(())
    }

    /// After a restore, revokes the tokens that may have been revoked in the lost records. Returns false if no check was needed.
    async fn revoke_restored_tokens(&self) -> Result<bool, HostError> {
        let restored_at = self.restored_at().await?;
        // Partition 0 checks its tokens against the other partitions, which then follow it.
        if restored_at == 0 || self.manifest().partition.is_some_and(Partition::is_divided) {
            return Ok(false);
        }
        let Some(restored_ns) = self.fresh_restore_ns(restored_at)? else {
            return Ok(false);
        };
        let (mark, position) = (format!("{TOKENS}{CONFIRMED}"), restored_at.to_string());
        let tokens = {
            let entries = self.memory().entries().await?;
            let confirmed = entries.get(&mark)?;
            if confirmed.is_some_and(|entry| entry.value == position) {
                return Ok(false);
            }
            stored(&entries)?
        };
        // The list lacks the revocations that other leaders have recorded.
        let leads = self.ledger().positions(&RecordQuery::Tagged(Tag::Leads))?;
        let file = self.valid_tokens_file().filter(|_| leads.is_empty());
        let valid = file
            .and_then(|file| manes_system::named_file::read_text(file).ok())
            .unwrap_or_default();
        let mut has_confirmed = false;
        for token in tokens {
            if token.view.created_ns > restored_ns {
                continue;
            }
            if valid.contains(&token.hash.to_string()) {
                has_confirmed = true;
                continue;
            }
            self.write_memory(key(&token.view), None, None, "host")
                .await?;
            let name = &token.view.name;
            tracing::warn!(
                "the token {name} is revoked, because this machine cannot confirm that it stayed valid after the backup; `manes token create {name}` replaces it"
            );
        }
        // The next host may lack the list, for example after the ledger has moved to a server.
        if has_confirmed {
            self.write_memory(mark, Some(position), None, "host")
                .await?;
        }
        Ok(true)
    }
}
