//! Grants of directories: a folder on the host under a name for the guest, read-only or read-write.

use crate::classifier::FileAccess;
use serde::{Deserialize, Serialize};
use std::fmt;
use thiserror::Error;

/// The allowed access to a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DirectoryAccess {
    /// Reading only.
    Read,
    /// Reading and all changes.
    ReadWrite,
}

/// The permission for one directory and all content below it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(try_from = "DirectoryGrantTable", into = "DirectoryGrantTable")]
pub struct DirectoryGrant {
    host: String,
    guest: String,
    access: DirectoryAccess,
}

/// Why a grant of a directory is invalid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DirectoryGrantError {
    /// The folder on the host is empty.
    #[error("the host folder for {guest:?} is empty")]
    NoHost {
        /// The name for the guest.
        guest: String,
    },
    /// The name for the guest is not a plain absolute path.
    #[error(
        "the guest path {guest:?} is not a plain absolute path; write it as in /data, without ., .. or a / at its end"
    )]
    Guest {
        /// The name for the guest.
        guest: String,
    },
}

/// A grant in the form of the manifest.
#[derive(Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(
    deny_unknown_fields,
    expecting = "a table as in { host = \"data\", guest = \"/data\", access = \"read\" }"
)]
struct DirectoryGrantTable {
    /// The folder on the host. Symbolic links are not followed in a relative path or below the manifest's folder. The
    /// ledger, `MANES_HOME` and folders that contain one of them cannot be granted.
    #[cfg_attr(feature = "schema", schemars(length(min = 1)))]
    host: String,
    /// The path of the folder for the agent or capability.
    #[cfg_attr(feature = "schema", schemars(pattern("^/")))]
    guest: String,
    /// The kind of access. A folder that contains the manifest or a component can only be granted with `read`. If the
    /// manifest has a `build` command, this also applies to `.cargo`, `.manes/sdk`, `.venv`, `node_modules`, `src`, `target` and
    /// `venv` in its folder, because the command runs with your rights and may execute files from these folders. If the
    /// command reads other folders, grant these only with `read`.
    access: DirectoryAccess,
}

impl DirectoryGrant {
    /// Grants the folder `host` under the name `guest`.
    ///
    /// # Errors
    /// `host` is empty, or `guest` is not an absolute path in its plainest form.
    pub fn new(
        host: impl Into<String>,
        guest: impl Into<String>,
        access: DirectoryAccess,
    ) -> Result<Self, DirectoryGrantError> {
        let host: String = host.into();
        let guest: String = guest.into();
        let plain = |segment: &str| {
            !matches!(segment, "" | "." | "..") && !segment.contains(char::is_control)
        };
        let is_plain = guest == "/"
            || guest
                .strip_prefix('/')
                .is_some_and(|rest| rest.split('/').all(plain));
        if !is_plain {
            return Err(DirectoryGrantError::Guest { guest });
        }
        if host.is_empty() {
            return Err(DirectoryGrantError::NoHost { guest });
        }
        Ok(Self {
            host,
            guest,
            access,
        })
    }

    /// The folder on the host. A relative path starts at the folder of the manifest.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The name for the guest.
    #[must_use]
    pub fn guest(&self) -> &str {
        &self.guest
    }

    /// The allowed access.
    #[must_use]
    pub const fn access(&self) -> DirectoryAccess {
        self.access
    }

    /// The same grant with another access.
    #[must_use]
    pub fn with_access(&self, access: DirectoryAccess) -> Self {
        Self {
            access,
            ..self.clone()
        }
    }

    /// Whether this grant is for `directory` and allows `access`.
    #[must_use]
    pub fn matches(&self, directory: &str, access: FileAccess) -> bool {
        self.guest == directory
            && match (self.access, access) {
                (DirectoryAccess::ReadWrite, FileAccess::Read | FileAccess::Write)
                | (DirectoryAccess::Read, FileAccess::Read) => true,
                (DirectoryAccess::Read, FileAccess::Write) => false,
            }
    }
}

impl TryFrom<DirectoryGrantTable> for DirectoryGrant {
    type Error = DirectoryGrantError;

    fn try_from(written: DirectoryGrantTable) -> Result<Self, DirectoryGrantError> {
        Self::new(written.host, written.guest, written.access)
    }
}

impl From<DirectoryGrant> for DirectoryGrantTable {
    fn from(grant: DirectoryGrant) -> Self {
        Self {
            host: grant.host,
            guest: grant.guest,
            access: grant.access,
        }
    }
}

impl fmt::Display for DirectoryAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read => "read",
            Self::ReadWrite => "read-write",
        })
    }
}

/// The smallest grant that allows `access`.
pub(super) const fn required_access(access: FileAccess) -> DirectoryAccess {
    match access {
        FileAccess::Read => DirectoryAccess::Read,
        FileAccess::Write => DirectoryAccess::ReadWrite,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writing_needs_read_write_and_names_are_exact() {
        let read = DirectoryGrant::new("./in", "/data", DirectoryAccess::Read).unwrap();
        let write = DirectoryGrant::new("./out", "/out", DirectoryAccess::ReadWrite).unwrap();
        assert!(
            read.matches("/data", FileAccess::Read) && !read.matches("/data", FileAccess::Write)
        );
        assert!(
            write.matches("/out", FileAccess::Read) && write.matches("/out", FileAccess::Write)
        );
        assert!(
            !read.matches("/data/sub", FileAccess::Read) && !read.matches("/", FileAccess::Read)
        );
    }

    #[test]
    fn a_guest_path_is_absolute_and_plain() {
        for invalid in [
            "", "data", "./data", "/data/", "/a/../b", "/a/./b", "//a", "/a\n",
        ] {
            let error = DirectoryGrant::new("x", invalid, DirectoryAccess::Read).unwrap_err();
            assert_eq!(
                error,
                DirectoryGrantError::Guest {
                    guest: invalid.into()
                }
            );
        }
        assert!(DirectoryGrant::new("x", "/", DirectoryAccess::Read).is_ok());
        assert!(DirectoryGrant::new("", "/a", DirectoryAccess::Read).is_err());
    }

    #[test]
    fn unknown_keys_and_accesses_are_errors() {
        let read = |text: &str| serde_json::from_str::<DirectoryGrant>(text);
        let text = r#"{"host":"in","guest":"/data","access":"read-write"}"#;
        assert_eq!(serde_json::to_string(&read(text).unwrap()).unwrap(), text);
        assert!(read(r#"{"host":"in","guest":"/data","access":"write"}"#).is_err());
        assert!(read(r#"{"host":"in","guest":"/data","access":"read","mode":1}"#).is_err());
        assert!(
            read(r#"{"host":"in","guest":"data","access":"read"}"#)
                .unwrap_err()
                .to_string()
                .contains("as in /data")
        );
    }
}
