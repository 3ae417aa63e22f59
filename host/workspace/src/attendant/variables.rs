//! Carries the current folder and the exported variables from one command to the next. They are in a file, and so a part of each step.

use super::files;
use crate::tree::WORKSPACE;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

pub(super) const FOLDER: &str = "PWD";
/// Each shell sets these anew.
const PASSING: [&str; 3] = ["_", "OLDPWD", "SHLVL"];
/// With more, the next shell might not start.
pub(super) const BYTES_MAX: usize = 120 << 10;

/// Those of the manifest. Only the differences from them are kept, so a changed manifest reaches existing workspaces.
pub(super) struct Variables(BTreeMap<OsString, OsString>);

fn file() -> PathBuf {
    Path::new(manes_process::HOME).join(".manes-shell")
}

/// Reads the output of `env -0`. A name without a value stands for a variable that was unset.
fn parse(list: &[u8]) -> impl Iterator<Item = (&OsStr, Option<&OsStr>)> {
    list.split(|byte| *byte == 0).filter_map(|pair| {
        let mut parts = pair.splitn(2, |byte| *byte == b'=').map(OsStr::from_bytes);
        Some((parts.next().filter(|name| !name.is_empty())?, parts.next()))
    })
}

fn kept() -> Vec<u8> {
    files::content(&file())
        .ok()
        .filter(|list| list.len() <= BYTES_MAX)
        .unwrap_or_default()
}

impl Variables {
    pub(super) fn new(mut given: BTreeMap<String, String>) -> Self {
        given.insert(FOLDER.to_owned(), WORKSPACE.to_owned());
        Self(
            given
                .into_iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
        )
    }

    pub(super) fn current(&self) -> BTreeMap<OsString, OsString> {
        let mut all = self.0.clone();
        for (name, value) in parse(&kept()) {
            all.remove(name);
            all.extend(value.map(|value| (name.to_owned(), value.to_owned())));
        }
        all
    }

    /// Takes the output of `env -0`. Returns false if the next command will not get these variables.
    pub(super) fn keep(&self, list: &[u8]) -> bool {
        let mut all: BTreeMap<_, _> = self
            .0
            .keys()
            .map(|name| (&**name, None))
            .chain(parse(list))
            .collect();
        all.retain(|name, value| {
            PASSING.iter().all(|passing| name != passing)
                && self.0.get(*name).map(|given| &**given) != *value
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
        (1..BYTES_MAX).contains(&list.len())
            && (changed == kept() || files::write(&file(), &changed).is_ok())
    }
}
