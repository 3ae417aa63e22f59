//! `manes wit add`: lets a project call another component, and says which lines it needs for that.

use super::exports::exported;
use super::folder::{IMPORTS, WORLD, check, put};
use super::imports::{imports, texts};
use crate::args::{Global, WitAddArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, paths};
use manes_build::builder;
use manes_build::imports::{ImportLines, InterfaceName};
use manes_build::language::Language;
use manes_build::sources::{self, BuildTarget};
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use wit_parser::{InterfaceId, Resolve, TypeDefKind};

/// An interface that the project can now import.
#[derive(Debug, Serialize)]
struct ImportableInterface {
    /// Name with version.
    interface: String,
    /// Names of the functions.
    functions: Vec<String>,
    /// The line that imports it, for each language of the project.
    import: Vec<String>,
    /// The grant that allows its calls.
    grant: String,
}

/// Makes the interfaces that a component exports importable.
pub(super) async fn add(global: &Global, args: WitAddArgs) -> anyhow::Result<CommandExit> {
    let callers = callers(global, args.caller.as_deref())?;
    let manifest_folder = global.manifest.parent().unwrap_or_else(|| Path::new(""));
    let project = callers.first().map(|caller| caller.project.as_path());
    let folder = project.unwrap_or(manifest_folder).join("wit");
    let (resolve, interfaces) = exported(&args)?;
    let languages = callers.iter().filter_map(BuildTarget::language);
    let languages: BTreeSet<Language> = languages.collect();
    refuse_resources(&resolve, &interfaces, &languages)?;
    let mut written = texts(&folder, &resolve, &interfaces)?;
    let imports = imports(&folder, &resolve, &interfaces)?;
    written.insert(PathBuf::from(IMPORTS), imports);
    check(&folder, &written)?;
    put(&folder, &written)?;
    builder::write_interfaces(&callers, &paths::home()?).await?;
    let mut lines = Vec::from_iter(languages.iter().copied().map(ImportLines::new));
    let added: Vec<ImportableInterface> = interfaces
        .iter()
        .filter_map(|id| describe(&resolve, *id, &mut lines))
        .collect();
    if global.json {
        let paths: Vec<PathBuf> = written.keys().map(|path| folder.join(path)).collect();
        print_line!(
            "{}",
            serde_json::json!({ "interfaces": added, "files": paths })
        );
        return Ok(CommandExit::Done);
    }
    for interface in &added {
        print_line!(
            "{}  {}",
            interface.interface,
            interface.functions.join(", ")
        );
    }
    explain(&folder, &added, &languages);
    suggest_section(global, &args.file)?;
    Ok(CommandExit::Done)
}

/// The components with sources in the project that gets the interfaces. There are none if the manifest has no
/// sources.
fn callers(global: &Global, name: Option<&str>) -> anyhow::Result<Vec<BuildTarget>> {
    if !global.manifest.exists() {
        return Ok(Vec::new());
    }
    let mut targets = sources::targets(&context::manifest(global)?);
    targets.retain(|target| target.language().is_some());
    let projects: BTreeSet<PathBuf> = targets
        .iter()
        .map(|target| target.project.clone())
        .collect();
    let project = match name {
        Some(name) => {
            let caller = targets.iter().find(|target| target.name == name);
            let caller = caller.ok_or_else(|| {
                usage(format!(
                    "the manifest has no component {name:?} with a `source`"
                ))
            })?;
            Some(caller.project.clone())
        }
        None if projects.len() > 1 => {
            let names: Vec<&str> = targets.iter().map(|target| target.name.as_str()).collect();
            return Err(usage(format!(
                "the manifest has several projects; add --for NAME with the component that will call the interface: {}",
                names.join(", ")
            )));
        }
        None => projects.into_iter().next(),
    };
    targets.retain(|target| Some(&target.project) == project.as_ref());
    Ok(targets)
}

/// The files of such an interface would break every later build of the project.
fn refuse_resources(
    resolve: &Resolve,
    interfaces: &[InterfaceId],
    languages: &BTreeSet<Language>,
) -> anyhow::Result<()> {
    let lacking = [Language::Go, Language::Zig]
        .into_iter()
        .find(|language| languages.contains(language));
    let interfaces = interfaces
        .iter()
        .filter_map(|id| resolve.interfaces.get(*id));
    let resource = interfaces
        .flat_map(|interface| &interface.types)
        .find(|(_, id)| {
            resolve
                .types
                .get(**id)
                .is_some_and(|found| found.kind == TypeDefKind::Resource)
        });
    match lacking.zip(resource) {
        Some((language, (name, _))) => Err(anyhow::anyhow!(
            "the SDK for {} does not support resources, such as {name}, so nothing was written",
            language.title()
        )),
        None => Ok(()),
    }
}

fn describe(
    resolve: &Resolve,
    id: InterfaceId,
    languages: &mut [ImportLines],
) -> Option<ImportableInterface> {
    let interface = resolve.interfaces.get(id)?;
    let package = &resolve.packages.get(interface.package?)?.name;
    let name = interface.name.as_ref()?;
    let grant = format!("{}:{}/{name}", package.namespace, package.name);
    let functions: Vec<String> = interface.functions.keys().cloned().collect();
    let name = InterfaceName {
        namespace: &package.namespace,
        package: &package.name,
        interface: name,
    };
    let import = languages.iter_mut();
    let import = import.map(|lines| lines.line(name, &functions));
    Some(ImportableInterface {
        interface: resolve.id_of(id)?,
        import: import.collect(),
        functions,
        grant,
    })
}

/// Prints the lines that the user must add to the agent and its section.
fn explain(folder: &Path, added: &[ImportableInterface], languages: &BTreeSet<Language>) {
    let grants: Vec<String> = added
        .iter()
        .map(|interface| format!("{:?}", interface.grant))
        .collect();
    print_note!("written into {}", folder.display());
    let lines = added.iter().flat_map(|interface| &interface.import);
    let lines: BTreeSet<&String> = lines.collect();
    if lines.is_empty() {
        print_note!("generate bindings for the world {WORLD:?} with the tools of your language");
    } else {
        print_note!("add to the agent's source:");
        if languages.contains(&Language::Rust) {
            print_note!("  mod bindings; // only once");
        }
        lines.iter().for_each(|line| print_note!("  {line}"));
    }
    print_note!(
        "add to the agent's section in manes.toml:\n  capabilities = [{}]",
        grants.join(", ")
    );
}

/// Prints the section that provides the interfaces, unless the file is only WIT or already stands in the manifest.
fn suggest_section(global: &Global, component: &Path) -> anyhow::Result<()> {
    let file = component.canonicalize().ok();
    let is_named = global.manifest.exists() && {
        let manifest = context::manifest(global)?;
        let mut all = manifest.components().filter(|files| !files.is_agent);
        all.any(|files| manifest.resolve(files.component).canonicalize().ok() == file)
    };
    if is_named || component.extension().is_some_and(|ending| ending == "wit") {
        return Ok(());
    }
    let name = component
        .file_stem()
        .map(|stem| stem.to_string_lossy().into_owned())
        .unwrap_or_default();
    print_note!(
        "add to manes.toml, if it is missing:\n  [capability.{name}]\n  component = {:?}",
        component.display().to_string()
    );
    Ok(())
}
