//! Finds the turns that a message follows.

use crate::page::{Fit, Match, Page, Shown, previous};
use crate::turns::{TURNS_MAX, Turn, conversation, line, parent};
use manes_engine::content::event::HISTORY;
use manes_engine::content::turn::{Branch, Follows, TurnMark};
use manes_format::ids::Digest;
use manes_ledger::{Ledger, LedgerError};
use serde_json::Value;
use std::collections::HashSet;
use std::sync::Arc;

const CHANGED: &str = "the page shows another text for an earlier turn than the ledger has; agents get the recorded one";
pub(super) const UNKNOWN: &str = "the page shows an answer that this thread has not given to this token; agents get the recorded conversation";
const LOST: &str = "the turns that the page shows were erased or are too old, so an edit of them may not reach the agents";
const CUT: &str =
    "the page leaves out the first messages of its conversation, which agents still get";
const REMOVED: &str = "the page leaves out turns that agents still get; if it always sends its whole conversation, set the header `Manes-History: whole`";

/// The turns of a thread that were not rolled back, for the sender of a message.
pub(super) struct Thread<'a> {
    pub(super) ledger: &'a Arc<dyn Ledger>,
    pub(super) turns: &'a [Turn],
    pub(super) sender: &'a str,
    /// True if its first turn was erased, or is out of reach.
    pub(super) lacks_beginning: bool,
}

/// The place of a new message.
#[derive(Default)]
pub(super) struct Place {
    /// The turn from whose state it continues.
    pub(super) after: Option<u64>,
    /// The turns that the page shows between that one and the message.
    pub(super) retold: Vec<u64>,
    /// True if there are later turns, which it replaces.
    pub(super) is_edit: bool,
    /// Where it continues instead, if the turns that the page has removed can leave the thread.
    pub(super) removal: Option<Branch>,
    /// The number of the unanswered messages before it that the thread lacks.
    pub(super) missing: usize,
    pub(super) warnings: Vec<&'static str>,
}

fn before(mark: &TurnMark) -> Option<Digest> {
    mark.hashes().map(|[before, _]| before)
}

const fn is_changed(fit: Fit) -> bool {
    !matches!(fit, Fit::Equal | Fit::Unfinished)
}

/// The messages in the attribute [`HISTORY`].
pub(super) fn messages(history: Option<&String>) -> Vec<Value> {
    history
        .and_then(|json| serde_json::from_str(json).ok())
        .unwrap_or_default()
}

/// The earlier messages with which a client has begun a thread.
pub(super) fn opening(turns: &[Turn]) -> Vec<Value> {
    messages(
        turns
            .first()
            .and_then(|first| first.event.content.extensions.get(HISTORY)),
    )
}

impl Thread<'_> {
    /// The place of a message that plainly follows the newest turn, so that the others need not be read.
    pub(super) fn continued(
        &self,
        new: &TurnMark,
        page: Option<&Page>,
    ) -> Result<Option<Place>, LedgerError> {
        let Some(
            newest @ Turn {
                mark: Some(mark), ..
            },
        ) = self.turns.last()
        else {
            return Ok(None);
        };
        let mut place = self.after(None);
        let continues = match page {
            _ if matches!(new.follows, Follows::Turn(named) if named != place.after) => false,
            None => true,
            Some(page) if page.exchanges.is_empty() => new.id.is_none() && !self.had_history(),
            Some(_) if newest.event.source != self.sender => false,
            Some(page) => page.extends(self.ledger, newest)?.is_some_and(|fit| {
                place.warnings.extend(is_changed(fit).then_some(CHANGED));
                // A single exchange may follow an edit of the first message, which has looked like a new one.
                page.exchanges.len() > 1 && (fit == Fit::Equal || !mark.is_edited)
            }),
        };
        Ok(continues.then_some(place))
    }

    /// The place of any message.
    pub(super) fn place(&self, new: &TurnMark, page: Option<&Page>) -> Result<Place, LedgerError> {
        let named = match new.follows {
            Follows::Turn(position) => Some(position),
            _ => None,
        };
        let Some(page) = page.filter(|_| self.lacks_beginning || !self.turns.is_empty()) else {
            return Ok(self.after(named));
        };
        let own: Vec<_> = self
            .turns
            .iter()
            .filter(|turn| turn.event.source == self.sender)
            .collect();
        let beginning = self.beginning(page);
        let start = beginning
            .unwrap_or_default()
            .max(page.exchanges.len().saturating_sub(TURNS_MAX));
        let hashed_from = if page.is_whole { 0 } else { self.last_cut() };
        let chosen = page.choose(
            self.turns,
            &page.candidates(self.ledger, &own, start)?,
            hashed_from,
        );
        // A turn without an answer has no id, so a page that is known to its end names it more exactly.
        if let Some(named) = named
            && !(own.iter().any(|turn| Some(turn.position) == named)
                && chosen
                    .last()
                    .is_some_and(|last| last.place + 1 == page.exchanges.len()))
        {
            return Ok(self.after(Some(named)));
        }
        let (Some(first), Some(last)) = (chosen.first(), chosen.last()) else {
            return Ok(self.without_turns(new, page, beginning));
        };
        let is_unknown = |(place, shown): &(usize, &Shown)| {
            shown.has_answer()
                && chosen
                    .binary_search_by_key(place, |found| found.place)
                    .is_err()
        };
        let unknown = page
            .exchanges
            .iter()
            .enumerate()
            .skip(start)
            .rfind(is_unknown)
            .map(|(place, _)| place);
        let tip = last.turn.position;
        let is_certain = match unknown > Some(last.place) {
            // The unknown exchanges may stand for the later turns of this line.
            true => {
                last.fit == Fit::Equal
                    && !conversation(self.turns, Some(u64::MAX)).any(|turn| turn.position == tip)
            }
            false => {
                let has_hash = page
                    .exchanges
                    .get(last.place)
                    .is_some_and(|shown| shown.has_hash_of(last.turn));
                page.is_whole
                    || last.fit >= Fit::Similar
                    || last.fit == Fit::OtherQuestion
                    || (has_hash && tip >= hashed_from)
            }
        };
        let mut place = match is_certain || named.is_some() {
            true => self.after(Some(Some(tip))),
            false => self.by_id(new),
        };
        if is_certain && unknown < Some(first.place) {
            // Pages cut off first turns that their users still see. But this turn has come alone, as after an edit of the first message.
            let has_beginning = !page.is_whole
                && page.exchanges.len() == 1
                && first.turn.mark.as_ref().and_then(before) == Some(Digest::default());
            match self.without_removed(place.after, &chosen, has_beginning) {
                Some(removal) if page.is_whole => place.removal = Some(removal),
                Some(_) => place.warnings.push(REMOVED),
                None => {}
            }
            let oldest = conversation(self.turns, Some(first.turn.position))
                .filter(|turn| turn.is_message_of(self.sender))
                .last();
            if page.is_whole
                && (beginning.is_none()
                    || oldest.is_some_and(|turn| turn.position < first.turn.position))
            {
                place.warnings.push(CUT);
            }
        }
        if is_certain {
            place.missing = page.exchanges.len() - last.place - 1;
        }
        place.warnings.extend(unknown.map(|_| UNKNOWN));
        place.warnings.extend(
            chosen
                .iter()
                .any(|found| is_changed(found.fit))
                .then_some(CHANGED),
        );
        Ok(place)
    }

    /// The sender's messages, the newest first.
    fn sent(&self) -> impl Iterator<Item = (&Turn, &TurnMark)> {
        let own = self
            .turns
            .iter()
            .rev()
            .filter(|turn| turn.event.source == self.sender);
        own.filter_map(|turn| Some((turn, turn.mark.as_ref()?)))
    }

    /// True if the sender's last request had earlier messages.
    fn had_history(&self) -> bool {
        let last = self.sent().next().and_then(|(_, mark)| before(mark));
        last.is_some_and(|hash| hash != Digest::default())
    }

    /// The number of exchanges that the page already showed at the sender's first turn. `None` if it no longer begins with them.
    fn beginning(&self, page: &Page) -> Option<usize> {
        let roots = self
            .sent()
            .filter(|(turn, _)| previous(self.turns, turn).is_none());
        let hashes: HashSet<_> = roots
            .map(|(_, mark)| before(mark).unwrap_or_default())
            .collect();
        let last = page
            .exchanges
            .iter()
            .rposition(|shown| hashes.contains(&shown.through));
        last.map(|place| place + 1)
            .or_else(|| hashes.contains(&Digest::default()).then_some(0))
    }

    /// The last turn that came without the beginning of its conversation. Such messages can equal earlier ones by chance.
    fn last_cut(&self) -> u64 {
        let ends: HashSet<_> = self
            .sent()
            .filter_map(|(_, mark)| Some(mark.hashes()?[1]))
            .collect();
        let cut = self.sent().find(|(_, mark)| match &mark.follows {
            Follows::Messages(hashes) => {
                mark.branch.is_none()
                    && !hashes.iter().rev().skip(1).any(|hash| ends.contains(hash))
            }
            _ => false,
        });
        cut.map_or(0, |(turn, _)| turn.position)
    }

    /// The place of a message whose page shows none of the sender's turns.
    fn without_turns(&self, new: &TurnMark, page: &Page, beginning: Option<usize>) -> Place {
        let opening = opening(self.turns);
        let texts: HashSet<_> = opening
            .iter()
            .filter_map(|message| message.get("content")?.as_str())
            .collect();
        let further = page.exchanges.iter().skip(beginning.unwrap_or_default());
        let further: Vec<_> = further
            .filter(|shown| !texts.contains(&*shown.question))
            .collect();
        let is_known = !further.iter().any(|shown| shown.has_answer());
        let mut place =
            match page.is_whole && is_known && (beginning.is_some() || !self.lacks_beginning) {
                true => Place {
                    missing: further.len(),
                    ..self.after(Some(None))
                },
                false => self.by_id(new),
            };
        if self.lacks_beginning && (page.is_whole || !page.exchanges.is_empty()) {
            place.warnings.push(LOST);
        } else if !is_known {
            place.warnings.push(UNKNOWN);
        } else if !place.is_edit && self.had_history() {
            place.warnings.push(REMOVED);
        }
        place
    }

    /// Many clients send only their last message, so only its id shows that it replaces another one.
    fn by_id(&self, new: &TurnMark) -> Place {
        let same = self
            .sent()
            .find(|(_, mark)| new.id.is_some() && mark.id == new.id && before(mark) == before(new));
        match same {
            Some((turn, _)) => Place {
                retold: turn.retold().to_vec(),
                ..self.after(Some(parent(self.turns, turn)))
            },
            None => self.after(None),
        }
    }

    /// The place after a named turn, or else after the newest one.
    ///
    /// A message replaces turns only if its sender has sent one of them. A client does not know the events that others add to its thread.
    fn after(&self, named: Option<Option<u64>>) -> Place {
        let mut positions = self.turns.iter().map(|turn| turn.position);
        let replaced = named.and_then(|named| {
            self.sent()
                .take_while(|(turn, _)| Some(turn.position) > named)
                .last()
        });
        let Some((first, _)) = replaced else {
            return Place {
                after: positions.next_back(),
                ..Place::default()
            };
        };
        // The events of others before the first replaced turn still count, unless they belong to another line.
        let (previous, named) = (
            positions.rfind(|position| *position < first.position),
            named.flatten(),
        );
        let is_in_line =
            named.is_none() || line(self.turns, previous).any(|turn| Some(turn.position) == named);
        Place {
            after: if is_in_line { previous } else { named },
            is_edit: true,
            ..Place::default()
        }
    }

    /// The place at which the sender's turns are the chosen ones. `None` if that already holds at `after`.
    fn without_removed(
        &self,
        after: Option<u64>,
        chosen: &[Match],
        has_beginning: bool,
    ) -> Option<Branch> {
        let mut wanted: Vec<u64> = chosen.iter().map(|found| found.turn.position).collect();
        let (first, mut is_cut_off, mut next) = (*wanted.first()?, false, wanted.len());
        for turn in conversation(self.turns, after) {
            match wanted
                .iter()
                .position(|position| *position == turn.position)
            {
                Some(place) => next = place,
                None if is_cut_off || !turn.is_message_of(self.sender) => {
                    wanted.insert(next, turn.position)
                }
                None => {}
            }
            is_cut_off |= turn.position == first && !has_beginning;
        }
        let has_existed = |turns: &[u64]| {
            conversation(self.turns, turns.last().copied())
                .map(|turn| &turn.position)
                .eq(turns.iter().rev())
        };
        let kept =
            (0..=wanted.len()).rfind(|count| wanted.get(..*count).is_some_and(has_existed))?;
        let retold = wanted.split_off(kept);
        let base = wanted.pop();
        (base != after || !retold.is_empty()).then_some(Branch {
            after: base,
            retold,
        })
    }
}
