//! The instance of one snippet. It is a pure function of the [`Snippet`] and of the answers to its requests.

use crate::abort::AbortReason;
use crate::call_path::CallPath;
use crate::content::partial::whole_or_error;
use crate::content::printed::Printed;
use crate::content::snippet::{Request, SERVER, Snippet};
use crate::content::tool_result;
use crate::provider::{BoxFuture, GuestContext, ProviderFailure};
use crate::providers::{ComponentCapability, TOOLBOX, sealed};
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use manes_system::{Clock, SeededEntropy, System};
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

pub(super) const TOO_LONG: &str =
    "the code was stopped: it has computed for too long, perhaps in an endless loop";

/// Where a snippet has stopped.
pub(super) enum Step {
    Request(Request),
    /// Its result.
    End(String),
}

type Outcome = Result<Option<Value>, ProviderFailure>;

pub(super) struct SnippetRun {
    pub(super) snippet: Snippet,
    /// The time in which it has computed.
    pub(super) spent: Duration,
    pub(super) printed: Printed,
    /// The mutex only makes the future `Sync`.
    running: Mutex<BoxFuture<'static, Outcome>>,
    requests: mpsc::UnboundedReceiver<(Request, oneshot::Sender<Value>)>,
    /// The request at which it has paused, and the number of those before it.
    open: Option<(Request, oneshot::Sender<Value>)>,
    answered: usize,
}

impl fmt::Debug for SnippetRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SnippetRun")
            .field("answered", &self.answered)
            .finish_non_exhaustive()
    }
}

impl SnippetRun {
    pub(super) fn new(
        snippet: Snippet,
        interpreter: &ComponentCapability,
        agent: &GuestContext,
    ) -> Self {
        let (sender, requests) = mpsc::unbounded_channel();
        let printed = Printed::default();
        let call_path = call_path(interpreter, agent, snippet.seed, snippet.time_ns)
            .of_interpreter(sender, printed.clone());
        let args = [
            snippet.language.clone(),
            snippet.arguments.clone(),
            String::new(),
        ]
        .map(Value::String);
        let running = sealed::call(
            interpreter.component.clone(),
            call_path,
            FunctionId::new(TOOLBOX, "call-tool"),
            args.into(),
        );
        Self {
            snippet,
            spent: Duration::ZERO,
            printed,
            running: Mutex::new(running),
            requests,
            open: None,
            answered: 0,
        }
    }

    /// Gives the snippet the answers that it has not got yet. An error is a text for the model.
    pub(super) async fn follow(&mut self, steps: &[Arc<(Request, Value)>]) -> Result<Step, String> {
        const DEPARTED: &str = "the code was stopped: it had to wait, and a new interpreter does not make the same calls";
        loop {
            let (request, reply) = match self.open.take() {
                Some(open) => open,
                None => tokio::select! {
                    biased;
                    outcome = self.running.get_mut() => {
                        let text = result(outcome)?;
                        return if self.answered == steps.len() { Ok(Step::End(text)) } else { Err(DEPARTED.to_owned()) };
                    }
                    Some(next) = self.requests.recv() => next,
                },
            };
            match steps.get(self.answered).map(|step| &**step) {
                Some((made, answer)) if *made == request => {
                    drop(reply.send(whole_or_error(answer)))
                }
                Some(_) => return Err(DEPARTED.to_owned()),
                None => {
                    self.open = Some((request.clone(), reply));
                    return Ok(Step::Request(request));
                }
            }
            self.answered += 1;
        }
    }
}

fn result(outcome: Outcome) -> Result<String, String> {
    let why = match outcome {
        Ok(mut result) => {
            let text = result
                .as_mut()
                .and_then(tool_result::text_mut)
                .map(std::mem::take)
                .unwrap_or_default();
            return if let Some(Value::Result(Ok(_))) = result {
                Ok(text)
            } else {
                Err(text)
            };
        }
        Err(ProviderFailure::Trap(why)) if why == wasmtime::Trap::OutOfFuel.to_string() => {
            return Err(TOO_LONG.to_owned());
        }
        Err(ProviderFailure::Trap(why) | ProviderFailure::Unknown(why)) => why,
        Err(ProviderFailure::Ended(AbortReason::Diverged(_))) => {
            "it has no files, network or timers; use a tool".to_owned()
        }
        Err(ProviderFailure::Ended(reason)) => reason.to_string(),
    };
    Err(format!("the code was stopped: {why}"))
}

/// The tools of an interpreter.
pub(super) async fn list(
    interpreter: &ComponentCapability,
    agent: &GuestContext,
) -> Result<Vec<Value>, ProviderFailure> {
    let function = FunctionId::new(TOOLBOX, "list-tools");
    match sealed::call(
        interpreter.component.clone(),
        call_path(interpreter, agent, 0, 0),
        function,
        Vec::new(),
    )
    .await?
    {
        Some(Value::List(tools)) => Ok(tools),
        _ => Ok(Vec::new()),
    }
}

fn call_path(
    interpreter: &ComponentCapability,
    agent: &GuestContext,
    seed: u64,
    time_ns: u64,
) -> CallPath {
    let host = agent.journal.system();
    let system = System {
        clock: Arc::new(SnippetClock {
            start_ns: time_ns,
            readings: AtomicU64::new(0),
            is_simulated: host.clock.is_simulated(),
        }),
        entropy: Arc::new(SeededEntropy::new(seed)),
        network: host.network.clone(),
    };
    sealed::call_path(
        SERVER,
        format!("[{SERVER}]"),
        system,
        agent.host.clone(),
        interpreter.limits.clone(),
    )
}

/// A clock that only its readings advance. It is the same in every run, and a loop that waits for it ends.
#[derive(Debug)]
struct SnippetClock {
    start_ns: u64,
    readings: AtomicU64,
    is_simulated: bool,
}

impl Clock for SnippetClock {
    fn now_ns(&self) -> u64 {
        self.start_ns.saturating_add(self.monotonic_ns())
    }

    fn monotonic_ns(&self) -> u64 {
        self.readings.fetch_add(1, Ordering::Relaxed) * 100_000
    }

    fn is_simulated(&self) -> bool {
        self.is_simulated
    }
}
