//! `manes test --from`: writes a recorded flow as a case.

use super::lasting::{self, RecalledMemory, Surroundings};
use super::people;
use super::secrets::RecordedEnvironment;
use super::transcript::CaseOutcome;
use super::write::{exact, put, texts};
use crate::exchange::{ExchangeTracker, HttpExchange, NotRepresentable, is_http};
use crate::usage;
use anyhow::Context as _;
use manes_api::ScoreView;
use manes_engine::content::event::{Event, THREAD, USER};
use manes_engine::content::turn::TURN;
use manes_engine::deploy::DeploymentBody;
use manes_engine::interface::InterfaceFunction;
use manes_engine::provider::BASE;
use manes_engine::providers::script::{is_ambient, text};
use manes_engine::recorded::bodies::CallBody;
use manes_engine::recorded::ends::status_in;
use manes_engine::sandbox::component::CompiledComponent;
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::{CallStatus, EndStatus};
use manes_format::value::{Handle, Origin, Value};
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::host_package::HostPackage;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query::{self, FlowRecord};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, value};

/// How a case represents HTTP requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HttpEncoding {
    /// As `[[http]]`.
    Whole,
    /// As single calls.
    Calls,
}

/// The order in which attempts use their stubs. A case handles one event at a time. The recorded
/// flow may have handled several.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AttemptOrder {
    /// The order of a case: event by event, with retries and delayed events later.
    AsInCase,
    /// The order of the record.
    AsRecorded,
}

impl AttemptOrder {
    fn of(self, flow: &FlowRecord) -> Vec<&AttemptRecord> {
        match self {
            Self::AsInCase => queued(flow),
            Self::AsRecorded => flow.attempts.iter().collect(),
        }
    }
}

/// The name of the file for a flow, and the forms that its case can have.
///
/// # Errors
/// The flow has not ended, or its records cannot be written as a case.
pub fn forms(
    reader: &impl Records,
    wasm: &WasmEngine,
    flow: FlowId,
    is_lasting: bool,
) -> anyhow::Result<(String, Vec<String>)> {
    let mut record = query::gather(reader, flow)?;
    let calls = record.attempts.iter().flat_map(|attempt| &attempt.calls);
    let has_stand_ins = calls.chain(&record.events).any(|own| own.hidden.is_some());
    record.keep_stand_ins();
    if record.open {
        return Err(usage(format!(
            "flow {} has not ended yet; see `manes flow {}`",
            flow.short(),
            flow.short()
        )));
    }
    let topic = record
        .events
        .first()
        .and_then(|event| event.envelope.topic.clone())
        .unwrap_or_default();
    let mut about = format!("flow {}, as it was recorded", flow.short());
    if has_stand_ins {
        about += ", with xxxx in the place of its credentials";
    }
    for ScoreView {
        by, score, reason, ..
    } in query::scores(&record)
    {
        about += &format!("; {by} scored it {score}");
        if !reason.is_empty() {
            about += &format!(": {reason}");
        }
    }
    // The first form is the shortest, but it can lack a detail that matters. The first form that
    // passes as a test is used. If none passes, it is the first one.
    let ways = [
        (HttpEncoding::Whole, AttemptOrder::AsInCase),
        (HttpEncoding::Calls, AttemptOrder::AsInCase),
        (HttpEncoding::Whole, AttemptOrder::AsRecorded),
        (HttpEncoding::Calls, AttemptOrder::AsRecorded),
    ];
    let mut texts: Vec<String> = Vec::new();
    let mut first_error = None;
    for way in ways {
        match from(reader, wasm, &record, &about, is_lasting, way) {
            Ok(document) => {
                texts.extend(
                    document
                        .map(|document| document.to_string())
                        .filter(|text| !texts.contains(text)),
                );
            }
            // Another form may work, because it needs less data.
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    if texts.is_empty()
        && let Some(error) = first_error
    {
        return Err(error);
    }
    Ok((
        format!("{}-{}.toml", topic.replace(['/', '.'], "-"), flow.short()),
        texts,
    ))
}

/// Writes a recorded flow as a case. Returns `None` if its requests do not have the requested form.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
fn from(
    reader: &impl Records,
    wasm: &WasmEngine,
    flow: &FlowRecord,
    about: &str,
    is_lasting: bool,
    (requests, order): (HttpEncoding, AttemptOrder),
) -> anyhow::Result<Option<DocumentMut>> {
    flow.attempts.iter().try_for_each(check)?;
    let mut components = RecordedComponents {
        stored: &|digest| reader.component(digest),
        wasm,
        loaded: HashMap::new(),
    };
    let environment = RecordedEnvironment::read(&mut components, flow, is_lasting)?;
    let around = match is_lasting {
        true => Surroundings::read(reader, flow)?,
        false => Surroundings::default(),
    };
    // The rating does not say whether the actions were right.
    let demands_actions = is_lasting && around.avoid.is_empty();
    let mut attempts = order.of(flow);
    // The order of a case leaves out tasks, whose agents run in a lasting case.
    if is_lasting && attempts.len() < flow.attempts.len() {
        attempts = AttemptOrder::AsRecorded.of(flow);
        attempts.sort_by_key(|attempt| attempt.event.as_ref().map(|event| event.index));
    }
    let exchanges = match requests {
        HttpEncoding::Whole => match exchanges(&mut components, &attempts)? {
            Ok(exchanges) => exchanges,
            Err(NotRepresentable) => return Ok(None),
        },
        HttpEncoding::Calls => Vec::new(),
    };
    let mut recorder = CaseRecorder {
        components,
        requests,
        environment: &environment,
        numbers: HashMap::new(),
        lines: Vec::new(),
        memory: is_lasting.then(RecalledMemory::default),
        demands_actions,
    };
    attempts
        .iter()
        .try_for_each(|attempt| recorder.attempt(attempt))?;
    let lines = recorder.lines;
    let mut document = DocumentMut::new();
    document.insert("about", value(about));
    document.extend(is_lasting.then_some(("lasting", true)));
    let mut events = ArrayOfTables::new();
    for root in flow
        .events
        .iter()
        .filter(|event| event.envelope.cause.is_none())
    {
        let body = root
            .body
            .as_deref()
            .and_then(|body| Event::from_record(&root.envelope, body));
        let mut event = body.ok_or_else(|| {
            usage("cannot create a case: the content of the flow's first event is missing")
        })?;
        document.insert(
            "time",
            value(manes_engine::content::time::rfc3339(event.time_ns)),
        );
        event.content.extensions.extend(
            around
                .extensions
                .iter()
                .map(|(name, json)| (name.clone(), environment.data(json))),
        );
        events.push(root_table(&event, &environment));
    }
    if !environment.shown.is_empty() {
        document.insert("env", value(texts(&environment.shown)));
    }
    let tables = |key, [first, second]: [&str; 2], pairs: &[(String, String)]| {
        let table = |(one, other): &(String, String)| {
            Table::from_iter([
                (first, environment.hide(one)),
                (second, environment.hide(other)),
            ])
        };
        (!pairs.is_empty()).then(|| (key, Item::ArrayOfTables(pairs.iter().map(table).collect())))
    };
    document.extend(tables("history", ["role", "content"], &around.history));
    document.insert("event", Item::ArrayOfTables(events));
    document.extend(tables("avoid", ["answer", "reason"], &around.avoid));
    let memory: Table = recorder
        .memory
        .unwrap_or_default()
        .entries()
        .map(|(key, text)| (environment.hide(&key), environment.data(&text)))
        .collect();
    if !memory.is_empty() {
        document.insert("memory", Item::Table(memory));
    }
    let decided = attempts.iter().flat_map(|attempt| &attempt.decided);
    let answers: ArrayOfTables = decided
        .map(|decided| people::table(decided, &environment))
        .collect();
    if !answers.is_empty() {
        document.insert("answer", Item::ArrayOfTables(answers));
    }
    let mut calls = ArrayOfTables::new();
    lines.into_iter().for_each(|line| calls.push(line));
    if !calls.is_empty() {
        document.insert("call", Item::ArrayOfTables(calls));
    }
    let mut http = ArrayOfTables::new();
    for exchange in &exchanges {
        let mut table = environment.exchange(exchange);
        if demands_actions && lasting::has_written(&exchange.method, exchange.status.map(u64::from))
        {
            table.insert("action", value(true));
        }
        http.push(table);
    }
    if !http.is_empty() {
        document.insert("http", Item::ArrayOfTables(http));
    }
    put(
        &mut document,
        &environment.outcome(CaseOutcome::of(std::slice::from_ref(flow))),
    );
    environment.check(&document.to_string())?;
    Ok(Some(document))
}

/// The attempts in the order of a case, in which each agent handles one event at a time.
fn queued(flow: &FlowRecord) -> Vec<&AttemptRecord> {
    let positions: HashMap<Digest, usize> = flow
        .events
        .iter()
        .enumerate()
        .map(|(position, event)| (event.leaf, position))
        .collect();
    let roots = flow
        .events
        .iter()
        .enumerate()
        .filter(|(_, event)| event.envelope.cause.is_none());
    // Sorted by the number of delays and retries before the event, then by the order of arrival.
    let mut queue: BTreeSet<(u64, usize, usize)> =
        roots.map(|(position, _)| (0, position, position)).collect();
    let mut next_arrival = flow.events.len();
    let mut ordered = Vec::new();
    while let Some((rank, arrival, position)) = queue.pop_first() {
        let Some(event) = flow.events.get(position) else {
            continue;
        };
        for attempt in flow
            .attempts
            .iter()
            .filter(|attempt| attempt.start.envelope.cause == Some(event.leaf))
        {
            let rank = rank
                + attempt
                    .start
                    .envelope
                    .attempt
                    .unwrap_or(1)
                    .saturating_sub(1);
            ordered.push((rank, arrival, attempt));
            for emitted in &attempt.emitted {
                let delayed = u64::from(emitted.envelope.not_before_ns.is_some());
                queue.extend(
                    positions
                        .get(&emitted.leaf)
                        .map(|position| (rank + delayed, next_arrival, *position)),
                );
                next_arrival += 1;
            }
        }
    }
    ordered.sort_by_key(|(rank, arrival, _)| (*rank, *arrival));
    ordered.into_iter().map(|(_, _, attempt)| attempt).collect()
}

/// The HTTP requests of a flow, with their answers.
fn exchanges(
    components: &mut RecordedComponents<'_>,
    attempts: &[&AttemptRecord],
) -> anyhow::Result<Result<Vec<HttpExchange>, NotRepresentable>> {
    let mut all = Vec::new();
    for attempt in attempts {
        let loaded = components.of(attempt)?;
        let mut exchanges = ExchangeTracker::default();
        let reused = reused(attempt);
        for call in attempt
            .recorded_calls()?
            .iter()
            .filter(|call| !reused.contains(&call.number))
        {
            let Some(function) = function(&loaded, call) else {
                continue;
            };
            let Some(args) = call.arguments(&function.signature) else {
                continue;
            };
            if let Err(odd) =
                exchanges.take(call, &args, call.returned(&function.signature).as_ref())
            {
                return Ok(Err(odd));
            }
        }
        match exchanges.finish() {
            Ok(exchanges) => all.extend(exchanges),
            Err(odd) => return Ok(Err(odd)),
        }
    }
    Ok(Ok(all))
}

fn root_table(event: &Event, environment: &RecordedEnvironment) -> Table {
    let mut table = Table::new();
    table.insert("topic", value(&event.topic));
    if event.content.content_type != super::transcript::JSON {
        table.insert("content-type", value(&event.content.content_type));
    }
    let mut extensions = event.content.extensions.clone();
    extensions.remove(TURN);
    for (key, attribute) in [("user", USER), ("thread", THREAD)] {
        table.extend(extensions.remove(attribute).map(|name| (key, value(name))));
    }
    if !extensions.is_empty() {
        table.insert("extensions", value(texts(&extensions)));
    }
    table.insert(
        "data",
        Item::Value(exact(&environment.data(&event.content.data.to_text()))),
    );
    table
}

/// Numbers of the calls that the host answers in a test too: it reused the result of an earlier attempt, or refused the call,
/// for example because of a budget.
fn reused(attempt: &AttemptRecord) -> BTreeSet<u64> {
    let is_answered = |entry: &&Entry| {
        entry.envelope.status == Some(CallStatus::Reused.number())
            || entry.body.as_deref().is_some_and(CallBody::is_refusal)
    };
    let answered = attempt.calls.iter().filter(is_answered);
    answered.filter_map(|entry| entry.envelope.call).collect()
}

/// Refuses attempts that a test cannot repeat, because an operator or a crash changed them.
fn check(attempt: &AttemptRecord) -> anyhow::Result<()> {
    let envelope = &attempt.start.envelope;
    let why = match attempt.status() {
        _ if envelope.generation.unwrap_or_default() > 0 => "was requeued by hand",
        Some(EndStatus::Cancelled) => "was cancelled",
        Some(EndStatus::Interrupted) => "was interrupted when its host stopped",
        Some(EndStatus::Unknown) => "ended with a write with an unknown outcome",
        Some(_) => return Ok(()),
        None => "has not ended",
    };
    let attempt_number = envelope.attempt.unwrap_or(1);
    Err(usage(format!(
        "cannot create a case: attempt {attempt_number} of {} {why}",
        attempt.agent()
    )))
}

/// The components that a ledger contains. They have the types of the recorded calls.
pub(super) struct RecordedComponents<'a> {
    stored: &'a dyn Fn(&Digest) -> Result<Option<bytes::Bytes>, LedgerError>,
    wasm: &'a WasmEngine,
    loaded: HashMap<Digest, Arc<CompiledComponent>>,
}

impl RecordedComponents<'_> {
    pub(super) fn of(&mut self, attempt: &AttemptRecord) -> anyhow::Result<Arc<CompiledComponent>> {
        let body = attempt
            .deployment
            .as_ref()
            .and_then(|entry| entry.body.as_deref());
        let body = body
            .and_then(DeploymentBody::decode)
            .context("the record of a deployment is missing")?;
        if let Some(loaded) = self.loaded.get(&body.component) {
            return Ok(loaded.clone());
        }
        let bytes =
            (self.stored)(&body.component)?.context("a component is missing in the ledger")?;
        let loaded = CompiledComponent::new(self.wasm, &bytes)?;
        self.loaded.insert(body.component, loaded.clone());
        Ok(loaded)
    }
}

pub(super) fn function<'a>(
    loaded: &'a CompiledComponent,
    call: &RecordedCall,
) -> Option<&'a InterfaceFunction> {
    loaded
        .callable()
        .get(&call.function.interface)?
        .functions
        .get(&call.function.name)
}

/// Converts recorded calls to stubs.
struct CaseRecorder<'a> {
    components: RecordedComponents<'a>,
    requests: HttpEncoding,
    environment: &'a RecordedEnvironment,
    /// Number of stubs of each agent so far.
    numbers: HashMap<String, u64>,
    lines: Vec<Table>,
    /// `None` unless the case is lasting.
    memory: Option<RecalledMemory>,
    demands_actions: bool,
}

impl CaseRecorder<'_> {
    /// Adds the stubs of the next attempt.
    fn attempt(&mut self, attempt: &AttemptRecord) -> anyhow::Result<()> {
        let loaded = self.components.of(attempt)?;
        let reused = reused(attempt);
        // Number of the stub for each call that has one.
        let mut stubs: HashMap<u64, u64> = HashMap::new();
        // A reused result needs no stub: the host reuses it in a test, too.
        let needs_stub =
            |call: &&RecordedCall| self.requests == HttpEncoding::Calls || !is_http(call);
        for call in attempt
            .recorded_calls()?
            .iter()
            .filter(|call| !reused.contains(&call.number))
            .filter(needs_stub)
        {
            let Some(function) = function(&loaded, call) else {
                continue;
            };
            let Some(args) = call.arguments(&function.signature) else {
                continue;
            };
            let result = call.returned(&function.signature);
            if let Some(memory) = &mut self.memory {
                memory.observe(attempt, call, &args, result.as_ref());
                if !lasting::needs_stub(call, &args) {
                    continue;
                }
            }
            let renumbered = |handle: &Handle| {
                let stub = stubs.get(&handle.origin.call)?;
                Some(Handle {
                    origin: Origin {
                        call: *stub,
                        ..handle.origin
                    },
                    ..handle.clone()
                })
            };
            // A handle without a stub belongs to a real provider, which also answers this call.
            let Some(mut args) = args
                .iter()
                .map(|arg| arg.with_handles(&renumbered))
                .collect::<Option<Vec<_>>>()
            else {
                continue;
            };
            people::change(&attempt.decided, call, function, &mut args)?;
            let number = self
                .numbers
                .get(attempt.agent())
                .copied()
                .unwrap_or_default()
                + 1;
            let Some(mut line) = self.line(attempt.agent(), call, function, &args, number) else {
                continue;
            };
            if self.demands_actions
                && !line.contains_key("fails")
                && lasting::is_action(call, &args, result.as_ref())
            {
                line.insert("action", value(true));
            }
            stubs.insert(call.number, number);
            self.numbers.insert(attempt.agent().to_owned(), number);
            self.lines.push(line);
        }
        Ok(())
    }

    /// The stub for a call; `None` if the host answers this call in a test, too.
    fn line(
        &self,
        agent: &str,
        call: &RecordedCall,
        function: &InterfaceFunction,
        args: &[Value],
        number: u64,
    ) -> Option<Table> {
        let id = &call.function;
        let ambient = is_ambient(id);
        let drop = id.name.starts_with("[resource-drop]");
        // The stub of a started call has its result.
        let waits = HostPackage::of(&id.interface) == Some(HostPackage::Calls) && id.name != "send";
        if drop
            || waits
            || HostPackage::of(&id.interface) == Some(HostPackage::Native)
            || id.name == "get-environment"
            || (!ambient && is_answered_by_host(call, function))
        {
            return None;
        }
        let mut table = Table::new();
        table.insert("agent", value(agent));
        table.insert("function", value(id.to_string()));
        if !ambient {
            let args: Vec<Value> = args.iter().map(|arg| self.environment.value(arg)).collect();
            table.insert("args", value(text::print_args(&function.signature, &args)));
        }
        match (&call.outcome, &function.signature.result) {
            (RecordedOutcome::Returned(_), Some(shape)) => {
                let renumbered = |handle: &Handle| {
                    Some(Handle {
                        origin: Origin {
                            call: number,
                            ..handle.origin
                        },
                        ..handle.clone()
                    })
                };
                let result = call
                    .returned(&function.signature)?
                    .with_handles(&renumbered)?;
                table.insert(
                    "result",
                    value(text::print(shape, &self.environment.value(&result))),
                );
            }
            (RecordedOutcome::Returned(_), None) => {}
            (RecordedOutcome::Ended(why), _) if status_in(why) == EndStatus::Fault => {
                table.insert("fails", value(self.environment.hide(why)));
            }
            // The same grants deny a call in a test, too. For an unknown outcome there is no
            // result.
            (
                RecordedOutcome::Ended(_) | RecordedOutcome::Denied(_) | RecordedOutcome::Unknown,
                _,
            ) => return None,
        }
        Some(table)
    }
}

/// True for calls that the host answers in a test, too: log, config, standard streams, an empty
/// list of directories, and timers.
fn is_answered_by_host(call: &RecordedCall, function: &InterfaceFunction) -> bool {
    let id = &call.function;
    let package = id.interface.split('/').next().unwrap_or_default();
    let mut handles = Vec::new();
    let values = call
        .arguments(&function.signature)
        .into_iter()
        .flatten()
        .chain(call.returned(&function.signature));
    values.for_each(|value| value.handles(&mut |handle| handles.push(handle.provider.clone())));
    let base = handles.iter().any(|provider| provider == BASE);
    let timer = package == "wasi:clocks";
    let plain = handles.is_empty()
        && ["manes:agent", "wasi:cli", "wasi:io", "wasi:sockets"].contains(&package);
    let no_folders =
        handles.is_empty() && package == "wasi:filesystem" && id.name == "get-directories";
    base || timer || plain || no_folders
}
