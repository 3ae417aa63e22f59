//! Starts cells. The first process of each is this executable as the [runner], which ends the cell when its socket to the host closes.
//!
//! With bubblewrap, a cell is a set of namespaces. If the command forks, one *parent* runs in bubblewrap, and each of its children
//! creates nested namespaces, which the same runner prepares.

mod bubblewrap;
mod gateway;
mod image;
mod inside;
mod kernel;
mod network;
mod parent;
mod plan;
mod runner;
mod segments;
mod usage;
mod view;

pub use runner::run_cell;

use super::{Confinement, Failure, UNAVAILABLE};
use crate::cell::{BUBBLEWRAP_CURE, Cell, Layout, Life, Method, RUNNER, Usage};
use bubblewrap::Bubblewrap;
use manes_connect::PrivateNetwork;
use manes_system::os;
use parent::Parent;
use plan::{Files, Plan, Role};
use std::any::Any;
use std::fs::File;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::sync::{Arc, LazyLock};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};
use tokio::net::unix::pipe;
use tokio::process::Command;
use tokio::sync::mpsc;
use usage::Meter;

/// The most connections of a cell that wait for its owner.
const ARRIVALS_MAX: usize = 16;
/// The part of a runner's output that explains its failure.
const REASON_BYTES_MAX: u64 = 4096;

/// Finds out how this machine confines cells, by trying it once.
///
/// # Errors
/// It cannot confine them. The text names the cure.
pub fn method() -> Result<Method, String> {
    static METHOD: LazyLock<Result<Method, String>> = LazyLock::new(|| {
        if !os::is_linux() {
            return Err(UNAVAILABLE.to_owned());
        }
        let Err(why) = bubblewrap::probe() else {
            return Ok(Method::Bubblewrap);
        };
        match Confinement::probe() {
            Ok(()) => Ok(Method::Landlock(why.to_string())),
            Err(lack) => Err(format!("{why}, and {lack}; {BUBBLEWRAP_CURE}")),
        }
    });
    METHOD.clone()
}

/// # Errors
/// A cell cannot connect to one of these addresses.
pub fn check_addresses(addresses: &[String]) -> Result<(), String> {
    PrivateNetwork::new(addresses).map(drop)
}

/// Starts the cells of one layout.
pub struct Cells {
    layout: Layout,
    network: Arc<PrivateNetwork>,
    bubblewrap: Option<Bubblewrap>,
    parent: Parent,
}

/// The descriptors that the host hands to a new cell.
struct Ends {
    control: OwnedFd,
    channel: OwnedFd,
    output: OwnedFd,
}

struct Running {
    _control: tokio::net::UnixStream,
    meter: Meter,
    _held: Box<dyn Any + Send>,
}

impl Life for Running {
    fn usage(&mut self) -> Usage {
        self.meter.measure()
    }
}

impl Cells {
    /// # Errors
    /// This machine cannot confine cells, or an address is invalid.
    pub fn new(layout: Layout) -> Result<Self, String> {
        let network = PrivateNetwork::new(&layout.connect)?;
        if let (Method::Landlock(why), Some(_)) = (method()?, &layout.attended) {
            return Err(format!("{why}; {BUBBLEWRAP_CURE}"));
        }
        let bubblewrap =
            (method()? == Method::Bubblewrap).then(|| Bubblewrap::new(&layout, &network));
        Ok(Self {
            bubblewrap: bubblewrap.transpose().map_err(|why| why.to_string())?,
            network: Arc::new(network),
            parent: Parent::default(),
            layout,
        })
    }

    /// Starts a cell. Cells with the same `key` see the same paths.
    ///
    /// # Errors
    /// The cell could not be prepared.
    pub async fn start(&self, key: &str) -> Result<Cell, String> {
        match &self.bubblewrap {
            Some(bubblewrap) => self.start_in(bubblewrap).await,
            None => self.start_alone(key).await,
        }
        .map_err(|why| why.to_string())
    }

    async fn start_in(&self, bubblewrap: &Bubblewrap) -> Result<Cell, Failure> {
        if self.layout.forks && self.parent.is_usable() {
            let fork = |ends| self.parent.fork(&self.layout.name, bubblewrap, &ends);
            let forked = self.launch(bubblewrap.plan(Role::Forked), fork).await;
            self.parent.note(&self.layout.name, forked.as_ref().err());
            if forked.is_ok() {
                return forked;
            }
        }
        let role = self
            .layout
            .attended
            .as_ref()
            .map_or(Role::Whole, |_| Role::Attended);
        let spawn = |ends: Ends| Ok(ends.attach(bubblewrap.command(role)?)?.spawn()?);
        self.launch(bubblewrap.plan(role), spawn).await
    }

    async fn start_alone(&self, key: &str) -> Result<Cell, Failure> {
        let (layout, folder) = (&self.layout, own_folder(key)?);
        let [copy, home, temporary] = ["app", "home", "tmp"].map(|name| folder.0.path().join(name));
        let runner = os::own_executable()?;
        let mut command = os::helper_command(&runner);
        command.arg(RUNNER);
        for (variable, path) in [("HOME", home), ("TMPDIR", temporary)] {
            std::fs::create_dir(&path)?;
            command.env(variable, path);
        }
        let links = view::in_copy(layout, &copy).collect();
        let files = Files {
            template: layout.template.clone(),
            copy,
            binds: Vec::new(),
            links,
            ..Files::default()
        };
        let confinement = Confinement::of_cell(layout, folder.0.path())?.reading(&runner);
        let spawn = |ends: Ends| {
            let process =
                confinement.spawn(&layout.name, &mut ends.attach(command)?, &layout.original)?;
            Ok((process, folder))
        };
        self.launch(Plan::new(Role::Alone, layout, &layout.code, files), spawn)
            .await
    }

    /// Lets `spawn` start a runner, and waits until that has carried out the plan.
    async fn launch<T: Send + 'static>(
        &self,
        plan: Plan,
        spawn: impl FnOnce(Ends) -> Result<T, Failure>,
    ) -> Result<Cell, Failure> {
        let ((mut control, theirs), channel) = (socket_pair()?, socket_pair()?);
        let (output, written) = std::io::pipe()?;
        let output = pipe::Receiver::from_owned_fd(output.into())?;
        let ends = Ends {
            control: theirs,
            channel: channel.1,
            output: written.into(),
        };
        plan::send(&control, &[ends.channel.as_fd()])?;
        let process = spawn(ends)?;
        let answered = async {
            control.write_all(&plan.line()?).await?;
            control
                .async_io(Interest::READABLE, || plan::receive(&control))
                .await
        };
        let Ok(handed) = answered.await else {
            let mut reason = String::new();
            output
                .take(REASON_BYTES_MAX)
                .read_to_string(&mut reason)
                .await?;
            return Err(format!("its first process has ended. {}", reason.trim()).into());
        };
        let mut handed = handed.into_iter();
        let meter = Meter::new(plan.role, &mut handed)?;
        let (arrived, arrivals) = mpsc::channel(ARRIVALS_MAX);
        let gateway = gateway::serve(handed, &self.network, &self.layout, &arrived)?;
        let life = Box::new(Running {
            _control: control,
            meter,
            _held: Box::new((process, gateway)),
        });
        Ok(Cell {
            channel: channel.0,
            output,
            arrivals,
            life,
        })
    }
}

impl Ends {
    /// In a group of its own, the runner does not get the Ctrl-C that stops the host.
    fn attach(self, mut runner: std::process::Command) -> std::io::Result<Command> {
        runner
            .stdin(self.control)
            .stdout(self.output.try_clone()?)
            .stderr(self.output)
            .process_group(0);
        Ok(runner.into())
    }
}

fn socket_pair() -> std::io::Result<(tokio::net::UnixStream, OwnedFd)> {
    let (ours, theirs) = UnixStream::pair()?;
    ours.set_nonblocking(true)?;
    Ok((ours.try_into()?, theirs.into()))
}

/// A private folder with its lock. It is named after `key`, unless another cell is using that name.
fn own_folder(key: &str) -> std::io::Result<(TempDir, File)> {
    let name = format!("manes-{key}");
    let left = std::env::temp_dir().join(&name);
    if File::open(&left).is_ok_and(|folder| folder.try_lock().is_ok()) {
        let _may_be_foreign = std::fs::remove_dir_all(left);
    }
    let mut builder = tempfile::Builder::new();
    builder
        .prefix(&name)
        .permissions(std::fs::Permissions::from_mode(0o700));
    let folder = builder
        .clone()
        .rand_bytes(0)
        .tempdir()
        .or_else(|_| builder.tempdir())?;
    let lock = File::open(&folder)?;
    lock.lock()?;
    Ok((folder, lock))
}
