//! Keeps the meaning of what earlier versions have deployed.

use crate::{AgentSection, Manifest};
use serde::Serializer;
use std::sync::Arc;
use toml::Table;

/// Turns `history_steps` off in the roles that do not set it, for a project that was deployed before it became the default. The code of
/// such a role is stored with the project, and would forget its threads if it did not know the setting.
pub(crate) fn keep_histories(manifest: &mut Manifest, text: &str) -> Result<(), String> {
    let written: Table = toml::from_str(text).map_err(|error| error.to_string())?;
    for (name, role) in &mut manifest.role {
        let section = written.get("role").and_then(|roles| roles.get(name));
        if section.is_some_and(|section| section.get("history_steps").is_some()) {
            continue;
        }
        role.history_steps = false;
        if let Some(agent) = manifest.agent.get_mut(name)
            && let Some(room) = Arc::make_mut(&mut agent.config).get_mut("history")
        {
            *room = room.trim_end_matches(" in steps").to_owned();
        }
    }
    Ok(())
}

/// `own` in the form in which it can be compared with a `recorded` section. Versions up to 0.3 have renewed no limits, so that alone
/// is no other section.
pub(crate) fn like_recorded(own: AgentSection, recorded: &AgentSection) -> AgentSection {
    AgentSection {
        renewed: recorded.renewed,
        ..own
    }
}

/// Writes a missing limit of a model as the number that version 0.2.0 wrote for it, because deployments pin that form.
#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
pub(crate) fn or<const MISSING: u64, T: Into<u64> + Copy, S: Serializer>(
    value: &Option<T>,
    to: S,
) -> Result<S::Ok, S::Error> {
    to.serialize_u64(value.map_or(MISSING, Into::into))
}
