//! The component of every native program. It makes the calls that the program's process asks for, so they take the same path
//! through the host as those of any other agent. `sdk-guest/native.md` describes the JSON.

mod bindings;
mod functions;

use bindings::exports::manes::agent::handler::{self, Description, Draft, Event, Failure};
use bindings::exports::manes::program::program;
use bindings::manes::agent::{context, log};
use bindings::manes::calls::calls;
use bindings::manes::native::process::{self, Answer, Message};
use functions::{Call, Started};
use serde_json::{Map, Value as Json, from_str, json};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Write as _;

const SEED_BYTES: u64 = 32;

type End = Result<Vec<Draft>, Failure>;

/// The state of one turn.
#[derive(Default)]
pub struct Driver {
    /// The JSON of the last message of each kind.
    last: BTreeMap<String, String>,
    /// The number of requests with each hash.
    seen: BTreeMap<u64, u64>,
    /// The requests by the ids of their started calls.
    open: BTreeMap<u64, (Started, Request)>,
    answers: Vec<Answer>,
}

struct Request {
    id: u64,
    /// Names the random values that follow its answer. `None` for a call that takes no time.
    stream: Option<String>,
}

impl handler::Guest for Driver {
    fn describe() -> Description {
        Description {
            name: "program".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "A native program, which runs outside of the sandbox".to_owned(),
            subscribes: Vec::new(),
            publishes: Vec::new(),
            needs: Vec::new(),
            labels: Vec::new(),
        }
    }

    fn handle(event: Event) -> End {
        begin(&event);
        let mut driver = Self::default();
        loop {
            let messages = process::exchange(&std::mem::take(&mut driver.answers));
            if messages.is_empty() {
                driver.take_news();
            }
            for message in messages {
                let invalid = |why| {
                    Failure::Reject(format!(
                        "the program has sent an invalid `{}`: {why}",
                        message.kind
                    ))
                };
                if let Some(end) = driver.take(&message).map_err(invalid)? {
                    return end;
                }
            }
        }
    }
}

impl program::Guest for Driver {
    /// The host keeps the program's files.
    fn load(_text: String) {}
}

fn begin(event: &Event) {
    let seed = wasip2::random::random::get_random_bytes(SEED_BYTES);
    let seed: String = seed.iter().map(|byte| format!("{byte:02x}")).collect();
    let env = BTreeMap::from_iter(wasip2::cli::environment::get_environment());
    let line = json!({ "event": event, "attempt": context::attempt(), "seed": seed, "time": now_ms(), "env": env });
    if process::begin(&line.to_string()).acts {
        process::act(&seed);
    }
}

fn now_ms() -> u64 {
    let now = wasip2::clocks::wall_clock::now();
    now.seconds * 1000 + u64::from(now.nanoseconds / 1_000_000)
}

impl Driver {
    fn take(&mut self, message: &Message) -> serde_json::Result<Option<End>> {
        let last = self.last.remove(&message.kind).unwrap_or_default();
        let head = last.get(..message.head as usize).unwrap_or_default();
        let tail = last.get(last.len().saturating_sub(message.tail as usize)..);
        let json = [head, &message.text, tail.unwrap_or_default()].concat();
        match message.kind.as_str() {
            "end" => return from_str(&json).map(Some),
            "cancel" => self.cancel(message.id),
            "log" => {
                let (level, text, fields): (_, String, Vec<_>) = from_str(&json)?;
                log::write(level, &text, &fields);
            }
            "stdout" => {
                print!("{}", from_str::<String>(&json)?);
                std::io::stdout().flush().map_err(serde_json::Error::io)?;
            }
            "stderr" => eprint!("{}", from_str::<String>(&json)?),
            function => self.call(message.id, function, &json)?,
        }
        self.last.insert(message.kind.clone(), json);
        Ok(None)
    }

    fn call(&mut self, id: u64, function: &str, args: &str) -> serde_json::Result<()> {
        let call = functions::call(function, args)?;
        let takes_time =
            matches!(call, Call::Started(..)) || ["chat.ask", "tasks.wait"].contains(&function);
        let stream = takes_time.then(|| self.stream(function, args));
        let request = Request { id, stream };
        match call {
            Call::Ended(result) => self.answer(id, ("result", result), request.stream),
            Call::Started(interface, call) => drop(self.open.insert(call, (interface, request))),
        }
        Ok(())
    }

    /// A name that does not depend on the order in which parallel requests arrive.
    fn stream(&mut self, function: &str, args: &str) -> String {
        let mut hasher = DefaultHasher::new();
        (function, args).hash(&mut hasher);
        let count = self.seen.entry(hasher.finish()).or_default();
        *count += 1;
        format!("{:x}/{count}", hasher.finish())
    }

    fn cancel(&mut self, id: u64) {
        for (call, _) in self.open.extract_if(.., |_, (_, request)| request.id == id) {
            calls::cancel(call);
        }
    }

    /// Passes on the next piece or result of a started call.
    fn take_news(&mut self) {
        let next = calls::next(Some(0)).and_then(|call| self.open.remove_entry(&call));
        let Some((call, (interface, mut request))) = next else {
            return;
        };
        // Only the first answer moves the clock, so that it does not matter in how many pieces a result arrives.
        let stream = request.stream.take();
        match interface.read(call) {
            Some(piece) => {
                self.answer(request.id, ("piece", piece.into()), stream);
                self.open.insert(call, (interface, request));
            }
            None => self.answer(request.id, ("result", interface.finish(call)), stream),
        }
    }

    fn answer(&mut self, id: u64, (name, value): (&str, Json), stream: Option<String>) {
        let mut fields = Map::from_iter([(name.to_owned(), value)]);
        if let Some(stream) = stream {
            fields.insert("stream".to_owned(), stream.into());
            fields.insert("time".to_owned(), now_ms().into());
        }
        let fields = Json::from(fields).to_string();
        self.answers.push(Answer { id, fields });
    }
}

#[cfg(target_family = "wasm")]
bindings::export!(Driver with_types_in bindings);
