//! People can change the input of the step that asks them. Later steps must not use the old values.

use crate::step::source;
use manes_policy::grants::{list_place, value_at};
use serde_json::{Map, Value as Json};

/// The place among the answers from which a step took its input, or one field of it.
#[derive(Clone)]
pub(crate) struct Origin {
    pub(crate) field: Option<String>,
    pub(crate) path: String,
}

impl Origin {
    pub(crate) fn whole(path: &str) -> Self {
        Self {
            field: None,
            path: path.to_owned(),
        }
    }

    pub(crate) fn field(name: &str, path: &str) -> Self {
        Self {
            field: Some(name.to_owned()),
            path: path.to_owned(),
        }
    }

    fn within<'a>(&self, input: &'a Json) -> Option<&'a Json> {
        self.field
            .as_ref()
            .map_or(Some(input), |name| input.get(name))
    }

    fn read<'a>(&self, answers: &'a Map<String, Json>) -> Option<&'a Json> {
        let (name, rest) = self.path.split_once('.').unwrap_or((&self.path, ""));
        value_at(answers.get(name)?, rest)
    }

    /// True unless an input has another value than the answers have here.
    pub(crate) fn agrees(&self, input: &Json, answers: &Map<String, Json>) -> bool {
        self.read(answers)
            .zip(self.within(input))
            .is_none_or(|(known, own)| known == own)
    }

    /// Its new value, if that differs between two states of the answers.
    pub(crate) fn changed<'a>(
        &self,
        before: &Map<String, Json>,
        after: &'a Map<String, Json>,
    ) -> Option<&'a Json> {
        let old = self.read(before)?;
        self.read(after).filter(|new| *new != old)
    }

    /// Puts such a value into an input.
    pub(crate) fn set(&self, input: &mut Json, value: &Json) {
        match (&self.field, input) {
            (Some(name), Json::Object(fields)) => drop(fields.insert(name.clone(), value.clone())),
            (Some(_), _) => {}
            (None, input) => input.clone_from(value),
        }
    }

    fn among<'a>(&self, answers: &'a mut Map<String, Json>) -> Option<&'a mut Json> {
        let mut names = self.path.split('.').filter(|name| !name.is_empty());
        let answer = answers.get_mut(names.next()?)?;
        names.try_fold(answer, |value, name| match value {
            Json::Array(items) => items.get_mut(list_place(name)?),
            other => other.get_mut(name),
        })
    }
}

/// An input as people saw it, and as they approved it.
#[derive(Clone)]
pub(crate) struct Correction {
    pub(crate) shown: Json,
    pub(crate) changed: Json,
    pub(crate) origins: Vec<Origin>,
}

impl Correction {
    /// Writes the changed values into a copy of the input that people saw.
    pub(crate) fn apply_to(&self, input: &mut Json) -> Result<(), String> {
        merge(input, &self.shown, &self.changed, "the input")
    }

    /// Writes the changed values to their origins. Fails if other people have changed one of them to something else.
    pub(crate) fn apply(&self, answers: &mut Map<String, Json>) -> Result<(), String> {
        for origin in &self.origins {
            if let (Some(value), Some(shown), Some(changed)) = (
                origin.among(answers),
                origin.within(&self.shown),
                origin.within(&self.changed),
            ) {
                merge(value, shown, changed, &origin.path)?;
            }
        }
        Ok(())
    }
}

/// The answers of people so far, each with its origins. Such an answer is a copy, which further people can change.
#[derive(Default)]
pub(crate) struct Approvals(Vec<(Origin, Vec<Origin>)>);

impl Approvals {
    /// Applies corrections to the answers, and to all copies of the changed values.
    pub(crate) fn apply(
        &self,
        corrections: &[Correction],
        answers: &mut Map<String, Json>,
    ) -> Result<(), String> {
        let mut corrected = answers.clone();
        corrections
            .iter()
            .try_for_each(|correction| correction.apply(&mut corrected))?;
        for (copy, origins) in self.0.iter().rev() {
            if let (Some(shown), Some(changed)) = (copy.read(answers), copy.read(&corrected)) {
                Correction {
                    shown: shown.clone(),
                    changed: changed.clone(),
                    origins: origins.clone(),
                }
                .apply(&mut corrected)?;
            }
        }
        for (copy, origins) in &self.0 {
            for origin in origins {
                if let Some(value) = origin.changed(answers, &corrected).cloned()
                    && let Some(input) = copy.among(&mut corrected)
                {
                    origin.set(input, &value);
                }
            }
        }
        *answers = corrected;
        Ok(())
    }

    /// Notes which parts of a step's answer are copies. That answer is known under `names`.
    pub(crate) fn add(&mut self, names: [&str; 2], answer: &Json, approved: &[Correction]) {
        // A loop replaces the earlier answer of this step.
        let is_own = |(copy, _): &(Origin, Vec<Origin>)| names.contains(&source(&copy.path));
        let at = self.0.iter().position(is_own).unwrap_or(self.0.len());
        self.0.retain(|copy| !is_own(copy));
        let mut items = answer.as_array().into_iter().flatten().enumerate();
        let mut copies = Vec::new();
        for correction in approved {
            let place = match correction.changed == *answer {
                true => Some(String::new()),
                false => items
                    .find(|(_, item)| **item == correction.changed)
                    .map(|(index, _)| index.to_string()),
            };
            let paths = place
                .iter()
                .flat_map(|place| names.map(|name| format!("{name}.{place}")));
            copies.extend(paths.map(|path| (Origin::whole(&path), correction.origins.clone())));
        }
        self.0.splice(at..at, copies);
    }
}

/// What [`merge`] needs to turn `before` into `after`. `None` if they are equal.
pub(crate) fn changes(before: &Json, after: &Json) -> Option<Json> {
    let Json::Object(fields) = after else {
        return (before != after).then(|| after.clone());
    };
    let changed = fields
        .iter()
        .filter(|(name, value)| before.get(name) != Some(value));
    (before != after).then(|| changed.map(|(name, value)| (name, value.clone())).collect())
}

/// Replaces the fields that have changed. A field that people have left out keeps its value.
fn merge(value: &mut Json, shown: &Json, changed: &Json, path: &str) -> Result<(), String> {
    match (value, changed) {
        _ if shown == changed => {}
        (Json::Object(fields), Json::Object(changed)) => {
            for (name, changed) in changed {
                let value = fields.entry(name.clone()).or_insert(Json::Null);
                merge(
                    value,
                    shown.get(name).unwrap_or(&Json::Null),
                    changed,
                    &format!("{path}.{name}"),
                )?;
            }
        }
        (value, _) if value == shown || value == changed => value.clone_from(changed),
        (value, _) => {
            return Err(format!(
                "people have changed {path} both to {value} and to {changed}"
            ));
        }
    }
    Ok(())
}
