//! Everything that differs between Linux and macOS, except the confinement of programs.
//!
//! The modules `linux` and `macos` offer the same thin functions. Where macOS lacks a facility of Linux, the fallback is portable
//! code outside of these two modules, so that the tests can run it on Linux.

mod files;
pub mod memory;
#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(target_os = "macos", path = "macos.rs")]
mod platform;
mod process;

pub use files::{SocketPath, is_deleted, raise_descriptor_limit};
pub use platform::{
    FOLDER_ACCESS, available_bytes, end_with_this_thread, is_shared_file_system,
    lower_thread_priority, mappings_max, path_of, private_bytes, resident_bytes,
};
pub use process::{
    HELPER, helper_command, is_helper, is_signal_ignored, limit_own_memory, machine_name,
    own_executable, replace_own_executable,
};

/// With this variable, a development build on Linux takes the fallbacks of other systems.
const PORTABLE: &str = "MANES_TEST_PORTABLE";

/// True if the host may use facilities that only Linux offers.
#[must_use]
pub fn is_linux() -> bool {
    cfg!(target_os = "linux") && !(cfg!(debug_assertions) && std::env::var_os(PORTABLE).is_some())
}
