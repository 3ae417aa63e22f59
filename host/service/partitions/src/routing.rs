//! Brings a request to the partitions that answer it.

use crate::call::{
    Call, MISSING_HEADER, PARTITION_HEADER, error_response, parse, read, successful, unavailable,
};
use crate::member::Member;
use crate::merge;
use crate::message::Message;
use crate::peers::TAKEOVER_MAX;
use crate::reach::{OPENAI_USER, Reach, flow_of_response};
use axum::response::Response;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use manes_api::{ApiError, ChangeMemoryRequest, ErrorCode, ForgetReply, ForgetRequest, Scopes};
use manes_engine::content::memory_keys::{self, Owner};
use manes_memory::BASELINES;
use manes_runtime::manifest::home_of;
use manes_server::passing;
use serde_json::{Value, json};

/// The digits of a flow's id. No two partitions contain an id that is this long.
const ID_DIGITS: usize = 32;

/// The answer of the whole service.
pub(crate) async fn answer(member: &Member, call: Call) -> Result<Response, ApiError> {
    let (own, count) = (member.peers.own.number, member.peers.own.count);
    let named = named(&call, count)?;
    let needs_name = || {
        let message = format!(
            "this request concerns one of {count} partitions; name it with the header Manes-Partition, or with --partition"
        );
        named.ok_or_else(|| ApiError::new(ErrorCode::Refused, message))
    };
    let home = |user: Option<String>| home_of(user.as_deref(), count);
    let number = match Reach::of(call.head.method.as_str(), call.head.uri.path()) {
        None | Some(Reach::Here) => own,
        Some(Reach::First | Reach::Rules(_)) => 0,
        Some(Reach::User(places)) => home(user(&call, places)),
        Some(Reach::Response) => match user(&call, OPENAI_USER) {
            None if let Some(id) = previous_response(&call) => {
                locate(member, &call, flow_of_response(&id)).await?
            }
            user => home(user),
        },
        Some(Reach::Transcript) => home(call.parameter("user").or_else(|| user(&call, &[]))),
        Some(Reach::Id(id)) => locate(member, &call, id).await?,
        Some(Reach::Entry) => {
            let key = call
                .json()
                .map_or_else(String::new, |change: ChangeMemoryRequest| change.key);
            match memory_keys::owner(&key) {
                Some(Owner::User(name)) => home(Some(name)),
                Some(Owner::Flow(flow)) => locate(member, &call, &flow.to_string()).await?,
                None if key.starts_with(BASELINES) => needs_name()?,
                None => named.unwrap_or(0),
            }
        }
        Some(Reach::All(kind)) if named.is_none() => {
            return Box::pin(merge::answer(member, kind, call)).await;
        }
        Some(Reach::All(_) | Reach::Named) => needs_name()?,
        Some(Reach::Forget) => match call.json() {
            Some(request) => return Box::pin(forget(member, &call, request)).await,
            None => own,
        },
        Some(Reach::Refused) => {
            let message =
                "this would change only one partition; `manes deploy` changes the whole service";
            return Err(ApiError::new(ErrorCode::Refused, message));
        }
    };
    let reads_all = call.client.may(Scopes::reads_all);
    let mut response = if number == own {
        member.answer_here(call).await
    } else {
        let advise = passing::advice_on_retries(call.head.uri.path(), &call.head.headers);
        let answer = member.ask(number, &call).await;
        advise(answer.unwrap_or_else(error_response))
    };
    // The header of an error would reveal that a hidden flow exists.
    if reads_all || response.status().is_success() {
        response
            .headers_mut()
            .insert(PARTITION_HEADER, number.into());
    }
    Ok(response)
}

fn named(call: &Call, count: u32) -> Result<Option<u32>, ApiError> {
    let Some(text) = call.head.headers.get(PARTITION_HEADER) else {
        return Ok(None);
    };
    match text.to_str().map(str::parse) {
        Ok(Ok(number)) if number < count => Ok(Some(number)),
        _ => Err(ApiError::new(
            ErrorCode::Malformed,
            format!(
                "the header Manes-Partition needs a number from 0 to {}",
                count - 1
            ),
        )),
    }
}

fn user(call: &Call, places: &[&str]) -> Option<String> {
    call.client.user_for(None).or_else(|| {
        let body: Value = places.first().and_then(|_| call.json())?;
        places
            .iter()
            .find_map(|place| Some(body.pointer(place)?.as_str()?.to_owned()))
    })
}

/// The response that a new one follows. Vercel's client refers to it among its messages.
fn previous_response(call: &Call) -> Option<String> {
    let body: Value = call.json()?;
    let mut items = body
        .get("input")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let reference = items.rfind(|item| {
        item.get("type")
            .is_some_and(|kind| kind == "item_reference")
    });
    let id = reference.map_or_else(|| body.get("previous_response_id"), |item| item.get("id"));
    Some(id?.as_str()?.to_owned())
}

/// The partition of a flow or an activation. If it does not exist, this partition's route says so.
async fn locate(member: &Member, call: &Call, id: &str) -> Result<u32, ApiError> {
    let own = member.peers.own.number;
    let id = id.trim_end_matches("%E2%80%A6").trim_end_matches('…');
    let is_whole = id.len() >= ID_DIGITS;
    if id.len() < 4 || (is_whole && member.count_in_copy(id.to_owned()).await == Ok(1)) {
        return Ok(own);
    }
    let count = |number| async move {
        let found = match number == own {
            // If no partition has a whole id, the own route confirms its absence here.
            true if is_whole => member.count_in_copy(id.to_owned()).await,
            true => member.count(id.to_owned()).await,
            false => {
                member
                    .peers
                    .ask(number, &Message::Count(id.to_owned()), TAKEOVER_MAX)
                    .await
            }
        };
        found.map(|found| (found > 0).then_some(number))
    };
    let mut answers = FuturesUnordered::from_iter((0..member.peers.own.count).map(count));
    let (mut homes, mut missing) = (Vec::new(), None);
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(Some(number)) if is_whole => return Ok(number),
            Ok(number) => homes.extend(number),
            Err(error) => missing = Some(error),
        }
    }
    match (missing, homes.as_slice()) {
        (Some(error), _) => Err(error),
        (None, []) => Ok(own),
        (None, [number]) => Ok(*number),
        _ if !call.client.may(Scopes::reads_all) => Err(call.client.no_flow(id).into()),
        _ => Err(ApiError::new(
            ErrorCode::NotFound,
            format!("{id} is the beginning of several ids; give more digits"),
        )),
    }
}

/// Erases a user everywhere, because each partition records the tokens that name them. The answer is that of their own partition.
async fn forget(
    member: &Member,
    call: &Call,
    request: ForgetRequest,
) -> Result<Response, ApiError> {
    let count = member.peers.own.count;
    let home = home_of(Some(&request.user), count);
    let everywhere = async |dry_run: bool| {
        let body = json!(ForgetRequest {
            dry_run,
            ..request.clone()
        })
        .to_string()
        .into();
        let (call, mut best) = (
            Call {
                body,
                ..call.clone()
            },
            (false, Response::default()),
        );
        // Partition 0 comes first, or the others would record the tokens again.
        let mut order = Vec::from_iter(0..count);
        order.sort_by_key(|number| *number > 0 && *number == home);
        for number in order {
            let (mut head, body) = successful(member.ask(number, &call).await?)?.into_parts();
            if head.headers.remove(MISSING_HEADER).is_some() {
                return Err(unavailable(
                    "a partition has not confirmed the end of the user's tokens",
                ));
            }
            let body = read(body).await?;
            // After an interrupted erasure, only other partitions may still know the user.
            let ForgetReply { known, .. } = parse(&body)?;
            if !best.0 || (known && number == home) {
                best = (known, Response::from_parts(head, body.into()));
            }
        }
        Ok(best.1)
    };
    let tried = everywhere(true).await.map_err(|error| match error.code {
        ErrorCode::Stopping => unavailable(format!("nothing was erased, because {error}")),
        _ => error,
    })?;
    if request.dry_run {
        return Ok(tried);
    }
    everywhere(false).await.map_err(|error| {
        ApiError::new(
            error.code,
            format!("the user may be only partly erased, so repeat this command: {error}"),
        )
    })
}
