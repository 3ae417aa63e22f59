//! Checks the sections for models, servers, schedules and credentials.

use crate::{Invalid, Manifest, check_concurrency, check_name, check_seconds};

impl Manifest {
    pub(super) fn check_services(&self) -> Result<(), Invalid> {
        for (name, secret) in &self.secret {
            let at = ["secret", name, "env"];
            secret
                .check()
                .map_err(|message| Invalid::at(&at, message))?;
            secret
                .places()
                .map_err(|message| Invalid::at(&["secret", name, "to"], message))?;
            secret
                .header()
                .map_err(|message| Invalid::at(&["secret", name, "header"], message))?;
        }
        let agents = self.agent.iter();
        let agents = agents.map(|(name, agent)| ("agent", name, &agent.secrets));
        let capabilities = self.capability.iter();
        let capabilities = capabilities.map(|(name, c)| (c.kind(), name, &c.secrets));
        for (section, name, secrets) in agents.chain(capabilities) {
            for secret in secrets {
                if self
                    .secret
                    .get(secret)
                    .is_none_or(|secret| secret.to.is_empty())
                {
                    let message = format!(
                        "no request can have the secret {secret}; add [secret.{secret}] with `to`, as in \
                         to = [\"https://api.example.com/\"]"
                    );
                    return Err(Invalid::at(&[section, name, "secrets"], message));
                }
            }
        }
        for (name, schedule) in &self.schedule {
            check_name(name)
                .map_err(|message| Invalid::at(&["schedule", name, "topic"], message))?;
            let mut subscriptions = self.agent.values().flat_map(|agent| &agent.subscribe);
            if !subscriptions.any(|pattern| pattern.matches(&schedule.topic)) {
                let message = format!("no agent subscribes to {}", schedule.topic);
                return Err(Invalid::at(&["schedule", name, "topic"], message));
            }
        }
        for (name, model) in &self.model {
            check_name(name).map_err(|message| Invalid::at(&["model", name, "uses"], message))?;
            for (key, seconds) in [("timeout_s", model.timeout_s), ("stall_s", model.stall_s)] {
                let checked = seconds.map_or(Ok(()), check_seconds);
                checked.map_err(|message| Invalid::at(&["model", name, key], message))?;
            }
            check_concurrency(model.concurrency)
                .map_err(|message| Invalid::at(&["model", name, "concurrency"], message))?;
            model
                .check()
                .map_err(|invalid| invalid.within("model", name))?;
            let is_missing = |other: &&String| !self.model.contains_key(*other);
            if let Some(other) = model.fallback.iter().find(is_missing) {
                let message = format!("the model {other} has no section [model.{other}]; add it");
                return Err(Invalid::at(&["model", name, "fallback"], message));
            }
        }
        for (name, tool) in &self.expose {
            check_seconds(tool.timeout_s)
                .map_err(|message| Invalid::at(&["expose", name, "timeout_s"], message))?;
            check_name(name).map_err(|message| Invalid::at(&["expose", name, "topic"], message))?;
        }
        for (name, server) in &self.mcp {
            check_seconds(server.timeout_s)
                .map_err(|message| Invalid::at(&["mcp", name, "timeout_s"], message))?;
            check_concurrency(server.concurrency)
                .map_err(|message| Invalid::at(&["mcp", name, "concurrency"], message))?;
            let at = ["mcp", name, "command"];
            check_name(name).map_err(|message| Invalid::at(&at, message))?;
            if server.command.is_empty() == server.url.is_none() {
                let message = "an MCP server needs either `command` or `url`, or a `source`";
                return Err(Invalid::at(&at, message));
            }
            server
                .check_misplaced_keys()
                .map_err(|invalid| invalid.within("mcp", name))?;
            if self.capability.contains_key(name) || self.agent.contains_key(name) {
                let message = format!("another section is also named {name}; rename one of them");
                return Err(Invalid::at(&at, message));
            }
        }
        Ok(())
    }
}
