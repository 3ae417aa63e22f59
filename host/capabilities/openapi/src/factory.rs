//! Creates a capability that exports `manes:tools/toolbox` for each `[openapi.NAME]`.

use crate::client::{Call, CallError, Client};
use crate::operation::Operation;
use crate::schema::fields_below;
use crate::spec::{Spec, budget_targets, rules};
use manes_engine::content::partial::Loss;
use manes_engine::deploy::SECTION_SETTING;
use manes_engine::provider::{BoxFuture, BuiltinCapability, ProviderFactory};
use manes_engine::providers::tool_source::{
    Tool, ToolAnswer, ToolCall, ToolError, ToolSource, reading_tools, tool_server,
};
use manes_engine::scheduling::gate::Gate;
use manes_manifest::did_you_mean::suggest;
use manes_manifest::{BuiltinCapabilities, MCP_CONCURRENCY_DEFAULT, Manifest, OpenApiSection};
use manes_policy::classifier::is_safe;
use manes_policy::wildcard::matches_text;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The least time for which calls wait behind a rate limit. Most limits count the requests of a minute.
const PATIENCE_MIN_S: u64 = 120;
/// The longest answer for a model: about 64,000 tokens.
const ANSWER_BYTES_MAX: u64 = 256 << 10;

/// Keeps the queue of each API, as long as its section stays the same.
#[derive(Debug, Default)]
pub struct OpenApiFactory(Mutex<BTreeMap<String, (OpenApiSection, Gate)>>);

#[derive(Debug)]
struct Api {
    client: Client,
    operations: BTreeMap<String, Operation>,
}

impl OpenApiFactory {
    fn gate(&self, name: &str, section: &OpenApiSection) -> Gate {
        let mut gates = self.0.lock();
        gates.retain(|known, (before, _)| known != name || before == section);
        let most = section.concurrency.unwrap_or(MCP_CONCURRENCY_DEFAULT);
        let patience = Duration::from_secs(section.timeout_s.max(PATIENCE_MIN_S));
        let new = || {
            (
                section.clone(),
                Gate::new(&format!("openapi.{name}"), most, patience),
            )
        };
        gates.entry(name.to_owned()).or_insert_with(new).1.clone()
    }

    async fn capability(
        &self,
        manifest: &Manifest,
        name: &str,
        section: &OpenApiSection,
    ) -> Result<BuiltinCapability, String> {
        let spec = Spec::read(manifest, name, section).await?;
        check_names(manifest, name, &spec)?;
        // Each attempt lists the tools, and a file can have thousands.
        let granted = Operation::all(&spec, |operation| {
            rules(manifest).any(|rule| rule.matches(&format!("{name}/{operation}")))
        });
        let lost: Vec<_> = granted
            .iter()
            .filter(|(_, operation)| operation.is_err())
            .collect();
        if let [(first, _), others @ ..] = lost.as_slice() {
            let others = match others.len() {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            tracing::warn!(
                "[openapi.{name}] leaves out the operation {first}{others}; `manes tools` says why"
            );
        }
        let operations: BTreeMap<_, _> = granted
            .into_iter()
            .filter_map(|(name, operation)| Some((name, operation.ok()?)))
            .collect();
        let names_write = section.overrides().iter().any(|method| !is_safe(method));
        let reads = operations.iter().filter(|(name, operation)| {
            let only_reads =
                operation.method.is_safe() && !names_write && !operation.may_override();
            only_reads || section.reads.iter().any(|read| matches_text(read, name))
        });
        let effects = reading_tools(reads.map(|(name, _)| name));
        let client = Client::new(manifest, &spec)?;
        let routes = operations.iter();
        let routes = Vec::from_iter(routes.map(|(name, one)| (name.clone(), one.route())));
        let version = format!(
            "{} {}{}",
            spec.files.digest,
            json!(section),
            client.users.version()
        );
        Ok(tool_server(name, Api { client, operations })
            .map_err(|error| error.to_string())?
            .with_version(&version)
            .with_routes(routes)
            .with_tools(
                spec.entries()
                    .into_keys()
                    .map(|name| (name, serde_json::Value::Null)),
            )
            .with_effects(effects.with_idempotent(section.repeats.clone()))
            .with_gate(self.gate(name, section)))
    }
}

/// Checks the operations and arguments that rules and budgets name. With a slip, they would grant or limit nothing.
fn check_names(manifest: &Manifest, server: &str, spec: &Spec) -> Result<(), String> {
    let entries = spec.entries();
    let mut listed = spec.section.reads.iter().chain(&spec.section.repeats);
    if let Some(name) = listed.find(|name| !entries.keys().any(|known| matches_text(name, known))) {
        return Err(format!(
            "{name:?} in `reads` or `repeats` matches no operation"
        ));
    }
    let budgets = budget_targets(manifest).map(|target| (target, Vec::new()));
    for (tool, arguments) in rules(manifest)
        .map(|rule| (rule.name(), rule.argument_paths().collect()))
        .chain(budgets)
    {
        let Some((_, name)) = tool
            .split_once('/')
            .filter(|(own, name)| *own == server && !name.contains('*'))
        else {
            continue;
        };
        let unknown = || {
            format!(
                "the file has no operation {name}, as `manes tools` shows{}",
                suggest(name, entries.keys().map(String::as_str))
            )
        };
        let entry = entries.get(name).ok_or_else(unknown)?.clone();
        // A stored version may lack the file of an operation, and has to start anyway.
        if entry
            .as_ref()
            .is_ok_and(|entry| spec.resolved(entry.own).is_err())
        {
            continue;
        }
        let operation = entry.and_then(|entry| Operation::new(spec, entry));
        let operation = operation.map_err(|why| format!("{name} cannot be a tool: {why}"))?;
        for (field, above) in arguments
            .iter()
            .flat_map(|path| (1..=path.len()).filter_map(|length| path.get(..length)?.split_last()))
        {
            let known = fields_below(&operation.schema, above);
            // An object without declared fields may have any.
            if !known.contains(&field.as_str()) && (above.is_empty() || !known.is_empty()) {
                return Err(format!(
                    "{name} has no argument or field {field}; there are: {}",
                    known.join(", ")
                ));
            }
        }
    }
    Ok(())
}

impl BuiltinCapabilities for OpenApiFactory {
    fn create<'a>(
        &'a self,
        manifest: &'a Manifest,
        _imports: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<Arc<dyn ProviderFactory>>, String>> {
        Box::pin(async move {
            let mut servers: Vec<Arc<dyn ProviderFactory>> = Vec::new();
            for (name, section) in &manifest.openapi {
                let server = self.capability(manifest, name, section).await;
                servers.push(Arc::new(
                    server.map_err(|why| format!("[openapi.{name}]: {why}"))?,
                ));
            }
            Ok(servers)
        })
    }
}

impl ToolSource for Api {
    type State = ();

    fn list(&self) -> Vec<Tool> {
        let tool = |(name, operation): (&String, &Operation)| Tool {
            name: name.clone(),
            description: operation.description.clone(),
            parameters: operation.schema.clone(),
        };
        self.operations.iter().map(tool).collect()
    }

    async fn call(&self, call: ToolCall<'_>, (): &()) -> ToolAnswer {
        let Some(operation) = self.operations.get(call.tool) else {
            return Err(ToolError::Unavailable(format!(
                "there is no operation {}",
                call.tool
            )))
            .into();
        };
        let arguments = match serde_json::from_str(call.arguments) {
            Ok(arguments) => arguments,
            Err(error) => return Err(ToolError::Invalid(error.to_string())).into(),
        };
        // An outcome has the answer twice, as text and as data.
        let bytes_max = ((call.guest.journal.subject().call_kib << 10) / 3).min(ANSWER_BYTES_MAX);
        let kind = call.guest.environment.config.get(SECTION_SETTING);
        let called = self.client.call(Call {
            operation,
            arguments,
            key: call.is_write.then_some(call.key),
            user: call.user(),
            is_for_model: kind.is_some_and(|kind| kind == "role")
                && !call.guest.snippet.is_running(),
            pass: call.pass,
            bytes_max: bytes_max.try_into().unwrap_or_default(),
        });
        let result = called.await.map_err(|error| match error {
            CallError::Invalid(why) => ToolError::Invalid(why),
            // The first request may have taken effect, or may still be under way. After an error, the model would send a new one.
            CallError::Conflict(why) if call.is_write && call.is_repeated => {
                ToolError::Unanswered(why)
            }
            CallError::Failed(why) | CallError::Conflict(why) => ToolError::Failed(why),
            CallError::NoCredential(lack) => ToolError::NoCredential(lack),
            CallError::Unanswered(why) => ToolError::Unanswered(why),
            CallError::Unavailable(why) => ToolError::Unavailable(why),
        });
        match result {
            Ok((output, loss)) => ToolAnswer {
                notes: loss.map(Loss::note).into_iter().collect(),
                ..Ok(output).into()
            },
            Err(error) => Err(error).into(),
        }
    }
}
