//! The handle table of a guest. Inside the store a handle is a small number, everywhere else a
//! [`Handle`].

use crate::abort::AbortReason;
use crate::limits::LimitKey;
use crate::provider::{EXCHANGE, HELD};
use manes_format::value::Handle;
use wasmtime::Result;

/// The handle table. It reuses numbers, so that it stays small in a long attempt.
#[derive(Debug)]
pub struct HandleTable {
    slots: Vec<Option<Handle>>,
    free: Vec<u32>,
    max: u64,
    /// The section of the manifest that has this limit.
    section: String,
}

impl HandleTable {
    /// An empty table for at most `max` live handles, as the manifest's `section` allows.
    #[must_use]
    pub const fn new(max: u64, section: String) -> Self {
        Self {
            slots: Vec::new(),
            free: Vec::new(),
            max,
            section,
        }
    }

    /// A live handle that belongs to another provider than `provider`.
    #[must_use]
    pub fn foreign_handle(&self, provider: &str) -> Option<&Handle> {
        self.all().find(|handle| handle.provider != provider)
    }

    /// The live handles of providers. Those of an exchange or a held request are a part of the guest, which builds them again when it continues.
    pub fn all(&self) -> impl Iterator<Item = &Handle> {
        self.slots
            .iter()
            .flatten()
            .filter(|handle| ![EXCHANGE, HELD].contains(&handle.provider.as_str()))
    }

    /// Lets the number of `old` stand for `new`.
    pub(super) fn replace(&mut self, old: &Handle, new: &Handle) {
        let handles = self.slots.iter_mut().flatten();
        handles
            .filter(|handle| **handle == *old)
            .for_each(|handle| handle.clone_from(new));
    }

    /// The number of live handles.
    #[must_use]
    pub const fn live(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Adds a handle and returns its number.
    ///
    /// # Errors
    /// Returns [`AbortReason::Limit`] if the table is full.
    pub fn insert(&mut self, handle: Handle) -> Result<u32> {
        if self.live() as u64 >= self.max {
            let what = format!("the number of live handles ({})", self.max);
            let advice = LimitKey::HandlesMax.advice(&self.section, self.max, self.max + 1);
            return Err(wasmtime::Error::new(AbortReason::Limit { what, advice }));
        }
        if let Some(rep) = self.free.pop()
            && let Some(slot) = self.slots.get_mut(rep as usize)
        {
            *slot = Some(handle);
            return Ok(rep);
        }
        let rep = u32::try_from(self.slots.len()).map_err(|_| wasmtime::Error::new(unknown()))?;
        self.slots.push(Some(handle));
        Ok(rep)
    }

    /// Returns a handle and keeps it in the table.
    ///
    /// # Errors
    /// Returns [`AbortReason::Guest`] if the handle does not exist.
    pub fn get(&self, rep: u32) -> Result<Handle> {
        self.slots
            .get(rep as usize)
            .and_then(Clone::clone)
            .ok_or_else(|| wasmtime::Error::new(unknown()))
    }

    /// Removes a handle from the table and returns it.
    ///
    /// # Errors
    /// Returns [`AbortReason::Guest`] if the handle does not exist.
    pub fn take(&mut self, rep: u32) -> Result<Handle> {
        let handle = self.slots.get_mut(rep as usize).and_then(Option::take);
        let handle = handle.ok_or_else(|| wasmtime::Error::new(unknown()))?;
        self.free.push(rep);
        Ok(handle)
    }
}

fn unknown() -> AbortReason {
    AbortReason::Guest("the guest used a handle that does not exist".into())
}
