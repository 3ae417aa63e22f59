//! Connects to a NATS server, and opens the stream of a ledger.

use crate::address::{Credentials, SharedAddress};
use crate::forbidden::ForbiddenSubjects;
use crate::login::Login;
use crate::reply_subject::OWN_INBOXES;
use crate::server::ServerError;
use crate::settings::{self, MESSAGE_BYTES_MIN, REPLICAS, UnfitStream, stream_of};
use crate::sizes;
use async_nats::jetstream::context::{
    CreateStreamError, CreateStreamErrorKind, GetStreamErrorKind, PublishError,
};
use async_nats::jetstream::stream::{Config, Info, Stream};
use async_nats::jetstream::{self, Context, ErrorCode};
use async_nats::{AuthError, Client, ConnectErrorKind, ConnectOptions, Event, HeaderMap};
use parking_lot::Mutex;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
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
         configuration, and in the limits of the account and the user"
    )]
    MaxPayload { found: usize },
    #[error(
        "JetStream is not enabled for this user, or is just starting; add `jetstream: enabled` to the \
         server's configuration and to the user's account. Behind a leaf node, name the domain of the streams in NATS_JS_DOMAIN"
    )]
    NoJetStream,
    #[error(
        "the NATS server cannot open the stream {stream}: {reason}. If the server is starting, repeat the \
         command; `manes up --wait` waits for it. Otherwise check that most servers of its cluster run, and \
         that NATS_JS_DOMAIN, if it is set, names their domain"
    )]
    Unready { stream: String, reason: String },
    #[error(
        "this user of the NATS server lacks permissions ({reason}); docs/cluster.md lists them"
    )]
    Forbidden { reason: String },
    #[error("there is no ledger at {address}; `manes up` creates one. Or check the address")]
    Missing { address: String },
    #[error(
        "a ledger with the name of {address} exists in another JetStream domain, and shares its subjects with this server \
         through a leaf node. To join it, name its domain in NATS_JS_DOMAIN. Otherwise choose another name"
    )]
    OtherDomain { address: String },
    #[error("{0}")]
    Variable(&'static str),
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
    /// The size of the stream at the start. It is not positive without a limit.
    pub(crate) max_bytes: i64,
    /// The JetStream domain of the stream. It is empty if there is none, or if the server does not tell.
    pub(crate) domain: String,
    pub(crate) login: Login,
    /// Why the server has refused the last try to connect again.
    pub(crate) refusal: Arc<Mutex<Option<String>>>,
}

/// A connection to a server.
#[derive(Debug)]
pub(crate) struct Connected {
    pub(crate) client: Client,
    pub(crate) context: Context,
    pub(crate) login: Login,
    /// The first request that the server has forbidden.
    pub(crate) violation: Arc<OnceLock<String>>,
    /// If it is set, it gets the forbidden messages instead.
    pub(crate) forbidden: Arc<OnceLock<ForbiddenSubjects>>,
    refusal: Arc<Mutex<Option<String>>>,
}

impl Connected {
    pub(crate) async fn to(
        address: &SharedAddress,
        credentials: &Credentials,
    ) -> Result<Self, ConnectError> {
        credentials.check().map_err(ConnectError::Variable)?;
        let login = Login::new(&address.servers, credentials).map_err(|error| {
            ConnectError::Unreachable {
                address: address.to_string(),
                reason: error.to_string(),
            }
        })?;
        // A forbidden request gets no answer, like one during an election. The server only reports it on the side.
        let (violation, refusal) = (
            Arc::new(OnceLock::new()),
            Arc::<Mutex<Option<String>>>::default(),
        );
        let (reported, refused) = (violation.clone(), refusal.clone());
        let forbidden = Arc::new(OnceLock::<ForbiddenSubjects>::new());
        let subjects = forbidden.clone();
        let options = options(&login)?.event_callback(move |event| {
            match event {
                Event::ServerError(async_nats::ServerError::Other(text))
                    if text.to_lowercase().contains("permissions violation") =>
                {
                    let is_noted = subjects.get().is_some_and(|subjects| subjects.note(&text));
                    if !is_noted {
                        reported.get_or_init(|| text);
                    }
                }
                Event::ClientError(error) => *refused.lock() = refusal_in(&error.to_string()),
                Event::Connected => *refused.lock() = None,
                _ => {}
            }
            std::future::ready(())
        });
        let client = connect(address, &login, options).await?;
        let mut context = match &credentials.domain {
            Some(domain) => jetstream::with_domain(client.clone(), domain),
            None => jetstream::new(client.clone()),
        };
        context.set_timeout(ANSWER_MAX);
        Ok(Self {
            client,
            context,
            login,
            violation,
            forbidden,
            refusal,
        })
    }
}

/// Connects to the server, and opens the stream of the ledger. With `creates`, creates the stream if it
/// does not exist, and refuses one that deletes records.
pub(crate) async fn open(
    address: &SharedAddress,
    credentials: &Credentials,
    creates: bool,
) -> Result<OpenedStream, ConnectError> {
    let Connected {
        client,
        context,
        login,
        violation,
        refusal,
        ..
    } = Connected::to(address, credentials).await?;
    check_server(&client)?;
    let end = Instant::now() + if creates { START_MAX } else { COMMAND_MAX };
    let (stream, config) = loop {
        match open_stream(&context, address, credentials, creates).await {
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
        domain: (credentials
            .domain
            .clone()
            .or_else(|| client.server_info().domain))
        .unwrap_or_default(),
        client,
        context,
        stream,
        replicas: config.num_replicas,
        max_bytes: config.max_bytes,
        login,
        refusal,
    })
}

/// The cause of a failed connection, if another try will not help.
fn refusal_in(error: &str) -> Option<String> {
    let lower = error.to_lowercase();
    if lower.contains("authorization") || lower.contains("authentication") {
        return Some("the NATS server refuses the credentials of this host; it reads their files again for each try".to_owned());
    }
    lower
        .contains("tls")
        .then(|| format!("cannot encrypt the connection to the NATS server: {error}"))
}

fn options(login: &Login) -> Result<ConnectOptions, ConnectError> {
    login
        .auth(b"")
        .map_err(|(path, source)| ConnectError::File {
            path: path.to_owned(),
            source,
        })?;
    let (own, credentials) = (login.clone(), &login.credentials);
    let auth = move |nonce: Vec<u8>| {
        std::future::ready(own.auth(&nonce).map_err(|(_, error)| AuthError::new(error)))
    };
    let mut options = ConnectOptions::with_auth_callback(auth)
        .name("manes")
        .custom_inbox_prefix(OWN_INBOXES)
        .connection_timeout(CONNECT_MAX)
        .request_timeout(Some(ANSWER_MAX))
        .ping_interval(Duration::from_secs(2));
    if let Some(path) = credentials.authority.clone() {
        options = options.add_root_certificates(path);
    }
    if let Some((certificate, key)) = credentials.certificate.clone() {
        options = options.add_client_certificate(certificate, key);
    }
    if credentials.is_tls_first() {
        options = options.tls_first();
    }
    Ok(options)
}

async fn connect(
    address: &SharedAddress,
    login: &Login,
    options: ConnectOptions,
) -> Result<Client, ConnectError> {
    let address = address.to_string();
    options
        .connect(login.servers.clone())
        .await
        .map_err(|error| {
            let mut reason = describe(&error);
            let is_first = login.credentials.is_tls_first();
            match error.kind() {
                ConnectErrorKind::Authentication | ConnectErrorKind::AuthorizationViolation => {
                    return ConnectError::Credentials { address };
                }
                // An alert of the server arrives after the handshake, as an error of the connection.
                kind if kind == ConnectErrorKind::Tls || reason.contains("ertificate") => {
                    if is_first && !reason.contains("ertificate") {
                        reason.push_str(". NATS_TLSFIRST needs a server with `handshake_first`");
                    }
                    return ConnectError::Certificate { address, reason };
                }
                _ if !is_first
                    && (reason.contains("expected INFO")
                        || (reason == NO_ANSWER && login.requires_tls())) =>
                {
                    reason.push_str(
                        ". If it begins with the handshake of TLS, set NATS_TLSFIRST=true",
                    );
                }
                _ => {}
            }
            ConnectError::Unreachable { address, reason }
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
    credentials: &Credentials,
    creates: bool,
) -> Result<(Stream<()>, Config), ConnectError> {
    let name = address.name();
    let stream = stream_of(name);
    let found = context.get_stream(&stream).await;
    // The limit of the account follows the server's greeting, so it is known only after an answer.
    if creates {
        check_server(&context.client())?;
    }
    let found = match found {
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
                let address = address.to_string();
                if is_stored_elsewhere(context, name).await {
                    return Err(ConnectError::OtherDomain { address });
                }
                if !creates {
                    return Err(ConnectError::Missing { address });
                }
                create_stream(context, name, credentials.max_bytes()).await?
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
    Ok((opened?, found))
}

pub(crate) fn is_without_leader(info: &Info) -> bool {
    let cluster = info.cluster.as_ref();
    info.config.num_replicas > 1 && cluster.is_some_and(|cluster| cluster.leader.is_none())
}

/// True if a stream that this JetStream does not know listens on the subject of the log.
async fn is_stored_elsewhere(context: &Context, name: &str) -> bool {
    // Each stream refuses a message that is meant for another one.
    let headers = HeaderMap::from_iter([(async_nats::header::NATS_EXPECTED_STREAM, 0_u64.into())]);
    let client = context.client();
    let answer = client
        .request_with_headers(format!("manes.{name}.log"), headers, "".into())
        .await;
    // Another host may have created the stream a moment ago.
    answer.is_ok()
        && matches!(context.get_stream(stream_of(name)).await.map_err(|error| error.kind()),
            Err(GetStreamErrorKind::JetStream(error)) if error.error_code() == ErrorCode::STREAM_NOT_FOUND)
}

async fn create_stream(
    context: &Context,
    name: &str,
    named: Option<i64>,
) -> Result<Config, ConnectError> {
    let stream = stream_of(name);
    let (mut replicas, mut needs_size) = (REPLICAS, named.is_some());
    let error = loop {
        let mut config = settings::of_log(name, replicas);
        if needs_size {
            // A single server refuses the replicas below, so they must not count here.
            let counted = context
                .client()
                .server_info()
                .cluster
                .map_or(1, |_| replicas);
            let size = sizes::of_log(context, counted, named).await;
            config.max_bytes = size.map_err(|reason| ConnectError::Create {
                stream: stream.clone(),
                reason,
            })?;
        }
        let error: CreateStreamError = match context.create_stream(config).await {
            Ok(created) => return Ok(created.cached_info().config.clone()),
            Err(error) => error,
        };
        match sizes::code(&error) {
            Some(ErrorCode::STREAM_REPLICAS_NOT_SUPPORTED) if replicas > 1 => replicas = 1,
            Some(ErrorCode::STREAM_MAX_BYTES_REQUIRED) if !needs_size => needs_size = true,
            _ if needs_size && sizes::is_too_large(&error) => {
                let reason = format!("{error}; set NATS_MAX_BYTES to a size that fits");
                return Err(ConnectError::Create { stream, reason });
            }
            _ => break error,
        }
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
