//! `manes test`: runs the built components in a real host, and compares the results with test
//! cases.

use crate::args::{Global, TestArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::render::Style;
use crate::{build, context, files, render};
use anyhow::Context as _;
use manes_api::CaseFile;
use manes_eval::cases::{CaseRunner, CaseStatus, CaseVerdict, DiffLine, forms};
use manes_format::ids::FlowId;
use manes_format::record::EndStatus;
use manes_policy::classifier::MODELS;
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::{self, FlowRecord};
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The folder of cases beside a manifest.
const CASES: &str = "cases";

/// Result of one case.
#[derive(Debug, Serialize)]
struct CaseResult {
    /// File of the case.
    case: PathBuf,
    /// Description of the case.
    about: String,
    /// `passed`, `failed`, `updated`, or `unplayed` if the case itself is invalid.
    status: &'static str,
    /// Number of emitted events.
    events: usize,
    /// Number of attempts.
    attempts: usize,
    /// Lines that differ (`-` expected, `+` actual), or the reason why the case is invalid.
    diff: String,
    /// True if there were calls or requests without a stub in the case.
    unanswered: bool,
}

/// Runs cases, or creates one.
pub(crate) async fn test(global: &Global, args: TestArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    build::refresh(&manifest).await?;
    let stage = CaseRunner {
        manifest,
        parts: context::host_parts(&context::wasm()?),
    };
    let cases = match &args.from {
        Some(flow) => vec![create_case(
            global,
            &stage,
            flow,
            args.to.as_deref(),
            args.lasting,
        )?],
        None => found(&stage.manifest, &args.cases)?,
    };
    let mut verdicts = Vec::new();
    for path in cases {
        let progress = Progress::begin("running the case");
        let style = if global.json {
            Style::plain()
        } else {
            Style::stdout()
        };
        // An invalid case must not keep the other cases from running.
        let verdict = match stage.test(&path, args.update) {
            Ok(verdict) => CaseResult::new(&path, verdict, style),
            Err(error) => CaseResult::unplayed(&path, &error),
        };
        drop(progress);
        if !global.json {
            print(&verdict);
        }
        verdicts.push(verdict);
    }
    let count = |status: &str| {
        verdicts
            .iter()
            .filter(|verdict| verdict.status == status)
            .count()
    };
    let unplayed = count("unplayed");
    let failed = count("failed") + unplayed;
    let passed = verdicts.len() - failed;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "passed": passed, "failed": failed, "cases": verdicts })
        );
    } else {
        print_line!("{passed} passed, {failed} failed");
        if verdicts.iter().any(|verdict| verdict.unanswered) {
            print_note!(
                "some calls have no stub. Add a [[call]] or [[http]], or list the capability under `live` to run the \
                 real one. For the tool SERVER/TOOL, this is live = [\"SERVER\"]"
            );
        } else if failed > 0 && unplayed == 0 {
            print_note!("if the new results are correct, run `manes test --update`");
        }
    }
    Ok(match (failed, unplayed) {
        (0, _) => CommandExit::Done,
        (_, 0) => CommandExit::Failed,
        (_, _) => CommandExit::Usage,
    })
}

impl CaseResult {
    fn new(path: &Path, verdict: CaseVerdict, style: Style) -> Self {
        let diff = verdict.diff.iter().map(|line| diff_line(line, style));
        let lines = diff.chain(component_errors(&verdict.failed_flows));
        Self {
            case: path.to_owned(),
            about: verdict.about,
            status: match verdict.status {
                CaseStatus::Passed => "passed",
                CaseStatus::Failed => "failed",
                CaseStatus::Updated => "updated",
            },
            events: verdict.events,
            attempts: verdict.attempts,
            diff: lines.map(|line| line + "\n").collect(),
            unanswered: verdict.unanswered,
        }
    }

    fn unplayed(path: &Path, error: &anyhow::Error) -> Self {
        Self {
            case: path.to_owned(),
            about: String::new(),
            status: "unplayed",
            events: 0,
            attempts: 0,
            diff: render::error(error),
            unanswered: false,
        }
    }
}

fn diff_line(line: &DiffLine, style: Style) -> String {
    match line {
        DiffLine::Expected(text) => style.bad(&format!("- {}", render::plain(text))),
        DiffLine::Actual(text) => style.good(&format!("+ {}", render::plain(text))),
        DiffLine::Equal(text) => style.dim(&format!("  {}", render::plain(text))),
        DiffLine::Gap => "  …".to_owned(),
    }
}

/// Denied calls, each with the manifest line that would allow it.
fn denials(flow: &FlowRecord) -> Vec<String> {
    let id = flow
        .events
        .first()
        .and_then(|event| event.envelope.flow)
        .unwrap_or_default();
    let activations = query::view(id, flow).activations;
    let denials = activations.iter().flat_map(|activation| {
        let denied = activation
            .calls
            .iter()
            .filter_map(|call| call.denial.as_deref());
        denied.map(|denial| format!("{} was denied: {}", activation.agent, render::plain(denial)))
    });
    denials.collect()
}

/// Denied calls, and attempts that failed because of an error in a component. Each attempt has the
/// last lines that the component printed. Attempts that were retried are included.
fn component_errors(flows: &[FlowRecord]) -> Vec<String> {
    let mut lines = Vec::from_iter(flows.iter().flat_map(denials).collect::<BTreeSet<_>>());
    for attempt in flows.iter().flat_map(|flow| &flow.attempts) {
        let status = attempt.status().filter(|status| {
            matches!(
                status,
                EndStatus::Trapped | EndStatus::Exited | EndStatus::Fault | EndStatus::OutOfFuel
            )
        });
        let Some(status) = status else { continue };
        let number = attempt.start.envelope.attempt.unwrap_or(1);
        let message = render::plain(&attempt.message());
        lines.push(format!(
            "{}, attempt {number}: {}: {message}",
            attempt.agent(),
            status.name()
        ));
        let stderr = render::last_stderr_lines(&attempt.stderr());
        lines.extend(stderr.iter().map(|words| format!("  {words}")));
    }
    lines
}

fn print(verdict: &CaseResult) {
    let style = Style::stdout();
    let word = match verdict.status {
        "failed" => style.bad("failed "),
        "unplayed" => style.bad("invalid"),
        "updated" => style.name("updated"),
        _ => style.good("passed "),
    };
    let about = if verdict.about.is_empty() {
        String::new()
    } else {
        format!("  {}", render::plain(&verdict.about))
    };
    print_line!("{word}  {}{}", verdict.case.display(), style.dim(&about));
    verdict
        .diff
        .lines()
        .for_each(|line| print_line!("  {line}"));
}

/// The case files: the named files, the files in the named folders, or those beside the manifest.
pub(super) fn found(manifest: &Manifest, named: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    let beside = relative(manifest.folder.join(CASES));
    let named = if named.is_empty() {
        std::slice::from_ref(&beside)
    } else {
        named
    };
    let mut cases = Vec::new();
    for path in named {
        if !path.is_dir() {
            cases.push(path.clone());
            continue;
        }
        let entries = std::fs::read_dir(path)
            .with_context(|| format!("failed to read {}", path.display()))?;
        let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        files.retain(|file| {
            file.extension()
                .is_some_and(|extension| extension == "toml")
        });
        files.sort();
        cases.extend(files);
    }
    match cases.iter().find(|path| !path.is_file()) {
        _ if cases.is_empty() => Err(none(named.first().unwrap_or(&beside))),
        Some(path) if *path == beside => Err(none(&beside)),
        Some(path) => Err(usage(format!(
            "case file {} does not exist",
            path.display()
        ))),
        None => Ok(cases),
    }
}

/// The path relative to the current folder, if it is below it.
fn relative(path: PathBuf) -> PathBuf {
    let here = std::env::current_dir().ok();
    let below = here.and_then(|here| path.strip_prefix(here).ok().map(Path::to_owned));
    match below {
        Some(below) if below.as_os_str().is_empty() => PathBuf::from("."),
        below => below.unwrap_or(path),
    }
}

fn none(folder: &Path) -> anyhow::Error {
    usage(format!(
        "no test cases in {}; create one with `manes test --from FLOW` from a flow that `manes \
         flows` lists",
        folder.display()
    ))
}

/// The lasting case of a flow, for the API.
pub(crate) fn lasting_case(host: &Host, flow: FlowId) -> Result<CaseFile, String> {
    let (name, texts) =
        forms(host.ledger(), host.engine(), flow, true).map_err(|error| render::error(&error))?;
    Ok(CaseFile {
        name,
        text: texts.into_iter().next().unwrap_or_default(),
    })
}

/// Writes a recorded flow as a case.
fn create_case(
    global: &Global,
    stage: &CaseRunner,
    id: &str,
    to: Option<&Path>,
    is_lasting: bool,
) -> anyhow::Result<PathBuf> {
    let reader = context::reader(global)?;
    let flow = manes_runtime::ids::find_flow(&reader, id)?;
    let (name, texts) = forms(&reader, &stage.parts.wasm, flow, is_lasting)?;
    let path = match to {
        Some(path) => path.to_owned(),
        None => relative(stage.manifest.folder.join(CASES)).join(name),
    };
    if path.exists() {
        return Err(usage(format!(
            "{} already exists; choose another file with --to",
            path.display()
        )));
    }
    // The file needs its final folder, because paths in a case are relative to it.
    let new = path.with_extension("toml.new");
    let passes = |text: &&String| files::write(&new, text).is_ok() && passes(stage, &new);
    let passing = if texts.len() > 1 {
        texts.iter().find(passes)
    } else {
        None
    };
    let text = passing.or(texts.first());
    let written = files::write(&new, text.map_or("", String::as_str))
        .and_then(|()| Ok(std::fs::rename(&new, &path)?));
    if written.is_err() {
        // An incomplete case must not stay behind.
        let _missing = std::fs::remove_file(&new);
    }
    written?;
    print_note!("created {}", path.display());
    if !is_lasting && text.is_some_and(|text| text.contains(MODELS)) {
        print_note!(
            "this case holds the prompt and the answer word for word; one that is made with --lasting survives a reworded prompt"
        );
    }
    Ok(path)
}

fn passes(stage: &CaseRunner, path: &Path) -> bool {
    stage
        .test(path, false)
        .is_ok_and(|verdict| verdict.status == CaseStatus::Passed)
}
