//! Builds the components of a manifest, one after the other.

use crate::compile;
use crate::interpreters::Interpreter;
use crate::language::Language;
use crate::lock::lock;
use crate::sdk;
use crate::sources::{BuildMethod, BuildRecord, BuildTarget, Sources, outdated, targets};
use crate::unseen_grants;
use anyhow::{Context as _, Result, anyhow};
use manes_manifest::{
    BLOBSTORE_COMPONENT, BUILD_FOLDER, Manifest, ROLE_COMPONENT, WORKFLOW_COMPONENT,
};
use std::collections::BTreeMap;
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// Builds the components that are missing, or whose sources changed. `home` is the folder with the
/// installed tools. `report` gets a line before each build.
///
/// # Errors
/// A build failed.
pub async fn refresh(manifest: &Manifest, home: &Path, report: impl Fn(&str)) -> Result<()> {
    unseen_grants::check(manifest)?;
    write_own_components(manifest)?;
    write_interpreters(manifest, home, &report).await?;
    if outdated(manifest, home).is_empty() {
        return Ok(());
    }
    let _lock = lock(&manifest.resolve(Path::new(BUILD_FOLDER)), &report).await?;
    // Another process may have built them in the meantime.
    let targets = outdated(manifest, home);
    build_locked(manifest, home, targets, &report).await
}

/// The component that executes workflows.
pub static WORKFLOW: &[u8] = include_bytes!("../workflow.wasm");

/// Writes the components of the program that the manifest uses, unless the files are up to date.
///
/// # Errors
/// A file cannot be written.
pub fn write_own_components(manifest: &Manifest) -> Result<()> {
    static COMPONENTS: [(&str, &[u8]); 3] = [
        (BLOBSTORE_COMPONENT, include_bytes!("../blobstore.wasm")),
        (WORKFLOW_COMPONENT, WORKFLOW),
        (ROLE_COMPONENT, include_bytes!("../role.wasm")),
    ];
    for (path, component) in COMPONENTS {
        let mut used = manifest.components();
        if used.any(|files| files.component == Path::new(path)) {
            write_component(&manifest.resolve(Path::new(path)), component)?;
        }
    }
    Ok(())
}

/// Copies the interpreters for the code of models into the project, and builds them if this machine has not done so.
async fn write_interpreters(
    manifest: &Manifest,
    home: &Path,
    report: &impl Fn(&str),
) -> Result<()> {
    for interpreter in Interpreter::outdated(manifest, home) {
        let _lock = lock(&interpreter.project, report).await?;
        if !interpreter.built.is_file() {
            let project = interpreter.write_project()?;
            build_locked(&project, home, targets(&project), report).await?;
        }
        write_component(
            &interpreter.wanted,
            &manes_system::named_file::read(&interpreter.built)?,
        )?;
        interpreter.note_copy()?;
    }
    Ok(())
}

fn write_component(file: &Path, component: &[u8]) -> Result<()> {
    if manes_system::named_file::read(file).is_ok_and(|written| written == component) {
        return Ok(());
    }
    let write = || {
        file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        // Another process may read or write the file at the same time.
        let new = file.with_extension(std::process::id().to_string());
        std::fs::write(&new, component)?;
        std::fs::rename(&new, file)
    };
    write().with_context(|| format!("cannot write {}", file.display()))
}

/// Builds components, also if they are up to date.
///
/// # Errors
/// A build failed.
pub async fn build(
    manifest: &Manifest,
    home: &Path,
    targets: Vec<BuildTarget>,
    report: impl Fn(&str),
) -> Result<()> {
    unseen_grants::check(manifest)?;
    write_interpreters(manifest, home, &report).await?;
    let _lock = lock(&manifest.resolve(Path::new(BUILD_FOLDER)), &report).await?;
    build_locked(manifest, home, targets, &report).await
}

/// Writes bindings for the interfaces in the `wit` folders of the projects, so that editors and unit tests know them.
///
/// # Errors
/// The tools are not installed, or the interfaces are invalid.
pub async fn write_interfaces(targets: &[BuildTarget], home: &Path) -> Result<()> {
    let Some(first) = targets.first() else {
        return Ok(());
    };
    let _lock = lock(&first.folder.join(BUILD_FOLDER), |_| ()).await?;
    for target in targets {
        if let Some(language) = target.language() {
            sdk::write(&target.folder, language)?;
            compile::write_interfaces(target, home).await?;
        }
    }
    Ok(())
}

async fn build_locked(
    manifest: &Manifest,
    home: &Path,
    targets: Vec<BuildTarget>,
    report: &impl Fn(&str),
) -> Result<()> {
    // A command can build several components. It runs once.
    let mut groups: BTreeMap<BuildMethod, Vec<BuildTarget>> = BTreeMap::new();
    for target in targets {
        groups
            .entry(target.method.clone())
            .or_default()
            .push(target);
    }
    for (method, targets) in groups {
        let before = Sources::find(manifest, home);
        let records: Vec<BuildRecord> = targets
            .iter()
            .map(|target| BuildRecord::new(target, &before))
            .collect();
        let names: Vec<&str> = targets.iter().map(|target| target.name.as_str()).collect();
        let names = names.join(", ");
        match &method {
            BuildMethod::Command(command) => {
                report(&format!("building {names}: {command}"));
                run_command(command, manifest, &names).await?;
            }
            BuildMethod::Source(source) => {
                let language = Language::of_source(source);
                let title = language.map_or("unknown language", Language::title);
                report(&format!("building {names} ({title})"));
                if let Some(language) = language {
                    sdk::write(&manifest.folder, language)?;
                }
                for target in &targets {
                    let failed = || format!("cannot build {}", target.name);
                    compile::build_source(target, home)
                        .await
                        .with_context(failed)?;
                }
            }
        }
        let after = Sources::find(manifest, home);
        for (target, mut record) in targets.iter().zip(records) {
            if !target.component.is_file() {
                return Err(anyhow!(
                    "the build of {names} did not create {}",
                    target.component.display()
                ));
            }
            record.finish(target, &after);
            record
                .write(target)
                .with_context(|| format!("failed to record the build of {}", target.name))?;
        }
    }
    Ok(())
}

/// Runs a `build` command. Its output goes to standard error: standard output is for results.
async fn run_command(command: &str, manifest: &Manifest, names: &str) -> Result<()> {
    let stderr = std::io::stderr().as_fd().try_clone_to_owned()?;
    let mut shell = Command::new("sh");
    shell
        .args(["-c", command])
        .current_dir(&manifest.folder)
        .stdin(Stdio::null())
        .stdout(Stdio::from(stderr))
        .kill_on_drop(true);
    let status = shell
        .status()
        .await
        .with_context(|| format!("cannot run `{command}`"))?;
    if status.success() {
        return Ok(());
    }
    Err(anyhow!(
        "cannot build {names}: `{command}` failed ({status}); run `manes doctor` to check this machine"
    ))
}
