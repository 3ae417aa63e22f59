//! Language models.
//!
//! [`ask`] sends one text. A [`Conversation`] keeps the messages, and lets the model call tools. The manifest
//! defines the models, and `models = ["default"]` in an agent's section grants one.
//!
//! ```
//! use manes_sdk::{models, prelude::*, testing};
//!
//! struct Titler;
//! impl Agent for Titler {
//!     type Input = String;
//!     const INFO: Info = Info::new("titler", "0.1.0", "Finds titles");
//!     fn handle(text: String, _event: &Event) -> Handled {
//!         let title = models::ask("default", &format!("A title for: {text}"))?;
//!         emit("title.found", &title)
//!     }
//! }
//!
//! models::chat::mock::ask(|_, _| Ok("A day in Oslo".to_owned()));
//! let drafts = testing::run::<Titler>(&testing::event("title.wanted", "…")).unwrap();
//! assert_eq!(testing::json(&drafts[0]), "A day in Oslo");
//! ```

use crate::calls::Pending;
use crate::{Failure, reject, retry, tools};

pub use crate::bindings::llm::manes::llm::chat::{
    Attachment, Error, Message, Reply, Request, Stop, Tool, ToolCall, ToolResult, Turn, Usage,
};

crate::imports! {
    /// The functions of `manes:llm/chat`, with mocks for tests.
    pub mod chat = crate::bindings::llm::manes::llm::chat, "manes:llm/chat" {
        /// Sends one text.
        pub fn ask(model: &str, prompt: &str) -> Result<String, Error>;
        /// Sends a conversation.
        pub fn complete(request: &Request) -> Result<Reply, Error>;
    }
}

/// Delay before the next attempt if a model or a tool is unavailable.
pub(crate) const RETRY_MS: u32 = 30_000;
/// Maximum number of answers in one [`Conversation::answer`].
const TURNS_MAX: usize = 50;

/// Sends one text to a model, and returns the text of its answer. An empty name means the model `default`.
///
/// # Errors
/// See [`Error`]. It converts into a [`Failure`], so `?` ends the handler.
pub fn ask(model: &str, prompt: &str) -> Result<String, Error> {
    chat::ask(model, prompt)
}

/// Starts [`ask`], and does not wait for the answer. See [`calls`](crate::calls).
pub fn start_ask(model: &str, prompt: &str) -> Pending<Result<String, Error>> {
    #[cfg(target_arch = "wasm32")]
    {
        use crate::bindings::calls::manes::calls::model_calls;
        let id = model_calls::start(&Request {
            model: model.to_owned(),
            messages: vec![Message::User(prompt.to_owned())],
            tools: Vec::new(),
            schema: None,
            max_tokens: None,
            temperature: None,
        });
        Pending::started(id, |id| Ok(model_calls::finish(id)?.whole()?.text))
    }
    #[cfg(not(target_arch = "wasm32"))]
    Pending::ended(ask(model, prompt))
}

/// Starts [`chat::complete`], and does not wait for the answer. See [`calls`](crate::calls).
pub fn start(request: &Request) -> Pending<Result<Reply, Error>> {
    #[cfg(target_arch = "wasm32")]
    {
        use crate::bindings::calls::manes::calls::model_calls;
        Pending::started(model_calls::start(request), model_calls::finish)
    }
    #[cfg(not(target_arch = "wasm32"))]
    Pending::ended(chat::complete(request))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Denied(why) | Error::Invalid(why) | Error::Malformed(why) => reject(why),
            Error::Budget(why) => reject(why),
            Error::Unavailable(why) => retry(why, RETRY_MS),
        }
    }
}

impl Reply {
    /// The turn, unless a part of it is missing.
    fn whole(self) -> Result<Turn, Error> {
        let (model, tokens) = (self.model, self.usage.output);
        match self.stop {
            Stop::Done | Stop::Calls => Ok(self.turn),
            Stop::Length => Err(Error::Malformed(format!(
                "the answer of {model} was cut off after {tokens} tokens; raise `max_tokens` of the model, unless a \
                 budget or its context is the limit"
            ))),
            Stop::Filtered => Err(Error::Malformed(format!(
                "{model} refused to answer, or its provider filtered the answer: {:.200}",
                self.turn.text
            ))),
        }
    }

    /// A final answer with this text, for a mock of [`chat::complete`].
    #[must_use]
    pub fn from_text(text: &str) -> Self {
        Self {
            turn: Turn {
                text: text.to_owned(),
                calls: Vec::new(),
                state: String::new(),
            },
            stop: Stop::Done,
            model: "mock".to_owned(),
            usage: Usage {
                input: 0,
                cached: 0,
                output: 0,
                cost: None,
            },
        }
    }

    /// An answer that calls a tool, for a mock of [`chat::complete`]. `arguments` is the text of a JSON object.
    #[must_use]
    pub fn from_call(tool: &str, arguments: &str) -> Self {
        let mut reply = Self::from_text("");
        reply.stop = Stop::Calls;
        reply.turn.calls.push(ToolCall {
            id: tool.to_owned(),
            name: tool.to_owned(),
            arguments: arguments.to_owned(),
        });
        reply
    }
}

/// A conversation with a model.
///
/// ```
/// use manes_sdk::{models::Conversation, tools};
///
/// # fn run() -> Result<(), manes_sdk::Failure> {
/// let mut conversation = Conversation::new("You answer questions about orders.")
///     .with_tools(tools::available());
/// let answer = conversation.answer("Where is order 7?")?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, PartialEq)]
pub struct Conversation {
    request: Request,
}

impl Conversation {
    /// Begins a conversation with instructions for the model.
    #[must_use]
    pub fn new(instructions: &str) -> Self {
        Self {
            request: Request {
                model: String::new(),
                messages: vec![Message::System(instructions.to_owned())],
                tools: Vec::new(),
                schema: None,
                max_tokens: None,
                temperature: None,
            },
        }
    }

    /// Uses another model than `default`.
    #[must_use]
    pub fn with_model(mut self, name: &str) -> Self {
        name.clone_into(&mut self.request.model);
        self
    }

    /// Lets the model call these tools.
    #[must_use]
    pub fn with_tools(mut self, tools: Vec<tools::Tool>) -> Self {
        let tool = |tool: tools::Tool| Tool {
            name: tool.name,
            description: tool.description,
            parameters: tool.parameters,
        };
        self.request.tools = tools.into_iter().map(tool).collect();
        self
    }

    /// Adds a question with a good answer, as an example for the model.
    #[must_use]
    pub fn with_example(mut self, question: &str, answer: &str) -> Self {
        let turn = Turn {
            text: answer.to_owned(),
            calls: Vec::new(),
            state: String::new(),
        };
        let example = [Message::User(question.to_owned()), Message::Assistant(turn)];
        self.request.messages.extend(example);
        self
    }

    /// Adds earlier messages. Each call of a tool in them needs its result.
    #[must_use]
    pub fn with_messages(mut self, messages: impl IntoIterator<Item = Message>) -> Self {
        self.request.messages.extend(messages);
        self
    }

    /// Demands answers in JSON that match this JSON schema.
    #[must_use]
    pub fn with_schema(mut self, schema: &str) -> Self {
        self.request.schema = Some(schema.to_owned());
        self
    }

    /// The messages so far.
    #[must_use]
    pub fn messages(&self) -> &[Message] {
        &self.request.messages
    }

    /// Adds a text, and returns the answer. The tools that the model wants to call are called before, and those
    /// of one turn at the same time. If a tool fails or is denied, the model gets the reason and can continue.
    ///
    /// # Errors
    /// The model did not answer, its answer is incomplete, or it called tools again and again.
    pub fn answer(&mut self, text: &str) -> Result<String, Failure> {
        self.answer_while(text, |answers| match answers {
            ..TURNS_MAX => Ok(()),
            _ => Err(reject(format!(
                "the model still calls tools after {answers} answers"
            ))),
        })
    }

    /// Like [`Self::answer`], but `check` decides how long the model may call tools. Before each request, it gets the number of answers so far.
    ///
    /// # Errors
    /// The model did not answer, its answer is incomplete, or `check` has failed.
    pub fn answer_while(
        &mut self,
        text: &str,
        mut check: impl FnMut(usize) -> Result<(), Failure>,
    ) -> Result<String, Failure> {
        self.request.messages.push(Message::User(text.to_owned()));
        let mut answers = 0;
        loop {
            check(answers)?;
            answers += 1;
            let turn = chat::complete(&self.request)?.whole()?;
            self.request.messages.push(Message::Assistant(turn.clone()));
            if turn.calls.is_empty() {
                return Ok(turn.text);
            }
            let outputs = call_tools(&turn.calls);
            for (call, output) in turn.calls.into_iter().zip(outputs) {
                let text = match output {
                    Ok(output) => output.text,
                    Err(error) => error.explanation(),
                };
                let result = ToolResult { id: call.id, text };
                self.request.messages.push(Message::Tool(result));
            }
        }
    }
}

/// Calls the tools of one turn at the same time. The results have the order of the calls.
fn call_tools(calls: &[ToolCall]) -> Vec<Result<tools::Output, tools::Error>> {
    if let [call] = calls {
        return vec![tools::call(&call.name, &call.arguments)];
    }
    let start = |call: &ToolCall| tools::start(&call.name, &call.arguments);
    let started: Vec<_> = calls.iter().map(start).collect();
    started.into_iter().map(Pending::finish).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn tools_are_called_until_the_model_has_an_answer() {
        testing::reset();
        tools::host::mock::call(|name, arguments| match name {
            "a/read" => Ok(tools::Output {
                text: format!("read {arguments}"),
                data: None,
            }),
            _ => Err(tools::Error::Denied("no grant".to_owned())),
        });
        chat::mock::complete(|request| {
            let call = |name: &str| ToolCall {
                id: name.to_owned(),
                name: name.to_owned(),
                arguments: "{}".to_owned(),
            };
            let (text, calls) = match request.messages.last() {
                Some(Message::User(_)) => ("", vec![call("a/read"), call("a/write")]),
                Some(Message::Tool(result)) => (result.text.as_str(), Vec::new()),
                _ => ("?", Vec::new()),
            };
            Ok(Reply {
                turn: Turn {
                    text: text.to_owned(),
                    calls,
                    state: String::new(),
                },
                stop: Stop::Done,
                model: "test".to_owned(),
                usage: Usage {
                    input: 0,
                    cached: 0,
                    output: 0,
                    cost: None,
                },
            })
        });
        let mut conversation = Conversation::new("x");
        let answer = conversation.answer("go").unwrap();
        assert_eq!(answer, "denied: no grant");
        assert_eq!(conversation.messages().len(), 6);
    }
}
