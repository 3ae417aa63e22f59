//! `manes doctor`: checks this machine and its setup, and shows how to fix problems.

mod open_work;
mod upgrade;

use crate::args::Global;
use crate::client::{Changing, HostClient};
use crate::cluster::shared;
use crate::exit::CommandExit;
use crate::last_audit::LastAudit;
use crate::output::{print_line, print_note};
use crate::{context, paths, render, service};
use manes_build::sources::{self, BuildTarget};
use manes_build::toolchain::{Toolchain, ToolchainError};
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::witness::WitnessBody;
use manes_ledger::{LedgerReader, OpenError};
use manes_process::{BUBBLEWRAP_CURE, Method};
use manes_runtime::host::lacks;
use manes_runtime::manifest::{ComponentFiles, WitnessSection};
use manes_runtime::query;
use std::collections::BTreeMap;
use std::time::Duration;

const RULES: &str = "rules";
const MODELS: &str = "models";
const CAPABILITIES: &str = "capabilities";
const NATS: &str = "nats";
const WITNESS: &str = "witness";
/// The checks whose open findings are warnings.
const WARNING: [&str; 7] = [
    RULES,
    MODELS,
    CAPABILITIES,
    NATS,
    WITNESS,
    open_work::WHAT,
    upgrade::BEFORE,
];

/// Result of one check.
struct DoctorCheck {
    what: &'static str,
    /// True if all is well, false if there is a problem, `None` if this is optional.
    good: Option<bool>,
    found: String,
    /// How to fix it.
    help: Option<String>,
}

impl DoctorCheck {
    const fn good(what: &'static str, found: String) -> Self {
        Self {
            what,
            good: Some(true),
            found,
            help: None,
        }
    }

    fn bad(what: &'static str, found: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            what,
            good: Some(false),
            found: found.into(),
            help: Some(help.into()),
        }
    }

    fn open(what: &'static str, found: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            what,
            good: None,
            found: found.into(),
            help: Some(help.into()),
        }
    }
}

/// Runs all checks. Fails if one of them finds a problem.
pub(crate) async fn doctor(global: &Global) -> anyhow::Result<CommandExit> {
    let mut findings = vec![home(), manifest(global)];
    // The check of the host reports a server that does not answer.
    for part in service::parts(global).unwrap_or_else(|_| vec![global.clone()]) {
        let sections = Box::pin(running_sections(&part)).await;
        for mut check in [ledger(&part), host(&part).await]
            .into_iter()
            .chain(sections)
            .chain(shared_ledger(&part))
            .chain(witnesses(&part))
            .chain(open_work::letters(&part))
        {
            if let Some(number) = part.partition {
                check.found = format!("partition {number}: {}", check.found);
            }
            findings.push(check);
        }
    }
    let findings = findings
        .into_iter()
        .chain(Box::pin(open_work::waiting_agents(global)).await)
        .chain(tools(global).await)
        .chain([confinement(global)])
        .chain(Box::pin(workspaces(global)).await)
        .chain(Box::pin(models(global)).await)
        .chain(capabilities(global).unwrap_or_default())
        .chain(Box::pin(nats(global)).await)
        .chain(rules(global).await)
        .chain(upgrade::checks(global));
    let findings: Vec<DoctorCheck> = findings.collect();
    let style = render::Style::stdout();
    for finding in findings.iter().filter(|_| !global.json) {
        let mark = match finding.good {
            Some(true) => style.good("ok     "),
            Some(false) => style.bad("problem"),
            None if WARNING.contains(&finding.what) => style.bad("warning"),
            None => style.dim("-      "),
        };
        print_line!(
            "{mark}  {:<14} {}",
            finding.what,
            render::lines(&finding.found)
        );
        if let Some(help) = &finding.help {
            print_line!("         {:<14} {help}", "");
        }
    }
    let is_healthy = findings.iter().all(|finding| finding.good != Some(false));
    if global.json {
        let shape = |finding: &DoctorCheck| {
            let DoctorCheck {
                what,
                good,
                found,
                help,
            } = finding;
            serde_json::json!({ "what": what, "good": good, "found": found, "help": help })
        };
        print_line!(
            "{}",
            serde_json::Value::from(findings.iter().map(shape).collect::<Vec<_>>())
        );
    } else if is_healthy
        && findings
            .iter()
            .all(|finding| finding.good.is_some() || !WARNING.contains(&finding.what))
    {
        print_note!("no problems found");
    }
    Ok(if is_healthy {
        CommandExit::Done
    } else {
        CommandExit::Failed
    })
}

fn home() -> DoctorCheck {
    let what = "home";
    let home = match paths::home() {
        Ok(home) => home,
        Err(error) => {
            return DoctorCheck::bad(
                what,
                error.to_string(),
                "export MANES_HOME=$HOME/.local/share/manes",
            );
        }
    };
    let writable = manes_system::private::create(&home).and_then(|()| tempfile(&home));
    match writable {
        Ok(()) => DoctorCheck::good(what, home.display().to_string()),
        Err(error) => DoctorCheck::bad(
            what,
            format!("{}: {error}", home.display()),
            "set MANES_HOME to your own folder",
        ),
    }
}

fn tempfile(folder: &std::path::Path) -> std::io::Result<()> {
    let probe = folder.join(format!(".probe-{}", std::process::id()));
    std::fs::write(&probe, "")?;
    std::fs::remove_file(probe)
}

/// The tools of each language. Missing tools are a problem only if the manifest needs them.
async fn tools(global: &Global) -> Vec<DoctorCheck> {
    let home = paths::home().unwrap_or_default();
    let targets = context::unreviewed_manifest(global).map(|manifest| sources::targets(&manifest));
    let targets = targets.unwrap_or_default();
    let mut checks = Vec::new();
    for toolchain in Toolchain::ALL {
        let needs = |target: &&BuildTarget| target.toolchain() == Some(toolchain);
        let what = toolchain.name();
        let help = format!("manes setup {what}");
        checks.push(
            match (toolchain.find(&home).await, targets.iter().find(needs)) {
                (Ok(tools), _) => DoctorCheck::good(what, tools.version),
                (Err(ToolchainError::OldPython(found)), target) => {
                    let found = format!("`python3` is {found}");
                    let help = format!("install Python 3.10 or newer, then: {help}");
                    match target {
                        Some(_) => DoctorCheck::bad(what, found, help),
                        None => DoctorCheck::open(what, found, help),
                    }
                }
                (Err(_), Some(target)) => {
                    let found = format!("not installed, but {} needs it", target.name);
                    DoctorCheck::bad(what, found, help)
                }
                (Err(_), None) => DoctorCheck::open(
                    what,
                    format!("not installed; for {}", toolchain.languages()),
                    help,
                ),
            },
        );
    }
    checks
}

/// Tries to confine a process. A failure is a problem only if the manifest has a native program.
fn confinement(global: &Global) -> DoctorCheck {
    let what = "native mode";
    let agents = context::unreviewed_manifest(global)
        .map(|manifest| manifest.agent)
        .unwrap_or_default();
    let user = agents.iter().find(|(_, agent)| agent.native.is_some());
    match (manes_process::method(), user) {
        (Ok(Method::Landlock(why)), _) => DoctorCheck::open(
            what,
            format!("only Landlock, under which a program can start no process: {why}"),
            BUBBLEWRAP_CURE,
        ),
        (Ok(method), _) => DoctorCheck::good(what, method.to_string()),
        (Err(why), Some((name, _))) => DoctorCheck::bad(
            what,
            format!("not available, so hosts will refuse {name}"),
            why,
        ),
        (Err(why), None) => DoctorCheck::open(what, "not available", why),
    }
}

/// Runs a command in the sandbox of each workspace.
async fn workspaces(global: &Global) -> Vec<DoctorCheck> {
    let Ok(manifest) = context::unreviewed_manifest(global) else {
        return Vec::new();
    };
    let (what, mut checks) = ("workspace", Vec::new());
    for name in manifest.workspace.keys() {
        checks.push(match manes_workspace::try_sandbox(&manifest, name).await {
            Ok(None) => DoctorCheck::good(what, format!("{name} has run a command in its sandbox")),
            Ok(Some(image)) => DoctorCheck::good(
                what,
                format!("{name} has run a command on the image {image}"),
            ),
            Err(why) => DoctorCheck::bad(what, format!("{name} cannot run commands"), why),
        });
    }
    checks
}

fn manifest(global: &Global) -> DoctorCheck {
    let what = "manifest";
    if !global.manifest.exists() {
        let found = format!("{} does not exist", global.manifest.display());
        return DoctorCheck::open(
            what,
            found,
            "create a project with `manes new hello`, or use --manifest FILE",
        );
    }
    match context::unreviewed_manifest(global) {
        Ok(manifest) => {
            let agents = render::count(manifest.agent.len() as u64, "agent");
            let capabilities = manifest.capability.len();
            DoctorCheck::good(
                what,
                format!(
                    "{}: {agents}, {capabilities} capabilities",
                    global.manifest.display()
                ),
            )
        }
        Err(error) => DoctorCheck::bad(what, error.to_string(), "correct the manifest"),
    }
}

/// The models that would not see the tools of their agents.
async fn models(global: &Global) -> Vec<DoctorCheck> {
    let Ok(manifest) = context::unreviewed_manifest(global) else {
        return Vec::new();
    };
    let check = |name| {
        let found = format!(
            "the server of [model.{name}] drops the tools, because its chat template lacks them"
        );
        let help =
            "choose a model that can call tools, or start llama-server with --chat-template-file";
        DoctorCheck::open(MODELS, found, help)
    };
    let names = manes_llm::ModelFactory::dropping_tools(&manifest).await;
    names.into_iter().map(check).collect()
}

/// The grants that match no import, and the granted capabilities and tools that agents would lack.
fn capabilities(global: &Global) -> Option<Vec<DoctorCheck>> {
    let manifest = context::unreviewed_manifest(global).ok()?;
    let is_needed = |files: &ComponentFiles<'_>| {
        let agent = manifest.agent.get(files.name);
        agent.is_none_or(|agent| !agent.capabilities.is_empty())
    };
    let needed = Vec::from_iter(manifest.components().filter(is_needed));
    needed.first()?;
    manes_build::builder::write_own_components(&manifest).ok()?;
    let outdated = sources::outdated(&manifest, &paths::home().ok()?);
    let (wasm, mut components) = (context::small_wasm().ok()?, BTreeMap::new());
    let mut checks = Vec::new();
    for files in needed {
        let Ok(bytes) = manes_system::named_file::read_regular(manifest.resolve(files.component))
        else {
            continue;
        };
        let loaded = match CompiledComponent::new(&wasm, &bytes) {
            Ok(loaded) => loaded,
            Err(error) => {
                let found = format!("the grants of {} were not checked: {error}", files.name);
                checks.push(DoctorCheck::open(
                    CAPABILITIES,
                    found,
                    "build its component again",
                ));
                continue;
            }
        };
        if let Err(error) = lacks::check_grants(&manifest, files.name, &loaded) {
            // A host still starts if the next build imports the interface, or if it does not load the capability.
            let may_start = outdated.iter().any(|target| target.name == files.name)
                || (manifest.capability.get(files.name)).is_some_and(|section| !section.load);
            checks.push(DoctorCheck {
                what: CAPABILITIES,
                good: (!may_start).then_some(false),
                found: error.to_string(),
                help: None,
            });
        }
        components.insert(files.name.to_owned(), loaded);
    }
    // Without the exports of a capability that is not built, nothing can be said.
    if (manifest.capability.keys()).all(|name| components.contains_key(name)) {
        // An application that embeds the host may provide them, so these are warnings.
        let help = "add or load the capability, or remove a grant that is never used";
        let lacking = lacks::at_start(&manifest, &components).into_iter();
        checks.extend(lacking.map(|found| DoctorCheck::open(CAPABILITIES, found, help)));
    }
    Some(checks)
}

/// Reaches the server and the streams of `[nats]`.
async fn nats(global: &Global) -> Vec<DoctorCheck> {
    let Ok(manifest) = context::unreviewed_manifest(global) else {
        return Vec::new();
    };
    let check = |(section, reached): (String, Result<&str, _>)| match reached {
        Ok(remark) => DoctorCheck::good(NATS, format!("{section} reaches its server{remark}")),
        Err(why) => DoctorCheck::open(
            NATS,
            format!("{section}: {why}"),
            "correct the section or the server; a running host keeps trying",
        ),
    };
    // Another check reports an invalid address.
    let ledger = paths::shared_ledger(global).ok().flatten();
    // Another check reports a ledger that cannot be read.
    let has_stream = (manifest.nats.inputs.values()).any(|input| input.stream.is_some());
    let known = has_stream
        .then(|| manes_nats::sections::KnownInputs::read(&context::reader(global).ok()?).ok())
        .flatten()
        .unwrap_or_default();
    let tried = manes_nats::sections::try_all(ledger.as_ref(), &manifest, &known).await;
    tried.into_iter().map(check).collect()
}

/// What the running host says about its sections of `[nats]` and its other duties.
async fn running_sections(global: &Global) -> Vec<DoctorCheck> {
    // Another check reports a host that does not answer.
    let Ok(Some((_, host))) = HostClient::find(global).await else {
        return Vec::new();
    };
    let check = |section: manes_api::SectionView| {
        let backlog = section
            .backlog
            .map(|count| format!(", with a backlog of {count}"));
        let backlog = backlog.unwrap_or_default();
        let what = match section.kind() {
            "nats" => NATS,
            _ => "running host",
        };
        match section.problem {
            Some(why) => DoctorCheck::bad(
                what,
                format!("[{}] has stopped{backlog}: {why}", section.name),
                "remove the cause; the running host then continues by itself",
            ),
            None => DoctorCheck::good(what, format!("[{}] is running{backlog}", section.name)),
        }
    };
    host.sections.into_iter().map(check).collect()
}

/// The rules that cannot do what they say. They are a problem only if a host would refuse them.
async fn rules(global: &Global) -> Vec<DoctorCheck> {
    let Ok(manifest) = context::unreviewed_manifest(global) else {
        return Vec::new();
    };
    let listed =
        super::tools::catalog(global, &manifest, |server| manifest.names_tools_of(server)).await;
    let (catalog, missing) =
        listed.unwrap_or_else(|error| (Default::default(), vec![error.to_string()]));
    let unchecked = missing.iter().map(|why| {
        DoctorCheck::open(
            "names in rules",
            format!("not checked: {why}"),
            "a host checks them when it starts",
        )
    });
    let problems = manifest
        .rule_problems(&catalog)
        .into_iter()
        .map(|problem| DoctorCheck {
            what: RULES,
            good: problem.is_fatal().then_some(false),
            found: problem.to_string(),
            help: None,
        });
    problems.chain(unchecked).collect()
}

fn ledger(global: &Global) -> DoctorCheck {
    let what = "ledger";
    let folder = paths::ledger(global);
    match LedgerReader::open(&folder) {
        Ok(reader) => {
            if let Err(error) = context::check_place(&folder, reader.id()) {
                return DoctorCheck::bad(
                    what,
                    error.to_string(),
                    "follow the instructions in this message",
                );
            }
            let is_missing = || reader.verified(|verifier| verifier.absent_bodies().missing() > 0);
            // The record of an erasure may be in a segment that was created since.
            if is_missing() && (reader.refresh().is_err() || is_missing()) {
                let found = format!("{}: bodies of records are missing", folder.display());
                return DoctorCheck::bad(what, found, "run `manes verify` for details");
            }
            if matches!(query::unfinished_forgetting(&reader), Ok(Some(_))) {
                let found = format!(
                    "{}: the erasure of a user is not finished",
                    folder.display()
                );
                return DoctorCheck::bad(
                    what,
                    found,
                    "a running host finishes it; its log gives the reason of a failure",
                );
            }
            let verified = LastAudit::last(&reader.id());
            if let Some(last) = verified.as_ref().filter(|last| !last.good) {
                let found = format!("{}: {}", folder.display(), last.said);
                return DoctorCheck::bad(what, found, "run `manes verify` for details");
            }
            let records = render::count(reader.records(), "record");
            let when = verified.map_or_else(String::new, |last| {
                let ago = humantime::format_duration(Duration::from_secs(last.age().as_secs()));
                format!(", verified {ago} ago")
            });
            DoctorCheck::good(
                what,
                format!(
                    "{}: {} with {records}{when}",
                    folder.display(),
                    reader.id().short()
                ),
            )
        }
        Err(OpenError::NoLedger { .. }) => DoctorCheck::open(
            what,
            format!("none in {}", folder.display()),
            "`manes run` or `manes up` creates one",
        ),
        Err(error) => DoctorCheck::bad(what, error.to_string(), "run `manes verify` for details"),
    }
}

/// What the server lacks, and the problems of all hosts.
fn shared_ledger(global: &Global) -> Vec<DoctorCheck> {
    let what = "shared ledger";
    // The check of the host reports a server that does not answer.
    let Ok(Some(server)) = shared::connect(global) else {
        return Vec::new();
    };
    let audited = context::reader(global).and_then(|copy| shared::audit(global, &copy));
    let mut checks = vec![match audited {
        Ok(false) => DoctorCheck::open(
            what,
            "not compared with the server".to_owned(),
            "run this command again when the server answers",
        ),
        Ok(true) => DoctorCheck::good(
            what,
            "the server has all records of this machine's copy".to_owned(),
        ),
        Err(error) => DoctorCheck::bad(
            what,
            error.to_string(),
            "follow the instructions in this message",
        ),
    }];
    let unfit = server.unfit_settings();
    checks.extend(
        unfit.map(|found| DoctorCheck::bad(what, found, "follow the instructions in this message")),
    );
    let hosts = server.hosts();
    checks.extend(hosts.as_ref().err().map(|error| {
        let found = format!("the hosts were not asked for their problems: {error}");
        DoctorCheck::open(
            what,
            found,
            "run this command again when the server answers",
        )
    }));
    for status in hosts.into_iter().flatten() {
        checks.extend(status.problems.values().map(|problem| {
            DoctorCheck::bad(
                what,
                format!("the host on {}: {problem}", status.host),
                "see \"Alerts\" in docs/monitoring.md",
            )
        }));
    }
    checks
}

/// What the ledger says about the witnesses of the manifest. This sends them nothing.
fn witnesses(global: &Global) -> Vec<DoctorCheck> {
    let sections = context::unreviewed_manifest(global).map(|manifest| manifest.witness);
    let sections = sections.unwrap_or_default();
    let Some(Ok(reader)) = sections.keys().next().map(|_| context::reader(global)) else {
        return Vec::new();
    };
    let now_ns = manes_system::System::real().clock.now_ns();
    let age = |time_ns: u64| Duration::from_secs(now_ns.saturating_sub(time_ns) / 1_000_000_000);
    let check = |(name, section): (String, WitnessSection)| {
        let state = match query::WitnessState::read(&reader, section.key.key) {
            Ok(state) => state,
            Err(error) => {
                return DoctorCheck::bad(
                    WITNESS,
                    error.to_string(),
                    "run `manes verify` for details",
                );
            }
        };
        if let Some(WitnessBody { known, .. }) = state.conflict {
            let found = format!(
                "possible fork or rollback: {name} has cosigned a tree of {known} blocks that this ledger does not extend"
            );
            return DoctorCheck::bad(
                WITNESS,
                found,
                "see \"After a restore\" in docs/witnesses.md",
            );
        }
        let Some((time_ns, _)) = state.cosigned else {
            let help = "give its operator what `manes witness` prints; the log of a host says why it fails";
            return DoctorCheck::open(WITNESS, format!("{name} has never cosigned"), help);
        };
        let found = format!(
            "{name} last cosigned {} ago",
            humantime::format_duration(age(time_ns))
        );
        match state.unseen_since_ns.map(age) {
            None => DoctorCheck::good(WITNESS, format!("{found}, and has seen all records")),
            Some(waited) if waited <= section.every().saturating_mul(2) => {
                DoctorCheck::good(WITNESS, found)
            }
            Some(waited) => DoctorCheck::open(
                WITNESS,
                format!(
                    "{found}, and records have waited for {}",
                    humantime::format_duration(waited)
                ),
                "a running host keeps trying, and its log says why it fails",
            ),
        }
    };
    sections.into_iter().map(check).collect()
}

async fn host(global: &Global) -> DoctorCheck {
    match HostClient::running(global, Changing::Nothing).await {
        Ok(Some(_)) => match Box::pin(HostClient::find(global)).await {
            Ok(Some((_, host))) if host.stuck => DoctorCheck::bad(
                "running host",
                "it cannot write its ledger, so it takes no events",
                "its log gives the reason; on a full disk, free some space or run `manes compact --older-than 30d`",
            ),
            _ => DoctorCheck::good("running host", "yes".into()),
        },
        Ok(None) => DoctorCheck::open(
            "running host",
            "none",
            "`manes up` starts one; most commands work without it",
        ),
        Err(error) => DoctorCheck::bad(
            "running host",
            error.to_string(),
            "stop it, and start it with `manes up`",
        ),
    }
}
