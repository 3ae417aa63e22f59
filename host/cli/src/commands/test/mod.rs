//! `manes test`: runs the built components in a real host, and compares the results with test
//! cases.

mod case;
pub(crate) mod eval;
mod expected;
mod fit;
mod lasting;
mod people;
mod play;
mod record;
pub(crate) mod score;
mod secrets;
mod stand_in;
mod stub_network;
mod transcript;
mod write;

use crate::args::{Global, TestArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::render::Style;
use crate::{build, context, files, render};
use anyhow::Context as _;
use case::TestCase;
use manes_api::{CaseFile, ScoreView};
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_policy::classifier::MODELS;
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use play::CaseRunner;
use record::{AttemptOrder, HttpEncoding};
use serde::Serialize;
use std::path::{Path, PathBuf};
use transcript::{CaseDiff, CaseOutcome, component_errors};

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
    let wasm = context::wasm()?;
    let stage = CaseRunner {
        providers: context::providers(&wasm),
        wasm,
        manifest,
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
        let verdict = run_case(&stage, &path, args.update, style)
            .unwrap_or_else(|error| CaseResult::unplayed(&path, &error));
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

fn run_case(
    stage: &CaseRunner,
    path: &Path,
    update: bool,
    style: Style,
) -> anyhow::Result<CaseResult> {
    let case = TestCase::read(path)?;
    let played = stage.play(&case)?;
    let outcome = CaseOutcome::of(&played.flows);
    let compared = CaseDiff::new(&case, &played, &outcome);
    let events = outcome.events.len();
    let attempts = played.flows.iter().map(|flow| flow.attempts.len()).sum();
    let about = case.about.clone();
    let unanswered = !played.unexpected.is_empty();
    let (status, diff) = match (compared.is_equal(), update) {
        (true, _) => ("passed", String::new()),
        // A call without a stub has no result that could be written into the case.
        (false, true) if !unanswered && !played.stuck => {
            write::update(&case, &played, &outcome)?;
            // The updated file decides whether the case passes now.
            let again = run_case(stage, path, false, style)?;
            let diff = format!("{}{}", compared.diff(style), again.diff);
            (
                if again.status == "passed" {
                    "updated"
                } else {
                    again.status
                },
                diff,
            )
        }
        (false, _) => (
            "failed",
            format!(
                "{}{}",
                compared.diff(style),
                component_errors(&played.flows)
            ),
        ),
    };
    Ok(CaseResult {
        case: path.to_owned(),
        about,
        status,
        events,
        attempts,
        diff,
        unanswered,
    })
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
fn found(manifest: &Manifest, named: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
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

/// The name of the file for a flow, and the forms that its case can have.
fn forms(
    reader: &impl Records,
    wasm: &WasmEngine,
    flow: FlowId,
    is_lasting: bool,
) -> anyhow::Result<(String, Vec<String>)> {
    let record = query::gather(reader, flow)?;
    if record.open {
        return Err(usage(format!(
            "flow {} has not ended yet; see `manes flow {}`",
            flow.short(),
            flow.short()
        )));
    }
    let topic = record
        .events
        .first()
        .and_then(|event| event.envelope.topic.clone())
        .unwrap_or_default();
    let mut about = format!("flow {}, as it was recorded", flow.short());
    for ScoreView {
        by, score, reason, ..
    } in query::scores(&record)
    {
        about += &format!("; {by} scored it {score}");
        if !reason.is_empty() {
            about += &format!(": {reason}");
        }
    }
    // The first form is the shortest, but it can lack a detail that matters. The first form that
    // passes as a test is used. If none passes, it is the first one.
    let ways = [
        (HttpEncoding::Whole, AttemptOrder::AsInCase),
        (HttpEncoding::Calls, AttemptOrder::AsInCase),
        (HttpEncoding::Whole, AttemptOrder::AsRecorded),
        (HttpEncoding::Calls, AttemptOrder::AsRecorded),
    ];
    let mut texts: Vec<String> = Vec::new();
    let mut first_error = None;
    for way in ways {
        match record::from(reader, wasm, &record, &about, is_lasting, way) {
            Ok(document) => {
                texts.extend(
                    document
                        .map(|document| document.to_string())
                        .filter(|text| !texts.contains(text)),
                );
            }
            // Another form may work, because it needs less data.
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    if texts.is_empty()
        && let Some(error) = first_error
    {
        return Err(error);
    }
    Ok((
        format!("{}-{}.toml", topic.replace(['/', '.'], "-"), flow.short()),
        texts,
    ))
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
    let flow = manes_server::find_flow(&reader, id)?;
    let (name, texts) = forms(&reader, &stage.wasm, flow, is_lasting)?;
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
    run_case(stage, path, false, Style::plain()).is_ok_and(|verdict| verdict.status == "passed")
}
