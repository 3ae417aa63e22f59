//! The two entrances of a member: the routes for clients, and the connections of other partitions.

use crate::call::{Call, api_error, error_response, parse, read, unavailable};
use crate::member::{Member, Role};
use crate::message::{self, Message};
use crate::{routing, rules};
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::Method;
use manes_api::{ApiError, ErrorCode};
use manes_cluster::RemoteListener;
use manes_engine::provider::BoxFuture;
use manes_server::{Principal, passing};
use serde_json::json;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time between two looks at the notice.
const AGREE_EVERY: Duration = Duration::from_secs(1);

impl Member {
    /// The routes of the whole service. Each listener adds the authentication of its clients.
    pub fn routes(&self) -> Router {
        Router::new().fallback(of_client).with_state(self.clone())
    }

    /// Answers other partitions and keeps the rules current, until `stop`. Then it finishes their requests.
    pub fn serve(
        self,
        mut listener: RemoteListener,
        stop: oneshot::Receiver<()>,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let (closing, mut connections) = (watch::Sender::new(false), JoinSet::new());
            let accepting = async {
                while let Ok(stream) = listener.accept().await {
                    while connections.try_join_next().is_some() {}
                    let member = self.clone();
                    let answer = move |request| member.clone().of_partition(request);
                    connections.spawn(passing::serve(stream, closing.subscribe(), answer));
                }
            };
            tokio::select! {
                _ = stop => {}
                () = accepting => {}
                () = self.keep_agreeing() => {}
            }
            drop(listener);
            closing.send_replace(true);
            while connections.join_next().await.is_some() {}
        })
    }

    async fn keep_agreeing(&self) {
        let mut said = None;
        loop {
            if let Err(error) = self.agree().await {
                tracing::debug!(%error, "cannot compare the rules of the partitions");
            }
            let obstacle = self.host.obstacle();
            if obstacle != said {
                tracing::warn!(
                    "{}",
                    obstacle
                        .as_deref()
                        .unwrap_or("this partition has caught up")
                );
                said = obstacle;
            }
            sleep(AGREE_EVERY).await;
        }
    }

    async fn of_partition(self, request: Request) -> Response {
        let (mut head, body) = request.into_parts();
        let (client, is_head) = (
            passing::vouched(&self.host, &mut head),
            head.method == Method::HEAD,
        );
        let is_token = client
            .as_ref()
            .is_some_and(|client| !client.is_user_of_host());
        let work = Box::pin(async move {
            let answered = async {
                let body = read(body).await?;
                match client {
                    Some(client) => Ok(self.answer_here(Call { head, body, client }).await),
                    None => self.of_message(parse(&body)?).await,
                }
            };
            answered.await.unwrap_or_else(error_response)
        });
        // As on a single host, the work of a command is finished even if nobody waits for it.
        let response = match is_token {
            true => passing::with_grace(work).await,
            false => tokio::spawn(work)
                .await
                .map_err(unavailable)
                .unwrap_or_else(error_response),
        };
        match is_head {
            true => response.map(|_| axum::body::Body::empty()),
            false => message::pack(response).await,
        }
    }

    async fn of_message(&self, message: Message) -> Result<Response, ApiError> {
        let host = &self.host;
        let answer = match (message, &*self.role) {
            (Message::Count(prefix), _) => json!(self.count(prefix).await?),
            (Message::CatchUp, _) => json!(self.agree().await?),
            (Message::Block(name), _) => {
                json!(host.block_token(&name).await.map(drop).map_err(api_error)?)
            }
            (Message::Try(project), _) => {
                json!(rules::try_project(&self.peers, host, project).await?)
            }
            (
                Message::Rules {
                    number,
                    ledger,
                    tokens,
                    seen,
                },
                Role::Source(source),
            ) => json!(source.update(host, number, ledger, &tokens, seen).await?),
            (Message::Once(ledger, flow, step, claim), Role::Source(source)) => {
                json!(source.once(host, ledger, flow, step, claim).await?)
            }
            (Message::Artifact(digest), Role::Source(_)) => {
                let missing = || {
                    ApiError::new(
                        ErrorCode::NotFound,
                        format!("partition 0 lacks the artifact {digest}"),
                    )
                };
                return Ok(host
                    .ledger()
                    .artifact(&digest)
                    .map_err(api_error)?
                    .ok_or_else(missing)?
                    .into_response());
            }
            (_, Role::Follower(_)) => {
                return Err(ApiError::new(
                    ErrorCode::Refused,
                    "only partition 0 answers this",
                ));
            }
        };
        Ok(answer.to_string().into_response())
    }
}

async fn of_client(State(member): State<Member>, client: Principal, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let answered = async {
        routing::answer(
            &member,
            Call {
                head,
                body: read(body).await?,
                client,
            },
        )
        .await
    };
    answered.await.unwrap_or_else(error_response)
}
