//! When this host takes over the ledger.
//!
//! A host takes over if no host leads. A wrong decision costs only the change of the leader: the old
//! leader notices it with its next block, which the server refuses.

use crate::error::ClusterError;
use crate::evidence::Loss;
use crate::follower::{Follower, OpenedLedger};
use crate::identity::{Resignation, Term};
use crate::join::{JoinSnapshot, Newcomer};
use crate::log::LeaderLog;
use crate::place::CopyPlace;
use crate::server::{HostInfo, LeaderState, LedgerServer, Presence};
use manes_format::ids::PublicKey;
use manes_ledger::{
    DatabaseEraser, EmbeddedLedger, Ledger as _, LedgerCopy, LedgerError, OpenError, SharedLogError,
};
use manes_system::System;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// Time between two questions to the leader.
pub(crate) const ASK_EVERY: Duration = Duration::from_millis(200);
/// Time without a leader after which this host takes over.
const ABSENT_MAX: Duration = Duration::from_millis(500);
/// The same for a host that has not known the leader. The other standbys go first, because they know its workers.
const NEWCOMER_ABSENT_MAX: Duration = Duration::from_secs(1);
/// Time without an answer after which this host takes over. A host that is only slow must have time to
/// answer.
const SILENT_MAX: Duration = Duration::from_secs(2);
/// The further time for which a host waits if it may be unable to run the agents.
const LAST_RESORT: Duration = Duration::from_secs(2);
/// Time between two readings of the log while this host lacks the last blocks of a leader that has resigned.
const CATCH_UP_EVERY: Duration = Duration::from_millis(10);
/// Time between two searches for missing blocks by a host that does not take over.
const SEARCH_EVERY: Duration = Duration::from_secs(3);
/// Longest random time that is added, so that several hosts rarely try at the same moment.
const RANDOM_MAX: Duration = Duration::from_millis(300);

/// How often a host tries to open a copy that another process has open, before it asks its observer.
const LOCKED_MAX: u32 = 25;

/// The state of a host that stands by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandbyStatus {
    /// The host that leads, if it answered.
    pub leader: Option<HostInfo>,
    /// The key of this host.
    pub key: PublicKey,
    /// True if this host's key may sign blocks, so that the host can take over.
    pub may_lead: bool,
    /// Why its copy is not the whole ledger. It does not take over then.
    pub loss: Option<Loss>,
}

/// Learns what a host does while it stands by. All functions are called on the thread that stands by.
pub trait StandbyObserver {
    /// This host stands by. This is called several times per second.
    fn stands_by(&mut self, status: &StandbyStatus);
    /// The server does not answer. This host retries.
    fn is_cut_off(&mut self, error: &ClusterError);
    /// The copy has new records.
    fn has_grown(&mut self, copy: &LedgerCopy);
    /// What erases content from the databases that this observer derives from the copy.
    fn eraser(&self) -> Option<DatabaseEraser> {
        None
    }
    /// The copy shows another leader or other enrolled keys.
    fn has_term(&mut self, _term: &Term) {}
    /// True if this host has a use for [`StandbyObserver::joins`].
    fn works_for_leader(&self) -> bool {
        false
    }
    /// The copy is still far behind. This is called about once per second while the leader answers.
    fn joins(&mut self, _snapshot: &JoinSnapshot<'_>) {}
    /// True if nobody waits for the lead any more. Standing by then ends with an error, and releases the copy.
    fn has_given_up(&self) -> bool {
        false
    }
    /// False if this host must not take over, because it is about to stop.
    fn wants_to_lead(&self) -> bool {
        true
    }
    /// True if this host should take over only if no other host does.
    fn is_last_resort(&self) -> bool {
        false
    }
    /// A host with an earlier protocol is running.
    fn meets_older_host(&mut self) {}
    /// This host is about to take over from a leader that is still connected, but does not answer.
    fn replaces_silent_leader(&mut self) {}
    /// Another process has had the copy open for several seconds. Returns true to keep waiting.
    fn waits_for_copy(&mut self) -> bool {
        false
    }
}

/// How long no leader has answered.
struct Vacancy<'a> {
    system: &'a System,
    /// When the leader answered last, on the monotonic clock.
    answered_ns: u64,
    random: Duration,
}

impl<'a> Vacancy<'a> {
    fn new(system: &'a System) -> Self {
        let mut seed = [0; 2];
        system.entropy.fill(&mut seed);
        Self {
            system,
            answered_ns: system.clock.monotonic_ns(),
            random: RANDOM_MAX * u32::from(u16::from_le_bytes(seed)) / u32::from(u16::MAX),
        }
    }

    fn lasts(&self, limit: Duration) -> bool {
        let waited = self.system.clock.monotonic_ns() - self.answered_ns;
        Duration::from_nanos(waited) >= limit + self.random
    }
}

/// What a standby keeps when it has to open its copy again.
#[derive(Default)]
struct Watch {
    term: Term,
    /// True once a leader has answered.
    knows_leader: bool,
    /// The number of records with which a leader has left the ledger to this host.
    inherited: Option<u64>,
    /// Sequence number of the last message that was read, for other hosts.
    known: Arc<AtomicU64>,
    /// Stays while the server fails, so that commands wait for this host.
    presence: Option<Box<dyn Presence>>,
}

impl Watch {
    fn has_grown(
        &mut self,
        follower: &Follower,
        observer: &mut dyn StandbyObserver,
    ) -> Result<(), LedgerError> {
        let is_whole = follower.loss().is_none();
        let known = if is_whole {
            follower.last
        } else {
            follower.end_sequence
        };
        self.known.store(known, Ordering::Relaxed);
        follower.show();
        observer.has_grown(&follower.copy);
        if self.term.update(&follower.copy)? {
            observer.has_term(&self.term);
        }
        Ok(())
    }

    fn ask(&mut self, follower: &Follower) -> LeaderState {
        let mut challenge = [0; 16];
        follower.place.system.entropy.fill(&mut challenge);
        let answer = follower.server.leader(&self.term, challenge);
        self.knows_leader |= matches!(answer, LeaderState::Leads(_));
        answer
    }

    /// Waits until the next question is due. True if a notice has ended the wait.
    fn pause(&mut self, copy: &LedgerCopy) -> bool {
        let time = if self.inherited > Some(copy.records()) {
            CATCH_UP_EVERY
        } else {
            ASK_EVERY
        };
        let Some(notice) = self
            .presence
            .as_ref()
            .and_then(|presence| presence.pause(time))
        else {
            return false;
        };
        let resigned = Resignation::read(&notice, &self.term)
            .filter(|resigned| resigned.successor == copy.key());
        self.inherited = self
            .inherited
            .max(resigned.map(|resigned| resigned.records));
        true
    }
}

/// Follows the ledger until this host leads it.
///
/// With `at_once`, a host that finds no leader at the start takes over without waiting.
///
/// # Errors
/// The copy cannot be used. While the server does not answer, this function waits.
pub(crate) fn lead(
    server: &Arc<dyn LedgerServer>,
    place: &CopyPlace,
    host: &HostInfo,
    observer: &mut dyn StandbyObserver,
    mut at_once: bool,
) -> Result<EmbeddedLedger, ClusterError> {
    let mut locked = 0;
    let mut watch = Watch::default();
    loop {
        if observer.has_given_up() {
            return Err(LedgerError::Closed.into());
        }
        let led = match Follower::open_copy(server, place) {
            Ok(OpenedLedger::Found(follower)) => {
                follower.stand_by(host, observer, &mut watch, at_once)
            }
            Ok(OpenedLedger::Missing { last }) => create(server, place, host, last),
            Err(error) => Err(error),
        };
        match led {
            Ok(Some(ledger)) => return Ok(ledger),
            Ok(None) => {}
            Err(error @ ClusterError::Server(_)) => {
                observer.is_cut_off(&error);
                thread::sleep(ASK_EVERY);
            }
            // A command may be updating the copy at this moment.
            Err(ClusterError::Open(OpenError::Locked { .. }))
                if locked < LOCKED_MAX || observer.waits_for_copy() =>
            {
                locked = locked.saturating_add(1);
                thread::sleep(ASK_EVERY);
                continue;
            }
            Err(error) => return Err(error),
        }
        locked = 0;
        at_once = false;
    }
}

/// Creates the ledger after the message `last`. `None` if another host was faster.
pub(crate) fn create(
    server: &Arc<dyn LedgerServer>,
    place: &CopyPlace,
    host: &HostInfo,
    last: u64,
) -> Result<Option<EmbeddedLedger>, ClusterError> {
    server.check_settings()?;
    if !server.copies([0; 16])?.is_empty() {
        return match server.next(last)? {
            Some(_) => Ok(None),
            None => Err(ClusterError::Elsewhere),
        };
    }
    let log = Arc::new(LeaderLog::new(server.clone(), last, host, place.keystore()));
    let created = LedgerCopy::create(
        &place.folder,
        &place.home,
        place.system.clone(),
        &place.options,
        log.clone(),
    );
    unless_another_leads(created, &log)
}

/// The opened ledger. `None` if another host has appended a block in the meantime.
fn unless_another_leads(
    opened: Result<EmbeddedLedger, OpenError>,
    log: &LeaderLog,
) -> Result<Option<EmbeddedLedger>, ClusterError> {
    match opened {
        Err(OpenError::Ledger(LedgerError::SharedLog(
            SharedLogError::Superseded | SharedLogError::Lost,
        ))) => Ok(None),
        opened => {
            let ledger = opened?;
            log.store_position_in(ledger.derived());
            Ok(Some(ledger))
        }
    }
}

impl Follower {
    /// Follows the log until no host leads, and takes over. `None` if another host was faster.
    fn stand_by(
        mut self,
        host: &HostInfo,
        observer: &mut dyn StandbyObserver,
        watch: &mut Watch,
        mut at_once: bool,
    ) -> Result<Option<EmbeddedLedger>, ClusterError> {
        match observer.works_for_leader() {
            true => self.join(host, observer, watch)?,
            false => self.synchronize()?,
        }
        self.copy.set_eraser(observer.eraser());
        self.copy.keep_spare_room();
        watch.has_grown(&self, observer)?;
        let system = self.place.system.clone();
        let (mut vacancy, mut searched) = (Vacancy::new(&system), Vacancy::new(&system));
        if watch.presence.is_none() {
            watch.presence = Some(self.server.announce(host, false, watch.known.clone())?);
        }
        loop {
            let answer = watch.ask(&self);
            // A new block is also a sign of life.
            if self.read_blocks(watch, observer)? || matches!(answer, LeaderState::Leads(_)) {
                vacancy = Vacancy::new(&system);
            }
            let is_silent = answer == LeaderState::Silent;
            let is_last_resort = observer.is_last_resort();
            let lasts = |limit| vacancy.lasts(limit + LAST_RESORT * u32::from(is_last_resort));
            let (leader, is_vacant) = match answer {
                LeaderState::Leads(leader) => (Some(leader), false),
                LeaderState::Absent if watch.knows_leader => (None, lasts(ABSENT_MAX)),
                LeaderState::Absent => (None, at_once || lasts(NEWCOMER_ABSENT_MAX)),
                LeaderState::Silent => (None, lasts(SILENT_MAX)),
            };
            at_once = false;
            let may_lead = self.copy.may_lead()?;
            let is_ready = |own: &Self| may_lead && own.loss().is_none();
            if is_vacant && is_ready(&self) && observer.wants_to_lead() {
                self.search_everywhere()?;
                if self.loss().is_none() {
                    if is_silent {
                        observer.replaces_silent_leader();
                    }
                    return self.take_over(host);
                }
            } else if (is_vacant || self.loss().is_some()) && searched.lasts(SEARCH_EVERY) {
                // Another host may be waiting for blocks that only this one can restore.
                self.search_everywhere()?;
                watch.has_grown(&self, observer)?;
                searched = Vacancy::new(&system);
            }
            observer.stands_by(&StandbyStatus {
                leader,
                key: self.copy.key(),
                may_lead,
                loss: self.loss(),
            });
            if observer.has_given_up() {
                return Ok(None);
            }
            if watch.pause(&self.copy) && self.read_blocks(watch, observer)? {
                vacancy = Vacancy::new(&system);
            }
            // The last leader has signed where the ledger ends, so nobody needs to be asked.
            let inherits = !is_last_resort && watch.inherited == Some(self.copy.records());
            if inherits && is_ready(&self) && observer.wants_to_lead() {
                self.synchronize()?;
                if self.loss().is_none() {
                    return self.take_over(host);
                }
            }
        }
    }

    /// Brings the copy up to date on another thread. If that takes long, the observer gets snapshots meanwhile.
    fn join(
        &mut self,
        host: &HostInfo,
        observer: &mut dyn StandbyObserver,
        watch: &mut Watch,
    ) -> Result<(), ClusterError> {
        let (server, known) = (self.server.clone(), watch.known.clone());
        let mut newcomer = Newcomer::new(server.clone(), self.place.system.clone(), &self.copy);
        let (end, ended) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(move || {
                let _awaited = end.send(self.synchronize_with(|follower| {
                    follower.store_position();
                    known.store(follower.last, Ordering::Relaxed);
                }));
            });
            loop {
                match ended.recv_timeout(ASK_EVERY) {
                    Err(RecvTimeoutError::Timeout) => {}
                    // Without a result, the scope passes the panic on.
                    ended => return ended.unwrap_or(Ok(())),
                }
                match newcomer.ask() {
                    Ok(Some(snapshot)) => {
                        if watch.presence.is_none() {
                            watch.presence = server.announce(host, false, watch.known.clone()).ok();
                        }
                        observer.joins(&snapshot);
                        watch.term = snapshot.term;
                    }
                    Ok(None) => {}
                    Err(error) => tracing::debug!(%error, "cannot get a snapshot"),
                }
            }
        })
    }

    /// Reads the log to its end. True if it had a new block, and not only messages of strangers.
    fn read_blocks(
        &mut self,
        watch: &mut Watch,
        observer: &mut dyn StandbyObserver,
    ) -> Result<bool, ClusterError> {
        let before = self.copy.records();
        while self.follow()? {
            self.store_position();
            watch.has_grown(self, observer)?;
        }
        Ok(self.copy.records() > before)
    }

    /// Takes the lead after the last message that was read. `None` if another host was faster.
    pub(crate) fn take_over(self, host: &HostInfo) -> Result<Option<EmbeddedLedger>, ClusterError> {
        self.server.check_settings()?;
        if let Some(loss) = self.loss() {
            return Err(loss.into());
        }
        let keystore = self.place.keystore();
        let log = Arc::new(LeaderLog::new(
            self.server.clone(),
            self.last,
            host,
            keystore,
        ));
        unless_another_leads(self.copy.lead(log.clone()), &log)
    }
}
