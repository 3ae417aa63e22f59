//! Creates projects from templates.

use crate::language::Language;
use crate::sdk;
use anyhow::{Context as _, Result};
use heck::ToUpperCamelCase as _;
use include_dir::{Dir, DirEntry, include_dir};
use std::path::{Path, PathBuf};

static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/templates");

/// Templates of hidden files have names without the first dot.
const HIDDEN: [&str; 1] = ["gitignore"];

/// The content of a new project.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProjectKind {
    /// An agent.
    Agent,
    /// A component that implements an interface for agents.
    Capability,
    /// A capability that provides tools for models.
    Toolbox,
}

impl ProjectKind {
    /// The name of the folder with its templates.
    const fn folder(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Capability => "capability",
            Self::Toolbox => "toolbox",
        }
    }
}

/// A team of agents that needs no code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pattern {
    /// The name of the folder with its templates.
    pub name: &'static str,
    /// The purpose of the team.
    pub about: &'static str,
    /// Topic and data of a first event.
    pub event: [&'static str; 2],
}

/// All patterns.
pub const PATTERNS: [Pattern; 7] = [
    Pattern {
        name: "review",
        about: "a critic sends a text back until it is good",
        event: ["write", "The sea"],
    },
    Pattern {
        name: "fan-out",
        about: "many agents answer parts of a question at the same time",
        event: ["solve", "Which motor is better for a taxi?"],
    },
    Pattern {
        name: "vote",
        about: "two of three agents have to agree, and people if the risk is high",
        event: ["decide", r#"{"contract":"Cloud servers","dollars":900}"#],
    },
    Pattern {
        name: "auction",
        about: "the agent with the lowest price gets the work",
        event: ["translate", "The sea is calm."],
    },
    Pattern {
        name: "approval",
        about: "a person approves a letter before it is sent",
        event: ["answer", "My cup is broken."],
    },
    Pattern {
        name: "proof",
        about: "work runs again from its records before money is paid",
        event: ["pay", "Paper: 30 dollars, ink: 12 dollars"],
    },
    Pattern {
        name: "debate",
        about: "three agents talk until they agree",
        event: ["debate", "Which color has the button?"],
    },
];

/// Writes a new project with a team.
///
/// # Errors
/// A file cannot be written.
pub fn create_team(folder: &Path, pattern: Pattern, name: &str) -> Result<()> {
    write(folder, files(&format!("patterns/{}", pattern.name), name))
}

/// The files of a new project, with their paths. `folder` has the templates.
#[must_use]
fn files(folder: &str, name: &str) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    if let Some(folder) = TEMPLATES.get_dir(folder) {
        collect(folder.path(), folder, name, &mut files);
    }
    files
}

fn collect(root: &Path, folder: &Dir<'_>, name: &str, files: &mut Vec<(PathBuf, String)>) {
    for entry in folder.entries() {
        match entry {
            DirEntry::Dir(inner) => collect(root, inner, name, files),
            DirEntry::File(file) => {
                let path = file.path().strip_prefix(root).unwrap_or(file.path());
                let path = path.with_extension("");
                let path = match path.to_str() {
                    Some(hidden) if HIDDEN.contains(&hidden) => PathBuf::from(format!(".{hidden}")),
                    _ => path,
                };
                let text = file.contents_utf8().unwrap_or_default();
                files.push((path, filled(text, name)));
            }
        }
    }
}

/// Replaces the placeholders of a template.
fn filled(text: &str, name: &str) -> String {
    let wit = wit_name(name);
    text.replace("{{name}}", name)
        .replace("{{type}}", &name.to_upper_camel_case())
        .replace("{{file}}", &name.replace('-', "_"))
        .replace("{{plain}}", &wit)
        .replace("{{wit}}", &escaped(&wit))
}

/// Writes a new project. `name` must be valid: see [`check_name`].
///
/// # Errors
/// A file cannot be written.
pub fn create(folder: &Path, language: Language, kind: ProjectKind, name: &str) -> Result<()> {
    let templates = format!("{}/{}", language.name(), kind.folder());
    write(folder, files(&templates, name))?;
    sdk::write(folder, language)
}

fn write(folder: &Path, files: Vec<(PathBuf, String)>) -> Result<()> {
    for (path, text) in files {
        let path = folder.join(path);
        let failed = || format!("failed to write {}", path.display());
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).with_context(failed)?;
        }
        std::fs::write(&path, text).with_context(failed)?;
    }
    Ok(())
}

/// Names that the templates for Rust use, and words that cannot name a crate.
const TAKEN: [&str; 79] = [
    "agent",
    "api",
    "ask",
    "bindings",
    "capability",
    "context",
    "draft",
    "effect",
    "event",
    "failure",
    "greeting",
    "guest",
    "handled",
    "info",
    "input",
    "log",
    "manes",
    "option",
    "payload",
    "result",
    "serialize",
    "deserialize",
    "string",
    "vec",
    "alloc",
    "core",
    "std",
    "test",
    "self",
    "super",
    "crate",
    "as",
    "async",
    "await",
    "box",
    "dyn",
    "else",
    "enum",
    "extern",
    "final",
    "fn",
    "impl",
    "loop",
    "match",
    "mod",
    "type",
    "use",
    "break",
    "const",
    "continue",
    "false",
    "for",
    "if",
    "in",
    "let",
    "move",
    "mut",
    "pub",
    "ref",
    "return",
    "static",
    "struct",
    "trait",
    "true",
    "unsafe",
    "where",
    "while",
    "abstract",
    "become",
    "do",
    "gen",
    "macro",
    "override",
    "priv",
    "try",
    "typeof",
    "unsized",
    "virtual",
    "yield",
];

/// Names that cannot name a package in Go.
const GO_WORDS: [&str; 28] = [
    "main",
    "internal",
    "vendor",
    "break",
    "case",
    "chan",
    "const",
    "continue",
    "default",
    "defer",
    "else",
    "fallthrough",
    "for",
    "func",
    "go",
    "goto",
    "if",
    "import",
    "interface",
    "map",
    "package",
    "range",
    "return",
    "select",
    "struct",
    "switch",
    "type",
    "var",
];

/// Checks the name of a new project. It names the agent or capability, and topics begin with it.
///
/// # Errors
/// The reason why the name is invalid, with a valid example.
pub fn check_name(name: &str, language: Language, kind: ProjectKind) -> Result<(), String> {
    let is_valid = name
        .chars()
        .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_');
    if language == Language::Rust && TAKEN.contains(&name) {
        return Err(format!(
            "invalid name {name:?}: Rust or the SDK uses this word; choose another name, as in \
             `manes new my-{name}`"
        ));
    }
    let is_go_word = GO_WORDS.contains(&name) || name.ends_with("_test");
    if language == Language::Go && is_go_word {
        return Err(format!(
            "invalid name {name:?}: Go gives it a special meaning; choose another name, as in \
             `manes new my-{name} --lang go`"
        ));
    }
    if !is_valid || !name.starts_with(|c: char| c.is_ascii_lowercase()) || name.len() > 64 {
        return Err(format!(
            "invalid name {name:?}: use lowercase letters, digits, - and _, and begin with a \
             letter, as in `manes new hello`"
        ));
    }
    let mut words = name.split(['-', '_']);
    // The name of a capability is also a name in WIT.
    if kind == ProjectKind::Capability
        && !words.all(|word| word.starts_with(|c: char| c.is_ascii_lowercase()))
    {
        return Err(format!(
            "invalid name {name:?} for a capability: each word must begin with a letter, as in \
             word-count"
        ));
    }
    Ok(())
}

fn wit_name(name: &str) -> String {
    name.replace('_', "-")
}

/// Escapes a name that is a keyword of WIT.
fn escaped(name: &str) -> String {
    let text = format!("package local:{name};");
    match wit_parser::Resolve::default().push_str("name.wit", &text) {
        Ok(_) => name.to_owned(),
        Err(_) => format!("%{name}"),
    }
}
