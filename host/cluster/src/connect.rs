//! Connects to a NATS server, and opens the stream of a ledger.

use crate::address::{Credentials, SharedAddress};
use crate::reply_subject::OWN_INBOXES;
use crate::server::ServerError;
use crate::settings::{self, REPLICAS, UnfitStream, stream_of};
use async_nats::jetstream::context::{CreateStreamErrorKind, GetStreamErrorKind, PublishError};
use async_nats::jetstream::stream::{Config, Info, Stream};
use async_nats::jetstream::{self, Context, ErrorCode};
use async_nats::{Client, ConnectErrorKind, ConnectOptions, Event, ServerAddr};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fs, io};
use thiserror::Error;
use tokio::time::Instant;

/// Time limit for an answer of the server.
const ANSWER_MAX: Duration = Duration::from_secs(1);
/// The error for a missing answer.
pub(crate) const NO_ANSWER: &str = "the NATS server does not answer";
/// Time limit for the first connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);
/// How long a host asks for the stream before it reports an error. The servers of a cluster do not answer
/// until they have elected a leader.
const START_MAX: Duration = Duration::from_secs(10);
/// The same for a command that can use the copy on its machine.
const COMMAND_MAX: Duration = Duration::from_secs(2);
/// Time between two of these requests.
const STREAM_INTERVAL: Duration = Duration::from_millis(250);
/// Smallest message size that the server must accept: a part and its subject.
const MESSAGE_BYTES_MIN: usize = 600 << 10;
/// The oldest supported version of the server.
const VERSION_MIN: (u64, u64) = (2, 12);

/// Why a shared ledger cannot be used.
#[derive(Debug, Error)]
pub enum ConnectError {
    #[error(
        "cannot reach the NATS server of {address}: {reason}. Start it, or check the address. With \
         --wait, `manes up` waits for the server"
    )]
    Unreachable { address: String, reason: String },
    #[error(
        "the NATS server of {address} refused the credentials. Set NATS_CREDS, NATS_NKEY, or NATS_USER \
         and NATS_PASSWORD"
    )]
    Credentials { address: String },
    #[error(
        "cannot encrypt the connection to the NATS server of {address}: {reason}. Set NATS_CA to the \
         certificate of its authority. If the server asks for a certificate, set NATS_CERT and NATS_KEY"
    )]
    Certificate { address: String, reason: String },
    #[error("cannot read {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("the NATS server has version {found}, and Manes needs {}.{} or newer", VERSION_MIN.0, VERSION_MIN.1)]
    Version { found: String },
    #[error(
        "the NATS server accepts messages of {found} bytes only; set max_payload to 1MB or more in its \
         configuration"
    )]
    MaxPayload { found: usize },
    #[error(
        "JetStream is not enabled for this user, or is just starting; add `jetstream: enabled` to the \
         server's configuration and to the user's account"
    )]
    NoJetStream,
    #[error(
        "the NATS server cannot open the stream {stream}: {reason}. If the server is starting, repeat the \
         command; `manes up --wait` waits for it. Otherwise check that most servers of its cluster run"
    )]
    Unready { stream: String, reason: String },
    #[error(
        "this user of the NATS server lacks permissions ({reason}); docs/cluster.md lists them"
    )]
    Forbidden { reason: String },
    #[error("there is no ledger at {address}; `manes up` creates one. Or check the address")]
    Missing { address: String },
    #[error("cannot create the stream {stream}: {reason}")]
    Create { stream: String, reason: String },
    #[error(transparent)]
    Settings(#[from] UnfitStream),
    #[error("cannot start a thread for the NATS client: {0}")]
    Thread(#[from] io::Error),
}

impl ConnectError {
    /// True if the same settings may succeed later.
    #[must_use]
    pub const fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::Unready { .. }
                | Self::Forbidden { .. }
                | Self::NoJetStream
        )
    }
}

/// An error with its causes.
pub(crate) fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let reason = error.to_string();
        if !text.contains(&reason) {
            text = format!("{text}: {reason}");
        }
        cause = error.source();
    }
    // The second text is the answer of a server that is cut off from the others of its cluster.
    if text.contains("timed out") || text.contains("temporarily unavailable") {
        NO_ANSWER.to_owned()
    } else {
        text
    }
}

pub(crate) fn failed(error: impl std::error::Error) -> ServerError {
    ServerError::new(describe(&error))
}

/// True if a message was refused because a limit for storage is used up.
pub(crate) fn is_full(error: &PublishError) -> bool {
    let source = std::error::Error::source(error);
    let refused = source.and_then(|source| source.downcast_ref::<jetstream::Error>());
    refused.is_some_and(|refused| {
        [
            ErrorCode::ACCOUNT_RESOURCES_EXCEEDED,
            ErrorCode::INSUFFICIENT_RESOURCES,
            ErrorCode::STORAGE_RESOURCES_EXCEEDED,
            ErrorCode::STREAM_STORE_FAILED,
        ]
        .contains(&refused.error_code())
    })
}

/// The stream of a ledger, and the connection to its server.
#[derive(Debug)]
pub(crate) struct OpenedStream {
    pub(crate) client: Client,
    pub(crate) context: Context,
    pub(crate) stream: Stream<()>,
    /// Number of servers that have the stream.
    pub(crate) replicas: usize,
}

/// Connects to the server, and opens the stream of the ledger. With `creates`, creates the stream if it
/// does not exist, and refuses one that deletes records.
pub(crate) async fn open(
    address: &SharedAddress,
    credentials: &Credentials,
    creates: bool,
) -> Result<OpenedStream, ConnectError> {
    // A forbidden request gets no answer, like one during an election. The server only reports it on the side.
    let violation = Arc::new(OnceLock::new());
    let reported = violation.clone();
    let options = options(credentials)?.event_callback(move |event| {
        if let Event::ServerError(async_nats::ServerError::Other(text)) = event
            && text.to_lowercase().contains("permissions violation")
        {
            reported.get_or_init(|| text);
        }
        std::future::ready(())
    });
    let client = connect(address, options).await?;
    check_server(&client)?;
    let mut context = jetstream::new(client.clone());
    context.set_timeout(ANSWER_MAX);
    let end = Instant::now() + if creates { START_MAX } else { COMMAND_MAX };
    let (stream, replicas) = loop {
        match open_stream(&context, address, creates).await {
            Err(ConnectError::Unready { .. }) if let Some(reason) = violation.get().cloned() => {
                return Err(ConnectError::Forbidden { reason });
            }
            Err(error) if error.is_temporary() && Instant::now() < end => {
                // Another server of the cluster may answer. The next request reports a failure.
                let _ = client.force_reconnect().await;
                tokio::time::sleep(STREAM_INTERVAL).await;
            }
            opened => break opened?,
        }
    };
    Ok(OpenedStream {
        client,
        context,
        stream,
        replicas,
    })
}

fn options(credentials: &Credentials) -> Result<ConnectOptions, ConnectError> {
    let read = |path: &PathBuf| {
        fs::read_to_string(path).map_err(|source| ConnectError::File {
            path: path.clone(),
            source,
        })
    };
    let mut options = ConnectOptions::new()
        .name("manes")
        .custom_inbox_prefix(OWN_INBOXES)
        .connection_timeout(CONNECT_MAX)
        .request_timeout(Some(ANSWER_MAX))
        .ping_interval(Duration::from_secs(2));
    if let Some(path) = &credentials.file {
        let text = read(path)?;
        options = options
            .credentials(&text)
            .map_err(|source| ConnectError::File {
                path: path.clone(),
                source,
            })?;
    }
    if let Some(path) = &credentials.nkey {
        options = options.nkey(read(path)?.trim().to_owned());
    }
    match credentials.user.clone() {
        Some((user, Some(password))) => options = options.user_and_password(user, password),
        Some((token, None)) => options = options.token(token),
        None => {}
    }
    if let Some(path) = credentials.authority.clone() {
        options = options.add_root_certificates(path);
    }
    if let Some((certificate, key)) = credentials.certificate.clone() {
        options = options.add_client_certificate(certificate, key);
    }
    Ok(options)
}

async fn connect(
    address: &SharedAddress,
    mut options: ConnectOptions,
) -> Result<Client, ConnectError> {
    let unreachable = |reason: String| ConnectError::Unreachable {
        address: address.to_string(),
        reason,
    };
    let servers: Result<Vec<ServerAddr>, io::Error> = address
        .servers
        .iter()
        .map(|server| server.parse())
        .collect();
    let servers = servers.map_err(|error| unreachable(error.to_string()))?;
    let named = servers.iter().find_map(|server| {
        let user = server.username().map(str::to_owned);
        user.zip(server.password().map(str::to_owned))
    });
    if let Some((user, password)) = named {
        options = options.user_and_password(user, password);
    }
    options
        .connect(servers)
        .await
        .map_err(|error| match error.kind() {
            ConnectErrorKind::Authentication | ConnectErrorKind::AuthorizationViolation => {
                ConnectError::Credentials {
                    address: address.to_string(),
                }
            }
            _ => {
                let reason = describe(&error);
                // An alert of the server arrives after the handshake, as an error of the connection.
                if error.kind() == ConnectErrorKind::Tls || reason.contains("ertificate") {
                    return ConnectError::Certificate {
                        address: address.to_string(),
                        reason,
                    };
                }
                unreachable(reason)
            }
        })
}

fn check_server(client: &Client) -> Result<(), ConnectError> {
    let server = client.server_info();
    let mut numbers = server.version.split('.').map(|part| part.parse().ok());
    let version = numbers.next().flatten().zip(numbers.next().flatten());
    if version.is_some_and(|version| version < VERSION_MIN) {
        return Err(ConnectError::Version {
            found: server.version,
        });
    }
    if server.max_payload < MESSAGE_BYTES_MIN {
        return Err(ConnectError::MaxPayload {
            found: server.max_payload,
        });
    }
    Ok(())
}

async fn open_stream(
    context: &Context,
    address: &SharedAddress,
    creates: bool,
) -> Result<(Stream<()>, usize), ConnectError> {
    let name = address.name();
    let stream = stream_of(name);
    let found = match context.get_stream(&stream).await {
        // This server is cut off from the others, or they are electing a leader.
        Ok(found) if is_without_leader(found.cached_info()) => {
            let reason = "it has no leader".to_owned();
            return Err(ConnectError::Unready { stream, reason });
        }
        Ok(found) => found.cached_info().config.clone(),
        Err(error) => match error.kind() {
            GetStreamErrorKind::JetStream(error)
                if error.error_code() == ErrorCode::STREAM_NOT_FOUND =>
            {
                if !creates {
                    let address = address.to_string();
                    return Err(ConnectError::Missing { address });
                }
                create_stream(context, name).await?
            }
            GetStreamErrorKind::JetStream(error)
                if error.error_code() == ErrorCode::JETSTREAM_NOT_ENABLED_FOR_ACCOUNT =>
            {
                return Err(ConnectError::NoJetStream);
            }
            _ if describe(&error).contains("no responders") => {
                return Err(ConnectError::NoJetStream);
            }
            // A server does not answer while it starts, or if the user lacks permissions.
            _ => {
                let reason = describe(&error);
                return Err(ConnectError::Unready { stream, reason });
            }
        },
    };
    settings::check_readable(&found, name)?;
    if creates {
        settings::check_keeps_records(&found)?;
    }
    let opened = context.get_stream_no_info(&stream).await;
    let opened = opened.map_err(|error| ConnectError::Create {
        stream,
        reason: describe(&error),
    });
    Ok((opened?, found.num_replicas))
}

pub(crate) fn is_without_leader(info: &Info) -> bool {
    let cluster = info.cluster.as_ref();
    info.config.num_replicas > 1 && cluster.is_some_and(|cluster| cluster.leader.is_none())
}

async fn create_stream(context: &Context, name: &str) -> Result<Config, ConnectError> {
    let mut last = None;
    for replicas in [REPLICAS, 1] {
        let config = settings::of_log(name, replicas);
        match context.create_stream(config).await {
            Ok(created) => return Ok(created.cached_info().config.clone()),
            Err(error) => last = Some(error),
        }
        let is_single = matches!(
            last.as_ref().map(|error| error.kind()),
            Some(CreateStreamErrorKind::JetStream(error))
                if error.error_code() == ErrorCode::STREAM_REPLICAS_NOT_SUPPORTED
        );
        if !is_single {
            break;
        }
    }
    let stream = stream_of(name);
    let Some(error) = last else {
        return Err(ConnectError::NoJetStream);
    };
    Err(match error.kind() {
        CreateStreamErrorKind::JetStreamUnavailable => ConnectError::NoJetStream,
        CreateStreamErrorKind::JetStream(error)
            if error.error_code() == ErrorCode::JETSTREAM_NOT_ENABLED_FOR_ACCOUNT =>
        {
            ConnectError::NoJetStream
        }
        // The server does not answer requests that a user may not send.
        CreateStreamErrorKind::TimedOut => ConnectError::Unready {
            stream,
            reason: describe(&error),
        },
        CreateStreamErrorKind::JetStream(refused)
            if [
                ErrorCode::CLUSTER_NOT_AVAILABLE,
                ErrorCode::CLUSTER_NO_PEERS,
            ]
            .contains(&refused.error_code()) =>
        {
            ConnectError::Unready {
                stream,
                reason: describe(&error),
            }
        }
        _ => ConnectError::Create {
            stream,
            reason: describe(&error),
        },
    })
}
