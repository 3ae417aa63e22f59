//! Decides which stub answers a call whose words differ.

use super::case::TestCase;
use manes_engine::content::{own, snippet};
use manes_engine::interface::InterfaceFunction;
use manes_engine::provider::ProviderCall;
use manes_engine::providers::script::{Stub, StubAnswer, Tolerance};
use manes_engine::recorded::ends::is_safe;
use manes_format::value::Value;
use manes_policy::classifier::{Effect, MEMORY, MODELS, REQUESTS, TOOLS};
use manes_policy::likeness::{self, Likeness};
use parking_lot::Mutex;
use serde_json::{Value as Json, json};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The tolerance of one run. A case that is not lasting has none in `manes test`.
#[derive(Debug)]
pub(super) struct Fit {
    is_lasting: bool,
    is_evaluation: bool,
    /// False if a capability is not built, so that only a stub knows its tools.
    has_all_tools: bool,
    rewording: Rewording,
    /// The names of the parameters of each function.
    parameters: HashMap<String, Vec<String>>,
}

impl Fit {
    pub(super) fn new<'a>(
        case: &TestCase,
        rewording: Rewording,
        is_evaluation: bool,
        has_all_tools: bool,
        functions: impl Iterator<Item = &'a InterfaceFunction>,
    ) -> Self {
        let names = |function: &InterfaceFunction| {
            let names = function
                .signature
                .params
                .iter()
                .map(|(name, _)| name.clone());
            (function.id.to_string(), names.collect())
        };
        Self {
            is_lasting: case.lasting,
            is_evaluation,
            has_all_tools,
            rewording,
            parameters: functions.map(names).collect(),
        }
    }

    fn named(&self, stub: &Stub, args: &[Value]) -> Option<Json> {
        let names = self.parameters.get(&stub.function.to_string())?;
        Some(
            names
                .iter()
                .cloned()
                .zip(args.iter().map(Value::to_json))
                .collect(),
        )
    }
}

impl Tolerance for Fit {
    fn ignores(&self, stub: &Stub) -> bool {
        let tool = stub.args.iter().flatten().next().and_then(Value::as_str);
        match (stub.function.unversioned(), &stub.answer) {
            _ if !self.is_evaluation => false,
            (TOOLS, _) if stub.function.name == "available" => self.has_all_tools,
            (TOOLS, StubAnswer::Returns(Some(_))) => {
                self.is_lasting && tool.is_some_and(is_inner_step)
            }
            // Timeouts must not see a jump from the recorded clock to the real one.
            ("wasi:clocks/monotonic-clock", _) => self.is_lasting,
            _ => false,
        }
    }

    fn distance(&self, stub: &Stub, call: &ProviderCall<'_>, args: &[Value]) -> Option<usize> {
        let recorded = stub.args.as_deref()?;
        let (first, is_same_target) = (args.first()?, recorded.first() == args.first());
        match (stub.function.unversioned(), stub.function.name.as_str()) {
            // Among the requests that have most of the new texts, the earliest one answers.
            (MODELS, _) => Some(texts(args).difference(&texts(recorded)).count()),
            // The versions of entries differ from those in the recorded memory.
            (MEMORY, "put" | "append" | "remove") => {
                let is_same =
                    recorded.get(1).and_then(Value::as_str) == args.get(1).and_then(Value::as_str);
                (is_same_target && (is_same || self.is_evaluation)).then_some(usize::from(!is_same))
            }
            _ if !self.is_evaluation => None,
            (REQUESTS, _) => {
                Request::of(recorded.first()?)?.distance(&Request::of(first)?, &self.rewording)
            }
            // A read with other words is another read.
            _ if call.effect != Effect::Write && !(self.is_lasting && is_own_tool(stub)) => None,
            (TOOLS, _) if !is_same_target => None,
            (TOOLS, _) => self
                .rewording
                .distance(&recorded.get(1)?.to_json(), &args.get(1)?.to_json()),
            _ => self
                .rewording
                .distance(&self.named(stub, recorded)?, &self.named(stub, args)?),
        }
    }
}

/// True if the host has let a program run one of its own tools in the sandbox.
pub(super) fn runs_inside(tool: &str, result: &Value) -> bool {
    let result = result.to_json();
    let data = result.pointer("/ok/data").and_then(Json::as_str);
    let data = data.and_then(|data| serde_json::from_str::<Json>(data).ok());
    matches!(tool.split_once('/'), Some((own::SERVER, _)))
        && data.is_some_and(|data| data.get("inside").is_some())
}

fn is_own_tool(stub: &Stub) -> bool {
    let tool = stub.args.iter().flatten().next().and_then(Value::as_str);
    matches!((tool, &stub.answer), (Some(tool), StubAnswer::Returns(Some(result))) if runs_inside(tool, result))
}

/// True for a snippet, and for the report of a tool in the sandbox. Whatever they do outside is another call.
pub(super) fn is_inner_step(tool: &str) -> bool {
    match tool.split_once('/') {
        Some((own::SERVER, name)) => own::is_pure_step(name),
        Some((snippet::SERVER, name)) => {
            tool == snippet::CONTINUE || snippet::LANGUAGES.contains(&name)
        }
        _ => false,
    }
}

/// Compares writes, and remembers the arguments in which it has accepted other words. Its clones share them.
#[derive(Debug, Clone)]
pub(super) struct Rewording {
    likeness: Likeness,
    accepted: Arc<Mutex<BTreeSet<String>>>,
}

impl Rewording {
    pub(super) fn new(case: &TestCase) -> Self {
        Self {
            likeness: case.likeness(),
            accepted: Arc::default(),
        }
    }

    /// The number of free texts that differ. `None` if a value differs.
    fn distance(&self, recorded: &Json, new: &Json) -> Option<usize> {
        let found = self.likeness.compare(recorded, new);
        let distance = found.values.is_empty().then_some(found.words.len())?;
        self.accepted.lock().extend(found.words);
        Some(distance)
    }

    /// Tells the user what the score does not cover.
    pub(super) fn note(&self) -> Option<String> {
        let accepted = self.accepted.lock();
        let names = Vec::from_iter(accepted.iter().cloned()).join(", ");
        (!accepted.is_empty()).then(|| format!("a write was accepted with other words in {names}; `exact` in the case compares them"))
    }
}

/// All texts in a request to a model. They tell apart the requests of branches that run at the same time.
fn texts(args: &[Value]) -> BTreeSet<String> {
    let mut open: Vec<Json> = args.iter().map(Value::to_json).collect();
    let mut found = BTreeSet::new();
    while let Some(json) = open.pop() {
        match json {
            Json::Array(items) => open.extend(items),
            Json::Object(fields) => open.extend(fields.into_values()),
            Json::String(text) => match serde_json::from_str(&text) {
                Ok(nested @ Json::Object(_)) => open.push(nested),
                _ => found.extend([text]),
            },
            _ => {}
        }
    }
    found
}

/// An HTTP request without its headers.
pub(super) struct Request<'a> {
    pub(super) method: &'a str,
    pub(super) url: &'a str,
    pub(super) body: &'a [u8],
}

impl<'a> Request<'a> {
    /// The argument of a started request.
    pub(super) fn of(value: &'a Value) -> Option<Self> {
        let Value::Bytes(body) = value.field("body")? else {
            return None;
        };
        Some(Self {
            method: value.field("method")?.as_str()?,
            url: value.field("url")?.as_str()?,
            body,
        })
    }

    /// The number of free texts in which a new write differs from this one. `None` for another request.
    pub(super) fn distance(&self, new: &Self, rewording: &Rewording) -> Option<usize> {
        let [before, after] = [self, new].map(|request| {
            let (address, query) = request.url.split_once('?').unwrap_or((request.url, ""));
            (
                (request.method, address),
                json!([likeness::form(query), likeness::body(request.body)]),
            )
        });
        if before.0 != after.0 {
            return None;
        }
        rewording
            .distance(&before.1, &after.1)
            .filter(|words| *words == 0 || !is_safe(self.method))
    }
}
