//! `manes token`: the tokens of the front door.

use crate::args::{Global, TokenCommand, TokenCreateArgs};
use crate::client::HostClient;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::{context, render};
use manes_api::{Scopes, TokenRequest, TokenView};
use manes_engine::content::time::rfc3339;
use manes_memory::Entries;
use manes_runtime::host::token_views;
use manes_system::System;

pub(crate) async fn token(
    global: &Global,
    command: Option<TokenCommand>,
) -> anyhow::Result<CommandExit> {
    match command.unwrap_or(TokenCommand::List) {
        TokenCommand::List => list(global).await?,
        TokenCommand::Create(args) => create(global, args).await?,
        TokenCommand::Revoke { name } => {
            let host = HostClient::open_idle(global).await?;
            let revoked = host.revoke_token(&name).await;
            host.close().await?;
            revoked?;
            match global.json {
                true => print_line!("{}", serde_json::json!({ "name": name })),
                false => print_line!("revoked {name}"),
            }
        }
    }
    Ok(CommandExit::Done)
}

async fn create(global: &Global, args: TokenCreateArgs) -> anyhow::Result<()> {
    let TokenCreateArgs {
        name,
        topics,
        users,
        read,
        approve,
        operate,
        chat,
        expires,
        rate,
    } = args;
    let scopes = Scopes {
        topics,
        users,
        read,
        approve,
        operate,
        chat,
    };
    let request = TokenRequest {
        name,
        scopes,
        rate,
        expires_s: expires.map(|time| time.as_secs()),
    };
    let host = match HostClient::find(global).await? {
        Some((running, _)) => running,
        None => {
            // This can be the first command of a project.
            crate::build::refresh(&context::manifest_of_host(global)?).await?;
            HostClient::idle(global).await?
        }
    };
    let reply = host.create_token(&request).await;
    host.close().await?;
    let reply = reply?;
    if global.json {
        print_line!("{}", serde_json::to_string(&reply)?);
    } else {
        print_line!("{}", reply.token);
        print_note!(
            "this token is not shown again; it expires on {}",
            day(reply.view.expires_ns)
        );
        if chat && reply.view.scopes.only_user().is_none() {
            print_note!(
                "all who have this token can read each other's chats; give each customer their own, with --users NAME, or use [sign_in]"
            );
        }
    }
    Ok(())
}

async fn list(global: &Global) -> anyhow::Result<()> {
    let tokens = match HostClient::find(global).await? {
        Some((host, _)) => host.tokens().await?,
        None => token_views(&Entries::of(&context::reader(global)?)?)?,
    };
    if global.json {
        print_line!("{}", serde_json::to_string(&tokens)?);
        return Ok(());
    }
    if tokens.is_empty() {
        print_note!("no tokens; `manes token create NAME --topics TOPIC` creates one");
    }
    let now = System::real().clock.now_ns();
    let row = |token: &TokenView| {
        let state = if token.expires_ns <= now {
            "expired"
        } else {
            "expires"
        };
        (
            vec![
                token.name.clone(),
                format!("{state} {}", day(token.expires_ns)),
            ],
            options(token),
        )
    };
    for line in render::table("  ", [8, 18], tokens.iter().map(row)) {
        print_line!("{line}");
    }
    Ok(())
}

fn day(time_ns: u64) -> String {
    rfc3339(time_ns).chars().take_while(|c| *c != 'T').collect()
}

/// The options that create such a token.
fn options(TokenView { scopes, rate, .. }: &TokenView) -> String {
    let topics: Vec<String> = scopes.topics.iter().map(ToString::to_string).collect();
    let lists = [
        ("topics", &topics),
        ("users", &scopes.users),
        ("approve", &scopes.approve),
    ];
    let lists = lists
        .into_iter()
        .filter(|(_, list)| !list.is_empty())
        .map(|(name, list)| format!("--{name} {} ", list.join(",")));
    let flags = [
        ("--chat ", scopes.chat),
        ("--read ", scopes.read),
        ("--operate ", scopes.operate),
    ];
    let flags = flags
        .into_iter()
        .filter(|(_, is_set)| *is_set)
        .map(|(name, _)| name.to_owned());
    render::plain(&format!(
        "{}--rate {rate}",
        lists.chain(flags).collect::<String>()
    ))
}
