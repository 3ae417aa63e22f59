//! The connections to one server. If its credentials differ for each user, so do its connections.

use crate::accepted::ServerTools;
use crate::address::ServerAddress;
use crate::connection::Connector;
use crate::held::HeldCalls;
use manes_engine::provider::per_user::{ActingUser, PerUser};
use manes_engine::provider::user_secret::NoCredential;
use manes_manifest::{Manifest, McpSection, UserCredentials, UserValues};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::Mutex;

/// The number of users whose connections stay open.
const USERS_MAX: usize = 128;

#[derive(Debug)]
pub(crate) struct Connections {
    section: McpSection,
    /// It has no credential of a user. If users have their own, it only lists tools.
    pub(crate) shared: Arc<Connector>,
    pub(crate) credentials: UserCredentials,
    pub(crate) held: HeldCalls,
    /// A connection ends its session when it is dropped.
    of_users: PerUser<Mutex<Option<Arc<Connector>>>>,
}

/// The connection of one call.
#[derive(Debug)]
pub(crate) struct Chosen {
    pub(crate) connector: Arc<Connector>,
    user: Option<ActingUser>,
    own: UserValues,
}

impl Connections {
    /// Reads the shared credentials, and connects to nothing yet. `home` has the operator's logins.
    pub(crate) fn new(
        manifest: &Manifest,
        name: &str,
        section: &McpSection,
        home: Option<&Path>,
    ) -> Result<Self, String> {
        let mut shared = section.clone();
        let credentials = manifest.take_user_credentials(&mut shared.key, &mut shared.headers)?;
        // No user acts with the operator's login.
        let home = home.filter(|_| credentials.is_empty());
        Ok(Self {
            section: section.clone(),
            shared: Arc::new(Connector::new(ServerAddress::new(
                manifest, name, &shared, home,
            )?)),
            credentials,
            held: HeldCalls::default(),
            of_users: PerUser::new(USERS_MAX),
        })
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.section == other.section
            && self.shared.address == other.shared.address
            && self.credentials.version() == other.credentials.version()
    }

    pub(crate) async fn choose(&self, user: Option<ActingUser>) -> Result<Chosen, NoCredential> {
        let own = self.credentials.get(user.as_ref()).await?;
        Ok(self.with(user, own).await)
    }

    /// Chooses again, because the server has refused a credential. `None` if the user has no other one.
    pub(crate) async fn renew(&self, refused: &Chosen) -> Result<Option<Chosen>, NoCredential> {
        if self.credentials.is_empty() {
            return Ok(None);
        }
        self.shared.renew().await;
        let own = self
            .credentials
            .renew(refused.user.as_ref(), &refused.own)
            .await?;
        let new = self.with(refused.user.clone(), own).await;
        Ok(Some(new).filter(|new| new.connector.address != refused.connector.address))
    }

    async fn with(&self, user: Option<ActingUser>, own: UserValues) -> Chosen {
        let connector = match user.as_ref().filter(|_| !self.credentials.is_empty()) {
            None => self.shared.clone(),
            Some(user) => {
                let (wanted, known) = (self.shared.for_user(&own), self.of_users.of(user));
                let mut known = known.lock().await;
                // A new credential may belong to another account, so it gets a new session.
                known.take_if(|known| known.address != wanted.address);
                known.get_or_insert_with(|| Arc::new(wanted)).clone()
            }
        };
        Chosen {
            connector,
            user,
            own,
        }
    }

    /// The tools that the server shows to a user, or else to a client without the credential of any user.
    pub(crate) async fn tools(&self, user: Option<&str>) -> Result<Arc<ServerTools>, String> {
        if user.is_some() || self.credentials.is_empty() {
            let chosen = self.choose(user.map(ActingUser::named)).await;
            return chosen
                .map_err(|lack| lack.to_string())?
                .connector
                .tools()
                .await;
        }
        let tools = self.shared.tools().await;
        self.shared.close().await;
        let why = match tools {
            Ok(tools) if !tools.is_empty() => return Ok(tools),
            Ok(_) => "its list is empty".to_owned(),
            Err(why) => why,
        };
        let name = &self.shared.address.name;
        Err(format!(
            "{name} shows no tools without a user; name one who has connected it, as in `manes tools --accept {name} --user NAME` ({})",
            why.split("; ").next().unwrap_or_default()
        ))
    }

    pub(crate) async fn close(&self) {
        let mut all = vec![self.shared.clone()];
        for known in self.of_users.all() {
            all.extend(known.lock().await.take());
        }
        futures_util::future::join_all(all.iter().map(|connector| connector.close())).await;
        // This kills their programs. A tool might take the end of its input for an answer.
        self.held.clear();
    }
}
