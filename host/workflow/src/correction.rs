//! People can change the input of the step that asks them. Later steps must not use the old values.

use serde_json::{Map, Value as Json};

/// The place among the answers from which a step took its input, or one field of it.
#[derive(Clone)]
pub(crate) struct Origin {
    pub(crate) field: Option<String>,
    path: String,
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
