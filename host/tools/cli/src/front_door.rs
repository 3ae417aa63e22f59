//! The options of `manes up` for the front door.

use crate::args::ListenArgs;
use crate::exit::usage;
use crate::output::print_note;
use manes_runtime::manifest::Manifest;
use manes_server::{DoorOptions, FrontDoor, TlsFiles, notify};

/// Checks the options.
pub(crate) fn options(args: &ListenArgs) -> anyhow::Result<Option<DoorOptions>> {
    let Some(address) = args.listen else {
        return Ok(None);
    };
    let tls = args
        .tls_cert
        .clone()
        .zip(args.tls_key.clone())
        .map(|(certificate, key)| TlsFiles { certificate, key });
    tls.as_ref()
        .map_or(Ok(()), TlsFiles::check)
        .map_err(usage)?;
    if tls.is_none() && !args.behind_proxy && !address.ip().to_canonical().is_loopback() {
        return Err(usage(format!(
            "other machines can reach {address}, and would send their tokens in plain text; add --tls-cert and --tls-key, or \
             --behind-proxy if a proxy in front provides TLS"
        )));
    }
    Ok(Some(DoorOptions {
        address,
        tls,
        connections: args.connections,
    }))
}

/// Checks the sections of the manifest that need other machines.
pub(crate) fn check(args: &ListenArgs, manifest: &Manifest) -> anyhow::Result<()> {
    notify::check(manifest).map_err(anyhow::Error::msg)?;
    if args.listen.is_none() && !manifest.webhook.is_empty() {
        print_note!("no webhook reaches this host, because it has no --listen");
    }
    if args.listen.is_none() && !manifest.sign_in.is_empty() {
        print_note!("nobody can sign in at this host, because it has no --listen");
    }
    if let Some(address) = args
        .listen
        .filter(|_| args.public_url.is_none() && !manifest.notify.is_empty())
    {
        if address.ip().is_unspecified() || args.behind_proxy || args.tls_cert.is_some() {
            return Err(usage(
                "the links in notifications need the address at which people reach this host; add --public-url",
            ));
        }
        print_note!(
            "the links in notifications open only on this machine; --public-url sets another address"
        );
    }
    let nats = &manifest.nats;
    let has_clients = args.listen.is_some() || !nats.inputs.is_empty() || !nats.outputs.is_empty();
    if let Some(agent) = manifest.agent_without_model().filter(|_| has_clients) {
        return Err(usage(format!(
            "{agent} would answer clients with a script, or with whichever model server runs on this machine; name the model, as in \
             [model.default] with uses = \"ollama/qwen3\", or uses = \"script\" for a trial"
        )));
    }
    if args.listen.is_some() {
        FrontDoor::check_webhooks(manifest).map_err(anyhow::Error::msg)?;
    }
    Ok(())
}
