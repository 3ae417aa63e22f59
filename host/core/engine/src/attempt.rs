//! One attempt: runs an agent on an event, and returns the emitted events or the reason of a
//! failure. Nothing else remains of the instance.
//!
//! The same function runs live and in a replay. Only the journal differs. The function never
//! returns an error: every failure is an end with a status, and the status says who is to blame.

use crate::abort::{AbortReason, copy_limit_exceeded, trap_text};
use crate::call_path::CallPath;
use crate::content::event::bindings::Agent;
use crate::content::event::{Draft, Event, EventContent, EventData, Payload, WitFailure};
use crate::content::http::response_topic;
use crate::content::{messaging, native};
use crate::deploy::Deployment;
use crate::journal::Journal;
use crate::journal::background::BackgroundRunner;
use crate::journal::scope::CallScope;
use crate::limits::{EVENT_BYTES_MAX, LimitKey, START_MS_MIN, STDERR_TAIL_BYTES};
use crate::provider::{BoxFuture, GuestContext, ProviderSet};
use crate::recorded::bodies::EndBody;
use crate::recorded::prior_calls::PriorCalls;
use crate::sandbox::component::Backtrace;
use crate::sandbox::preparation;
use crate::sandbox::start::{Inputs, Start};
use crate::sandbox::store_data::{StoreData, limit_fuel_after_record};
use crate::sandbox::{broker, guest};
use crate::scheduling::quota::{QuotaShare, Quotas};
use manes_format::record::EndStatus;
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::cursor::{Divergence, LastCall};
use manes_policy::diff::Difference;
use manes_policy::function::FunctionId;
use manes_policy::grants::{Decision, Evidence, denial_message};
use manes_policy::stack::{Frame, with_place};
use serde_json::Value as Json;
use std::any::Any;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use wasmtime::Store;
use wasmtime::component::Instance;

/// The step in which an error happened, in messages.
const INSTANTIATION: &str = "instantiation";

/// An event that an attempt emits. It is checked, but not visible yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Emitted {
    pub topic: String,
    pub content: EventContent,
    /// The minimum time between its record and its delivery, in milliseconds.
    pub delay_ms: u64,
}

impl From<Draft> for Emitted {
    fn from(draft: Draft) -> Self {
        let data = match draft.data {
            Payload::Text(text) => EventData::Text(text),
            Payload::Binary(bytes) => EventData::Bytes(bytes),
        };
        let extensions = draft.extensions.into_iter().collect();
        let content = EventContent {
            content_type: draft.content_type,
            data,
            extensions,
        };
        Self {
            topic: draft.topic,
            content,
            delay_ms: u64::from(draft.delay_ms),
        }
    }
}

/// The result of an attempt.
#[derive(Debug, Clone)]
pub struct AttemptResult {
    pub status: EndStatus,
    /// The reason in words. Empty if the attempt succeeded.
    pub message: String,
    /// The emitted events, which become visible with the end.
    pub emitted: Vec<Emitted>,
    /// The fuel that the handler used.
    pub fuel: u64,
    /// The end of the guest's standard error.
    pub stderr: String,
    /// The number of log bytes over the limit. Only the records of the calls have this text.
    pub log_cut: u64,
    /// The reason that stopped the guest, if it was stopped.
    pub ended: Option<AbortReason>,
    /// The functions of the guest that were running when it was stopped, the innermost first.
    pub backtrace: Vec<String>,
    /// The same in terms of its sources, as far as the component tells.
    pub stack: Vec<Frame>,
    /// In a replay that asks for it, the stack of the script that the guest interprets.
    pub script_stack: Option<Vec<Frame>>,
    /// In a replay, the call at which it was stopped or has left the record.
    pub last_call: Option<Box<LastCall>>,
    /// The delay before the next attempt in milliseconds, if the guest asked for a retry.
    pub after_ms: Option<u64>,
    /// The memory of its events, which is a part of the quota that all agents share.
    pub memory: Option<Arc<QuotaShare>>,
    /// True if another attempt has changed the memory first. The event is then handled again.
    pub is_outdated: bool,
    /// In a replay that has also run a native program: its first difference, or why it could not run.
    pub program: Option<Box<Result<Option<Difference>, AbortReason>>>,
}

impl AttemptResult {
    /// The result if the flow or the task of this event was cancelled during the attempt.
    #[must_use]
    pub fn cancelled(event: &Event) -> Self {
        Self::end(EndStatus::Cancelled, cancelled(event.task.is_some()))
    }

    /// The result if a resumed attempt does not follow its records.
    #[must_use]
    pub fn interrupted(why: &str) -> Self {
        let message = format!("cannot continue the attempt from its records: {why}");
        Self::end(EndStatus::Interrupted, message)
    }

    /// The result if another attempt has changed the memory first.
    #[must_use]
    pub fn outdated(why: &str) -> Self {
        Self {
            is_outdated: true,
            ..Self::end(EndStatus::Interrupted, why)
        }
    }

    /// The result if the host cannot complete the attempt.
    #[must_use]
    pub fn failed(why: &str) -> Self {
        Self::end(EndStatus::Fault, why)
    }

    /// The result if the host's own code panicked.
    #[must_use]
    pub fn panicked(panic: &(dyn Any + Send)) -> Self {
        let text = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied());
        let text = text.unwrap_or("without a message");
        Self::end(
            EndStatus::Fault,
            format!("the host panicked: {text}; this is a defect of Manes, please report it"),
        )
    }

    /// The result if the events do not fit into one append. One append has to make all of them
    /// visible.
    #[must_use]
    pub fn oversized() -> Self {
        Self::end(
            EndStatus::Limit,
            "the emitted events do not fit into one append; emit them in several steps",
        )
    }

    /// Returns this result, unless a budget or the limit of the flow does not allow its events. In that case the
    /// attempt ends with an error and emits no event.
    #[must_use]
    pub fn within_budgets(self, journal: &Journal) -> Self {
        if self.emitted.is_empty() {
            return self;
        }
        let events = self.emitted.len() as u64;
        let now = journal.system().clock.now_ns();
        match journal.subject().reserve_events(events, now) {
            Ok(()) => self,
            Err(ended) => Self {
                fuel: self.fuel,
                stderr: self.stderr,
                ..Self::stopped(ended)
            },
        }
    }

    fn end(status: EndStatus, message: impl Into<String>) -> Self {
        Self {
            status,
            message: clipped(&message.into()),
            emitted: Vec::new(),
            fuel: 0,
            stderr: String::new(),
            log_cut: 0,
            ended: None,
            backtrace: Vec::new(),
            stack: Vec::new(),
            script_stack: None,
            last_call: None,
            after_ms: None,
            memory: None,
            is_outdated: false,
            program: None,
        }
    }

    /// The result if the host has stopped the attempt for this reason.
    #[must_use]
    pub fn stopped(ended: AbortReason) -> Self {
        Self {
            ended: Some(ended.clone()),
            ..Self::end(ended.status(), ended.to_string())
        }
    }

    /// The body of the end's record.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        EndBody {
            message: self.message.clone(),
            stderr: self.stderr.clone(),
            log_cut: self.log_cut,
            stack: self.stack.clone(),
        }
        .encode()
    }
}

/// Says why an attempt was cancelled.
#[must_use]
pub const fn cancelled(is_in_task: bool) -> &'static str {
    match is_in_task {
        true => "its task was cancelled",
        false => "its flow was cancelled",
    }
}

/// Runs one attempt. With a live journal the calls reach their providers. With a replaying journal
/// they do not. `prior` has the calls that led to the effects of an earlier attempt.
pub async fn run(
    deployment: &Deployment,
    event: &Event,
    attempt: u32,
    journal: &Journal,
    prior: PriorCalls,
) -> AttemptResult {
    let mut calls = BackgroundRunner::new(&journal.subject().background);
    let mut handling = boxed_handle(deployment, event, attempt, journal, prior);
    let run = calls.beside(handling.as_mut()).await;
    drop(handling);
    if let Some(AbortReason::Dropped) = run.ended {
        journal.subject().shared.slot.drop_instances();
        calls.finish().await;
    }
    AttemptResult {
        log_cut: journal.log_cut(),
        ..run
    }
}

/// The box keeps the code of an attempt in this crate. Otherwise each crate that awaits one would compile it again.
fn boxed_handle<'a>(
    deployment: &'a Deployment,
    event: &'a Event,
    attempt: u32,
    journal: &'a Journal,
    prior: PriorCalls,
) -> BoxFuture<'a, AttemptResult> {
    Box::pin(handle(deployment, event, attempt, journal, prior))
}

async fn handle(
    deployment: &Deployment,
    event: &Event,
    attempt: u32,
    journal: &Journal,
    prior: PriorCalls,
) -> AttemptResult {
    let quotas = &deployment.providers.quotas;
    let mut call_path = call_path(deployment, attempt, journal).following(prior);
    let mut computing = deployment.compute_time();
    let mut start = None;
    if deployment.component.split_program().is_some() {
        let deadline = Deadline::new(deployment.limits.deadline_ms.max(START_MS_MIN), journal);
        let finding = Box::pin(start_of(deployment, &mut call_path));
        start = match deadline.run_until(computing.run(finding)).await {
            Some(Ok(start)) => start,
            Some(Err(error)) => {
                return AttemptResult {
                    last_call: call_path.take_last_call(),
                    ..classify(&error, INSTANTIATION, deployment)
                };
            }
            None => return deadline.passed(),
        };
    }
    let deadline = Deadline::new(deployment.limits.deadline_ms, journal);
    // These large futures are pinned where they are created, so that they are never copied.
    let instantiate = pin!(guest::instantiate(
        &deployment.component,
        call_path,
        &deployment.limits,
        start.as_ref()
    ));
    let made = deadline.run_until(computing.run(instantiate)).await;
    let (mut store, instance) = match made {
        Some(Ok(made)) => made,
        Some(Err(error)) => return classify(&error, INSTANTIATION, deployment),
        None => return deadline.passed(),
    };
    if let Err(error) = limit_fuel_after_record(&mut store) {
        return classify(&error, INSTANTIATION, deployment);
    }
    let returned = {
        let handle = pin!(call_handler(deployment, &mut store, &instance, event));
        deadline.run_until(computing.run(handle)).await
    };
    let closed = match &returned {
        Some(Err(error)) if leaves_calls(error) => Some(Ok(())),
        Some(returned) => {
            let closing = Box::pin(store.data_mut().call_path.close(returned.is_ok()));
            deadline.run_until(closing).await
        }
        None => None,
    };
    let mut run =
        match closed.and_then(|closed| Some(closed.map_err(wasmtime::Error::new).and(returned?))) {
            Some(Ok(Ok(_))) if let Err(departed) = store.data().call_path.check_end() => {
                AttemptResult::stopped(departed)
            }
            Some(Ok(Ok(drafts))) => {
                let evidence = store.data().call_path.evidence();
                emit(deployment, drafts, journal, quotas, &evidence)
            }
            Some(Ok(Err(WitFailure::Reject(reason)))) => AttemptResult::end(
                EndStatus::Rejected,
                native::with_name(&reason, &deployment.name),
            ),
            Some(Ok(Err(WitFailure::Retry(retry)))) => {
                let after_ms = u64::from(retry.after_ms);
                AttemptResult {
                    after_ms: Some(after_ms),
                    ..AttemptResult::end(EndStatus::Retry, retry.reason)
                }
            }
            Some(Err(error)) => Box::pin(failure(&error, deployment, journal)).await,
            None => deadline.passed(),
        };
    run.fuel = used(&store, deployment.limits.fuel);
    run.stderr = store.data().call_path.stderr_tail();
    run.script_stack = store.data().call_path.script_stack();
    run.last_call = store.data_mut().call_path.take_last_call();
    if journal.is_replaying()
        && let Some(program) = &mut store.data_mut().call_path.program
    {
        run.program = Some(Box::new(program.replay().await));
    }
    run
}

/// The image from which the instance of a program starts.
async fn start_of(
    deployment: &Deployment,
    call_path: &mut CallPath,
) -> wasmtime::Result<Option<Start>> {
    let component = &deployment.component;
    let inputs = match deployment.preparation_fuel {
        Some(fuel) if component.can_prepare() => Some(Inputs {
            config: deployment.config.clone(),
            variables: preparation::variables(component, call_path).await?,
            has_folders: !deployment.grants.directories.is_empty(),
            fuel,
            memory_mib: deployment.limits.memory_mib,
        }),
        _ => None,
    };
    let clock = call_path.journal().system().clock.clone();
    preparation::start(component, &deployment.name, inputs.as_ref(), &*clock).await
}

/// Gives the event to the guest. The messages that it publishes come before its other events.
async fn call_handler(
    deployment: &Deployment,
    store: &mut Store<StoreData>,
    instance: &Instance,
    event: &Event,
) -> wasmtime::Result<Result<Vec<Draft>, WitFailure>> {
    if !deployment.config.contains_key(messaging::SETTING) {
        return call_export(deployment, store, instance, event).await;
    }
    store.data_mut().broker = Some(Box::default());
    let handler = deployment.component.export(messaging::HANDLER);
    let returned = match handler.filter(|_| deployment.server().is_none()) {
        Some(handler) => {
            let delivery = broker::deliver(store, instance, &handler.name, &deployment.name, event);
            Box::pin(delivery).await?
        }
        None => Box::pin(call_export(deployment, store, instance, event)).await?,
    };
    let published = store.data_mut().broker.take().unwrap_or_default().published;
    Ok(returned.map(|drafts| published.into_iter().chain(drafts).collect()))
}

/// Calls the handler of an agent or of a server.
async fn call_export(
    deployment: &Deployment,
    store: &mut Store<StoreData>,
    instance: &Instance,
    event: &Event,
) -> wasmtime::Result<Result<Vec<Draft>, WitFailure>> {
    let agent = match (deployment.server(), &deployment.component.agent) {
        (Some(server), _) => {
            let may_stream = may_stream(deployment, event, &store.data().call_path);
            return Box::pin(server.handle(store, instance, event, may_stream)).await;
        }
        (None, Some(agent)) => agent.load(&mut *store, instance),
        (None, None) => Agent::new(&mut *store, instance),
    };
    let agent = agent.map_err(|error| AbortReason::Guest(format!("{error:#}")))?;
    agent
        .manes_agent_handler()
        .call_handle(store, &event.to_wit())
        .await
}

/// True if the section asks for streaming, and no rule has to see the whole response first.
fn may_stream(deployment: &Deployment, event: &Event, path: &CallPath) -> bool {
    deployment.streams() && {
        let topic = response_topic(&event.topic);
        let facts = CallFacts::event(&topic, b"null");
        let effect = Effect::Write;
        topic
            .parse()
            .is_ok_and(|topic| !deployment.grants.need_data_of(&topic))
            && matches!(
                deployment
                    .grants
                    .decide(&Classification { effect, facts }, &path.evidence()),
                Decision::Allow { .. }
            )
    }
}

/// True if the started calls have no part in this end of the guest: the attempt goes on without it, or a replay has
/// found another call than the recorded one.
fn leaves_calls(error: &wasmtime::Error) -> bool {
    match error.downcast_ref() {
        Some(AbortReason::Dropped | AbortReason::Parked | AbortReason::Stopped) => true,
        Some(AbortReason::Diverged(divergence)) => {
            !matches!(**divergence, Divergence::Extra { .. })
        }
        _ => false,
    }
}

/// Shortens a message. It may have text of the guest, which could otherwise record any amount of
/// data in this way.
fn clipped(message: &str) -> String {
    message
        .get(..message.floor_char_boundary(STDERR_TAIL_BYTES))
        .unwrap_or_default()
        .to_owned()
}

/// The deadline of one attempt on the wall clock. It begins before the instance is created.
struct Deadline<'a> {
    at: Option<tokio::time::Instant>,
    ms: u64,
    journal: &'a Journal,
}

impl<'a> Deadline<'a> {
    fn new(ms: u64, journal: &'a Journal) -> Self {
        // A replay does not wait for anything outside, and a deadline would make it depend on the
        // machine.
        let live = !journal.is_replaying();
        let at = live
            .then(|| tokio::time::Instant::now().checked_add(Duration::from_millis(ms)))
            .flatten();
        Self { at, ms, journal }
    }

    /// Returns the output of `work`, or `None` if the deadline passed. Time in which the ledger is
    /// stuck does not count.
    async fn run_until<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let Some(at) = self.at else {
            return Some(work.await);
        };
        let mut work = pin!(work);
        let mut timer = pin!(tokio::time::sleep_until(at));
        poll_fn(|context| {
            if let Poll::Ready(done) = work.as_mut().poll(context) {
                return Poll::Ready(Some(done));
            }
            // The clock decides after each step, because busy threads look at their timers late.
            loop {
                let now = tokio::time::Instant::now();
                if now >= at {
                    match at.checked_add(self.journal.stuck()) {
                        Some(until) if now < until => timer.as_mut().reset(until),
                        _ => return Poll::Ready(None),
                    }
                }
                ready!(timer.as_mut().poll(context));
            }
        })
        .await
    }

    fn passed(&self) -> AttemptResult {
        let advice =
            LimitKey::DeadlineMs.advice(&self.journal.subject().section, self.ms, self.ms + 1);
        AttemptResult::end(
            EndStatus::Deadline,
            format!("the attempt took longer than {} ms; {advice}", self.ms),
        )
    }
}

fn used(store: &Store<StoreData>, fuel: u64) -> u64 {
    store.data().earlier_fuel + fuel.saturating_sub(store.get_fuel().unwrap_or_default())
}

fn call_path(deployment: &Deployment, attempt: u32, journal: &Journal) -> CallPath {
    let guest = GuestContext::new(
        deployment.environment(attempt),
        deployment.grants.clone(),
        journal.clone(),
        deployment.providers.clone(),
    )
    .with_folders(deployment.folders.clone());
    let component = &deployment.component;
    let program = deployment.native.as_ref().zip(component.native());
    let program = program.map(|(host, built)| {
        host.turn(
            (component.digest, built.clone()),
            &deployment.limits,
            &guest,
        )
    });
    let providers = ProviderSet::new(guest, deployment.capabilities.clone());
    CallPath::new(CallScope::Agent, providers, deployment.limits.clone())
        .with_active_grants(deployment.active_grants.clone())
        .renewing(deployment.renewed)
        .driving(program)
}

/// The result of a handler that has not returned, with the place at which it was.
async fn failure(
    error: &wasmtime::Error,
    deployment: &Deployment,
    journal: &Journal,
) -> AttemptResult {
    let mut run = classify(error, "handle", deployment);
    if run.status == EndStatus::Interrupted && !journal.is_replaying() {
        return run;
    }
    let backtrace = Backtrace::of(error);
    run.backtrace = backtrace.names();
    run.stack = backtrace.frames(&deployment.component).await;
    match (&run.ended, run.status) {
        // Other messages name their call, and a replay compares some of them.
        (None, EndStatus::Trapped) => run.message = with_place(run.message, &run.stack),
        (None | Some(AbortReason::Stopped), _) => {}
        // Without lines, these would mostly be the functions of an interpreter.
        _ if run.stack.iter().all(|frame| frame.line.is_none()) => run.stack.clear(),
        _ => {}
    }
    run
}

/// Decides who is to blame for an error.
fn classify(error: &wasmtime::Error, during: &str, deployment: &Deployment) -> AttemptResult {
    if let Some(ended) = error.downcast_ref::<AbortReason>() {
        return AttemptResult::stopped(ended.clone());
    }
    if let Some(ended) = copy_limit_exceeded(error) {
        return AttemptResult::stopped(ended);
    }
    match error.downcast_ref::<wasmtime::Trap>() {
        Some(wasmtime::Trap::OutOfFuel) if during == INSTANTIATION => {
            AttemptResult::end(EndStatus::OutOfFuel, guest::INSTANTIATION_OUT_OF_FUEL)
        }
        Some(wasmtime::Trap::OutOfFuel) => {
            let section = deployment.section();
            let fuel = deployment.limits.fuel;
            let advice = LimitKey::Fuel.advice(&section, fuel, fuel.saturating_add(1));
            AttemptResult::end(
                EndStatus::OutOfFuel,
                format!("the fuel was used up, perhaps by an endless loop; if not, {advice}"),
            )
        }
        Some(trap @ wasmtime::Trap::StackOverflow) if deployment.component.program.is_some() => {
            let line = native::section(&deployment.name);
            AttemptResult::end(
                EndStatus::Trapped,
                format!(
                    "{during}: {trap}; if the program needs this depth, run it natively by adding this line to the manifest: {line}"
                ),
            )
        }
        // The guest did not trap. The host had no room for the instance.
        None if during == INSTANTIATION => {
            AttemptResult::end(EndStatus::Fault, format!("{during}: {error:#}"))
        }
        _ => AttemptResult::end(
            EndStatus::Trapped,
            format!("{during}: {}", trap_text(error)),
        ),
    }
}

/// Checks the events that a handler wants to emit. If one of them may not be emitted, the attempt
/// emits none.
fn emit(
    deployment: &Deployment,
    drafts: Vec<Draft>,
    journal: &Journal,
    quotas: &Quotas,
    evidence: &Evidence,
) -> AttemptResult {
    let max = deployment.limits.drafts_max;
    if drafts.len() as u64 > max {
        let what = format!("the number of emitted events ({max})");
        let advice = LimitKey::DraftsMax.advice(&deployment.section(), max, drafts.len() as u64);
        return AttemptResult::stopped(AbortReason::Limit { what, advice });
    }
    let emitted: Vec<Emitted> = drafts.into_iter().map(Emitted::from).collect();
    let memory = match journal.is_replaying() {
        true => Ok(None),
        false => quotas.take_copies(
            &deployment.name,
            emitted.iter().map(|event| event.content.bytes()).sum(),
        ),
    };
    let memory = match memory {
        Ok(memory) => memory,
        Err(ended) => return AttemptResult::stopped(ended),
    };
    for Emitted { topic, content, .. } in &emitted {
        // `call_kib` has already limited the response of a server.
        if content.data.len() > EVENT_BYTES_MAX && deployment.server().is_none() {
            let message = format!(
                "an event on {topic} is too large: it has {} bytes, and the maximum is {EVENT_BYTES_MAX}, \
                 which no manifest changes; emit several smaller events, or write the data to a file \
                 and emit its name",
                content.data.len(),
            );
            return AttemptResult::end(EndStatus::Limit, message);
        }
        if let Err(why) = content.check_recipient() {
            let message = format!("an event on {topic}: {why}");
            return AttemptResult::end(EndStatus::Rejected, message);
        }
        let event = classify_event(topic, content, deployment, journal);
        let decision = deployment.grants.decide(&event, evidence);
        journal.observe(None, &publish(), &event, &decision);
        if let Decision::Deny { .. } = decision {
            return AttemptResult::stopped(AbortReason::Denied(denial_message(
                &publish(),
                &decision,
            )));
        }
        if let Err(ended) = journal.count_event((content.bytes() + topic.len()) as u64) {
            return AttemptResult::stopped(ended);
        }
    }
    AttemptResult {
        emitted,
        memory: memory.map(Arc::new),
        ..AttemptResult::end(EndStatus::Done, "")
    }
}

/// Describes an event for the policy. Its data is read only if a decision can depend on it.
fn classify_event(
    topic: &str,
    content: &EventContent,
    deployment: &Deployment,
    journal: &Journal,
) -> Classification {
    let mut facts = CallFacts::Event {
        topic: topic.to_owned(),
        data: Json::Null,
        is_scheduled: false,
    };
    if journal.is_observed() || deployment.grants.need_arguments(&facts) {
        facts = CallFacts::event(topic, content.data.as_bytes());
    }
    Classification {
        effect: Effect::Write,
        facts,
    }
}

fn publish() -> FunctionId {
    FunctionId::new("manes:agent/handler@0.1.0", "publish")
}
