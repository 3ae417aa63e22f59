//! Confines a program to its granted folders and addresses. Where the kernel cannot do that, the program is refused.

#[cfg(target_os = "linux")]
mod cells;
#[cfg(target_os = "linux")]
mod filter;
#[cfg(target_os = "linux")]
mod needs;
#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "refused.rs")]
mod platform;

#[cfg(not(target_os = "linux"))]
pub use platform::{Cells, check_addresses, environment, method, run_cell};
pub(crate) use platform::{Confined, limit_memory};
pub use platform::{Confinement, confine_to_pipes};
#[cfg(target_os = "linux")]
pub use {
    cells::{Cells, check_addresses, method, run_cell},
    needs::environment,
};

type Failure = Box<dyn std::error::Error + Send + Sync>;

const UNAVAILABLE: &str = "only Linux can confine a program to its folders and addresses, so it was not started; run this project on Linux or in a Linux container";

/// The connections that a confined program may open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Network {
    All,
    /// TCP to these addresses, each as `HOST:PORT`.
    Only(Vec<String>),
}
