//! The YAML at the top of a `SKILL.md`. Only its name, its description and [`OPT_OUT`] mean something to the host.

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

const FENCE: &str = "---";
/// The specification lacks this key, but many clients know it.
pub(crate) const OPT_OUT: &str = "disable-model-invocation";
const NAME_CHARS_MAX: usize = 64;
const DESCRIPTION_CHARS_MAX: usize = 1024;

#[derive(Deserialize)]
#[serde(expecting = "the keys `name` and `description`")]
struct Fields {
    name: Option<String>,
    description: Option<String>,
    #[serde(rename = "disable-model-invocation")]
    opt_out: Option<serde_norway::Value>,
}

pub(crate) struct Header {
    pub(crate) name: String,
    /// One line.
    pub(crate) description: String,
    /// False if only a person may start it.
    pub(crate) is_offered: bool,
    /// What its author should correct, although the skill works.
    pub(crate) flaws: Vec<String>,
    /// True if the description ends before a `#` in its line.
    pub(crate) is_cut: bool,
}

impl Header {
    /// `folder` is the name of the skill's folder.
    pub(crate) fn parse(text: &str, folder: &str) -> Result<Self> {
        let lines = Vec::from_iter(text.trim_start().lines());
        let mut parts = lines.split(|line| line.trim_end() == FENCE);
        let (Some([]), Some(yaml), Some(_)) = (parts.next(), parts.next(), parts.next()) else {
            anyhow::bail!(
                "it must begin with `name` and `description` between two lines of {FENCE}"
            );
        };
        // With the first line, an error has the file's line numbers.
        let fields: Fields = serde_norway::from_str(&format!("\n{}", yaml.join("\n")))
            .or_else(|error| lenient(yaml).ok_or(error))
            .context("its header is not valid YAML")?;
        let is_offered = fields.opt_out.as_ref().is_none_or(|value| {
            let is_no = |text: &str| ["false", "no", "off"].contains(&&*text.to_lowercase());
            value.as_bool() == Some(false)
                || value.as_u64() == Some(0)
                || value.as_str().is_some_and(is_no)
        });
        let [name, description] =
            [fields.name, fields.description].map(|value| one_line(&value.unwrap_or_default()));
        ensure!(
            !name.is_empty(),
            "it has no `name`; add the line `name: {folder}`"
        );
        ensure!(
            !description.is_empty(),
            "it has no `description`; add one that tells the model when to use the skill"
        );

        let mut flaws = Vec::new();
        if !is_regular(&name) {
            flaws.push(format!("the name {name:?} should consist of at most {NAME_CHARS_MAX} lowercase letters and digits, with single hyphens between them"));
        }
        if name != folder {
            flaws.push(format!("the name {name:?} differs from that of its folder"));
        }
        if description.chars().count() > DESCRIPTION_CHARS_MAX {
            flaws.push(format!(
                "its description is longer than {DESCRIPTION_CHARS_MAX} characters"
            ));
        }
        let is_cut = written(yaml, "description")
            .is_some_and(|all| one_line(&all).starts_with(&format!("{description} #")));
        Ok(Self {
            name,
            description,
            is_offered,
            flaws,
            is_cut,
        })
    }
}

fn is_regular(name: &str) -> bool {
    let is_word = |word: &str| {
        !word.is_empty()
            && word
                .chars()
                .all(|c| c.is_alphanumeric() && !c.is_uppercase())
    };
    name.chars().count() <= NAME_CHARS_MAX && name.split('-').all(is_word)
}

fn one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Other clients accept headers that are not YAML, above all with a colon in an unquoted description.
fn lenient(yaml: &[&str]) -> Option<Fields> {
    let is_in_entry = |line: &&str| {
        continues(line)
            || line.starts_with(['#', '-'])
            || line
                .split_once(':')
                .is_some_and(|(key, _)| !key.contains(' '))
    };
    let value = |key| {
        let value = written(yaml, key)?;
        match value
            .trim_start()
            .starts_with(['"', '\'', '>', '|', '[', '{'])
        {
            true => serde_norway::from_str(&value).ok(),
            false => Some(value),
        }
    };
    yaml.iter().all(is_in_entry).then_some(Fields {
        name: Some(value("name")?),
        description: Some(value("description")?),
        opt_out: written(yaml, OPT_OUT).and_then(|value| serde_norway::from_str(&value).ok()),
    })
}

/// The lines of a value, if its key appears exactly once.
fn written(yaml: &[&str], key: &str) -> Option<String> {
    let entries = yaml.chunk_by(|_, next| continues(next));
    let mut values = entries.filter_map(|lines| {
        Some(
            lines
                .join("\n")
                .strip_prefix(key)?
                .strip_prefix(':')?
                .to_owned(),
        )
    });
    values.next().filter(|_| values.next().is_none())
}

fn continues(line: &str) -> bool {
    line.chars().next().is_none_or(char::is_whitespace)
}
