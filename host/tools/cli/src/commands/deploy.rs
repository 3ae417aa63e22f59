//! `manes deploy` and `manes rollback`.

use crate::args::{Global, RollbackArgs};
use crate::client::{HostClient, warn_of};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context, paths, render};
use anyhow::Context as _;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use manes_api::{DeployRequest, RollbackRequest, UploadRequest, VersionReply};
use manes_format::ids::Digest;
use manes_format::program;
use manes_runtime::manifest::Manifest;
use std::collections::BTreeMap;

const PIECE_BYTES: usize = 512 << 10;

/// Builds the project on this machine, and makes it the version of all hosts.
pub(crate) async fn deploy(global: &Global) -> anyhow::Result<CommandExit> {
    let manifest = context::manifest(global)?;
    build::refresh(&manifest).await?;
    if manifest.partitions > Some(1) && paths::service(global)?.is_none() {
        print_note!(
            "deploying to the folder {}; for a service with partitions, add --ledger nats://HOST/NAME",
            paths::ledger(global).display()
        );
    }
    let host = HostClient::for_versions(global).await?;
    let deployed = send(&host, &manifest).await;
    finish(global, host, deployed).await
}

pub(crate) async fn roll_back(
    global: &Global,
    RollbackArgs { to }: RollbackArgs,
) -> anyhow::Result<CommandExit> {
    // This command must not create a ledger.
    drop(context::reader(global)?);
    let host = HostClient::for_versions(global).await?;
    let returned = host.roll_back(RollbackRequest { version: to }).await;
    finish(global, host, returned).await
}

async fn finish(
    global: &Global,
    host: HostClient,
    reply: anyhow::Result<VersionReply>,
) -> anyhow::Result<CommandExit> {
    // A host in this process has logged them.
    if let (HostClient::Running(_), Ok(reply)) = (&host, &reply) {
        warn_of(&reply.rule_problems);
    }
    if let (HostClient::Own(_, own), Ok(_)) = (&host, &reply)
        && let Some(own) = own.manifest().partition.filter(|own| own.is_divided())
    {
        let next = match own.number {
            0 => "the others take no new work until a host leads it",
            _ => "its next host starts with it, and then takes the version of partition 0",
        };
        print_note!(
            "no host leads partition {}, so only its ledger has this version; {next}",
            own.number
        );
    }
    host.close().await?;
    print(global, &reply?)
}

pub(super) async fn send(host: &HostClient, manifest: &Manifest) -> anyhow::Result<VersionReply> {
    let _deploying = Progress::begin("deploying");
    let (mut components, mut uploaded) = (BTreeMap::new(), BTreeMap::new());
    for files in manifest.components() {
        if manifest
            .capability
            .get(files.name)
            .is_some_and(|section| !section.load)
        {
            continue;
        }
        if let Some(&digest) = uploaded.get(files.component) {
            components.insert(files.name.to_owned(), digest);
            continue;
        }
        let path = manifest.resolve(files.component);
        let bytes = manes_system::named_file::read_regular(&path)
            .with_context(|| format!("cannot read {}", path.display()))?;
        // A program comes after its interpreter, and its digest names both.
        for artifact in program::artifacts(&bytes) {
            let digest = upload(host, &artifact).await?;
            components.insert(files.name.to_owned(), digest);
            uploaded.insert(files.component, digest);
        }
    }
    let project = manifest.project(components).map_err(usage)?;
    let project = upload(host, &project.encode()).await?;
    host.deploy(DeployRequest { project }).await
}

async fn upload(host: &HostClient, artifact: &[u8]) -> anyhow::Result<Digest> {
    let digest = Digest::of(artifact);
    for (number, piece) in artifact.chunks(PIECE_BYTES).enumerate() {
        let piece = UploadRequest {
            digest,
            size: artifact.len(),
            offset: number * PIECE_BYTES,
            data: BASE64_STANDARD.encode(piece),
        };
        if host.upload(&piece).await?.stored {
            break;
        }
    }
    Ok(digest)
}

fn print(global: &Global, reply: &VersionReply) -> anyhow::Result<CommandExit> {
    if global.json {
        print_line!("{}", serde_json::to_string(reply)?);
        return Ok(CommandExit::Done);
    }
    let already = if reply.changed { "" } else { "already " };
    print_line!("version {} is {already}active", reply.version);
    for change in &reply.changes {
        print_line!("  {}", render::plain(change));
    }
    if !reply.allows.is_empty() {
        print_line!("it allows more than the version before:");
    }
    for widening in &reply.allows {
        print_line!("  {}", render::plain(widening));
    }
    for name in &reply.waiting {
        print_note!("{name} waits; `manes agents` says for what");
    }
    for name in &reply.untried {
        print_note!(
            "{name} writes or asks a model while it is imported, so the rest of its import was not tried"
        );
    }
    Ok(CommandExit::Done)
}
