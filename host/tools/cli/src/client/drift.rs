//! Changes in the manifest, components and sources that a running host has not applied yet. A
//! command prints them before it sends its request.

use crate::output::print_note;
use crate::render;
use manes_api::DriftReply;
use std::path::Path;

/// The part of the running host that a command is about to change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changing<'a> {
    Nothing,
    /// An agent or a capability.
    Component(&'a str),
    Manifest,
    Version,
}

/// Prints the rules that cannot do what they say.
pub(crate) fn warn_of(problems: &[String]) {
    problems
        .iter()
        .for_each(|problem| print_note!("warning: {}", render::plain(problem)));
}

/// Prints the differences, except for the part that is about to change.
pub(super) fn print(drift: &DriftReply, changing: Changing<'_>) {
    if changing == Changing::Nothing {
        warn_of(&drift.rule_problems);
    }
    match (drift.version, changing) {
        (_, Changing::Version) => return,
        (Some(version), Changing::Nothing) => {
            let differences = [
                &drift.stale,
                &drift.added,
                &drift.changed,
                &drift.removed,
                &drift.settings,
            ];
            if drift.invalid.is_some() || differences.iter().any(|names| !names.is_empty()) {
                print_note!(
                    "the host runs version {version}, which differs from the files on its machine; files take effect only with `manes deploy`"
                );
            }
            return;
        }
        (Some(version), _) => print_note!(
            "this change ends version {version}: until the next `manes deploy`, each host reads its own files"
        ),
        (None, _) => {}
    }
    let file = drift.file.as_deref().and_then(Path::file_name);
    let file = file.unwrap_or_default().to_string_lossy();
    let file = render::plain(&file);
    let print = |names: &[String], one: &str, many: &str, help: &str| {
        let names: Vec<&str> = names
            .iter()
            .map(String::as_str)
            .filter(|name| changing != Changing::Component(name))
            .collect();
        match names.as_slice() {
            [] => {}
            [name] => print_note!("{name} {one}; {}", help.replace("NAME", name)),
            names => print_note!("{} {many}; {help}", names.join(", ")),
        }
    };
    print(
        &drift.stale,
        "is older than its sources",
        "are older than their sources",
        "run `manes build && manes swap NAME`, or use `manes up --watch`",
    );
    if changing == Changing::Manifest {
        return;
    }
    if let Some(why) = &drift.invalid {
        print_note!("{file} is invalid, so the running host keeps its current manifest:");
        why.lines()
            .for_each(|line| print_note!("  {}", render::plain(line)));
    }
    let added = format!("in {file}, but not in the running host");
    print(
        &drift.added,
        &format!("is {added}"),
        &format!("are {added}"),
        "run `manes load NAME`",
    );
    let changed = "changed, but the running host still uses the old version";
    // A swap without the build would load the old component.
    let mut built = drift.changed.clone();
    built.retain(|name| !drift.stale.contains(name));
    print(&built, changed, changed, "run `manes swap NAME`");
    let removed = format!("in the running host, but no longer in {file}");
    print(
        &drift.removed,
        &format!("is {removed}"),
        &format!("are {removed}"),
        "run `manes unload NAME`",
    );
    if !drift.settings.is_empty() {
        print_note!(
            "{} in {file} changed, but the running host still uses the old version; run `manes apply`",
            drift.settings.join(", ")
        );
    }
}
