//! Finds what the next start changes for a project that has not yet run on this version. Each release replaces these checks by its own.

use super::DoctorCheck;
use crate::args::Global;
use crate::{context, paths};
use manes_policy::grants::{Edition, PEOPLE};
use manes_policy::topic::Topic;
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_workflow::{Step, Take};
use std::collections::BTreeSet;

/// The check of a project whose ledger comes from an earlier version.
pub(super) const BEFORE: &str = "upgrade";
/// The check of a project without a ledger, which may be new or a checkout of an old one.
const UNKNOWN: &str = "since 0.6";

/// What changes, and the upgrade step.
type Change = (String, String);

pub(super) fn checks(global: &Global) -> Vec<DoctorCheck> {
    // Other checks report a manifest or a ledger that cannot be read.
    let Ok(manifest) = context::unreviewed_manifest(global) else {
        return Vec::new();
    };
    let reader = context::open_reader(&paths::ledger(global)).ok();
    let (what, changes) = match reader.and_then(|reader| query::edition(&reader).ok()?) {
        Some(Edition::Current) => return Vec::new(),
        Some(Edition::Before0_7) => (
            BEFORE,
            [of_lines(&manifest), of_features(&manifest)].concat(),
        ),
        None => (UNKNOWN, of_lines(&manifest)),
    };
    let check = |(found, step)| DoctorCheck::open(what, found, step);
    changes.into_iter().map(check).collect()
}

fn of_lines(manifest: &Manifest) -> Vec<Change> {
    let names = manifest.agent.keys().chain(manifest.capability.keys());
    let grants = names.filter_map(|name| manifest.grants(name));
    let changes = BTreeSet::from_iter(grants.flat_map(|grants| grants.changed_lines()));
    changes.into_iter().collect()
}

/// The names of the sections that a change concerns.
fn those<'a, T: 'a>(
    sections: impl IntoIterator<Item = (&'a String, &'a T)>,
    is_concerned: impl Fn(&T) -> bool,
) -> Vec<&'a str> {
    let concerned = sections
        .into_iter()
        .filter(|(_, section)| is_concerned(section));
    concerned.map(|(name, _)| name.as_str()).collect()
}

fn of_features(manifest: &Manifest) -> Vec<Change> {
    let mut changes = Vec::new();
    for (names, change, step) in [
        of_calls(manifest),
        of_workflows(manifest),
        of_services(manifest),
        of_privacy(manifest),
        of_stored_files(manifest),
        of_edges(manifest),
    ]
    .concat()
    {
        if !names.is_empty() {
            changes.push((format!("{}: {change}", names.join(", ")), step.to_owned()));
        }
    }
    if let Err(refusal) = manes_build::unseen_grants::check(manifest) {
        let step = "do that now, because builds refuse the grant".to_owned();
        changes.push((refusal.to_string(), step));
    }
    changes.push((
        "`manes up` now prints the link to its dashboard only to a terminal".to_owned(),
        "let scripts call `manes dashboard`".to_owned(),
    ));
    changes.push((
        "some routes and commands now refuse what they used to guess, such as a requeue after a write".to_owned(),
        "check your clients and scripts against the list of breaks in the changelog".to_owned(),
    ));
    changes
}

/// The sections that a change concerns, the change, and the upgrade step.
type Feature<'a> = (Vec<&'a str>, &'static str, &'static str);

fn of_calls(manifest: &Manifest) -> Vec<Feature<'_>> {
    let code = || (manifest.agent.iter()).filter(|(name, _)| !manifest.role.contains_key(*name));
    let written_in = |endings: &[&str]| {
        those(code(), |agent| {
            let ending = agent.source.as_ref().and_then(|source| source.extension());
            agent.function.is_none()
                && ending.is_some_and(|ending| endings.iter().any(|own| ending == *own))
        })
    };
    vec![
        (
            those(code(), |agent| !agent.tools.is_empty()),
            "a tool's answer that was cut, or that is the first page of a list, is now an error",
            "ask the tool for less, or let a role call it",
        ),
        (
            those(&manifest.agent, |agent| {
                !manifest.agent_grants(agent).apis.is_empty()
            }),
            "restrictions on requests now judge the tools of web APIs too",
            "check `manes grants show`, and narrow a restriction that is not meant for them",
        ),
        (
            those(&manifest.capability, |own| {
                let grants = manifest.capability_grants(own);
                grants.restrict.len() > own.restrict.len() || !grants.flows.is_empty()
            }),
            "shared restrictions on requests now cover this capability",
            "move a restriction that is meant only for agents into their sections",
        ),
        (
            those(code(), |agent| {
                manifest.agent_grants(agent).may_await_bodies()
            }),
            "a request whose body a rule needs is now held, and denied if it exceeds `call_kib`",
            "narrow the rule's path, or raise `call_kib`",
        ),
        (
            those(&manifest.capability, |own| {
                !own.directories.is_empty() || !own.http.is_empty()
            }),
            "an attempt now fails if this component's state cannot be restored after an approval or a crash",
            "answer the waiting questions before the upgrade",
        ),
        (
            written_in(&["py", "js", "mjs", "ts"]),
            "after its next build, a handler that calls `emit` and returns nothing rejects its event",
            "write `return emit(…)`, or `return []`",
        ),
        (
            written_in(&["js", "mjs", "ts"]),
            "after its next build, a time zone or a 64-bit integer that JavaScript would round throws an error",
            "add the offset yourself, and declare such numbers as strings",
        ),
        (
            written_in(&["js", "mjs", "ts", "go", "c", "cpp", "cc", "cxx"]),
            "a delay is no longer cut to 30 days, and after its next build, one above 49 days is refused",
            "wait in several steps, and run `manes build`, because the old SDK cuts a long delay itself",
        ),
    ]
}

fn of_workflows(manifest: &Manifest) -> Vec<Feature<'_>> {
    let with_step =
        |has: fn(&Step) -> bool| those(&manifest.workflow, |own| own.steps.iter().any(has));
    vec![
        (
            with_step(|step| {
                step.guards()
                    .chain(&step.until)
                    .chain(step.vote())
                    .next()
                    .is_some()
            }),
            "a condition that meets a missing field, another type or another spelling now fails the workflow",
            "write `?` after an optional field, and add unless = \"STEP.FIELD? = null\" if the step is then to be skipped",
        ),
        (
            with_step(|step| matches!(step.take, Some(Take::Most(_) | Take::Merge))),
            "a tie under `most`, or a `merge` of answers that disagree, now fails its step",
            "break ties with `weights`, and give answers with the same field a step each",
        ),
        (
            with_step(|step| step.targets.iter().any(|target| target.starts_with(PEOPLE))),
            "after a person's change, the approvals that apply to the new values are now asked, also again",
            "put the approvals that change values first",
        ),
        (
            with_step(|step| step.undo.is_some()),
            "a cancellation now undoes the steps, and the `undo` of a step is left out if its inner workflow has undone itself",
            "use `manes cancel --no-undo` to freeze a workflow",
        ),
    ]
}

fn of_privacy(manifest: &Manifest) -> Vec<Feature<'_>> {
    let names = manifest.agent.keys().map(String::as_str);
    let topics = manifest.agent.values().flat_map(|agent| &agent.subscribe);
    let topics = BTreeSet::from_iter(topics.map(|topic| topic.as_str()));
    let is_unclear = |topic: &&str| {
        let parsed = topic.parse::<Topic>();
        parsed.is_ok_and(|topic| manifest.answerers(&topic).doubt.is_some())
    };
    vec![
        (
            names
                .filter(|name| manifest.remembers_per_user(name))
                .collect(),
            "a client's event without a user is now refused if it can reach this memory or store",
            "name a user, or write memory = \"shared\" for a role; with store = \"agent/store/\", all users of a program share one store instead of their own",
        ),
        (
            topics.into_iter().filter(is_unclear).collect(),
            "chats on this topic are now refused, because it is unclear which agent answers",
            "set `answered_by` in [chat] if clients chat there",
        ),
        (
            those(&manifest.agent, |agent| {
                let mut rules = agent.models.iter();
                rules.any(|rule| rule.name().ends_with("/stored") || rule.name().ends_with("/*"))
            }),
            "OpenAI now stores a response only on request, so `previous_response_id` may find nothing",
            "send `store: true`, or write extra_body = { store = true } in the section of the model",
        ),
    ]
}

fn of_services(manifest: &Manifest) -> Vec<Feature<'_>> {
    let unwritten = ["retry_for", "keep_alive"].into_iter();
    let is_written = |key: &str| {
        manifest
            .text()
            .lines()
            .any(|line| line.trim_start().starts_with(key))
    };
    vec![
        (
            unwritten.filter(|key| !is_written(key)).collect(),
            "an event now waits out an outage for an hour, and a slow answer gets white space after 30 seconds",
            "write \"off\" to keep the earlier behaviour",
        ),
        (
            those(&manifest.model, |model| model.uses.starts_with("ollama")),
            "Ollama now refuses a conversation that exceeds its context, instead of cutting it",
            "raise `num_ctx` in `extra_body`",
        ),
        (
            those(&manifest.model, |model| {
                let is_cloud = ["bedrock", "vertex"]
                    .iter()
                    .any(|cloud| model.uses.starts_with(cloud));
                is_cloud && model.url.is_none() && model.region.is_none()
            }),
            "the variables of the cloud now count in the same way for every section, and must agree",
            "write `region` into the section",
        ),
        (
            Vec::from_iter(manifest.agent_without_model()),
            "`manes up --listen`, subjects of NATS and budgets in dollars now need a section for its model",
            "add [model.default]",
        ),
        (
            Vec::from_iter(manifest.memory.model.as_deref()),
            "a search of the memory now fails while this model does not answer",
            "handle the error, or remove `model` from [memory]",
        ),
        (
            those(&manifest.sign_in, |issuer| issuer.claims.is_empty()),
            "the anonymous users of Supabase and Firebase can no longer sign in",
            "admit them in `claims` if you want them",
        ),
        (
            those(&manifest.workspace, |_| true),
            "an export now writes changed git settings and hooks as NAME.from-workspace",
            "read such a file, and rename it",
        ),
    ]
}

fn of_stored_files(manifest: &Manifest) -> Vec<Feature<'_>> {
    vec![
        (
            [
                those(&manifest.agent, |agent| agent.function.is_some()),
                those(&manifest.sandboxed_mcp, |_| true),
            ]
            .concat(),
            "after its next build, a program gets only the modules that it imports, and the files that Git tracks",
            "run `manes build`, and apply the printed line for each file or folder that the program needs",
        ),
        (
            those(&manifest.agent, |agent| agent.outside.is_some()),
            "a process of outside code now serves one user, so others no longer see its variables",
            "keep shared data in a database or a granted folder",
        ),
        (
            those(&manifest.workspace, |_| true),
            "a new copy now lacks what git ignores, and the logins and commands in .git/config",
            "name an ignored folder in `read`, and replace any token that the template has contained",
        ),
    ]
}

fn of_edges(manifest: &Manifest) -> Vec<Feature<'_>> {
    vec![
        (
            those(&manifest.agent, |agent| agent.serve),
            "an overloaded server now answers 429, unless its `queue_max` is set",
            "let clients repeat the request, or write limits = { queue_max = 1000 }",
        ),
        (
            those(&manifest.agent, |agent| agent.serve),
            "a queued request or a stream now ends with its connection, also at a restart",
            "send an `Idempotency-Key` if the work must go on",
        ),
        (
            those(&manifest.nats.inputs, |input| {
                input.stream.is_some() && input.start.is_none()
            }),
            "a section of [nats.in] that has no consumer yet now needs `start` if its stream has messages",
            "write start = \"all\" or start = \"new\", unless the section has run before",
        ),
        (
            those(&manifest.nats.inputs, |input| input.stream.is_some()),
            "after a restore, this section of [nats.in] now replaces its consumer",
            "let its NATS user publish on $JS.API.CONSUMER.DELETE.STREAM.*, with the name of its stream",
        ),
        (
            those(&manifest.nats.inputs, |_| true),
            "for [nats.in], a CloudEvent's data is now JSON only with the type */json or */*+json, and the escapes in its headers must be UTF-8",
            "correct the senders that do otherwise",
        ),
        (
            those(&manifest.nats.outputs, |output| output.stream.is_some()),
            "this section of [nats.out] now looks in its stream before it repeats an old event, and an event on a subject that the stream lacks becomes a dead letter",
            "let its NATS user publish on $JS.API.STREAM.MSG.GET.STREAM, with the name of its stream",
        ),
    ]
}
