//! People can change the input of the step that asks them. Later steps must not use the old values.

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

    fn among<'a>(&self, answers: &'a mut Map<String, Json>) -> Option<&'a mut Json> {
        let mut names = self.path.split('.').filter(|name| !name.is_empty());
        let answer = answers.get_mut(names.next()?)?;
        names.try_fold(answer, |value, name| match value {
            Json::Array(items) => items.get_mut(name.parse::<usize>().ok()?),
            other => other.get_mut(name),
        })
    }
}

/// An input as people saw it, and as they approved it.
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
    /// Applies the corrections of a step, whose answer will be known under `names`.
    pub(crate) fn add(
        &mut self,
        names: [&str; 2],
        answer: &Json,
        corrections: &[Correction],
        answers: &mut Map<String, Json>,
    ) -> Result<(), String> {
        // A loop replaces the earlier answer of this step.
        self.0.retain(|(copy, _)| {
            !copy
                .path
                .split('.')
                .next()
                .is_some_and(|name| names.contains(&name))
        });
        if corrections.is_empty() {
            return Ok(());
        }
        // If the step takes one of several answers, the changes in the others do not count.
        let taken = corrections.iter().find(|one| one.changed == *answer);
        let corrections = taken.map_or(corrections, std::slice::from_ref);
        let mut corrected = answers.clone();
        corrections
            .iter()
            .try_for_each(|correction| correction.apply(&mut corrected))?;
        for (copy, origins) in self.0.iter().rev() {
            if let (Some(shown), Some(changed)) = (
                copy.among(answers).cloned(),
                copy.among(&mut corrected).cloned(),
            ) {
                Correction {
                    shown,
                    changed,
                    origins: origins.clone(),
                }
                .apply(&mut corrected)?;
            }
        }
        *answers = corrected;
        let mut items = answer.as_array().into_iter().flatten().enumerate();
        for correction in corrections {
            let place = match taken {
                Some(_) => Some(String::new()),
                None => items
                    .find(|(_, item)| **item == correction.changed)
                    .map(|(index, _)| index.to_string()),
            };
            let copies = place
                .iter()
                .flat_map(|place| names.map(|name| Origin::whole(&format!("{name}.{place}"))));
            self.0
                .extend(copies.map(|copy| (copy, correction.origins.clone())));
        }
        Ok(())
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
