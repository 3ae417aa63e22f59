//! Answers a new process from the record, until it has made every recorded request again.
//!
//! A request matches by its function, its exact arguments and its occurrence. Its position says nothing, because parallel requests
//! change places. The answers keep their recorded order, so the same task wins each race. Nothing here reaches the driver.

use crate::difference;
use crate::labels::without_labels;
use crate::news::{News, Reply, TOOL};
use crate::process::Process;
use crate::transcript::{Answer, END, Message, Transcript};
use manes_engine::abort::AbortReason;
use manes_engine::content::own;
use manes_policy::diff::Difference;
use serde::de::IgnoredAny;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The time without any work after which a process is taken to wait for an answer that the host holds back.
const QUIET: Duration = Duration::from_secs(3);
/// The longest sleep of a task that the host waits for before it reports a difference.
const SLEEP_MAX: Duration = Duration::from_secs(30);
const PUT: &str = "memory.put";

/// Why a process has not caught up.
#[derive(Debug)]
pub(crate) enum Behind {
    /// It does not make a recorded request. The flag is set if it has thereby missed an effect or an approval.
    Differs(Difference, bool),
    Failed(AbortReason),
    Sealed(String),
}

/// What counts if a tool of the program returns something else than before.
#[derive(Clone, Copy)]
pub(crate) enum ToolResults {
    /// The program gets the recorded result, and so can go on.
    Recorded,
    /// It is a difference.
    Compared,
}

/// How a process catches up.
#[derive(Clone, Copy)]
pub(crate) struct Terms {
    /// The most time between two recorded requests.
    pub(crate) patience: Duration,
    /// How long the turn has lasted. None of its tasks has slept for longer.
    pub(crate) age: Duration,
    pub(crate) results: ToolResults,
}

struct Record<'a> {
    transcript: &'a Transcript,
    ahead: BTreeMap<u64, Message>,
    made: BTreeMap<u64, Message>,
    answers: VecDeque<&'a Answer>,
    /// The entries of the memory that now have other values, such as checkpoints with a new id.
    changed: BTreeMap<String, Message>,
    /// The news that the record does not contain.
    held: VecDeque<News>,
}

/// Returns the news that the driver has to get next.
pub(crate) async fn catch_up(
    process: &mut Process,
    transcript: &Transcript,
    terms: Terms,
) -> Result<VecDeque<News>, Behind> {
    let mut record = Record {
        transcript,
        ahead: transcript.requests(),
        made: BTreeMap::new(),
        answers: transcript.answers.iter().collect(),
        changed: BTreeMap::new(),
        held: VecDeque::new(),
    };
    let mut until = Instant::now() + terms.patience;
    while !record.ahead.is_empty() {
        let quiet = process.quiet(
            match (record.first_asked(), requests(&record.held).next()) {
                (Some(_), _) => QUIET,
                (None, Some(_)) => terms.age.clamp(QUIET, SLEEP_MAX),
                (None, None) => terms.patience,
            },
        );
        let news = tokio::select! {
            news = process.news.recv() => news,
            () = quiet => None,
            () = sleep_until(until) => None,
        };
        match news {
            Some(News::Request(request, reply)) => {
                match record.take(&request, &reply, terms.results) {
                    Some(number) => {
                        process.expect(number, reply);
                        until = Instant::now() + terms.patience;
                    }
                    None => record.hold(request, reply)?,
                }
            }
            Some(News::Cancel(id)) => match process
                .given_up(id)
                .into_iter()
                .find(|number| transcript.was_awaited(*number))
            {
                Some(number) => return Err(record.impatience(number)),
                None => record.held.push_back(News::Cancel(id)),
            },
            Some(News::Note(_)) => {}
            Some(News::Failed(reason)) => return Err(Behind::Failed(reason)),
            Some(News::Sealed(address)) => return Err(Behind::Sealed(address)),
            // With fewer threads than before, the process may need a later answer first.
            None => {
                let number = record.first_asked().ok_or_else(|| record.difference())?;
                record
                    .answers
                    .make_contiguous()
                    .sort_by_key(|answer| answer.id != number);
            }
        }
        while let Some(answer) = record
            .answers
            .pop_front_if(|answer| !record.ahead.contains_key(&answer.id))
        {
            process.answer(answer);
        }
    }
    Ok(record
        .changed
        .into_values()
        .map(News::Note)
        .chain(record.held)
        .collect())
}

/// The requests among the news.
pub(crate) fn requests(news: &VecDeque<News>) -> impl Iterator<Item = &Message> {
    news.iter().filter_map(|news| match news {
        News::Request(request, _) => Some(request),
        _ => None,
    })
}

/// The key and the value of a request that replaces or removes an entry of the memory.
fn entry(request: &Message) -> Option<(String, Json)> {
    let mut args: Json = [PUT, "memory.remove"]
        .contains(&&*request.kind)
        .then(|| request.json.parse())?
        .ok()?;
    Some((args.get(0)?.as_str()?.to_owned(), args.get_mut(1)?.take()))
}

/// What has to be equal in a request whose rest may differ.
fn essence(request: &Message, reply: &Reply, results: ToolResults) -> Option<Json> {
    match (request.kind.as_str(), results) {
        (PUT, _) => {
            let (key, IgnoredAny, version): (Json, _, Json) =
                serde_json::from_str(&request.json).ok()?;
            Some(json!([key, version]))
        }
        (TOOL, ToolResults::Recorded) => {
            let (tool, arguments): (String, String) = serde_json::from_str(&request.json).ok()?;
            let step = own::Step::of(&tool, &arguments).filter(|_| tool.ends_with(own::RESULT))?;
            Some(json!([tool, step.call, step.has_failed()]))
        }
        _ if matches!(reply, Reply::Intercepted(_)) => without_labels(request),
        _ => None,
    }
}

impl Record<'_> {
    /// Finds the number of a request in the record.
    fn take(&mut self, request: &Message, reply: &Reply, results: ToolResults) -> Option<u64> {
        let wanted = essence(request, reply, results);
        let is_same = |old: &Message| {
            old == request || (wanted.is_some() && essence(old, reply, results) == wanted)
        };
        let (number, old) = self.ahead.extract_if(.., |_, old| is_same(old)).next()?;
        match entry(request) {
            Some((key, _)) if old == *request => drop(self.changed.remove(&key)),
            // The memory changes only at the end of the attempt, so the new value can still replace the old one.
            Some((key, value)) => drop(
                self.changed
                    .insert(key.clone(), Message::new(PUT, &json!([key, value, null]))),
            ),
            None if old != *request && old.kind == TOOL => self.warn_of_result(&old, request),
            None => {}
        }
        self.made.insert(number, old);
        Some(number)
    }

    /// The old result may name a file or a commit that only the old process had.
    fn warn_of_result(&mut self, old: &Message, new: &Message) {
        let Difference {
            expected, actual, ..
        } = difference::between(Some(old), [new].into_iter());
        let text = format!(
            "a tool has run again, and has returned {actual}; the program goes on with the recorded {expected}, but its files come from the new run"
        );
        self.held
            .push_back(News::Note(Message::new("log", &json!(["Warn", text, []]))));
    }

    /// Keeps an unknown request, which may belong to a task that is now ahead of the others.
    fn hold(&mut self, request: Message, reply: Reply) -> Result<(), Behind> {
        // A client whose answer is held back may try again, which would send a write twice.
        let mut waiting = self
            .answers
            .iter()
            .map(|answer| answer.id)
            .filter(|id| self.transcript.effects.contains(id));
        if let Some(number) = waiting.find(|id| self.made.get(id) == Some(&request)) {
            return Err(self.impatience(number));
        }
        let goes_on = request.kind != END;
        self.held.push_back(News::Request(request, reply));
        goes_on.then_some(()).ok_or_else(|| self.difference())
    }

    /// The first request that the process has made, and whose answer waits for its place in the order.
    fn first_asked(&self) -> Option<u64> {
        self.answers
            .iter()
            .map(|answer| answer.id)
            .find(|id| !self.ahead.contains_key(id))
    }

    fn difference(&self) -> Behind {
        self.differs(difference::between(
            self.ahead.values().next(),
            requests(&self.held),
        ))
    }

    fn impatience(&self, number: u64) -> Behind {
        self.differs(Difference {
            path: difference::show(self.made.get(&number)),
            expected: "with its answer".to_owned(),
            actual: "given up after a timeout".to_owned(),
        })
    }

    fn differs(&self, difference: Difference) -> Behind {
        Behind::Differs(
            difference,
            self.transcript
                .effects
                .iter()
                .any(|id| self.ahead.contains_key(id)),
        )
    }
}
