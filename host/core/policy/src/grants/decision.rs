//! The decision of the policy about one action.

use super::conditions::Approval;
use crate::marks;
use std::collections::BTreeSet;

/// The rule of denials that no grant could change.
pub const NEVER: &str = "never";

/// The rule of denials because a grant is missing.
pub(super) const MISSING: &str = "default";

/// Whether an action is allowed, and the rule that decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The action is allowed.
    Allow {
        /// The grant that allows it, for example `http[0] GET example.com/`; `base` for actions
        /// that every agent may do.
        rule: String,
        /// The groups of people that first have to approve the call. `None` if no approval is necessary.
        approvers: Option<BTreeSet<String>>,
    },
    /// The action is denied.
    Deny {
        /// `default` if a grant is missing, `never` if no grant could allow the action.
        rule: String,
        /// The denied action, for example `GET example.com/`. With the rule `never` it may be the
        /// reason instead.
        action: String,
        /// The manifest line that would allow the action; `None` if no line could.
        allow_with: Option<String>,
    },
}

impl Decision {
    /// Allowed for every agent.
    pub(super) fn base() -> Self {
        Self::Allow {
            rule: "base".to_owned(),
            approvers: None,
        }
    }

    /// Allowed by grant number `index` of a list in the manifest.
    pub(super) fn by(list: &str, index: usize, grant: &str) -> Self {
        Self::Allow {
            rule: format!("{list}[{index}] {grant}"),
            approvers: None,
        }
    }

    /// The same decision, if people approve the call.
    pub(super) fn after(self, approval: &Approval) -> Self {
        match self {
            Self::Allow { rule, .. } => Self::Allow {
                rule,
                approvers: Some(approval.group.iter().cloned().collect()),
            },
            denied @ Self::Deny { .. } => denied,
        }
    }

    /// The same decision, if this group of people approves the call.
    pub(super) fn after_group(mut self, group: &str) -> Self {
        if let Self::Allow { approvers, .. } = &mut self {
            let groups = approvers.get_or_insert_default();
            groups.insert(group.to_owned());
        }
        self
    }

    /// Denied because a grant is missing.
    pub(super) fn missing(action: String, allow_with: String) -> Self {
        Self::Deny {
            rule: MISSING.to_owned(),
            action,
            allow_with: Some(allow_with),
        }
    }

    /// Denied, and no grant could allow it.
    pub(super) fn never(action: String) -> Self {
        Self::Deny {
            rule: NEVER.to_owned(),
            action,
            allow_with: None,
        }
    }

    /// The same decision, for a rule in another section of the manifest than the agent's.
    pub(super) fn in_section(self, section: &str) -> Self {
        match self {
            Self::Deny {
                rule,
                action,
                allow_with: Some(line),
            } => Self::Deny {
                rule: format!("{section} {rule}"),
                action,
                allow_with: Some(format!("{line}{}{section}", marks::IN_SECTION)),
            },
            other => other,
        }
    }

    /// The groups of people that first have to approve the call. `None` if no approval is necessary. Without a
    /// group, any client of the host can approve it.
    #[must_use]
    pub const fn approvers(&self) -> Option<&BTreeSet<String>> {
        match self {
            Self::Allow { approvers, .. } => approvers.as_ref(),
            Self::Deny { .. } => None,
        }
    }

    /// Whether the action is allowed, now or after an approval.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        matches!(self, Self::Allow { .. })
    }

    /// The rule that decided.
    #[must_use]
    pub fn rule(&self) -> &str {
        match self {
            Self::Allow { rule, .. } | Self::Deny { rule, .. } => rule,
        }
    }

    /// Allowed only if both are allowed. The rule then names both rules, and both approvals are necessary.
    /// Otherwise the first denial counts.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (
                Self::Allow {
                    rule: one,
                    approvers,
                },
                Self::Allow {
                    rule: other,
                    approvers: more,
                },
            ) => Self::Allow {
                rule: match one == other {
                    true => one,
                    false => format!("{one}, {other}"),
                },
                approvers: match (approvers, more) {
                    (Some(one), Some(other)) => Some(one.into_iter().chain(other).collect()),
                    (one, other) => one.or(other),
                },
            },
            (denied @ Self::Deny { .. }, Self::Allow { .. } | Self::Deny { .. }) => denied,
            (Self::Allow { .. }, denied @ Self::Deny { .. }) => denied,
        }
    }
}
