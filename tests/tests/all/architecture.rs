//! Goal: the structure in ARCHITECTURE.md is the structure of the code.
//!
//! Method: the tests read the manifests and the sources of all crates of the host.

use crate::cli::desk::repository;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// For each module, the modules of the same crate that it uses.
type Uses = BTreeMap<String, BTreeSet<String>>;

/// An auditor has to read only `format` and `verify`. Policies are pure functions of recorded data.
#[test]
fn the_verifier_and_the_policies_do_not_depend_on_the_host() {
    for (name, allowed) in [
        ("format", &[][..]),
        ("verify", &["manes-format"]),
        ("policy", &["manes-format"]),
        ("api", &["manes-format", "manes-policy"]),
    ] {
        let manifest = repository().join("host/core").join(name).join("Cargo.toml");
        let manifest: toml::Table = fs::read_to_string(manifest).unwrap().parse().unwrap();
        let dependencies = manifest["dependencies"].as_table().unwrap().keys();
        let own: Vec<_> = dependencies
            .filter(|dependency| dependency.starts_with("manes"))
            .collect();
        assert_eq!(own, allowed, "dependencies of host/core/{name}");
    }
}

/// So a provider such as `llm`, `mcp` or `build` never depends on the runtime.
#[test]
fn a_crate_uses_only_the_rows_below_its_own() {
    let text = fs::read_to_string(repository().join("ARCHITECTURE.md")).unwrap();
    let (_, section) = text.split_once("## Crates").unwrap();
    let rows = section.split("```").nth(1).unwrap().lines().enumerate();
    let rows: BTreeMap<&str, usize> = rows
        .flat_map(|(row, names)| names.split(", ").map(move |name| (name, row)))
        .collect();
    for (name, folder) in crates() {
        for used in own_dependencies(&folder) {
            assert!(rows[&*name] < rows[&*used], "{name} uses {used}");
        }
    }
}

/// Neither as a dependency, also of its tests or its build, nor by including one of their files.
#[test]
fn the_core_uses_no_other_group() {
    let crates = crates();
    let core = repository().join("host/core");
    for (name, folder) in crates
        .iter()
        .filter(|(_, folder)| folder.starts_with(&core))
    {
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        for (other, _) in crates
            .iter()
            .filter(|(_, folder)| !folder.starts_with(&core))
        {
            let is_used =
                |line: &str| line.split(['.', ' ']).next() == Some(&format!("manes-{other}"));
            assert!(!manifest.lines().any(is_used), "{name} uses {other}");
        }
    }
    for (path, source) in rust_files(&core) {
        for group in &GROUPS[1..] {
            assert!(
                !source.contains(&format!("../{group}/")),
                "{} reads a file in {group}",
                path.display()
            );
        }
    }
}

const GROUPS: [&str; 4] = ["core", "capabilities", "service", "tools"];

fn children(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
}

/// The folders of all crates of the host, by their names.
fn crates() -> BTreeMap<String, PathBuf> {
    let name = |folder: &Path| folder.file_name().unwrap().to_str().unwrap().to_owned();
    let groups = Vec::from_iter(children(&repository().join("host")));
    assert_eq!(
        BTreeSet::from_iter(groups.iter().map(|group| name(group))),
        GROUPS.map(str::to_owned).into()
    );
    groups
        .iter()
        .flat_map(|group| children(group))
        .map(|folder| (name(&folder), folder))
        .collect()
}

fn own_dependencies(folder: &Path) -> Vec<String> {
    let manifest: toml::Table = fs::read_to_string(folder.join("Cargo.toml"))
        .unwrap()
        .parse()
        .unwrap();
    let all = manifest["dependencies"].as_table().unwrap().keys();
    all.filter_map(|used| Some(used.strip_prefix("manes-")?.to_owned()))
        .collect()
}

fn rust_files(folder: &Path) -> Vec<(PathBuf, String)> {
    let read = |path: PathBuf| match path.extension() {
        _ if path.is_dir() => rust_files(&path),
        Some(ending) if ending == "rs" => vec![(path.clone(), fs::read_to_string(path).unwrap())],
        _ => Vec::new(),
    };
    children(folder).flat_map(read).collect()
}

/// Clippy cannot forbid these functions only outside of tests.
#[test]
fn no_file_is_read_without_a_limit() {
    let mut found = Vec::new();
    for folder in crates().into_values() {
        for (path, source) in rust_files(&folder.join("src")) {
            let name = path.strip_prefix(&folder).unwrap().to_string_lossy();
            // The cells read the tables in `/proc`.
            if name.contains("tests") || name.contains("confine/cells/") {
                continue;
            }
            let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
            if code.contains("fs::read(") || code.contains("fs::read_to_string(") {
                found.push(path.display().to_string());
            }
        }
    }
    assert!(
        found.is_empty(),
        "use manes_system::named_file in {found:?}"
    );
}

#[test]
fn modules_do_not_use_each_other_in_a_circle() {
    for folder in crates().into_values() {
        let sources = folder.join("src");
        let circular = circular_uses(uses(&sources, "crate::"));
        assert!(circular.is_empty(), "{}: {circular:?}", sources.display());
    }
}

#[test]
fn the_modules_in_a_group_of_the_engine_form_no_circle_either() {
    for group in ["content", "recorded", "sandbox", "scheduling", "shared"] {
        let sources = repository().join("host/core/engine/src").join(group);
        let circular = circular_uses(uses(&sources, &format!("crate::{group}::")));
        assert!(circular.is_empty(), "{group}: {circular:?}");
    }
}

#[test]
fn circular_uses_are_found() {
    let sources = [
        ("a", "use crate::{b, d::Name};"),
        ("b", "// crate::a\nfn f() { crate::c::f(crate::d::g()) }"),
        ("c", "use crate::b::{self, d};"),
        ("d", ""),
    ];
    let uses = sources.map(|(module, source)| (module.to_owned(), used_modules(source)));
    let circular = circular_uses(Uses::from(uses));
    assert!(circular.keys().eq(["b", "c"]), "{circular:?}");
}

#[test]
fn only_the_owners_of_the_operating_system_know_which_one_runs() {
    let owners = [
        "core/system/src/os",
        "capabilities/process/src/confine",
        "capabilities/connect",
        "tools/cli/src/memory.rs",
    ];
    let host = repository().join("host");
    for (path, source) in rust_files(&host) {
        if owners
            .iter()
            .any(|owner| path.starts_with(host.join(owner)))
        {
            continue;
        }
        for word in [
            "\"/proc",
            "\"/sys/",
            "target_os",
            "libc::",
            "Resource::Data",
        ] {
            assert!(!source.contains(word), "{word} in {}", path.display());
        }
    }
}

/// The empty text would be recorded or hashed in the place of the value. `manes_format::json` and `json!` cannot do that.
#[test]
fn no_failed_serialisation_becomes_an_empty_value() {
    for (path, source) in rust_files(&repository().join("host")) {
        for call in source.split("serde_json::to_").skip(1) {
            let mut depth = 0;
            let after = call.split_once(|c| {
                depth += i32::from(c == '(') - i32::from(c == ')');
                c == ')' && depth == 0
            });
            let is_emptied = after
                .is_some_and(|(_, after)| after.trim_start().starts_with(".unwrap_or_default"));
            assert!(!is_emptied, "{}", path.display());
        }
    }
}

#[test]
fn all_paths_in_the_architecture_exist() {
    let text = fs::read_to_string(repository().join("ARCHITECTURE.md")).unwrap();
    let quoted = text.split('`').skip(1).step_by(2);
    let paths = quoted.filter(|text| text.starts_with("host/") || text.starts_with("tests/"));
    let missing: Vec<_> = paths
        .filter(|path| !repository().join(path).exists())
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}

/// The modules below `root`, with the modules that each of them uses. Tests may use
/// everything, so they are left out.
fn uses(sources: &Path, root: &str) -> Uses {
    let mut uses = Uses::new();
    let mut folders = vec![sources.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let Some(module) = module(sources, &path) else {
                continue;
            };
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let source = fs::read_to_string(&path).unwrap().replace(root, "crate::");
            let used = used_modules(&source.replace(&path_to_root(sources, &path), "crate::"));
            uses.entry(module).or_default().extend(used);
        }
    }
    uses
}

/// The top-level module that a file belongs to, or `None` if the file is the root of the crate or a
/// test.
fn module(sources: &Path, path: &Path) -> Option<String> {
    let path = path.strip_prefix(sources).unwrap().with_extension("");
    let mut parts = path.iter().map(|part| part.to_string_lossy().into_owned());
    let is_test = |part: &str| ["tests", "conformance", "ledger_builder"].contains(&part);
    if parts.clone().any(|part| is_test(&part)) {
        return None;
    }
    parts
        .next()
        .filter(|part| !["lib", "main", "mod"].contains(&part.as_str()))
}

/// The relative path from a module to the root of its crate, such as `super::super::`.
fn path_to_root(sources: &Path, file: &Path) -> String {
    let file = file.strip_prefix(sources).unwrap();
    let is_folder = file.file_name().unwrap() == "mod.rs";
    "super::".repeat(file.iter().count() - usize::from(is_folder))
}

/// The modules behind `crate::` in a source file.
fn used_modules(source: &str) -> BTreeSet<String> {
    let code = source
        .split("#[cfg(test)]\nmod ")
        .next()
        .unwrap_or_default();
    let lines = code
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let code = lines.collect::<Vec<_>>().join(" ");
    let mut used = BTreeSet::new();
    for path in code.split("crate::").skip(1) {
        // In `crate::{a, b::{c, d}}`, these are the names at the first level.
        let mut level = 0;
        let mut is_name = true;
        let mut name = String::new();
        for c in path.chars() {
            match c {
                '{' => level += 1,
                '}' => level -= 1,
                ',' if level == 1 => is_name = true,
                c if c.is_alphanumeric() || c == '_' => {
                    if is_name && level <= 1 {
                        name.push(c);
                    }
                    continue;
                }
                c if c.is_whitespace() => continue,
                _ => is_name = false,
            }
            used.insert(std::mem::take(&mut name));
            if level == 0 {
                break;
            }
        }
    }
    used.remove("");
    used
}

/// The uses that are part of a circle, or between two circles.
fn circular_uses(mut uses: Uses) -> Uses {
    for (module, used) in &mut uses {
        used.remove(module);
    }
    loop {
        let modules: BTreeSet<String> = uses.keys().cloned().collect();
        for used in uses.values_mut() {
            used.retain(|used| modules.contains(used));
        }
        let used: BTreeSet<String> = uses.values().flatten().cloned().collect();
        uses.retain(|module, uses| !uses.is_empty() && used.contains(module));
        if uses.len() == modules.len() {
            return uses;
        }
    }
}
