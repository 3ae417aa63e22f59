//! The tokens of clients on the network.
//!
//! Each token is an entry of the memory that no agent can reach. So its creation and its end are signed records, and every
//! host of a shared ledger knows it. The entry has only a hash of the secret.

mod restored;

use super::{Host, HostError};
use crate::manifest::check_name;
use manes_api::{Scopes, TokenReply, TokenRequest, TokenView};
use manes_engine::content::memory_keys::user_segment;
use manes_format::ids::{Digest, hex};
use manes_memory::{Entries, MemoryError, TOKENS};
use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::{Mutex, OnceCell, watch};

/// The beginning of each secret, so that people and scanners recognise a leaked one.
const SECRET_PREFIX: &str = "manes_";
const RATE_DEFAULT: u32 = 60_000;
const EXPIRES_S_DEFAULT: u64 = 90 * 86_400;
const EXPIRES_S_MAX: u64 = 100 * 366 * 86_400;

/// A token that was not revoked when it was looked up.
#[derive(Debug)]
pub struct Token {
    pub view: TokenView,
    is_revoked: watch::Sender<bool>,
}

impl Token {
    /// A token that is not revoked.
    #[must_use]
    pub fn new(view: TokenView) -> Arc<Self> {
        Arc::new(Self {
            view,
            is_revoked: watch::Sender::new(false),
        })
    }

    /// Resolves when the token is revoked.
    pub async fn revoked(&self) {
        // This value keeps the sender alive.
        let _is_open = self.is_revoked.subscribe().wait_for(|is| *is).await.is_ok();
    }
}

/// The value of a token's entry.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredToken {
    /// The hash of the secret.
    pub hash: Digest,
    #[serde(flatten)]
    pub view: TokenView,
}

/// The tokens by the hashes of their secrets. A request must not wait for the memory, which is locked during changes.
type TokenTable = RwLock<HashMap<Digest, Arc<Token>>>;

#[derive(Debug, Default)]
pub(super) struct Tokens {
    table: OnceCell<TokenTable>,
    changing: Mutex<()>,
    /// Locked while the list of valid tokens is written.
    listing: parking_lot::Mutex<()>,
}

/// The key of a token's entry. The token of a single user belongs to this user, and is erased with them.
fn key(token: &TokenView) -> String {
    match token.scopes.only_user() {
        None => format!("{TOKENS}{}", token.name),
        user => format!("{TOKENS}{}/{}", user_segment(user), token.name),
    }
}

fn named(table: &TokenTable, name: &str) -> Option<Arc<Token>> {
    let table = table.read();
    table
        .values()
        .find(|token| token.view.name == name)
        .cloned()
}

/// Removes tokens from the table, and ends their open requests.
fn remove(table: &TokenTable, is_wanted: impl Fn(&TokenView) -> bool) {
    let mut table = table.write();
    for (_, token) in table.extract_if(|_, token| is_wanted(&token.view)) {
        token.is_revoked.send_replace(true);
    }
}

fn stored(entries: &Entries) -> Result<Vec<StoredToken>, MemoryError> {
    let found = entries.scan(TOKENS, "", usize::MAX, usize::MAX)?;
    // A token with a scope of a later version counts as revoked. So does one under another key, which `revoke` would miss.
    Ok(found
        .iter()
        .filter_map(|entry| {
            serde_json::from_str(&entry.value)
                .ok()
                .filter(|token: &StoredToken| key(&token.view) == entry.key)
        })
        .collect())
}

/// The tokens in the order of their names, including those that have expired.
///
/// # Errors
/// The memory cannot be read.
pub fn token_views(entries: &Entries) -> Result<Vec<TokenView>, MemoryError> {
    let mut views: Vec<TokenView> = stored(entries)?
        .into_iter()
        .map(|token| token.view)
        .collect();
    views.sort_by(|first, second| first.name.cmp(&second.name));
    Ok(views)
}

impl Host {
    async fn token_table(&self) -> Result<&TokenTable, MemoryError> {
        let read = || async {
            let tokens = stored(&*self.memory().entries().await?)?.into_iter();
            let table: TokenTable = RwLock::new(
                tokens
                    .map(|token| (token.hash, Token::new(token.view)))
                    .collect(),
            );
            self.list_valid_tokens(&table);
            Ok(table)
        };
        self.tokens.table.get_or_try_init(read).await
    }

    /// The token with this secret. It may have expired.
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn token(&self, secret: &str) -> Result<Option<Arc<Token>>, HostError> {
        let table = self.token_table().await?.read();
        let token = table.get(&Digest::of(secret.as_bytes()));
        Ok(token.filter(|token| !*token.is_revoked.borrow()).cloned())
    }

    /// Creates a token. Returns when it is durable.
    ///
    /// # Errors
    /// The request is invalid, or a token has this name.
    pub async fn create_token(
        &self,
        request: TokenRequest,
        principal: &str,
    ) -> Result<TokenReply, HostError> {
        let TokenRequest {
            name,
            scopes,
            rate,
            expires_s,
        } = request;
        let (rate, expires_s) = (
            rate.unwrap_or(RATE_DEFAULT),
            expires_s.unwrap_or(EXPIRES_S_DEFAULT),
        );
        check_name(&name)
            .and_then(|()| self.check_scopes(&scopes))
            .map_err(HostError::Token)?;
        if rate == 0 || !(1..=EXPIRES_S_MAX).contains(&expires_s) {
            let why = "a token needs a rate of at least 1, and an expiry between one second and 100 years";
            return Err(HostError::Token(why.to_owned()));
        }
        let _one = self.tokens.changing.lock().await;
        let table = self.token_table().await?;
        if named(table, &name).is_some() {
            return Err(HostError::Token(format!(
                "a token is already named {name}; choose another name, or run `manes token revoke {name}` first"
            )));
        }
        let mut random = [0; 32];
        self.context.system.entropy.fill(&mut random);
        let token = format!("{SECRET_PREFIX}{}", hex(&random));
        let created_ns = self.now_ns();
        let expires_ns = created_ns.saturating_add(expires_s * 1_000_000_000);
        let view = TokenView {
            name,
            scopes,
            rate,
            created_ns,
            expires_ns,
        };
        let hash = Digest::of(token.as_bytes());
        self.store_token(
            StoredToken {
                hash,
                view: view.clone(),
            },
            principal,
        )
        .await?;
        Ok(TokenReply { token, view })
    }

    /// Stores a token whose name is free. Returns when it is durable.
    ///
    /// # Errors
    /// The memory or the ledger failed.
    pub async fn store_token(&self, token: StoredToken, principal: &str) -> Result<(), HostError> {
        let value = serde_json::json!(token).to_string();
        let table = self.token_table().await?;
        self.write_memory(key(&token.view), Some(value), None, principal)
            .await?;
        table.write().insert(token.hash, Token::new(token.view));
        self.list_valid_tokens(table);
        Ok(())
    }

    /// All tokens, by the hashes of their secrets.
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn tokens(&self) -> Result<HashMap<Digest, Arc<Token>>, HostError> {
        let table = self.token_table().await?;
        Ok(table.read().clone())
    }

    fn check_scopes(&self, scopes: &Scopes) -> Result<(), String> {
        if scopes.topics.is_empty() && scopes.approve.is_empty() && !scopes.reads_all() {
            return Err(
                "this token could do nothing; add --topics, --read, --approve or --operate"
                    .to_owned(),
            );
        }
        if !scopes.users.is_empty() && (scopes.topics.is_empty() || scopes.reads_all()) {
            let why = "--users limits only the events that a token submits, so it needs --topics, and cannot stand beside \
                       --read or --operate";
            return Err(why.to_owned());
        }
        if scopes.chat && (scopes.reads_all() || !scopes.approve.is_empty()) {
            return Err(
                "--chat is for customers, so it cannot stand beside --read, --approve or --operate"
                    .to_owned(),
            );
        }
        for user in &scopes.users {
            super::users::check_name(user).map_err(|error| error.to_string())?;
        }
        let manifest = self.manifest();
        let mut groups = scopes.approve.iter();
        match groups.find(|group| *group != "*" && !manifest.people.contains_key(*group)) {
            Some(group) => Err(format!(
                "the manifest has no section [people.{group}]; name a group, or '*' for all questions"
            )),
            None => Ok(()),
        }
    }

    /// Revokes a token, and ends its open requests. Returns when this is durable.
    ///
    /// # Errors
    /// No token has this name.
    pub async fn revoke_token(&self, name: &str, principal: &str) -> Result<(), HostError> {
        // The token ends first, in case the disk is full, or an earlier change waits for space.
        self.block_token(name).await?;
        let _one = self.tokens.changing.lock().await;
        let table = self.token_table().await?;
        let token = named(table, name).ok_or_else(|| HostError::NoToken(name.to_owned()))?;
        self.write_memory(key(&token.view), None, None, principal)
            .await?;
        remove(table, |token| token.name == name);
        Ok(())
    }

    /// Refuses a token and ends its open requests, without a record. That lasts until this host stops.
    ///
    /// # Errors
    /// The memory cannot be read.
    pub async fn block_token(&self, name: &str) -> Result<bool, HostError> {
        let table = self.token_table().await?;
        let Some(token) = named(table, name) else {
            return Ok(false);
        };
        token.is_revoked.send_replace(true);
        self.list_valid_tokens(table);
        Ok(true)
    }

    /// Ends the tokens of a single user after `forget` has removed their entries.
    pub(super) async fn end_tokens_after(
        &self,
        user: &str,
        forget: impl Future<Output = Result<(), HostError>>,
    ) -> Result<(), HostError> {
        let _one = self.tokens.changing.lock().await;
        let table = self.token_table().await?;
        forget.await?;
        remove(table, |token| token.scopes.only_user() == Some(user));
        self.list_valid_tokens(table);
        Ok(())
    }
}
