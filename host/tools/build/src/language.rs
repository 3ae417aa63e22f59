//! The languages in which components can be written.

use std::path::Path;

/// A language. Its name in commands is [`Language::name`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Language {
    /// Rust.
    Rust,
    /// Python.
    Python,
    /// JavaScript.
    JavaScript,
    /// TypeScript.
    TypeScript,
    /// Go.
    Go,
    /// C.
    C,
    /// C++.
    Cpp,
    /// Zig.
    Zig,
}

/// The parts of a language that do not need code.
struct Description {
    /// Name in `--lang`, and of the folders with templates.
    name: &'static str,
    /// Name for readers.
    title: &'static str,
    /// Extensions of source files. New projects use the first one.
    extensions: &'static [&'static str],
    /// Other names in `--lang`.
    aliases: &'static [&'static str],
}

/// Files that describe a project and are not read by a component.
const NOT_IN_COMPONENTS: [&str; 6] = [
    "README.md",
    "CHANGELOG.md",
    "LICENSE",
    "pyproject.toml",
    "pytest.ini",
    ".gitignore",
];

impl Language {
    /// All languages.
    pub const ALL: [Self; 8] = [
        Self::Rust,
        Self::Python,
        Self::JavaScript,
        Self::TypeScript,
        Self::Go,
        Self::C,
        Self::Cpp,
        Self::Zig,
    ];

    const fn description(self) -> Description {
        let (name, title, extensions, aliases): (_, _, &[_], &[_]) = match self {
            Self::Rust => ("rust", "Rust", &["rs"], &["rs"]),
            Self::Python => ("python", "Python", &["py"], &["py"]),
            Self::JavaScript => ("js", "JavaScript", &["js", "mjs", "cjs"], &["javascript"]),
            Self::TypeScript => ("ts", "TypeScript", &["ts", "mts"], &["typescript"]),
            Self::Go => ("go", "Go", &["go"], &["golang"]),
            Self::C => ("c", "C", &["c"], &[]),
            Self::Cpp => ("cpp", "C++", &["cpp", "cc", "cxx"], &["c++", "cxx"]),
            Self::Zig => ("zig", "Zig", &["zig"], &[]),
        };
        Description {
            name,
            title,
            extensions,
            aliases,
        }
    }

    /// The name in commands, such as `js`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.description().name
    }

    /// The name for readers, such as `JavaScript`.
    #[must_use]
    pub const fn title(self) -> &'static str {
        self.description().title
    }

    /// The language with this name, in upper or lower case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.to_lowercase();
        Self::ALL.into_iter().find(|language| {
            let description = language.description();
            description.name == name || description.aliases.contains(&name.as_str())
        })
    }

    /// The language of a source file, by its extension.
    #[must_use]
    pub fn of_source(path: &Path) -> Option<Self> {
        let extension = path.extension()?.to_str()?;
        Self::ALL
            .into_iter()
            .find(|language| language.description().extensions.contains(&extension))
    }

    /// Whether components can see the folders and the variables that the manifest grants.
    #[must_use]
    pub const fn has_files(self) -> bool {
        matches!(self, Self::Rust | Self::Python)
    }

    /// The file that marks the top folder of a project.
    #[must_use]
    pub const fn project_file(self) -> Option<&'static str> {
        match self {
            Self::Rust => Some("Cargo.toml"),
            Self::Python => Some("pyproject.toml"),
            Self::JavaScript | Self::TypeScript => Some("package.json"),
            Self::Go => Some("go.mod"),
            Self::Zig => Some("build.zig"),
            Self::C | Self::Cpp => None,
        }
    }

    /// True if a file in the component's own project can change the component.
    #[must_use]
    pub fn can_read(self, path: &Path) -> bool {
        // Any other file can become a part of a component, such as a prompt in a text file.
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        self.is_source(path) || !NOT_IN_COMPONENTS.contains(&&*name)
    }

    /// True if a component in this language can be built from the file.
    #[must_use]
    pub fn is_source(self, path: &Path) -> bool {
        let is_header = path
            .extension()
            .is_some_and(|extension| ["h", "hpp"].iter().any(|header| extension == *header));
        let uses = |other: Self| {
            matches!(
                (self, other),
                (Self::JavaScript, Self::TypeScript)
                    | (Self::TypeScript, Self::JavaScript)
                    | (Self::Cpp, Self::C)
            )
        };
        let is_c = matches!(self, Self::C | Self::Cpp);
        (is_c && is_header)
            || Self::of_source(path).is_some_and(|other| other == self || uses(other))
    }

    /// True if the file contains only tests, so that a change of it needs no build.
    #[must_use]
    pub fn is_test(self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let stem = name.split('.').next().unwrap_or_default();
        match self {
            // Tests can be in the same file as the code.
            Self::Rust | Self::Zig => false,
            Self::Python => {
                stem.starts_with("test_") || stem.ends_with("_test") || stem == "conftest"
            }
            Self::JavaScript | Self::TypeScript => {
                name.contains(".test.") || name.contains(".spec.")
            }
            Self::Go => stem.ends_with("_test"),
            Self::C | Self::Cpp => {
                stem == "test" || stem.starts_with("test_") || stem.ends_with("_test")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_extensions_belong_to_one_language() {
        for language in Language::ALL {
            let description = language.description();
            assert_eq!(Language::named(description.name), Some(language));
            for alias in description.aliases {
                assert_eq!(Language::named(alias), Some(language), "{alias}");
            }
            for extension in description.extensions {
                let file = format!("main.{extension}");
                assert_eq!(Language::of_source(Path::new(&file)), Some(language));
            }
        }
        assert_eq!(Language::named("C++"), Some(Language::Cpp));
        assert_eq!(Language::of_source(Path::new("main")), None);
    }

    #[test]
    fn files_with_tests_are_recognised() {
        for (language, name, expected) in [
            (Language::Python, "tests/test_main.py", true),
            (Language::Python, "contest.py", false),
            (Language::TypeScript, "main.test.ts", true),
            (Language::TypeScript, "test.ts", false),
            (Language::Go, "main_test.go", true),
            (Language::C, "test_main.c", true),
            (Language::Rust, "src/test.rs", false),
        ] {
            assert_eq!(language.is_test(Path::new(name)), expected, "{name}");
        }
    }
}
