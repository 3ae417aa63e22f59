//! Dead letters, and activations that wait for people.

use crate::error::RouteError;
use crate::handlers::events;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::{HostState, LedgerState};
use axum::extract::{Path, State};
use manes_api::{
    DeadLetter, Decision, DecisionRequest, ErrorCode, PersonSignature, RetryRequest, Scopes,
    SubmitReply,
};
use manes_format::ids::{ActivationId, PublicKey, unhex};
use manes_format::record::AnswerStatus;
use manes_runtime::host::{ApprovalAnswer, HostError};
use manes_runtime::query;

pub(crate) async fn dead(
    State(state): State<LedgerState>,
) -> Result<Json<Vec<DeadLetter>>, RouteError> {
    state.run(|ledger| Ok(Json(query::dead(ledger)?))).await
}

pub(crate) async fn retry(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Json(RetryRequest { wait_ms }): Json<RetryRequest>,
) -> Result<Json<SubmitReply>, RouteError> {
    let activation = events::activation(&state, id).await?;
    let receipt = state.host.retry(activation, &client.name).await?;
    events::finish(&state, &client, &receipt, wait_ms).await
}

pub(crate) async fn open_decisions(
    State(state): State<LedgerState>,
    client: Principal,
) -> Result<Json<Vec<DeadLetter>>, RouteError> {
    client.check_user_of_list(None)?;
    let read = move |ledger: &_| {
        let mut letters = query::waiting_for_answer(ledger)?;
        letters.retain(|letter| {
            client.is_asked(letter) || client.sees(&letter.source, letter.user.as_deref())
        });
        let reads_all = client.may(Scopes::reads_all);
        for letter in &mut letters {
            letter.writes.retain(|_| reads_all);
            if reads_all || client.is_asked(letter) {
                letter.conversation = query::conversation(ledger, letter.flow)?;
            } else {
                let flow = query::gather_without_bodies(ledger, letter.flow)?;
                let agents: Vec<&str> = flow
                    .attempts
                    .iter()
                    .map(|attempt| attempt.agent())
                    .collect();
                client.sight.letter(letter, &agents);
            }
        }
        Ok(Json(letters))
    };
    state.run(read).await
}

pub(crate) async fn decide(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Json(request): Json<DecisionRequest>,
) -> Result<Json<SubmitReply>, RouteError> {
    if !client.may(|scopes| scopes.operate || !scopes.approve.is_empty()) {
        // Such a client must not learn which other activations exist.
        let id = id.clone();
        let find = move |ledger: &_| match manes_runtime::ids::find_flow(ledger, &id) {
            Ok(flow) => Ok(query::dead_letters_of(ledger, flow)?.1),
            Err(_) => Ok(Vec::new()),
        };
        let letters = state.ledger.run(find).await?;
        client.check(
            "answer anything but an open question to its own user, which needs `--approve` or `--operate`",
            |_| letters.iter().any(|letter| client.is_asked_as_user(letter)),
        )?;
    }
    let activation = events::activation(&state, id).await?;
    let host = &state.host;
    // The outcome shows the whole flow.
    let wait_ms = request.wait_ms.filter(|_| client.may(Scopes::reads_all));
    let receipt = match request.decision {
        Decision::Repeat | Decision::GiveUp | Decision::Done => {
            client.check(
                "decide about writes with an unknown outcome, which needs `--operate`",
                |scopes| scopes.operate,
            )?;
            let status = match request.decision {
                Decision::GiveUp => AnswerStatus::GiveUp,
                Decision::Done => AnswerStatus::Confirmed,
                _ => AnswerStatus::Repeat,
            };
            let first = DeadLetter::id_of_decision(activation, 1);
            let question = request.question.unwrap_or(first);
            host.answer(activation, question, status, &client.name)
                .await?
        }
        Decision::Approve | Decision::Refuse => {
            let question = request.question.ok_or_else(|| {
                let message = "name the `question`, as in GET /v1/decisions";
                RouteError::new(ErrorCode::Malformed, message)
            })?;
            let answer = ApprovalAnswer {
                question,
                approves: request.decision == Decision::Approve,
                arguments: request.arguments,
                reason: request.reason,
                by: request.by,
                signature: request.signature.as_ref().map(signature).transpose()?,
            };
            if client.token().is_some() {
                check_groups(&state, &client, activation, &answer).await?;
            }
            host.answer_question(activation, answer, &client.name)
                .await?
        }
    };
    events::finish(&state, &client, &receipt, wait_ms).await
}

/// Checks that a token answers for the groups of the question.
async fn check_groups(
    state: &HostState,
    client: &Principal,
    activation: ActivationId,
    answer: &ApprovalAnswer,
) -> Result<(), RouteError> {
    let id = activation.to_string();
    let find = move |ledger: &_| {
        Ok(query::dead_letters_of(ledger, manes_runtime::ids::find_flow(ledger, &id)?)?.1)
    };
    let mut letters = state.ledger.run(find).await?.into_iter();
    let letter =
        letters.find(|letter| letter.activation == activation && letter.id == answer.question);
    let letter = letter.ok_or(HostError::NotWaiting { activation })?;
    client.check(
        "answer this question, which needs `--approve` with one of its groups",
        |_| client.is_asked(&letter) || client.is_asked_as_user(&letter),
    )?;
    // The ledger cannot tell the people in groups without keys apart, so one approval counts for all these groups.
    let manifest = state.host.manifest();
    let groups = letter
        .question
        .iter()
        .filter_map(|question| question.people.as_object())
        .flat_map(|groups| groups.keys());
    let has_no_keys = |group: &&String| {
        manifest
            .people
            .get(*group)
            .is_some_and(|people| people.keys.is_empty())
    };
    for group in groups.filter(has_no_keys).filter(|_| answer.approves) {
        let what = format!(
            "approve for {group}, and an approval counts for all groups of the question that have no keys"
        );
        client.check(&what, |scopes| scopes.approves(Some(group)))?;
    }
    Ok(())
}

fn signature(signed: &PersonSignature) -> Result<(PublicKey, [u8; 64]), RouteError> {
    let bytes = unhex(&signed.signature).and_then(|bytes| bytes.try_into().ok());
    let bytes = bytes.ok_or_else(|| {
        let message = "the signature of the answer needs 128 hex digits";
        RouteError::new(ErrorCode::Malformed, message)
    })?;
    Ok((signed.key, bytes))
}
