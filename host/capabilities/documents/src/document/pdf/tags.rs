//! Finds the texts that a tagged PDF declares as the headers of columns.

use super::text;
use pdfrum_object::{Array, Dict};
use pdfrum_parser::Document;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

/// These limits end the search in a file whose references form a circle.
const NODES_MAX: usize = 10_000;
const DEPTH_MAX: usize = 5;

/// For each page, the element to which each part of its content belongs.
pub(super) struct Tags(BTreeMap<i64, Array>);

impl Tags {
    pub(super) fn new(pdf: &Document) -> Self {
        let root = pdf
            .catalog()
            .unwrap_or_default()
            .dict(&"StructTreeRoot".into(), pdf);
        let mut open = Vec::from_iter(root.and_then(|root| root.dict(&"ParentTree".into(), pdf)));
        let mut pages = BTreeMap::new();
        for _ in 0..NODES_MAX {
            let Some(node) = open.pop() else { break };
            let [kids, pairs] =
                ["Kids", "Nums"].map(|key| node.array(&key.into(), pdf).unwrap_or_default());
            open.extend((0..kids.len()).filter_map(|index| kids.dict_at(index, pdf)));
            open.truncate(NODES_MAX);
            pages.extend(
                (0..pairs.len())
                    .step_by(2)
                    .filter_map(|index| pairs.int_at(index).zip(pairs.array_at(index + 1, pdf))),
            );
        }
        Self(pages)
    }

    /// The ids of a page's content in rows that consist of headers. A `TH` beside data names only its row.
    pub(super) fn headers(&self, pdf: &Document, page: &Dict) -> BTreeSet<i64> {
        let Some(elements) = page
            .int(&"StructParents".into(), pdf)
            .and_then(|key| self.0.get(&key))
        else {
            return BTreeSet::new();
        };
        let is = |element: &Dict, kind| text(pdf, element, "S").is_some_and(|own| own == kind);
        let parent = |element: &Dict| element.dict(&"P".into(), pdf);
        let is_header = |id| {
            let mut around = successors(elements.dict_at(id, pdf), parent).take(DEPTH_MAX);
            let cells = around
                .find(|element| is(element, "TR"))?
                .array(&"K".into(), pdf)?;
            Some(is(&cells.dict_at(cells.len().max(2) - 1, pdf)?, "TH"))
        };
        (0..elements.len())
            .filter(|id| is_header(*id) == Some(true))
            .map(|id| id as i64)
            .collect()
    }
}
