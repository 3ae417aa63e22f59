//! `manes workflow`: draws the workflows of the manifest.

use crate::args::{Global, WorkflowArgs};
use crate::context;
use crate::exit::{CommandExit, usage};
use crate::output::print_line;
use manes_workflow::draw;
use serde_json::json;

/// Draws one workflow, or all of them.
pub(crate) fn workflow(global: &Global, args: &WorkflowArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    let is_wanted = |name: &&String| args.name.as_ref().is_none_or(|wanted| wanted == *name);
    let names: Vec<&String> = manifest.workflow.keys().filter(is_wanted).collect();
    if names.is_empty() {
        let known: Vec<&str> = manifest.workflow.keys().map(String::as_str).collect();
        return Err(usage(match (&args.name, known.as_slice()) {
            (_, []) => "the manifest has no workflow; add a section [workflow.NAME] with `steps`"
                .to_owned(),
            (name, known) => format!(
                "the manifest has no workflow {}; workflows: {}",
                name.as_deref().unwrap_or_default(),
                known.join(", ")
            ),
        }));
    }
    let drawn = names.iter().filter_map(|name| {
        let section = manifest.workflow.get(*name)?;
        Some((*name, section.workflow()))
    });
    if global.json {
        let all: Vec<_> = drawn
            .map(|(name, workflow)| json!({ "name": name, "steps": workflow.steps }))
            .collect();
        print_line!("{}", serde_json::to_string(&all)?);
    } else {
        for (name, workflow) in drawn {
            print_line!("{}", draw(name, &workflow).trim_end());
        }
    }
    Ok(CommandExit::Done)
}
