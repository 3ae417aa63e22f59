//! Fits turns into the room of a history. While they are too large, the part with the highest product of size and age gives way.
//!
//! A provider's cache holds the beginning of a conversation, and is lost from the first change on. So with `history_steps`, turns stay as they are until
//! the room is full, and then they give up most of it at once.

use crate::skills::Loaded;
use crate::turn::{Call, Turn};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// After a step, the history takes one of so many parts of its room.
const PARTS: usize = 3;
/// The number of the newest turns that a step removes only if they exceed the whole room.
const RECENT: usize = 3;
/// The least size with which a turn counts, for the tokens around its two messages.
const TURN_BYTES_MIN: usize = 256;
/// The same tokens of a call.
const CALL_BYTES: usize = 64;
/// A text of this size is not shortened.
const TEXT_BYTES_MIN: usize = 400;
/// The oldest turn gives way as early as a text of this size in it.
const TURN_WEIGHT: usize = 512;
/// The first call of a turn gives way as early as a text with this size for each of the calls.
const CALL_WEIGHT: usize = 128;
/// The size of a turn as JSON that an entry of the memory can hold.
const ENTRY_BYTES_MAX: usize = 250 << 10;

const GAP: &str = " [… a part is left out here for lack of room …] ";
/// The beginnings of the host's references to attachments.
const REFERENCES: [&str; 2] = ["(a picture, #", "(a file, #"];

/// Shortens and removes turns until they fit. Returns the number of the oldest ones that it has removed.
pub(crate) fn fit(turns: &mut Vec<Turn>, room: usize, in_steps: bool) -> usize {
    let (count, skills) = (turns.len(), Loaded::take(turns));
    if size(turns) > room && in_steps {
        fit_in_steps(turns, room);
    } else {
        fit_closely(turns, room);
    }
    skills.put_back(turns);
    for turn in &mut *turns {
        while serde_json::to_string(turn).is_ok_and(|json| json.len() > ENTRY_BYTES_MAX) {
            shrink(turn, false);
        }
    }
    count - turns.len()
}

/// Gives up no more than is needed.
fn fit_closely(turns: &mut Vec<Turn>, room: usize) {
    turns.drain(..turns.len().saturating_sub(room / TURN_BYTES_MIN));
    while size(turns) > room {
        let of_oldest = (turns.len() - 1) * TURN_WEIGHT;
        let weighed = turns.iter_mut().rev().zip(1_usize..).map(|(turn, age)| {
            let spares = age == 1 && turn.question.len() + turn.answer.len() <= room / 8 * 7;
            (weight(turn, spares).saturating_mul(age), turn, spares)
        });
        match weighed.max_by_key(|(weight, ..)| *weight) {
            Some((weight, turn, spares)) if weight > of_oldest => shrink(turn, spares),
            _ => drop(turns.remove(0)),
        }
    }
}

/// The result is the same as if the turns had come one by one, so a client that sends all of them each time gets the same steps.
fn fit_in_steps(turns: &mut Vec<Turn>, room: usize) {
    let mut taken = 0;
    for turn in std::mem::take(turns) {
        taken += bytes(&turn);
        turns.push(turn);
        if taken > room {
            step(turns, room);
            taken = size(turns);
        }
    }
}

/// Makes room for many further turns.
fn step(turns: &mut Vec<Turn>, room: usize) {
    let texts = |turn: &Turn| turn.question.len() + turn.answer.len();
    let spared_max = room / 8 * 7;
    let last = turns.last().map_or(0, texts).min(spared_max);
    let goal = last + (room - last) / PARTS;
    while size(turns) > goal {
        let only_shortens = turns.len() <= RECENT && size(turns) <= room;
        let of_oldest = (turns.len() - 1).max(usize::from(only_shortens)) * TURN_WEIGHT;
        let is_last_small = turns.last().is_some_and(|turn| bytes(turn) <= room / 2);
        let weighed = turns.iter_mut().rev().zip(1_usize..).map(|(turn, age)| {
            // The next message is most likely about the last texts.
            let spares = age == 1 && (only_shortens || texts(turn) <= spared_max);
            (weight(turn, spares).saturating_mul(age), turn, spares)
        });
        // It may also be about the last results.
        match weighed
            .skip(usize::from(is_last_small))
            .max_by_key(|(weight, ..)| *weight)
        {
            Some((weight, turn, spares)) if weight > of_oldest => shrink(turn, spares),
            _ if only_shortens => return,
            _ => drop(turns.remove(0)),
        }
    }
}

/// The number of a client's turns to skip. The host passes on only the newest part of a very long conversation, and steps that
/// are counted from its first turn would move with it. The turn with the lowest hash stays the same for a long time.
pub(crate) fn anchor(turns: &[Turn], room: usize) -> usize {
    let mut left = size(turns);
    if left <= room * PARTS {
        return 0;
    }
    let old = turns.iter().enumerate().take_while(|(_, turn)| {
        left -= bytes(turn);
        left > room
    });
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    old.min_by_key(|(_, turn)| hasher.hash_one((&turn.question, &turn.answer)))
        .map_or(0, |(place, _)| place)
}

fn size(turns: &[Turn]) -> usize {
    turns.iter().map(bytes).sum()
}

fn bytes(turn: &Turn) -> usize {
    let of_call = |call: &Call| {
        CALL_BYTES + call.text.len() + call.name.len() + call.arguments.len() + call.result.len()
    };
    let calls: usize = turn.calls.iter().map(of_call).sum();
    (turn.question.len() + turn.answer.len() + calls).max(TURN_BYTES_MIN)
}

/// The text to shorten first, with its weight. The texts of calls count twice, because tools can be asked again.
fn heaviest(turn: &mut Turn, spares_messages: bool) -> Option<(usize, &mut String)> {
    let messages = [&mut turn.question, &mut turn.answer]
        .into_iter()
        .filter(|_| !spares_messages);
    let calls = turn
        .calls
        .iter_mut()
        .flat_map(|call| [&mut call.text, &mut call.arguments, &mut call.result]);
    messages
        .map(|text| (text.len(), text))
        .chain(calls.map(|text| (text.len() * 2, text)))
        .filter(|(_, text)| text.len() > TEXT_BYTES_MIN)
        .max_by_key(|(weight, _)| *weight)
}

fn weight(turn: &mut Turn, spares_messages: bool) -> usize {
    let of_text = heaviest(turn, spares_messages).map_or(0, |(weight, _)| weight);
    of_text.max(turn.calls.len() * CALL_WEIGHT)
}

/// Takes a third of a text, or the first call.
fn shrink(turn: &mut Turn, spares_messages: bool) {
    let of_calls = turn.calls.len() * CALL_WEIGHT;
    match heaviest(turn, spares_messages) {
        Some((weight, text)) if weight >= of_calls => *text = shortened(text, text.len() / 3 * 2),
        _ if of_calls > 0 => {
            turn.calls.remove(0);
            turn.lacks_calls = true;
        }
        _ => {}
    }
}

/// The beginning and the end of a long text, with a note and the references that stood between them.
pub(crate) fn shortened(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        return text.to_owned();
    }
    let mut left = bytes.saturating_sub(GAP.len());
    let fitting = references(text).map_while(|reference| {
        left = left.checked_sub(reference.len())?;
        Some(reference)
    });
    let mut between: Vec<&str> = fitting.collect();
    let (begin, _) = text.split_at(text.floor_char_boundary(left / 2));
    let (_, end) = text.split_at(text.ceil_char_boundary(text.len() - left / 2));
    // The host would read half of a reference together with the text after it.
    let begin = match begin.rsplit_once("(a ") {
        Some((before, rest)) if rest.len() < GAP.len() && !rest.contains(')') => before,
        _ => begin,
    };
    between.retain(|reference| !begin.contains(reference) && !end.contains(reference));
    format!("{begin}{GAP}{}{end}", between.concat())
}

fn references(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('(').filter_map(|(start, _)| {
        let from = text.get(start..)?;
        let id = REFERENCES
            .iter()
            .find_map(|begin| from.strip_prefix(begin))?;
        let after = id
            .trim_start_matches(|c: char| c.is_ascii_hexdigit())
            .strip_prefix(')')?;
        from.get(..from.len() - after.len())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOM: usize = 16 << 10;

    #[test]
    fn a_reference_survives_at_each_place() {
        let reference = "(a file, #0123456789abcdef)";
        for place in 0..600 {
            let text = ["é".repeat(place), "é".repeat(600 - place)].join(reference);
            let short = shortened(&shortened(&text, 600), 400);
            assert!(short.len() <= 400 && short.contains(reference), "{short}");
            assert_eq!(
                [GAP, "(a f"].map(|part| short.matches(part).count()),
                [1, 1]
            );
        }
    }

    #[test]
    fn the_last_draft_of_a_long_chat_stays_whole() {
        let mut turns = vec![Turn::new("q", "a"); 100];
        turns.push(Turn::new("Draft.", &"x".repeat(12_000)));
        let mut closely = turns.clone();
        assert_eq!(fit(&mut closely, ROOM, false), 83);
        assert_eq!(closely[17].answer.len(), 12_000);
        assert_eq!(fit(&mut turns, ROOM, true), 95);
        assert_eq!(turns[5].answer.len(), 12_000);
    }

    #[test]
    fn a_step_keeps_the_last_result() {
        let mut turns = vec![Turn::new("q", &"a".repeat(1_000)); 10];
        turns[9].calls = vec![Call {
            result: "r".repeat(7_000),
            ..Call::default()
        }];
        assert!(fit(&mut turns, ROOM, true) > 0);
        assert_eq!(turns.last().unwrap().calls[0].result.len(), 7_000);
    }

    #[test]
    fn a_history_stays_whole_until_it_is_full_and_keeps_its_last_turn() {
        for room in [1 << 10, 4 << 10, ROOM] {
            let mut turns = Vec::new();
            for number in 0..300 {
                let answer = "a".repeat(number * 7919 % [300, 3_000, 30_000][number % 3]);
                turns.push(Turn::new(&number.to_string(), &answer));
                let before = turns.clone();
                fit(&mut turns, room, true);
                assert!(size(&turns) <= room && (size(&before) > room || turns == before));
                assert_eq!(turns.last().unwrap().question, number.to_string());
            }
        }
    }

    #[test]
    fn the_beginning_rarely_changes_although_a_client_sends_only_its_newest_turns() {
        let turn =
            |number: usize| Turn::new(&number.to_string(), &"a".repeat(number * 7919 % 2_000));
        let all: Vec<Turn> = (0..200).map(turn).collect();
        let (mut before, mut changes) = (Vec::new(), 0);
        for sent in all.windows(100) {
            let mut turns = sent[anchor(sent, ROOM)..].to_vec();
            fit(&mut turns, ROOM, true);
            changes += usize::from(!turns.starts_with(&before));
            before = turns;
        }
        assert!(changes <= 15, "{changes}");
    }

    #[test]
    fn large_results_displace_no_recent_message_and_fit_into_an_entry() {
        fit_large_results(false);
        fit_large_results(true);
    }

    fn fit_large_results(in_steps: bool) {
        for (count, room) in [(1, ROOM), (50, ROOM), (1, 2 << 10), (1, 256 << 10)] {
            let call = Call {
                name: "a/b".to_owned(),
                arguments: "{}".to_owned(),
                result: "\"".repeat(200_000),
                ..Call::default()
            };
            let mut turns = vec![Turn::new("q", "a"); 3];
            turns[2].calls = vec![call; count];
            assert_eq!(fit(&mut turns, room, in_steps), 0);
            assert!(turns[2].calls[0].result.contains(GAP));
            assert_eq!(turns[2].lacks_calls, count > 1);
        }
    }
}
