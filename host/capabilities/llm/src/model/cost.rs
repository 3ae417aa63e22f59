//! The price of requests, and the number of tokens that a budget leaves to an answer.

use super::{Model, ModelSet};
use crate::prompt::TokenLimit;
use crate::types::{FileContent, Request, Usage};
use manes_engine::shared::spending::{Allowance, CallCost, CostRange};
use manes_manifest::ModelPrice;
use std::time::Duration;

/// Bytes that count as one token before a request is sent. Few texts have shorter tokens.
pub(super) const TOKEN_BYTES_MIN: u64 = 2;
/// Anthropic and OpenAI charge this multiple of the price for input when they write it into their cache.
const CACHE_WRITE_FACTOR: f64 = 1.25;
/// The same for Anthropic's cache of one hour.
const LONG_CACHE_WRITE_FACTOR: f64 = 2.0;
/// The speed of a fast model. It bounds the cost of an answer that has broken off.
const TOKENS_PER_SECOND: u64 = 250;

impl ModelSet {
    /// What one answer can cost. Each model of the chain may be asked. The files of earlier messages are not needed, or else one
    /// that a budget has refused would end its thread.
    pub(crate) fn cost(&self, mut request: Request) -> CostRange {
        let chain = self.chain(&request.model).into_iter();
        let most = chain
            .map(|model| model.most(&request, model.limit(&request).tokens))
            .fold(CallCost::NOTHING, sum);
        request.files.retain(|_, file| file.age == 0);
        CostRange {
            needed: self.needed(&request),
            most,
            ..CostRange::NOTHING
        }
    }

    /// Any model of the chain has to be able to answer.
    fn needed(&self, request: &Request) -> CallCost {
        let chain = self.chain(&request.model).into_iter();
        chain
            .map(|model| model.most(request, model.limit(request).least))
            .fold(CallCost::NOTHING, higher)
    }

    /// Leaves out the files of earlier messages for which `allowance` has no room, the largest first.
    pub(crate) fn afford(&self, request: &mut Request, allowance: Allowance) {
        while !is_within(self.needed(request), allowance) {
            let earlier = request
                .files
                .values_mut()
                .filter(|file| file.age > 0 && file.content.bytes() > 0);
            let Some(file) = earlier.max_by_key(|file| (file.content.bytes(), file.age)) else {
                return;
            };
            file.content = FileContent::Missing("a budget has no room for it");
        }
    }
}

impl Model {
    /// The limit of an answer if no budget lowers it.
    pub(super) fn limit(&self, request: &Request) -> TokenLimit {
        let (least, tokens) = self.section.max_tokens();
        let asked = request.max_tokens.unwrap_or(u32::MAX);
        let thinking = request
            .relayed
            .as_ref()
            .map_or(0, |relayed| relayed.thinking_tokens);
        TokenLimit {
            tokens: tokens.min(asked),
            least: least.saturating_add(thinking).min(tokens).min(asked),
        }
    }

    /// The limit of an answer whose request may cost `left`. It does not fall below the least one, which the call path
    /// has reserved.
    pub(super) fn limit_within(&self, request: &Request, left: Allowance) -> TokenLimit {
        let TokenLimit { tokens, least } = self.limit(request);
        if is_within(self.most(request, tokens), left) {
            return TokenLimit { tokens, least };
        }
        let (mut low, mut high) = (least, tokens);
        while low < high {
            let middle = high - (high - low) / 2;
            match is_within(self.most(request, middle), left) {
                true => low = middle,
                false => high = middle - 1,
            }
        }
        TokenLimit { tokens: low, least }
    }

    pub(super) fn cost(&self, usage: &Usage) -> CallCost {
        CallCost {
            tokens: usage.input.saturating_add(usage.output),
            money: self
                .price
                .map(|price| money(&price.for_input(usage.input), usage)),
        }
    }

    /// The most that one request can cost, if its answer has at most `tokens`.
    pub(super) fn most(&self, request: &Request, tokens: u32) -> CallCost {
        self.cost(&Usage {
            input: request.bytes() / TOKEN_BYTES_MIN,
            output: tokens.into(),
            ..Usage::default()
        })
    }

    /// The most that a request can have cost whose answer broke off after `time`.
    pub(super) fn most_after(
        &self,
        request: &Request,
        limit: TokenLimit,
        time: Duration,
    ) -> CallCost {
        let written = u32::try_from(time.as_secs().saturating_mul(TOKENS_PER_SECOND));
        self.most(
            request,
            written.unwrap_or(u32::MAX).clamp(limit.least, limit.tokens),
        )
    }
}

pub(super) fn sum(a: CallCost, b: CallCost) -> CallCost {
    CallCost {
        tokens: a.tokens.saturating_add(b.tokens),
        money: a.money.zip(b.money).map(|(a, b)| a.saturating_add(b)),
    }
}

fn higher(a: CallCost, b: CallCost) -> CallCost {
    CallCost {
        tokens: a.tokens.max(b.tokens),
        money: a.money.zip(b.money).map(|(a, b)| a.max(b)),
    }
}

pub(super) fn is_within(cost: CallCost, allowance: Allowance) -> bool {
    allowance.tokens.is_none_or(|tokens| cost.tokens <= tokens)
        && allowance
            .money
            .is_none_or(|money| cost.money.unwrap_or_default() <= money)
}

/// The part of an allowance that `cost` does not need.
pub(super) fn left(allowance: Allowance, cost: CallCost) -> Allowance {
    Allowance {
        tokens: allowance.tokens.map(|all| all.saturating_sub(cost.tokens)),
        money: allowance
            .money
            .map(|all| all.saturating_sub(cost.money.unwrap_or_default())),
    }
}

/// The price of a request in millionths of a US dollar. Prices are for a million tokens, so a token costs
/// exactly its price in this unit.
fn money(price: &ModelPrice, usage: &Usage) -> u64 {
    #[expect(
        clippy::cast_precision_loss,
        reason = "a request has fewer than 2⁵² tokens"
    )]
    let times = |tokens: u64, price: f64| tokens as f64 * price;
    let plain = usage
        .input
        .saturating_sub(usage.cached)
        .saturating_sub(usage.cache_write);
    let total = times(plain, price.input)
        + times(usage.cached, price.cached.unwrap_or(price.input))
        + times(
            usage.cache_write,
            price
                .cache_write
                .unwrap_or(price.input * CACHE_WRITE_FACTOR),
        )
        + times(
            usage.long_cache_write,
            price.input * (LONG_CACHE_WRITE_FACTOR - CACHE_WRITE_FACTOR),
        )
        + times(usage.output, price.output);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a negative price counts as none"
    )]
    let total = total.ceil().max(0.0) as u64;
    total
}
