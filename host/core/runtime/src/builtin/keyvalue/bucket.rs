//! A bucket: the entries `agents/OWNER/keyvalue/BUCKET/KEY` of the memory, or `agents/~/keyvalue/BUCKET/KEY`.

use crate::activation::memory_writer::MemoryWriter;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use manes_engine::journal::MemoryChange;
use manes_ledger::LedgerError;
use manes_memory::{MemoryError, check_change};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use std::collections::BTreeMap;

/// The characters that have a meaning in keys of the memory.
const RESERVED: &AsciiSet = &CONTROLS.add(b'%').add(b'*').add(b'/');
/// The beginning of a value that is not text.
const BINARY: &str = "base64:";
/// The most keys in a page or a batch, and the most bytes that one call reads at a time.
const KEYS_MAX: usize = 1_000;
const BYTES_MAX: usize = 4 << 20;

#[derive(Debug, Clone)]
pub(super) struct Bucket {
    writer: MemoryWriter,
    owner: String,
    prefix: String,
}

impl Bucket {
    pub(super) fn new(
        writer: MemoryWriter,
        owner: &str,
        name: &str,
        is_shared: bool,
    ) -> Result<Self, MemoryError> {
        let name = utf8_percent_encode(name, RESERVED);
        // No agent can be named `~`, so no grant of the memory reaches a shared bucket.
        let place = if is_shared { "~" } else { owner };
        let prefix = format!("agents/{place}/keyvalue/{name}/");
        check_change(&prefix, None)?;
        Ok(Self {
            writer,
            owner: owner.to_owned(),
            prefix,
        })
    }

    fn entry(&self, key: &str) -> Result<String, MemoryError> {
        let entry = format!("{}{}", self.prefix, utf8_percent_encode(key, RESERVED));
        check_change(&entry, None).map(|()| entry)
    }

    /// The value of a key, and its version. A missing key has the version 0.
    pub(super) async fn get(&self, key: &str) -> Result<(Option<Vec<u8>>, u64), MemoryError> {
        let found = self.writer.read(&self.entry(key)?).await?;
        Ok(found.map_or((None, 0), |entry| {
            (Some(decoded(entry.value)), entry.version)
        }))
    }

    pub(super) async fn get_many(
        &self,
        keys: Vec<&str>,
    ) -> Result<Vec<Option<Vec<u8>>>, MemoryError> {
        let (mut values, mut bytes) = (Vec::new(), 0);
        for key in &keys {
            let (value, _) = self.get(key).await?;
            bytes += value.as_ref().map_or(0, Vec::len);
            check_batch(keys.len(), bytes)?;
            values.push(value);
        }
        Ok(values)
    }

    /// A page of the keys after `after`, without the first `skipped`. The flag is true if more may follow.
    pub(super) async fn keys(
        &self,
        after: Option<&str>,
        mut skipped: u64,
    ) -> Result<(Vec<String>, bool), MemoryError> {
        let mut after = after
            .map(|key| self.entry(key))
            .transpose()?
            .unwrap_or_default();
        let mut keys = Vec::new();
        while keys.len() < KEYS_MAX {
            let entries = self
                .writer
                .memory
                .scan(&self.prefix, &after, KEYS_MAX, BYTES_MAX)
                .await?;
            if entries.is_empty() {
                return Ok((keys, false));
            }
            for entry in entries {
                match skipped.checked_sub(1) {
                    Some(left) => skipped = left,
                    None => keys.extend(
                        entry
                            .key
                            .strip_prefix(&self.prefix)
                            .map(|key| percent_decode_str(key).decode_utf8_lossy().into_owned()),
                    ),
                }
                after = entry.key;
            }
        }
        Ok((keys, true))
    }

    /// Sets or removes keys, all or none. With `expected`, they must have that version.
    pub(super) async fn change(
        &self,
        items: Vec<(&str, Option<&[u8]>)>,
        expected: Option<u64>,
    ) -> Result<(), MemoryError> {
        check_batch(
            items.len(),
            items
                .iter()
                .filter_map(|(_, value)| value.map(<[u8]>::len))
                .sum(),
        )?;
        let mut changes = BTreeMap::new();
        for (key, value) in items {
            let (key, value) = (self.entry(key)?, value.map(encoded));
            check_change(&key, value.as_deref())?;
            changes.insert(
                key,
                MemoryChange {
                    value,
                    expected,
                    ..MemoryChange::default()
                },
            );
        }
        // The end of the attempt must not separate the records from their effect.
        let writing = tokio::spawn(self.writer.clone().write(
            changes,
            None,
            None,
            format!("keyvalue/{}", self.owner),
        ));
        writing.await.map_err(|_| LedgerError::Closed)?
    }

    /// Adds to a number in decimal digits, and returns the sum.
    pub(super) async fn add<T: TryFrom<i128>>(
        &self,
        key: &str,
        delta: i128,
    ) -> Result<T, MemoryError> {
        let invalid = || {
            MemoryError::Invalid(format!(
                "the value of {key:?} is no number, or the sum is out of range"
            ))
        };
        loop {
            let (value, version) = self.get(key).await?;
            let count: i128 = value
                .map_or(Ok(0), |value| String::from_utf8_lossy(&value).parse())
                .map_err(|_| invalid())?;
            let sum = count.saturating_add(delta);
            let result = T::try_from(sum).map_err(|_| invalid())?;
            match self
                .change(vec![(key, Some(sum.to_string().as_bytes()))], Some(version))
                .await
            {
                Err(MemoryError::Conflict { .. }) => {}
                added => return added.map(|()| result),
            }
        }
    }
}

fn check_batch(keys: usize, bytes: usize) -> Result<(), MemoryError> {
    match keys <= KEYS_MAX && bytes <= BYTES_MAX {
        true => Ok(()),
        false => Err(MemoryError::Invalid(format!(
            "a batch can have {KEYS_MAX} keys and {} MiB",
            BYTES_MAX >> 20
        ))),
    }
}

fn encoded(value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok(text) if !text.starts_with(BINARY) && !text.contains('\0') => text.to_owned(),
        _ => format!("{BINARY}{}", BASE64_STANDARD.encode(value)),
    }
}

fn decoded(value: String) -> Vec<u8> {
    value
        .strip_prefix(BINARY)
        .and_then(|text| BASE64_STANDARD.decode(text).ok())
        .unwrap_or_else(|| value.into_bytes())
}
