//! The place at which a recorded turn stands in for the world, while changed agents run it again.
//!
//! It lies behind the call path, so today's grants, approvals and limits apply as usual.

use super::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure,
};
use crate::abort::AbortReason;
use crate::content::pictures::Picture;
use crate::journal::AttemptContext;
use manes_format::value::Value;
use manes_ledger::Entry;
use std::fmt::Debug;
use std::sync::Arc;

/// The note of a call that holds its [`ProviderFactory::settings`].
pub const SETTINGS: &str = "settings";

/// Decides about each call of an agent, and about each request of any guest.
pub trait Past: Send + Sync + Debug {
    /// What an agent got with this event.
    fn inputs(&self, agent: &str, event: &Entry) -> Inputs;

    /// Answers a call, or passes it on.
    fn answer<'a>(
        &'a self,
        call: ProviderCall<'a>,
        real: &'a mut RealProvider,
    ) -> BoxFuture<'a, ProviderAnswer>;

    /// The result of a request, with the type that `http-calls` returns. The request is sent only after `None`.
    fn respond(
        &self,
        attempt: &AttemptContext,
        method: &str,
        url: &str,
        body: &[u8],
    ) -> Option<Result<Option<Value>, AbortReason>>;

    /// True if some reads reach their servers, and so need real credentials.
    fn has_real_reads(&self) -> bool;

    /// Ends a run that can say nothing about the change, for this reason.
    fn give_up(&self, why: String) -> AbortReason {
        AbortReason::Denied(why)
    }
}

/// The inputs of an attempt that depend on its time, or on earlier turns.
#[derive(Debug)]
pub struct Inputs {
    pub event: Entry,
    /// The messages about failed turns.
    pub unfinished: Option<String>,
    pub files: Vec<Picture>,
}

/// The provider behind stubs. The first call that reaches it creates its instance.
#[derive(Debug)]
pub struct RealProvider {
    pub name: String,
    pub guest: GuestContext,
    /// `None` for an interface that no capability provides.
    pub factory: Option<Arc<dyn ProviderFactory>>,
    pub(crate) instance: Option<Box<dyn Provider>>,
}

impl RealProvider {
    pub async fn call(&mut self, call: ProviderCall<'_>) -> ProviderAnswer {
        match self.instance(call.agent_call).await {
            Ok(real) => real.call(call).await,
            Err(failure) => Err(failure).into(),
        }
    }

    pub(crate) async fn instance(
        &mut self,
        agent_call: u64,
    ) -> Result<&mut Box<dyn Provider>, ProviderFailure> {
        let missing = || ProviderFailure::Trap(format!("the test has no provider {}", self.name));
        if self.instance.is_none() {
            let factory = self.factory.as_ref().ok_or_else(missing)?;
            self.instance = Some(factory.instantiate(&self.guest, agent_call).await?);
        }
        self.instance.as_mut().ok_or_else(missing)
    }
}
