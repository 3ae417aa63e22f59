//! Asks the SDK of a language what a project's sources contain.

use super::models::{EMBEDDINGS, named_in};
use crate::language::Language;
use crate::sources::program::project_of;
use crate::toolchain::{InstalledToolchain, Toolchain};
use anyhow::{Context as _, Result, ensure};
use manes_manifest::Kept;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

/// Something in a project that can get events. Most fields are keys of `[agent.NAME]`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Entry {
    /// The source file.
    pub source: PathBuf,
    /// A name or an expression in that file.
    pub function: String,
    /// What it is, such as "a graph of LangGraph".
    pub about: String,
    /// The entry with the lowest rank is the likeliest one.
    pub rank: u32,
    /// True for a mere helper, which is offered only if nothing else fits.
    pub is_unlikely: bool,
    /// True if the project names it as its entry.
    pub is_declared: bool,
    /// The request for a web app.
    pub route: Option<String>,
    /// The arguments of a command.
    pub args: Option<Vec<String>>,
    /// The data that it gets for a text.
    pub input: Option<Map<String, Json>>,
    /// The fields that `input` lacks. If no field takes a text, these are all of them.
    pub fields: Vec<String>,
    /// What else the user has to check or fill in.
    pub steps: Vec<String>,
    /// Its [`Survey`], if the parser has added that so as not to read the sources twice.
    pub survey: Option<Json>,
}

impl Entry {
    /// True if `function` names this entry. A factory can be named without its parentheses, and a route as `POST /chat`.
    #[must_use]
    pub fn is_named(&self, function: &str) -> bool {
        self.function == function
            || self.function.strip_suffix("()") == Some(function)
            || self.route.as_deref() == Some(function)
    }

    /// This entry with other arguments, as `Agent("fast").graph` is for `Agent().graph`. `None` if more than those differs.
    #[must_use]
    pub fn called_as(&self, expression: &str) -> Option<Self> {
        fn around(text: &str) -> Option<(&str, &str)> {
            Some((text.split_once('(')?.0, text.rsplit_once(')')?.1))
        }
        (around(&self.function)? == around(expression)?).then(|| Self {
            function: expression.to_owned(),
            survey: None,
            ..self.clone()
        })
    }
}

/// Where a program runs. Only the user chooses this, never the program's sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// In WebAssembly.
    Sandbox,
    /// In a confined process of the project's own Python or Node.
    Native,
}

/// What an entry and the local modules that it imports need.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Survey {
    /// Texts that may be names of models, the likeliest default first.
    pub(super) texts: Vec<String>,
    pub(super) packages: Vec<String>,
    pub(super) variables: Vec<String>,
    /// Those of them from which a client of a model gets its key.
    pub(super) key_variables: Vec<String>,
    pub(super) urls: Vec<String>,
    /// A client of a model gets another address than that of its provider.
    pub(super) has_own_address: bool,
    pub(super) remembers: bool,
    /// What the program would forget without `keep`.
    pub(super) keep: Vec<Kept>,
    /// The variables that a turn seems to change.
    pub(super) changed: Vec<String>,
    pub(super) uses_store: bool,
    /// The fields by whose meaning the store finds its items.
    pub(super) store_index: Vec<String>,
    /// The model that embeds these fields.
    pub(super) store_model: Option<String>,
    pub(super) asks: bool,
    /// The keys of a section for each MCP server to which the program connects.
    pub(super) mcp: BTreeMap<String, Map<String, Json>>,
    pub(super) obstacles: Vec<String>,
    pub(super) native_obstacles: Vec<String>,
    /// What makes the first build for the sandbox slow, with the remedy.
    pub(super) delays: Vec<String>,
    /// What the sandbox cannot hold, or is not known to hold, the weightiest first.
    pub native_reasons: Vec<String>,
}

impl Survey {
    /// What will stop the build, or fail when it is used.
    #[must_use]
    pub fn obstacles(&self, mode: Mode) -> &[String] {
        match mode {
            Mode::Sandbox => &self.obstacles,
            Mode::Native => &self.native_obstacles,
        }
    }

    /// What the user should know before the first build, although it does not stop that build.
    #[must_use]
    pub fn warnings(&self, mode: Mode) -> &[String] {
        match mode {
            Mode::Sandbox => &self.delays,
            Mode::Native => &[],
        }
    }

    /// Adds the index that a `langgraph.json` sets for the store, if the file has one.
    pub fn add_store_index(&mut self, listing: &Json) {
        let Some(embed) = listing.pointer("/store/index/embed").and_then(Json::as_str) else {
            return;
        };
        let fields = listing.pointer("/store/index/fields");
        let fields = fields.and_then(|fields| Vec::deserialize(fields).ok());
        self.store_index = fields.unwrap_or_default();
        if self.store_index.is_empty() {
            self.store_index.push("$".to_owned());
        }
        self.uses_store = true;
        let embed = embed.to_owned();
        let models = named_in(std::iter::once(&embed));
        if models.iter().any(|model| model.name == EMBEDDINGS) {
            self.store_model = Some(embed);
        } else {
            let obstacle = format!(
                "the store cannot embed with {embed}; name a model in [model.embeddings], and add it to `models`"
            );
            self.native_obstacles.push(obstacle.clone());
            self.obstacles.push(obstacle);
        }
    }
}

/// The parser of one language.
#[derive(Debug)]
pub struct Surveyor {
    /// The manifest's folder.
    folder: PathBuf,
    /// The tools for JavaScript. Python needs none but its interpreter.
    node: Option<InstalledToolchain>,
}

impl Surveyor {
    /// Writes the SDK into the manifest's folder, and installs the parser if it is missing. `report` gets a line before that.
    ///
    /// # Errors
    /// A file cannot be written, or the installation failed.
    pub async fn new(
        folder: &Path,
        language: Language,
        home: &Path,
        report: impl Fn(&str),
    ) -> Result<Self> {
        crate::sdk::write(folder, language)?;
        let node = match Toolchain::of(language) {
            Toolchain::Python => None,
            tools => Some(match tools.find(home).await {
                Ok(installed) if tools.is_current(&installed) => installed,
                _ => {
                    let (languages, download) = (tools.languages(), tools.download());
                    report(&format!(
                        "installing the tools for {languages} ({download})"
                    ));
                    tools.install(home).await?
                }
            }),
        };
        let folder = folder.to_owned();
        Ok(Self { folder, node })
    }

    /// The entries in a file or a folder. All paths are absolute.
    ///
    /// # Errors
    /// A source cannot be parsed.
    pub async fn entries(&self, place: &Path) -> Result<Vec<Entry>> {
        let (project, file) = match place.is_dir() {
            true => (place.to_owned(), None),
            false => (project_of(place, &self.folder), Some(place)),
        };
        let file = file.map(|file| file.strip_prefix(&project)).transpose()?;
        let file = file.map(Path::as_os_str);
        let mut entries: Vec<Entry> = self.ask("entries", &project, file.as_slice()).await?;
        for entry in &mut entries {
            entry.source = project.join(&entry.source);
            if project_of(&entry.source, &self.folder) != project {
                entry.survey = None;
            }
        }
        Ok(entries)
    }

    /// What an entry needs.
    ///
    /// # Errors
    /// A source cannot be parsed.
    pub async fn survey(&self, entry: &Entry) -> Result<Survey> {
        if let Some(known) = &entry.survey {
            return Ok(Survey::deserialize(known)?);
        }
        let project = project_of(&entry.source, &self.folder);
        let source = entry.source.strip_prefix(&project)?;
        let arguments = [source.as_os_str(), entry.function.as_ref()];
        self.ask("survey", &project, &arguments).await
    }

    async fn ask<T: DeserializeOwned>(
        &self,
        question: &str,
        project: &Path,
        arguments: &[&OsStr],
    ) -> Result<T> {
        let sdk = self.folder.join(crate::sdk::FOLDER);
        let (program, mut command) = match &self.node {
            Some(tools) => {
                let mut command = tools.command("node");
                let script = sdk.join("js/build/survey.js");
                command.args([&script, tools.folder()]).arg(question);
                ("node", command)
            }
            None => {
                let python = Toolchain::Python.python().await?;
                let mut command = Command::new(python);
                let script = sdk.join("python/manes_build.py");
                command.arg("-B").arg(script).arg(question).arg(project);
                // Prebuilt extensions may be installed beside `manes`.
                command.env("MANES_BINARY", std::env::current_exe()?);
                (python, command)
            }
        };
        command
            .args(arguments)
            .current_dir(project)
            .stdin(Stdio::null());
        let ended = command.output().await;
        let ended = ended.with_context(|| format!("cannot run {program} to read the sources"))?;
        ensure!(
            ended.status.success(),
            "{}",
            String::from_utf8_lossy(&ended.stderr).trim()
        );
        serde_json::from_slice(&ended.stdout).context("the SDK described the sources wrongly")
    }
}
