//! Applies the rules for a program's own tools to a model's calls, before the program gets them.
//!
//! The judge makes no call itself. It names the calls of `own/NAME` and `own/NAME:result` that it needs, and is then asked the
//! same question with their replies. A program in the sandbox asks it through the step `own/:answer`, and carries its state. For a
//! native program, the host keeps that state, so that all of its processes share it.

mod functions;
mod history;
mod offers;
#[cfg(test)]
mod tests;

use super::held::Held;
use super::verdicts::{Call, Layout, Verdict, exact};
use super::{GuestFormat, at, items};
use crate::formats::text;
use functions::{Claim, is_left_to_function};
use history::{Allowed, Place, Refused};
use manes_engine::content::json_text::{protected, repaired, restored, without_nan};
use manes_engine::content::own::SERVER;
use manes_policy::classifier::is_unambiguous;
use manes_policy::grants::Grants;
use manes_policy::wildcard::matches_text;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// A request fails once the model has answered it this often with only refused calls.
const REFUSALS_MAX: usize = 5;

/// What rules and people have done to the calls of one turn.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Judge {
    allowed: Vec<Allowed>,
    refused: Vec<Refused>,
    /// The calls about which a function of the program has yet to ask.
    left: Vec<Allowed>,
}

/// Asks to complete a request, or to judge the answer to it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Question {
    pub format: GuestFormat,
    /// The body as the program has written it.
    pub request: String,
    /// The tools whose calls have to be judged.
    pub names: Vec<String>,
    /// Those of them for which the program also has a function that asks the host.
    pub functions: Vec<String>,
    pub answer: Option<String>,
    /// From the last [`Next`] for this request.
    pub held: Option<String>,
    /// By the keys of their calls.
    pub replies: BTreeMap<String, Reply>,
}

/// The outcome of a call that the judge has named. Without data, the text is a refusal.
#[derive(Debug, Deserialize)]
pub struct Reply {
    pub text: String,
    #[serde(default)]
    pub data: Option<Json>,
}

/// What the asker has to do.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "next", rename_all = "lowercase")]
pub enum Next {
    /// Make these calls, each with its key, its tool and its arguments, and ask again.
    Call { calls: Vec<[String; 3]> },
    /// Send the request, with this body if there is one. If it `differs` from what the program knows, the judge needs the
    /// whole answer, whatever it contains.
    Send { body: Option<String>, differs: bool },
    /// Give the program this text, and begin again with `held`, because all calls were refused.
    Repeat { text: String, held: Option<String> },
    /// Give the program this text as the end of the answer.
    Finish { text: String },
    /// Fail the request.
    Deny { text: String },
}

impl Judge {
    /// Answers the step `own/:answer` for a guest that carries the state. `None` if it has none, because it would judge by itself.
    ///
    /// # Errors
    /// The question is malformed.
    pub fn step(question: &str, grants: &Grants) -> serde_json::Result<Option<Json>> {
        let mut fields: Map<String, Json> = serde_json::from_str(&protected(question))?;
        let Some(state) = fields.remove("state") else {
            return Ok(None);
        };
        let state = state.as_str().map(serde_json::from_str);
        let mut judge: Self = state.transpose()?.unwrap_or_default();
        let mut outcome = judge.answer_step(fields, grants)?;
        let state = (!judge.is_idle()).then(|| json!(judge).to_string());
        super::set(&mut outcome, "/state", json!(state));
        Ok(Some(outcome))
    }

    /// Answers that step without its state. It has a [`Question`], a `claim`, or a `plain` request that is for no known model.
    ///
    /// # Errors
    /// The question is malformed.
    pub fn answer_step(
        &mut self,
        mut fields: Map<String, Json>,
        grants: &Grants,
    ) -> serde_json::Result<Json> {
        let (claim, plain) = (fields.remove("claim"), fields.remove("plain"));
        let question = Question::deserialize(fields)?;
        if let Some(claim) = claim {
            return Ok(self.claim(&Claim::deserialize(claim)?, &question.replies, grants));
        }
        Ok(match plain {
            Some(Json::String(url)) => {
                json!({ "text": Self::objection(&url, &question.request, &question.names) })
            }
            _ => json!(self.next(&question, grants)?),
        })
    }

    const fn is_idle(&self) -> bool {
        self.allowed.is_empty() && self.refused.is_empty() && self.left.is_empty()
    }

    /// The names that a request offers to a model as tools.
    #[must_use]
    pub fn offered(request: &str, names: &[String]) -> Vec<String> {
        let request = without_nan(&repaired(request.as_bytes()));
        let request = serde_json::from_str(&request).unwrap_or_default();
        let all = offers::tools(&request).into_iter().map(|(name, _)| name);
        let ruled = all.filter(|name| names.iter().any(|known| matches_text(known, name)));
        ruled.map(str::to_owned).collect()
    }

    /// Why a request whose answer cannot be judged must not be sent.
    #[must_use]
    pub fn objection(url: &str, request: &str, names: &[String]) -> Option<String> {
        let name = Self::offered(request, names).into_iter().next()?;
        let url = url.split('?').next().unwrap_or(url);
        Some(format!(
            "the request to {url} offers the tool {name}, but Manes cannot apply the rule for {SERVER}/{name} to its answer; call a model \
             of the manifest in the format of OpenAI, Anthropic, Gemini or Bedrock, or give the rule to a function that does the tool's work"
        ))
    }

    /// # Errors
    /// The request or the answer is no JSON.
    pub fn next(&mut self, question: &Question, grants: &Grants) -> serde_json::Result<Next> {
        let request = serde_json::from_str(&protected(&question.request))?;
        match &question.answer {
            None => Ok(self.complete(question, request)),
            Some(answer) => self.judge(question, &request, answer, grants),
        }
    }

    /// Reports the results in a request, and adds what rules and people have done.
    fn complete(&mut self, question: &Question, mut request: Json) -> Next {
        let (format, mut calls) = (question.format, Vec::new());
        let mut messages = history::of(format, &request);
        self.warn_of_unasked(&messages);
        let results = history::results(&self.allowed, &messages);
        for (number, result) in &results {
            let Some(call) = self.allowed.get_mut(*number).filter(|call| call.is_open()) else {
                continue;
            };
            let own = result.text(&messages);
            match question.replies.get(&call.key) {
                Some(reply) => call.texts = Some([reply.text.clone(), own]),
                None => calls.push(call.report(&own, result.has_failed)),
            }
        }
        if !calls.is_empty() {
            return Next::Call { calls };
        }
        let differs = self.differs(format, &request);
        let is_repeated = self.refusals_at(&Place::after(&messages)).next().is_some();
        let insertions = self.insertions(format, &request, &messages);
        if results.is_empty() && insertions.is_empty() {
            return Next::Send {
                body: None,
                differs,
            };
        }
        for (number, result) in &results {
            if let Some(call) = self.allowed.get(*number) {
                result.rewrite(call, &mut messages);
            }
        }
        history::insert(format, &mut request, messages, insertions);
        if is_repeated {
            offers::drop_compulsion(&mut request);
        }
        let body = Some(exact(&request));
        Next::Send { body, differs }
    }

    /// True if the model gets another conversation than the program will keep.
    fn differs(&self, format: GuestFormat, request: &Json) -> bool {
        let messages = history::of(format, request);
        let is_noted = |(number, _): &(usize, _)| {
            self.allowed
                .get(*number)
                .is_some_and(|call| call.note.is_some())
        };
        history::results(&self.allowed, &messages)
            .iter()
            .any(is_noted)
            || !self.insertions(format, request, &messages).is_empty()
    }

    fn insertions(
        &self,
        format: GuestFormat,
        request: &Json,
        messages: &[Json],
    ) -> Vec<(usize, Vec<Json>)> {
        let refused = self.refused.iter();
        Vec::from_iter(refused.filter_map(|each| each.insertion(format, request, messages)))
    }

    /// The answers to this very request that had only refused calls.
    fn refusals_at<'a>(&'a self, place: &'a Place) -> impl Iterator<Item = &'a Refused> {
        let refused = self.refused.iter();
        refused.filter(move |each| each.before == *place && each.is_whole)
    }

    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    fn judge(
        &mut self,
        question: &Question,
        request: &Json,
        answer: &str,
        grants: &Grants,
    ) -> serde_json::Result<Next> {
        let (format, (unread, mut held)) = (question.format, Held::read(answer)?);
        let (layout, before) = (
            Layout::of(format, &held.document),
            Place::after(&history::of(format, request)),
        );
        let is_ruled = |name: &str| question.names.iter().any(|known| matches_text(known, name));
        let all = items(at(&held.document, layout.items)).iter();
        let mut unnamed = all.filter(|item| item.get("call_id").is_some() && !layout.is_call(item));
        if let Some(name) = unnamed.find_map(|item| {
            text(item, "/type")
                .strip_suffix("_call")
                .filter(|name| is_ruled(name))
        }) {
            let text = format!(
                "Manes cannot apply the rule for {SERVER}/{name} to a built-in tool of the provider; offer it as a function"
            );
            return Ok(Next::Deny { text });
        }
        let found = layout.calls(&held.document);
        let (mut calls, mut allowed, mut verdicts) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut left = Vec::new();
        for call in found.iter().filter(|call| is_ruled(&call.name)) {
            let written = protected(&call.arguments);
            let given = serde_json::from_str::<Map<String, Json>>(&written);
            let earlier = self
                .refusals_at(&before)
                .find_map(|each| each.reason_for(call));
            let verdict = match (
                given,
                earlier,
                question.replies.get(&call.place.to_string()),
            ) {
                (Err(_), ..) => {
                    Verdict::Refusal("invalid arguments: they must be a JSON object".to_owned())
                }
                _ if !is_unambiguous(&written) => Verdict::Refusal(
                    "invalid arguments: a key occurs twice, or is reserved".to_owned(),
                ),
                (_, Some(reason), _) => Verdict::Refusal(reason.to_owned()),
                (Ok(given), ..)
                    if question.functions.contains(&call.name)
                        && is_left_to_function(call, &given, request, grants) =>
                {
                    left.push(Allowed::new(call, given, &Json::Null, before.clone()));
                    continue;
                }
                (_, _, None) => {
                    calls.push([
                        call.place.to_string(),
                        format!("{SERVER}/{}", call.name),
                        call.arguments.clone(),
                    ]);
                    continue;
                }
                (_, _, Some(Reply { text, data: None })) => Verdict::Refusal(text.clone()),
                (
                    Ok(given),
                    _,
                    Some(Reply {
                        data: Some(data), ..
                    }),
                ) => {
                    let entry = Allowed::new(call, given, data, before.clone());
                    let change = entry.note.as_ref().map(|_| entry.arguments.clone());
                    allowed.push(entry);
                    let Some(change) = change else { continue };
                    Verdict::Arguments(change.into())
                }
            };
            verdicts.insert(call.place, verdict);
        }
        if !calls.is_empty() {
            return Ok(Next::Call { calls });
        }
        let differs = self.differs(format, request);
        self.allowed.extend(allowed);
        self.left.extend(left);
        let messages = layout.apply(format, &mut held.document, &verdicts);
        let refused = Refused::new(messages, before.clone(), &found, &verdicts);
        let is_repeated = refused.as_ref().is_some_and(|refused| refused.is_whole);
        self.refused.extend(refused);
        let text = unread.to_owned();
        if is_repeated {
            return Ok(match verdicts.into_values().next() {
                Some(Verdict::Refusal(why))
                    if self.refusals_at(&before).count() >= REFUSALS_MAX =>
                {
                    let text = format!("the model keeps making calls that are refused: {why}");
                    Next::Deny { text }
                }
                _ => {
                    let own = held.begun.is_some().then(|| json!(held).to_string());
                    let held = question.held.clone().or(own);
                    Next::Repeat { text, held }
                }
            });
        }
        if differs {
            history::drop_thinking(held.document.pointer_mut(layout.items));
        }
        if let Some(earlier) = &question.held {
            held.continue_from(format, serde_json::from_str(earlier)?);
        }
        let text = text + &held.rest(format, request);
        Ok(Next::Finish { text })
    }
}

/// True if two values are equal, however a language has written their numbers.
fn is_same(one: &Json, other: &Json) -> bool {
    let number = |value: &Json| restored(&value.to_string()).parse::<f64>().ok();
    match (one, other) {
        (Json::Array(one), Json::Array(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other)
                    .all(|(one, other)| is_same(one, other))
        }
        (Json::Object(one), Json::Object(other)) => {
            let is_in_other = |(key, one)| {
                other
                    .get::<String>(key)
                    .is_some_and(|other| is_same(one, other))
            };
            one.len() == other.len() && one.iter().all(is_in_other)
        }
        _ if one.is_f64() || other.is_f64() => number(one) == number(other),
        _ => one == other,
    }
}
