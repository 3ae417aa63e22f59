//! Which steps have ended when another one begins.

use crate::step::Workflow;
use std::collections::BTreeSet;

pub(crate) struct Order {
    /// For each step, the steps in whose place it runs: itself, unless it is an alternative.
    places: Vec<BTreeSet<usize>>,
    /// For each step, the steps that have certainly ended before it begins. Alternatives are left out.
    ended: Vec<BTreeSet<usize>>,
    /// The steps of each loop, with the place of its last one.
    loops: Vec<(usize, BTreeSet<usize>)>,
}

impl Order {
    pub(crate) fn of(workflow: &Workflow) -> Self {
        let all = || 0..workflow.steps.len();
        let mut order = Self {
            places: vec![BTreeSet::new(); workflow.steps.len()],
            ended: Vec::new(),
            loops: Vec::new(),
        };
        for place in all().filter(|place| !workflow.is_alternative(*place)) {
            for by in workflow.with_alternatives(place) {
                if let Some(places) = order.places.get_mut(by) {
                    places.insert(place);
                }
                let repeats = workflow
                    .steps
                    .get(by)
                    .is_some_and(|step| step.until.is_some());
                order
                    .loops
                    .extend(repeats.then(|| (place, workflow.loop_of(by, place))));
            }
        }
        for place in all() {
            let before = workflow.before(place).into_iter();
            let ended = before.flat_map(|other| order.ended_with(other)).collect();
            order.ended.push(ended);
        }
        order
    }

    /// What has ended once a step has. An alternative ends with the first of the steps that it can replace.
    fn ended_with(&self, step: usize) -> BTreeSet<usize> {
        let each = self.places(step).map(|place| {
            let ended = self.ended.get(place).into_iter().flatten().copied();
            ended.chain([place]).collect::<BTreeSet<usize>>()
        });
        each.reduce(|one, other| &one & &other).unwrap_or_default()
    }

    pub(crate) fn places(&self, step: usize) -> impl Iterator<Item = usize> + Clone {
        self.places.get(step).into_iter().flatten().copied()
    }

    pub(crate) fn precedes(&self, first: usize, last: usize) -> bool {
        self.ended
            .get(last)
            .is_some_and(|ended| ended.contains(&first))
    }

    fn pairs(&self, source: usize, reader: usize) -> impl Iterator<Item = (usize, usize)> {
        let sources = self.places(source);
        sources.flat_map(move |source| self.places(reader).map(move |reader| (source, reader)))
    }

    /// True if `source` may still be running when `reader` begins.
    pub(crate) fn is_beside(&self, source: usize, reader: usize) -> bool {
        self.pairs(source, reader).any(|(one, other)| {
            one != other && !self.precedes(one, other) && !self.precedes(other, one)
        })
    }

    /// The last step of a loop that can give `source` a new answer after `reader`, which is not repeated, has read the old one.
    pub(crate) fn loop_beside(&self, source: usize, reader: usize) -> Option<usize> {
        self.pairs(source, reader).find_map(|(one, other)| {
            let mut loops = self.loops.iter();
            let is_beside = |(last, steps): &&(usize, BTreeSet<usize>)| {
                steps.contains(&one)
                    && !steps.contains(&other)
                    && !self.precedes(*last, other)
                    && self.precedes(one, other)
            };
            loops.find(is_beside).map(|(last, _)| *last)
        })
    }

    /// True if `source` can have an answer when `reader` begins.
    pub(crate) fn can_read(&self, source: usize, reader: usize) -> bool {
        self.pairs(source, reader).any(|(one, other)| {
            self.precedes(one, other)
                || (one == other && source < reader)
                || (self.loops.iter())
                    .any(|(_, steps)| steps.contains(&one) && steps.contains(&other))
        })
    }
}
