//! `manes wit write`: the interfaces of the host, for a language without an SDK.

use super::folder::{IMPORTS, check, names_package, own_files, package_file, put};
use crate::args::{Global, WitWriteArgs};
use crate::context;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use manes_build::sources;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Writes the packages of the host, and a first world if the folder contains none of the user's.
pub(super) fn write(global: &Global, args: WitWriteArgs) -> anyhow::Result<CommandExit> {
    let folder = args
        .folder
        .unwrap_or_else(|| global.manifest.with_file_name("wit"));
    refuse_folder_of_sdk(global, &folder)?;
    let mut written = BTreeMap::new();
    let mut differing = Vec::new();
    for (name, text) in manes_build::host_packages()? {
        // `manes wit add` may have written a part of the package.
        let added = package_file(&name, false);
        let is_added = manes_system::named_file::read_text(folder.join(&added))
            .is_ok_and(|part| part.contains(&format!("package {name};")));
        let path = package_file(&name, !is_added);
        let file = folder.join(&path);
        if !manes_system::named_file::read(&file).is_ok_and(|before| before == text.as_bytes()) {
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
        let imports = manes_system::named_file::read_text(folder.join(IMPORTS)).unwrap_or_default();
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
