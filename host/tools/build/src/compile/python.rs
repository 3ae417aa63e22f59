//! Python: componentize-py puts the interpreter and the sources into a component.
//!
//! `manes_build.py` in the SDK does most of the work, because it knows the language.

use super::{SourceBuild, run};
use crate::world::Imports;
use anyhow::{Context as _, Result};
use std::path::{Path, PathBuf};
use tokio::process::Command;

/// The program in the SDK that builds components.
const SCRIPT: &str = "python/manes_build.py";

pub(super) async fn write_interfaces(build: &SourceBuild<'_>) -> Result<()> {
    let mut command = script(build);
    command.arg("interfaces").arg(&build.project);
    run(command).await.map(drop)
}

pub(super) async fn build(build: &SourceBuild<'_>) -> Result<Vec<u8>> {
    let source = build.source.strip_prefix(&build.project)?;
    let wit = write_world(build, "imports", source, &[]).await?;
    let output = build.work.join("component.wasm");
    let mut component = script(build);
    component
        .arg("component")
        .arg(&build.project)
        .arg(source)
        .arg(if build.is_agent {
            "agent"
        } else {
            "capability"
        })
        .arg(&wit)
        .arg(&output);
    run(component).await?;
    manes_system::named_file::read(&output).context("componentize-py made no component")
}

/// The command that builds an existing program.
pub(super) async fn program_command(
    build: &SourceBuild<'_>,
    function: &str,
    output: &Path,
    variables: &[(&str, String)],
) -> Result<Command> {
    let source = build.source.strip_prefix(&build.project)?;
    let wit = write_world(build, "program-imports", source, variables).await?;
    let mut command = script(build);
    command
        .arg("program")
        .args([&build.project, source])
        .arg(function)
        .args([&wit, output]);
    Ok(command)
}

/// The command that packs a native program. `folder` is the manifest's.
pub(super) fn native_command(
    build: &SourceBuild<'_>,
    function: &str,
    output: &Path,
    folder: &Path,
) -> Command {
    let mut command = build.tools.command("python3");
    command
        .arg("-B")
        .arg(build.sdk.join("python/manes_native_build.py"))
        .arg(build.source)
        .arg(function)
        .arg(output)
        .env("MANES_SOURCE_PROJECT", &build.project)
        .current_dir(folder);
    command
}

/// Writes the world with the imports that this step of the script lists, and returns its path.
async fn write_world(
    build: &SourceBuild<'_>,
    step: &str,
    source: &Path,
    variables: &[(&str, String)],
) -> Result<PathBuf> {
    let mut imports = script(build);
    imports.envs(variables.iter().cloned());
    imports.arg(step).arg(&build.project).arg(source);
    let imports = String::from_utf8(run(imports).await?)?;
    let imports: Vec<&str> = imports.lines().collect();
    let wit = build.work.join("world.wit");
    std::fs::write(&wit, build.world(Imports::Only(&imports))?.text()?)?;
    Ok(wit)
}

fn script(build: &SourceBuild<'_>) -> Command {
    let mut command = build.tools.command("python3");
    command.arg("-B").arg(build.sdk.join(SCRIPT));
    command
}
