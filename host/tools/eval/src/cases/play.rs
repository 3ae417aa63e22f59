//! Runs a case with the real host and the built components. The ledger is in memory. The clock
//! stands still while there is work to do. Stubs replace everything outside the host.

use super::case::{self, CallStub, SubmittedEvent, TestCase};
use super::fit::{Fit, Rewording};
use super::people::People;
use super::stand_in::StandIn;
use super::stub_network::StubNetwork;
use crate::{HostParts, usage};
use anyhow::Context as _;
use manes_engine::content::memory_keys;
use manes_engine::content::own;
use manes_engine::content::snippet;
use manes_engine::content::turn;
use manes_engine::interface::InterfaceFunction;
use manes_engine::providers::script::OUTSIDE;
use manes_engine::providers::script::{Stub, StubAnswer, StubScript, is_ambient, text};
use manes_format::ids::FlowId;
use manes_format::value::Value;
use manes_ledger::{EmbeddedLedger, Ledger};
use manes_policy::classifier::MEMORY;
use manes_policy::grants::{DirectoryGrant, Grants};
use manes_runtime::host::{Host, PreparedManifest, Submission, SubmissionReceipt};
use manes_runtime::manifest::Manifest;
use manes_runtime::opening::with_manifest_line;
use manes_runtime::query::{self, FlowRecord};
use manes_system::{SeededEntropy, StillClock, System};
use manes_wiring::files;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// Time limit for a flow, on the virtual clock. A flow that has not ended by then waits for
/// something that will never happen.
const TIME_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// The parts that all cases share.
pub struct CaseRunner {
    pub manifest: Manifest,
    pub parts: HostParts,
}

/// A host in which the stubs of a case answer.
struct CaseHost {
    host: Host,
    script: Arc<StubScript>,
    rewording: Rewording,
}

/// Result of a case with real models.
pub(super) struct CaseEvaluation {
    pub(super) flows: Vec<FlowRecord>,
    /// Why a flow did not end.
    pub(super) unfinished: Option<&'static str>,
    /// The actions of the case that did not happen, and the writes that it does not have.
    pub(super) other_actions: Vec<String>,
    /// Names the free texts in which writes differ from their stubs.
    pub(super) reworded: Option<String>,
}

/// Result of running a case.
pub(super) struct CaseRun {
    pub(super) flows: Vec<FlowRecord>,
    /// Expected calls and requests that did not happen.
    pub(super) unmet: Vec<String>,
    /// Calls and requests without a stub.
    pub(super) unexpected: Vec<String>,
    /// For each `[[call]]`, whether it was used.
    pub(super) used: Vec<bool>,
    /// For each `[[http]]`, whether it was used.
    pub(super) sent: Vec<bool>,
    /// True if agents were still waiting for something at the end.
    pub(super) stuck: bool,
}

/// True if a role writes its history. The form of that is up to the version of Manes, so a recorded case must not depend on it.
fn stores_turn(stub: &Stub, roles: &[String]) -> bool {
    let key = stub.args.iter().flatten().next().and_then(Value::as_str);
    roles.contains(&stub.agent)
        && stub.function.unversioned() == MEMORY
        && ["put", "append", "remove"].contains(&stub.function.name.as_str())
        && key.is_some_and(|key| key.starts_with("thread/roles/"))
}

impl CaseRunner {
    /// Runs a case in a separate runtime with a paused clock.
    pub(super) fn play(&self, case: &TestCase) -> anyhow::Result<CaseRun> {
        let runtime = || {
            tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .start_paused(true)
                .build()
        };
        std::thread::scope(|scope| {
            let played = scope.spawn(|| runtime()?.block_on(self.perform(case)));
            played
                .join()
                .unwrap_or_else(|_| Err(anyhow::anyhow!("the host panicked")))
        })
    }

    async fn perform(&self, case: &TestCase) -> anyhow::Result<CaseRun> {
        let scratch =
            TempDir::new().context("failed to create a folder for the agents' directories")?;
        let mut manifest = self.staged(case, scratch.path())?;
        let roles: Vec<String> = manifest.role.keys().cloned().collect();
        let agents = manifest.agent.values_mut();
        agents.for_each(|section| section.concurrency = Some(1));
        let wire = StubNetwork::new(case)?;
        let time = humantime::parse_rfc3339_weak(&case.time).ok();
        let time = time.and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
        let time = time.ok_or_else(|| {
            usage(format!(
                "{}: invalid time {:?}; write it as 2026-11-21T10:00:00Z",
                case.path.display(),
                case.time
            ))
        })?;
        let system = System {
            clock: Arc::new(StillClock::at(
                u64::try_from(time.as_nanos()).unwrap_or(u64::MAX),
            )),
            entropy: Arc::new(SeededEntropy::new(1)),
            network: Arc::new(wire.clone()),
        };
        let CaseHost { host, script, .. } =
            Box::pin(self.start(case, manifest, system, None)).await?;
        let mut people = People::of(case);
        let played = submit(&host, case, &mut people).await;
        host.stop().await?;
        let (flows, stuck) = played?;
        let unused = script.unused();
        let unused = unused.iter().filter(|stub| !stores_turn(stub, &roles));
        let mut left: Vec<String> = unused.map(shown_line).collect();
        left.extend(people.unused());
        left.extend(
            wire.unmet()
                .into_iter()
                .map(|line| format!("request {line}")),
        );
        Ok(CaseRun {
            flows,
            unmet: left,
            unexpected: unexpected(&script, &wire),
            used: script.used(),
            sent: wire.used(),
            stuck,
        })
    }

    /// Runs a case with real models and real reads. Each flow has this much time.
    pub(super) async fn evaluate(
        &self,
        case: &TestCase,
        time_max: Duration,
    ) -> anyhow::Result<CaseEvaluation> {
        let wire = StubNetwork::new(case)?;
        let scratch =
            TempDir::new().context("failed to create a folder for the agents' directories")?;
        let manifest = self.staged(case, scratch.path())?;
        let started = self.start(case, manifest, System::real(), Some(&wire));
        let CaseHost {
            host,
            script,
            rewording,
        } = Box::pin(started).await?;
        let evaluated = evaluate_events(&host, case, time_max).await;
        match &evaluated {
            Ok(CaseEvaluation {
                unfinished: None, ..
            }) => host.stop().await?,
            _ => host.leave().await?,
        }
        Ok(CaseEvaluation {
            other_actions: other_actions(case, &script, &wire),
            reworded: rewording.note(),
            ..evaluated?
        })
    }

    /// Starts a host for the case. In an evaluation, which passes its `[[http]]`, the stubs answer only writes and what they have an answer for.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    async fn start(
        &self,
        case: &TestCase,
        mut manifest: Manifest,
        system: System,
        evaluated: Option<&StubNetwork>,
    ) -> anyhow::Result<CaseHost> {
        let reads_are_real = evaluated.is_some();
        if !reads_are_real {
            // No MCP program starts, so its folders need not exist.
            manifest
                .mcp
                .values_mut()
                .filter_map(|server| server.directories.as_mut())
                .for_each(Vec::clear);
            manifest
                .workspace
                .retain(|name, _| case.live.contains(name));
            // A search by words is the same in each run.
            manifest
                .documents
                .retain(|name, _| case.live.contains(name));
            manifest
                .documents
                .values_mut()
                .for_each(|folder| folder.model = None);
        }
        let prepared = PreparedManifest::compile(&self.parts.wasm, &manifest)
            .map_err(|error| with_manifest_line(&manifest, error))?;
        // The answers of a script are the same in each run.
        let scripted = manifest
            .model
            .iter()
            .filter(|(_, model)| model.uses.starts_with("script"));
        let scripted: Vec<String> = scripted.map(|(name, _)| name.clone()).collect();
        let has_scripts = !scripted.is_empty();
        // The tools in the sandbox are a part of the program under test.
        let own = manifest
            .agent
            .values()
            .find_map(|agent| agent.wanted_tools().map(|_| own::SERVER.to_owned()));
        // A real model writes other snippets.
        let has_snippets = reads_are_real
            && case.lasting
            && manifest
                .capability
                .values()
                .any(|section| section.kind() == snippet::SERVER);
        let live = case
            .live
            .iter()
            .cloned()
            .chain(scripted)
            .chain(own)
            .chain(
                manifest
                    .roles_with_skills()
                    .map(manes_runtime::manifest::skills_server),
            )
            .chain(has_snippets.then(|| snippet::SERVER.to_owned()))
            .collect();
        let stubs = lines(case, &manifest, &prepared)?;
        let rewording = Rewording::new(case);
        let mut script = StubScript::new(stubs, case.env.clone(), live);
        if reads_are_real || case.lasting {
            let agents = manifest.agent.values();
            let functions = agents.flat_map(|agent| {
                prepared
                    .imports(&manifest.resolve(&agent.component))
                    .collect::<Vec<_>>()
            });
            let has_all_tools = manifest.capability.values().all(|section| section.load);
            script = script.with_tolerance(Fit::new(
                case,
                rewording.clone(),
                reads_are_real,
                has_all_tools,
                functions,
            ));
        }
        let mut supplied = self.parts.services.all();
        if reads_are_real {
            script = script.with_real_reads();
        } else {
            supplied.models.take_if(|_| !has_scripts);
            (supplied.mcp, supplied.web_apis, supplied.embedders) = (None, None, None);
        }
        let script = Arc::new(script);
        let mut providers = self.parts.providers.clone();
        if let Some(network) = evaluated.filter(|_| has_stand_in(case)) {
            Arc::make_mut(&mut providers).past = Some(Arc::new(StandIn {
                script: script.clone(),
                network: network.clone(),
                rewording: rewording.clone(),
                files: case
                    .event
                    .iter()
                    .flat_map(|event| turn::files(&event.extensions))
                    .collect(),
            }));
        }
        let ledger: Arc<dyn Ledger> = Arc::new(EmbeddedLedger::in_memory(system.clone())?);
        let host = Host::start_prepared(
            ledger,
            self.parts.wasm.clone(),
            system,
            manifest.clone(),
            prepared
                .with_supplied(supplied)
                .with_providers(providers)
                .with_stubbed_tools(manes_wiring::described_tools(&manifest).await)
                .with_script(script.clone()),
        )
        .await;
        let host = host.map_err(|error| with_manifest_line(&manifest, error))?;
        for (key, value) in &case.memory {
            let full = memory_keys::of_audience(key, case.user.as_deref(), case.thread.as_deref())
                .transpose();
            let full = full.map_err(|_| {
                case.error_at(
                    value,
                    format!("{key:?} needs `user` or `thread` at the top of the case"),
                )
            })?;
            let text = Some(case::text(value.get_ref()));
            let written = host
                .change_memory(full.unwrap_or_else(|| key.clone()), text, "client/test")
                .await;
            written.map_err(|error| case.error_at(value, error))?;
        }
        host.begin().await?;
        Ok(CaseHost {
            host,
            script,
            rewording,
        })
    }

    /// The manifest for this case. Directories are copies.
    /// Capabilities are loaded for their types and declared effects, but only live ones get calls.
    fn staged(&self, case: &TestCase, scratch: &Path) -> anyhow::Result<Manifest> {
        let mut manifest = self.manifest.clone();
        let capabilities = manifest.capability.iter().map(|(name, section)| {
            if section.kind() == snippet::SERVER {
                snippet::SERVER
            } else {
                name
            }
        });
        let mut known: Vec<&str> = capabilities
            .chain(manifest.documents.keys().map(String::as_str))
            .chain(manifest.workspace.keys().map(String::as_str))
            .chain(
                manifest
                    .agent
                    .values()
                    .filter(|agent| agent.outside.is_some() || agent.native.is_some())
                    .map(|_| OUTSIDE),
            )
            .collect();
        known.dedup();
        if let Some(name) = case
            .live
            .iter()
            .find(|name| !known.contains(&name.as_str()))
        {
            let known = if known.is_empty() {
                "none".to_owned()
            } else {
                known.join(", ")
            };
            return Err(usage(format!(
                "{}: `live` names {name:?}, but the manifest has no such capability; it has: \
                 {known}",
                case.path.display()
            )));
        }
        let folder = manifest.folder.clone();
        for (name, section) in &mut manifest.capability {
            section.load = case.live.contains(name) || folder.join(&section.component).is_file();
        }
        // One answer of a case stands for a whole group, whose keys the case does not have.
        for group in manifest.people.values_mut() {
            group.keys.clear();
            group.needs = 1;
        }
        check_granted(case, &manifest)?;
        let mut copies = FolderCopies {
            case,
            scratch,
            folder,
            made: BTreeMap::new(),
        };
        let agents = manifest
            .agent
            .values_mut()
            .map(|section| &mut section.directories);
        let capabilities = manifest
            .capability
            .values_mut()
            .map(|section| &mut section.directories);
        for directories in agents.chain(capabilities) {
            *directories = directories
                .iter()
                .map(|grant| copies.of(grant))
                .collect::<anyhow::Result<_>>()?;
        }
        Ok(manifest)
    }
}

const fn has_stand_in(case: &TestCase) -> bool {
    case.lasting || !case.http.is_empty()
}

/// The calls and requests without a stub, as text.
fn unexpected(script: &StubScript, wire: &StubNetwork) -> Vec<String> {
    let calls = script
        .unexpected()
        .into_iter()
        .map(|(agent, function, args)| {
            let args: Vec<String> = args.iter().map(ToString::to_string).collect();
            format!("{agent} calls {function}({})", args.join(", "))
        });
    let requests = wire.unexpected().into_iter();
    calls
        .chain(requests.map(|line| format!("request {line}")))
        .collect()
}

fn other_actions(case: &TestCase, script: &StubScript, wire: &StubNetwork) -> Vec<String> {
    let mut found = Vec::new();
    for (call, used) in case.call.iter().zip(script.used()) {
        if call.action && !used {
            let args = call.args.as_ref().map_or("…", |args| args.get_ref());
            found.push(format!(
                "missing: {} calls {}({args})",
                call.agent.get_ref(),
                call.function.get_ref()
            ));
        }
    }
    for (http, used) in case.http.iter().zip(wire.used()) {
        if http.action && !used {
            let body = http.body.as_ref().map(case::text).unwrap_or_default();
            found.push(format!(
                "missing: request {} {body}",
                http.request.get_ref()
            ));
        }
    }
    // A program can catch the error of a refused request, and answer as if all were well.
    if has_stand_in(case) {
        found.extend(
            unexpected(script, wire)
                .iter()
                .map(|write| format!("not in the case: {write}")),
        );
    }
    found
}

/// Refuses names without a grant. Otherwise a typing error would look like an empty folder or
/// variable.
fn check_granted(case: &TestCase, manifest: &Manifest) -> anyhow::Result<()> {
    let agents = manifest
        .agent
        .values()
        .map(|section| manifest.agent_grants(section));
    let capabilities = manifest
        .capability
        .values()
        .map(|section| manifest.capability_grants(section));
    let grants: Vec<Grants> = agents.chain(capabilities).collect();
    let directories: BTreeSet<&str> = grants
        .iter()
        .flat_map(|g| &g.directories)
        .map(DirectoryGrant::guest)
        .collect();
    let variables: BTreeSet<&str> = grants
        .iter()
        .flat_map(|g| &g.env)
        .map(String::as_str)
        .collect();
    let file = case.path.display();
    for (key, names, granted) in [
        (
            "directories",
            case.directories.keys().collect::<Vec<_>>(),
            directories,
        ),
        ("env", case.env.keys().collect(), variables),
    ] {
        if let Some(name) = names
            .into_iter()
            .find(|name| !granted.contains(&name.as_str()))
        {
            let known: Vec<&str> = granted.into_iter().collect();
            let known = if known.is_empty() {
                "nothing".to_owned()
            } else {
                known.join(", ")
            };
            return Err(usage(format!(
                "{file}: `{key}` names {name:?}, which is not granted; granted are: {known}"
            )));
        }
    }
    Ok(())
}

/// Copies of granted directories. Agents that were granted the same folder share one copy.
struct FolderCopies<'a> {
    case: &'a TestCase,
    scratch: &'a Path,
    /// The folder of the manifest.
    folder: PathBuf,
    made: BTreeMap<PathBuf, PathBuf>,
}

impl FolderCopies<'_> {
    fn of(&mut self, grant: &DirectoryGrant) -> anyhow::Result<DirectoryGrant> {
        let next = self.scratch.join(self.made.len().to_string());
        let host = self.folder.join(grant.host());
        let to = self.made.entry(host).or_insert(next).clone();
        std::fs::create_dir_all(&to)?;
        if let Some(from) = self.case.directories.get(grant.guest()) {
            let file = &self.case.path;
            let from = file.parent().unwrap_or_else(|| Path::new(".")).join(from);
            files::copy(&from, &to)
                .map_err(|error| usage(format!("{}: {error:#}", file.display())))?;
        }
        Ok(DirectoryGrant::new(
            to.to_string_lossy(),
            grant.guest(),
            grant.access(),
        )?)
    }
}

/// Submits the events one after the other, and waits for the end of each flow.
async fn submit(
    host: &Host,
    case: &TestCase,
    people: &mut People<'_>,
) -> anyhow::Result<(Vec<FlowRecord>, bool)> {
    let mut flows: Vec<(FlowId, bool)> = Vec::new();
    for (place, event) in case.event.iter().enumerate() {
        let submitted = submit_event(host, case, place, event).await?;
        let ended = tokio::select! {
            biased;
            ended = tokio::time::timeout(TIME_MAX, host.flow_ended(&submitted)) => ended,
            failed = people.answer(host) => match failed? {},
        };
        flows.push((submitted.flow, ended.is_ok()));
    }
    let stuck = flows.iter().any(|(_, ended)| !ended);
    let flows = flows
        .iter()
        .map(|(flow, _)| played(host, *flow))
        .collect::<Result<_, _>>()?;
    Ok((flows, stuck))
}

/// The records of a flow with their credentials, which the case itself has provided and may expect.
fn played(
    host: &Host,
    flow: manes_format::ids::FlowId,
) -> Result<FlowRecord, manes_ledger::LedgerError> {
    let mut record = query::gather(host.ledger(), flow)?;
    record.open(&manes_engine::credentials::Credentials::default());
    Ok(record)
}

/// Like [`submit`], on a real clock. Stops at the first flow that does not end.
async fn evaluate_events(
    host: &Host,
    case: &TestCase,
    time_max: Duration,
) -> anyhow::Result<CaseEvaluation> {
    let mut flows = Vec::new();
    let mut unfinished = None;
    let mut people = People::of(case);
    for (place, event) in case.event.iter().enumerate() {
        let submitted = submit_event(host, case, place, event).await?;
        let lacks_answer = async {
            loop {
                host.flow_needs_answer(&submitted).await?;
                if !people.answer_open(host).await? {
                    return anyhow::Ok(());
                }
            }
        };
        tokio::select! {
            ended = host.flow_ended(&submitted) => ended?,
            waits = lacks_answer => {
                waits?;
                unfinished = Some("waits for a person");
            }
            () = tokio::time::sleep(time_max) => unfinished = Some("did not end in time"),
        }
        flows.push(played(host, submitted.flow)?);
        if unfinished.is_some() {
            break;
        }
    }
    Ok(CaseEvaluation {
        flows,
        unfinished,
        other_actions: Vec::new(),
        reworded: None,
    })
}

/// Submits one event of the case.
async fn submit_event(
    host: &Host,
    case: &TestCase,
    place: usize,
    event: &SubmittedEvent,
) -> anyhow::Result<SubmissionReceipt> {
    let agents = host.agents().await?;
    let topic = event.topic.get_ref();
    let parsed: Result<manes_policy::topic::Topic, _> = topic.parse();
    let parsed = parsed.map_err(|error| case.error_at(&event.topic, error))?;
    let matches = |pattern: &String| {
        pattern
            .parse()
            .is_ok_and(|p: manes_policy::topic::Pattern| p.matches(&parsed))
    };
    if !agents
        .iter()
        .any(|agent| agent.subscribe.iter().any(matches))
    {
        let known: Vec<&str> = agents
            .iter()
            .flat_map(|a| &a.subscribe)
            .map(String::as_str)
            .collect();
        let message = format!(
            "no agent subscribes to {topic}; the agents subscribe to: {}",
            known.join(", ")
        );
        return Err(case.error_at(&event.topic, message));
    }
    let submission = Submission {
        submitter: "client/test".to_owned(),
        id: format!("event-{}", place + 1),
        topic: topic.clone(),
        content: event.content(case),
    };
    Ok(host.submit(submission).await?)
}

/// The stubs of a case, with values that have the types of the components.
fn lines(
    case: &TestCase,
    manifest: &Manifest,
    prepared: &PreparedManifest,
) -> anyhow::Result<Vec<Stub>> {
    let mut functions: BTreeMap<&str, Vec<&InterfaceFunction>> = BTreeMap::new();
    for (name, section) in &manifest.agent {
        functions.insert(
            name,
            prepared
                .imports(&manifest.resolve(&section.component))
                .collect(),
        );
    }
    case.call
        .iter()
        .map(|call| {
            let stub = line(case, call, &functions)?;
            let tool = stub.args.iter().flatten().next().and_then(|tool| tool.as_str()?.split_once('/'));
            match tool.filter(|_| stub.function.unversioned() == manes_policy::classifier::TOOLS) {
                Some((name, _)) if manifest.workspace.contains_key(name) && case.live.iter().any(|live| live == name) => Err(case.error_at(
                    &call.function,
                    format!("the workspace {name} is live, and its files would not fit this recorded result; remove each [[call]] of {name}/"),
                )),
                _ => Ok(stub),
            }
        })
        .collect()
}

fn line(
    case: &TestCase,
    call: &CallStub,
    functions: &BTreeMap<&str, Vec<&InterfaceFunction>>,
) -> anyhow::Result<Stub> {
    let agent = call.agent.get_ref();
    let wanted = call.function.get_ref();
    let known: Vec<&str> = functions.keys().copied().collect();
    let imports = functions.get(agent.as_str());
    let imports = imports.ok_or_else(|| {
        case.error_at(
            &call.agent,
            format!(
                "the manifest has no agent {agent:?}; it has: {}",
                known.join(", ")
            ),
        )
    })?;
    let is_wanted = |function: &&&InterfaceFunction| {
        let id = &function.id;
        id.to_string() == *wanted || format!("{}#{}", id.unversioned(), id.name) == *wanted
    };
    let function = imports.iter().find(is_wanted).ok_or_else(|| {
        let names: Vec<String> = imports
            .iter()
            .map(|function| function.id.to_string())
            .collect();
        let hint = manes_runtime::did_you_mean::suggest(wanted, names.iter().map(String::as_str));
        case.error_at(
            &call.function,
            format!("{agent} imports no function {wanted:?}{hint}"),
        )
    })?;
    let base = ["manes:agent/", "wasi:cli/"]
        .iter()
        .any(|package| function.id.interface.starts_with(package));
    if base && !is_ambient(&function.id) {
        return Err(case.error_at(
            &call.function,
            format!("{wanted} cannot have a stub: the host always answers it"),
        ));
    }
    let args = call.args.as_ref().map(|args| {
        text::parse_args(&function.signature, args.get_ref())
            .map_err(|error| case.error_at(args, error))
    });
    let answer = match (&call.fails, &call.result, &function.signature.result) {
        (Some(message), ..) => StubAnswer::Fails(message.clone()),
        (None, Some(result), Some(shape)) => StubAnswer::Returns(Some(
            text::parse(shape, result.get_ref()).map_err(|error| case.error_at(result, error))?,
        )),
        (None, None, None) => StubAnswer::Returns(None),
        (None, Some(result), None) => {
            return Err(case.error_at(result, format!("{wanted} returns nothing; remove `result`")));
        }
        (None, None, Some(shape)) => {
            return Err(case.error_at(
                &call.function,
                format!("{wanted} returns {shape}; add the value as result = '…'"),
            ));
        }
    };
    Ok(Stub {
        agent: agent.clone(),
        function: function.id.clone(),
        args: args.transpose()?,
        answer,
    })
}

/// An expected call that did not happen, as text.
fn shown_line(line: &Stub) -> String {
    let args = line.args.as_ref().map(|args| {
        args.iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", ")
    });
    format!(
        "{} calls {}({})",
        line.agent,
        line.function,
        args.unwrap_or_else(|| "…".to_owned())
    )
}
