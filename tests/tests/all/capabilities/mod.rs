//! Capabilities: interfaces that other components provide, called through the same call path as
//! everything else.
//!
//! Goal: values and resources cross unchanged. Each agent has its own instance. A capability has
//! only its own grants. The effects that it claims are recorded; the operator can raise them and
//! not lower them. Compatible versions match, incompatible ones are refused with both types.
//! Method: the `echo` and `echo-two` fixtures, and copies of them with another version number.

mod blame;
mod claims;
pub(crate) mod grants;
mod hotload;
mod loads;
mod state;
pub(crate) mod values;
mod versions;

use manes_tests::TestHost;

/// The `script` agent with the `echo` capability. Settings that follow belong to the capability.
fn with_echo() -> TestHost {
    TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
}
