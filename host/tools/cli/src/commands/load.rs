//! `manes load`, `swap`, `unload` and `apply`: changes to a running host.

use crate::args::{Global, LoadArgs, SwapArgs, UnloadArgs};
use crate::client::{Changing, HostClient};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{build, context, paths};
use manes_api::{LoadReply, LoadRequest, UnloadQuery, UnloadReply};
use std::path::PathBuf;

/// Loads an agent or a capability, and prints which agents this started.
pub(crate) async fn load(global: &Global, args: LoadArgs) -> anyhow::Result<CommandExit> {
    let reply = send_load(global, &args.name, args.component, false).await?;
    print(global, &args.name, &reply, "loaded");
    Ok(CommandExit::Done)
}

/// Replaces the component of a loaded agent or capability.
pub(crate) async fn swap(global: &Global, args: SwapArgs) -> anyhow::Result<CommandExit> {
    let name = args.name;
    let is_other_file = args.file.is_some();
    let reply = send_load(global, &name, args.file, true).await?;
    print(global, &name, &reply, "swapped");
    if is_other_file && reply.changed {
        print_note!("the manifest is unchanged: the next start uses the component in the manifest");
    }
    Ok(CommandExit::Done)
}

/// Unloads an agent or a capability, and prints which others now wait for it.
pub(crate) async fn unload(global: &Global, args: UnloadArgs) -> anyhow::Result<CommandExit> {
    let name = args.name;
    let query = UnloadQuery { force: args.force };
    let host = running(global, Changing::Component(&name)).await?;
    let UnloadReply { waiting } = host.unload(&name, &query).await?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "unloaded": name, "waiting": waiting })
        );
    } else if waiting.is_empty() {
        print_line!("{name} unloaded");
    } else {
        print_line!("{name} unloaded · now waiting: {}", waiting.join(", "));
    }
    Ok(CommandExit::Done)
}

/// Applies the whole manifest, and prints what has changed.
pub(crate) async fn apply(global: &Global) -> anyhow::Result<CommandExit> {
    let host = running(global, Changing::Manifest).await?;
    // The host reports an invalid manifest.
    if let (Ok(manifest), false) = (context::manifest(global), host.is_on_another_machine()) {
        build::complete(&manifest).await?;
    }
    let reply = host.apply().await?;
    if global.json {
        print_line!("{}", serde_json::to_string(&reply)?);
        return Ok(CommandExit::Done);
    }
    let parts = [
        ("changed", &reply.changed),
        ("removed", &reply.removed),
        ("waiting", &reply.waiting),
        ("changed settings", &reply.settings),
    ];
    let parts = parts.iter().filter(|(_, names)| !names.is_empty());
    let parts: Vec<String> = parts
        .map(|(what, names)| format!("{what}: {}", names.join(", ")))
        .collect();
    match parts.as_slice() {
        [] => print_line!("the host is already up to date"),
        parts => print_line!("{}", parts.join(" · ")),
    }
    Ok(CommandExit::Done)
}

async fn send_load(
    global: &Global,
    name: &str,
    file: Option<PathBuf>,
    swap: bool,
) -> anyhow::Result<LoadReply> {
    let host = running(global, Changing::Component(name)).await?;
    if let Some(file) = file.as_ref().filter(|_| host.is_on_another_machine()) {
        return Err(usage(format!(
            "the leader of this ledger runs on another machine and cannot read {}; run this command there",
            file.display()
        )));
    }
    let absolute = |path: PathBuf| std::path::absolute(&path).unwrap_or(path);
    let request = LoadRequest {
        component: file.map(absolute),
        swap,
    };
    host.load(name, &request).await
}

/// Connects to the running host. Without one there is nothing to change: the next start reads the
/// manifest.
async fn running(global: &Global, changing: Changing<'_>) -> anyhow::Result<HostClient> {
    let running = HostClient::running(global, changing).await?;
    let running = running.ok_or_else(|| {
        let ledger = paths::ledger(global);
        usage(format!(
            "no host is running on {}; start one with `manes up`",
            ledger.display()
        ))
    })?;
    running.check_manifest()
}

fn print(global: &Global, name: &str, reply: &LoadReply, action: &str) {
    let LoadReply {
        started,
        waits_for,
        replaced,
        changed,
    } = reply;
    if global.json {
        let shape = serde_json::json!({
            "loaded": name, "started": started, "waits_for": waits_for, "replaced": replaced, "changed": changed,
        });
        print_line!("{shape}");
        return;
    }
    let result = match (changed, waits_for.as_slice(), started.as_slice()) {
        (false, ..) => "is already up to date".to_owned(),
        (true, [], []) => action.to_owned(),
        (true, [], started) => format!("{action} · started: {}", started.join(", ")),
        (true, waits_for, _) => format!("{action} · waits for {}", waits_for.join(", ")),
    };
    print_line!("{name} {result}");
}
