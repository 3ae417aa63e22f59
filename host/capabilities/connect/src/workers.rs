//! A bounded number of threads for work that waits on a socket. They end when there is none.

use parking_lot::Mutex;
use rustix::io::{Errno, Result};
use rustix::net::{Shutdown, shutdown};
use std::collections::VecDeque;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Weak};

const THREADS: usize = 64;
const QUEUED: usize = 256;

type Job = Box<dyn FnOnce() + Send>;

pub(crate) struct Workers {
    name: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    threads: usize,
    queue: VecDeque<Job>,
    sockets: Vec<Weak<OwnedFd>>,
}

impl Workers {
    pub(crate) fn new(name: String) -> Arc<Self> {
        Arc::new(Self {
            name,
            state: Mutex::default(),
        })
    }

    pub(crate) fn run(
        self: &Arc<Self>,
        socket: Arc<OwnedFd>,
        job: impl FnOnce(Arc<OwnedFd>) + Send + 'static,
    ) -> Result<()> {
        let mut state = self.state.lock();
        if state.queue.len() >= QUEUED {
            return Err(Errno::NOBUFS);
        }
        if state.threads < THREADS {
            let workers = Arc::clone(self);
            let work = move || std::iter::from_fn(|| workers.next()).for_each(|job| job());
            std::thread::Builder::new()
                .name(self.name.clone())
                .spawn(work)
                .map_err(|_| Errno::NOBUFS)?;
            state.threads += 1;
        }
        let used = Arc::downgrade(&socket);
        state
            .sockets
            .retain(|other| other.strong_count() > 0 && !other.ptr_eq(&used));
        state.sockets.push(used);
        state.queue.push_back(Box::new(|| job(socket)));
        Ok(())
    }

    fn next(&self) -> Option<Job> {
        let mut state = self.state.lock();
        let job = state.queue.pop_front();
        if job.is_none() {
            state.threads -= 1;
        }
        job
    }

    /// Interrupts the threads. It does not wait for them, because nothing can interrupt a lookup.
    pub(crate) fn stop(&self) {
        let mut state = self.state.lock();
        state.queue.clear();
        for socket in state.sockets.iter().filter_map(Weak::upgrade) {
            let _ = shutdown(socket, Shutdown::Both);
        }
    }
}
