//! A *cell* confines one run of a command together with all its descendants. It has its own copy of a folder, and ends as a whole.

use manes_policy::grants::DirectoryGrant;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::unix::pipe;
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::{mpsc, oneshot};

/// The argument with which the host starts its own executable as the first process of a cell.
pub const RUNNER: &str = "run-cell";

/// What to do on a machine where bubblewrap does not work.
pub const BUBBLEWRAP_CURE: &str = "install the package bubblewrap; in a container and on Ubuntu, also allow user namespaces, as the manual's page on native programs describes";

/// How a machine confines its cells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Method {
    /// A cell has its own processes, files and network.
    Bubblewrap,
    /// A cell is one process without a network, because bubblewrap has failed for this reason.
    Landlock(String),
}

impl fmt::Display for Method {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Bubblewrap => "bubblewrap",
            Self::Landlock(_) => "Landlock",
        })
    }
}

/// What equal cells run, and what they may use. The variables can contain credentials.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Layout {
    /// Their name in the log.
    pub name: String,
    /// It begins with an absolute path, and `{code}` stands for the folder `code`.
    pub command: Vec<String>,
    pub code: PathBuf,
    /// True if the command can be the parent of cells, as `sdk-guest/native.md` describes.
    pub forks: bool,
    pub variables: BTreeMap<String, String>,
    /// Each cell works in a fresh copy of this folder.
    pub template: PathBuf,
    /// The folder that the copy stands for. The readable and granted paths below it also appear in the copy.
    pub original: PathBuf,
    /// Granted paths that appear only at their usual place, and not in the copy.
    pub not_in_copy: Vec<PathBuf>,
    /// All readable paths, including those of the system.
    pub readable: Vec<PathBuf>,
    pub granted: Vec<DirectoryGrant>,
    /// The addresses that the host connects a cell to, each as `HOST:PORT`.
    pub connect: Vec<String>,
    /// True if these connections are only reported.
    pub is_sealed: bool,
    /// On these ports, the connections to all other hosts arrive at the owner of the cell.
    pub ports: BTreeSet<u16>,
    /// A further certificate authority that a cell trusts, as PEM.
    pub authority: String,
    pub memory_bytes: u64,
    /// With this, the first process of a cell starts no `command`, but becomes an [`Attendant`](crate::Attendant).
    pub attended: Option<crate::Attended>,
}

/// A running cell.
pub struct Cell {
    /// The socket that the command finds in `MANES_CHANNEL`.
    pub channel: UnixStream,
    /// Its standard output and standard error.
    pub output: pipe::Receiver,
    pub arrivals: mpsc::Receiver<Arrival>,
    /// Dropping it ends all processes of the cell.
    pub life: Box<dyn Life>,
}

/// A connection that a cell has opened.
#[derive(Debug)]
pub enum Arrival {
    /// It has one of the [`Layout::ports`], and its local address is the destination.
    Intercepted(TcpStream),
    /// An attended cell asks for an address in [`Layout::connect`]. The connection opens after the permit, and holds it until it closes.
    Leaving {
        address: String,
        permit: oneshot::Sender<Arc<()>>,
    },
    /// It was meant for an address in [`Layout::connect`].
    Failed {
        address: String,
        why: String,
        stream: TcpStream,
    },
}

/// The processes of a cell.
pub trait Life: Send {
    /// Measures what they use now.
    fn usage(&mut self) -> Usage;
}

/// What the processes of a cell use together.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// Their share of the machine's memory, including files in memory.
    pub bytes: u64,
    pub processes: usize,
    /// True if one of them has computed since the last measurement, or waits for a core or the disk.
    pub is_busy: bool,
}
