//! Zig: its compiler makes a core module without WASI.

use super::{SourceBuild, run};
use crate::encode;
use crate::world::{Imports, World};
use anyhow::{Context as _, Result};
use std::path::Path;

/// The module `wit`, which has the interfaces of the project. Its components and unit tests share it.
const INTERFACES: &str = ".manes/build/wit.zig";

pub(super) async fn write_interfaces(build: &SourceBuild<'_>, own: &Path) -> Result<()> {
    let mut command = build.tools.command("zig");
    command
        .arg("run")
        .arg(build.sdk.join("zig/wit.zig"))
        .arg("--")
        .arg(own)
        .arg(INTERFACES)
        .current_dir(&build.project);
    run(command).await.map(drop)
}

pub(super) async fn build(build: &SourceBuild<'_>) -> Result<Vec<u8>> {
    let sdk = build.sdk.join("zig");
    let module = |name: &str, file: &Path| format!("-M{name}={}", file.display());
    let output = build.work.join("core.wasm");
    let mut command = build.tools.command("zig");
    let root = if build.is_agent {
        "agent.zig"
    } else {
        "capability.zig"
    };
    // A function of the author loses its lines if it is inlined into a stripped module.
    command
        .args(["build-exe", "-target", "wasm32-freestanding"])
        .args(["-O", "safe", "-fno-entry", "-rdynamic"])
        .args([
            "-fno-strip",
            "--dep",
            "main",
            "--dep",
            "manes",
            "--dep",
            "wit",
        ])
        .arg(module("root", &sdk.join(root)))
        .args(["-fno-strip", "--dep", "manes", "--dep", "wit"])
        .arg(module("main", build.source))
        .args(["-fno-strip", "--dep", "manes"])
        .arg(module("wit", Path::new(INTERFACES)))
        .arg("-fno-strip")
        .arg(module("manes", &sdk.join("manes.zig")))
        .arg(format!("-femit-bin={}", output.display()))
        .current_dir(&build.project);
    run(command).await?;
    let module = manes_system::named_file::read(&output).context("zig made no module")?;
    encode::encode(
        module,
        &World::new(build.is_agent, Imports::All, build.interfaces().as_deref())?,
    )
}
