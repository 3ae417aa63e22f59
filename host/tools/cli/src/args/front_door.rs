//! The arguments for the front door: its listener, and its tokens.

use clap::{Args, Subcommand};
use manes_policy::topic::Pattern;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Args)]
pub(crate) struct ListenArgs {
    /// Serve clients with tokens, webhooks and the dashboard at this address, such as 127.0.0.1:8700
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<SocketAddr>,
    /// The certificate for --listen, with its chain, in PEM. A renewed file counts without a restart
    #[arg(long, value_name = "FILE", requires_all = ["listen", "tls_key"])]
    pub(crate) tls_cert: Option<PathBuf>,
    /// The private key of this certificate, in PEM
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    pub(crate) tls_key: Option<PathBuf>,
    /// Allow --listen without TLS on an address other than loopback, because a proxy in front provides TLS
    #[arg(long, requires = "listen")]
    pub(crate) behind_proxy: bool,
    /// The address at which people reach the host, for the links in notifications [default: that of --listen]
    #[arg(long, value_name = "URL", requires = "listen", value_parser = public_url)]
    pub(crate) public_url: Option<String>,
    /// The most connections at --listen. One token can have half of them
    #[arg(long, value_name = "NUMBER", default_value_t = 20_000, requires = "listen", value_parser = clap::value_parser!(u32).range(4..))]
    pub(crate) connections: u32,
}

fn public_url(text: &str) -> Result<String, &'static str> {
    let url = text
        .parse::<http::Uri>()
        .ok()
        .filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
    match url.is_some_and(|url| url.path() == "/" && url.query().is_none()) && !text.contains('#') {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err("write an address without a path, such as https://agents.example.com"),
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// List the tokens. This is the default
    List,
    /// Create a token, and print it once
    Create(TokenCreateArgs),
    /// Revoke a token, and end its open requests
    Revoke {
        /// The name of the token
        name: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TokenCreateArgs {
    /// The name of the application or person. The ledger has it beside each event and answer
    pub(crate) name: String,
    /// Submit events on these topics, and see their flows. `*` and `>` are wildcards
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',')]
    pub(crate) topics: Vec<Pattern>,
    /// Submit events only for these users. `*` is a wildcard [default: any user]
    #[arg(long, value_name = "USER,…", value_delimiter = ',')]
    pub(crate) users: Vec<String>,
    /// For a customer: see only the own messages, the answers, and that something waits. A user needs `--users`
    #[arg(long)]
    pub(crate) chat: bool,
    /// Read all flows, records and the memory, and use the whole dashboard
    #[arg(long)]
    pub(crate) read: bool,
    /// Answer the questions of these groups of people. `*` stands for all questions
    #[arg(long, value_name = "GROUP,…", value_delimiter = ',')]
    pub(crate) approve: Vec<String>,
    /// Read everything, and cancel, requeue, fork, pause and change the memory
    #[arg(long)]
    pub(crate) operate: bool,
    /// The time until the token expires [default: 90d]
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    pub(crate) expires: Option<Duration>,
    /// The most requests per minute [default: 60000]
    #[arg(long, value_name = "NUMBER")]
    pub(crate) rate: Option<u32>,
}
