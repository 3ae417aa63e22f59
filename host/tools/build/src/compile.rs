//! Builds components with the tools of each language.

mod c;
mod go;
mod javascript;
mod program;
mod python;
mod rust;
mod zig;

use crate::encode;
use crate::language::Language;
use crate::line_tables;
use crate::sources::{BuildMethod, BuildTarget};
use crate::toolchain::InstalledToolchain;
use crate::world::{Imports, World};
use anyhow::{Context as _, Result, anyhow, bail};
use manes_manifest::BUILD_FOLDER;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

/// Everything that a build in some language needs to know.
struct SourceBuild<'a> {
    /// True for an agent, false for a capability.
    is_agent: bool,
    /// True for an existing program, which has a `function`.
    is_program: bool,
    /// The main source file.
    source: &'a Path,
    /// The folder of the project, which can have a folder `wit`.
    project: PathBuf,
    /// The folder for files that the build creates, in the project. It is kept between builds.
    work: PathBuf,
    /// The folder of the SDKs in the manifest's folder.
    sdk: PathBuf,
    tools: InstalledToolchain,
}

impl<'a> SourceBuild<'a> {
    /// Finds everything that a build of the target needs.
    async fn new(target: &'a BuildTarget, home: &Path) -> Result<(Language, Self)> {
        let BuildMethod::Source(source) = &target.method else {
            bail!("{} is built by a command", target.name);
        };
        if let Some(name) = crate::sources::package::name(source) {
            bail!(
                "node_modules has no package {name} with one program; run `npm install {name}`, and write no version in `source`. If the package has several programs, write the path of one"
            );
        }
        if source.is_dir() {
            bail!(
                "{} is a folder; write the path of the main source file in `source` of {}",
                source.display(),
                target.name
            );
        }
        if !source.is_file() {
            bail!(
                "{} does not exist; correct `source` of {} in the manifest",
                source.display(),
                target.name
            );
        }
        let language = Language::of_source(source).ok_or_else(|| {
            let known = Language::ALL.map(Language::title).join(", ");
            anyhow!(
                "the language of {} is unknown (known: {known}); use `component` and `build` for other \
                 languages",
                source.display()
            )
        })?;
        let installed = match target.toolchain() {
            Some(tools) => match tools.find(home).await? {
                old if target.function.is_some() && !tools.is_current(&old) => {
                    tools.install(home).await?
                }
                installed => installed,
            },
            None => InstalledToolchain::only_python().await?,
        };
        let project = target.project.clone();
        let work = project.join(BUILD_FOLDER).join(&target.name);
        std::fs::create_dir_all(&work)
            .with_context(|| format!("failed to create {}", work.display()))?;
        let build = Self {
            is_agent: target.is_agent,
            is_program: target.function.is_some(),
            source,
            project,
            work,
            sdk: target.folder.join(crate::sdk::FOLDER),
            tools: installed,
        };
        Ok((language, build))
    }

    /// The project's own interfaces, if it has a folder for them.
    fn interfaces(&self) -> Option<PathBuf> {
        let folder = self.project.join("wit");
        folder.is_dir().then_some(folder)
    }

    fn world(&self, imports: Imports<'_>) -> Result<World> {
        let own = self.interfaces();
        match self.is_program {
            true => World::of_interpreter(self.is_agent, imports, own.as_deref()),
            false => World::new(self.is_agent, imports, own.as_deref()),
        }
    }

    /// A folder with an empty world, for generators that need one.
    fn no_interfaces(&self) -> Result<PathBuf> {
        let folder = self.work.join("no-wit");
        let text = "package local:toolbox;\nworld toolbox {}\n";
        write(&folder.join("toolbox.wit"), text.as_bytes())?;
        Ok(folder)
    }

    async fn write_interfaces(&self, language: Language) -> Result<()> {
        match (language, self.interfaces()) {
            // This also makes the SDK known to Node.js and to editors.
            (Language::JavaScript | Language::TypeScript, _) => {
                javascript::write_interfaces(self).await
            }
            // The generators of these languages also write the exports of a toolbox.
            (Language::Go, None) if !self.is_agent => {
                go::write_interfaces(self, &self.no_interfaces()?).await
            }
            (Language::Zig, None) if !self.is_agent => {
                zig::write_interfaces(self, &self.no_interfaces()?).await
            }
            (_, None) => Ok(()),
            (Language::Rust, Some(own)) => rust::write_interfaces(&own, self.source),
            (Language::Python, Some(_)) => python::write_interfaces(self).await,
            (Language::Go, Some(own)) => go::write_interfaces(self, &own).await,
            (Language::C | Language::Cpp, Some(own)) => c::write_interfaces(&own, &self.work),
            (Language::Zig, Some(own)) => zig::write_interfaces(self, &own).await,
        }
    }
}

/// Writes bindings for the interfaces in the project's `wit` folder, so that editors and unit tests know
/// them.
///
/// # Errors
/// The tools are not installed, or the interfaces are invalid.
pub(crate) async fn write_interfaces(target: &BuildTarget, home: &Path) -> Result<()> {
    let (language, build) = SourceBuild::new(target, home).await?;
    build.write_interfaces(language).await
}

/// Builds a component from its main source file, and writes it.
///
/// # Errors
/// The tools are not installed, or the sources have an error. The message contains the output of the
/// compiler.
pub(crate) async fn build_source(target: &BuildTarget, home: &Path) -> Result<()> {
    let (language, build) = SourceBuild::new(target, home).await?;
    build.write_interfaces(language).await?;
    if let Some(function) = &target.function {
        return write(
            &target.component,
            &program::build(&build, language, function, target, home).await?,
        );
    }
    let component = match language {
        Language::Rust => rust::build(&build).await,
        Language::Python => python::build(&build).await,
        Language::JavaScript | Language::TypeScript => javascript::build(&build).await,
        Language::Go => go::build(&build).await,
        Language::C | Language::Cpp => c::build(&build, language).await,
        Language::Zig => zig::build(&build).await,
    }?;
    let component = match language {
        // Debug information that cannot be read does no harm, so it stays.
        Language::Rust | Language::C | Language::Cpp | Language::Zig => {
            line_tables::reduce(&component, &build.project).unwrap_or(component)
        }
        Language::Python | Language::JavaScript | Language::TypeScript | Language::Go => component,
    };
    let component = encode::link_http(component, target.sends_whole)
        .context("cannot add the HTTP client to the component")?;
    write(&target.component, &component)
}

/// Replaces a file in one step, because a running host may read it now.
fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    let failed = || format!("failed to write {}", path.display());
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).with_context(failed)?;
    }
    let partial = path.with_extension("partial");
    std::fs::write(&partial, bytes).with_context(failed)?;
    std::fs::rename(&partial, path).with_context(failed)
}

/// Runs a compiler. Its output is shown only if it fails.
async fn run(command: Command) -> Result<Vec<u8>> {
    match output(command).await? {
        (true, stdout, _) => Ok(stdout),
        (false, stdout, stderr) => {
            let text = [stdout, stderr].concat();
            bail!("{}", String::from_utf8_lossy(&text).trim())
        }
    }
}

/// Runs a program, and returns whether it succeeded, its output and its error output.
async fn output(mut command: Command) -> Result<(bool, Vec<u8>, Vec<u8>)> {
    let program = command.as_std().get_program().to_owned();
    command.stdin(Stdio::null()).kill_on_drop(true);
    let output = command.output().await;
    let output = output.with_context(|| format!("cannot run {}", program.display()))?;
    Ok((output.status.success(), output.stdout, output.stderr))
}
