//! Submits the requests of NATS clients as events, and answers them when their flows have ended.
//!
//! The ledger recognises a repeated id, so a new leader needs nothing from the old one.

use super::answer::Answer;
use super::message::{MessageEvent, PRINCIPAL};
use super::order::{Order, Turn};
use super::partitions;
use manes_api::{ApiError, ErrorCode};
use manes_cluster::{IncomingRequest, IncomingRequests, SharedLedger};
use manes_runtime::host::clients;
use manes_runtime::host::{Host, HostError, Submission, SubmissionReceipt};
use manes_runtime::query;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::{JoinSet, spawn_blocking};

/// Maximum number of requests that wait for their answers.
const WAITING_MAX: usize = 1024;
/// The size of the requests that wait until they are recorded.
const UNRECORDED_BYTES_MAX: u32 = 64 << 20;
/// The longest wait for the end of a flow. NATS does not tell the host when a client gives up.
const WAIT_MS_MAX: u64 = 300_000;

/// Accepts requests until `stop` resolves, and returns when all of them are answered.
pub async fn serve(
    host: Arc<Host>,
    shared: SharedLedger,
    mut incoming: IncomingRequests,
    mut stop: oneshot::Receiver<()>,
) {
    let (mut waiting, mut threads) = (JoinSet::new(), Order::default());
    let room = Arc::new(Semaphore::new(UNRECORDED_BYTES_MAX as usize));
    let (own, mut deputy) = (partitions::own(&host), JoinSet::new());
    let (foreign, watched) = mpsc::channel(partitions::WATCHED_MAX);
    deputy.spawn(partitions::answer_for_absent(shared, own, watched));
    loop {
        let next = tokio::select! {
            next = incoming.next() => next,
            _ = &mut stop, if !stop.is_terminated() => {
                incoming.close();
                continue;
            }
        };
        let Some((request, requester)) = next else {
            break;
        };
        let content_type = request.headers.get("content-type").cloned();
        let event = MessageEvent::read(
            &host,
            &request.topic,
            content_type,
            &request.headers,
            &request.data,
        );
        if let Some(why) = request.obstacle {
            Answer::refused(ApiError::new(ErrorCode::Refused, why))
                .send(requester)
                .await;
            continue;
        }
        if let Some(home) = partitions::other_home(own, &event) {
            let _is_full = foreign.try_send((home, requester));
            continue;
        }
        while waiting.try_join_next().is_some() {}
        let request = if waiting.len() < WAITING_MAX {
            reserve(&room, &request)
                .and_then(|room| Request::read(request, event, &mut threads, room))
        } else {
            let why = format!("{WAITING_MAX} requests wait for answers; repeat this one later");
            Err(ApiError::new(ErrorCode::Busy, why))
        };
        match request {
            Ok(request) => {
                let host = host.clone();
                waiting.spawn(async move { request.run(&host).await.send(requester).await });
            }
            Err(error) => Answer::refused(error).send(requester).await,
        }
    }
    while waiting.join_next().await.is_some() {}
    incoming.flush().await;
}

/// Takes the size of a request from `room`.
fn reserve(
    room: &Arc<Semaphore>,
    request: &IncomingRequest,
) -> Result<OwnedSemaphorePermit, ApiError> {
    let headers = request.headers.iter();
    let head: usize = headers.map(|(name, value)| name.len() + value.len()).sum();
    let bytes = u32::try_from(request.topic.len() + head + request.data.len()).unwrap_or(u32::MAX);
    // One that is larger still gets the refusal that names its size.
    let taken = room
        .clone()
        .try_acquire_many_owned(bytes.min(UNRECORDED_BYTES_MAX));
    taken.map_err(|_| {
        let mib = UNRECORDED_BYTES_MAX >> 20;
        let why = format!("{mib} MiB of requests wait to be recorded; repeat this one later");
        ApiError::new(ErrorCode::Busy, why)
    })
}

struct Request {
    submission: Submission,
    turn: Turn,
    wait_ms: u64,
    room: OwnedSemaphorePermit,
}

impl Request {
    fn read(
        request: IncomingRequest,
        event: MessageEvent,
        threads: &mut Order,
        room: OwnedSemaphorePermit,
    ) -> Result<Self, ApiError> {
        let IncomingRequest {
            topic,
            headers,
            unreadable,
            ..
        } = request;
        if let Some(why) = unreadable.or_else(|| crate::cloud_events::fault(&headers)) {
            return Err(ApiError::new(
                ErrorCode::Malformed,
                format!("the request cannot be read, because {why}"),
            ));
        }
        let header = |name: &str| headers.get(name).cloned();
        let malformed = |why| ApiError::new(ErrorCode::Malformed, why);
        let wait_ms = header("manes-wait-ms").map_or(Ok(WAIT_MS_MAX), |text| text.parse());
        let wait_ms =
            wait_ms.map_err(|_| malformed("the header Manes-Wait-Ms needs a whole number"))?;
        let id = header("nats-msg-id");
        if id.as_ref().is_some_and(String::is_empty) {
            return Err(malformed("the header Nats-Msg-Id is empty"));
        }
        Ok(Self {
            submission: Submission {
                submitter: PRINCIPAL.to_owned(),
                id: id.or(event.id).unwrap_or_else(clients::random_id),
                topic,
                content: event.content,
            },
            turn: threads.join(event.thread),
            wait_ms: wait_ms.min(WAIT_MS_MAX),
            room,
        })
    }

    async fn run(self, host: &Arc<Host>) -> Answer {
        let submitted = submit(host, self.submission, self.turn).await;
        drop(self.room);
        match submitted {
            Ok(receipt) => outcome(host, receipt, self.wait_ms)
                .await
                .unwrap_or_else(|error| Answer::open(&receipt, Some(error))),
            Err(error) => Answer::refused(error),
        }
    }
}

async fn submit(
    host: &Arc<Host>,
    submission: Submission,
    mut turn: Turn,
) -> Result<SubmissionReceipt, ApiError> {
    turn.begin().await;
    // The host itself refuses an invalid topic.
    if let Ok(topic) = submission.topic.parse()
        && host.routes().await?.subscribers(&topic).is_empty()
    {
        let why = format!("no agent subscribes to {topic}");
        return Err(ApiError::new(ErrorCode::Refused, why));
    }
    Ok(clients::submit(host, submission, None).await?)
}

async fn outcome(
    host: &Host,
    receipt: SubmissionReceipt,
    wait_ms: u64,
) -> Result<Answer, ApiError> {
    let wait = clients::wait(host, &receipt, Some(wait_ms)).await?;
    let ledger = host.ledger().clone();
    let read = move || {
        Ok(Answer::of(
            &receipt,
            query::gather(&ledger, receipt.flow).map_err(HostError::Ledger)?,
            wait,
        ))
    };
    spawn_blocking(read)
        .await
        .map_err(|panic| ApiError::new(ErrorCode::Failed, panic.to_string()))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_refused_while_too_many_bytes_wait() {
        let room = Arc::new(Semaphore::new(15));
        let request = IncomingRequest {
            topic: "a".to_owned(),
            headers: [("name".to_owned(), "b".to_owned())].into(),
            data: "data".into(),
            unreadable: None,
            obstacle: None,
        };
        let first = reserve(&room, &request).unwrap();
        assert_eq!(reserve(&room, &request).unwrap_err().code, ErrorCode::Busy);
        drop(first);
        assert!(reserve(&room, &request).is_ok());
    }
}
