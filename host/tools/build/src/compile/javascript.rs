//! JavaScript and TypeScript: esbuild makes one module of all sources, and componentize-qjs puts it into a
//! component with an interpreter.
//!
//! The programs in `build` of the SDK do most of the work, because they know the language.

use super::{SourceBuild, run};
use crate::world::Imports;
use anyhow::{Context as _, Result};
use std::path::{Path, PathBuf};
use tokio::process::Command;

pub(super) async fn write_interfaces(build: &SourceBuild<'_>) -> Result<()> {
    let world = write_world(build)?;
    let mut command = program(build, "prepare.js");
    command.arg(build.tools.folder()).arg(world);
    run(command).await.map(drop)
}

pub(super) async fn build(build: &SourceBuild<'_>) -> Result<Vec<u8>> {
    write_world(build)?;
    let output = build.work.join("component.wasm");
    let mut command = program(build, "index.js");
    command
        .arg(build.source.strip_prefix(&build.project)?)
        .arg(if build.is_agent {
            "agent"
        } else {
            "capability"
        })
        .arg(&output)
        .arg(build.tools.folder())
        .arg(&build.work);
    run(command).await?;
    manes_system::named_file::read(&output).context("componentize-qjs made no component")
}

/// The command that builds an existing program.
pub(super) fn program_command(
    build: &SourceBuild<'_>,
    function: &str,
    output: &Path,
) -> Result<Command> {
    let mut command = program(build, "program.js");
    command
        .arg(build.source.strip_prefix(&build.project)?)
        .arg(function)
        .args([output, build.tools.folder(), &build.work]);
    Ok(command)
}

/// Writes the world as text and as JSON, and returns the path of the JSON.
fn write_world(build: &SourceBuild<'_>) -> Result<PathBuf> {
    let world = build.world(Imports::All)?;
    std::fs::write(build.work.join("world.wit"), world.text()?)?;
    let json = build.work.join("world.json");
    std::fs::write(&json, world.json()?)?;
    Ok(json)
}

fn program(build: &SourceBuild<'_>, name: &str) -> Command {
    let mut command = build.tools.command("node");
    command
        .arg(build.sdk.join("js/build").join(name))
        .current_dir(&build.project);
    command
}
