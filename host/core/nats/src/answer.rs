//! The answer to a request from NATS.

use crate::cloud_events;
use manes_api::{ApiError, ErrorCode};
use manes_cluster::Requester;
use manes_engine::content::event::Event;
use manes_format::ids::FlowId;
use manes_runtime::host::SubmissionReceipt;
use manes_runtime::host::clients::WaitEnd;
use manes_runtime::query::{self, FlowRecord};
use serde::Serialize;
use serde_json::value::RawValue;

/// The longest message of an error. An answer without results fits into a message of every server that Manes accepts.
const ERROR_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Done,
    Failed,
    Waiting,
    Open,
    Refused,
}

/// `docs/nats.md` describes the fields.
#[derive(Debug, Serialize)]
pub(super) struct Answer {
    status: Status,
    flow: Option<FlowId>,
    new: bool,
    results: Vec<Box<RawValue>>,
    error: Option<ApiError>,
}

impl Answer {
    /// The request has neither started nor joined a flow.
    pub(super) const fn refused(error: ApiError) -> Self {
        Self {
            // Such a host may have recorded the event, or its successor may be doing so.
            status: match error.code {
                ErrorCode::Stopping | ErrorCode::Failed => Status::Open,
                _ => Status::Refused,
            },
            flow: None,
            new: false,
            results: Vec::new(),
            error: Some(error),
        }
    }

    /// The event is recorded, and the end of its flow is not known.
    pub(super) const fn open(receipt: &SubmissionReceipt, error: Option<ApiError>) -> Self {
        Self {
            status: Status::Open,
            flow: Some(receipt.flow),
            new: receipt.new,
            results: Vec::new(),
            error,
        }
    }

    /// The state of a flow after a wait.
    pub(super) fn of(
        receipt: &SubmissionReceipt,
        record: FlowRecord,
        wait: Option<WaitEnd>,
    ) -> Self {
        let open = Self::open(receipt, None);
        if query::view(receipt.flow, &record).status == "open" {
            return match wait {
                Some(WaitEnd::NeedsAnswer) => Self {
                    status: Status::Waiting,
                    ..open
                },
                _ => open,
            };
        }
        let results = record
            .events
            .iter()
            .filter(|entry| record.answers.contains(&entry.leaf))
            .filter_map(Event::delivered)
            .filter_map(|event| RawValue::from_string(cloud_events::write(&event)).ok())
            .collect();
        let end = query::end(receipt.flow, record, [0, 0]);
        let error = end
            .code
            .zip(end.error)
            .map(|(code, why)| ApiError::new(code, why));
        let status = error.as_ref().map_or(Status::Done, |_| Status::Failed);
        Self {
            status,
            results,
            error,
            ..open
        }
    }

    pub(super) async fn send(mut self, to: Requester) {
        if let Some(ApiError { message, .. }) = &mut self.error
            && message.len() > ERROR_BYTES_MAX
        {
            message.truncate(message.floor_char_boundary(ERROR_BYTES_MAX));
            message.push('…');
        }
        let mut json = manes_format::json::text(&self);
        if json.len() > to.bytes_max() {
            let why = format!(
                "the flow is done, but its answer of {} bytes exceeds max_payload of the NATS server; raise \
                 that limit, or read the results with `manes flow`",
                json.len()
            );
            self.results.clear();
            self.status = Status::Failed;
            self.error
                .get_or_insert_with(|| ApiError::new(ErrorCode::TooLarge, why));
            json = manes_format::json::text(&self);
        }
        let error = self.error.map(|error| error.code.status());
        to.answer(self.flow, error, json).await;
    }
}
