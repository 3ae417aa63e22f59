//! Rust: cargo makes the component.

use super::SourceBuild;
use crate::rust_bindings;
use crate::toolchain::RUST_TARGET;
use anyhow::{Context as _, Result, bail};
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;

/// The file with the bindings for the project's `wit` folder, beside the main source.
const BINDINGS: &str = "bindings.rs";

pub(super) async fn build(build: &SourceBuild<'_>) -> Result<Vec<u8>> {
    let mut command = build.tools.command("cargo");
    command
        .args(["build", "--release", "--target", RUST_TARGET])
        .arg("--message-format=json-render-diagnostics")
        .current_dir(&build.project)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Progress and errors of the compiler.
        .stderr(Stdio::inherit())
        .kill_on_drop(true);
    let cargo = command.spawn().context("cannot run cargo")?;
    let output = cargo.wait_with_output().await?;
    if !output.status.success() {
        bail!("cargo reported the errors above");
    }
    // Cargo reports paths without `..` and links.
    let manifest = build.project.canonicalize()?.join("Cargo.toml");
    let text = String::from_utf8_lossy(&output.stdout);
    let component = text
        .lines()
        .rev()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .filter(|message| {
            let path = message.get("manifest_path").and_then(Value::as_str);
            path.is_some_and(|path| Path::new(path) == manifest)
        })
        .find_map(|message| {
            let files = message.get("filenames")?.as_array()?.iter();
            let mut files = files.filter_map(Value::as_str);
            files
                .find(|file| file.ends_with(".wasm"))
                .map(str::to_owned)
        });
    let component = component.context(
        "cargo made no component; add crate-type = [\"cdylib\", \"rlib\"] to [lib] in Cargo.toml",
    )?;
    manes_system::named_file::read(&component)
        .with_context(|| format!("failed to read {component}"))
}

pub(super) fn write_interfaces(own: &Path, source: &Path) -> Result<()> {
    let text = rust_bindings::of_project(own)?;
    let file = source.with_file_name(BINDINGS);
    let written = manes_system::named_file::read_text(&file).unwrap_or_default();
    if written == text {
        return Ok(());
    }
    if !written.is_empty() && written.lines().next() != text.lines().next() {
        bail!(
            "{} was written by hand, but `manes build` needs this name for the interfaces in `wit`; rename your file",
            file.display()
        );
    }
    std::fs::write(&file, text).with_context(|| format!("failed to write {}", file.display()))
}
