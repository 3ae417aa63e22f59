//! The WIT texts with which a project imports interfaces.

use super::folder::{IMPORTS, WORLD, names_package, own_files, package_file};
use crate::exit::usage;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use wit_component::WitPrinter;
use wit_parser::{InterfaceId, PackageId, Resolve};

/// The packages with these interfaces and their dependencies, as files below `wit/`.
pub(super) fn texts(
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
                    || manes_system::named_file::read_text(folder.join(&path))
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
pub(super) fn imports(
    folder: &Path,
    resolve: &Resolve,
    interfaces: &[InterfaceId],
) -> anyhow::Result<String> {
    let before = crate::files::read_or_empty(&folder.join(IMPORTS))?;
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
