//! The tools that a program defines itself, as components and records describe them.
//!
//! The SDK calls `own/NAME` before the body of such a tool, so rules and approvals see an ordinary call. The answer says that the
//! guest may run the body, or it comes from a process outside. Further *steps* of the call are named `own/NAME:STEP`. They need no
//! rule, because they can only report on a call or continue one that a rule has allowed.

use manes_format::ids::Digest;
use manes_policy::grants::{Restriction, Rule};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub const SERVER: &str = "own";
/// The setting with an agent's section `outside`, or `null`. Without it, a server with the name [`SERVER`] is not the host's.
pub const SETTING: &str = "manes.own";
/// The step with which the guest reports the result of a body that it has run.
pub const RESULT: &str = ":result";
/// The step that gives a process the response to its request.
pub const CONTINUE: &str = ":continue";
/// The step that describes an object of the process.
pub const DESCRIBE: &str = ":describe";
/// The step that applies the rules to the calls in a model's answer. It belongs to no tool.
pub const ANSWER: &str = ":answer";
/// Why a program does not run whose SDK leaves less to the host than the present one.
pub const REBUILD: &str = "the program was built by an earlier version of Manes, and would apply its rules by itself; build it again with \
    `manes deploy`, or with `manes apply` if you use no versions";
/// Stands between the text of a program and its [`BuiltTools`].
pub const SEPARATOR: &str = "\0manes:own\0";

/// The name of `tool` without its server, if it belongs to the program of an agent with these settings.
#[must_use]
pub fn tool<'a>(tool: &'a str, settings: &BTreeMap<String, String>) -> Option<&'a str> {
    unprefixed(tool).filter(|_| settings.contains_key(SETTING))
}

fn unprefixed(tool: &str) -> Option<&str> {
    tool.strip_prefix(SERVER)?.strip_prefix('/')
}

/// True for a further step of a call.
#[must_use]
pub fn is_step(tool: &str) -> bool {
    unprefixed(tool).is_some_and(|name| {
        is_pure_step(name) || [CONTINUE, DESCRIBE].iter().any(|step| name.ends_with(step))
    })
}

/// True for a step that the host answers from its arguments alone. `name` lacks the server.
#[must_use]
pub fn is_pure_step(name: &str) -> bool {
    name.ends_with(RESULT) || name == ANSWER
}

/// The rules for the server, each with its name without the server.
pub fn rules(all: &[Rule]) -> impl Iterator<Item = (&str, &Rule)> {
    all.iter()
        .filter_map(|rule| Some((unprefixed(rule.name())?, rule)))
}

/// The same for restrictions.
pub fn restrictions(all: &[Restriction]) -> impl Iterator<Item = (&str, &Restriction)> {
    all.iter()
        .filter_map(|line| Some((unprefixed(line.tool()?)?, line)))
}

/// The fields that the host reads in the arguments of a step, and in the data of an output.
#[derive(Debug, Deserialize)]
pub struct Step {
    /// The key of the call, which all of its steps repeat.
    pub call: Digest,
    /// The result of a body in the sandbox.
    pub text: Option<String>,
    failed: Option<bool>,
    raise: Option<IgnoredAny>,
    inside: Option<IgnoredAny>,
    request: Option<IgnoredAny>,
}

impl Step {
    /// Reads the JSON that belongs to a call of `tool`.
    #[must_use]
    pub fn of(tool: &str, json: &str) -> Option<Self> {
        unprefixed(tool)?;
        serde_json::from_str(json).ok()
    }

    /// Reads the outcome of a call of `tool`, as the JSON of a value or of its record.
    #[must_use]
    pub fn in_outcome(tool: &str, outcome: &serde_json::Value) -> Option<Self> {
        let data = outcome.get("ok")?.get("data")?;
        Self::of(tool, data.get(0).unwrap_or(data).as_str()?)
    }

    /// True if a later step brings the result.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.inside.is_some() || self.request.is_some()
    }

    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.raise.is_some() || self.failed == Some(true)
    }
}

/// True if the outcome of a tool can be the source of an argument. A text of the guest itself proves nothing.
#[must_use]
pub fn is_evidence(tool: &str, outcome: &serde_json::Value) -> bool {
    !is_step(tool) && Step::in_outcome(tool, outcome).is_none_or(|step| !step.is_open())
}

/// The part of a manifest that the build of a program depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// The names in its rules.
    pub rules: BTreeSet<String>,
    pub outside: Vec<String>,
}

impl Wanted {
    #[must_use]
    pub fn new(tools: &[Rule], restrict: &[Restriction], outside: Vec<String>) -> Self {
        Self {
            rules: rules(tools)
                .map(|(name, _)| name)
                .chain(restrictions(restrict).map(|(name, _)| name))
                .map(str::to_owned)
                .collect(),
            outside,
        }
    }
}

/// What the build has found and packed. It is a part of the component, so the ledger stores it under the same digest.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BuiltTools {
    pub wanted: Wanted,
    pub tools: Vec<BuiltTool>,
    pub process: Option<BuiltProcess>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BuiltTool {
    pub name: String,
    pub outside: bool,
    /// `None` if the sources do not show them.
    pub parameters: Option<Vec<String>>,
    /// True if the sources only mention its name, so that no function asks the host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dispatched: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BuiltProcess {
    /// `{code}` stands for the folder with `files`.
    pub command: Vec<String>,
    pub files: BTreeMap<String, String>,
    /// The paths of the installed libraries.
    pub needs: Vec<String>,
    /// True if the process has tools whose names only it knows, such as those of a toolkit.
    pub dynamic: bool,
}

impl BuiltTools {
    /// True if the process has to answer a call of this tool.
    #[must_use]
    pub fn is_outside(&self, name: &str) -> bool {
        let known = self
            .tools
            .iter()
            .filter(|tool| tool.name == name)
            .map(|tool| tool.outside)
            .max();
        self.process
            .as_ref()
            .is_some_and(|process| known.unwrap_or(process.dynamic))
    }
}
