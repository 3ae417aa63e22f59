//! `[agent.NAME.outside]`, and the rules for the tools that a program defines itself.

use crate::{AgentSection, ProgramDirectory, VariableValue, check_concurrency, check_seconds};
use manes_engine::content::own::{self, Wanted};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Code of the agent's program that runs in a [confined process](own-tools.md#code-outside-of-the-sandbox) instead of the sandbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct OutsideSection {
    /// Files of the project. In Python, `FILE:NAME` names a single function or object.
    #[schemars(extend("examples" = [["reports.py", "shop.py:book"]]))]
    pub names: Vec<String>,
    /// Functions that change nothing, as a list of names with `*`. All others count as writes.
    pub reads: Vec<String>,
    /// Functions that the host may call again if their outcome is unknown.
    pub repeats: Vec<String>,
    /// The folders that the process may use.
    pub directories: Vec<ProgramDirectory>,
    /// The only addresses to which it may open TCP connections.
    #[schemars(extend("examples" = [["db.internal:5432"]]))]
    pub connect: Vec<String>,
    /// Its variables, as text or as `secret:NAME`. Texts are recorded with the deployment.
    #[schemars(extend("examples" = [{ "DATABASE_URL": "secret:db" }]))]
    pub env: BTreeMap<String, VariableValue>,
    /// The time for which one call may work, in seconds. The first call of a process gets twice that, because it imports the code.
    #[schemars(range(min = 1))]
    pub timeout_s: u64,
    /// The most memory of one process, in MiB.
    #[schemars(range(min = MEMORY_MIB_MIN))]
    pub memory_mib: u32,
    /// The most processes on each host. Each runs one call at a time.
    #[schemars(range(min = 1))]
    pub concurrency: u32,
}

/// No interpreter starts with less.
pub(crate) const MEMORY_MIB_MIN: u32 = 64;

impl Default for OutsideSection {
    fn default() -> Self {
        Self {
            names: Vec::new(),
            reads: Vec::new(),
            repeats: Vec::new(),
            directories: Vec::new(),
            connect: Vec::new(),
            env: BTreeMap::new(),
            timeout_s: 60,
            memory_mib: 2048,
            concurrency: 4,
        }
    }
}

/// The name of an agent's outside code among the programs of a manifest.
#[must_use]
pub fn outside_name(agent: &str) -> String {
    format!("{agent}.outside")
}

impl OutsideSection {
    /// The section in the settings of an agent, where it is a part of the deployment's record.
    #[must_use]
    pub fn in_settings(config: &BTreeMap<String, String>) -> Option<Self> {
        serde_json::from_str(config.get(own::SETTING)?).ok()
    }

    fn check(&self) -> Result<(), String> {
        if self.names.is_empty() {
            return Err(
                "name the code that runs outside, as in names = [\"reports.py\"]".to_owned(),
            );
        }
        if self.memory_mib < MEMORY_MIB_MIN {
            return Err(format!("memory_mib must be at least {MEMORY_MIB_MIN}"));
        }
        check_seconds(self.timeout_s)?;
        check_concurrency(Some(self.concurrency))
    }
}

impl AgentSection {
    /// Gives a program the server `own` if its section asks for it. A section with that name, as `is_taken` says, keeps its meaning.
    pub(crate) fn add_own_tools(&mut self, is_taken: bool) -> Result<(), String> {
        match &self.outside {
            Some(_) if is_taken => {
                return Err(
                    "`outside` needs the name `own` for its tools; rename the other section"
                        .to_owned(),
                );
            }
            Some(outside) => outside.check()?,
            None if is_taken
                || Wanted::new(&self.tools, &self.restrict, Vec::new())
                    .rules
                    .is_empty() =>
            {
                return Ok(());
            }
            None => {}
        }
        let setting = serde_json::json!(self.outside).to_string();
        Arc::make_mut(&mut self.config).insert(own::SETTING.to_owned(), setting);
        Ok(())
    }

    /// What the build of a program has to prepare. `None` if the agent has no server `own`.
    #[must_use]
    pub fn wanted_tools(&self) -> Option<Wanted> {
        let names = OutsideSection::in_settings(&self.config)
            .unwrap_or_default()
            .names;
        self.config
            .contains_key(own::SETTING)
            .then(|| Wanted::new(&self.tools, &self.restrict, names))
    }
}
