//! `manes tools`: the tools of all servers in the manifest, and changes that the operator has to accept.

mod toolboxes;

use crate::args::{Global, ToolsArgs};
use crate::client::warn_of;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context, paths, render};
use manes_build::sources;
use manes_engine::providers::tool_source::ToolSource as _;
use manes_mcp::{AcceptedTools, ToolChange};
use manes_openapi::{Operation, Spec};
use manes_policy::grants::Catalog;
use manes_runtime::host::ProtectedFolders;
use manes_runtime::manifest::{
    DocumentsSection, Manifest, McpSection, OpenApiSection, skills_server,
};
use serde::Serialize;
use std::sync::Arc;

/// Number of characters of a description in the list.
const DESCRIPTION_CHARS_MAX: usize = 80;

/// One tool.
#[derive(Debug, Serialize)]
struct ToolView {
    /// `SERVER/TOOL`.
    name: String,
    description: String,
    /// JSON schema of the arguments.
    parameters: serde_json::Value,
    /// The difference from the accepted tool.
    change: Option<ToolChange>,
    /// True if its server is a program with all rights of the user.
    unconfined: bool,
}

impl ToolView {
    fn new(server: &str, name: &str, description: &str, parameters: serde_json::Value) -> Self {
        Self {
            name: format!("{server}/{name}"),
            description: description.to_owned(),
            parameters,
            change: None,
            unconfined: false,
        }
    }
}

/// Lists the tools, or accepts the current tools of one server.
pub(crate) async fn tools(global: &Global, args: ToolsArgs) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    if let Some(server) = &args.login {
        return log_in(global, &manifest, server).await;
    }
    build::refresh(&manifest).await?;
    check_folders(global, &manifest)?;
    let user = args.user.as_deref();
    if let Some(server) = &args.accept {
        return accept(global, &manifest, server, user).await;
    }
    let mut lists = toolboxes::list(&manifest, |_| true, &mut Catalog::new()).await?;
    for (server, section) in &manifest.mcp {
        lists.push(of_server(&manifest, server, section, user).await);
    }
    for (server, section) in &manifest.openapi {
        lists.push(of_api(&manifest, server, section, &mut Catalog::new()).await);
    }
    for (server, section) in &manifest.documents {
        lists.push(of_documents(&manifest, server, section).await);
    }
    for role in manifest.roles_with_skills() {
        lists.push(of_skills(&manifest, role));
    }
    lists.push(Ok(of_workspaces(&manifest)));
    let (mut tools, mut is_complete) = (Vec::new(), true);
    for list in lists {
        match list {
            Ok(more) => tools.extend(more),
            Err(why) => {
                is_complete = false;
                print_note!("{}", render::plain(&why));
            }
        }
    }
    if global.json {
        print_line!("{}", serde_json::to_string(&tools)?);
    } else {
        print(&tools);
        if tools.is_empty() && is_complete {
            print_note!(
                "the manifest has no tools; add a toolbox as [capability.NAME], or [mcp.NAME], [workspace.NAME], [openapi.NAME] or [documents.NAME]"
            );
        }
    }
    Ok(if is_complete {
        CommandExit::Done
    } else {
        CommandExit::Failed
    })
}

/// Refuses a program that could reach the ledger or the keys.
fn check_folders(global: &Global, manifest: &Manifest) -> anyhow::Result<()> {
    let own = ProtectedFolders {
        ledger: Some(paths::ledger(global)),
        home: paths::home().ok(),
    };
    own.check_servers(manifest)
        .map_err(|error| context::with_manifest_line(manifest, error))
}

/// What the wanted servers and the built components offer, with the reason for each list that is missing.
pub(super) async fn catalog(
    global: &Global,
    manifest: &Manifest,
    is_wanted: impl Fn(&str) -> bool,
) -> anyhow::Result<(Catalog, Vec<String>)> {
    let mut catalog = Catalog::new();
    let is_built = |name: &str| {
        manifest
            .capability_of(name)
            .is_some_and(|section| section.component.exists())
    };
    let has_typed_calls = manifest
        .agent
        .values()
        .any(|agent| !agent.capabilities.is_empty());
    let is_needed = |name: &str| has_typed_calls || is_wanted(name);
    let mut lists = toolboxes::list(
        manifest,
        |name| is_built(name) && is_needed(name),
        &mut catalog,
    )
    .await?;
    let unbuilt = manifest
        .capability
        .keys()
        .filter(|name| is_needed(name) && !is_built(name));
    lists.extend(unbuilt.map(|name| Err(format!("{name} is not built"))));
    let accepted = AcceptedTools::read(&manifest.folder).map_err(anyhow::Error::msg)?;
    for (server, section) in manifest.mcp.iter().filter(|(server, _)| is_wanted(server)) {
        // Agents get only the accepted tools.
        lists.push(match accepted.0.get(server) {
            Some(tools) => Ok(tools
                .iter()
                .map(|(name, tool)| ToolView::new(server, name, "", tool.parameters.clone()))
                .collect()),
            None => {
                check_folders(global, manifest)?;
                of_server(manifest, server, section, None).await
            }
        });
    }
    for (server, section) in manifest
        .openapi
        .iter()
        .filter(|(server, _)| is_wanted(server))
    {
        lists.push(of_api(manifest, server, section, &mut catalog).await);
    }
    for role in manifest.roles_with_skills() {
        lists.extend(is_wanted(&skills_server(role)).then(|| of_skills(manifest, role)));
    }
    let search = |server: &String| {
        ToolView::new(
            server,
            manes_documents::TOOL,
            "",
            manes_documents::parameters(),
        )
    };
    lists.push(Ok(manifest.documents.keys().map(search).collect()));
    lists.push(Ok(of_workspaces(manifest)));
    let missing = lists
        .iter()
        .filter_map(|list| list.as_ref().err())
        .cloned()
        .collect();
    for tool in lists.into_iter().flatten().flatten() {
        if let Some((server, name)) = tool.name.split_once('/') {
            Arc::make_mut(catalog.entry(server.to_owned()).or_default())
                .entry(name.to_owned())
                .or_insert(tool.parameters);
        }
    }
    Ok((catalog, missing))
}

/// The schemas that decisions need, as far as they are known without starting a server.
/// Refuses the rules that a host would refuse, because a misspelt restriction would seem to allow every call.
pub(super) async fn schemas(global: &Global, manifest: &Manifest) -> anyhow::Result<Catalog> {
    let accepted = AcceptedTools::read(&manifest.folder).map_err(anyhow::Error::msg)?;
    let is_new =
        |server: &str| manifest.mcp.contains_key(server) && !accepted.0.contains_key(server);
    let is_wanted = |server: &str| manifest.names_tools_of(server) && !is_new(server);
    let (catalog, missing) = catalog(global, manifest, is_wanted).await?;
    let unlisted = manifest
        .mcp
        .keys()
        .filter(|server| manifest.names_tools_of(server) && is_new(server))
        .map(|server| format!("{server} has not listed its tools yet"));
    for why in missing.into_iter().chain(unlisted) {
        print_note!(
            "this leaves out the defaults and types of some arguments, and does not check some names in rules: {}",
            render::plain(&why)
        );
    }
    let awaits_build = || {
        let outdated = paths::home().map(|home| sources::outdated(manifest, &home));
        outdated.is_ok_and(|targets| targets.iter().any(|target| !target.is_agent))
    };
    warn_of(&match manifest.check_rules(&catalog) {
        Ok(warnings) => warnings,
        // The next build may offer the name.
        Err(problems) if awaits_build() => vec![problems],
        Err(problems) => return Err(usage(problems)),
    });
    Ok(catalog)
}

async fn of_server(
    manifest: &Manifest,
    server: &str,
    section: &McpSection,
    user: Option<&str>,
) -> Result<Vec<ToolView>, String> {
    let _asking = Progress::begin("asking the MCP servers");
    let (current, changes) = context::services()
        .mcp
        .compare(manifest, server, user)
        .await?;
    let removed = changes.keys().filter(|name| !current.contains_key(*name));
    let view = |name: &String| {
        let (description, parameters) = current
            .get(name)
            .map(|tool| (&*tool.description, tool.parameters.clone()))
            .unwrap_or_default();
        ToolView {
            change: changes.get(name).copied(),
            unconfined: section.url.is_none() && !section.is_confined(),
            ..ToolView::new(server, name, description, parameters)
        }
    };
    Ok(current.keys().chain(removed).map(view).collect())
}

/// `catalog` also gets the operations that cannot be tools. A host lets restrictions name them, but no grant.
async fn of_api(
    manifest: &Manifest,
    server: &str,
    section: &OpenApiSection,
    catalog: &mut Catalog,
) -> Result<Vec<ToolView>, String> {
    let spec = Spec::read(manifest, server, section).await?;
    let operations = Operation::all(&spec, |_| true);
    for note in manes_openapi::notes(&spec, &operations) {
        print_note!("{server}: {}", render::plain(&note));
    }
    let mut tools = Vec::new();
    for (name, operation) in operations {
        match operation {
            Ok(operation) => {
                Arc::make_mut(catalog.entry(server.to_owned()).or_default())
                    .insert(name.clone(), operation.schema_for_rules());
                let about = &operation.description;
                tools.push(ToolView::new(server, &name, about, operation.schema));
            }
            Err(why) => {
                print_note!("{server}/{name} is not a tool: {}", render::plain(&why));
                let mut grants = manifest.agent.values().flat_map(|agent| &agent.tools);
                if !grants.any(|grant| grant.name() == format!("{server}/{name}")) {
                    Arc::make_mut(catalog.entry(server.to_owned()).or_default())
                        .insert(name, serde_json::Value::Null);
                }
            }
        }
    }
    Ok(tools)
}

async fn of_documents(
    manifest: &Manifest,
    server: &str,
    section: &DocumentsSection,
) -> Result<Vec<ToolView>, String> {
    let indexing = Progress::begin("indexing the documents");
    let omissions = context::services()
        .documents
        .omissions(manifest, section)
        .await;
    drop(indexing);
    for omission in omissions.map_err(|why| format!("[documents.{server}]: {why:#}"))? {
        print_note!("the index of {server} lacks {omission}");
    }
    Ok(vec![ToolView::new(
        server,
        manes_documents::TOOL,
        &manes_documents::description(server),
        manes_documents::parameters(),
    )])
}

fn of_skills(manifest: &Manifest, role: &str) -> Result<Vec<ToolView>, String> {
    let skills = manes_skills::SkillTool::new(manifest, role)?;
    for warning in skills.warnings() {
        print_note!("the skills of {role}: {}", render::plain(warning));
    }
    let (server, tools) = (skills_server(role), skills.list().into_iter());
    Ok(tools
        .map(|tool| ToolView::new(&server, &tool.name, &tool.description, tool.parameters))
        .collect())
}

fn of_workspaces(manifest: &Manifest) -> Vec<ToolView> {
    let tools = manifest.workspace.iter().flat_map(|(server, section)| {
        let tools = manes_workspace::tools(section).into_iter();
        tools.map(move |tool| ToolView::new(server, &tool.name, &tool.description, tool.parameters))
    });
    tools.collect()
}

fn print(tools: &[ToolView]) {
    let style = render::Style::stdout();
    for tool in tools {
        let first = tool.description.lines().next().unwrap_or_default();
        let about: String = first.chars().take(DESCRIPTION_CHARS_MAX).collect();
        let change = match tool.change {
            Some(ToolChange::New) => style.bad("  new, not accepted"),
            Some(ToolChange::Changed) => style.bad("  changed since it was accepted"),
            Some(ToolChange::Removed) => style.bad("  no longer exists"),
            None => String::new(),
        };
        let rights = if tool.unconfined {
            "  (unconfined)"
        } else {
            ""
        };
        print_line!(
            "{}{change}  {}{rights}",
            render::plain(&tool.name),
            style.dim(&render::plain(&about))
        );
    }
    let changed: Vec<&str> = tools
        .iter()
        .filter(|tool| tool.change.is_some())
        .filter_map(|tool| Some(tool.name.split_once('/')?.0))
        .collect();
    if let Some(server) = changed.first() {
        print_note!("agents cannot call these tools until `manes tools --accept {server}`");
    }
}

fn check_server(manifest: &Manifest, server: &str) -> anyhow::Result<()> {
    if !manifest.mcp.contains_key(server) {
        let known: Vec<&str> = manifest.mcp.keys().map(String::as_str).collect();
        let known = if known.is_empty() {
            "none".to_owned()
        } else {
            known.join(", ")
        };
        return Err(usage(format!(
            "the manifest has no section [mcp.{server}]; MCP servers: {known}"
        )));
    }
    Ok(())
}

async fn accept(
    global: &Global,
    manifest: &Manifest,
    server: &str,
    user: Option<&str>,
) -> anyhow::Result<CommandExit> {
    check_server(manifest, server)?;
    let compared = context::services()
        .mcp
        .compare(manifest, server, user)
        .await;
    let (current, changes) = compared.map_err(anyhow::Error::msg)?;
    AcceptedTools::accept(&manifest.folder, server, (*current).clone())
        .map_err(anyhow::Error::msg)?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "server": server, "changes": changes })
        );
    } else {
        print_line!("accepted {} changes of {server}", changes.len());
        print_note!("a running host uses them after `manes apply`");
    }
    Ok(CommandExit::Done)
}

async fn log_in(global: &Global, manifest: &Manifest, server: &str) -> anyhow::Result<CommandExit> {
    check_server(manifest, server)?;
    let ask = async |address: &str| {
        print_note!("open this address in a browser, and log in:\n{address}");
        print_note!(
            "if the browser is on another machine, it ends at a page that does not load; paste the address of that page here"
        );
        let (send, pasted) = tokio::sync::oneshot::channel();
        // A task that reads the terminal would keep the command from ending.
        std::thread::spawn(move || {
            std::io::stdin()
                .lines()
                .map_while(Result::ok)
                .find(|line| !line.trim().is_empty())
                .map(|line| send.send(line))
        });
        match pasted.await {
            Ok(line) => line,
            Err(_) => std::future::pending().await,
        }
    };
    let login = context::services().mcp.log_in(manifest, server, ask);
    Box::pin(login)
        .await
        .map_err(|why| anyhow::Error::msg(render::plain(&why)))?;
    match global.json {
        true => print_line!("{}", serde_json::json!({ "server": server })),
        false => print_line!("logged in at {server}"),
    }
    Ok(CommandExit::Done)
}
