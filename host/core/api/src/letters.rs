//! Dead letters, and activations that wait for an answer of people.

use manes_format::ids::{ActivationId, Digest, FlowId, PublicKey, hash};
use manes_policy::stack::Frame;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// A dead letter, or an activation that waits for an answer and may become a dead letter.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeadLetter {
    /// The id for `manes requeue` and `manes answer`: the id of the activation or of the question. Each question has its
    /// own id, so that people only answer questions that they have seen.
    #[schemars(with = "String")]
    pub id: Digest,
    /// Id of the activation.
    #[schemars(with = "String")]
    pub activation: ActivationId,
    /// Name of the agent.
    pub agent: String,
    /// Flow of the event.
    #[schemars(with = "String")]
    pub flow: FlowId,
    /// Topic of the event that was not handled.
    pub topic: String,
    /// The name of the user of the flow.
    #[serde(default)]
    pub user: Option<String>,
    /// The sender of the event that started the flow, such as `token/NAME`.
    #[serde(default)]
    pub source: String,
    /// The beginning of that event's data, if it is text.
    #[serde(default)]
    pub request: Option<String>,
    /// Time of the last attempt's end, RFC 3339.
    pub time: String,
    /// Number of attempts.
    pub attempts: u64,
    /// Status of the last attempt.
    pub status: String,
    /// Message of the last attempt.
    pub message: String,
    /// The last part of its standard error output.
    pub stderr: String,
    /// The stack of the component at its failure, the innermost frame first.
    #[serde(default)]
    pub stack: Vec<Frame>,
    /// Index of the end record, or of the question.
    pub record: u64,
    /// The question for which the activation waits.
    #[serde(default)]
    pub question: Option<QuestionView>,
    /// What the activation has changed outside, or may have changed. It is empty while a call waits for an approval.
    #[serde(default)]
    pub writes: Vec<WriteView>,
    /// The messages around the request for which the activation waits, the oldest first.
    #[serde(default)]
    pub conversation: Vec<MessageView>,
    /// In the list of dead letters: why a retry would be refused.
    #[serde(default)]
    pub not_retried: Option<String>,
    /// In that list: true if a requeue can take the place of the refused retry, and repeats no write.
    #[serde(default)]
    pub may_requeue: bool,
}

impl DeadLetter {
    /// The id of a question about a write with an unknown outcome. `number` counts such questions of the activation, from 1.
    #[must_use]
    pub fn id_of_decision(activation: ActivationId, number: usize) -> Digest {
        match number {
            0 | 1 => Digest(activation.0),
            _ => Digest(hash(
                "decision",
                &[&activation.0, number.to_string().as_bytes()],
            )),
        }
    }
}

/// A call that changes something outside.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WriteView {
    /// The tool, the request or the function.
    pub target: String,
    /// The beginning of its arguments.
    pub arguments: String,
    /// False if its outcome is unknown, or is an error that may have followed the change.
    pub certain: bool,
}

/// A call that waits until people approve it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct QuestionView {
    /// The call in words, such as the name of a tool.
    pub about: String,
    /// The arguments of the tool or capability.
    pub arguments: serde_json::Value,
    /// True if an approval can change them.
    #[serde(default)]
    pub changeable: bool,
    /// The text in which each argument occurs, by the path of the argument. `null` if the agent or its model has
    /// chosen the value.
    pub origins: BTreeMap<String, Option<String>>,
    /// The policy rule that needs the approval.
    pub rule: String,
    /// The groups that have to approve the call. Without groups, each client of the host can.
    pub people: serde_json::Value,
    /// End of the time for answers, RFC 3339.
    pub until: String,
    /// The answers so far.
    pub answers: Vec<AnswerView>,
    /// Number of the call in its attempt.
    pub call: u64,
    /// Leaf hash of the question. `manes answer` takes it as the id, and answers contain it.
    #[schemars(with = "String")]
    pub leaf: Digest,
    /// What the tool itself asks. It is null for an approval.
    #[serde(default)]
    pub input: Option<InputView>,
}

/// A question that a tool asks in the middle of a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InputView {
    /// The question. It comes from the tool's server, so show it as plain text.
    pub message: String,
    /// The JSON schema of a form. An answer sends the values in `arguments`.
    pub schema: Option<serde_json::Value>,
    /// A page that the person has to open before answering. Its scheme is `http` or `https`.
    pub url: Option<String>,
    /// True if the client that has started the flow may answer.
    pub for_user: bool,
}

impl std::fmt::Display for InputView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.message)?;
        self.url.iter().try_for_each(|url| write!(f, " <{url}>"))
    }
}

/// An answer to a question.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AnswerView {
    /// The name of the person.
    pub by: String,
    /// Whether the person allows the call.
    pub approves: bool,
    /// The reason, in the person's words.
    pub reason: String,
    /// The changed arguments, if there are some.
    pub arguments: Option<serde_json::Value>,
    /// Time of the answer, RFC 3339.
    pub time: String,
}

/// How to retry a dead letter.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetryRequest {
    /// Maximum time to wait for the end of the flow, in milliseconds. Without it, the host answers
    /// as soon as the retry is recorded.
    #[serde(default)]
    pub wait_ms: Option<u64>,
}

/// How to requeue a dead letter.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RequeueRequest {
    /// Must be true if the agent or its tasks have written for this event.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeat_writes: bool,
    /// Maximum time to wait for the end of the flow, in milliseconds. Without it, the host answers
    /// as soon as the requeue is recorded.
    #[serde(default)]
    pub wait_ms: Option<u64>,
}

/// The answer of a person to an activation that waits for one.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DecisionRequest {
    /// The decision.
    pub decision: Decision,
    /// The `id` of the question, from `GET /v1/decisions`. It is optional for the first question of an activation about an unknown outcome.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub question: Option<Digest>,
    /// For an approval: the changed arguments, or the values of a form, as the text of a JSON object. A signed change contains all arguments.
    #[serde(default)]
    pub arguments: Option<String>,
    /// For an approval or a refusal: the reason. The agent gets the reason of a refusal.
    #[serde(default)]
    pub reason: String,
    /// For an approval or a refusal without a signature: the name of the person. The ledger has it beside the client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// For an approval or a refusal: the signature of the person, if the group has keys.
    #[serde(default)]
    pub signature: Option<PersonSignature>,
    /// Maximum time to wait for the end of the flow, in milliseconds. Without it, the host answers
    /// as soon as the decision is recorded.
    #[serde(default)]
    pub wait_ms: Option<u64>,
}

/// Reads a value that is there, also null.
fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<serde_json::Value>, D::Error> {
    serde_json::Value::deserialize(deserializer).map(Some)
}

/// How to run an attempt again from one of its calls.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ForkRequest {
    /// Number of the call in its attempt.
    pub call: u64,
    /// The answer that the agent gets from this call. Without it, the call is repeated. The answer can be null.
    #[serde(
        default,
        deserialize_with = "present",
        skip_serializing_if = "Option::is_none"
    )]
    pub answer: Option<serde_json::Value>,
    /// If true, a workflow that has waited for the attempt continues with the new result.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_workflow: bool,
    /// Must be true if the fork may make a write of the original flow again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeat_writes: bool,
    /// Maximum time to wait for the end of the new flow, in milliseconds. Without it, the host answers as soon as
    /// the fork is recorded.
    #[serde(default)]
    pub wait_ms: Option<u64>,
}

/// The possible decisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Decision {
    /// A write with an unknown outcome is repeated.
    Repeat,
    /// The write is not repeated, and its activation becomes a dead letter.
    GiveUp,
    /// The tool's write has taken effect. The agent goes on without repeating it.
    Done,
    /// The call may be made.
    Approve,
    /// The call is refused. The agent gets an error.
    Refuse,
}

/// The signature of a person under an answer.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PersonSignature {
    /// The person's public key.
    #[schemars(with = "String")]
    pub key: PublicKey,
    /// The signature as hex digits. FORMAT.md defines the signed content.
    pub signature: String,
}

/// A message of a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MessageView {
    /// `user` or `assistant`.
    pub role: String,
    /// The first 2,000 characters.
    pub text: String,
    /// True if the message came after the request, so that no agent has read it yet.
    pub later: bool,
}
