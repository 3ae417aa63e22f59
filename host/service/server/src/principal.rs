//! Who a client is, and what it may do. Each listener decides who its clients are, and each route says whom it admits.

use crate::error::RouteError;
use crate::json::{header, trace_parent};
use crate::sight::Sight;
use axum::Extension;
use axum::extract::{FromRequestParts, Request};
use axum::handler::Handler;
use axum::response::{IntoResponse as _, Response};
use futures_util::future::{Either, Ready, ready};
use http::request::Parts;
use manes_api::{DeadLetter, ErrorCode, Scopes, TokenView};
use manes_engine::content::event::Event;
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_ledger::{Entry, RecordQuery};
use manes_runtime::host::Token;
use manes_runtime::ids;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::FlowRecord;
use manes_runtime::turns::Turn;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The name of the local dashboard as a client.
pub(crate) const DASHBOARD: &str = "client/dashboard";

/// The client of a request. The layer of a listener puts it into the extensions of each request.
#[derive(Debug, Clone)]
pub struct Principal {
    /// The name that the ledger records, as in `client/cli`.
    pub(crate) name: Arc<str>,
    /// The user who has signed in, or the header `Manes-User`. A proxy that logs people in sets it, so it counts on every route, and more than the body.
    user: Option<String>,
    rights: Rights,
    pub(crate) sight: Sight,
    /// The turns in which the streams of its token read.
    pub(crate) stream_turns: Option<Arc<Semaphore>>,
    /// The header `traceparent` of this request.
    pub(crate) trace: Option<Arc<str>>,
}

#[derive(Debug, Clone)]
enum Rights {
    /// The user of the host.
    All,
    Token(Arc<Token>),
    /// A client without a token.
    Stranger,
}

/// A client, as one host describes it to another.
#[derive(Serialize, Deserialize)]
pub(crate) struct PassedClient {
    name: String,
    user: Option<String>,
    token: Option<TokenView>,
    is_user_of_host: bool,
}

impl PassedClient {
    pub(crate) fn principal(self, manifest: Arc<Manifest>) -> Principal {
        let client = match self.token {
            Some(view) => Principal::of_token(Token::new(view), manifest),
            None if self.is_user_of_host => authenticated_as(&self.name).0,
            None => Principal::stranger(),
        };
        Principal {
            name: self.name.into(),
            user: self.user,
            ..client
        }
    }
}

/// The clients that a route admits. The user of the host can use every route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// Everybody. The route has no secrets, or checks a signature itself.
    Public,
    /// Every token. The route narrows its answer to what the token may see.
    Token,
    /// Tokens with topics.
    Topics,
    /// Tokens that approve or operate, and those whose users a tool may ask.
    Decide,
    Read,
    Operate,
    /// No token.
    Socket,
}

impl Access {
    /// What a client needs, for messages and for the reference.
    pub(crate) const fn needs(self) -> &'static str {
        match self {
            Self::Public => "no token",
            Self::Token => "any token",
            Self::Topics => "a token with `--topics`",
            Self::Decide => "a token with `--approve`, `--operate` or `--topics`",
            Self::Read => "a token with `--read` or `--operate`",
            Self::Operate => "a token with `--operate`",
            Self::Socket => "the Unix socket",
        }
    }

    fn admits(self, scopes: &Scopes) -> bool {
        match self {
            Self::Public | Self::Token => true,
            Self::Topics => !scopes.topics.is_empty(),
            Self::Decide => {
                scopes.operate || !scopes.approve.is_empty() || !scopes.topics.is_empty()
            }
            Self::Read => scopes.reads_all(),
            Self::Operate => scopes.operate,
            Self::Socket => false,
        }
    }
}

/// The layer for a listener that accepts only the user of the host.
pub fn authenticated_as(principal: &str) -> Extension<Principal> {
    Extension(Principal {
        name: principal.into(),
        user: None,
        rights: Rights::All,
        stream_turns: None,
        trace: None,
        sight: Sight::All,
    })
}

/// A handler that refuses the clients which its route does not admit.
#[derive(Clone)]
pub(crate) struct Admitting<H>(pub(crate) Access, pub(crate) H);

impl<T, S, H: Handler<T, S>> Handler<T, S> for Admitting<H> {
    type Future = Either<Ready<Response>, H::Future>;

    fn call(self, request: Request, state: S) -> Self::Future {
        let Self(access, handler) = self;
        match admit(access, &request) {
            Ok(()) => Either::Right(handler.call(request, state)),
            Err(error) => Either::Left(ready(error.into_response())),
        }
    }
}

fn admit(access: Access, request: &Request) -> Result<(), RouteError> {
    let principal: &Principal = request.extensions().get().ok_or_else(unauthenticated)?;
    header(request.headers(), "Manes-User")?;
    match &principal.rights {
        Rights::Stranger if access != Access::Public => Err(unauthenticated()),
        Rights::Token(token) if !access.admits(&token.view.scopes) => {
            Err(principal.forbidden(&format!("use this route, which needs {}", access.needs())))
        }
        _ => Ok(()),
    }
}

fn unauthenticated() -> RouteError {
    RouteError::new(
        ErrorCode::Unauthenticated,
        "the client is not authenticated",
    )
}

/// A listener without authentication serves nothing.
impl<S: Sync> FromRequestParts<S> for Principal {
    type Rejection = RouteError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, RouteError> {
        let client: Self = parts
            .extensions
            .get()
            .cloned()
            .ok_or_else(unauthenticated)?;
        Ok(Self {
            user: client.user.or(header(&parts.headers, "Manes-User")?),
            trace: trace_parent(&parts.headers).map(Arc::from),
            ..client
        })
    }
}

impl Principal {
    pub(crate) fn of_token(token: Arc<Token>, manifest: Arc<Manifest>) -> Self {
        Self {
            sight: match &token.view.scopes {
                scopes if scopes.chat => Sight::Customer(manifest),
                scopes if scopes.reads_all() => Sight::All,
                _ => Sight::Application(manifest),
            },
            name: format!("token/{}", token.view.name).into(),
            user: None,
            rights: Rights::Token(token),
            stream_turns: None,
            trace: None,
        }
    }

    /// The same client as one user of the section `[sign_in.SECTION]`.
    pub(crate) fn signed_in(self, section: &str, user: String) -> Self {
        Self {
            name: format!("sign-in/{section}").into(),
            user: Some(user),
            ..self
        }
    }

    pub(crate) fn stranger() -> Self {
        Self {
            name: "stranger".into(),
            user: None,
            rights: Rights::Stranger,
            stream_turns: None,
            trace: None,
            // No route shows a flow to a stranger.
            sight: Sight::All,
        }
    }

    pub(crate) fn passed(&self) -> PassedClient {
        PassedClient {
            name: self.name.to_string(),
            user: self.user.clone(),
            token: self.token().map(|token| token.view.clone()),
            is_user_of_host: self.is_user_of_host(),
        }
    }

    /// True for commands and for the local dashboard.
    #[must_use]
    pub const fn is_user_of_host(&self) -> bool {
        matches!(self.rights, Rights::All)
    }

    /// The error for a flow that does not exist for this client.
    #[must_use]
    pub fn no_flow(&self, id: &str) -> RouteError {
        RouteError::new(
            ErrorCode::NotFound,
            format!("{} has no flow {id:?}", self.name),
        )
    }

    pub(crate) const fn token(&self) -> Option<&Arc<Token>> {
        match &self.rights {
            Rights::Token(token) => Some(token),
            Rights::All | Rights::Stranger => None,
        }
    }

    /// Waits until a stream of this client may queue for the ledger. So the many streams of one token cannot fill that queue.
    pub(crate) async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        self.stream_turns.clone()?.acquire_owned().await.ok()
    }

    /// True for the user of the host, and for a token whose scopes pass the test.
    pub fn may(&self, test: impl FnOnce(&Scopes) -> bool) -> bool {
        match &self.rights {
            Rights::All => true,
            Rights::Token(token) => test(&token.view.scopes),
            Rights::Stranger => false,
        }
    }

    /// Like [`Principal::may`], with an error that says what the client may not do.
    pub(crate) fn check(
        &self,
        what: &str,
        test: impl FnOnce(&Scopes) -> bool,
    ) -> Result<(), RouteError> {
        self.may(test)
            .then_some(())
            .ok_or_else(|| self.forbidden(what))
    }

    fn forbidden(&self, what: &str) -> RouteError {
        RouteError::new(
            ErrorCode::Forbidden,
            format!("{} may not {what}", self.name),
        )
    }

    /// The user of a request: from its header, from its body (`named`), or the only user of its token.
    #[must_use]
    pub fn user_for(&self, named: Option<String>) -> Option<String> {
        let only = || Some(self.token()?.view.scopes.only_user()?.to_owned());
        self.user.clone().or(named).or_else(only)
    }

    /// Refuses a list to the chat token of several users unless the request names one. A proxy that forgets the header would
    /// show a customer the conversations of all others.
    pub(crate) fn check_user_of_list(&self, named: Option<&str>) -> Result<(), RouteError> {
        let scopes = self.token().map(|token| &token.view.scopes);
        let is_shared = scopes.is_some_and(|scopes| scopes.chat && !scopes.users.is_empty());
        if is_shared && named.is_none() && self.user_for(None).is_none() {
            let why = format!(
                "{} chats for several users, so a list needs the header Manes-User; a token with --read lists the flows of all",
                self.name
            );
            return Err(RouteError::new(ErrorCode::Malformed, why));
        }
        Ok(())
    }

    /// The full name of a thread. Without a user, only the name of the token keeps the conversations of two applications apart.
    pub(crate) fn thread_for(&self, user: Option<&str>, thread: String) -> String {
        let prefix = self.token().map(|token| format!("{}/", token.view.name));
        match prefix.filter(|prefix| user.is_none() && !thread.starts_with(prefix)) {
            Some(prefix) => prefix + &thread,
            None => thread,
        }
    }

    /// The sender of the only flows that this client sees. `None` if it sees all.
    pub(crate) fn only_source(&self) -> Option<String> {
        (!self.may(Scopes::reads_all)).then(|| self.name.to_string())
    }

    /// True if the client may see a flow that `source` has started for `user`.
    pub(crate) fn sees(&self, source: &str, user: Option<&str>) -> bool {
        self.may(Scopes::reads_all) || self.has_started(source, user)
    }

    /// A token inherits the flows of a revoked one with its name, so that it can replace it, but only those of its own users.
    fn has_started(&self, source: &str, user: Option<&str>) -> bool {
        source == &*self.name
            && (self.user.is_none() || self.user.as_deref() == user)
            && self.may(|scopes| scopes.has_user(user))
    }

    /// True if a tool asks the user of a flow that this client has started.
    pub(crate) fn is_asked_as_user(&self, letter: &DeadLetter) -> bool {
        let input = letter
            .question
            .as_ref()
            .and_then(|question| question.input.as_ref());
        input.is_some_and(|input| input.for_user)
            && self.has_started(&letter.source, letter.user.as_deref())
    }

    /// Only this client gets the credentials in the answers of the flow. Other readers see stand-ins.
    pub(crate) fn has_submitted(&self, root: &Entry) -> bool {
        let event = root
            .body
            .as_deref()
            .and_then(|body| Event::from_record(&root.envelope, body));
        let user = event.and_then(|event| Some(event.audience().user?.name));
        self.has_started(
            root.envelope.principal.as_deref().unwrap_or_default(),
            user.as_deref(),
        )
    }

    /// Drops the credentials of a flow that another client has started. Returns true if they stay.
    pub(crate) fn keep_own_credentials(&self, flow: &mut FlowRecord) -> bool {
        let is_own = (flow.events.first()).is_some_and(|root| self.has_submitted(root));
        if !is_own {
            flow.keep_stand_ins();
        }
        is_own
    }

    /// The turn that begins with this record, as this client may see it.
    pub(crate) fn seen_turn(&self, mut root: Entry) -> Option<Turn> {
        if root.hidden.is_some() && !self.has_submitted(&root) {
            root.keep_stand_ins();
        }
        Turn::of(&root)
    }

    /// Finds a flow and its root event. For this client, the flows that it may not see do not exist.
    pub(crate) fn find_flow(
        &self,
        records: &impl Records,
        id: &str,
    ) -> Result<(FlowId, Entry), RouteError> {
        let missing = || self.no_flow(id);
        let sees_all = self.may(Scopes::reads_all);
        let flow = match ids::find_flow(records, id) {
            Err(error) if !sees_all && error.code == ErrorCode::NotFound => return Err(missing()),
            found => found?,
        };
        let first = records
            .positions(&RecordQuery::Flow(flow))?
            .first()
            .copied();
        let root = first
            .map(|first| records.window(first, 1))
            .transpose()?
            .and_then(|mut root| root.pop());
        Ok((
            flow,
            root.filter(|root| sees_all || self.has_submitted(root))
                .ok_or_else(missing)?,
        ))
    }

    /// Like [`Principal::find_flow`], for a flow that the client wants to change.
    pub(crate) fn find_own_flow(
        &self,
        records: &impl Records,
        id: &str,
    ) -> Result<FlowId, RouteError> {
        let (flow, root) = self.find_flow(records, id)?;
        self.check(
            "change the flows of other clients, which needs `--operate`",
            |scopes| scopes.operate || self.has_submitted(&root),
        )?;
        Ok(flow)
    }

    /// True if the client answers for one of the groups of this question.
    pub(crate) fn is_asked(&self, letter: &DeadLetter) -> bool {
        let groups = letter
            .question
            .as_ref()
            .and_then(|question| question.people.as_object());
        groups.is_some_and(|groups| {
            self.may(|scopes| {
                scopes.approves(None) || groups.keys().any(|group| scopes.approves(Some(group)))
            })
        })
    }
}
