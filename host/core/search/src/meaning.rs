//! Embeds queries and new passages. Only a search does so, because then each token has a record and counts for budgets.

use crate::vector::Vector;
use manes_engine::provider::GuestContext;
use manes_engine::provider::embedding::{EmbedError, Embedder};
use manes_engine::shared::spending::{Allowance, CallCost, CostRange};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, timeout_at};

/// The most passages in one request.
const BATCH_MAX: usize = 32;
/// After this time, a search leaves the other passages to later ones.
const TIME_MAX: Duration = Duration::from_secs(30);
/// Bytes that count as one token before a request is sent.
const TOKEN_BYTES: u64 = 2;
/// The tokens that a search asks of the budgets, in case a file has changed.
const TOKENS_USUAL: u64 = 16_000;
/// The same, while passages may be waiting.
const TOKENS_BEHIND: u64 = 2_000_000;
/// The time for the embedding of a query, with its queue and its retries.
const QUERY_PATIENCE: Duration = Duration::from_secs(10);
/// The same for one batch of passages.
const BATCH_PATIENCE: Duration = Duration::from_secs(60);
const LATER: &str = "the next search continues to embed them";

/// The passages that one search covers, and that have no vector yet.
pub trait Backlog {
    /// Names a passage with its present text.
    type Id;
    type Error;

    /// Searches with the same scope take turns, so that they do not pay for the same passages.
    fn scope(&self) -> &str;

    /// Chooses the model that the other functions refer to.
    fn select(&mut self, model: String) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// The first passages that were not stored yet, with their texts.
    fn next(
        &mut self,
        most: usize,
    ) -> impl Future<Output = Result<Vec<(Self::Id, String)>, Self::Error>> + Send;

    /// Stores the vectors of passages that still exist. `None` means that the model refuses one.
    fn store(
        &mut self,
        vectors: Vec<(Self::Id, Option<Vector>)>,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// The number of passages that lack a vector.
    fn missing(&mut self) -> impl Future<Output = Result<usize, Self::Error>> + Send;
}

/// What one search may use of its model, and what came of it.
#[derive(Debug)]
pub struct Account<'a> {
    /// Says what was searched only by words, and why.
    pub warning: Option<String>,
    /// Why the model could not be used for the query, or for passages that it would take.
    pub obstacle: Option<String>,
    pub cost: CallCost,
    guest: &'a GuestContext,
    allowance: Allowance,
}

impl<'a> Account<'a> {
    pub const fn new(guest: &'a GuestContext, allowance: Allowance) -> Self {
        Self {
            warning: None,
            obstacle: None,
            cost: CallCost::NOTHING,
            guest,
            allowance,
        }
    }

    fn allows(&self, cost: CallCost) -> bool {
        let Allowance { tokens, money } = self.allowance;
        tokens.is_none_or(|most| cost.tokens <= most)
            && money.is_none_or(|most| cost.money <= Some(most))
    }

    /// Logs the warning of a search that goes on without some vectors.
    pub fn log(&self) {
        if let Some(warning) = &self.warning {
            tracing::warn!(target: "manes::manifest", "{}", warning.escape_debug());
        }
    }
}

/// The search by meaning in one index.
#[derive(Debug)]
pub struct Meaning {
    model: Arc<dyn Embedder>,
    turns: Mutex<HashMap<String, Weak<Mutex<()>>>>,
    is_behind: AtomicBool,
}

fn estimate(text: &str) -> u64 {
    (text.len() as u64).div_ceil(TOKEN_BYTES)
}

impl Meaning {
    pub fn new(model: Arc<dyn Embedder>) -> Self {
        Self {
            model,
            turns: Mutex::default(),
            is_behind: true.into(),
        }
    }

    pub fn model(&self) -> &dyn Embedder {
        &*self.model
    }

    /// What a search can cost.
    pub fn cost(&self, query: &str) -> CostRange {
        let passages = match self.is_behind.load(Ordering::Relaxed) {
            true => TOKENS_BEHIND,
            false => TOKENS_USUAL,
        };
        CostRange {
            needed: self.model.cost(estimate(query)),
            most: self.model.cost(estimate(query) + passages),
            is_optional: true,
        }
    }

    /// Embeds the backlog, and returns the vector of the query. What the model does not deliver becomes a warning.
    ///
    /// # Errors
    /// The index has failed.
    pub async fn prepare<B: Backlog>(
        &self,
        query: &str,
        backlog: &mut B,
        account: &mut Account<'_>,
    ) -> Result<Option<Vector>, B::Error> {
        let query = match self.query(query, account).await {
            Ok(query) => query,
            Err(why) => {
                account.warning = Some(format!("Searched only by words, because {why}."));
                account.obstacle = Some(why);
                return Ok(None);
            }
        };
        backlog
            .select(format!("{} {}", self.model.identity(), query.len()))
            .await?;
        let obstacle = self.fill(query.len(), backlog, account).await?;
        self.is_behind.store(obstacle.is_some(), Ordering::Relaxed);
        let missing = backlog.missing().await?;
        if missing > 0 {
            let why = obstacle
                .as_deref()
                .unwrap_or("the embedding model refuses them");
            account.warning = Some(format!(
                "Searched {missing} of the passages only by words: {why}."
            ));
            account.obstacle =
                obstacle.map(|why| format!("{missing} of the passages are not embedded: {why}"));
        }
        Ok(Some(Vector::new(&query)))
    }

    async fn query(&self, text: &str, account: &mut Account<'_>) -> Result<Vec<f32>, String> {
        let cost = self
            .model
            .cost(account.cost.tokens.saturating_add(estimate(text)));
        if !account.allows(cost) {
            let advice = match cost.money {
                Some(_) => "",
                None => "; one in dollars needs its `price`",
            };
            return Err(format!(
                "a budget leaves no room for [model.{}]{advice}",
                self.model.name()
            ));
        }
        match self
            .embed(&[text.to_owned()], QUERY_PATIENCE, account)
            .await
        {
            Ok(vectors) => Ok(vectors.concat()),
            Err(error) => Err(failure(&error)),
        }
    }

    async fn embed(
        &self,
        texts: &[String],
        patience: Duration,
        account: &mut Account<'_>,
    ) -> Result<Vec<Vec<f32>>, EmbedError> {
        let mut tokens = account.cost.tokens;
        let vectors = self
            .model
            .embed(texts, account.guest, patience, &mut tokens)
            .await;
        account.cost = self.model.cost(tokens);
        vectors
    }

    async fn turn(&self, scope: &str) -> OwnedMutexGuard<()> {
        let mut turns = self.turns.lock().await;
        turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = turns.get(scope).and_then(Weak::upgrade).unwrap_or_default();
        turns.insert(scope.to_owned(), Arc::downgrade(&turn));
        drop(turns);
        turn.lock_owned().await
    }

    /// Returns the reason if it ends before the backlog does.
    async fn fill<B: Backlog>(
        &self,
        dimensions: usize,
        backlog: &mut B,
        account: &mut Account<'_>,
    ) -> Result<Option<String>, B::Error> {
        let deadline = Instant::now() + TIME_MAX;
        let Ok(_turn) = timeout_at(deadline, self.turn(backlog.scope())).await else {
            return Ok(Some(LATER.to_owned()));
        };
        let mut batch = BATCH_MAX;
        let obstacle = loop {
            let (ids, texts): (Vec<_>, Vec<_>) = backlog.next(batch).await?.into_iter().unzip();
            if ids.is_empty() {
                return Ok(None);
            }
            if Instant::now() >= deadline {
                break LATER;
            }
            if !self.can_afford(&texts, account) {
                batch = ids.len() / 2;
                match batch {
                    // The search may have asked for less than the budgets have.
                    0 if account.allows(self.model.cost(TOKENS_USUAL)) => break LATER,
                    0 => break "the budget leaves no room to embed them",
                    _ => continue,
                }
            }
            let vectors = match self.embed(&texts, BATCH_PATIENCE, account).await {
                Ok(vectors) if vectors.iter().any(|vector| vector.len() != dimensions) => {
                    break "the embeddings differ in length";
                }
                Ok(vectors) => {
                    Vec::from_iter(vectors.iter().map(|values| Some(Vector::new(values))))
                }
                // The server may take fewer texts at once, or object to one of them.
                Err(error) if error.is_refusal && ids.len() > 1 => {
                    batch = ids.len() / 2;
                    continue;
                }
                Err(error) if error.is_refusal => {
                    tracing::warn!(
                        "the embedding model refuses a passage: {}",
                        error.reason.escape_debug()
                    );
                    batch = BATCH_MAX;
                    vec![None]
                }
                Err(error) => return Ok(Some(failure(&error))),
            };
            backlog
                .store(ids.into_iter().zip(vectors).collect())
                .await?;
        };
        Ok(Some(obstacle.to_owned()))
    }

    /// Half of the allowance stays for the agent, which still has to read the passages and answer.
    fn can_afford(&self, texts: &[String], account: &Account<'_>) -> bool {
        let tokens = texts.iter().map(|text| estimate(text)).sum();
        let tokens = account.cost.tokens.saturating_add(tokens);
        account.allows(self.model.cost(tokens.saturating_mul(2)))
    }
}

fn failure(error: &EmbedError) -> String {
    format!("the embedding model failed: {}", error.reason)
}
