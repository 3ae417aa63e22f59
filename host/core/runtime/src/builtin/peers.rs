//! Answers the calls of `manes:flow/peers`: the agents that handle a topic now.

use super::tasks::interface;
use crate::behavior::Behaviors;
use crate::router::{Peer, RouterCommand};
use manes_engine::abort::AbortReason;
use manes_engine::interface::WitError;
use manes_engine::journal::Journal;
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_format::value::Value;
use manes_policy::classifier::PEERS;
use manes_policy::topic::Topic;
use serde_json::{Value as Json, json};
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// The name of the provider in records.
const NAME: &str = "peers";

/// The agents of this host as a capability. Its agents hold the capability, so it must not keep the router alive.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(crate) fn capability(
    router: mpsc::WeakSender<RouterCommand>,
    behaviors: Arc<Behaviors>,
) -> Result<BuiltinCapability, WitError> {
    let interfaces = interface(PEERS)?;
    let create = move |guest: &GuestContext, interfaces| PeerInstance {
        interfaces,
        journal: guest.journal.clone(),
        router: router.clone(),
        behaviors: behaviors.clone(),
    };
    Ok(BuiltinCapability::new(NAME, interfaces, create).only_on_leader())
}

#[derive(Debug)]
struct PeerInstance {
    interfaces: BuiltinInterfaces,
    journal: Journal,
    router: mpsc::WeakSender<RouterCommand>,
    behaviors: Arc<Behaviors>,
}

impl PeerInstance {
    /// The agents that subscribe to this topic, by name, as `list<peer>`.
    async fn find(&self, topic: Topic) -> Result<Json, ProviderFailure> {
        let stopped = || {
            let why = "the host is stopping".to_owned();
            ProviderFailure::Ended(AbortReason::Ledger(why))
        };
        let router = self.router.upgrade().ok_or_else(stopped)?;
        let (reply, answer) = oneshot::channel();
        let command = RouterCommand::Peers {
            topic: Some(topic),
            reply,
        };
        router.send(command).await.map_err(|_| stopped())?;
        drop(router);
        let now = self.journal.system().clock.now_ns();
        let mut found = Vec::new();
        for peer in answer.await.map_err(|_| stopped())? {
            let behavior = self.behaviors.compare(&peer.name, &peer.recent).await;
            let behavior = behavior.map_err(|error| ProviderFailure::Trap(error.to_string()))?;
            let Peer {
                name,
                queued,
                free,
                recent,
            } = peer;
            found.push(json!({
                "name": name,
                "queued": queued,
                "free": free,
                "failing": recent.is_failing(now),
                "deviation": behavior.map(|behavior| behavior.deviation),
            }));
        }
        Ok(found.into())
    }

    async fn answer(&self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let topic = call.args.first().and_then(Value::as_str);
        let topic = topic.unwrap_or_default();
        let answer = match topic.parse() {
            Ok(topic) => json!({ "ok": self.find(topic).await? }),
            Err(error) => json!({ "err": format!("invalid topic {topic:?}: {error}") }),
        };
        self.interfaces.answer(call.function, &answer)
    }
}

impl Provider for PeerInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.answer(call))
    }
}
