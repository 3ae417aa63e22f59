//! Joins the answers of all partitions.

mod answers;
mod deployments;
mod flow_stream;
mod flows;
mod memory;
mod positions;
mod usage;
mod verification;

pub use deployments::join as join_deployments;

use crate::call::Call;
use crate::member::Member;
use crate::reach::Merged;
use answers::Answers;
use axum::response::Response;
use http::Method;
use manes_api::{ApiError, DeadLetter, Scopes, ThreadView, ThreadsQuery, UsageQuery};
use manes_engine::content::memory_keys::{self, Owner};
use manes_runtime::manifest::home_of;

pub(crate) async fn answer(
    member: &Member,
    kind: Merged,
    mut call: Call,
) -> Result<Response, ApiError> {
    if let Some(number) = only_partition(kind, &call, member.peers.own.count) {
        return member.ask(number, &call).await;
    }
    if call.head.method == Method::HEAD {
        call.head.method = Method::GET;
    }
    let same = |_| call.clone();
    Ok(match kind {
        Merged::Flows => flows::answer(member, &call).await?,
        Merged::FlowStream => flow_stream::answer(member, &call).await?,
        Merged::Verification => verification::answer(member, &call).await?,
        Merged::Threads => Answers::to(member, same).await?.join(threads),
        Merged::Letters => Answers::to(member, same).await?.join(letters),
        Merged::Memory => Answers::to(member, same)
            .await?
            .join(|pages| memory::join(pages, &call.query())),
        Merged::Deployments => Answers::to(member, same)
            .await?
            .join(|views| deployments::join(views, &member.host.manifest())),
        Merged::Usage => {
            // The steps of all partitions must begin together, whatever their clocks say.
            if call.parameter("since_ns").is_none() {
                let period = call.query::<UsageQuery>().period(member.host.now_ns());
                call = call.with_parameter("since_ns", Some(period.start));
            }
            Answers::to(member, |_| call.clone())
                .await?
                .join(usage::join)
        }
    })
}

/// The partition that has the whole answer, because the request concerns one user.
fn only_partition(kind: Merged, call: &Call, count: u32) -> Option<u32> {
    let client = &call.client;
    let own = client
        .user_for(None)
        .filter(|_| !client.may(Scopes::reads_all));
    let user = match kind {
        Merged::Flows | Merged::Threads => call.parameter("user").or(own),
        Merged::FlowStream => own,
        Merged::Letters => own.filter(|_| client.may(|scopes| scopes.approve.is_empty())),
        Merged::Memory => match memory_keys::owner(&call.parameter("prefix")?)? {
            Owner::User(name) => Some(name),
            Owner::Flow(_) => None,
        },
        Merged::Usage | Merged::Deployments | Merged::Verification => None,
    };
    let is_thread = kind == Merged::Flows && call.parameter("thread").is_some();
    (user.is_some() || is_thread).then(|| home_of(user.as_deref(), count))
}

fn threads(lists: Vec<Vec<ThreadView>>) -> Vec<ThreadView> {
    let mut all = Vec::from_iter(lists.into_iter().flatten());
    all.sort_by(|one, other| other.time.cmp(&one.time));
    all.truncate(ThreadsQuery::MOST);
    all
}

fn letters(lists: Vec<Vec<DeadLetter>>) -> Vec<DeadLetter> {
    let mut all = Vec::from_iter(lists.into_iter().flatten());
    all.sort_by(|one, other| one.time.cmp(&other.time));
    all
}
