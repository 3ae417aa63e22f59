//! Carries the current folder and the exported variables from one command of an agent to its next. They are in a file, and so a part of each step.

use super::files;
use crate::legacy;
use crate::scan::open;
use rustix::fs::OFlags;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

pub(super) const FOLDER: &str = "PWD";
/// Each shell sets these anew.
const PASSING: [&str; 2] = ["_", "SHLVL"];
/// With more, the next shell might not start.
pub(super) const BYTES_MAX: usize = 120 << 10;

pub(super) struct Variables {
    /// Those of the manifest. Only the differences from them are kept, so a changed manifest reaches existing workspaces.
    given: BTreeMap<OsString, OsString>,
    shells: OwnedFd,
    heir: Option<String>,
}

/// Reads the output of `env -0`. A name without a value stands for a variable that was unset.
fn parse(list: &[u8]) -> impl Iterator<Item = (&OsStr, Option<&OsStr>)> {
    list.split(|byte| *byte == 0).filter_map(|pair| {
        let mut parts = pair.splitn(2, |byte| *byte == b'=').map(OsStr::from_bytes);
        Some((parts.next().filter(|name| !name.is_empty())?, parts.next()))
    })
}

impl Variables {
    pub(super) fn new(
        given: BTreeMap<String, String>,
        place: &Path,
        shells: OwnedFd,
        heir: Option<String>,
    ) -> Self {
        let given = given
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()));
        Self {
            given: given.chain([(FOLDER.into(), place.into())]).collect(),
            shells,
            heir,
        }
    }

    fn kept(&self, agent: &str) -> io::Result<Vec<u8>> {
        let mut list = Vec::new();
        match open(self.shells.as_fd(), agent, OFlags::RDONLY) {
            Ok(file) => drop(file.take(BYTES_MAX as u64 + 1).read_to_end(&mut list)?),
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            Err(_) if self.heir.as_deref() == Some(agent) => {
                list = files::content(legacy::SHELL.as_ref()).unwrap_or_default()
            }
            Err(_) => {}
        }
        Ok(Some(list)
            .filter(|list| list.len() <= BYTES_MAX)
            .unwrap_or_default())
    }

    pub(super) fn current(&self, agent: &str) -> io::Result<BTreeMap<OsString, OsString>> {
        let mut all = self.given.clone();
        for (name, value) in parse(&self.kept(agent)?) {
            all.remove(name);
            all.extend(value.map(|value| (name.to_owned(), value.to_owned())));
        }
        Ok(all)
    }

    /// Takes the output of `env -0`. Returns false if the next command will not get these variables.
    pub(super) fn keep(&self, agent: &str, list: &[u8]) -> bool {
        let mut all: BTreeMap<_, _> = self
            .given
            .keys()
            .map(|name| (&**name, None))
            .chain(parse(list))
            .collect();
        all.retain(|name, value| {
            PASSING.iter().all(|passing| name != passing)
                && self.given.get(*name).map(|given| &**given) != *value
        });
        let mut changed = Vec::new();
        for (name, value) in all {
            changed.extend(name.as_bytes());
            changed.extend(
                value
                    .iter()
                    .flat_map(|value| b"=".iter().chain(value.as_bytes())),
            );
            changed.push(0);
        }
        let write = || {
            open(
                self.shells.as_fd(),
                agent,
                OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC,
            )?
            .write_all(&changed)
        };
        (1..BYTES_MAX).contains(&list.len())
            && (self.kept(agent).is_ok_and(|kept| kept == changed) || write().is_ok())
    }
}
