//! Who a client is, and what it may do. Each listener decides who its clients are, and each route says whom it admits.

use crate::error::RouteError;
use crate::ids;
use axum::Extension;
use axum::extract::{FromRequestParts, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::request::Parts;
use manes_api::{DeadLetter, ErrorCode, Scopes};
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_ledger::{Entry, RecordQuery};
use manes_runtime::host::Token;
use std::sync::Arc;

/// The client of a request. The layer of a listener puts it into the extensions of each request.
#[derive(Debug, Clone)]
pub struct Principal {
    /// The name that the ledger records, as in `client/cli`.
    pub(crate) name: Arc<str>,
    rights: Rights,
}

#[derive(Debug, Clone)]
enum Rights {
    /// The user of the host.
    All,
    Token(Arc<Token>),
    /// A client without a token.
    Stranger,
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
    /// Tokens that approve or operate.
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
            Self::Decide => "a token with `--approve` or `--operate`",
            Self::Read => "a token with `--read` or `--operate`",
            Self::Operate => "a token with `--operate`",
            Self::Socket => "the Unix socket",
        }
    }

    fn admits(self, scopes: &Scopes) -> bool {
        match self {
            Self::Public | Self::Token => true,
            Self::Topics => !scopes.topics.is_empty(),
            Self::Decide => scopes.operate || !scopes.approve.is_empty(),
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
        rights: Rights::All,
    })
}

/// Refuses the clients that a route does not admit.
pub(crate) async fn admit(
    State(access): State<Access>,
    principal: Principal,
    request: Request,
    next: Next,
) -> Result<Response, RouteError> {
    match &principal.rights {
        Rights::Stranger if access != Access::Public => Err(unauthenticated()),
        Rights::Token(token) if !access.admits(&token.view.scopes) => {
            Err(principal.forbidden(&format!("use this route, which needs {}", access.needs())))
        }
        _ => Ok(next.run(request).await),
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
        parts.extensions.get().cloned().ok_or_else(unauthenticated)
    }
}

impl Principal {
    pub(crate) fn of_token(token: Arc<Token>) -> Self {
        Self {
            name: format!("token/{}", token.view.name).into(),
            rights: Rights::Token(token),
        }
    }

    pub(crate) fn stranger() -> Self {
        Self {
            name: "stranger".into(),
            rights: Rights::Stranger,
        }
    }

    pub(crate) const fn token(&self) -> Option<&Arc<Token>> {
        match &self.rights {
            Rights::Token(token) => Some(token),
            Rights::All | Rights::Stranger => None,
        }
    }

    /// True for the user of the host, and for a token whose scopes pass the test.
    pub(crate) fn may(&self, test: impl FnOnce(&Scopes) -> bool) -> bool {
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

    /// The sender of the only flows that this client sees. `None` if it sees all.
    pub(crate) fn only_source(&self) -> Option<String> {
        (!self.may(Scopes::reads_all)).then(|| self.name.to_string())
    }

    /// True if the client has submitted this root event.
    pub(crate) fn has_started(&self, root: &Entry) -> bool {
        root.envelope.principal.as_deref() == Some(&self.name)
    }

    /// Finds a flow and its root event. For this client, the flows that it may not see do not exist.
    pub(crate) fn find_flow(
        &self,
        records: &impl Records,
        id: &str,
    ) -> Result<(FlowId, Entry), RouteError> {
        let missing = || {
            RouteError::new(
                ErrorCode::NotFound,
                format!("{} has no flow {id:?}", self.name),
            )
        };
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
            root.filter(|root| sees_all || self.has_started(root))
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
            |scopes| scopes.operate || self.has_started(&root),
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
