//! An *attended* cell outlasts its commands. Its first process starts them on request, and no command can signal or inspect that process.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};

pub use manes_policy::grants::{HOME, WORKSPACE};

/// What only an attended cell has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attended {
    /// The size of its files.
    pub files_bytes: u64,
    /// Where commands find the folder that the attendant opens as [`WORKSPACE`].
    pub place: PathBuf,
    /// A root file system that replaces the machine's, below a writable layer. Commands then act as root.
    pub image: Option<PathBuf>,
    /// The granted folders that get a writable layer in the copy, if the kernel can provide one.
    pub layered: Vec<PathBuf>,
}

/// The work of the first process, which gets the other end of the cell's channel and the variables for commands.
/// It may use all files of the cell whatever their modes are.
pub type Attendant = fn(UnixStream, BTreeMap<String, String>, &mut dyn Inside) -> io::Result<()>;

/// An attended cell, as its first process sees it.
pub trait Inside {
    /// Opens one of the cell's own folders, without what is mounted in it. Any other name gives a folder that commands cannot reach.
    ///
    /// # Errors
    /// It cannot be created.
    fn folder(&self, path: &str) -> io::Result<OwnedFd>;

    /// Starts a command in an open folder, without any privileges on the machine. The result becomes readable when the command has ended.
    ///
    /// # Errors
    /// It cannot be started.
    fn start(&mut self, command: Command, folder: OwnedFd) -> io::Result<OwnedFd>;

    /// Removes the processes that have ended, and returns the status of the last command if it is among them.
    fn reap(&mut self) -> Option<ExitStatus>;

    /// The number of other processes.
    fn processes(&self) -> usize;

    /// True if they take more than this of the machine's memory, together with the segments of System V.
    fn exceeds(&mut self, memory_bytes: u64) -> bool;

    /// Stops them, or gives up after some seconds.
    fn pause(&mut self);

    /// False if one of them has escaped from the pause, as a timer allows.
    fn is_paused(&self) -> bool;

    fn resume(&mut self);

    /// Sends SIGTERM to the last command and to all that it has started.
    fn terminate_command(&mut self);

    /// True if one of these processes remains.
    fn has_command(&self) -> bool;

    /// Kills them, and returns false if they multiply too fast for that.
    fn end_command(&mut self) -> bool;

    /// Ends all other processes, waits for that, and removes their segments.
    fn end_all(&mut self);

    /// The inodes of the files that they can change through their memory.
    fn mapped_files(&self) -> Vec<u64>;
}
