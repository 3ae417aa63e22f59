//! The conversation that a chat page shows, and the recorded turns that it stands for. None of its answers reaches an agent.

use crate::turns::{Turn, conversation};
use manes_engine::content::pictures::references;
use manes_engine::content::turn::TurnMark;
use manes_format::ids::{Digest, FlowId, hash};
use manes_ledger::{Ledger, LedgerError};
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Debug;
use std::sync::Arc;

/// The number of the newest answers to one question with which a changed answer is compared.
const COMPARED_MAX: usize = 16;
/// The number of the newest turns among which a changed question is sought by its answer.
const SOUGHT_MAX: usize = 64;
/// The points for each exchange that a turn explains.
const EXPLAINED: usize = 32;
/// The points for a turn that has begun its conversation, at the top of a whole page.
const FIRST: usize = 16;
/// The points for a turn that follows the one before it on the page. Each further sign counts for less.
const LINKED: usize = 3;

/// The messages that a client has sent before its new one.
#[derive(Debug)]
pub struct Page {
    pub exchanges: Vec<Shown>,
    /// True if the client has declared that it leaves nothing out.
    pub is_whole: bool,
    pub answers: Box<dyn Answers>,
}

/// A message of the user, and what the page shows below it.
#[derive(Debug, Default)]
pub struct Shown {
    pub id: Option<String>,
    pub question: String,
    /// The references to its attachments.
    pub references: String,
    /// The hash of the user's texts up to this one, as in [`TurnMark::hashes`].
    pub through: Digest,
    /// The text without the host's notes.
    pub answer: String,
    /// The flow that the id of the answer names.
    pub flow: Option<FlowId>,
    /// True if the answer ends with a note that it is not finished.
    pub is_pending: bool,
}

/// Reads answers as one client has got them.
pub trait Answers: Debug + Send + Sync {
    /// The forms of the answer in a flow, such as its result and its streamed text. There are none unless the flow has succeeded.
    ///
    /// # Errors
    /// The ledger cannot be read.
    fn of(&self, ledger: &Arc<dyn Ledger>, flow: FlowId) -> Result<Vec<String>, LedgerError>;
}

/// How well a turn explains an exchange. The values are its points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fit {
    /// The page shows no answer, although the turn has one.
    Unanswered = 1,
    OtherAnswer = 2,
    OtherQuestion = 3,
    /// The turn or its stream has ended early.
    Unfinished = 4,
    /// Only this turn has the id or most of the text of a changed answer.
    Similar = 8,
    Equal = 12,
}

/// An exchange, by its place on the page, and its turn.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Match<'a> {
    pub(crate) place: usize,
    pub(crate) turn: &'a Turn,
    pub(crate) fit: Fit,
}

impl Shown {
    pub(crate) fn has_answer(&self) -> bool {
        self.is_pending || self.flow.is_some() || !self.answer.trim().is_empty()
    }

    /// True if the turn came with the same texts of the user.
    pub(crate) fn has_hash_of(&self, turn: &Turn) -> bool {
        let hashes = turn.mark.as_ref().and_then(TurnMark::hashes);
        hashes.is_some_and(|[_, through]| through == self.through)
    }

    /// True if the turn came with these attachments. Some pages do not send them again.
    fn has_files_of(&self, turn: &Turn) -> bool {
        references(&self.references)
            .iter()
            .all(|id| turn.text().contains(id))
    }

    /// True if the turn has this question, perhaps after others that came with it.
    fn has_question_of(&self, turn: &Turn) -> bool {
        let recorded = turn.question();
        let others = recorded.trim().strip_suffix(self.question.trim());
        others.is_some_and(|others| others.is_empty() || others.ends_with("\n\n"))
    }

    /// The turns that can have given this answer, among those with its question or id.
    fn fits<'a>(&self, turns: &[(&'a Turn, &[String])]) -> Vec<(&'a Turn, Fit)> {
        let text = squeezed(&self.answer);
        let is_named = |turn: &Turn| self.flow == Some(turn.event.flow);
        let equal = turns.iter().filter(|(turn, forms)| {
            let is_open = text.is_empty() || forms.is_empty() || self.is_pending;
            forms.contains(&text) || (is_named(turn) && is_open)
        });
        let equal: Vec<_> = equal.map(|(turn, _)| (*turn, Fit::Equal)).collect();
        if !equal.is_empty() {
            return equal;
        }
        let letters = |text: &str| text.replace(|c: char| !c.is_alphanumeric(), "");
        let plain = letters(&text);
        let newest = turns.iter().rev().take(COMPARED_MAX).rev();
        let contained = newest.filter_map(|(turn, forms)| {
            let forms = forms.iter().map(|form| letters(form));
            let found = forms.filter(|form| !form.is_empty() && plain.contains(form));
            let bytes = found.map(|form| form.len()).max();
            Some((*turn, bytes.or_else(|| is_named(turn).then_some(0))?))
        });
        if let Some((turn, _)) = contained.max_by_key(|(_, bytes)| *bytes) {
            return vec![(turn, Fit::Similar)];
        }
        let fit = |forms: &[String]| match forms {
            [] => Fit::Unfinished,
            _ if !self.has_answer() => Fit::Unanswered,
            _ if self.is_pending || forms.iter().any(|form| form.starts_with(&text)) => {
                Fit::Unfinished
            }
            _ => Fit::OtherAnswer,
        };
        let mut fits: Vec<_> = turns
            .iter()
            .map(|(turn, forms)| (*turn, fit(forms)))
            .collect();
        // An unknown text may be the changed answer of a later try, so it does not point to an earlier failure.
        let changed = fits.iter().rposition(|(_, fit)| *fit == Fit::OtherAnswer);
        for ((_, fit), (_, forms)) in fits.iter_mut().zip(turns).take(changed.unwrap_or_default()) {
            if forms.is_empty() {
                *fit = Fit::OtherAnswer;
            }
        }
        fits
    }
}

/// Pages join the parts of an answer in different ways.
fn squeezed(text: &str) -> String {
    text.split_whitespace().collect()
}

/// The hash of a conversation that ends with a question.
#[must_use]
pub fn digest(earlier: &[Shown], question: &str) -> Digest {
    let next = |last: Digest, text: &str| Digest(hash("page", &[&last.0, text.trim().as_bytes()]));
    let before = earlier.iter().fold(Digest::default(), |last, shown| {
        let flow = shown.flow.map(|flow| flow.to_string()).unwrap_or_default();
        [&*shown.question, &shown.references, &shown.answer, &flow]
            .into_iter()
            .fold(last, next)
    });
    next(before, question)
}

impl Page {
    fn forms(&self, ledger: &Arc<dyn Ledger>, turn: &Turn) -> Result<Vec<String>, LedgerError> {
        let forms = self.answers.of(ledger, turn.event.flow)?;
        Ok(forms.iter().map(|form| squeezed(form)).collect())
    }

    /// How the last exchange fits a turn, if the page has not changed otherwise since it has sent that turn.
    pub(crate) fn extends(
        &self,
        ledger: &Arc<dyn Ledger>,
        turn: &Turn,
    ) -> Result<Option<Fit>, LedgerError> {
        let sent = turn.mark.as_ref().and_then(|mark| mark.page);
        let Some((last, _)) = self.exchanges.split_last().filter(|(last, earlier)| {
            sent == Some(digest(earlier, &last.question))
                && last.has_files_of(turn)
                && last.flow.is_none_or(|flow| flow == turn.event.flow)
        }) else {
            return Ok(None);
        };
        Ok(last
            .fits(&[(turn, &self.forms(ledger, turn)?)])
            .pop()
            .map(|(_, fit)| fit))
    }

    /// The possible turns for each exchange from the place `start` on, the oldest first.
    pub(crate) fn candidates<'a>(
        &self,
        ledger: &Arc<dyn Ledger>,
        own: &[&'a Turn],
        start: usize,
    ) -> Result<Vec<Vec<Match<'a>>>, LedgerError> {
        let mut asked = HashMap::<_, Vec<&Turn>>::new();
        for turn in own {
            asked
                .entry(turn.question().trim().to_owned())
                .or_default()
                .push(turn);
        }
        let (mut read, mut rows) = (HashMap::new(), Vec::new());
        for (place, shown) in self.exchanges.iter().enumerate().skip(start) {
            let named = own.iter().find(|turn| Some(turn.event.flow) == shown.flow);
            let known = named
                .map(std::slice::from_ref)
                .or_else(|| asked.get(shown.question.trim()).map(Vec::as_slice));
            let Some(turns) = known.or_else(|| {
                own.rchunks(SOUGHT_MAX)
                    .next()
                    .filter(|_| shown.has_answer())
            }) else {
                continue;
            };
            for turn in turns {
                if let Entry::Vacant(entry) = read.entry(turn.position) {
                    entry.insert(self.forms(ledger, turn)?);
                }
            }
            let turns = turns
                .iter()
                .filter_map(|turn| Some((*turn, read.get(&turn.position)?.as_slice())));
            let mut turns: Vec<_> = turns.collect();
            let mut fits = Vec::new();
            if known.is_some() {
                fits = shown.fits(&turns);
                if fits.iter().any(|(turn, _)| shown.has_files_of(turn)) {
                    fits.retain(|(turn, _)| shown.has_files_of(turn));
                }
            } else {
                // Some pages add the text of a document to a message, but only while it is the last one.
                let text = squeezed(&shown.answer);
                turns.retain(|(_, forms)| forms.contains(&text));
                if let [(turn, _)] = *turns {
                    fits.push((turn, Fit::OtherQuestion));
                }
            }
            if let Some(turn) = named.filter(|turn| !shown.has_question_of(turn)) {
                fits = vec![(*turn, Fit::OtherQuestion)];
            }
            rows.push(
                fits.into_iter()
                    .map(|(turn, fit)| Match { place, turn, fit })
                    .collect(),
            );
        }
        Ok(rows)
    }

    /// Chooses the sequence of candidates with the most points, and the newest among equal ones. Neighbours decide between
    /// turns with the same texts. Hashes count from the position `hashed_from` on.
    pub(crate) fn choose<'a>(
        &self,
        all: &[Turn],
        rows: &[Vec<Match<'a>>],
        hashed_from: u64,
    ) -> Vec<Match<'a>> {
        /// The points of a sequence, and the number of its last step.
        type Best = Option<(usize, usize)>;
        // For each turn: the sender's message before it, and the number of exchanges that it can explain.
        let mut facts = HashMap::new();
        for Match { turn, .. } in rows.iter().flatten() {
            let first = || (previous(all, turn).map(|turn| turn.position), 0);
            facts.entry(turn.position).or_insert_with(first).1 += 1;
        }
        let mut steps: Vec<(Match, Best)> = Vec::new();
        let mut ending_at = BTreeMap::<u64, Best>::new();
        for row in rows {
            let any = ending_at.values().copied().max().flatten();
            let (mut ends, mut older, mut found) = (ending_at.iter().peekable(), None, Vec::new());
            for this @ Match { place, turn, fit } in row {
                while let Some((_, best)) = ends.next_if(|(end, _)| **end < turn.position) {
                    older = Best::max(older, *best);
                }
                let (Some(shown), Some((previous, claims))) =
                    (self.exchanges.get(*place), facts.get(&turn.position))
                else {
                    continue;
                };
                let has_id = shown.id.is_some()
                    && turn.mark.as_ref().is_some_and(|mark| mark.id == shown.id);
                let has_hash = turn.position >= hashed_from && shown.has_hash_of(turn);
                let linked = previous.and_then(|previous| *ending_at.get(&previous)?);
                let linked = linked.map(|(points, step)| (points + LINKED, step));
                // A message that never arrived can equal an old one by chance.
                if *fit == Fit::Unanswered && linked.is_none() && !has_id && !has_hash {
                    continue;
                }
                // A page can regenerate an answer in the middle, and keep the later ones.
                let before = linked.max(if *fit == Fit::Equal && *claims == 1 {
                    any
                } else {
                    older
                });
                let is_first =
                    self.is_whole && *place == 0 && previous.is_none() && *fit >= Fit::Unfinished;
                let points = EXPLAINED * usize::from(*fit != Fit::Unanswered)
                    + FIRST * usize::from(is_first)
                    + *fit as usize
                    + usize::from(has_id)
                    + usize::from(has_hash);
                found.push((
                    turn.position,
                    Some((before.unwrap_or_default().0 + points, steps.len())),
                ));
                steps.push((*this, before));
            }
            for (position, best) in found {
                let known = ending_at.entry(position).or_default();
                // Of two equal messages in a row, the first one has arrived.
                if best.map(|(points, _)| points) > known.map(|(points, _)| points) {
                    *known = best;
                }
            }
        }
        let step = |best: Best| steps.get(best?.1);
        let last = step(ending_at.into_values().max().flatten());
        let mut chosen: Vec<_> = std::iter::successors(last, |(_, before)| step(*before))
            .map(|(found, _)| *found)
            .collect();
        chosen.reverse();
        chosen
    }
}

/// The last message of the same sender that a turn has seen.
pub(crate) fn previous<'a>(all: &'a [Turn], turn: &Turn) -> Option<&'a Turn> {
    conversation(all, Some(turn.position))
        .skip(1)
        .find(|earlier| earlier.is_message_of(&turn.event.source))
}
