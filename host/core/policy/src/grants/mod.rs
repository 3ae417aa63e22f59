//! The policy: it decides whether a call is allowed, only from the facts of the call and the
//! grants.
//!
//! A call without a matching grant is denied, and a grant can only add permissions. A restriction can only take them away. Each decision
//! names its rule. A denial also names the narrowest manifest line that would allow the call, or
//! says that no line could.
//!
//! Invariants:
//! * Grants are read with the parsers of the call classifier, so that both sides of a comparison
//!   have the same normal form.
//! * A grant that can match nothing is an error when it is read. The error says how to correct the
//!   grant.
//! * A host name that resolves to a private address is never dialled ([`may_dial`]). Only a grant
//!   for the address itself, or for `localhost`, allows private addresses.
//! * An approval is the weakest grant: it counts only if no other grant allows the call.
//! * A capability claims the effects of its own functions. The operator can raise these effects,
//!   and no setting can lower them.

mod apis;
mod approval;
mod capability;
mod change;
mod conditional;
mod conditions;
mod decision;
mod declared;
mod denial;
mod directory;
mod effects;
mod egress;
mod evidence;
mod flow;
mod http;
mod legacy;
mod minimal;
mod once;
mod outline;
mod publish;
mod requests;
mod restriction;
mod review;
mod rule;
#[cfg(feature = "schema")]
mod schema;
mod set;
mod sums;
mod target;
#[cfg(test)]
mod tests;

pub use apis::WebApi;
pub use approval::{
    ANSWER_SECONDS_MAX, ApproverGroup, Approvers, Verdict, Vote, answer_time_s, may_answer, verdict,
};
pub use capability::{CapabilityGrant, CapabilityGrantError, OnUnknown};
pub use change::{ChangeCheck, with_change};
pub use conditional::request_url;
pub use conditions::{
    ConditionError, Conditions, EVENT, HOME, Truth, WORKSPACE, list_place, seen_at, value_at,
};
pub use decision::{Decision, NEVER};
pub use declared::Declared;
pub use denial::{budget_value, denial_message, denial_message_in, denied_value};
pub use directory::{DirectoryAccess, DirectoryGrant, DirectoryGrantError};
pub use effects::EffectClaims;
pub use egress::{is_public, may_dial, vet_addresses};
pub use evidence::{Evidence, is_respelling};
pub use flow::FlowRules;
pub use http::{HttpGrant, HttpGrantError};
pub use legacy::Edition;
pub use minimal::MinimalGrants;
pub use once::{Once, UsedValue};
pub use outline::{Catalog, Functions};
pub use publish::{PublishGrant, PublishGrantError};
pub use restriction::{RESTRICT, Restriction, RestrictionError};
pub use review::{
    Access, PROVIDER, Policy, Problem, ProblemKind, answer_slip, input_slip, sum_problem,
};
pub use rule::{Rule, RuleError};
pub use set::{Grants, PEOPLE, distinct_directories, variable_names};
