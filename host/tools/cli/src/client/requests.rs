//! The requests to the API, one function for each.

use super::leader::LEADERS_MAX;
use super::socket::{HostGone, OTHER_VERSION};
use super::{EventStream, HostClient};
use crate::output::print_note;
use anyhow::Context as _;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http::{Method, Request, Response, StatusCode};
use http_body_util::BodyExt as _;
use manes_api::{
    ApiError, ApplyReply, BehaviorView, CancelQuery, ChangeMemoryRequest, CompactRequest,
    CompactionStep, DashboardLink, DecisionRequest, DeploymentsView, DriftReply, FlowSummary,
    FlowView, FlowsQuery, ForgetReply, ForgetRequest, ForkRequest, KeyReply, KeySignature,
    LoadReply, LoadRequest, RecordView, RecordsQuery, RequeueRequest, RetryRequest, RotateRequest,
    ScoreRequest, SubmitReply, SubmitRequest, TextChunk, TokenReply, TokenRequest, TokenView,
    UnloadQuery, UnloadReply,
};
use manes_api::{
    CheckpointReply, DeployRequest, RollbackRequest, UploadReply, UploadRequest, VersionReply,
};
use manes_format::ids::{ActivationId, FlowId, PublicKey};
use manes_partitions::{MISSING_HEADER, PARTITION_HEADER};
use manes_server::Body;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

impl HostClient {
    /// Submits an event.
    pub(crate) async fn submit(&self, event: &SubmitRequest) -> anyhow::Result<SubmitReply> {
        match event.id {
            Some(_) => {
                self.ask_any_leader(Method::POST, "/v1/events", Some(event))
                    .await
            }
            None => self.post("/v1/events", event).await,
        }
    }

    /// Continues a dead letter from its records.
    pub(crate) async fn retry(&self, activation: ActivationId) -> anyhow::Result<SubmitReply> {
        self.post(
            &format!("/v1/dead-letters/{activation}/retry"),
            &RetryRequest::default(),
        )
        .await
    }

    /// The events and attempts of a flow.
    pub(crate) async fn flow_without_calls(&self, flow: FlowId) -> anyhow::Result<FlowView> {
        self.get(&format!("/v1/flows/{flow}?calls=false")).await
    }

    /// Requeues a dead letter.
    pub(crate) async fn requeue(
        &self,
        activation: ActivationId,
        request: &RequeueRequest,
    ) -> anyhow::Result<SubmitReply> {
        let path = format!("/v1/dead-letters/{activation}/requeue");
        self.post(&path, request).await
    }

    /// Gives up a dead letter.
    pub(crate) async fn dismiss(&self, activation: ActivationId) -> anyhow::Result<()> {
        self.act(&format!("/v1/dead-letters/{activation}/dismiss"))
            .await
    }

    /// Creates a token.
    pub(crate) async fn create_token(&self, request: &TokenRequest) -> anyhow::Result<TokenReply> {
        self.post("/v1/tokens", request).await
    }

    /// Lists the tokens.
    pub(crate) async fn tokens(&self) -> anyhow::Result<Vec<TokenView>> {
        self.get("/v1/tokens").await
    }

    /// Revokes a token.
    pub(crate) async fn revoke_token(&self, name: &str) -> anyhow::Result<()> {
        let name = utf8_percent_encode(name, NON_ALPHANUMERIC);
        self.ask(Method::DELETE, &format!("/v1/tokens/{name}"), None::<&()>)
            .await
    }

    /// Erases a user.
    pub(crate) async fn forget(&self, request: &ForgetRequest) -> anyhow::Result<ForgetReply> {
        self.post("/v1/forget", request).await
    }

    /// Lists the newest flows that match.
    pub(crate) async fn flows(&self, query: &FlowsQuery) -> anyhow::Result<Vec<FlowSummary>> {
        self.get(&with_query("/v1/flows", query)?).await
    }

    /// One flow with all its calls.
    pub(crate) async fn flow(&self, flow: FlowId) -> anyhow::Result<FlowView> {
        self.get(&format!("/v1/flows/{flow}")).await
    }

    /// Runs an attempt again from one of its calls.
    pub(crate) async fn fork(
        &self,
        activation: ActivationId,
        request: &ForkRequest,
    ) -> anyhow::Result<SubmitReply> {
        self.post(&format!("/v1/forks/{activation}"), request).await
    }

    /// Changes the memory of agents.
    pub(crate) async fn change_memory(&self, change: &ChangeMemoryRequest) -> anyhow::Result<()> {
        self.post("/v1/memory", change).await
    }

    /// Scores a flow.
    pub(crate) async fn score(&self, flow: FlowId, score: &ScoreRequest) -> anyhow::Result<()> {
        self.post(&format!("/v1/flows/{flow}/score"), score).await
    }

    /// Compares the agents with their baselines.
    pub(crate) async fn behaviors(&self) -> anyhow::Result<Vec<BehaviorView>> {
        self.get("/v1/baselines").await
    }

    /// Sets the baseline of an agent.
    pub(crate) async fn set_baseline(&self, agent: &str) -> anyhow::Result<BehaviorView> {
        let agent = utf8_percent_encode(agent, NON_ALPHANUMERIC);
        self.act(&format!("/v1/baselines/{agent}")).await
    }

    /// Answers an activation that waits for people.
    pub(crate) async fn decide(
        &self,
        activation: ActivationId,
        request: &DecisionRequest,
    ) -> anyhow::Result<SubmitReply> {
        self.post(&format!("/v1/decisions/{activation}"), request)
            .await
    }

    /// Cancels a flow. With `undo`, its workflows then undo their steps.
    pub(crate) async fn cancel(&self, flow: FlowId, undo: bool) -> anyhow::Result<()> {
        let query = CancelQuery { undo: Some(undo) };
        let path = with_query(&format!("/v1/flows/{flow}/cancel"), &query)?;
        self.act(&path).await
    }

    /// Pauses an agent.
    pub(crate) async fn pause(&self, agent: &str) -> anyhow::Result<()> {
        self.act(&deployment(agent, "/pause")).await
    }

    /// Resumes an agent.
    pub(crate) async fn resume(&self, agent: &str) -> anyhow::Result<()> {
        self.act(&deployment(agent, "/resume")).await
    }

    /// Creates a link to the dashboard.
    pub(crate) async fn dashboard_link(&self) -> anyhow::Result<DashboardLink> {
        self.act("/v1/dashboard/links").await
    }

    /// Lists the deployed agents and capabilities.
    pub(crate) async fn deployments(&self) -> anyhow::Result<DeploymentsView> {
        self.get("/v1/deployments").await
    }

    /// Loads an agent or a capability.
    pub(crate) async fn load(
        &self,
        name: &str,
        request: &LoadRequest,
    ) -> anyhow::Result<LoadReply> {
        self.ask(Method::PUT, &deployment(name, ""), Some(request))
            .await
    }

    /// Unloads an agent or a capability.
    pub(crate) async fn unload(
        &self,
        name: &str,
        query: &UnloadQuery,
    ) -> anyhow::Result<UnloadReply> {
        let path = with_query(&deployment(name, ""), query)?;
        self.ask(Method::DELETE, &path, None::<&()>).await
    }

    /// Compares the host with its files.
    pub(crate) async fn drift(&self) -> anyhow::Result<DriftReply> {
        self.get("/v1/manifest/drift").await
    }

    /// Applies the manifest's file to the host.
    pub(crate) async fn apply(&self) -> anyhow::Result<ApplyReply> {
        self.act("/v1/manifest/apply").await
    }

    /// Sends a piece of an artifact.
    pub(crate) async fn upload(&self, piece: &UploadRequest) -> anyhow::Result<UploadReply> {
        self.post("/v1/artifacts", piece).await
    }

    /// Activates an uploaded project.
    pub(crate) async fn deploy(&self, request: DeployRequest) -> anyhow::Result<VersionReply> {
        self.post("/v1/versions", &request).await
    }

    /// Activates an earlier version.
    pub(crate) async fn roll_back(&self, request: RollbackRequest) -> anyhow::Result<VersionReply> {
        self.post("/v1/versions/rollback", &request).await
    }

    /// Replaces the key of the host.
    pub(crate) async fn rotate_key(&self, request: &RotateRequest) -> anyhow::Result<KeyReply> {
        self.post("/v1/keys/rotate", request).await
    }

    /// Lets the key of another host sign blocks.
    pub(crate) async fn enrol_key(
        &self,
        key: PublicKey,
        signature: &KeySignature,
    ) -> anyhow::Result<KeyReply> {
        self.post(&format!("/v1/keys/{key}/enrol"), signature).await
    }

    /// Revokes the key of another host.
    pub(crate) async fn revoke_key(
        &self,
        key: PublicKey,
        signature: &KeySignature,
    ) -> anyhow::Result<KeyReply> {
        self.post(&format!("/v1/keys/{key}/revoke"), signature)
            .await
    }

    /// Erases the content of old flows in some segments.
    pub(crate) async fn compact(&self, request: &CompactRequest) -> anyhow::Result<CompactionStep> {
        self.post("/v1/compact", request).await
    }

    /// A checkpoint of all records so far.
    pub(crate) async fn checkpoint(&self) -> anyhow::Result<CheckpointReply> {
        self.get("/v1/checkpoint").await
    }

    /// Follows the new records, by default those of the partition that the command names.
    pub(crate) async fn records(
        &self,
        query: &RecordsQuery,
        partition: Option<u32>,
    ) -> anyhow::Result<EventStream<RecordView>> {
        let path = with_query("/v1/records/stream", query)?;
        let answer = self
            .answer(Method::GET, &path, Bytes::new(), partition)
            .await?;
        Ok(EventStream::new(answer.into_body()))
    }

    /// The text that models write in a flow, while it arrives.
    pub(crate) async fn text(&self, flow: FlowId) -> anyhow::Result<EventStream<TextChunk>> {
        let path = format!("/v1/flows/{flow}/text");
        let answer = self.answer(Method::GET, &path, Bytes::new(), None).await?;
        Ok(EventStream::new(answer.into_body()))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.ask_any_leader(Method::GET, path, None::<&()>).await
    }

    /// Sends a request that has no body.
    async fn act<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.ask(Method::POST, path, None::<&()>).await
    }

    async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<T> {
        self.ask(Method::POST, path, Some(body)).await
    }

    /// Sends a request that is safe to repeat. If the leader changes meanwhile, the next one gets it.
    async fn ask_any_leader<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<T> {
        let mut next = None;
        for _ in 1..LEADERS_MAX {
            let client = next.as_ref().unwrap_or(self);
            let error = match client.ask(method.clone(), path, body).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let successor = Box::pin(client.successor(&error)).await;
            next = Some(successor.ok_or(error)?);
        }
        next.as_ref().unwrap_or(self).ask(method, path, body).await
    }

    /// Sends a request, and reads the answer.
    async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> anyhow::Result<T> {
        let body = body
            .map(serde_json::to_vec)
            .transpose()?
            .unwrap_or_default();
        let answer = self.answer(method, path, body.into(), None).await?;
        // An answer without content is `()`.
        let json = match answer.status() {
            StatusCode::NO_CONTENT => Bytes::from_static(b"null"),
            _ => read(answer).await?,
        };
        serde_json::from_slice(&json).context(OTHER_VERSION)
    }

    /// Sends a request. An answer with an error status is an error.
    async fn answer(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        partition: Option<u32>,
    ) -> anyhow::Result<Response<Body>> {
        let mut request = Request::builder()
            .method(&method)
            .uri(path)
            .header(HOST, "manes")
            .header(CONTENT_TYPE, "application/json")
            .body(body)?;
        if let Some(number) = partition {
            request
                .headers_mut()
                .insert(PARTITION_HEADER, number.into());
        }
        let answer = self.send(request).await?;
        if answer.status().is_success() {
            name_missing(&method, &answer);
            return Ok(answer);
        }
        let json = read(answer).await?;
        Err(match serde_json::from_slice::<ApiError>(&json) {
            Ok(error) => error.into(),
            Err(error) => anyhow::Error::new(error).context(OTHER_VERSION),
        })
    }
}

/// Names the partitions that an answer does not cover.
fn name_missing(method: &Method, answer: &Response<Body>) {
    let lists = answer.headers().get_all(MISSING_HEADER).iter();
    for number in lists
        .flat_map(|list| list.to_str())
        .flat_map(|list| list.split(','))
    {
        match (method, number.trim()) {
            (&Method::GET, number) => crate::service::note_uncovered(number, "it does not answer"),
            (_, number) => print_note!(
                "partition {number} has not confirmed this change; within 10 s it stops taking new work, until it has caught up"
            ),
        }
    }
}

/// Reads the body of an answer. A host that is killed while it answers leaves an incomplete body.
async fn read(answer: Response<Body>) -> anyhow::Result<Bytes> {
    let body = answer.into_body().collect().await;
    Ok(body.map_err(|_| HostGone)?.to_bytes())
}

/// The path of an agent or a capability. The user can write any name.
fn deployment(name: &str, action: &str) -> String {
    let name = utf8_percent_encode(name, NON_ALPHANUMERIC);
    format!("/v1/deployments/{name}{action}")
}

fn with_query(path: &str, query: &impl Serialize) -> anyhow::Result<String> {
    Ok(format!("{path}?{}", serde_urlencoded::to_string(query)?))
}
