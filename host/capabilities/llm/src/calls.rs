//! Puts the tool calls of a streamed answer together.
//!
//! Servers number calls from 0, from 1, all alike or not at all. Their ids may be missing or equal, and some repeat the
//! name or the whole call. So a piece begins a new call only if something shows that it cannot belong to an earlier one.

use crate::types::ToolCall;
use serde::de::IgnoredAny;
use serde_json::Value as Json;
use std::collections::HashSet;

/// A part of a call. Each field may be missing.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CallPiece<'a> {
    pub(crate) index: Option<i64>,
    pub(crate) id: &'a str,
    pub(crate) name: &'a str,
    pub(crate) arguments: &'a str,
    /// The signature of the reasoning that led to the call.
    pub(crate) signature: &'a str,
}

#[derive(Debug, Default)]
struct OpenCall {
    index: Option<i64>,
    id: String,
    name: String,
    arguments: String,
    signature: String,
    /// The place of a complete call whose index, id and name this call repeats.
    repeats: Option<usize>,
}

/// The calls of one answer.
#[derive(Debug, Default)]
pub(crate) struct CallAssembly {
    /// The names that the model was given.
    tools: HashSet<String>,
    calls: Vec<OpenCall>,
}

/// True if [`CallAssembly::finish`] has made up this id.
pub(crate) fn is_spare_id(id: &str) -> bool {
    id.strip_prefix('c')
        .is_some_and(|rest| rest.len() == 8 && rest.bytes().all(|byte| byte.is_ascii_digit()))
}

impl OpenCall {
    /// True if the server has only repeated `first`, which has the same number and name.
    fn is_copy_of(&self, first: &Self) -> bool {
        let parsed = |call: &Self| serde_json::from_str::<Json>(&call.arguments).ok();
        let adds_nothing = || self.arguments.trim() == "{}" || parsed(self) == parsed(first);
        // Without ids, nothing shows that two equal calls are one.
        self.arguments.trim().is_empty() || (!first.id.is_empty() && adds_nothing())
    }

    fn is_complete(&self) -> bool {
        self.arguments.trim_end().ends_with('}')
            && serde_json::from_str::<IgnoredAny>(&self.arguments).is_ok()
    }
}

impl CallAssembly {
    pub(crate) fn new(tools: impl IntoIterator<Item = String>) -> Self {
        Self {
            tools: tools.into_iter().collect(),
            calls: Vec::new(),
        }
    }

    /// Adds a call that arrives in one piece.
    pub(crate) fn add_whole(&mut self, piece: CallPiece<'_>) {
        self.calls.push(OpenCall::default());
        self.extend(self.calls.len() - 1, piece);
    }

    /// Adds a part of a call.
    pub(crate) fn add(&mut self, piece: CallPiece<'_>) {
        let Some((place, call)) = self.likeliest(&piece) else {
            return self.add_whole(piece);
        };
        if piece.name.is_empty() || call.name.is_empty() {
            return self.extend(place, piece);
        }
        let has_other_id = !piece.id.is_empty() && !call.id.is_empty() && piece.id != call.id;
        let has_other_name = piece.name != call.name && self.tools.contains(&call.name);
        if has_other_id || has_other_name {
            self.add_whole(piece);
        } else if call.arguments == "{}" && !piece.id.is_empty() && piece.id == call.id {
            // The call was announced with empty arguments.
            self.extend(place, piece);
        } else if call.is_complete() {
            let repeats = (piece.name == call.name).then_some(place);
            self.calls.push(OpenCall {
                repeats,
                ..OpenCall::default()
            });
            self.extend(self.calls.len() - 1, piece);
        } else {
            self.extend(place, piece);
        }
    }

    /// The call that a piece continues, unless the piece begins a new one.
    fn likeliest(&self, piece: &CallPiece<'_>) -> Option<(usize, &OpenCall)> {
        let latest = || self.calls.iter().enumerate().rev();
        let numbered = || {
            latest().filter(|(_, call)| {
                let both = piece.index.zip(call.index);
                both.is_none_or(|(of_piece, of_call)| of_piece == of_call)
            })
        };
        let has_id = |(_, call): &(usize, &OpenCall)| !piece.id.is_empty() && call.id == piece.id;
        // Some servers count the pieces instead of the calls.
        let is_rest = piece.id.is_empty() && piece.name.is_empty();
        let unfinished = || {
            latest()
                .next()
                .filter(|(_, call)| is_rest && !call.is_complete())
        };
        numbered()
            .find(has_id)
            .or_else(|| numbered().next())
            .or_else(|| {
                latest()
                    .find(has_id)
                    .filter(|(_, call)| piece.name.is_empty() && !call.is_complete())
            })
            .or_else(unfinished)
    }

    fn extend(&mut self, place: usize, piece: CallPiece<'_>) {
        let Some(call) = self.calls.get_mut(place) else {
            return;
        };
        call.index = call.index.or(piece.index);
        if call.id.is_empty() {
            piece.id.clone_into(&mut call.id);
        }
        if call.name != piece.name {
            call.name.push_str(piece.name);
        }
        // Some servers announce a call with empty arguments.
        if call.arguments == "{}" && piece.arguments.trim_start().starts_with('{') {
            call.arguments.clear();
        }
        call.arguments.push_str(piece.arguments);
        call.signature.push_str(piece.signature);
    }

    /// The number of calls so far.
    pub(crate) const fn count(&self) -> usize {
        self.calls.len()
    }

    /// The size of the calls so far.
    pub(crate) fn bytes(&self) -> usize {
        let size = |call: &OpenCall| call.name.len() + call.arguments.len() + call.signature.len();
        self.calls.iter().map(size).sum::<usize>() + self.calls.len() * size_of::<OpenCall>()
    }

    /// True if there are calls, and the arguments of each one have their end.
    pub(crate) fn are_complete(&self) -> bool {
        !self.calls.is_empty() && self.calls.iter().all(OpenCall::is_complete)
    }

    /// The calls with their signatures. Each one has an id of its own. `turn` is the number of the answer.
    pub(crate) fn finish(self, turn: usize) -> Vec<(ToolCall, String)> {
        let is_real = |call: &&OpenCall| match call.repeats.and_then(|place| self.calls.get(place))
        {
            Some(first) => !call.is_copy_of(first),
            None => !call.name.is_empty() || !call.arguments.trim().is_empty(),
        };
        let mut calls: Vec<&OpenCall> = self.calls.iter().filter(is_real).collect();
        if calls.iter().all(|call| call.index.is_some()) {
            calls.sort_by_key(|call| call.index);
        }
        let given: HashSet<&str> = calls.iter().map(|call| call.id.as_str()).collect();
        // Mistral takes only ids of nine letters and digits.
        let spare = (0..).map(|number| format!("c{:04}{number:04}", turn % 10_000));
        let mut spare = spare.filter(|id| !given.contains(id.as_str()));
        let mut taken = HashSet::new();
        let finished = |call: &OpenCall| {
            let id = match !call.id.is_empty() && taken.insert(call.id.clone()) {
                true => call.id.clone(),
                false => spare.next().unwrap_or_default(),
            };
            let arguments = match call.arguments.trim() {
                "" | "null" => "{}".to_owned(),
                // Some gateways encode the arguments twice.
                text => serde_json::from_str(text).unwrap_or_else(|_| text.to_owned()),
            };
            let name = call.name.clone();
            (
                ToolCall {
                    id,
                    name,
                    arguments,
                },
                call.signature.clone(),
            )
        };
        calls.into_iter().map(finished).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TOOLS: [&str; 2] = ["bank__pay", "mail__send"];

    fn assembled(pieces: &[(Option<i64>, &str, &str, &str)]) -> Vec<ToolCall> {
        let mut calls = CallAssembly::new(TOOLS.map(str::to_owned));
        for (index, id, name, arguments) in pieces.iter().copied() {
            calls.add(CallPiece {
                index,
                id,
                name,
                arguments,
                signature: "",
            });
        }
        calls.finish(1).into_iter().map(|(call, _)| call).collect()
    }

    #[test]
    fn odd_streams_have_one_call() {
        let (pay, whole) = (TOOLS[0], r#"{"n":1}"#);
        for pieces in [
            // The call is sent again, its name comes in parts, or the pieces are counted.
            &[(Some(0), "a", pay, whole), (Some(0), "a", pay, whole)][..],
            &[(Some(0), "a", pay, whole), (Some(0), "a", pay, "")],
            &[(Some(0), "a", pay, whole), (Some(0), "a", pay, "{}")],
            &[(Some(0), "a", pay, "{}"), (Some(0), "a", pay, whole)],
            &[
                (Some(0), "a", pay, whole),
                (Some(0), "", pay, r#"{"n": 1}"#),
            ],
            &[(Some(0), "a", pay, r#"{"n""#), (Some(1), "a", "", ":1}")],
            &[(Some(0), "a", "bank_", ""), (Some(0), "", "_pay", whole)],
            &[(Some(0), "a", pay, r#"{"n""#), (Some(1), "", "", ":1}")],
            &[(Some(0), "a", pay, "{}"), (Some(0), "", "", whole)],
            &[(Some(0), "a", pay, r#"{"n""#), (Some(0), "b", "", ":1}")],
            &[(None, "", pay, r#""{\"n\":1}""#), (Some(3), "", "", "")],
        ] {
            let calls = assembled(pieces);
            let calls: Vec<_> = calls
                .iter()
                .map(|call| (&*call.name, &*call.arguments))
                .collect();
            assert_eq!(calls, [(pay, whole)], "{pieces:?}");
        }
    }

    proptest! {
        #![proptest_config(crate::seeded())]

        #[test]
        fn each_way_to_stream_gives_the_calls_of_the_model(
            asked in prop::collection::vec((0..2_usize, "[a{}\"\\\\é]{0,6}", 1..9_usize), 1..6),
            first in prop::option::of(-1..4_i64),
            step in 0..3_i64,
            ids in prop::sample::select(vec!["own", "equal", ""]),
            (repeats_id, repeats_name, interleaves, has_no_arguments) in any::<(bool, bool, bool, bool)>(),
        ) {
            let is_numbered = first.is_some() && step > 0;
            let interleaves = interleaves && (is_numbered || (ids == "own" && repeats_id));
            let has_no_arguments = has_no_arguments && (is_numbered || ids == "own");
            let (mut pieces, mut expected) = (Vec::new(), Vec::new());
            for (number, (tool, text, length)) in (0..).zip(&asked) {
                let arguments = serde_json::json!({ "n": number, "text": text }).to_string();
                let arguments = if has_no_arguments { "" } else { &arguments };
                let id = if ids == "own" { format!("id{number}") } else { ids.to_owned() };
                let characters: Vec<char> = arguments.chars().collect();
                let parts = characters.chunks(*length).map(String::from_iter);
                for (place, part) in std::iter::once(String::new()).chain(parts).enumerate() {
                    let id = if place == 0 || repeats_id { id.clone() } else { String::new() };
                    let name = if place == 0 || repeats_name { TOOLS[*tool] } else { "" };
                    pieces.push((place, first.map(|first| first + number * step), id, name, part));
                }
                let arguments = if has_no_arguments { "{}" } else { arguments };
                expected.push((TOOLS[*tool].to_owned(), arguments.to_owned()));
            }
            if interleaves {
                pieces.sort_by_key(|(place, ..)| *place);
            }
            let pieces = pieces.iter().map(|(_, index, id, name, part)| (*index, &**id, *name, &**part));
            let calls = assembled(&pieces.collect::<Vec<_>>());
            let ids: HashSet<&str> = calls.iter().map(|call| call.id.as_str()).collect();
            prop_assert!(ids.len() == calls.len() && !ids.contains(""));
            let calls: Vec<_> = calls.iter().map(|call| (call.name.clone(), call.arguments.clone())).collect();
            prop_assert_eq!(calls, expected);
        }
    }
}
