//! The work that continues only when a person acts. The host itself is in order, so these are warnings.

use super::DoctorCheck;
use crate::args::Global;
use crate::client::HostClient;
use crate::{context, paths, render};
use manes_runtime::query;

pub(super) const WHAT: &str = "open work";

/// The dead letters, which include reported losses, and the open questions of one ledger.
pub(super) fn letters(global: &Global) -> Vec<DoctorCheck> {
    // Other checks report a ledger that cannot be read, and bring the copy of a shared one up to date.
    let Ok(reader) = context::open_reader(&paths::ledger(global)) else {
        return Vec::new();
    };
    let questions = query::waiting_for_answer(&reader).map(|all| all.len());
    let mut checks = Vec::new();
    for (count, word, command) in [
        (query::dead_count(&reader), "dead letter", "manes dead"),
        (questions, "open question", "manes answer"),
    ] {
        match count {
            Ok(0) => {}
            Ok(count) => checks.push(DoctorCheck::open(
                WHAT,
                render::count(count as u64, word),
                format!("run `{command}`"),
            )),
            Err(error) => checks.push(DoctorCheck::open(
                WHAT,
                format!("the {word}s were not counted: {error}"),
                "run `manes verify` for details",
            )),
        }
    }
    checks
}

/// The agents of the running host that are paused or held while events wait for them.
pub(super) async fn waiting_agents(global: &Global) -> Vec<DoctorCheck> {
    // Another check reports a host that does not answer.
    let Ok(Some((host, _))) = HostClient::find(global).await else {
        return Vec::new();
    };
    let Ok(deployed) = host.deployments().await else {
        return Vec::new();
    };
    let agents = deployed.agents.into_iter().map(|one| one.agent);
    agents
        .filter(|agent| agent.state != "ready" && agent.queued > 0)
        .map(|agent| {
            let events = render::count(agent.queued, "queued event");
            let found = format!("{} is {}, with {events}", agent.name, agent.state);
            DoctorCheck::open(WHAT, found, "run `manes agents`")
        })
        .collect()
}
