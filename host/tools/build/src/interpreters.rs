//! The interpreters for the code of models. They are too large to be a part of `manes`, so each machine builds them once.

use crate::language::Language;
use anyhow::{Context as _, Result};
use manes_format::ids::Digest;
use manes_manifest::{Manifest, built_component};
use std::path::{Path, PathBuf};

/// An interpreter that a manifest needs.
#[derive(Debug)]
pub struct Interpreter {
    /// The language of its source, which is also the one that it runs.
    pub language: Language,
    /// The file in the manifest's folder.
    pub(crate) wanted: PathBuf,
    /// The file in the home, which may not exist yet.
    pub built: PathBuf,
    pub(crate) project: PathBuf,
    version: Digest,
    main: &'static str,
    files: Files,
}

/// The names and the texts of sources.
type Files = &'static [(&'static str, &'static str)];

const PYTHON: Files = &[
    ("main.py", include_str!("../interpreters/python.py")),
    (
        "true_values.py",
        include_str!("../interpreters/true_values.py"),
    ),
];
const JAVASCRIPT: Files = &[
    ("main.js", include_str!("../interpreters/javascript.js")),
    ("locales.js", include_str!("../interpreters/locales.js")),
    ("numbers.js", include_str!("../interpreters/numbers.js")),
];

const NAME: &str = "interpreter";

impl Interpreter {
    /// Those that a manifest needs, and that its folder lacks. So a built project also runs on a machine without toolchains.
    #[must_use]
    pub fn outdated(manifest: &Manifest, home: &Path) -> Vec<Self> {
        let all = manifest.interpreters().map(|(name, wanted)| {
            let (language, main, files) = match name {
                "python" => (Language::Python, "main.py", PYTHON),
                _ => (Language::JavaScript, "main.js", JAVASCRIPT),
            };
            let source: String = files.iter().map(|(_, text)| *text).collect();
            let version =
                Digest::of(format!("{}{source}", crate::sdk::digest(language)).as_bytes());
            let project = home
                .join("interpreters")
                .join(format!("{name}-{}", version.short()));
            Self {
                language,
                wanted,
                built: project.join(built_component(NAME)),
                project,
                main,
                files,
                version,
            }
        });
        all.filter(|interpreter| !interpreter.is_copied()).collect()
    }

    fn is_copied(&self) -> bool {
        self.wanted.is_file()
            && manes_system::named_file::read(self.wanted.with_extension("version"))
                .is_ok_and(|noted| noted == self.version.0)
    }

    pub(crate) fn note_copy(&self) -> std::io::Result<()> {
        std::fs::write(self.wanted.with_extension("version"), self.version.0)
    }

    /// Writes its project, and returns the manifest that builds it.
    pub(crate) fn write_project(&self) -> Result<Manifest> {
        self.files
            .iter()
            .try_for_each(|(name, text)| std::fs::write(self.project.join(name), text))
            .with_context(|| format!("cannot write into {}", self.project.display()))?;
        Manifest::parse(
            &format!("[capability.{NAME}]\nsource = {:?}", self.main),
            &self.project.canonicalize()?,
        )
        .map_err(anyhow::Error::msg)
    }
}
