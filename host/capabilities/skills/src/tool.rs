//! The tool `ROLE-skills/read`.

use crate::catalog::Catalog;
use crate::folder::{Folder, INSTRUCTIONS};
use anyhow::{Context as _, Result};
use manes_engine::provider::{BoxFuture, ProviderFactory};
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolOutput, ToolSource, reading_tools, tool_server,
};
use manes_manifest::{BuiltinCapabilities, Manifest, SKILLS_TOOL, may_run_in, skills_server};
use manes_policy::grants::Grants;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

const LISTED_FILES_MAX: usize = 100;

/// Finds the skills of each manifest that a host applies.
#[derive(Debug)]
pub struct SkillsFactory;

impl BuiltinCapabilities for SkillsFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            manifest
                .roles_with_skills()
                .map(|role| server(manifest, role))
                .collect()
        })
    }

    fn create_one<'a>(
        &'a self,
        manifest: &'a Manifest,
        name: &'a str,
        _grants: &'a Grants,
    ) -> BoxFuture<'a, Result<Option<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            manifest
                .role_of_skills(name)
                .map(|role| server(manifest, role))
                .transpose()
        })
    }
}

fn server(manifest: &Manifest, role: &str) -> Result<Arc<dyn ProviderFactory>, String> {
    let tool = SkillTool::new(manifest, role)?;
    for warning in &tool.catalog.warnings {
        tracing::warn!(target: "manes::manifest", "the skills of {role}: {warning}");
    }
    let version = tool.description();
    let server = tool_server(&skills_server(role), tool).map_err(|why| why.to_string())?;
    Ok(Arc::new(
        server
            .with_version(&version)
            .with_effects(reading_tools([SKILLS_TOOL]))
            .only_by_name(),
    ))
}

/// The skills of one role.
#[derive(Debug)]
pub struct SkillTool {
    catalog: Arc<Catalog>,
    /// The workspaces in which they are mounted.
    workspaces: Vec<String>,
}

#[derive(Deserialize)]
struct Arguments {
    skill: String,
    file: Option<String>,
}

impl SkillTool {
    /// # Errors
    /// The first skill that cannot be used, with the reason.
    pub fn new(manifest: &Manifest, role: &str) -> Result<Self, String> {
        let catalog = Catalog::read(&manifest.skills_of(role))
            .map_err(|why| format!("the skills of {role}: {why:#}"))?;
        let grants = manifest.grants(role).unwrap_or_default();
        let workspaces = manifest
            .workspace
            .keys()
            .filter(|name| may_run_in(&grants, name));
        Ok(Self {
            catalog: Arc::new(catalog),
            workspaces: workspaces.cloned().collect(),
        })
    }

    /// The folders that are left out, and the flaws of skills that still work.
    pub fn warnings(&self) -> impl Iterator<Item = &String> {
        self.catalog.warnings.iter().chain(&self.catalog.remarks)
    }

    fn description(&self) -> String {
        let lines = self
            .catalog
            .skills
            .iter()
            .map(|(name, skill)| format!("\n- {name}: {}", skill.description));
        format!(
            "Reads the instructions of a skill, or another of its files.\nIf a task matches one of these skills, read that skill first, and follow it:{}",
            String::from_iter(lines)
        )
    }

    async fn read(&self, arguments: &str, grants: &Grants) -> Result<String> {
        let Arguments { skill, file } = serde_json::from_str(arguments)?;
        let file = file
            .filter(|file| !file.is_empty())
            .unwrap_or_else(|| INSTRUCTIONS.to_owned());
        let usable = self
            .workspaces
            .iter()
            .filter(|name| may_run_in(grants, name));
        let (catalog, shells) = (
            self.catalog.clone(),
            Vec::from_iter(usable.map(|name| format!("{name}/run"))),
        );
        let read = move || {
            let folder = &catalog
                .skills
                .get(&skill)
                .context("there is no such skill")?
                .folder;
            let text = folder
                .text(Path::new(&file))
                .with_context(|| format!("cannot read {file:?} of the skill {skill}"))?;
            Ok(
                match folder.root.join(&file) == folder.root.join(INSTRUCTIONS) {
                    true => format!("{}\n\n---\n{}", text.trim_end(), guide(folder, &shells)),
                    false => text,
                },
            )
        };
        tokio::task::spawn_blocking(read).await?
    }
}

/// What the model needs to know in order to follow the instructions.
fn guide(folder: &Folder, shells: &[String]) -> String {
    let mut text = match shells {
        [] => "You have no workspace for this skill, so its scripts cannot run.".to_owned(),
        _ => format!(
            "Relative paths in this skill begin at {:?}. That folder is read-only, and you can run its scripts with {}.",
            folder.root,
            shells.join(" or ")
        ),
    };
    let files = folder.other_files();
    if !files.is_empty() {
        text += "\nTo read one of its other files, pass it as `file`:";
        text.extend(
            files
                .iter()
                .take(LISTED_FILES_MAX)
                .map(|file| format!("\n- {file}")),
        );
    }
    if files.len() > LISTED_FILES_MAX {
        text += &format!(
            "\nThe list shows {LISTED_FILES_MAX} of {} files.",
            files.len()
        );
    }
    text
}

impl ToolSource for SkillTool {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        // Providers refuse an empty list of choices.
        let skill = match Vec::from_iter(self.catalog.skills.keys()) {
            names if names.is_empty() => {
                json!({ "type": "string", "description": "There is no skill at present." })
            }
            names => json!({ "type": "string", "enum": names }),
        };
        let parameters = json!({
            "type": "object",
            "properties": {
                "skill": skill,
                "file": { "type": "string", "description": "A text file, relative to the skill's folder. Leave it out to read the instructions." },
            },
            "required": ["skill"],
            "additionalProperties": false,
        });
        vec![Tool {
            name: SKILLS_TOOL.to_owned(),
            description: self.description(),
            parameters,
        }]
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        let text = self.read(call.arguments, &call.guest.grants).await;
        text.map(|text| ToolOutput { text, data: None })
            .map_err(|why| ToolError::Failed(format!("{why:#}")))
            .into()
    }
}
