//! `manes new --from PATH`: writes the manifest for an existing project.

use crate::args::{Global, NewArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{build, paths, render};
use anyhow::Context as _;
use manes_build::existing::{self, Draft, Entry, LANGGRAPH_FILE, Mode, Surveyor};
use manes_build::language::Language;
use manes_build::toolchain::Toolchain;
use manes_runtime::manifest::Manifest;
use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf, absolute};

/// The most entries that a message lists.
const LISTED_MAX: usize = 12;
/// The most reasons for the native mode that a message lists.
const REASONS_MAX: usize = 6;
const NATIVE_MEANS: &str = "grants and the record still apply, but a process is confined less strictly than the sandbox, so you must trust the code";

#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub(super) async fn write_manifest(
    global: &Global,
    args: &NewArgs,
    from: &Path,
) -> anyhow::Result<CommandExit> {
    let (shown, manifest) = (from.display(), global.manifest.display());
    let mut folder = absolute(&global.manifest)?;
    folder.pop();
    let place: PathBuf = absolute(from)?.components().collect();
    if place.extension().is_none_or(|end| end != "json") && !place.is_dir() {
        language_of(from)?;
    }
    std::fs::metadata(from).map_err(|error| usage(format!("cannot read {shown}: {error}")))?;
    let name = args
        .folder
        .as_ref()
        .map_or_else(|| name_of(&place), |name| name.display().to_string());
    manes_runtime::manifest::check_name(&name).map_err(|why| {
        usage(format!(
            "{why}; name the agent, as in `manes new support --from {shown}`"
        ))
    })?;
    // The project may be in a repository, and the ledger will have its conversations.
    std::fs::create_dir_all(folder.join(".manes"))?;
    std::fs::write(folder.join(".manes/.gitignore"), "*\n")?;
    let project = Project {
        folder,
        name,
        is_native: args.native,
        wants_adapter: args.adapter,
        may_ask: !global.json && build::can_ask(),
    };
    let entry = project.entry(&place, args.function.as_deref()).await?;
    let entry = match args.adapter {
        true => existing::write_adapter(&entry, &project.folder)?,
        false => entry,
    };
    let language = language_of(&entry.source)?;
    let survey = project.surveyor(language).await?.survey(&entry).await;
    let mut survey = survey.map_err(|error| usage(render::error(&error)))?;
    if let Some(file) = listing_of(&place) {
        survey.add_store_index(&existing::listing(&file)?);
    }
    let Project { folder, name, .. } = &project;
    let reasons = &survey.native_reasons;
    let is_proposed = !args.native && !reasons.is_empty();
    let asks = is_proposed && !global.json && build::can_ask();
    let mode = match args.native || (asks && agrees_to_native(reasons)?) {
        true => Mode::Native,
        false => Mode::Sandbox,
    };
    let draft = Draft::new(name, &entry, &survey, mode, folder);
    let text = draft.text();
    let parsed = Manifest::parse(&text, folder).map_err(usage)?;
    match File::create_new(&global.manifest).and_then(|mut new| new.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            if is_proposed && !asks && !global.json {
                print_reasons(reasons);
                print_native_line(name);
            }
            return Err(usage(format!(
                "{manifest} exists already; add the sections that it lacks:\n\n{text}"
            )));
        }
        written => written.with_context(|| format!("cannot write {manifest}"))?,
    }
    let named = |text: &String| text.replace("[agent.NAME.", &format!("[agent.{name}."));
    let obstacles: Vec<String> = survey.obstacles(mode).iter().map(named).collect();
    if global.json {
        let created = serde_json::json!({
            "folder": folder, "name": name, "language": language.name(), "function": entry.function,
            "source": project.relative(&entry.source), "obstacles": obstacles, "steps": draft.steps,
            "native": mode == Mode::Native, "native_reasons": reasons, "warnings": survey.warnings(mode),
        });
        print_line!("{created}");
        return Ok(CommandExit::Done);
    }
    print_line!(
        "created {manifest}: the agent {name} runs {}",
        project.describe(&entry)
    );
    for obstacle in &obstacles {
        print_note!("obstacle: {}", render::lines(obstacle));
    }
    for warning in survey.warnings(mode) {
        print_note!("warning: {}", render::lines(warning));
    }
    for step in &draft.steps {
        print_note!("to do: {}", render::plain(step));
    }
    if !asks {
        print_reasons(reasons);
    }
    match mode {
        Mode::Native => print_note!("the agent runs natively: {NATIVE_MEANS}"),
        Mode::Sandbox if is_proposed => print_native_line(name),
        Mode::Sandbox => {}
    }
    if mode == Mode::Sandbox
        && let Err(error) = Toolchain::of(language).find(&paths::home()?).await
    {
        print_note!("{error}");
    }
    let user = if parsed.remembers_per_user(name) {
        " --user ada"
    } else {
        ""
    };
    print_note!("check {manifest}, then: manes run {name} \"Hello\"{user}");
    Ok(CommandExit::Done)
}

fn print_reasons(reasons: &[String]) {
    if !reasons.is_empty() {
        print_note!("the native mode suits this program better than the sandbox:");
    }
    for reason in reasons.iter().take(REASONS_MAX) {
        print_note!("  {}", render::plain(reason));
    }
    if reasons.len() > REASONS_MAX {
        print_note!("  and {} more", reasons.len() - REASONS_MAX);
    }
}

fn print_native_line(name: &str) {
    print_note!(
        "if you trust the program's code, add this line to the end of the manifest, as --native does:\n  [agent.{name}.native]"
    );
}

/// Only a clear yes weakens the confinement.
fn agrees_to_native(reasons: &[String]) -> anyhow::Result<bool> {
    print_reasons(reasons);
    print_note!("In the native mode, {NATIVE_MEANS}.\nRun the program natively? [y/N]");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// The entries that `function` names, or else those that it calls with other arguments.
fn matching(entries: &[Entry], function: &str) -> Vec<Entry> {
    let named = entries.iter().filter(|entry| entry.is_named(function));
    let mut found: Vec<Entry> = named.cloned().collect();
    if found.is_empty() {
        found.extend(entries.iter().filter_map(|entry| entry.called_as(function)));
    }
    found
}

/// The `langgraph.json` that `place` names, or that is in this folder.
fn listing_of(place: &Path) -> Option<PathBuf> {
    let named = Language::of_source(place)
        .is_none()
        .then(|| place.to_owned());
    named
        .into_iter()
        .chain([place.join(LANGGRAPH_FILE)])
        .find(|file| file.is_file())
}

fn language_of(file: &Path) -> anyhow::Result<Language> {
    match Language::of_source(file) {
        Some(language @ (Language::Python | Language::JavaScript | Language::TypeScript)) => {
            Ok(language)
        }
        _ => Err(usage(format!(
            "{} is not a file in Python, JavaScript or TypeScript; for other languages, run `manes new NAME --lang LANGUAGE`",
            file.display()
        ))),
    }
}

/// The folder of the new manifest, and the name of its agent.
struct Project {
    folder: PathBuf,
    name: String,
    /// The commands that a message suggests repeat `--native`.
    is_native: bool,
    /// True if the entry only has to be imported by an adapter.
    wants_adapter: bool,
    may_ask: bool,
}

impl Project {
    async fn surveyor(&self, language: Language) -> anyhow::Result<Surveyor> {
        Surveyor::new(&self.folder, language, &paths::home()?, |line| {
            print_note!("{line}")
        })
        .await
    }

    async fn entries(&self, language: Language, place: &Path) -> anyhow::Result<Vec<Entry>> {
        let entries = self.surveyor(language).await?.entries(place).await;
        entries.map_err(|error| usage(render::error(&error)))
    }

    /// The entry with this name in a file. The user knows better than the parser that it is one.
    async fn named(&self, source: &Path, function: &str) -> anyhow::Result<Entry> {
        let entries = self.entries(language_of(source)?, source).await?;
        let found = matching(&entries, function).into_iter().next();
        Ok(found.unwrap_or_else(|| Entry {
            source: source.to_owned(),
            function: function.to_owned(),
            ..Entry::default()
        }))
    }

    /// The entry in a source file, a `langgraph.json` or a folder.
    async fn entry(&self, place: &Path, function: Option<&str>) -> anyhow::Result<Entry> {
        let mut entries = Vec::new();
        if let Some(file) = listing_of(place) {
            let graphs = existing::graphs(&file).map_err(|error| usage(render::error(&error)))?;
            let wanted = function.unwrap_or(&self.name);
            if let Some(graph) = graphs.iter().find(|graph| graph.name == wanted) {
                return self.named(&graph.source, &graph.function).await;
            }
            for graph in graphs {
                let entry = self.named(&graph.source, &graph.function).await?;
                let about = format!("the graph {} of {LANGGRAPH_FILE}", graph.name);
                entries.push(Entry {
                    about,
                    rank: 0,
                    is_declared: true,
                    ..entry
                });
            }
        } else if place.is_dir() {
            for language in existing::languages(place) {
                entries.extend(self.entries(language, place).await?);
            }
        } else if let Some(function) = function {
            return self.named(place, function).await;
        } else {
            entries = self.entries(language_of(place)?, place).await?;
        }
        if let Some(function) = function.filter(|_| !entries.is_empty()) {
            let known: Vec<String> = entries.iter().map(|entry| self.describe(entry)).collect();
            entries = matching(&entries, function);
            if entries.is_empty() {
                return Err(usage(format!(
                    "no entry is named {function}; these fit:\n  {}\nfor any other name or expression, give its file to --from",
                    known.join("\n  ")
                )));
            }
        }
        self.choose(entries, place)
    }

    /// Takes the only entry, or the one that the project declares. Otherwise it asks, or takes the likeliest one and names the others.
    fn choose(&self, mut entries: Vec<Entry>, place: &Path) -> anyhow::Result<Entry> {
        entries.sort_by_key(|entry| entry.rank);
        let first = entries
            .first()
            .filter(|first| !first.is_unlikely)
            .map(|first| first.rank);
        entries.retain(|entry| !entry.is_unlikely || first.is_none_or(|rank| rank == entry.rank));
        let Some(best) = entries.first() else {
            return Err(usage(format!(
                "{} has no graph, agent, web app, function or script that could get an event; name one, as in \
                 `manes new {} --from FILE --function NAME`",
                place.display(),
                self.name
            )));
        };
        let rivals = entries
            .iter()
            .filter(|entry| entry.rank == best.rank)
            .count();
        let is_clear = entries.len() == 1 || (rivals == 1 && best.is_declared);
        if (rivals > 1 && build::can_ask()) || (!is_clear && self.may_ask) {
            return self.ask(&entries);
        }
        let flag = if self.is_native { " --native" } else { "" };
        let commands = |entries: &[Entry]| -> String {
            let command = |entry: &Entry| {
                let source = self.relative(&entry.source).display().to_string();
                let function = entry.route.as_ref().unwrap_or(&entry.function);
                let [source, function] =
                    [&source, function].map(|word| paths::shell_word(&render::plain(word)));
                format!(
                    "\n  manes new {} --from {source} --function {function}{flag}   # {}",
                    self.name,
                    render::plain(&entry.about)
                )
            };
            entries.iter().take(LISTED_MAX).map(command).collect()
        };
        // A single source file has always led to a manifest.
        if rivals > 1
            && !self.wants_adapter
            && (place.is_dir() || Language::of_source(place).is_none())
        {
            return Err(usage(format!(
                "several entries fit; choose one:{}",
                commands(&entries)
            )));
        }
        let mut best = best.clone();
        if let Some(others @ [_, ..]) = entries.get(1..).filter(|_| !self.wants_adapter) {
            print_note!("other entries:{}", commands(others));
            let skipped = others
                .iter()
                .take(LISTED_MAX)
                .map(|entry| self.describe(entry));
            best.steps.extend((!is_clear).then(|| format!(
                "the entry `{}` is a guess, and skips whatever these add, such as instructions or checks: {}. \
                 If one of them should get the events, choose it with --function, or add --adapter",
                best.function,
                Vec::from_iter(skipped).join("; ")
            )));
        }
        Ok(best)
    }

    fn ask(&self, entries: &[Entry]) -> anyhow::Result<Entry> {
        for (number, entry) in (1..).zip(entries) {
            print_note!("{number:>3}  {}", self.describe(entry));
        }
        if !self.wants_adapter {
            print_note!("  a  an adapter of a few lines, which you edit");
        }
        print_note!("Which entry shall get the events? [1]");
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer)?;
        if let ("a", false, Some(best)) = (answer.trim(), self.wants_adapter, entries.first()) {
            return existing::write_adapter(best, &self.folder);
        }
        let number: Option<usize> = match answer.trim() {
            "" => Some(1),
            text => text.parse().ok(),
        };
        let chosen = number.and_then(|number| entries.get(number.checked_sub(1)?));
        chosen
            .cloned()
            .ok_or_else(|| usage(format!("answer with a number from 1 to {}", entries.len())))
    }

    fn relative<'a>(&self, path: &'a Path) -> &'a Path {
        path.strip_prefix(&self.folder).unwrap_or(path)
    }

    fn describe(&self, entry: &Entry) -> String {
        let comma = if entry.about.is_empty() { "" } else { ", " };
        let source = self.relative(&entry.source).display();
        render::plain(&format!(
            "`{}` of {source}{comma}{}",
            entry.function, entry.about
        ))
    }
}

/// `Support_Bot.py` gives `support-bot`. A `langgraph.json` gives the name of its folder.
fn name_of(place: &Path) -> String {
    let named = place.parent().filter(|_| place.ends_with(LANGGRAPH_FILE));
    let stem = named
        .unwrap_or(place)
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let words = stem
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-")
}
