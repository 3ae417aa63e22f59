//! An *attended* cell outlasts its commands. Its first process starts them on request, and no command can signal or inspect that process.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Command, ExitStatus};

pub use manes_policy::grants::{HOME, WORKSPACE};

/// The work of the first process, which gets the other end of the cell's channel and the variables for commands.
/// It may use all files of the cell whatever their modes are.
pub type Attendant = fn(UnixStream, BTreeMap<String, String>, &mut dyn Inside) -> io::Result<()>;

/// An attended cell, as its first process sees it.
pub trait Inside {
    /// Opens one of the cell's own folders, without what is mounted in it.
    ///
    /// # Errors
    /// There is no such folder.
    fn folder(&self, path: &str) -> io::Result<OwnedFd>;

    /// Starts a command without any privileges. The result becomes readable when the command has ended.
    ///
    /// # Errors
    /// It cannot be started.
    fn start(&mut self, command: Command) -> io::Result<OwnedFd>;

    /// Removes the processes that have ended, and returns the status of the last command if it is among them.
    fn reap(&mut self) -> Option<ExitStatus>;

    /// The number of other processes.
    fn processes(&self) -> usize;

    /// Their share of the machine's memory.
    fn memory_bytes(&mut self) -> u64;

    /// Stops them, or gives up after some seconds.
    fn pause(&mut self);

    /// False if one of them has escaped from the pause, as a timer allows.
    fn is_paused(&self) -> bool;

    fn resume(&mut self);

    /// Ends all other processes, and waits for that.
    fn end_all(&mut self);

    /// The inodes of the files that they can change through their memory.
    fn mapped_files(&self) -> Vec<u64>;
}
