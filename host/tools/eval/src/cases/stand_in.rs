//! Answers the HTTP requests of an evaluation, whose network is real. Of the requests of agents, only reads get past it.

use super::fit::{Request, Rewording, runs_inside};
use super::stub_network::StubNetwork;
use manes_engine::abort::AbortReason;
use manes_engine::content::event::{Event, UNFINISHED};
use manes_engine::content::pictures::Picture;
use manes_engine::journal::AttemptContext;
use manes_engine::provider::past::{Inputs, Past, RealProvider};
use manes_engine::provider::{BoxFuture, ProviderAnswer, ProviderCall, ProviderFailure, WASI};
use manes_engine::providers::script::StubScript;
use manes_engine::recorded::ends::is_safe;
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::REQUESTS;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct StandIn {
    pub(super) script: Arc<StubScript>,
    pub(super) network: StubNetwork,
    pub(super) rewording: Rewording,
    /// The attachments of the conversation.
    pub(super) files: Vec<Picture>,
}

impl Past for StandIn {
    fn inputs(&self, _agent: &str, event: &Entry) -> Inputs {
        let body = event
            .body
            .as_deref()
            .filter(|_| event.envelope.cause.is_none());
        let root = body.and_then(|body| Event::from_record(&event.envelope, body));
        Inputs {
            event: event.clone(),
            unfinished: root.and_then(|mut root| root.content.extensions.remove(UNFINISHED)),
            files: self.files.clone(),
        }
    }

    fn answer<'a>(
        &'a self,
        call: ProviderCall<'a>,
        real: &'a mut RealProvider,
    ) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(async move {
            if real.name != WASI {
                // The requests of a capability belong to its call, about which the stubs decide.
                Arc::make_mut(&mut real.guest.host).past = None;
            }
            let attempt = real.guest.journal.subject();
            let sends =
                [REQUESTS, "wasi:http/outgoing-handler"].contains(&call.function.unversioned());
            let stubbed = match sends && real.name == WASI {
                true => self.script.stubbed(attempt, &real.name, &call),
                false => self.script.answer(attempt, &real.name, &call),
            };
            let tool = call
                .args
                .first()
                .and_then(Value::as_str)
                .unwrap_or_default();
            match stubbed {
                // The stub only notes the call. The tool runs with the words that the model has chosen now.
                Some(Ok(Some(result))) if runs_inside(tool, &result) => real.call(call).await,
                Some(outcome) => outcome.map_err(ProviderFailure::Ended).into(),
                None => real.call(call).await,
            }
        })
    }

    fn respond(
        &self,
        _attempt: &AttemptContext,
        method: &str,
        url: &str,
        body: &[u8],
    ) -> Option<Result<Option<Value>, AbortReason>> {
        match self
            .network
            .answer_alike(&Request { method, url, body }, &self.rewording)
        {
            Some(response) => Some(Ok(Some(response))),
            None if is_safe(method) => None,
            None => {
                self.network
                    .add_unexpected(format!("{method} {url} {}", String::from_utf8_lossy(body)));
                Some(Err(AbortReason::Denied(format!(
                    "no stub in this test answers {method} {url}"
                ))))
            }
        }
    }

    fn has_real_reads(&self) -> bool {
        false
    }
}
