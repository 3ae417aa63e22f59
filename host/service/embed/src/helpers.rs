//! The program that a host starts for its helper processes.

use crate::edition;
use crate::error::Error;
use manes_system::os;
use std::path::Path;
use std::process::{ExitCode, Termination};

/// Proof that a host can start its helper processes.
///
/// A host compiles components, and reads documents and debug information, in separate processes with limits. So a hostile file cannot
/// take down your application. [`main`] lets your own executable do that work.
#[derive(Debug, Clone, Copy)]
pub struct Helpers(());

/// Runs your application, unless a host has started this process as a helper. Make this call the whole body of your `main`.
///
/// A host marks its helpers with a variable, so your application can give any meaning to its own arguments.
pub fn main<T: Termination>(application: impl FnOnce(Helpers) -> T) -> ExitCode {
    let helped = os::is_helper().then(edition::help).flatten();
    helped.unwrap_or_else(|| {
        let exit = application(Helpers(())).report();
        edition::end_processes();
        exit
    })
}

impl Helpers {
    /// Uses another executable for all hosts of this process. This is for code that does not own its `main`, such as a test.
    ///
    /// The executable must call [`main`], and must come from the same build, such as `env!("CARGO_BIN_EXE_yours")`.
    ///
    /// # Errors
    /// The file does not exist, or this process has already chosen another one.
    pub fn in_executable(file: impl AsRef<Path>) -> Result<Self, Error> {
        let file = file.as_ref();
        let chosen = file.canonicalize().and_then(os::replace_own_executable);
        chosen.map(Self).map_err(|why| {
            Error::new(format!(
                "cannot use {} for helper processes: {why}",
                file.display()
            ))
        })
    }
}
