//! The rounds of one call, from its first request to its result.
//!
//! People take longer than servers wait. If the server has forgotten the call, it begins again, and each question that comes again
//! gets its recorded answer. Invariant: a write begins again only if the manifest or a person allows that.

use crate::client::{Asked, QUESTIONS_MAX};
use crate::connection::{CallError, Connector, Reply, SentCall};
use crate::elicitation::{self, METHOD};
use crate::held::{HeldCall, HeldCalls};
use manes_engine::content::inquiry::{Inquiry, ToolQuestion};
use manes_engine::providers::tool_source::ToolCall;
use manes_engine::recorded::prior_writes::GivenAnswer;
use manes_format::ids::Digest;
use manes_manifest::McpSection;
use manes_policy::grants::Approvers;
use manes_policy::wildcard::matches_text;
use rmcp::model::{
    CallToolRequestParams, CallToolResult, InputRequiredResult, MetaObject, RequestMetaObject,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

/// The key of a call in its metadata. It is the same if the host repeats the call.
const KEY: &str = "manes/key";
/// The number of times that a call is sent again without any question, and the growth of the pause before each.
const RETRIES_MAX: u32 = 10;
const PAUSE_STEP: Duration = Duration::from_millis(20);
/// The number of times that one call can wait for people.
const INQUIRIES_MAX: u32 = 20;
const BEGIN_AGAIN: &str = "The server no longer waited when the answer came. Call the tool again, and give it the same answer? \
    Whatever it has already done may then happen twice. If it does nothing before it asks, add it to `asks_first` in its section.";

/// How a call goes on after the answers.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Next {
    /// The answer goes to a request of the server.
    #[default]
    Reply,
    /// A new request carries the answers under these names.
    Retry {
        names: Vec<String>,
        state: Option<String>,
    },
    /// The call begins again.
    BeginAgain,
}

/// The part of a dialog that its records keep.
#[derive(Default, Serialize, Deserialize)]
struct State {
    next: Next,
    inquiries: u32,
    /// The hash of the arguments about which the server has asked.
    arguments: Digest,
    /// The answers since the call last began.
    given: Vec<(ToolQuestion, Json)>,
    /// The answers from before that. Each counts once, for an equal question.
    unused: Vec<(ToolQuestion, Json)>,
}

/// The end of a round.
pub(crate) enum RoundEnd {
    Result(CallToolResult),
    Asks(Box<Inquiry>),
}

pub(crate) struct Dialog<'a> {
    held: &'a HeldCalls,
    approvers: &'a Approvers,
    /// The id of the inquiry with which this round may end.
    id: Digest,
    /// The next request.
    params: CallToolRequestParams,
    state: State,
    /// The request that is open at the server.
    sent: Option<SentCall>,
    may_begin_again: bool,
    /// True if the server has not got the last answer.
    is_missed: bool,
    /// True while the next request carries a state that has waited for people.
    may_be_expired: bool,
    /// Why the last question has no answer.
    refusal: Option<String>,
    retries: u32,
    /// True if the tool has run, so that an error does not prove that nothing was written.
    pub(crate) has_run: bool,
}

impl<'a> Dialog<'a> {
    pub(crate) fn new(
        call: &ToolCall<'_>,
        arguments: serde_json::Map<String, Json>,
        section: &McpSection,
        held: &'a HeldCalls,
        approvers: &'a Approvers,
    ) -> Self {
        let mut params = CallToolRequestParams::new(call.tool.to_owned());
        params.arguments = Some(arguments);
        let mut meta = MetaObject::new();
        meta.insert(KEY.to_owned(), json!(call.key));
        params.meta = Some(RequestMetaObject(meta));
        let mut harmless = section.asks_first.iter().chain(&section.repeats);
        Self {
            held,
            approvers,
            id: Digest::of(&call.guest.journal.system().salt()),
            params,
            state: State::default(),
            sent: None,
            may_begin_again: !call.is_write || harmless.any(|tools| matches_text(tools, call.tool)),
            is_missed: false,
            may_be_expired: false,
            refusal: None,
            retries: 0,
            has_run: false,
        }
    }

    /// Continues after the answers to an inquiry. An error ends the call.
    pub(crate) async fn resume(
        &mut self,
        inquiry: Inquiry,
        answers: &[GivenAnswer],
    ) -> Result<(), String> {
        self.state = serde_json::from_value(inquiry.state)
            .map_err(|error| format!("the record of its question is unreadable: {error}"))?;
        // A newer rule can demand an approval between two rounds, and the server would go on with the first arguments.
        if self.state.arguments != self.arguments() {
            return Err("the call was not continued, because a person changed its arguments after the tool had begun".to_owned());
        }
        self.refusal = answers.iter().find_map(elicitation::refusal);
        let mut answered = Vec::new();
        for (place, question) in inquiry.questions.into_iter().enumerate() {
            let response = elicitation::response(&question, answers.get(place))?;
            answered.push((question, response));
        }
        match take(&mut self.state.next) {
            Next::Reply => {
                let held = self.held.take(inquiry.id);
                self.reply(held, answered).await;
            }
            Next::Retry { names, state } => {
                self.may_be_expired = state.is_some();
                self.retry(names, state, answered);
            }
            Next::BeginAgain => match self.refusal.take() {
                Some(why) => return Err(why),
                None => self.begin_again(),
            },
        }
        Ok(())
    }

    fn arguments(&self) -> Digest {
        Digest::of(json!(self.params.arguments).to_string().as_bytes())
    }

    /// The connector of the request that is still open.
    pub(crate) fn connector(&self) -> Option<Arc<Connector>> {
        self.sent.as_ref().map(|sent| sent.connector.clone())
    }

    /// What the agent has to know about the answer, besides the result.
    pub(crate) fn remark(&self) -> Option<&str> {
        let missed = "the server went on without the person's answer, which came too late";
        self.is_missed.then_some(missed).or(self.refusal.as_deref())
    }

    async fn reply(&mut self, held: Option<HeldCall>, answered: Vec<(ToolQuestion, Json)>) {
        self.is_missed = true;
        if let (
            Some(HeldCall {
                mut sent, reply, ..
            }),
            Some((_, response)),
        ) = (held, answered.first())
        {
            self.is_missed = !sent.is_open().await || reply.send(response.clone()).is_err();
            self.sent = Some(sent);
        }
        self.state.given.extend(answered);
    }

    fn retry(
        &mut self,
        names: Vec<String>,
        state: Option<String>,
        answered: Vec<(ToolQuestion, Json)>,
    ) {
        let responses = answered.iter().map(|(_, response)| response.clone());
        self.params.input_responses =
            (!names.is_empty()).then(|| names.into_iter().zip(responses).collect());
        self.params.request_state = state;
        self.state.given.extend(answered);
    }

    fn begin_again(&mut self) {
        self.state.unused = take(&mut self.state.given);
        (self.params.input_responses, self.params.request_state) = (None, None);
    }

    /// Runs until the call ends or asks. After an error that the server has sent instead of acting, it can run again.
    pub(crate) async fn run(&mut self, connector: &Arc<Connector>) -> Result<RoundEnd, CallError> {
        loop {
            let end = match self.exchange(connector).await? {
                Some((sent, reply)) => self.follow(connector, sent, reply).await,
                None => self.recover(),
            };
            let failed = |why| {
                CallError::Failed(format!("the MCP server {}: {why}", connector.address.name))
            };
            if let Some(end) = end.map_err(failed)? {
                return Ok(end);
            }
        }
    }

    /// The next reply of the server. `None` if it has forgotten the call, or has given it up for lack of an answer.
    async fn exchange(
        &mut self,
        connector: &Arc<Connector>,
    ) -> Result<Option<(SentCall, Reply)>, CallError> {
        let mut sent = match self.sent.take() {
            Some(sent) => sent,
            None if self.is_missed => return Ok(None),
            None => connector.call(self.params.clone()).await?,
        };
        match sent.next().await {
            Err(_) if self.is_missed => Ok(None),
            Ok(Reply::Result(result)) if self.is_missed && result.is_error == Some(true) => {
                Ok(None)
            }
            Err(CallError::Refused(_)) if self.may_be_expired => Ok(None),
            reply => Ok(Some((sent, reply?))),
        }
    }

    fn recover(&mut self) -> Result<Option<RoundEnd>, String> {
        (self.is_missed, self.may_be_expired) = (false, false);
        if let Some(why) = self.refusal.take() {
            return Err(why);
        }
        if take(&mut self.may_begin_again) {
            self.begin_again();
            return Ok(None);
        }
        let question = ToolQuestion {
            message: BEGIN_AGAIN.to_owned(),
            ..ToolQuestion::default()
        };
        self.ask(vec![question], Next::BeginAgain).map(Some)
    }

    /// Acts on a reply. `None` if the round goes on.
    async fn follow(
        &mut self,
        connector: &Connector,
        sent: SentCall,
        reply: Reply,
    ) -> Result<Option<RoundEnd>, String> {
        (self.has_run, self.may_be_expired) = (true, false);
        match reply {
            Reply::Result(result) => Ok(Some(RoundEnd::Result(result))),
            Reply::Links(links) => self
                .ask(questions(connector, &links)?, Next::BeginAgain)
                .map(Some),
            Reply::InputRequired(required) => self.supply(connector, required).await,
            Reply::Asked(Asked { params, reply }) => {
                let questions = questions(connector, &[params])?;
                let held = HeldCall {
                    id: self.id,
                    sent,
                    reply,
                };
                if let Some(answered) = self.known(&questions) {
                    self.reply(Some(held), answered).await;
                    return Ok(None);
                }
                let end = self.ask(questions, Next::Reply)?;
                self.held.add(held);
                Ok(Some(end))
            }
        }
    }

    async fn supply(
        &mut self,
        connector: &Connector,
        required: InputRequiredResult,
    ) -> Result<Option<RoundEnd>, String> {
        let (mut names, mut asked) = (Vec::new(), Vec::new());
        for (name, request) in required.input_requests.unwrap_or_default() {
            let request = json!(request);
            let method = request.get("method").unwrap_or_default();
            if method != METHOD {
                return Err(format!("it needs {method}, which Manes does not offer"));
            }
            names.push(name);
            asked.push(request.get("params").cloned().unwrap_or_default());
        }
        let questions = questions(connector, &asked)?;
        let Some(answered) = self.known(&questions) else {
            let state = required
                .request_state
                .map(|state| connector.cleaned(&state));
            return self.ask(questions, Next::Retry { names, state }).map(Some);
        };
        if questions.is_empty() {
            if self.retries == RETRIES_MAX {
                return Err(format!(
                    "it has no result after {RETRIES_MAX} further requests"
                ));
            }
            tokio::time::sleep(PAUSE_STEP * self.retries).await;
            self.retries += 1;
        }
        self.retry(names, required.request_state, answered);
        Ok(None)
    }

    /// Takes the earlier answers to these questions, if each has one.
    fn known(&mut self, questions: &[ToolQuestion]) -> Option<Vec<(ToolQuestion, Json)>> {
        let unused = &mut self.state.unused;
        let answer = |question: &ToolQuestion| {
            let place = unused.iter().position(|(known, _)| known == question)?;
            Some(unused.remove(place))
        };
        questions.iter().map(answer).collect()
    }

    fn ask(&mut self, questions: Vec<ToolQuestion>, next: Next) -> Result<RoundEnd, String> {
        if self.state.inquiries == INQUIRIES_MAX {
            return Err(format!("it has asked {INQUIRIES_MAX} times in one call"));
        }
        self.state.inquiries += 1;
        self.state.next = next;
        self.state.arguments = self.arguments();
        Ok(RoundEnd::Asks(Box::new(Inquiry {
            id: self.id,
            questions,
            approvers: self.approvers.clone(),
            state: json!(self.state),
        })))
    }
}

/// Reads the questions of a server without its credentials, and checks that it may ask them.
fn questions(connector: &Connector, asked: &[Json]) -> Result<Vec<ToolQuestion>, String> {
    if asked.len() > QUESTIONS_MAX {
        return Err(format!(
            "it asks more than {QUESTIONS_MAX} questions at once"
        ));
    }
    let (name, section) = (&connector.address.name, &connector.address.section);
    let mut questions = Vec::new();
    for params in asked {
        let params = serde_json::from_str(&connector.cleaned(&params.to_string()))
            .map_err(|_| "its question contains a credential")?;
        questions.push(ToolQuestion {
            for_user: section.asked_group().is_none(),
            ..elicitation::question(&params)?
        });
    }
    if questions.is_empty() || section.may_ask() {
        return Ok(questions);
    }
    tracing::warn!(target: "manes::manifest", "a tool of {name} has failed; {}", elicitation::unasked(name, &[]));
    Err(elicitation::unasked(name, &questions))
}
