//! The server `own`: the tools that a program defines itself, in its sandbox or in a confined process.
//! [`manes_engine::content::own`] describes their calls.

mod names;
mod pool;
mod process;
mod source;

use manes_engine::content::own::{self, ANSWER, CONTINUE, DESCRIBE, RESULT, SERVER, Wanted};
use manes_engine::provider::BuiltinCapability;
use manes_engine::providers::tool_source::{reading_tools, tool_server};
use manes_manifest::OutsideSection;
use manes_manifest::processes::{Agent, Machine};
use manes_policy::wildcard::matches_text;
use pool::Pool;
use source::OwnTools;

/// The server of an agent. Without a machine, as in a test, it starts no process.
///
/// # Errors
/// The component was built for other rules, a rule is misspelt, or the machine lacks the environment of the outside code.
pub fn server(agent: Agent<'_>, machine: Option<Machine<'_>>) -> Result<BuiltinCapability, String> {
    let section = OutsideSection::in_settings(agent.config).unwrap_or_default();
    let wanted = Wanted::new(
        &agent.grants.tools,
        &agent.grants.restrict,
        section.names.clone(),
    );
    // Its tools would run without their rules.
    let built = agent
        .component
        .own_tools()
        .filter(|built| built.wanted == wanted);
    let built = built
        .ok_or(
            "its program was built for other `own/` rules or another `outside`; run `manes build`",
        )?
        .clone();
    names::check(&built, agent.grants, &section)?;
    let pool = built
        .process
        .as_ref()
        .zip(machine)
        .map(|(process, machine)| Pool::new(agent, process, &section, machine))
        .transpose()?;

    // A tool in the sandbox changes the world only by further calls. But if people or `once` have decided about it, it counts as a
    // write, so that a retry comes to the same call.
    let is_decided = |name: &str| {
        own::rules(&agent.grants.tools).any(|(rule_name, rule)| {
            matches_text(rule_name, name) && (rule.needs_approval() || rule.once().is_some())
        }) || own::restrictions(&agent.grants.restrict)
            .any(|(own, line)| matches_text(own, name) && line.asks_or_counts())
    };
    let inside = built
        .tools
        .iter()
        .map(|tool| tool.name.clone())
        .filter(|name| !built.is_outside(name));
    let described = format!("*{DESCRIBE}");
    let outside_reads = section
        .reads
        .iter()
        .chain([&described])
        .flat_map(|name| [name.clone(), format!("{name}{CONTINUE}")]);
    let reads = inside
        .clone()
        .filter(|name| !is_decided(name))
        .chain(outside_reads)
        .chain([format!("*{RESULT}"), ANSWER.to_owned()]);
    let effects = reading_tools(reads).with_idempotent(inside.chain(section.repeats.clone()));

    let gate = pool.as_ref().map(|pool| pool.gate.clone());
    let tools = OwnTools {
        built: built.clone(),
        pool,
        repeats: section.repeats.clone(),
    };
    let server = tool_server(SERVER, tools)
        .map_err(|error| error.to_string())?
        .with_effects(effects);
    Ok(server.with_gate_of(move |args| {
        let (_, tool) = args.first()?.as_str()?.split_once('/')?;
        gate.clone().filter(|_| source::needs_process(&built, tool))
    }))
}
