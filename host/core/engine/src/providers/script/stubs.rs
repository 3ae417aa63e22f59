//! The stubs of a test, and the calls that they answered.

use crate::abort::AbortReason;
use crate::journal::AttemptContext;
use crate::provider::{BASE, ProviderCall, WASI};
use manes_format::ids::ActivationId;
use manes_format::value::{Handle, Origin, Value};
use manes_policy::classifier::{
    DEFAULT_MODEL, Effect, MEMORY, MODELS, PEERS, PROOFS, REQUESTS, SCHEDULES, TASKS, TOOLS,
};
use manes_policy::function::FunctionId;
use manes_policy::host_package::HostPackage;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The answer of a stub.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StubAnswer {
    /// The call returns this value, or nothing if the function has no result.
    Returns(Option<Value>),
    /// The provider fails with this message.
    Fails(String),
}

/// An expected call and its answer. A handle is identified by the number of the stub that created
/// it. The stubs of each agent are numbered from 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stub {
    /// The calling agent.
    pub agent: String,
    /// The called function.
    pub function: FunctionId,
    /// The expected arguments. `None` accepts any arguments.
    pub args: Option<Vec<Value>>,
    pub answer: StubAnswer,
}

/// Lets stubs answer calls whose arguments are not exactly theirs.
pub trait Tolerance: Send + Sync + std::fmt::Debug {
    /// True if the run goes on as if this stub did not exist.
    fn ignores(&self, stub: &Stub) -> bool;

    /// How far `args` are from those of a stub of the same function. The nearest stub answers, and `None` rules one out.
    fn distance(&self, stub: &Stub, call: &ProviderCall<'_>, args: &[Value]) -> Option<usize>;
}

/// A call that a stub answered: activation, attempt, and number of the call.
type StubUse = (ActivationId, u64, u64);

/// Answers the calls of agents instead of their providers.
#[derive(Debug)]
pub struct StubScript {
    /// Environment variables for the agents.
    env: BTreeMap<String, String>,
    /// Names of real capabilities and of scripted models. They answer the calls of functions without a stub.
    live: BTreeSet<String>,
    /// True if models, tasks, and reads without a stub are real.
    reads_are_real: bool,
    state: Mutex<StubState>,
}

#[derive(Debug, Default)]
struct StubState {
    /// The stubs. Each one has its number within its agent, and the call that it answered.
    lines: Vec<(u64, Stub, Option<StubUse>)>,
    /// Number of the stub that answered each call.
    answered: HashMap<StubUse, u64>,
    /// Calls without a matching stub.
    unexpected: Vec<(String, FunctionId, Vec<Value>)>,
    tolerance: Option<Box<dyn Tolerance>>,
}

/// The capability that answers a call. For a tool, this is its server, and for a model its name.
fn capability<'a>(provider: &'a str, call: &'a ProviderCall<'_>) -> &'a str {
    let first = call.args.first();
    match (call.function.unversioned(), first) {
        (TOOLS, Some(Value::String(tool))) => {
            tool.split_once('/').map_or(provider, |(server, _)| server)
        }
        (MODELS, Some(first)) => {
            let name = first.field("model").unwrap_or(first).as_str();
            match name.unwrap_or_default() {
                "" => DEFAULT_MODEL,
                name => name,
            }
        }
        _ => provider,
    }
}

/// True for a call that can change something outside of the host. Files do not count, because a test works on copies.
fn is_outside_write(provider: &str, call: &ProviderCall<'_>) -> bool {
    let interface = &call.function.interface;
    call.effect == Effect::Write
        && (provider != WASI
            || interface.starts_with("wasi:http/")
            || interface.starts_with(REQUESTS)
            || interface.starts_with("wasi:sockets/"))
}

/// True for functions whose results differ in every run: time, randomness and environment. A test
/// may contain stubs for them. Without a stub, the host answers.
#[must_use]
pub fn is_ambient(function: &FunctionId) -> bool {
    match HostPackage::of(&function.interface) {
        Some(HostPackage::Random) => true,
        Some(HostPackage::Clocks) => !function.name.starts_with("subscribe-"),
        _ => function.unversioned() == "wasi:cli/environment" && function.name == "get-environment",
    }
}

/// The name in `live` that lets the code of programs run outside of their sandboxes.
pub const OUTSIDE: &str = "outside";

impl StubScript {
    /// True if the capability with this name answers calls that have no stub.
    #[must_use]
    pub fn is_real(&self, name: &str) -> bool {
        self.live.contains(name)
    }

    /// Creates the stubs, with environment variables and the names of real capabilities.
    #[must_use]
    pub fn new(lines: Vec<Stub>, env: BTreeMap<String, String>, live: BTreeSet<String>) -> Self {
        let mut numbers: HashMap<String, u64> = HashMap::new();
        let numbered = lines.into_iter().map(|line| {
            let number = numbers.entry(line.agent.clone()).or_default();
            *number += 1;
            (*number, line, None)
        });
        let state = StubState {
            lines: numbered.collect(),
            ..StubState::default()
        };
        Self {
            env,
            live,
            reads_are_real: false,
            state: Mutex::new(state),
        }
    }

    /// Lets models and the agents of tasks answer always, and real providers answer reads without a stub. Writes still
    /// need a stub or a live capability.
    #[must_use]
    pub fn with_real_reads(mut self) -> Self {
        self.reads_are_real = true;
        self
    }

    #[must_use]
    pub fn with_tolerance(self, tolerance: impl Tolerance + 'static) -> Self {
        self.state().tolerance = Some(Box::new(tolerance));
        self
    }

    fn state(&self) -> MutexGuard<'_, StubState> {
        self.state.lock()
    }

    /// Returns the granted variables that are set, with their values.
    #[must_use]
    pub fn values(&self, names: &[String]) -> Vec<(String, String)> {
        names
            .iter()
            .filter_map(|name| Some((name.clone(), self.env.get(name)?.clone())))
            .collect()
    }

    /// The answer of a stub, for a caller that decides by itself about a call without one.
    pub fn stubbed(
        &self,
        subject: &AttemptContext,
        provider: &str,
        call: &ProviderCall<'_>,
    ) -> Option<Result<Option<Value>, AbortReason>> {
        let mut state = self.state();
        let used = (subject.activation, subject.attempt, call.number);
        let own = state.named(used, &call.args);
        let line = state.take(used, &subject.agent, call, own.as_deref())?;
        Some(answered(line.answer, provider, used, &state))
    }

    /// Answers a call for `provider`. Returns `None` if the provider itself must answer.
    pub fn answer(
        &self,
        subject: &AttemptContext,
        provider: &str,
        call: &ProviderCall<'_>,
    ) -> Option<Result<Option<Value>, AbortReason>> {
        let ProviderCall { function, args, .. } = call;
        let mut state = self.state();
        let used = (subject.activation, subject.attempt, call.number);
        if provider == BASE && !is_ambient(function) {
            return None;
        }
        if self.reads_are_real && [MODELS, TASKS, PEERS, PROOFS].contains(&function.unversioned()) {
            return None;
        }
        let foreign = provider != BASE && state.is_foreign(used, args);
        if function.name.starts_with("[resource-drop]") {
            return (!foreign).then_some(Ok(None));
        }
        let own = state.named(used, args);
        let line = state.take(used, &subject.agent, call, own.as_deref());
        match line {
            Some(line) => Some(answered(line.answer, provider, used, &state)),
            None if provider == BASE => None,
            None if provider == WASI
                && !(self.reads_are_real && is_outside_write(provider, call))
                && (foreign || state.is_live(&subject.agent, function)) =>
            {
                None
            }
            // The ledger of a test has a memory and tasks of its own.
            None if [MEMORY, SCHEDULES, TASKS, PEERS, PROOFS].contains(&function.unversioned()) => {
                None
            }
            None if (self.live.contains(capability(provider, call))
                || (function.unversioned() == TOOLS && function.name == "available"))
                && (foreign || !state.has_stub(&subject.agent, call)) =>
            {
                None
            }
            None if self.reads_are_real && !is_outside_write(provider, call) => None,
            None => {
                let text = format!("no stub in this test answers {function}");
                state.unexpected.push((
                    subject.agent.clone(),
                    call.function.clone(),
                    own.unwrap_or_else(|| args.clone()),
                ));
                Some(Err(AbortReason::Denied(text)))
            }
        }
    }

    pub(crate) fn has_answered(&self, subject: &AttemptContext, call: u64) -> bool {
        let call = Some((subject.activation, subject.attempt, call));
        self.state().lines.iter().any(|(.., used)| *used == call)
    }

    /// Lists unused stubs. Stubs for time, randomness and environment are left out, because a run
    /// need not call these functions.
    #[must_use]
    pub fn unused(&self) -> Vec<Stub> {
        let state = self.state();
        let unused = state
            .lines
            .iter()
            .filter(|(_, line, used)| used.is_none() && !is_ambient(&line.function));
        unused.map(|(_, line, _)| line.clone()).collect()
    }

    /// For each stub, in order: true if it answered a call.
    #[must_use]
    pub fn used(&self) -> Vec<bool> {
        self.state()
            .lines
            .iter()
            .map(|(_, _, used)| used.is_some())
            .collect()
    }

    /// Lists the calls without a matching stub: agent, function, arguments.
    #[must_use]
    pub fn unexpected(&self) -> Vec<(String, FunctionId, Vec<Value>)> {
        self.state().unexpected.clone()
    }
}

impl StubState {
    /// Takes the first unused stub with exactly these arguments, or else the first unused stub that
    /// accepts any arguments, or else the nearest one.
    fn take(
        &mut self,
        call: StubUse,
        agent: &str,
        made: &ProviderCall<'_>,
        args: Option<&[Value]>,
    ) -> Option<Stub> {
        let free = |(_, line, used): &(u64, Stub, Option<StubUse>)| {
            used.is_none()
                && line.agent == agent
                && line.function == *made.function
                && self.counts(line)
                && (self.tolerance.is_none() || has_size(line, made))
        };
        let same = |entry: &(u64, Stub, Option<StubUse>)| {
            free(entry) && args.is_some() && entry.1.args.as_deref() == args
        };
        let any = |entry: &(u64, Stub, Option<StubUse>)| free(entry) && entry.1.args.is_none();
        let nearest = || {
            let open = self
                .lines
                .iter()
                .enumerate()
                .filter(|(_, entry)| free(entry));
            let near = open.filter_map(|(place, (_, line, _))| {
                Some((self.tolerance.as_ref()?.distance(line, made, args?)?, place))
            });
            near.min().map(|(_, place)| place)
        };
        let place = self
            .lines
            .iter()
            .position(same)
            .or_else(|| self.lines.iter().position(any))
            .or_else(nearest)?;
        let (number, line, used) = self.lines.get_mut(place)?;
        *used = Some(call);
        self.answered.insert(call, *number);
        Some(line.clone())
    }

    fn counts(&self, stub: &Stub) -> bool {
        self.tolerance
            .as_ref()
            .is_none_or(|tolerance| !tolerance.ignores(stub))
    }

    /// Returns the arguments with handles that refer to stub numbers instead of call numbers.
    /// Returns `None` if a real provider created one of the handles.
    fn named(&self, (activation, attempt, _): StubUse, args: &[Value]) -> Option<Vec<Value>> {
        let name = |handle: &Handle| {
            let line = self
                .answered
                .get(&(activation, attempt, handle.origin.call))?;
            Some(Handle {
                provider: String::new(),
                origin: Origin {
                    call: *line,
                    ..handle.origin
                },
                ..handle.clone()
            })
        };
        args.iter().map(|arg| arg.with_handles(&name)).collect()
    }

    /// True if one of the arguments is a handle from a real provider.
    fn is_foreign(&self, (activation, attempt, _): StubUse, args: &[Value]) -> bool {
        let mut foreign = false;
        args.iter().for_each(|arg| {
            arg.handles(&mut |handle| {
                foreign |= !self
                    .answered
                    .contains_key(&(activation, attempt, handle.origin.call));
            });
        });
        foreign
    }

    /// Timers are always real. Other WASI functions are real only for agents without stubs for WASI
    /// functions. For `wasi:http`, only its own stubs count, because the test's network answers it.
    fn is_live(&self, agent: &str, function: &FunctionId) -> bool {
        let is_http = |function: &FunctionId| function.interface.starts_with("wasi:http/");
        let wasi = |stubbed: &FunctionId| match is_http(function) {
            true => is_http(stubbed),
            false => {
                (stubbed.interface.starts_with("wasi:") && !is_ambient(stubbed))
                    || stubbed.unversioned() == REQUESTS
            }
        };
        let spoken = self
            .lines
            .iter()
            .any(|(_, line, _)| line.agent == agent && wasi(&line.function));
        !spoken || function.interface.starts_with("wasi:clocks/")
    }

    /// True if the agent has a stub for this function, or for this tool.
    fn has_stub(&self, agent: &str, call: &ProviderCall<'_>) -> bool {
        let is_tool = call.function.unversioned() == TOOLS;
        let is_same = |args: &Option<Vec<Value>>| {
            let args = args.as_ref().filter(|_| is_tool);
            args.is_none_or(|args| args.first() == call.args.first())
        };
        self.lines.iter().any(|(_, line, _)| {
            line.agent == agent
                && line.function == *call.function
                && is_same(&line.args)
                && self.counts(line)
        })
    }
}

/// False if a stub has another number of random bytes than the call asks for.
fn has_size(stub: &Stub, call: &ProviderCall<'_>) -> bool {
    match (&stub.answer, call.args.as_slice()) {
        (StubAnswer::Returns(Some(Value::Bytes(bytes))), [Value::U64(size)])
            if is_ambient(call.function) =>
        {
            bytes.len() as u64 == *size
        }
        _ => true,
    }
}

/// Returns the answer of a stub. The handles in it refer to stub numbers. They are changed to the
/// numbers of the calls that these stubs answered.
fn answered(
    answer: StubAnswer,
    provider: &str,
    used: StubUse,
    state: &StubState,
) -> Result<Option<Value>, AbortReason> {
    let (activation, attempt, call) = used;
    let own = |handle: &Handle| {
        let here = state.answered.get(&used) == Some(&handle.origin.call);
        let mut others = state
            .answered
            .iter()
            .filter(|((a, n, _), _)| *a == activation && *n == attempt);
        let elsewhere = others
            .find(|(_, line)| **line == handle.origin.call)
            .map(|((_, _, call), _)| *call);
        let call = if here {
            call
        } else {
            elsewhere.unwrap_or(call)
        };
        Some(Handle {
            provider: provider.to_owned(),
            origin: Origin {
                call,
                ..handle.origin
            },
            ..handle.clone()
        })
    };
    match answer {
        StubAnswer::Returns(value) => {
            Ok(value.map(|value| value.with_handles(&own).unwrap_or(value)))
        }
        StubAnswer::Fails(message) => Err(AbortReason::Provider {
            provider: provider.to_owned(),
            message,
        }),
    }
}
