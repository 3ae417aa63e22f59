//! C and C++: the compiler of Zig makes a core module for WASI preview 1.

use super::{SourceBuild, output};
use crate::encode;
use crate::language::Language;
use crate::world::{Imports, World};
use anyhow::{Context as _, Result, bail};
use std::path::{Path, PathBuf};
use tokio::process::Command;
use wit_bindgen_core::Files;

/// Name of the bindings for the project's `wit` folder: `wit.h`, with types such as `wit_string_t`.
const BINDINGS: &str = "wit";
/// Folder whose sources belong to each component of a project.
const LIBRARY: &str = "lib";
/// A mistake such as a NULL pointer ends the attempt with the file and the line. Without these options, memory at
/// address 0 is readable. Zig also removes assertions from optimised builds.
const CHECKS: [&str; 6] = [
    "-UNDEBUG",
    // Messages and components must not depend on the place of the project.
    "-fsanitize-undefined-strip-path-components=-2",
    "-fsanitize=undefined",
    "-fno-sanitize=function,vptr",
    "-Wall",
    // `long` has 32 bits here, and 64 bits in the unit tests on most machines.
    "-Wshorten-64-to-32",
];
/// The standard library of C++ checks indexes and optional values, and ends with a message.
const CPP_OPTIONS: [&str; 6] = [
    "-std=c++20",
    "-fno-exceptions",
    "-U_LIBCPP_HARDENING_MODE",
    "-D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_FAST",
    "-U_LIBCPP_ASSERTION_SEMANTIC_DEFAULT",
    "-D_LIBCPP_ASSERTION_SEMANTIC_DEFAULT=_LIBCPP_ASSERTION_SEMANTIC_ENFORCE",
];

pub(super) async fn build(build: &SourceBuild<'_>, language: Language) -> Result<Vec<u8>> {
    let own = build.interfaces();
    let library = build.project.join(LIBRARY);
    let sdk = build.sdk.join("c");
    let relative = |path: PathBuf| {
        path.strip_prefix(&build.project)
            .map_or(path.clone(), Path::to_owned)
    };

    // This file replaces functions of the C library, so the linker must see it first.
    let first = build.work.join("component.o");
    let mut compile = compiler(build, "cc");
    compile
        .args(["-c", "-o"])
        .arg(&first)
        .arg(relative(sdk.join("component/manes_component.c")));
    run(compile).await?;

    let mut inputs = vec![first];
    let program = if language == Language::C {
        inputs.push(build.source.to_owned());
        "cc"
    } else {
        // C files do not accept the options of C++, so these files are compiled before.
        let mut sources = vec![build.source.to_owned()];
        sources.extend(files(&library, &["cpp", "cc", "cxx"])?);
        for (number, source) in sources.iter().enumerate() {
            let object = build.work.join(format!("{number}.o"));
            let mut compile = compiler(build, "c++");
            compile.args(CPP_OPTIONS).args(["-c", "-o"]);
            compile.arg(&object).arg(relative(source.clone()));
            run(compile).await?;
            inputs.push(object);
        }
        "c++"
    };
    inputs.extend(files(&library, &["c"])?);
    inputs.extend(files(&sdk, &["c"])?);
    if own.is_some() {
        inputs.push(build.work.join(format!("{BINDINGS}.c")));
    }
    let module = build.work.join("module.wasm");
    let mut link = compiler(build, program);
    link.args(["-mexec-model=reactor", "-o"]);
    link.arg(&module).args(inputs.into_iter().map(relative));
    run(link).await?;
    let module = manes_system::named_file::read(&module).context("the compiler made no module")?;
    let world = World::new(build.is_agent, Imports::All, own.as_deref())?;
    encode::encode(module, &world)
}

/// Runs the compiler, and prints its warnings.
async fn run(command: Command) -> Result<()> {
    let (is_done, _, messages) = output(command).await?;
    let messages = String::from_utf8_lossy(&messages);
    if !is_done {
        bail!("{}", messages.trim());
    }
    eprint!("{messages}");
    Ok(())
}

fn compiler(build: &SourceBuild<'_>, program: &str) -> Command {
    let mut command = build.tools.command("zig");
    command
        .args([program, "--target=wasm32-wasi", "-Os"])
        .args(["-gline-tables-only", "-fdebug-compilation-dir=."])
        .args(CHECKS)
        .args(["-I", LIBRARY])
        .current_dir(&build.project);
    // The name of a lambda contains the path of its header.
    let sdk = build.sdk.strip_prefix(&build.project).unwrap_or(&build.sdk);
    for folder in [sdk.join("c"), sdk.join("cpp"), build.work.clone()] {
        command.arg("-I").arg(folder);
    }
    command
}

/// The files with one of the extensions in a folder, sorted.
fn files(folder: &Path, extensions: &[&str]) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    if folder.is_dir() {
        for entry in std::fs::read_dir(folder)? {
            let path = entry?.path();
            let extension = path.extension().unwrap_or_default();
            if extensions.iter().any(|known| extension == *known) {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Writes the bindings for the project's `wit` folder. An exported function gets the same name as an imported
/// one, so that a unit test can replace a capability by a function.
pub(super) fn write_interfaces(own: &Path, folder: &Path) -> Result<()> {
    let (mut resolve, world) = World::of_project(BINDINGS, own)?.into_parts();
    let mut files = Files::default();
    wit_bindgen_c::Opts::default()
        .build()
        .generate(&mut resolve, world, &mut files)?;
    for (name, content) in files.iter() {
        // The rest is an object file with the world, which `encode` adds.
        let first = match name.rsplit_once('.') {
            Some((_, "c")) => "#define free manes_keep /* see manes_component.c */\n",
            Some((_, "h")) => "",
            _ => continue,
        };
        let text = String::from_utf8_lossy(content).replace("exports_", "");
        let file = folder.join(name);
        std::fs::write(&file, format!("{first}{text}"))
            .with_context(|| format!("failed to write {}", file.display()))?;
    }
    Ok(())
}
