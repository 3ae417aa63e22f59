//! Systems other than Linux. The types have no values, so no program can run as if it were confined.

use super::{Failure, Network, UNAVAILABLE};
use crate::cell::{Cell, Layout, Method};
use crate::own_folders::OwnFolders;
use manes_manifest::Manifest;
use rustix::process::Pid;
use std::path::{Path, PathBuf};
use tokio::process::{Child, Command};

/// What a confined program may use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Confinement {}

#[derive(Debug)]
pub(crate) enum Confined {}

impl Confined {
    pub(crate) fn advice(&self) -> String {
        match *self {}
    }
}

impl Confinement {
    /// # Errors
    /// Always.
    pub fn new(
        _: &Manifest,
        _: &str,
        _: (&[String], &Path),
        _: &[PathBuf],
        _: Network,
        _: Option<&Path>,
    ) -> Result<Self, String> {
        Err(UNAVAILABLE.to_owned())
    }

    #[must_use]
    pub fn reading(self, _: &Path) -> Self {
        self
    }

    pub(crate) fn spawn(
        &self,
        _: &str,
        _: &mut Command,
        _: &Path,
    ) -> Result<(Child, Confined), Failure> {
        match *self {}
    }
}

pub(crate) fn limit_memory(_: Pid, _: u64) -> std::io::Result<()> {
    Err(std::io::Error::other(UNAVAILABLE))
}

/// Starts the cells of one layout.
pub enum Cells {}

impl Cells {
    /// # Errors
    /// Always.
    pub fn new(_: Layout) -> Result<Self, String> {
        Err(UNAVAILABLE.to_owned())
    }

    pub async fn start(&self, _: &str) -> Result<Cell, String> {
        match *self {}
    }
}

pub fn confine_to_pipes() -> Result<(), String> {
    Err(UNAVAILABLE.to_owned())
}

pub fn method() -> Result<Method, String> {
    Err(UNAVAILABLE.to_owned())
}

pub fn check_addresses(_: &[String]) -> Result<(), String> {
    Err(UNAVAILABLE.to_owned())
}

pub fn environment(_: &Path, _: &OwnFolders) -> Vec<PathBuf> {
    Vec::new()
}

pub fn run_cell(_: crate::attended::Attendant) -> std::process::ExitCode {
    std::process::ExitCode::FAILURE
}
