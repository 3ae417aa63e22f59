//! `manes wit`: writes the interfaces of the host, or those that a component exports, into a project.

use crate::args::{Global, WitAddArgs, WitCommand, WitWriteArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, files, paths};
use anyhow::Context as _;
use manes_build::builder;
use manes_build::imports::{ImportLines, InterfaceName};
use manes_build::language::Language;
use manes_build::sources::{self, BuildTarget};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use wit_component::WitPrinter;
use wit_parser::decoding::{DecodedWasm, decode};
use wit_parser::{InterfaceId, PackageId, PackageName, Resolve, TypeDefKind, WorldItem};

/// The file with all imports of the project, and the name of its world.
const IMPORTS: &str = "imports.wit";
const WORLD: &str = "imports";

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

/// Adds interfaces to the project.
pub(crate) async fn wit(global: &Global, command: WitCommand) -> anyhow::Result<CommandExit> {
    match command {
        WitCommand::Add(args) => add(global, args).await,
        WitCommand::Write(args) => write(global, args),
    }
}

/// Writes the packages of the host, and a first world if the folder contains none of the user's.
fn write(global: &Global, args: WitWriteArgs) -> anyhow::Result<CommandExit> {
    let folder = args
        .folder
        .unwrap_or_else(|| global.manifest.with_file_name("wit"));
    refuse_folder_of_sdk(global, &folder)?;
    let mut written = BTreeMap::new();
    let mut differing = Vec::new();
    for (name, text) in manes_build::host_packages()? {
        // `manes wit add` may have written a part of the package.
        let added = package_file(&name, false);
        let is_added = std::fs::read_to_string(folder.join(&added))
            .is_ok_and(|part| part.contains(&format!("package {name};")));
        let path = package_file(&name, !is_added);
        let file = folder.join(&path);
        if !std::fs::read(&file).is_ok_and(|before| before == text.as_bytes()) {
            differing.extend(file.symlink_metadata().map(|_| file.display().to_string()));
            written.insert(path, text.to_owned());
        }
    }
    if !differing.is_empty() && !args.force {
        return Err(usage(format!(
            "nothing was written, because these files differ from those of this version; add --force to replace them: {}",
            differing.join(", ")
        )));
    }
    let is_new = own_files(&folder)?.is_empty();
    if is_new {
        let imports = std::fs::read_to_string(folder.join(IMPORTS)).unwrap_or_default();
        let package = if names_package(&imports) {
            ""
        } else {
            "package local:component;\n\n"
        };
        written.insert(
            "world.wit".into(),
            [package, manes_build::FIRST_WORLD].concat(),
        );
    }
    check(&folder, &written)?;
    put(&folder, &written)?;
    let paths: Vec<PathBuf> = written.keys().map(|path| folder.join(path)).collect();
    if global.json {
        print_line!("{}", serde_json::json!({ "files": paths }));
    } else if paths.is_empty() {
        print_note!("{} is up to date", folder.display());
    } else {
        for path in paths {
            print_line!("{}", path.display());
        }
        if is_new {
            print_note!(
                "generate bindings for the world \"component\" with the tools of your language"
            );
        } else {
            print_note!("the world of an agent needs this line: include manes:agent/agent@0.1.0;");
        }
    }
    Ok(CommandExit::Done)
}

/// `manes build` takes every world in a project's folder `wit` as an addition to the SDK's own.
fn refuse_folder_of_sdk(global: &Global, folder: &Path) -> anyhow::Result<()> {
    let folder = std::path::absolute(folder)?;
    let folder = folder.canonicalize().unwrap_or(folder);
    if !global.manifest.exists() || !folder.ends_with("wit") {
        return Ok(());
    }
    let project = folder
        .parent()
        .and_then(|project| project.canonicalize().ok());
    for target in sources::targets(&context::manifest(global)?) {
        if target.language().is_some()
            && project.is_some()
            && target.project.canonicalize().ok() == project
        {
            return Err(usage(format!(
                "{} is built from this folder with an SDK, which brings its own WIT; name another folder, as in `manes wit write plain/wit`",
                target.name
            )));
        }
    }
    Ok(())
}

/// The file of a package below `wit/`. The host's packages carry their version, because a capability can use another one.
fn package_file(name: &PackageName, with_version: bool) -> PathBuf {
    let version = name.version.as_ref().filter(|_| with_version);
    let version = version
        .map(|version| format!("-{version}"))
        .unwrap_or_default();
    format!("deps/{}-{}{version}/package.wit", name.namespace, name.name).into()
}

/// Makes the interfaces that a component exports importable.
async fn add(global: &Global, args: WitAddArgs) -> anyhow::Result<CommandExit> {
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
    explain(&args.file, &folder, &added);
    let has_long_numbers = written.values().any(|text| {
        text.split(|c: char| !c.is_alphanumeric())
            .any(|word| word == "u64" || word == "s64")
    });
    let is_script =
        |language: &Language| matches!(language, Language::JavaScript | Language::TypeScript);
    if has_long_numbers && languages.iter().any(is_script) {
        print_note!(
            "the interface has numbers of 64 bits; in JavaScript they are exact only up to 9007199254740991"
        );
    }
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

/// Prints the lines that the user must add to the agent and the manifest.
fn explain(component: &Path, folder: &Path, added: &[ImportableInterface]) {
    let name = component
        .file_stem()
        .map(|stem| stem.to_string_lossy().into_owned())
        .unwrap_or_default();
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
        lines.iter().for_each(|line| print_note!("  {line}"));
    }
    print_note!(
        "add to the agent's section in manes.toml:\n  capabilities = [{}]",
        grants.join(", ")
    );
    print_note!(
        "add to manes.toml, if it is missing:\n  [capability.{name}]\n  component = {:?}",
        component.display().to_string()
    );
}

/// The interfaces of a component that other components can be granted.
fn exported(args: &WitAddArgs) -> anyhow::Result<(Resolve, Vec<InterfaceId>)> {
    let file = args.file.display();
    let bytes = std::fs::read(&args.file)
        .map_err(|error| usage(format!("failed to read {file}: {error}")))?;
    if args.file.extension().is_some_and(|ending| ending == "wit") {
        return declared(&args.file, &String::from_utf8_lossy(&bytes));
    }
    if !bytes.starts_with(b"\0asm") {
        return Err(usage(format!(
            "{file} is not a component: it is not WebAssembly"
        )));
    }
    let decoded =
        decode(&bytes).map_err(|error| usage(format!("{file} is not a component: {error}")))?;
    let DecodedWasm::Component(resolve, world) = decoded else {
        return Err(usage(format!(
            "{file} is a WIT package, not a component; copy it into wit/deps yourself"
        )));
    };
    let exports = resolve
        .worlds
        .get(world)
        .into_iter()
        .flat_map(|world| world.exports.values());
    let interfaces = exports.filter_map(|item| match item {
        WorldItem::Interface { id, .. } => Some(*id),
        WorldItem::Function(_) | WorldItem::Type { .. } => None,
    });
    let offered = |id: &InterfaceId| {
        resolve
            .id_of(*id)
            .is_some_and(|name| manes_engine::deploy::is_offered(&name))
    };
    let interfaces: Vec<InterfaceId> = interfaces.filter(offered).collect();
    if interfaces.is_empty() {
        return Err(usage(format!(
            "{file} exports no interface for other components; `manes inspect {file}` shows its \
             exports"
        )));
    }
    Ok((resolve, interfaces))
}

/// All interfaces in the text of a WIT package. A capability of an embedding application comes without a component.
fn declared(file: &Path, text: &str) -> anyhow::Result<(Resolve, Vec<InterfaceId>)> {
    let mut resolve = Resolve::default();
    let package = resolve.push_str(file, text.trim_start_matches('\u{feff}'));
    let package = package.map_err(|error| {
        usage(format!(
            "{} is not valid WIT: {}",
            file.display(),
            resolve.render_error(&error)
        ))
    })?;
    let interfaces = Vec::from_iter(
        resolve
            .packages
            .get(package)
            .into_iter()
            .flat_map(|package| package.interfaces.values().copied()),
    );
    match interfaces.is_empty() {
        true => Err(usage(format!("{} declares no interface", file.display()))),
        false => Ok((resolve, interfaces)),
    }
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

/// The packages with these interfaces and their dependencies, as files below `wit/`.
fn texts(
    folder: &Path,
    resolve: &Resolve,
    interfaces: &[InterfaceId],
) -> anyhow::Result<BTreeMap<PathBuf, String>> {
    let mut visited = BTreeSet::new();
    let mut pending = interfaces.to_vec();
    while let Some(id) = pending.pop() {
        if visited.insert(id) {
            pending.extend(resolve.interface_direct_deps(id));
        }
    }
    let packages: BTreeSet<PackageId> = visited
        .iter()
        .filter_map(|id| {
            resolve
                .interfaces
                .get(*id)
                .and_then(|interface| interface.package)
        })
        .collect();
    let mut written = BTreeMap::new();
    let of_host = manes_build::host_packages()?;
    for package in packages {
        let Some(name) = resolve.packages.get(package).map(|package| &package.name) else {
            continue;
        };
        let path = package_file(name, false);
        // A component contains only a part of a package that `manes wit write` has written as a whole.
        let is_whole = of_host.iter().any(|(known, text)| {
            known == name
                && (folder.join(package_file(name, true)).is_file()
                    || std::fs::read_to_string(folder.join(&path))
                        .is_ok_and(|before| before == *text))
        });
        if is_whole {
            continue;
        }
        let mut printer = WitPrinter::default();
        printer.print(resolve, package, &[])?;
        written.insert(path, printer.output.to_string());
    }
    Ok(written)
}

/// The new text of the file with all imports: the existing imports and the new ones.
fn imports(folder: &Path, resolve: &Resolve, interfaces: &[InterfaceId]) -> anyhow::Result<String> {
    let before = std::fs::read_to_string(folder.join(IMPORTS)).unwrap_or_default();
    let existing = before
        .lines()
        .filter_map(|line| line.trim().strip_prefix("import ")?.strip_suffix(';'));
    let unversioned = |name: &str| name.split('@').next().unwrap_or_default().to_owned();
    // A new version of an interface replaces the old one.
    let mut names: BTreeMap<String, String> = existing
        .map(|name| (unversioned(name), name.to_owned()))
        .collect();
    let package = if own_files(folder)?.iter().any(|text| names_package(text)) {
        ""
    } else {
        "package local:imports;\n\n"
    };
    // Changes by hand must not be lost. The first line is a comment, which can differ between
    // versions of `manes`.
    let unchanged = imports_text(package, names.values());
    if !before.is_empty() && before.lines().skip(1).ne(unchanged.lines().skip(1)) {
        let lines: Vec<String> = interfaces
            .iter()
            .filter_map(|id| resolve.id_of(*id))
            .map(|name| format!("import {name};"))
            .collect();
        let file = folder.join(IMPORTS);
        return Err(usage(format!(
            "{} was edited by hand, so nothing was written; add these lines to its world: {}",
            file.display(),
            lines.join(" ")
        )));
    }
    names.extend(
        interfaces
            .iter()
            .filter_map(|id| resolve.id_of(*id))
            .map(|name| (unversioned(&name), name)),
    );
    Ok(imports_text(package, names.values()))
}

fn imports_text<'a>(package: &str, names: impl Iterator<Item = &'a String>) -> String {
    let lines: String = names.map(|name| format!("  import {name};\n")).collect();
    format!(
        "// Interfaces of other components that this project imports. Written by `manes wit add`.\n{package}world {WORLD} \
         {{\n{lines}}}\n"
    )
}

/// The texts of the user's own WIT files in the folder.
fn own_files(folder: &Path) -> anyhow::Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten() {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "wit") && !path.ends_with(IMPORTS)
        {
            let text = std::fs::read_to_string(&path);
            texts.push(text.with_context(|| format!("failed to read {}", path.display()))?);
        }
    }
    Ok(texts)
}

fn names_package(text: &str) -> bool {
    text.lines()
        .any(|line| line.trim_start().starts_with("package "))
}

/// Checks that the folder is still valid WIT with the new files.
fn check(folder: &Path, written: &BTreeMap<PathBuf, String>) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir().context("failed to create a folder")?;
    // The folder can be a whole project, of which only these files count.
    for entry in std::fs::read_dir(folder).into_iter().flatten() {
        let name = entry?.file_name();
        let (path, copy) = (folder.join(&name), scratch.path().join(&name));
        if name == "deps" {
            files::copy(&path, &copy)?;
        } else if path.extension().is_some_and(|extension| extension == "wit") {
            std::fs::copy(&path, copy)
                .with_context(|| format!("failed to read {}", path.display()))?;
        }
    }
    put(scratch.path(), written)?;
    let parsed = Resolve::default().push_dir(scratch.path());
    let parsed = parsed.map_err(|error| {
        let text = format!("{error:#}").replace(
            &scratch.path().display().to_string(),
            &folder.display().to_string(),
        );
        usage(format!(
            "the interfaces conflict with {}, so nothing was written: {text}",
            folder.display()
        ))
    });
    parsed.map(|_| ())
}

fn put(folder: &Path, written: &BTreeMap<PathBuf, String>) -> anyhow::Result<()> {
    let (project, name) = match folder.parent().zip(folder.file_name()) {
        Some((project, name)) => (project, Path::new(name)),
        None => (folder, Path::new("")),
    };
    std::fs::create_dir_all(project)
        .with_context(|| format!("failed to create {}", project.display()))?;
    written.iter().try_for_each(|(path, text)| {
        files::write_into_project(project, &name.join(path), text.as_bytes())
    })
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
