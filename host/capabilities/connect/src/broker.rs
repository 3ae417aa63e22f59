//! The broker, and the thread that receives the calls of its programs.

use crate::calls::Calls;
use crate::kernel::{self, Listener};
use crate::policy::Policy;
use crate::workers::Workers;
use crate::{Address, Resolver, filter};
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};

/// Makes the connections of confined programs.
///
/// Once it is dropped, new connections fail, while established ones stay open.
pub struct Broker {
    calls: Arc<Calls>,
    listeners: mpsc::Sender<Listener>,
    /// A byte announces a listener, and the end of the stream stops the thread.
    wake: UnixStream,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Broker {
    /// Starts a broker whose threads are named after `name`. Call it on an unconfined thread.
    pub fn new(name: &str, allowed: Vec<Address>) -> io::Result<Self> {
        Self::with_resolver(name, allowed, Resolver::default())
    }

    /// Like [`Broker::new`], but without the resolver of the system.
    pub fn with_resolver(
        name: &str,
        allowed: Vec<Address>,
        resolver: Resolver,
    ) -> io::Result<Self> {
        let name = format!("connect-{}", name.escape_debug());
        let calls = Arc::new(Calls {
            policy: Policy::new(allowed, resolver),
            sockets: Default::default(),
            workers: Workers::new(name.clone()),
        });
        let (listeners, added) = mpsc::channel();
        let (wake, woken) = UnixStream::pair()?;
        let shared = Arc::clone(&calls);
        let thread = thread::Builder::new()
            .name(name)
            .spawn(move || serve(&shared, &added, woken))?;
        Ok(Self {
            calls,
            listeners,
            wake,
            thread: Some(thread),
        })
    }

    /// Restricts this thread and all that it starts, for good. Several threads can share a broker.
    pub fn restrict_self(&self) -> io::Result<()> {
        let listener = Listener::install(&filter::program()?).map_err(|error| {
            let needs = "Linux 5.19 or later, and no other seccomp supervisor around the host";
            io::Error::new(error.kind(), format!("`connect` needs {needs} ({error})"))
        })?;
        self.listeners
            .send(listener)
            .map_err(|_| io::Error::other("the broker of `connect` has stopped"))?;
        (&self.wake).write_all(&[0])
    }

    /// Variables for the program. They make it look up names over TCP, and without search domains.
    pub fn variables(&self) -> Vec<(&'static str, String)> {
        vec![
            ("RES_OPTIONS", "use-vc ndots:0".into()),
            ("LOCALDOMAIN", ".".into()),
        ]
    }

    /// The last address or name that was refused. The program chose it; it is printable ASCII.
    pub fn last_refused(&self) -> Option<String> {
        self.calls.policy.last_refused()
    }
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Broker").finish_non_exhaustive()
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.wake.shutdown(Shutdown::Both);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
        self.calls.workers.stop();
    }
}

/// Returning closes the listeners, and the kernel then fails their calls with `ENOSYS`.
fn serve(
    calls: &Arc<Calls>,
    added: &mpsc::Receiver<Listener>,
    mut woken: UnixStream,
) -> io::Result<()> {
    let mut listeners: Vec<Arc<Listener>> = Vec::new();
    loop {
        let files = listeners.iter().map(|listener| listener.as_fd());
        let mut events = kernel::poll(files.chain([woken.as_fd()]))?.into_iter();
        listeners.retain(|listener| {
            let event = events.next().unwrap_or(0);
            if event & libc::POLLIN != 0
                && let Ok(call) = listener.receive()
            {
                calls.handle(call);
            }
            event & libc::POLLHUP == 0
        });
        if events.next() != Some(0) {
            woken.read_exact(&mut [0])?;
            listeners.extend(added.try_iter().map(Arc::new));
        }
    }
}
