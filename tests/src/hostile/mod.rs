//! Hostile guests, and a measurement of their effect on a host.
//!
//! | module | holds |
//! |---|---|
//! | [`catalogue`] | every hostile guest, with the end that its attempts must have |
//! | [`generated`] | components that cannot be written in Rust |
//! | [`process`] | the built `manes` as a process: its commands, memory and open files |
//! | [`measure`] | measures one guest beside a neighbour, then all guests together |
//! | [`recorded`] | reads the ends of attempts and the neighbour's waits from the ledger |
//! | `own_time` | a clock that leaves out what other programs took from the host |
//! | `delays` | compares the delays on that clock with their bounds |
//! | [`report`] | the results as a table or as JSON |
//!
//! The test suite runs the same catalogue without measuring times. `just hostile` measures them.

pub mod catalogue;
mod delays;
pub mod generated;
pub mod measure;
mod own_time;
pub mod process;
pub mod recorded;
pub mod report;

use crate::{TestHost, TestServer, components};
use anyhow::{Context as _, Result};
use manes_format::record::EndStatus;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The source of a guest's component.
#[derive(Debug, Clone, Copy)]
pub enum GuestSource {
    /// A crate of `guests/`.
    Built(&'static str),
    /// A function of [`generated`].
    Generated(fn() -> Result<Vec<u8>>),
}

/// The result that a guest must lead to.
#[derive(Debug, Clone, Copy)]
pub enum ExpectedEnd {
    /// The host refuses to load the component, with an error that contains this text.
    Refused(&'static str),
    /// Each attempt ends with one of these statuses.
    Ends(&'static [EndStatus]),
}

/// Another component that a guest needs.
#[derive(Debug, Clone, Copy)]
pub enum GuestHelper {
    /// The guest needs no other component.
    None,
    /// A capability that is granted to the guest: its component and its interface.
    Capability(GuestSource, &'static str),
    /// A second agent with the same component. The key `next` in the config of each agent is the
    /// topic of the other one.
    Twin,
}

/// One hostile guest.
#[derive(Debug, Clone, Copy)]
pub struct HostileGuest {
    /// The name of the guest and of its agent.
    pub name: &'static str,
    pub component: GuestSource,
    /// The data of its events. `SERVER` is replaced by the address of an HTTP server.
    pub event: &'static str,
    /// Manifest lines with its grants. `SERVER` and `FOLDER` are replaced by the address of an HTTP
    /// server and the path of a folder. The grants of its own topics are added to them.
    pub grants: &'static [&'static str],
    /// The other component that it needs.
    pub helper: GuestHelper,
    /// The number of attempts that run at a time.
    pub slots: u32,
    /// False if its manifest sets no `concurrency`, so that attempts which wait do not count.
    pub has_concurrency: bool,
    /// The number of events that it gets.
    pub events: u32,
    /// The result that it must lead to.
    pub end: ExpectedEnd,
    /// A description of the attack, which follows the name in the report.
    pub tries: &'static str,
}

/// The surroundings of the guests: files, components and an HTTP server.
#[derive(Debug)]
pub struct TestGround {
    folder: tempfile::TempDir,
    server: TestServer,
    manes: PathBuf,
}

impl TestGround {
    /// Creates the files and starts the server.
    ///
    /// # Errors
    /// Fails if a file cannot be written or no port is free.
    pub async fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let files = folder.path().join("files");
        std::fs::create_dir(&files)?;
        std::fs::write(files.join("file"), "read me")?;
        let old = std::fs::File::create(files.join("old"))?;
        old.set_modified(SystemTime::UNIX_EPOCH - Duration::from_secs(1_000_000_000))?;
        Ok(Self {
            folder,
            server: TestServer::start().await?,
            manes: components::binary("manes"),
        })
    }

    /// Selects another build of `manes` than the one beside the running program.
    #[must_use]
    pub fn with_manes(self, manes: PathBuf) -> Self {
        Self { manes, ..self }
    }

    /// Returns the path of the measured binary.
    #[must_use]
    pub fn manes(&self) -> &Path {
        &self.manes
    }

    /// Returns a temporary folder for any use.
    #[must_use]
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the path of a component. Builds the component if the file does not exist.
    ///
    /// # Errors
    /// Fails if the component cannot be built.
    pub fn component(&self, name: &str, component: GuestSource) -> Result<PathBuf> {
        let make = match component {
            GuestSource::Built(name) => return Ok(components::path(name)),
            GuestSource::Generated(make) => make,
        };
        let path = self.folder.path().join(format!("{name}.wasm"));
        if !path.exists() {
            std::fs::write(
                &path,
                make().with_context(|| format!("cannot build the component of {name}"))?,
            )?;
        }
        Ok(path)
    }

    /// Replaces `SERVER` and `FOLDER` in `text`.
    #[must_use]
    pub fn fill_placeholders(&self, text: &str) -> String {
        let files = self.folder.path().join("files");
        text.replace("SERVER", &self.server.authority())
            .replace("FOLDER", &files.to_string_lossy())
    }
}

impl HostileGuest {
    /// Returns the topic to which the guest subscribes.
    #[must_use]
    pub fn topic(&self) -> String {
        format!("{}.do", self.name)
    }

    /// Adds the guest and its helper to a host.
    ///
    /// # Errors
    /// Fails if a component cannot be built.
    pub fn join(&self, host: TestHost, ground: &TestGround, limits: &str) -> Result<TestHost> {
        let component = ground.component(self.name, self.component)?;
        let twin = format!("{}-twin", self.name);
        let add = |host: TestHost, name: &str, next: &str| {
            let host = host
                .agent_at(name, &component)
                .subscribe(&format!("{name}.do"))
                .attempts(1)
                .limits(limits)
                .publish(&format!("{}.do", self.name))
                .publish(&format!("{twin}.do"))
                .line(&format!("config = {{ next = \"{next}.do\" }}"));
            let host = match self.has_concurrency {
                true => host.line(&format!("concurrency = {}", self.slots)),
                false => host,
            };
            self.grants.iter().fold(host, |host, line| {
                host.line(&ground.fill_placeholders(line))
            })
        };
        let host = add(host, self.name, &twin);
        Ok(match self.helper {
            GuestHelper::None => host,
            GuestHelper::Twin => add(host, &twin, self.name),
            GuestHelper::Capability(component, interface) => {
                let name = format!("{}-capability", self.name);
                let path = ground.component(&name, component)?;
                host.grant_capability(interface).capability_at(&name, &path)
            }
        })
    }
}
