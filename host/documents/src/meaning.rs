//! Embeds queries and new passages. Only a search does so, because then each token has a record and counts for budgets.

use crate::index::SharedIndex;
use crate::vectors::Vector;
use anyhow::{Result, bail, ensure};
use manes_engine::provider::GuestContext;
use manes_engine::spending::{Allowance, CostRange};
use manes_format::value::Value;
use manes_llm::Embedder;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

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

#[derive(Debug)]
pub(crate) struct Meaning {
    pub(crate) model: Arc<Embedder>,
    index: SharedIndex,
    /// Held while passages are embedded, so that two searches do not pay for the same ones.
    turn: Mutex<()>,
    is_behind: AtomicBool,
}

/// Who pays for the requests of one search.
pub(crate) struct Account<'a> {
    pub(crate) guest: &'a GuestContext,
    pub(crate) allowance: Allowance,
    pub(crate) tokens: u64,
}

impl Meaning {
    pub(crate) fn new(model: Arc<Embedder>, index: SharedIndex) -> Self {
        Self {
            model,
            index,
            turn: Mutex::default(),
            is_behind: true.into(),
        }
    }

    /// What a call of the tool can cost.
    pub(crate) fn cost(&self, args: &[Value]) -> CostRange {
        let query = args
            .last()
            .and_then(Value::as_str)
            .unwrap_or_default()
            .len() as u64
            / TOKEN_BYTES;
        let passages = if self.is_behind.load(Ordering::Relaxed) {
            TOKENS_BEHIND
        } else {
            TOKENS_USUAL
        };
        CostRange {
            needed: self.model.cost(query),
            most: self.model.cost(query + passages),
        }
    }

    /// Embeds a query, and the passages that have no vector yet. What the model does not deliver becomes a warning.
    pub(crate) async fn prepare(
        &self,
        query: &str,
        account: &mut Account<'_>,
        warnings: &mut Vec<String>,
    ) -> Result<Option<Vector>> {
        let mut warn = |warning: String| {
            tracing::warn!(target: "manes::manifest", "{}", warning.escape_debug());
            warnings.push(warning);
        };
        let query = match self
            .model
            .embed(&[query.to_owned()], account.guest, &mut account.tokens)
            .await
        {
            Ok(vectors) => vectors.concat(),
            Err(error) => {
                warn(format!(
                    "Searched only by words, because the embedding model failed: {}",
                    error.reason
                ));
                return Ok(None);
            }
        };
        let deadline = Instant::now() + TIME_MAX;
        let _turn = self.turn.lock().await;
        let model = format!("{} {}", self.model.identity, query.len());
        self.index
            .with(|index| index.vectors.load(&index.database, model))
            .await?;
        let filled = self.fill(query.len(), deadline, account).await;
        self.is_behind.store(filled.is_err(), Ordering::Relaxed);
        let missing = self.index.with(|index| Ok(index.vectors.missing())).await?;
        if missing > 0 {
            let why = filled
                .err()
                .map_or("the embedding model refuses them".to_owned(), |why| {
                    why.to_string()
                });
            warn(format!(
                "Searched {missing} of the passages only by words: {why}."
            ));
        }
        Ok(Some(Vector::new(&query)))
    }

    async fn fill(
        &self,
        dimensions: usize,
        deadline: Instant,
        account: &mut Account<'_>,
    ) -> Result<()> {
        let mut batch = BATCH_MAX;
        loop {
            let (ids, texts) = self
                .index
                .with(move |index| index.vectors.next(&index.database, batch))
                .await?;
            if ids.is_empty() {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "the next search continues to embed them"
            );
            if !self.can_afford(&texts, account) {
                ensure!(ids.len() > 1, "the budget leaves no room to embed them");
                batch = ids.len() / 2;
                continue;
            }
            match self
                .model
                .embed(&texts, account.guest, &mut account.tokens)
                .await
            {
                Ok(vectors) => {
                    ensure!(
                        vectors.iter().all(|vector| vector.len() == dimensions),
                        "the embeddings differ in length"
                    );
                    self.index
                        .with(move |index| index.vectors.add(&index.database, &ids, &vectors))
                        .await?;
                }
                // The server may take fewer texts at once, or object to one of them.
                Err(error) if error.is_refusal && ids.len() > 1 => batch = ids.len() / 2,
                Err(error) if error.is_refusal => {
                    tracing::warn!(
                        "the embedding model refuses a passage: {}",
                        error.reason.escape_debug()
                    );
                    self.index
                        .with(move |index| {
                            index.vectors.refuse(&ids);
                            Ok(())
                        })
                        .await?;
                    batch = BATCH_MAX;
                }
                Err(error) => bail!("the embedding model failed: {}", error.reason),
            }
        }
    }

    /// Half of the allowance stays for the agent, which still has to read the passages and answer.
    fn can_afford(&self, texts: &[String], account: &Account<'_>) -> bool {
        let bytes: u64 = texts.iter().map(|text| text.len() as u64).sum();
        let cost = self
            .model
            .cost(account.tokens.saturating_add(bytes / TOKEN_BYTES));
        let fits =
            |amount, allowed: Option<u64>| allowed.is_none_or(|allowed| amount <= allowed / 2);
        fits(cost.tokens, account.allowance.tokens)
            && fits(cost.money.unwrap_or_default(), account.allowance.money)
    }
}
