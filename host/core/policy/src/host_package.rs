//! The packages whose interfaces every host implements itself: WASI 0.2, `manes:agent` and `manes:calls`.
//!
//! This is their only list. Code that treats these packages differently matches on [`HostPackage`],
//! so that a new package does not compile until every such place handles it. All other interfaces
//! belong to capabilities.

use crate::function::unversioned;

/// A package that the host implements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostPackage {
    /// `manes:agent`: log and settings.
    Agent,
    /// `manes:calls`: calls that run beside their guest.
    Calls,
    /// `wasi:cli`: environment, standard streams, exit.
    Cli,
    /// `wasi:clocks`: clocks and timers.
    Clocks,
    /// `wasi:filesystem`.
    Filesystem,
    /// `wasi:http`.
    Http,
    /// `wasi:io`: streams, polls and errors.
    Io,
    /// `manes:native`: the process of a native program.
    Native,
    /// `wasi:random`.
    Random,
    /// `wasi:sockets`.
    Sockets,
}

/// The grant that an agent needs in order to use a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostAccess {
    /// Nothing: every agent may use it.
    Always,
    /// A grant in the manifest.
    Granted,
    /// No grant allows it.
    Never,
}

impl HostPackage {
    /// All packages.
    pub const ALL: [Self; 10] = [
        Self::Agent,
        Self::Calls,
        Self::Cli,
        Self::Clocks,
        Self::Filesystem,
        Self::Http,
        Self::Io,
        Self::Native,
        Self::Random,
        Self::Sockets,
    ];

    /// The package of an interface. `None` for the interfaces of capabilities.
    #[must_use]
    pub fn of(interface: &str) -> Option<Self> {
        let name = unversioned(interface);
        let package = name.split_once('/').map_or(name, |(package, _)| package);
        Self::ALL.into_iter().find(|known| known.name() == package)
    }

    /// The name of the package.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agent => "manes:agent",
            Self::Calls => "manes:calls",
            Self::Cli => "wasi:cli",
            Self::Clocks => "wasi:clocks",
            Self::Filesystem => "wasi:filesystem",
            Self::Http => "wasi:http",
            Self::Io => "wasi:io",
            Self::Native => "manes:native",
            Self::Random => "wasi:random",
            Self::Sockets => "wasi:sockets",
        }
    }

    /// The compatible version that this host implements.
    #[must_use]
    pub const fn version(self) -> &'static str {
        match self {
            Self::Agent | Self::Calls | Self::Native => "0.1",
            _ => "0.2",
        }
    }

    /// The grant that an agent needs in order to use the package.
    #[must_use]
    pub const fn access(self) -> HostAccess {
        match self {
            Self::Agent
            | Self::Calls
            | Self::Cli
            | Self::Clocks
            | Self::Io
            | Self::Native
            | Self::Random => HostAccess::Always,
            Self::Filesystem | Self::Http => HostAccess::Granted,
            Self::Sockets => HostAccess::Never,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_are_found_by_interface() {
        let http = Some(HostPackage::Http);
        assert_eq!(HostPackage::of("wasi:http/types@0.2.6"), http);
        assert_eq!(HostPackage::of("wasi:http"), http);
        assert_eq!(HostPackage::of("wasi:http-extra/types"), None);
        assert_eq!(HostPackage::of("my:shop/orders@1"), None);
        for package in HostPackage::ALL {
            assert_eq!(HostPackage::of(package.name()), Some(package));
        }
    }
}
