//! The documentation pages that are generated from the code: one for each command, and those of the
//! manifest and the HTTP API.

mod api;
mod commands;
mod manifest;

use crate::args::{Global, ReferenceArgs};
use crate::exit::CommandExit;
use crate::files;
use crate::output::print_line;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Writes the pages that are out of date, or only lists them.
pub(crate) fn reference(_global: &Global, args: &ReferenceArgs) -> anyhow::Result<CommandExit> {
    let mut stale = 0;
    for (path, text) in pages()? {
        let path = args.folder.join(path);
        if manes_system::named_file::read_text(&path).is_ok_and(|written| written == text) {
            continue;
        }
        print_line!("{}", path.display());
        stale += 1;
        if !args.check {
            files::write(&path, &text)?;
        }
    }
    Ok(if args.check && stale > 0 {
        CommandExit::Failed
    } else {
        CommandExit::Done
    })
}

/// All pages, with their paths in the documentation's folder.
fn pages() -> anyhow::Result<BTreeMap<PathBuf, String>> {
    let mut pages = commands::pages();
    pages.insert(PathBuf::from("manifest.md"), manifest::page()?);
    let openapi = manes_server::openapi();
    pages.insert(PathBuf::from("api.md"), api::routes(openapi));
    pages.insert(PathBuf::from("types.md"), api::types(openapi));
    Ok(pages)
}
