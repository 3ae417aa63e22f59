//! What a manifest and this machine allow the native program of one agent.

use manes_engine::content::native::BuiltProgram;
use manes_engine::content::own::BuiltTools;
use manes_engine::provider::renewable::Renewable;
use manes_manifest::processes::Purpose;
use manes_manifest::{Manifest, NativeSection, SecretValue, VariableValue, native_name};
use manes_policy::grants::{DirectoryAccess, Grants};
use manes_process::{Layout, Method, OwnFolders};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Only a turn with these values draws the same hashes, and writes the same text, on every machine.
const FIXED: [(&str, &str); 3] = [("LANG", "C.UTF-8"), ("PYTHONHASHSEED", "0"), ("TZ", "UTC")];
const SYSTEM_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// The variables of the section, and the credentials among them.
type Variables = (BTreeMap<String, String>, Vec<SecretValue>);

#[derive(Debug)]
pub struct Setup {
    pub(crate) agent: String,
    pub(crate) section: NativeSection,
    pub(crate) purpose: Purpose,
    pub(crate) method: Method,
    pub(crate) variables: Renewable<Variables>,
    pub(crate) tools: Arc<BuiltTools>,
    own: OwnFolders,
    granted: Vec<manes_policy::grants::DirectoryGrant>,
}

impl Setup {
    /// `home` is the folder with the keys of the host.
    ///
    /// # Errors
    /// The manifest does not allow a native program, this machine cannot confine it, or a credential is missing.
    pub fn new(
        manifest: &Manifest,
        agent: &str,
        home: Option<&Path>,
        purpose: Purpose,
    ) -> Result<Self, String> {
        let section = manifest
            .agent
            .get(agent)
            .and_then(|agent| NativeSection::in_settings(&agent.config));
        let section = section.ok_or_else(|| {
            format!(
                "the manifest has no {}",
                manes_engine::content::native::section(agent)
            )
        })?;
        let (env, is_sealed) = (section.env.clone(), purpose.is_sealed());
        let variables = manifest.renewable(move |manifest| {
            let (mut variables, mut secrets) = Variables::default();
            for (name, value) in &env {
                let value = match value {
                    VariableValue::Secret(_) if is_sealed => "[secret]".to_owned(),
                    value => manifest.variable(value, &mut secrets)?.reveal().to_owned(),
                };
                variables.insert(name.clone(), value);
            }
            Ok((variables, secrets))
        })?;
        Ok(Self {
            agent: agent.to_owned(),
            method: manes_process::method()
                .map_err(|why| format!("cannot confine its native program: {why}"))?,
            own: OwnFolders::new(manifest, home),
            granted: manifest.directories_of(&native_name(agent)),
            section,
            purpose,
            variables,
            tools: Arc::default(),
        })
    }

    /// Adds what the build knows about the program's own tools.
    #[must_use]
    pub fn with_tools(self, tools: Option<Arc<BuiltTools>>) -> Self {
        let tools = tools.unwrap_or_default();
        Self { tools, ..self }
    }

    /// Checks that this machine can run a program, without starting it.
    ///
    /// # Errors
    /// It lacks the interpreter or a library, or the program would see the host's own folders.
    pub fn check(&self, built: &BuiltProgram) -> Result<(), String> {
        manes_process::check_addresses(&self.section.connect)?;
        self.layout(built, &Grants::default(), BTreeMap::new())
            .map(drop)
    }

    /// True if a process could cause an unrecorded effect that must not happen twice.
    pub(crate) fn acts_once(&self) -> bool {
        self.section.reaches_outside() && !self.section.repeats && !self.purpose.is_sealed()
    }

    /// True if a process that starts before its turn can neither change anything nor see an outdated folder. Without bubblewrap,
    /// its paths depend on the turn.
    pub(crate) fn may_start_early(&self) -> bool {
        self.purpose == Purpose::Live
            && self.method == Method::Bubblewrap
            && self.granted.is_empty()
            && !self.section.reaches_outside()
    }

    /// What a sealed program could miss without the host noticing.
    pub(crate) fn unnoticed_lack(&self) -> Option<String> {
        let folder = self
            .granted
            .iter()
            .find(|grant| grant.access() == DirectoryAccess::ReadWrite);
        let address = self
            .section
            .connect
            .first()
            .filter(|_| self.method != Method::Bubblewrap);
        let lack = folder
            .map(|folder| format!("the writable folder {}", folder.host()))
            .or(address.cloned());
        lack.filter(|_| self.purpose.is_sealed())
    }

    /// The installed program that `command` names, and the Node.js that its package may need. The project's own files are in the copy.
    fn programs_of_command(&self) -> Vec<PathBuf> {
        let project = &self.own.project;
        let find = |name: &str| {
            manes_process::executable(name, project)
                .map(|file| file.components().collect::<PathBuf>())
        };
        let is_package = |file: &PathBuf| file.iter().any(|step| step == "node_modules");
        let program = self
            .section
            .command
            .first()
            .and_then(|name| find(&format!("node_modules/.bin/{name}")).or_else(|| find(name)));
        let program = program.filter(|file| is_package(file) || !file.starts_with(project));
        let needs_node = program
            .as_ref()
            .is_some_and(|file| file.canonicalize().is_ok_and(|real| is_package(&real)));
        program
            .into_iter()
            .chain(find("node").filter(|_| needs_node))
            .collect()
    }

    /// The layout of a program's cells, still without its own files.
    pub(crate) fn layout(
        &self,
        built: &BuiltProgram,
        grants: &Grants,
        given: BTreeMap<String, String>,
    ) -> Result<Layout, String> {
        let project = &self.own.project;
        let (program, mut readable) = manes_process::installed(
            "its native program",
            (&built.command, &built.needs),
            project,
        )?;
        let command = [program.display().to_string()];
        readable.extend(manes_process::environment(&program, &self.own));
        let others = self.programs_of_command();
        readable.extend(
            others
                .iter()
                .flat_map(|other| manes_process::environment(other, &self.own)),
        );
        self.own.check_hidden(&readable)?;

        let folders = [&program]
            .into_iter()
            .chain(&others)
            .filter_map(|file| file.parent());
        let bin = Vec::from_iter(folders.map(|folder| folder.display().to_string())).join(":");
        let derived = [
            ("PATH", format!("{bin}:{SYSTEM_PATH}")),
            ("MANES_CONNECT", self.section.connect.join(",")),
        ];
        let defaults = FIXED
            .map(|(name, value)| (name, value.to_owned()))
            .into_iter()
            .chain(derived);
        Ok(Layout {
            name: native_name(&self.agent),
            command: command
                .into_iter()
                .chain(built.command.iter().skip(1).cloned())
                .collect(),
            forks: built.forks,
            variables: defaults
                .map(|(name, value)| (name.to_owned(), value))
                .chain(given)
                .collect(),
            original: project.join(&built.root).components().collect(),
            readable,
            granted: self.granted.clone(),
            connect: self.section.connect.clone(),
            is_sealed: self.purpose.is_sealed(),
            ports: grants
                .http
                .iter()
                .filter_map(|grant| grant.port())
                .chain([80, 443])
                .collect(),
            memory_bytes: u64::from(self.section.memory_mib) << 20,
            ..Layout::default()
        })
    }
}
