//! The server `code`, which runs [snippets](crate::content::snippet). Each language has an interpreter: a toolbox with one tool.

mod run;

use super::{ComponentCapability, toolbox};
use crate::content::snippet::{Pause, Request, SERVER, SETTING, Snippet, Transcript};
use crate::content::{partial, tool_result};
use crate::interface::WitError;
use crate::limits::FUEL_PER_SECOND;
use crate::provider::{
    BoxFuture, BuiltinCapability, GuestContext, Provider, ProviderAnswer, ProviderCall,
    ProviderFailure,
};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use run::{SnippetRun, Step};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout};

/// The most requests of one snippet, their size with their answers, and the size of one. They are far below the usual limits of
/// an attempt, so that one runaway snippet does not end its agent.
const REQUESTS_MAX: usize = 1_000;
const TRANSCRIPT_BYTES_MAX: usize = 16 << 20;
const REQUEST_BYTES_MAX: usize = 512 << 10;
/// The time of a snippet, as a multiple of the time of its fuel. Fuel does not count the work of the host, or a busy machine.
const SLOWNESS_MAX: u64 = 4;
/// The number of snippets in one attempt that may use all their time, which does not count for its deadline.
const SLOW_SNIPPETS_MAX: u32 = 5;

#[derive(Debug)]
struct Interpreter {
    toolbox: Arc<ComponentCapability>,
    tools: OnceCell<Vec<Value>>,
}

/// The server for these interpreters, by language.
pub(super) fn server(
    interpreters: BTreeMap<String, Arc<ComponentCapability>>,
) -> Result<BuiltinCapability, WitError> {
    let interpreter = |(language, toolbox)| {
        (
            language,
            Interpreter {
                toolbox,
                tools: OnceCell::new(),
            },
        )
    };
    let interpreters: Arc<BTreeMap<_, _>> =
        Arc::new(interpreters.into_iter().map(interpreter).collect());
    let create = move |guest: &GuestContext, _| CodeInstance {
        interpreters: interpreters.clone(),
        guest: guest.clone(),
        paused: None,
        spent: None,
    };
    // The version leaves out the interpreters. So an approval outlives an upgrade, as long as the snippet makes the same requests.
    Ok(BuiltinCapability::new(SERVER, toolbox()?.into(), create)
        .with_effects(EffectClaims::new([("toolbox.*", Effect::Read)])))
}

#[derive(Debug)]
struct CodeInstance {
    interpreters: Arc<BTreeMap<String, Interpreter>>,
    guest: GuestContext,
    /// The snippet that has paused last.
    paused: Option<SnippetRun>,
    /// The time in which snippets have computed. `None` before the first one.
    spent: Option<Duration>,
}

impl Provider for CodeInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(async move {
            let transcript = match call.args.as_slice() {
                [] => return self.list().await.map(Some),
                [Value::String(language), Value::String(arguments), _]
                    if self.interpreters.contains_key(language) =>
                {
                    Some(self.begin(language, arguments))
                }
                _ => self.guest.snippet.lock().clone(),
            };
            let Some(transcript) = transcript else {
                return Ok(Some(tool_result::error(
                    "invalid",
                    "no snippet waits for an answer".to_owned(),
                )));
            };
            let journal = self.guest.journal.clone();
            let result = journal.without_deadline(self.advance(&transcript)).await;
            Ok(Some(result.unwrap_or_else(|why| failed(why, &transcript))))
        })
    }
}

impl CodeInstance {
    async fn list(&self) -> Result<Value, ProviderFailure> {
        let mut all = Vec::new();
        if let Some(languages) = self.guest.environment.config.get(SETTING) {
            for Interpreter { toolbox, tools } in languages
                .split(' ')
                .filter_map(|language| self.interpreters.get(language))
            {
                all.extend_from_slice(
                    tools
                        .get_or_try_init(|| run::list(toolbox, &self.guest))
                        .await?,
                );
            }
        }
        Ok(Value::List(all))
    }

    fn begin(&self, language: &str, arguments: &str) -> Transcript {
        let system = self.guest.journal.system();
        let mut seed = [0; 8];
        system.entropy.fill(&mut seed);
        let snippet = Snippet {
            language: language.to_owned(),
            arguments: arguments.to_owned(),
            seed: u64::from_le_bytes(seed),
            time_ns: system.clock.now_ns(),
        };
        Transcript {
            snippet,
            steps: Vec::new(),
        }
    }

    /// Runs a snippet up to the first request that its transcript does not answer, or to its end.
    async fn advance(&mut self, transcript: &Transcript) -> Result<Value, String> {
        let Transcript { snippet, steps } = transcript;
        let paused = self.paused.take().filter(|run| run.snippet == *snippet);
        // Further calls would be refused too, and in the end count as a loop of the agent.
        let (answered, refusal) = match steps
            .split_last()
            .map(|(last, earlier)| (earlier, tool_result::as_error(&last.1)))
        {
            Some((earlier, Some(("budget", why)))) => (earlier, Some(why)),
            _ => (steps.as_slice(), None),
        };
        let interpreter = &self
            .interpreters
            .get(&snippet.language)
            .ok_or("the interpreter was removed")?
            .toolbox;
        let spent = self.spent.get_or_insert_with(|| {
            self.guest
                .journal
                .subject()
                .shared
                .slot
                .add_instances(interpreter.component.pool_share);
            Duration::ZERO
        });
        let time_max = Duration::from_secs(
            interpreter.limits.fuel.div_ceil(FUEL_PER_SECOND).max(5) * SLOWNESS_MAX,
        );
        let mut run =
            paused.unwrap_or_else(|| SnippetRun::new(snippet.clone(), interpreter, &self.guest));
        if *spent >= time_max * SLOW_SNIPPETS_MAX {
            return Err(run.printed.followed_by(
                "earlier code has used up the time for this event; go on without code",
            ));
        }
        let since = Instant::now();
        let step = timeout(time_max.saturating_sub(run.spent), run.follow(answered)).await;
        run.spent += since.elapsed();
        *spent += since.elapsed();
        let after_output = |last: String| run.printed.followed_by(&last);
        let step = match refusal {
            Some(why) => Err(format!("the code was stopped: {why}")),
            None => step.unwrap_or_else(|_| Err(run::TOO_LONG.to_owned())),
        };
        let request = match step.map_err(after_output)? {
            Step::End(text) => return Ok(tool_result::output(after_output(text), None)),
            Step::Request(request) => request,
        };
        check(&request, transcript).map_err(after_output)?;
        self.paused = Some(run);
        let pause = Pause {
            snippet: snippet.seed,
            request,
            start: steps.is_empty().then(|| snippet.clone()),
        };
        Ok(tool_result::output(
            String::new(),
            Some(json!(pause).to_string()),
        ))
    }
}

fn check(request: &Request, Transcript { steps, .. }: &Transcript) -> Result<(), String> {
    let bytes = |request: &Request| match request {
        Request::Available => 0,
        Request::Call { name, arguments } => name.len() + arguments.len(),
    };
    let why = match request {
        Request::Call { name, .. } if name.split('/').next() == Some(SERVER) => {
            format!("it cannot call {name}")
        }
        _ if bytes(request) > REQUEST_BYTES_MAX => format!(
            "the arguments of a tool can have {} KiB",
            REQUEST_BYTES_MAX >> 10
        ),
        _ if steps.len() > REQUESTS_MAX => format!("it can make {REQUESTS_MAX} calls of tools"),
        // The records have each request twice.
        _ if steps
            .iter()
            .map(|step| 2 * bytes(&step.0) + step.1.payload_bytes())
            .sum::<usize>()
            > TRANSCRIPT_BYTES_MAX =>
        {
            format!(
                "its calls of tools can pass {} MiB",
                TRANSCRIPT_BYTES_MAX >> 20
            )
        }
        _ => return Ok(()),
    };
    Err(format!("the code was stopped: {why}"))
}

/// The error of a snippet. A model would take it to mean that nothing has happened, so it names the calls that were made.
fn failed(mut why: String, transcript: &Transcript) -> Value {
    let mut made = BTreeMap::<&str, (usize, &str)>::new();
    for step in &transcript.steps {
        if let (Request::Call { name, arguments }, answer) = &**step
            && partial::has_succeeded(answer)
        {
            let (count, last) = made.entry(name).or_default();
            (*count, *last) = (*count + 1, arguments);
        }
    }
    for (name, (count, last)) in made {
        why += &format!(
            "\nCalls of {name} that have succeeded, and are not undone: {count}, the last with {last:.200}"
        );
    }
    tool_result::error("failed", why)
}
