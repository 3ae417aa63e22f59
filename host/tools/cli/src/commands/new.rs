//! `manes new`, `manes build` and `manes setup`: create projects, and build their components.

use crate::args::{BuildArgs, Global, NewArgs, SetupArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{build, context, paths, render};
use manes_build::language::Language;
use manes_build::project::{PATTERNS, ProjectKind};
use manes_build::toolchain::{Toolchain, programs};
use manes_build::{builder, project, sources};
use manes_runtime::manifest::Manifest;
use std::path::Path;

/// Creates a project.
pub(crate) async fn new(global: &Global, args: &NewArgs) -> anyhow::Result<CommandExit> {
    if args.list {
        return list(global).await;
    }
    if let Some(file) = &args.from {
        return super::new_from::write_manifest(global, args, file).await;
    }
    let Some(folder) = &args.folder else {
        return Err(usage(
            "name a folder for the project, as in `manes new hello`".to_owned(),
        ));
    };
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    if let Some(pattern) = &args.pattern {
        return team(global, folder, pattern, &name);
    }
    let language = language(&args.lang)?;
    let kind = match (args.capability, args.toolbox) {
        (true, _) => ProjectKind::Capability,
        (_, true) => ProjectKind::Toolbox,
        _ => ProjectKind::Agent,
    };
    project::check_name(&name, language, kind).map_err(usage)?;
    check_empty(folder)?;
    project::create(folder, language, kind, &name)?;
    let home = paths::home()?;
    let tools = Toolchain::of(language).find(&home).await;
    if tools.is_ok() {
        // Editors and unit tests need the interfaces before the first build.
        let manifest = Manifest::read(&folder.join("manes.toml"))?;
        builder::write_interfaces(&sources::targets(&manifest), &home).await?;
    }
    if global.json {
        let created =
            serde_json::json!({ "folder": folder, "name": name, "language": language.name() });
        print_line!("{created}");
        return Ok(CommandExit::Done);
    }
    print_line!("created {}", folder.display());
    if let Err(error) = tools {
        print_note!("{error}");
    }
    let next = match kind {
        ProjectKind::Agent => format!("manes run {name}.greet '{{\"name\":\"Ada\"}}'"),
        ProjectKind::Capability => "manes build".to_owned(),
        ProjectKind::Toolbox => "manes tools".to_owned(),
    };
    print_note!("cd {} && {next}", folder.display());
    Ok(CommandExit::Done)
}

fn check_empty(folder: &Path) -> anyhow::Result<()> {
    match std::fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        false => Ok(()),
        true => Err(usage(format!(
            "{} is not empty; choose a new folder",
            folder.display()
        ))),
    }
}

/// Creates a team of agents.
fn team(global: &Global, folder: &Path, pattern: &str, name: &str) -> anyhow::Result<CommandExit> {
    let found = PATTERNS.into_iter().find(|known| known.name == pattern);
    let pattern = found.ok_or_else(|| {
        let known = PATTERNS.map(|known| format!("{} ({})", known.name, known.about));
        usage(format!(
            "unknown pattern {pattern:?}; known are {}",
            known.join(", ")
        ))
    })?;
    check_empty(folder)?;
    project::create_team(folder, pattern, name)?;
    if global.json {
        let created =
            serde_json::json!({ "folder": folder, "name": name, "pattern": pattern.name });
        print_line!("{created}");
        return Ok(CommandExit::Done);
    }
    let [topic, data] = pattern.event;
    print_line!("created {}: {}", folder.display(), pattern.about);
    print_note!("cd {} && manes run {topic} '{data}'", folder.display());
    Ok(CommandExit::Done)
}

/// Lists the languages, and the tools that are installed for them.
async fn list(global: &Global) -> anyhow::Result<CommandExit> {
    let home = paths::home()?;
    let mut found = Vec::new();
    for language in Language::ALL {
        let toolchain = Toolchain::of(language);
        let tools = toolchain.find(&home).await;
        if global.json {
            let version = tools.ok().map(|tools| tools.version);
            found.push(serde_json::json!({
                "language": language.name(), "title": language.title(), "tools": version,
            }));
            continue;
        }
        let tools = match tools {
            Ok(tools) => tools.version,
            Err(_) => format!("not installed; run `manes setup {}`", toolchain.name()),
        };
        print_line!("{:<8}{:<12}{tools}", language.name(), language.title());
    }
    if global.json {
        print_line!("{}", serde_json::Value::from(found));
    }
    Ok(CommandExit::Done)
}

fn language(name: &str) -> anyhow::Result<Language> {
    Language::named(name).ok_or_else(|| {
        let known = Language::ALL.map(Language::name).join(", ");
        usage(format!("unknown language {name:?}; known are {known}"))
    })
}

/// Installs the tools for a language.
pub(crate) async fn setup(global: &Global, args: &SetupArgs) -> anyhow::Result<CommandExit> {
    let home = paths::home()?;
    let toolchain = Toolchain::of(language(&args.lang)?);
    let found = match toolchain.find(&home).await {
        Ok(found) if toolchain.is_current(&found) => found,
        _ => build::install(toolchain, &home).await?,
    };
    if global.json {
        let installed = serde_json::json!({ "name": toolchain.name(), "tools": found.version });
        print_line!("{installed}");
    } else {
        print_line!("{}: {}", toolchain.languages(), found.version);
        let is_in_path = found.folder().as_os_str().is_empty();
        if let Some(program) = toolchain.linked_program().filter(|_| !is_in_path) {
            let folder = programs(&home);
            print_note!(
                "to run `{program}` yourself, add its folder to PATH: export PATH={}:$PATH",
                folder.display()
            );
        }
    }
    Ok(CommandExit::Done)
}

/// Builds all components of the manifest, or only the named ones.
pub(crate) async fn make(global: &Global, args: BuildArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let mut targets = sources::targets(&manifest);
    for name in &args.names {
        if !targets.iter().any(|target| target.name == *name) {
            let known: Vec<&str> = targets.iter().map(|target| target.name.as_str()).collect();
            let known = if known.is_empty() {
                "none".to_owned()
            } else {
                known.join(", ")
            };
            return Err(usage(format!(
                "{name} has neither `source` nor `build` in the manifest; these have one: {known}"
            )));
        }
    }
    if !args.names.is_empty() {
        targets.retain(|target| args.names.contains(&target.name));
    }
    if targets.is_empty() && manifest.interpreters().next().is_none() {
        return Err(usage(
            "no section of the manifest has a `source` or a `build` command; add one, as in source = \"main.py\""
                .to_owned(),
        ));
    }
    build::build(&manifest, targets.clone()).await?;
    build::report_slow_starts(&manifest, &targets).await;
    let mut built = Vec::new();
    for target in targets {
        let bytes = target.component.metadata()?.len();
        if !global.json {
            print_line!(
                "{}  {}  {}",
                target.name,
                target.component.display(),
                render::bytes(bytes)
            );
        }
        built.push(serde_json::json!({ "name": target.name, "component": target.component, "bytes": bytes }));
    }
    if global.json {
        print_line!("{}", serde_json::Value::from(built));
    }
    Ok(CommandExit::Done)
}
