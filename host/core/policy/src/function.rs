//! Function names, and the interface versions under which functions are recorded.
//!
//! Every toolchain imports a different patch level of WASI (`wasi:io@0.2.3`, `@0.2.6`). Versions
//! that are compatible by semantic versioning are recorded under one name, so that replay and
//! policy do not depend on the toolchain.

use std::fmt;

/// Name of the provider of the base world, in records and handles.
pub const BASE: &str = "base";
/// The name of the WASI provider.
pub const WASI: &str = "wasi";

/// True for the name of a capability, false for the base world and WASI.
#[must_use]
pub fn is_capability(provider: &str) -> bool {
    ![BASE, WASI].contains(&provider)
}

/// A function of an interface, for example `[method]input-stream.read` in `wasi:io/streams@0.2`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FunctionId {
    /// The interface with its compatible version.
    pub interface: String,
    /// The component-model name of the function, including `[method]`, `[constructor]`, `[static]`
    /// or `[resource-drop]`.
    pub name: String,
}

impl FunctionId {
    /// The id of `name` in `interface`. It does not depend on the patch level of the interface.
    #[must_use]
    pub fn new(interface: &str, name: &str) -> Self {
        Self {
            interface: compatible(interface),
            name: name.to_owned(),
        }
    }

    /// Reads `interface#name`, the form in records.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.split_once('#').map(|(interface, name)| Self {
            interface: interface.to_owned(),
            name: name.to_owned(),
        })
    }

    /// The interface without its version: `wasi:io/streams`.
    #[must_use]
    pub fn unversioned(&self) -> &str {
        unversioned(&self.interface)
    }
}

impl fmt::Display for FunctionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.interface, self.name)
    }
}

/// The name of a function without a prefix such as `[method]`: `cart.add`. A constructor has the name of its resource.
#[must_use]
pub fn plain_name(function: &str) -> &str {
    function.split_once(']').map_or(function, |(_, name)| name)
}

/// An interface id without its version.
#[must_use]
pub fn unversioned(interface: &str) -> &str {
    interface
        .split_once('@')
        .map_or(interface, |(name, _)| name)
}

/// The interface with its compatible version by semantic versioning: `0.2.6` becomes `0.2`, and
/// `1.4.2` becomes `1`. `0.0.3` and pre-releases stay unchanged.
#[must_use]
pub fn compatible(interface: &str) -> String {
    let Some((name, version)) = interface.split_once('@') else {
        return interface.to_owned();
    };
    if version.contains('-') {
        return interface.to_owned();
    }
    let mut parts = version.split('.');
    match (parts.next(), parts.next()) {
        (Some("0"), Some("0")) | (_, None) | (None, _) => interface.to_owned(),
        (Some("0"), Some(minor)) => format!("{name}@0.{minor}"),
        (Some(major), Some(_)) => format!("{name}@{major}"),
    }
}

#[cfg(test)]
mod tests {
    use super::compatible;

    #[test]
    fn patch_levels_fold_and_incompatible_versions_do_not() {
        assert_eq!(compatible("wasi:io/streams@0.2.6"), "wasi:io/streams@0.2");
        assert_eq!(compatible("a:b/c@1.4.2"), "a:b/c@1");
        assert_eq!(compatible("a:b/c@0.0.3"), "a:b/c@0.0.3");
        assert_eq!(compatible("a:b/c@0.2.0-rc.1"), "a:b/c@0.2.0-rc.1");
        assert_eq!(compatible("a:b/c"), "a:b/c");
        assert_eq!(compatible("a:b/c@1"), "a:b/c@1");
    }
}
