//! The instructions of the skills that a thread has loaded. They hold for later turns too, so they take no part when a history makes room.

use crate::turn::{Call, Turn};
use serde::Deserialize;

/// The host writes this between the instructions and its own advice. A failed reading lacks it.
const RULE: &str = "\n\n---\n";

#[derive(Deserialize)]
struct Arguments {
    skill: String,
    file: Option<String>,
}

/// The last reading of each skill, the newest first, with the numbers of the turns and of its own turn's calls that follow it.
pub(crate) struct Loaded(Vec<(usize, usize, Call)>);

fn skill_of(call: &Call) -> Option<(String, String)> {
    let server = call
        .name
        .strip_suffix("-skills/read")
        .filter(|_| call.result.contains(RULE))?;
    let Arguments { skill, file } = serde_json::from_str(&call.arguments).ok()?;
    matches!(file.as_deref(), None | Some("" | "SKILL.md")).then(|| (server.to_owned(), skill))
}

impl Loaded {
    pub(crate) fn take(turns: &mut [Turn]) -> Self {
        let (mut loaded, mut seen) = (Vec::new(), Vec::new());
        for (later_turns, turn) in turns.iter_mut().rev().enumerate() {
            for place in (0..turn.calls.len()).rev() {
                if let Some(skill) = turn
                    .calls
                    .get(place)
                    .and_then(skill_of)
                    .filter(|skill| !seen.contains(skill))
                {
                    seen.push(skill);
                    let call = turn.calls.remove(place);
                    loaded.push((later_turns, turn.calls.len() - place, call));
                }
            }
        }
        Self(loaded)
    }

    /// A history loses only its first turns and the first calls of a turn. A skill whose turn is gone joins the oldest one.
    pub(crate) fn put_back(self, turns: &mut [Turn]) {
        for (later_turns, later_calls, mut call) in self.0.into_iter().rev() {
            let own = turns.len().checked_sub(later_turns + 1);
            let Some(turn) = turns.get_mut(own.unwrap_or(0)) else {
                return;
            };
            let place = own.map_or(0, |_| turn.calls.len().saturating_sub(later_calls));
            if own.is_none() {
                (call.text, call.is_parallel) = (String::new(), false);
            }
            turn.calls.insert(place, call);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(arguments: &str, result: &str) -> Call {
        Call {
            name: "clerk-skills/read".to_owned(),
            arguments: arguments.to_owned(),
            result: result.repeat(20_000 - RULE.len()) + RULE,
            ..Call::default()
        }
    }

    #[test]
    fn the_last_reading_of_a_skill_outlasts_its_turn_and_another_file_does_not() {
        for in_steps in [false, true] {
            let mut turns = vec![Turn::new("q", "a")];
            turns[0].calls = vec![
                read(r#"{"skill":"a"}"#, "1"),
                read(r#"{"skill":"a"}"#, "2"),
                read(r#"{"skill":"a","file":"x"}"#, "3"),
            ];
            turns[0].calls.push(Call {
                result: "failed".to_owned(),
                ..read(r#"{"skill":"a"}"#, "")
            });
            for _ in 0..100 {
                turns.push(Turn::new(&"q".repeat(900), "a"));
                crate::room::fit(&mut turns, 16 << 10, in_steps);
                let calls = turns.iter().flat_map(|turn| &turn.calls);
                assert_eq!(
                    Vec::from_iter(
                        calls
                            .filter(|call| call.result.len() == 20_000)
                            .map(|call| &call.result[..1])
                    ),
                    ["2"]
                );
            }
            assert_ne!(turns[0].question, "q");
        }
    }
}
