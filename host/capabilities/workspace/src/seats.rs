//! Lets the calls of a workspace take turns, and keeps its sandbox between them.

use crate::history::Line;
use crate::sandbox::Sandbox;
use crate::site::Site;
use crate::turns::Turns;
use manes_format::ids::{FlowId, UserId};
use parking_lot::{Mutex, MutexGuard};
use std::sync::{Arc, Once};
use std::time::Duration;

const ROUND: Duration = Duration::from_secs(30);
/// A sandbox ends after this many rounds without a call.
const IDLE_ROUNDS_MAX: u32 = 20;

/// A sandbox whose files are exactly those of a step.
pub(crate) struct Running {
    pub(crate) sandbox: Sandbox,
    pub(crate) site: Arc<Site>,
    pub(crate) step: u64,
    /// The flow of that step, and what it has recorded.
    pub(crate) recorded: (Option<FlowId>, u64),
    /// True until a command's result has said that an earlier sandbox is gone.
    pub(crate) is_restored: bool,
    /// The digest of its image.
    pub(crate) image: Option<String>,
}

type Place = Arc<tokio::sync::Mutex<Option<Running>>>;

struct Seat {
    line: Line,
    user: Option<UserId>,
    place: Place,
    /// False while it has served only calls that need no sandbox.
    counts: bool,
    idle_rounds: u32,
}

impl Seat {
    fn is_idle(&self) -> bool {
        Arc::strong_count(&self.place) == 1
    }
}

/// The most recently used seat comes last.
pub(crate) struct Seats {
    all: Mutex<Vec<Seat>>,
    sweeping: Once,
    pub(crate) turns: Arc<Turns>,
}

impl Seats {
    pub(crate) const fn new(turns: Arc<Turns>) -> Self {
        Self {
            turns,
            all: Mutex::new(Vec::new()),
            sweeping: Once::new(),
        }
    }

    fn all(&self) -> MutexGuard<'_, Vec<Seat>> {
        self.all.lock()
    }

    /// Freeing files takes time, so it happens outside of the lock.
    fn remove(&self, is_over: impl FnMut(&mut Seat) -> bool) -> Vec<Seat> {
        self.all().extract_if(.., is_over).collect()
    }

    pub(crate) fn take(self: &Arc<Self>, line: &Line, user: Option<UserId>) -> Place {
        self.sweeping.call_once(|| self.sweep());
        let mut all = self.all();
        let known = all.extract_if(.., |seat| seat.line == *line).next();
        let counts = known.as_ref().is_some_and(|seat| seat.counts);
        let place = known.map(|seat| seat.place).unwrap_or_default();
        all.push(Seat {
            line: line.clone(),
            user,
            place: place.clone(),
            counts,
            idle_rounds: 0,
        });
        place
    }

    /// Ends idle sandboxes of a section, so that at most `most` remain together with that of the caller.
    pub(crate) fn make_room(&self, line: &Line, most: u32) {
        self.all()
            .iter_mut()
            .for_each(|seat| seat.counts |= seat.line == *line);
        let counts = |seat: &Seat| seat.counts && seat.line.name == line.name;
        self.remove(|seat| {
            seat.is_idle() && seat.place.try_lock().is_ok_and(|place| place.is_none())
        });
        let mut excess = most as usize..self.all().iter().filter(|seat| counts(seat)).count();
        // A claimed one gives way only to a turn that uses several workspaces of the section.
        for spares_claimed in [true, false] {
            let is_spared = |seat: &Seat| {
                !seat.is_idle() || (spares_claimed && self.turns.is_claimed(&seat.line))
            };
            self.remove(|seat| counts(seat) && !is_spared(seat) && excess.next().is_some());
        }
    }

    /// Ends the sandboxes of a user, after the calls that are still recording.
    pub(crate) async fn end(&self, user: UserId) {
        for seat in self.remove(|seat| seat.user == Some(user)) {
            seat.place.lock().await.take();
        }
    }

    /// A timer of tokio would make the virtual clock of a test jump.
    fn sweep(self: &Arc<Self>) {
        let seats = Arc::downgrade(self);
        let is_over = |seat: &mut Seat| {
            seat.idle_rounds = if seat.is_idle() {
                seat.idle_rounds + 1
            } else {
                0
            };
            seat.idle_rounds > IDLE_ROUNDS_MAX
        };
        let sweep = move || {
            while seats.upgrade().map(|seats| seats.remove(is_over)).is_some() {
                std::thread::sleep(ROUND);
            }
        };
        if let Err(error) = std::thread::Builder::new()
            .name("workspaces".to_owned())
            .spawn(sweep)
        {
            tracing::warn!("idle sandboxes stay until others replace them: {error}");
        }
    }
}
