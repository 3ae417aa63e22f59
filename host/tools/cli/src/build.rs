//! Builds components before they run, and installs the tools for this.

use crate::exit::{CommandExit, coded};
use crate::output::print_note;
use crate::progress::Progress;
use crate::{context, paths, render};
use manes_build::builder;
use manes_build::interpreters::Interpreter;
use manes_build::sources::{self, BuildTarget, Sources};
use manes_build::toolchain::{InstalledToolchain, LackingCompiler, Toolchain, ToolchainError};
use manes_runtime::host::trial;
use manes_runtime::manifest::{MCP_FUNCTION, Manifest};
use std::collections::BTreeSet;
use std::io::{BufRead as _, IsTerminal as _};
use std::path::Path;

/// The sources in the manifest's folder.
pub(crate) fn sources(manifest: &Manifest) -> Sources {
    Sources::find(manifest, &paths::home().unwrap_or_default())
}

/// Builds the components that are missing, or whose sources changed.
pub(crate) async fn refresh(manifest: &Manifest) -> anyhow::Result<()> {
    let home = paths::home()?;
    install_missing(manifest, &sources::outdated(manifest, &home), &home).await?;
    with_compilers(&home, || {
        builder::refresh(manifest, &home, |line| print_note!("{line}"))
    })
    .await
}

/// Builds components, also if they are up to date.
pub(crate) async fn build(manifest: &Manifest, targets: Vec<BuildTarget>) -> anyhow::Result<()> {
    let home = paths::home()?;
    install_missing(manifest, &targets, &home).await?;
    with_compilers(&home, || {
        builder::build(manifest, &home, targets.clone(), |line| {
            print_note!("{line}")
        })
    })
    .await
}

/// Names the lines that keep programs from the faster start. This compiles them, which their first run would do otherwise.
pub(crate) async fn report_slow_starts(manifest: &Manifest, targets: &[BuildTarget]) {
    let can_prepare = |target: &&BuildTarget| {
        !target.is_native
            && !matches!(
                target.function.as_deref(),
                None | Some("__main__" | MCP_FUNCTION)
            )
    };
    for target in targets.iter().filter(can_prepare) {
        let Ok(wasm) = context::small_wasm() else {
            return;
        };
        let compiling = Progress::begin("compiling");
        let why = trial::slow_start(&wasm, manifest, &target.name).await;
        drop(compiling);
        if let Some(why) = why {
            print_note!("{}: {why}", target.name);
        }
    }
}

/// Runs a build. Only the build finds out whether Python's extensions need further compilers. Its error then says which one,
/// and it runs again if the user agrees to install that compiler.
async fn with_compilers<F: Future<Output = anyhow::Result<()>>>(
    home: &Path,
    build: impl Fn() -> F,
) -> anyhow::Result<()> {
    let mut unasked = vec![Toolchain::Zig, Toolchain::Rust];
    while let Err(error) = build().await {
        let why = render::error(&error);
        let lacking = error
            .downcast_ref()
            .map(|lack: &LackingCompiler| lack.toolchain);
        match unasked
            .iter()
            .position(|toolchain| can_ask() && lacking == Some(*toolchain))
        {
            Some(place) => offer(unasked.remove(place), why, home).await?,
            None => return Err(coded(CommandExit::Failed, why)),
        }
    }
    Ok(())
}

/// Builds the interpreters and the MCP servers that have no file yet. Users do not think of these as components.
pub(crate) async fn complete(manifest: &Manifest) -> anyhow::Result<()> {
    let mut targets = sources::targets(manifest);
    targets.retain(|target| {
        target.function.as_deref() == Some(MCP_FUNCTION) && !target.component.exists()
    });
    match targets.is_empty() && manifest.interpreters().all(|(_, file)| file.exists()) {
        true => Ok(()),
        false => build(manifest, targets).await,
    }
}

/// True if a person can answer a question.
pub(crate) fn can_ask() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Installs the tools that the builds need, if the user agrees. Without a terminal it does nothing, and the
/// build reports the missing tools.
async fn install_missing(
    manifest: &Manifest,
    targets: &[BuildTarget],
    home: &Path,
) -> anyhow::Result<()> {
    let interpreters = Interpreter::outdated(manifest, home)
        .into_iter()
        .filter(|interpreter| !interpreter.built.is_file());
    let toolchains: BTreeSet<Toolchain> = targets
        .iter()
        .filter_map(BuildTarget::toolchain)
        .chain(interpreters.map(|interpreter| Toolchain::of(interpreter.language)))
        .collect();
    let mut missing = Vec::new();
    for toolchain in toolchains {
        match toolchain.find(home).await {
            Ok(_) => {}
            Err(error @ ToolchainError::Missing(_)) => missing.push((toolchain, error.to_string())),
            Err(error) => return Err(coded(CommandExit::Failed, error.to_string())),
        }
    }
    if !missing.is_empty() && !can_ask() {
        let all: Vec<String> = missing.into_iter().map(|(_, error)| error).collect();
        return Err(coded(CommandExit::Failed, all.join("\n")));
    }
    for (toolchain, error) in missing {
        offer(toolchain, error, home).await?;
    }
    Ok(())
}

/// Installs tools if the user agrees. Otherwise it fails with `error`.
async fn offer(toolchain: Toolchain, error: String, home: &Path) -> anyhow::Result<()> {
    print_note!(
        "the tools for {} are not installed. Install them now ({})? [Y/n]",
        toolchain.languages(),
        toolchain.download()
    );
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer)?;
    if !matches!(answer.trim().to_lowercase().as_str(), "" | "y" | "yes") {
        return Err(coded(CommandExit::Failed, error));
    }
    install(toolchain, home).await.map(drop)
}

/// Installs tools.
pub(crate) async fn install(
    toolchain: Toolchain,
    home: &Path,
) -> anyhow::Result<InstalledToolchain> {
    print_note!(
        "installing the tools for {} ({})",
        toolchain.languages(),
        toolchain.download()
    );
    let installed = toolchain.install(home).await;
    installed.map_err(|error| coded(CommandExit::Failed, error.to_string()))
}

/// Like [`refresh`], for some agents. The other components of the project need not even exist.
pub(crate) async fn refresh_agents(manifest: &Manifest, names: &[&str]) -> anyhow::Result<()> {
    builder::write_own_components(manifest)?;
    let mut targets = sources::outdated(manifest, &paths::home()?);
    targets.retain(|target| names.contains(&target.name.as_str()));
    match targets.is_empty() {
        true => Ok(()),
        false => build(manifest, targets).await,
    }
}
