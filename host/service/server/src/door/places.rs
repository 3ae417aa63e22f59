//! The places for connections.
//!
//! If all are taken, the oldest connection without a request of a token gives way. So strangers and idle clients cannot keep
//! anybody out, also behind a proxy, where all clients have one address. The memory for the bodies of strangers follows the
//! same rule, with one place for each step.

use manes_engine::scheduling::quota::{Quota, QuotaShare};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The holder of the descriptors. No agent has this name.
const HOLDER: &str = "/clients";

#[derive(Debug, Clone)]
pub(super) struct Places {
    most: u64,
    descriptors: Quota,
    table: Arc<Mutex<PlaceTable>>,
}

#[derive(Debug, Default)]
struct PlaceTable {
    /// Grows with each new and each newly idle connection.
    clock: u64,
    open: HashMap<u64, OpenPlace>,
    /// The connections that can give way, by the time since which they are idle.
    idle: BTreeMap<u64, u64>,
}

#[derive(Debug)]
struct OpenPlace {
    descriptor: QuotaShare,
    lost: CancellationToken,
    idle_since: u64,
}

impl Places {
    pub(super) fn new(most: u64, descriptors: Quota) -> Self {
        Self {
            most,
            descriptors,
            table: Arc::default(),
        }
    }

    fn table(&self) -> MutexGuard<'_, PlaceTable> {
        self.table.lock()
    }

    /// A place for a new connection. `None` if each place has a request of a token.
    pub(super) fn take(&self) -> Option<Arc<Place>> {
        let mut table = self.table();
        let has_room = (table.open.len() as u64) < self.most;
        let descriptor = has_room
            .then(|| self.descriptors.take(HOLDER, 1).ok())
            .flatten()
            .or_else(|| {
                let (_, oldest) = table.idle.pop_first()?;
                let oldest = table.open.remove(&oldest)?;
                oldest.lost.cancel();
                Some(oldest.descriptor)
            })?;
        table.clock += 1;
        let (id, lost) = (table.clock, CancellationToken::new());
        table.open.insert(
            id,
            OpenPlace {
                descriptor,
                lost: lost.clone(),
                idle_since: id,
            },
        );
        table.idle.insert(id, id);
        Some(Arc::new(Place {
            all: self.clone(),
            id,
            lost,
        }))
    }
}

/// The place of one connection.
#[derive(Debug)]
pub(super) struct Place {
    all: Places,
    id: u64,
    lost: CancellationToken,
}

impl Place {
    /// Resolves when the connection has to give way.
    pub(super) async fn lost(&self) {
        self.lost.cancelled().await;
    }

    /// Keeps the place until the result is dropped.
    pub(super) fn keep(self: Arc<Self>) -> KeptPlace {
        self.set_idle(false);
        KeptPlace(self)
    }

    fn set_idle(&self, is_idle: bool) {
        let PlaceTable { clock, open, idle } = &mut *self.all.table();
        if let Some(place) = open.get_mut(&self.id) {
            idle.remove(&place.idle_since);
            *clock += 1;
            place.idle_since = *clock;
            idle.extend(is_idle.then_some((*clock, self.id)));
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.set_idle(false);
        self.all.table().open.remove(&self.id);
    }
}

#[derive(Debug)]
pub(super) struct KeptPlace(Arc<Place>);

impl Drop for KeptPlace {
    fn drop(&mut self) {
        self.0.set_idle(true);
    }
}
