//! `manes:tools/tools`: the tools of all servers behind one interface.
//!
//! A server is a capability that exports `manes:tools/toolbox`: a component, or native code such as a client of
//! an MCP server. The tool `pay` of the server `bank` is `bank/pay` for agents.

use super::{ComponentCapability, FunctionToolbox, code};
use crate::abort::AbortReason;
use crate::content::json_text::inexact_number;
use crate::content::tool_schema;
use crate::content::{own, snippet, tool_result};
use crate::interface::{Interface, InterfaceFunction, WitError, parse_wit};
use crate::provider::{
    BuiltinCapability, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use crate::scheduling::gate::Gate;
use crate::shared::spending::CostRange;
use futures_util::future::BoxFuture;
use manes_format::ids::{Digest, FlowId, hash};
use manes_format::record::EndStatus;
use manes_format::value::Value;
use manes_policy::classifier::TOOLS;
use manes_policy::function::{FunctionId, unversioned};
use manes_policy::grants::{EffectClaims, Restriction, Rule};
use manes_policy::marks;
use manes_policy::wildcard::matches_text;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::sync::{Arc, OnceLock};

/// The contract.
const WIT: &str = include_str!("../../../../../wit/tools/tools.wit");
/// The interface that a server exports.
pub const TOOLBOX: &str = "manes:tools/toolbox@0.1";
/// The name of this provider in records.
const NAME: &str = "tools";

/// The tools of all servers.
#[derive(Debug)]
pub struct ToolCapability {
    interfaces: BTreeMap<String, Interface>,
    effects: EffectClaims,
    version: Digest,
    /// By the name of the server.
    servers: Arc<BTreeMap<String, Arc<dyn ProviderFactory>>>,
    fixed_lists: FixedLists,
    /// True in a test, where stubs take the place of the servers that do not run.
    has_stubs: bool,
}

/// The tools of each component that has listed them without any call of its own. Every fresh instance would list the same
/// tools, so an attempt needs no instance until it calls one.
type FixedLists = Arc<BTreeMap<String, OnceLock<Arc<[Value]>>>>;

/// The servers of these capabilities: toolboxes, `code` for the interpreters, and the functions of the others if `is_named`.
///
/// # Errors
/// The contract of Manes cannot be read.
pub fn component_servers(
    capabilities: impl IntoIterator<Item = Arc<ComponentCapability>>,
    is_named: impl Fn(&str) -> bool,
) -> Result<Vec<Arc<dyn ProviderFactory>>, WitError> {
    let mut servers: Vec<Arc<dyn ProviderFactory>> = Vec::new();
    let mut interpreters = BTreeMap::new();
    for capability in capabilities {
        if let (snippet::SERVER, Some((_, language))) =
            (capability.kind(), capability.name.split_once('-'))
        {
            interpreters.insert(language.to_owned(), capability);
        } else if capability.interfaces().contains_key(TOOLBOX) {
            servers.push(capability);
        } else if is_named(&capability.name) {
            servers.push(Arc::new(FunctionToolbox::new(capability)?));
        }
    }
    if !interpreters.is_empty() {
        servers.push(Arc::new(code::server(interpreters)?));
    }
    Ok(servers)
}

/// True if one of the rules has the name of this server, and not only a wildcard.
#[must_use]
pub fn names_server(rules: &[Rule], server: &str) -> bool {
    rules.iter().any(|rule| {
        rule.name()
            .split_once('/')
            .is_some_and(|(name, _)| name == server)
    })
}

/// True if one of the rules may match a tool of this server.
#[must_use]
pub fn may_use_server(rules: &[Rule], server: &str) -> bool {
    rules
        .iter()
        .filter_map(|rule| rule.name().split('/').next())
        .any(|wanted| wanted == server || wanted.contains('*'))
}

/// A wildcard does not make tools of the functions of every capability, and does not reach the skills of another role.
fn is_visible(rules: &[Rule], server: &dyn ProviderFactory) -> bool {
    let any = server as &dyn Any;
    let needs_name = any.is::<FunctionToolbox>()
        || any
            .downcast_ref::<BuiltinCapability>()
            .is_some_and(|builtin| builtin.is_only_by_name);
    !needs_name || names_server(rules, server.name())
}

fn version(
    servers: &BTreeMap<String, Arc<dyn ProviderFactory>>,
    deployments: &BTreeMap<String, Digest>,
) -> Digest {
    let lines = servers.iter().map(|(name, server)| {
        let own = server.identity();
        let deployed = own.component.and(deployments.get(name));
        format!("{name} {}", deployed.unwrap_or(&own.version))
    });
    let lines = Vec::from_iter(lines).join("\n");
    Digest(hash("tools", &[lines.as_bytes()]))
}

impl ToolCapability {
    /// The servers that an agent with these rules can reach.
    pub fn servers_for(&self, rules: &[Rule]) -> impl Iterator<Item = &Arc<dyn ProviderFactory>> {
        self.servers
            .values()
            .filter(|server| may_use_server(rules, server.name()) && is_visible(rules, &***server))
    }

    /// These tools with those of one more server.
    ///
    /// # Errors
    /// The contract of Manes cannot be read.
    pub fn with_server(&self, server: Arc<dyn ProviderFactory>) -> Result<Self, WitError> {
        let all = Self::new(self.servers.values().cloned().chain([server]).collect())?;
        Ok(all.with_stubs(self.has_stubs))
    }

    /// Says whether stubs take the place of the missing servers.
    #[must_use]
    pub fn with_stubs(self, has_stubs: bool) -> Self {
        Self { has_stubs, ..self }
    }

    /// Combines those of the capabilities that export `manes:tools/toolbox`.
    ///
    /// # Errors
    /// The contract of Manes cannot be read.
    pub fn new(capabilities: Vec<Arc<dyn ProviderFactory>>) -> Result<Self, WitError> {
        let mut interfaces = parse_wit(WIT)?;
        interfaces.retain(|name, _| unversioned(name) == TOOLS);
        let is_server =
            |capability: &Arc<dyn ProviderFactory>| capability.interfaces().contains_key(TOOLBOX);
        let servers = capabilities.into_iter().filter(is_server);
        let servers: BTreeMap<String, Arc<dyn ProviderFactory>> = servers
            .map(|server| (server.name().to_owned(), server))
            .collect();
        let mut effects = EffectClaims::default();
        for (name, server) in &servers {
            let toolbox = unversioned(TOOLBOX);
            effects = effects.and(server.effects().of_server(TOOLS, name, toolbox));
        }
        let components = servers
            .iter()
            .filter(|(_, server)| server.identity().component.is_some());
        let fixed_lists = components.map(|(name, _)| (name.clone(), OnceLock::new()));
        Ok(Self {
            fixed_lists: Arc::new(fixed_lists.collect()),
            interfaces,
            effects,
            version: version(&servers, &BTreeMap::new()),
            servers: Arc::new(servers),
            has_stubs: false,
        })
    }

    /// The version of these tools on a ledger whose capabilities have the deployment records with these leaf hashes.
    #[must_use]
    pub fn version_with(&self, deployments: &BTreeMap<String, Digest>) -> Digest {
        version(&self.servers, deployments)
    }

    /// The server of the tool that the arguments of a call name.
    fn server(&self, args: &[Value]) -> Option<&Arc<dyn ProviderFactory>> {
        self.server_of(args.first()?.as_str()?)
    }

    fn server_of(&self, tool: &str) -> Option<&Arc<dyn ProviderFactory>> {
        self.servers.get(tool.split_once('/')?.0)
    }
}

impl ProviderFactory for ToolCapability {
    fn name(&self) -> &str {
        NAME
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity {
            version: self.version,
            component: None,
        }
    }

    fn instantiate<'a>(
        &'a self,
        guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let mut guest = guest.clone();
        guest.journal = guest.journal.keeping_large_calls();
        let instance: Box<dyn Provider> = Box::new(ToolInstance {
            guest,
            servers: self.servers.clone(),
            fixed_lists: self.fixed_lists.clone(),
            has_stubs: self.has_stubs,
            used: Arc::default(),
        });
        Box::pin(ready(Ok(instance)))
    }

    fn needs_evidence(&self) -> bool {
        self.servers.values().any(|server| server.needs_evidence())
    }

    fn component_of(&self, args: &[Value]) -> Option<&str> {
        self.server(args)?.component_of(args)
    }

    fn has_own_deadline(&self, args: &[Value]) -> bool {
        self.server(args)
            .is_some_and(|server| server.has_own_deadline(args))
    }

    fn cost(&self, function: &FunctionId, args: &[Value]) -> CostRange {
        self.server(args)
            .map_or(CostRange::NOTHING, |server| server.cost(function, args))
    }

    fn can_repeat(&self, tool: &str, flow: FlowId, intent: Digest) -> bool {
        self.server_of(tool)
            .is_some_and(|server| server.can_repeat(tool, flow, intent))
    }

    fn is_iterative(&self, tool: &str) -> bool {
        self.server_of(tool)
            .is_some_and(|server| server.is_iterative(tool))
    }

    fn gate(&self, args: &[Value]) -> Option<Gate> {
        self.server(args)?.gate(args)
    }
}

#[derive(Debug, Clone)]
struct ToolInstance {
    guest: GuestContext,
    servers: Arc<BTreeMap<String, Arc<dyn ProviderFactory>>>,
    fixed_lists: FixedLists,
    has_stubs: bool,
    /// The servers that earlier calls used. Calls that cannot share a server get it in the order of their starts.
    used: Arc<Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<UsedServer>>>>>,
}

#[derive(Debug, Default)]
struct UsedServer {
    instance: Option<Box<dyn Provider>>,
    tools: Option<Arc<[Value]>>,
    /// True if a tool has run in the instance.
    has_served: bool,
}

/// A tool in the answer of a server.
fn tool_name(tool: &Value) -> &str {
    tool.field("name")
        .and_then(Value::as_str)
        .unwrap_or_default()
}

fn error(case: &str, message: String) -> ProviderAnswer {
    Ok(Some(tool_result::error(case, message))).into()
}

/// The reason of a failure, if it lies in the code of a tool: a trap, an exit, or a limit that it has reached.
fn defect(failure: &ProviderFailure) -> Option<&str> {
    match failure {
        ProviderFailure::Trap(why) => Some(why),
        ProviderFailure::Ended(AbortReason::Provider { message, .. }) => {
            let status = AbortReason::from_text(message).status();
            let is_of_host = matches!(status, EndStatus::Fault | EndStatus::Interrupted);
            (!is_of_host).then_some(message)
        }
        ProviderFailure::Ended(_) | ProviderFailure::Unknown(_) => None,
    }
}

impl ToolInstance {
    async fn answer(&self, mut call: ProviderCall<'_>) -> ProviderAnswer {
        match std::mem::take(&mut call.args).as_slice() {
            [] => self
                .available(call)
                .await
                .unwrap_or_else(|failure| Err(failure).into()),
            [Value::String(name), Value::String(arguments)] => {
                let answer = self.call_tool(call, name, arguments).await;
                answer.unwrap_or_else(|failure| Err(failure).into())
            }
            _ => Err(ProviderFailure::Trap(
                "the arguments have other types".to_owned(),
            ))
            .into(),
        }
    }

    /// All tools for which the agent has a rule. The attempt ends if a rule finds no tool, because a model would answer without it.
    async fn available(&self, call: ProviderCall<'_>) -> Result<ProviderAnswer, ProviderFailure> {
        let grants = self.guest.grants.clone();
        // A program creates some of its tools only when it runs.
        let names_tool = |rule: &&Rule| {
            let server = rule.name().split('/').next().unwrap_or_default();
            let is_stubbed = self.has_stubs && !self.servers.contains_key(server);
            !server.contains('*')
                && server != own::SERVER
                && !is_stubbed
                && grants.offer_tool(rule.name())
        };
        let mut lacking = Vec::from_iter(grants.tools.iter().filter(names_tool));
        let servers: Vec<String> = self.visible().map(str::to_owned).collect();
        let mut available = Vec::new();
        for server in servers {
            if !may_use_server(&grants.tools, &server) {
                continue;
            }
            let tools = match self.fixed_lists.get(&server).and_then(OnceLock::get) {
                Some(tools) => tools.clone(),
                None => {
                    let used = self.used(&server);
                    self.tools(&server, &mut *used.lock().await, &call).await?
                }
            };
            for mut tool in tools.iter().cloned() {
                let name = format!("{server}/{}", tool_name(&tool));
                lacking.retain(|rule| !rule.matches(&name));
                let Value::Record(fields) = &mut tool else {
                    continue;
                };
                if !grants.offer_tool(&name) {
                    continue;
                }
                for (_, value) in fields.iter_mut().filter(|(field, _)| field == "name") {
                    *value = Value::String(name.clone());
                }
                available.push(tool);
            }
        }
        if !lacking.is_empty() {
            let names = BTreeSet::from_iter(lacking.into_iter().map(Rule::name));
            return Err(ProviderFailure::Ended(AbortReason::Lacking(format!(
                "nothing provides the granted tool {} now; `manes tools` shows why",
                Vec::from_iter(names).join(", ")
            ))));
        }
        Ok(Ok(Some(Value::List(available))).into())
    }

    /// Some components list their tools only for an agent, so no host could check the names in its restrictions before.
    fn check_restrictions(&self, server: &str, tools: &[Value]) -> Result<(), ProviderFailure> {
        let is_misspelt =
            |line: &&Restriction| match line.tool().and_then(|name| name.split_once('/')) {
                Some((own, name)) if own == server && name != "*" => {
                    !tools.iter().any(|tool| matches_text(name, tool_name(tool)))
                }
                _ => false,
            };
        match self.guest.grants.restrictions().find(is_misspelt) {
            Some(line) if !tools.is_empty() => {
                Err(ProviderFailure::Ended(AbortReason::Denied(format!(
                    "`{line}` names a tool that {server} does not offer; there are: {}",
                    Vec::from_iter(tools.iter().map(tool_name)).join(", ")
                ))))
            }
            _ => Ok(()),
        }
    }

    fn visible(&self) -> impl Iterator<Item = &str> {
        self.servers
            .values()
            .filter(|server| is_visible(&self.guest.grants.tools, &***server))
            .map(|server| server.name())
    }

    fn used(&self, server: &str) -> Arc<tokio::sync::Mutex<UsedServer>> {
        let mut used = self.used.lock();
        used.entry(server.to_owned()).or_default().clone()
    }

    /// The instance of a server. The first call that needs it creates it.
    async fn instance<'a>(
        &self,
        server: &str,
        used: &'a mut UsedServer,
        agent_call: u64,
    ) -> Result<&'a mut Box<dyn Provider>, ProviderFailure> {
        let missing = || ProviderFailure::Trap(format!("there is no server {server}"));
        if used.instance.is_none() {
            let factory = self.servers.get(server).ok_or_else(missing)?;
            used.instance = Some(factory.instantiate(&self.guest, agent_call).await?);
        }
        used.instance.as_mut().ok_or_else(missing)
    }

    /// Lets a server list its tools, once for each instance. A component may rely on this before its first call.
    async fn tools(
        &self,
        server: &str,
        used: &mut UsedServer,
        call: &ProviderCall<'_>,
    ) -> Result<Arc<[Value]>, ProviderFailure> {
        if let Some(tools) = &used.tools {
            return Ok(tools.clone());
        }
        let calls_before = self.guest.journal.calls();
        let instance = self.instance(server, used, call.agent_call).await?;
        let listing = ProviderCall {
            function: &FunctionId::new(TOOLBOX, "list-tools"),
            pass: None,
            pieces: None,
            args: Vec::new(),
            ..*call
        };
        let tools = match instance.call(listing).await.outcome {
            Ok(Some(Value::List(tools))) => tools,
            Err(ProviderFailure::Trap(why)) => {
                return Err(ProviderFailure::Trap(format!(
                    "{server} cannot list its tools: {why}"
                )));
            }
            other => other.map(|_| Vec::new())?,
        };
        let fixed = self.fixed_lists.get(server);
        if fixed.is_some() {
            self.check_restrictions(server, &tools)?;
        }
        let tools = used.tools.insert(tools.into());
        if let Some(fixed) = fixed.filter(|_| self.guest.journal.calls() == calls_before) {
            fixed.get_or_init(|| tools.clone());
        }
        Ok(tools.clone())
    }

    async fn call_tool(
        &self,
        call: ProviderCall<'_>,
        name: &str,
        arguments: &str,
    ) -> Result<ProviderAnswer, ProviderFailure> {
        let (server, tool) = name.split_once('/').unwrap_or(("", name));
        if !self.visible().any(|known| known == server) {
            let known: Vec<&str> = self.visible().collect();
            let known = known.join(", ");
            let message = format!("no server {server:?} has tools; servers: {known}");
            return Ok(error("unavailable", message));
        }
        let used = self.used(server);
        let mut used = used.lock().await;
        let tools = self.tools(server, &mut used, &call).await?;
        let description = tools.iter().find(|known| tool_name(known) == tool);
        let continues = name == snippet::CONTINUE && self.guest.snippet.lock().is_some();
        // A program creates some of its tools only when it runs.
        let is_own = own::tool(name, &self.guest.environment.config).is_some();
        if description.is_none() && !continues && !is_own {
            let known: Vec<&str> = tools.iter().map(tool_name).collect();
            let message = format!("{server} has no tool {tool}; tools: {}", known.join(", "));
            return Ok(error("unavailable", message));
        }
        let schema = description.and_then(|tool| tool.field("parameters")?.as_str());
        let arguments = match checked(schema.unwrap_or_default(), arguments) {
            Ok(arguments) => arguments,
            Err(why) => return Ok(error("invalid", why)),
        };
        let key = call.key.unwrap_or_default().to_string();
        let args = [tool.to_owned(), arguments, key].map(Value::String);
        let agent_call = call.agent_call;
        let effects = || self.guest.journal.subject().effects.of(agent_call);
        let effects_before = effects();
        // The host does not see what native code has done.
        let is_component =
            |server: &Arc<dyn ProviderFactory>| server.identity().component.is_some();
        let is_component = self.servers.get(server).is_some_and(is_component);
        let served = ProviderCall {
            function: &FunctionId::new(TOOLBOX, "call-tool"),
            args: args.into(),
            ..call
        };
        let mut answer = match self.instance(server, &mut used, agent_call).await {
            Ok(instance) => match instance.share() {
                Some(mut shared) => {
                    drop(used);
                    return Ok(shared.call(served).await);
                }
                None => instance.call(served).await,
            },
            Err(failure) => Err(failure).into(),
        };
        match &answer.outcome {
            // After an effect, an error would be wrong: the model might call the tool again.
            Err(failure)
                if is_component
                    && effects() == effects_before
                    && let Some(why) = defect(failure) =>
            {
                // An instance cannot be entered after a trap.
                let lost = match std::mem::take(&mut *used).has_served {
                    true => format!("; {server} starts anew, and has forgotten its earlier calls"),
                    false => String::new(),
                };
                let message = format!("the tool {name}{}{why}{lost}", marks::CRASHED);
                let crashed = error("failed", message);
                answer.outcome = crashed.outcome;
            }
            Ok(None) => {
                answer.outcome = Err(ProviderFailure::Trap(format!("{server} returned nothing")));
            }
            Ok(Some(_)) => used.has_served = true,
            Err(_) => {}
        }
        Ok(answer)
    }
}

impl Provider for ToolInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        Box::pin(self.answer(call))
    }

    fn discard(&mut self, component: &str) {
        self.used.lock().remove(component);
    }

    fn share(&self) -> Option<Box<dyn Provider>> {
        Some(Box::new(self.clone()))
    }
}

/// Checks arguments against the schema of a tool. Returns them as the host writes them, so that the tool reads
/// exactly what the policy has read.
fn checked(schema: &str, arguments: &str) -> Result<String, String> {
    let value: Json = serde_json::from_str(arguments)
        .map_err(|error| format!("the arguments are not JSON: {error}"))?;
    if let Some(number) = inexact_number(arguments) {
        return Err(format!(
            "the number {number} would lose digits on its way to the tool; pass it as a text"
        ));
    }
    tool_schema::check(schema, &value).map(|()| value.to_string())
}

/// The functions of `manes:tools/toolbox`, for servers in native code.
///
/// # Errors
/// The contract of Manes cannot be read.
pub fn toolbox() -> Result<BTreeMap<String, Interface>, WitError> {
    let mut interfaces = parse_wit(WIT)?;
    interfaces.retain(|name, _| name == TOOLBOX);
    Ok(interfaces)
}

/// Checks that a component exports the toolbox of this version of Manes.
///
/// # Errors
/// The first function with another type.
pub fn check_toolbox(exports: &BTreeMap<String, Interface>) -> Result<(), String> {
    let Some(exported) = exports.get(TOOLBOX) else {
        return Ok(());
    };
    let contract = toolbox().map_err(|error| error.to_string())?;
    let functions = contract.values().flat_map(|interface| &interface.functions);
    for (name, InterfaceFunction { signature, .. }) in functions {
        let found = exported.functions.get(name);
        if found.is_none_or(|found| found.signature != *signature) {
            return Err(format!(
                "it exports {TOOLBOX} with another type of {name}; generate the bindings from the host's WIT"
            ));
        }
    }
    Ok(())
}
