//! Lets the instances of one program share a few sets of resident pages, the *lanes*.
//!
//! An instance needs a lane to compute. If all are in use, it takes the lane of an instance that waits in a call. That one keeps only
//! the words that it has changed, and gets some lane back before its call returns. A guest cannot notice this, except by the time.
//! A guest that only yields never loses its lane.

use super::{GUARD_BYTES, ROOM_BYTES, exhausted};
use crate::abort::AbortReason;
use crate::scheduling::threads::cores;
use futures_util::future::poll_immediate;
use manes_system::os::memory::{Changes, Image, Memory, Pages, can_move_pages};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::mem::take;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const LANES_PER_CORE: usize = 2;
/// A shorter call keeps its lane, because a change of lanes would take longer.
const SHORT_CALL: Duration = Duration::from_millis(2);
/// If no lane becomes free within this time, another one is added. So guests that compute for long hold nobody up.
const PATIENCE: Duration = Duration::from_millis(100);
/// A guest that has written to more pages keeps them, because copying them for each call would cost more than it saves.
const LANE_BYTES_MAX: usize = 32 << 20;
/// A lane collects every page that one of its guests has written, so it is replaced after this many.
const USES_MAX: u32 = 256;
/// The free lanes go back to the kernel when the program has not needed one for this long.
const IDLE: Duration = Duration::from_secs(10);

/// The lanes for one image.
#[derive(Debug)]
pub struct Lanes {
    pub(crate) image: Arc<Image>,
    usual: usize,
    /// Each lane holds a clone.
    count: Arc<()>,
    /// Instances get their lanes in the order in which they ask.
    queue: tokio::sync::Mutex<()>,
    changed: Notify,
    offers: Mutex<Offers>,
}

#[derive(Debug, Default)]
struct Offers {
    free: Vec<(Lane, Pages)>,
    /// The memories whose guests wait with a lane, the longest wait first.
    waiting: VecDeque<Weak<GuestMemory>>,
    was_asked: bool,
    freeing: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct Lane {
    uses: u32,
    _counted: Arc<()>,
}

enum Offer {
    Free(Lane, Option<Pages>),
    Waiting(Weak<GuestMemory>),
}

impl Lanes {
    /// The lanes that this machine's cores can keep busy.
    pub(crate) fn new(image: Arc<Image>) -> Arc<Self> {
        Self::with_number(image, LANES_PER_CORE * cores())
    }

    #[must_use]
    pub fn with_number(image: Arc<Image>, usual: usize) -> Arc<Self> {
        Arc::new(Self {
            image,
            usual,
            count: Arc::default(),
            queue: tokio::sync::Mutex::default(),
            changed: Notify::new(),
            offers: Mutex::default(),
        })
    }

    /// The number of lanes that exist now.
    #[must_use]
    pub fn count(&self) -> usize {
        Arc::strong_count(&self.count) - 1
    }

    /// The memory for a new instance, which equals the image.
    ///
    /// # Errors
    /// The machine has no room for it.
    pub async fn memory(self: &Arc<Self>) -> Result<Arc<GuestMemory>, AbortReason> {
        let lanes = can_move_pages().then(|| self.clone());
        let memory = GuestMemory::in_lanes(Some(self.image.clone()), lanes)?;
        if memory.lanes.is_some() {
            self.assign(&memory, &Changes::default()).await?;
        }
        Ok(memory)
    }

    async fn assign(
        self: &Arc<Self>,
        to: &GuestMemory,
        changes: &Changes,
    ) -> Result<(), AbortReason> {
        let (mut lane, pages) = loop {
            match self.next_offer().await {
                Offer::Free(lane, pages) => break (lane, pages),
                Offer::Waiting(other) => {
                    if let Some(given) = other.upgrade().and_then(|other| other.give_up()) {
                        break given;
                    }
                }
            }
        };
        lane.uses = (lane.uses + 1) % USES_MAX;
        let mut state = to.state.lock();
        state
            .memory
            .take(pages.filter(|_| lane.uses > 0), changes)
            .map_err(exhausted)?;
        state.pages = Holding::Computing(lane);
        Ok(())
    }

    async fn next_offer(self: &Arc<Self>) -> Offer {
        let _first = self.queue.lock().await;
        let offered = async {
            loop {
                match self.offer() {
                    Some(offer) => return offer,
                    None => self.changed.notified().await,
                }
            }
        };
        timeout(PATIENCE, offered)
            .await
            .unwrap_or_else(|_| self.new_lane())
    }

    fn offer(self: &Arc<Self>) -> Option<Offer> {
        let mut offers = self.offers.lock();
        offers.was_asked = true;
        if offers.freeing.as_ref().is_none_or(JoinHandle::is_finished) {
            offers.freeing = Some(tokio::spawn(Self::free_when_idle(Arc::downgrade(self))));
        }
        match offers.free.pop() {
            Some((lane, pages)) => Some(Offer::Free(lane, Some(pages))),
            None if self.count() < self.usual => Some(self.new_lane()),
            None => offers.waiting.pop_front().map(Offer::Waiting),
        }
    }

    fn new_lane(&self) -> Offer {
        Offer::Free(
            Lane {
                uses: 0,
                _counted: self.count.clone(),
            },
            None,
        )
    }

    async fn free_when_idle(lanes: Weak<Self>) {
        loop {
            sleep(IDLE).await;
            let Some(lanes) = lanes.upgrade() else { return };
            let mut offers = lanes.offers.lock();
            if !take(&mut offers.was_asked) {
                offers.free.clear();
            }
            if lanes.count() == 0 {
                offers.freeing = None;
                return;
            }
        }
    }
}

/// The memory of one instance.
#[derive(Debug)]
pub struct GuestMemory {
    lanes: Option<Arc<Lanes>>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    memory: Memory,
    pages: Holding,
}

/// Where the pages of a memory are.
#[derive(Debug, Default)]
enum Holding {
    /// They are no lane, and end with the memory.
    #[default]
    Own,
    Computing(Lane),
    /// Another instance may take them.
    Waiting(Lane),
    /// Another instance has taken them.
    Taken(io::Result<Changes>),
}

impl GuestMemory {
    /// A memory with pages of its own.
    pub(crate) fn new(image: Option<Arc<Image>>) -> Result<Arc<Self>, AbortReason> {
        Self::in_lanes(image, None)
    }

    fn in_lanes(
        image: Option<Arc<Image>>,
        lanes: Option<Arc<Lanes>>,
    ) -> Result<Arc<Self>, AbortReason> {
        let memory = Memory::new(image, ROOM_BYTES, GUARD_BYTES).map_err(exhausted)?;
        Ok(Arc::new(Self {
            lanes,
            state: Mutex::new(State {
                memory,
                pages: Holding::Own,
            }),
        }))
    }

    #[must_use]
    pub fn start(&self) -> *mut u8 {
        self.with(|memory| memory.start())
    }

    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut Memory) -> T) -> T {
        work(&mut self.state.lock().memory)
    }

    /// Waits for a call of the guest, and offers its lane meanwhile. The call must not touch the memory.
    ///
    /// # Errors
    /// The call fails, or the machine has no room. Then, and if this future is dropped, the memory may stay inaccessible.
    pub async fn wait<T>(
        self: &Arc<Self>,
        mut call: Pin<&mut impl Future<Output = wasmtime::Result<T>>>,
    ) -> wasmtime::Result<T> {
        let Some(lanes) = &self.lanes else {
            return call.await;
        };
        // Most calls return at once, and need no timer.
        if let Some(outcome) = poll_immediate(&mut call).await {
            return outcome;
        }
        if let Ok(outcome) = timeout(SHORT_CALL, &mut call).await {
            return outcome;
        }
        self.pause(lanes);
        let outcome = call.await?;
        if let Some(changes) = self.resume(lanes) {
            Box::pin(lanes.assign(self, &changes.map_err(exhausted)?)).await?;
        }
        Ok(outcome)
    }

    fn pause(self: &Arc<Self>, lanes: &Lanes) {
        let mut state = self.state.lock();
        if let Holding::Computing(lane) = take(&mut state.pages) {
            state.pages = Holding::Waiting(lane);
            lanes.offers.lock().waiting.push_back(Arc::downgrade(self));
            lanes.changed.notify_one();
        }
    }

    /// Ends the offer. Returns the changes if the memory needs another lane.
    fn resume(&self, lanes: &Lanes) -> Option<io::Result<Changes>> {
        lanes
            .offers
            .lock()
            .waiting
            .retain(|other| !std::ptr::eq(other.as_ptr(), self));
        let mut state = self.state.lock();
        match take(&mut state.pages) {
            Holding::Waiting(lane) | Holding::Computing(lane) => {
                state.pages = Holding::Computing(lane)
            }
            Holding::Taken(changes) => return Some(changes),
            Holding::Own => {}
        }
        None
    }

    /// Hands over the lane, unless the guest has continued. If it keeps its pages, the lane begins anew.
    fn give_up(&self) -> Option<(Lane, Option<Pages>)> {
        let (mut state, mut changes) = (self.state.lock(), Changes::default());
        let lane = match take(&mut state.pages) {
            Holding::Waiting(lane) => lane,
            other => {
                state.pages = other;
                return None;
            }
        };
        let pages;
        (state.pages, pages) = match state.memory.give_up(LANE_BYTES_MAX, Some(&mut changes)) {
            Ok(None) => (Holding::Own, None),
            Ok(pages) => (Holding::Taken(Ok(changes)), pages),
            Err(error) => (Holding::Taken(Err(error)), None),
        };
        Some((lane, pages))
    }
}

impl Drop for GuestMemory {
    fn drop(&mut self) {
        let Some(lanes) = &self.lanes else { return };
        self.resume(lanes);
        let mut state = self.state.lock();
        if let Holding::Computing(lane) = take(&mut state.pages)
            // An added lane ends, unless another instance asks for one.
            && (lanes.count() <= lanes.usual || lanes.queue.try_lock().is_err())
            && let Ok(Some(pages)) = state.memory.give_up(LANE_BYTES_MAX, None)
        {
            lanes.offers.lock().free.push((lane, pages));
        }
        lanes.changed.notify_one();
    }
}
