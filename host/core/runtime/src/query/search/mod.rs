//! The search for flows. The index only proposes flows, and their records decide.
//!
//! | module | job |
//! |---|---|
//! | `texts`, `requests` | what counts as the text of a flow |
//! | `spelling` | the form in which texts are compared, and its terms in the index |
//! | `index` | the files that list the flows for each term |

mod index;
mod requests;
mod spelling;
#[cfg(test)]
mod tests;
mod texts;

use super::gather::{FlowRecord, gather};
use super::select::{FlowSelection, select_where};
use manes_api::{FlowSummary, FlowsQuery};
use manes_format::ids::FlowId;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordRanges};
use manes_policy::topic::{Pattern, Topic};

/// The lowest score that is good.
pub const GOOD_SCORE: f64 = 0.5;

/// The conditions of a query that depend on the content of a flow.
#[derive(Debug)]
pub struct FlowSearch {
    query: FlowsQuery,
    topic: Option<Pattern>,
    text: Option<String>,
}

impl FlowSearch {
    /// Checks a query.
    ///
    /// # Errors
    /// A field is invalid. The message begins with its name.
    pub fn new(query: &FlowsQuery) -> Result<Self, String> {
        for (name, value, known) in [
            ("status", &query.status, &["done", "failed", "open"][..]),
            ("score", &query.score, &["good", "bad", "any", "none"]),
        ] {
            if let Some(value) = value.as_deref().filter(|value| !known.contains(value)) {
                return Err(format!("{name}: use {}, not {value:?}", known.join(", ")));
            }
        }
        let topic = query.topic.as_deref().map(str::parse).transpose();
        Ok(Self {
            topic: topic.map_err(|error| format!("topic: {error}"))?,
            text: query
                .text
                .as_deref()
                .map(spelling::plain)
                .filter(|text| !text.is_empty()),
            query: query.clone(),
        })
    }

    /// True if [`FlowSearch::everywhere`] looks at all flows, whatever limit the selection has.
    #[must_use]
    pub const fn is_exhaustive(&self) -> bool {
        self.text.is_some() || self.query.score.is_some() || self.query.version.is_some()
    }

    /// Searches for a client that may read everything.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn everywhere(
        &self,
        records: &impl Records,
        mut selection: FlowSelection,
    ) -> Result<Vec<FlowSummary>, LedgerError> {
        selection.searched_max.take_if(|_| self.is_exhaustive());
        let wants_rated = self
            .query
            .score
            .as_ref()
            .is_some_and(|score| score != "none");
        let terms = self.text.as_deref().map(spelling::expression);
        let terms: Vec<_> = terms
            .into_iter()
            .chain(wants_rated.then(|| index::RATED.to_owned()))
            .collect();
        if let Some(excerpts) = records.excerpts().filter(|_| !terms.is_empty()) {
            match index::roots(records, &excerpts, index::SPAN, &terms) {
                Ok(roots) => selection.roots = Some(roots),
                Err(error) => tracing::warn!(
                    "this search reads every flow, because it cannot use its index in {}: {error}",
                    excerpts.0.display()
                ),
            }
        }
        select_where(records, &selection, |flow| {
            Ok(self.fits(flow) && self.is_in(records, flow.flow)?)
        })
    }

    /// Searches only the messages and answers of the flows that a client `sees`. It does not use the index, whose speed would
    /// tell something about other texts.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn in_sight(
        &self,
        records: &impl Records,
        selection: &FlowSelection,
        sees: impl Fn(&FlowSummary) -> bool,
        choose_answers: impl Fn(&mut FlowRecord),
    ) -> Result<Vec<FlowSummary>, LedgerError> {
        select_where(records, selection, |flow| {
            let fits = sees(flow) && self.fits(flow);
            let Some(wanted) = self.text.as_ref().filter(|_| fits) else {
                return Ok(fits);
            };
            let mut record = gather(records, flow.flow)?;
            choose_answers(&mut record);
            let answers = record
                .events
                .iter()
                .filter(|event| record.answers.contains(&event.leaf));
            let message = record.events.first().into_iter().flat_map(texts::of_root);
            Ok(message
                .chain(answers.filter_map(texts::of_event))
                .any(|text| spelling::contains(&text, wanted)))
        })
    }

    fn is_in(&self, records: &impl Records, flow: FlowId) -> Result<bool, LedgerError> {
        let Some(wanted) = &self.text else {
            return Ok(true);
        };
        let mut is_found = false;
        texts::of_flow(records, flow, &RecordRanges::default(), |_, text| {
            is_found = is_found || spelling::contains(text, wanted);
        })?;
        Ok(is_found)
    }

    fn fits(&self, flow: &FlowSummary) -> bool {
        let query = &self.query;
        let on_topic = |pattern: &Pattern| {
            flow.topic
                .parse::<Topic>()
                .is_ok_and(|topic| pattern.matches(&topic))
        };
        let has_score = |wanted| match flow.score {
            None => wanted == "none",
            Some(score) if score < GOOD_SCORE => matches!(wanted, "bad" | "any"),
            Some(_) => matches!(wanted, "good" | "any"),
        };
        self.topic.as_ref().is_none_or(on_topic)
            && query.score.as_deref().is_none_or(has_score)
            && (query.version.is_none() || query.version == flow.version)
            && query
                .denied
                .is_none_or(|denied| denied == (flow.denied > 0))
            && query.waiting.is_none_or(|waiting| waiting == flow.waiting)
    }
}
