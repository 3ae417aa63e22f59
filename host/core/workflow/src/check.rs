//! Refuses steps whose keys do not fit together. [`crate::review`] finds the mistakes with which a deployed version still has to open.

use crate::recipient::Recipient;
use crate::step::{Names, Step, TIMES_MAX, Workflow};
use crate::take::Take;
use crate::target::{PROOF, Target};
use manes_policy::grants::EVENT;
use std::collections::BTreeSet;

impl Step {
    /// Checks that the keys of the step fit together.
    fn check_keys(&self) -> Result<(), String> {
        let is_vote = matches!(self.take, Some(Take::Agree(..) | Take::Most(_)));
        if !self.weights.is_empty() && !is_vote {
            return Err(
                "`weights` needs a vote: take = \"N of CONDITION\" or \"most PATH\"".to_owned(),
            );
        }
        if self.partial && !self.has_several() {
            return Err("`partial` needs `each`, a list of targets, or to = \"all\"".to_owned());
        }
        if self.undo_with.is_some() && self.undo.is_none() {
            return Err("`undo_with` needs `undo`".to_owned());
        }
        let is_target = |name: &&String| self.targets.iter().any(|target| target == *name);
        let stranger = self.weights.keys().find(|name| !is_target(name));
        if let (Some(name), None) = (stranger, &self.to) {
            return Err(format!("`weights` names {name:?}, which is not in `do`"));
        }
        let Some(Take::First(wanted) | Take::Agree(wanted, _)) = self.take else {
            return Ok(());
        };
        let weight = |target: &String| self.weight(target, None);
        let votes: usize = self.targets.iter().map(weight).sum();
        let is_known = self.each.is_none() && self.to != Some(Recipient::All) && stranger.is_none();
        match (is_known && wanted > votes, self.weights.is_empty()) {
            (true, true) => Err(format!(
                "`take` needs {wanted} answers, and `do` has {votes} targets"
            )),
            (true, false) => Err(format!(
                "`take` needs {wanted} votes, and the targets have {votes}"
            )),
            (false, _) => Ok(()),
        }
    }
}

impl Workflow {
    /// Checks the names in the steps.
    ///
    /// # Errors
    /// The first mistake, and how to correct it.
    pub fn check(&self) -> Result<(), String> {
        self.check_steps().map_err(|(_, why)| why)
    }

    /// Like [`Workflow::check`].
    ///
    /// # Errors
    /// The first mistake, with the index of its step if it belongs to one.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub fn check_steps(&self) -> Result<(), (Option<usize>, String)> {
        if self.steps.is_empty() {
            return Err((
                None,
                "a workflow needs steps, as in steps = [{ do = \"writer\" }]".to_owned(),
            ));
        }
        let mut names = BTreeSet::from([EVENT]);
        for (place, step) in self.steps.iter().enumerate() {
            let name = step.name();
            let wrong = |why: String| Err((Some(place), format!("step {name}: {why}")));
            if step.targets.iter().next().is_none() {
                return Err((Some(place), format!("step {}: `do` is empty", place + 1)));
            }
            if matches!(&step.targets, Names::Many(many) if many.len() > 1) && step.name.is_none() {
                return wrong("a step with several targets needs a `name`".to_owned());
            }
            if !names.insert(name) {
                return wrong("another step has the same name; add `name`".to_owned());
            }
            let earlier = |other: &str| names.contains(other) && other != name;
            let recipient = match &step.to {
                Some(Recipient::At(path)) => Some(path),
                _ => None,
            };
            if let Some(path) = recipient.filter(|path| {
                let first = path.split('.').next().unwrap_or_default();
                first != EVENT && self.place(first).is_none()
            }) {
                return wrong(format!(
                    "`to` is \"all\", \"best\", a path such as \"bid.by\", or {{ {path} = 1 }} for the agent {path}"
                ));
            }
            for other in step.after.iter().flat_map(Names::iter).chain(&step.back) {
                if !earlier(other) && step.back.as_deref() != Some(name) {
                    return wrong(format!("{other:?} is not an earlier step"));
                }
            }
            if let Some(other) = &step.otherwise {
                let is_later = self.place(other).is_some_and(|other| other > place);
                if !is_later {
                    return wrong(format!(
                        "`else` needs a later step, and {other:?} is not one"
                    ));
                }
            }
            let repeats = step.back.is_some() || step.times.is_some() || step.rounds.is_some();
            if repeats && step.until.is_none() {
                return wrong("`back`, `times` and `rounds` need `until`".to_owned());
            }
            if step
                .times
                .is_some_and(|times| times == 0 || times > TIMES_MAX)
            {
                return wrong(format!("`times` must be from 1 to {TIMES_MAX}"));
            }
            for paths in step.with.iter().chain(&step.undo_with) {
                let mut last_words = BTreeSet::new();
                let mut words = paths.iter().map(|path| path.rsplit('.').next());
                if let Some(twice) = words.find(|word| !last_words.insert(*word)) {
                    let word = twice.unwrap_or_default();
                    return wrong(format!(
                        "two paths in `with` end in {word:?}; name the whole answers instead"
                    ));
                }
            }
            step.check_keys().or_else(wrong)?;
            if step.input.is_some() && step.with.is_some() {
                return wrong("`input` replaces `with`; remove one of them".to_owned());
            }
            let is_proof = |target: &String| matches!(Target::of(target), Target::Proof(_));
            if step.undo.as_ref().is_some_and(is_proof) {
                return wrong(format!("`undo` cannot be a `{PROOF}`"));
            }
            let mut planned = step.plan.iter().flat_map(Names::iter);
            if planned.any(is_proof) {
                return wrong(format!("a plan cannot use `{PROOF}`"));
            }
            let mut proofs = step
                .targets
                .iter()
                .filter_map(|target| match Target::of(target) {
                    Target::Proof(other) => Some(other),
                    _ => None,
                });
            let is_proven = |other: &str| {
                let other = self.place(other).filter(|other| *other < place);
                let other = other.and_then(|other| self.steps.get(other));
                other
                    .filter(|other| other.plan.is_none())
                    .is_some_and(|other| {
                        let mut targets = other.targets.iter().map(|target| Target::of(target));
                        targets.all(|target| matches!(target, Target::Topic(_)))
                    })
            };
            if let Some(other) = proofs.find(|other| !is_proven(other)) {
                return wrong(format!(
                    "`{PROOF}` needs an earlier step that agents do, and {other:?} is not one"
                ));
            }
            let mut targets = step.targets.iter().map(|target| Target::of(target));
            let has_tool = targets.any(|target| !matches!(target, Target::Topic(_)));
            if step.to.is_some() && has_tool {
                return wrong("`to` chooses agents, so `do` needs a topic".to_owned());
            }
            if matches!(&step.to, Some(Recipient::Shares(shares)) if shares.values().all(|share| *share == 0))
            {
                return wrong("`to` needs agents, as in to = { old = 9, new = 1 }".to_owned());
            }
            if step.within.is_some() && has_tool {
                return wrong("`within` limits agents; a tool has `timeout_s` in its own section, and people in [people.GROUP]".to_owned());
            }
            if step.take.is_some() && !step.has_several() {
                return wrong("`take` needs `each`, a list of targets, or to = \"all\"".to_owned());
            }
        }
        match &self.answer {
            Some(answer) if self.place(answer).is_none() => {
                Err((None, format!("`answer` names no step: {answer:?}")))
            }
            _ => Ok(()),
        }
    }
}
