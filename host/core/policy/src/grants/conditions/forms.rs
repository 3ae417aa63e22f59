//! Arguments that a tool does not take as they are spelled: numbers in texts, and the files of a workspace.

use super::{Comparison, Condition, Conditions, Constant};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The usual place of a workspace, and the one under which the ledger keeps its files.
pub const WORKSPACE: &str = "/workspace";
/// The folder that `~` stands for in a sandbox.
pub const HOME: &str = "/home/agent";

/// Floats keep the order of decimal numbers up to this many digits.
const DIGITS_MAX: usize = 15;

/// How a tool reads an argument.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(in crate::grants) enum Form {
    #[default]
    Plain,
    /// Its schema declares a text, which a rule uses as a number.
    Decimal,
    /// It names a file of a workspace.
    File,
    /// Likewise, for a workspace at another place than the usual one.
    FileAt(String),
}

/// The number in a text such as `-10.00`. Servers disagree about exponents, separators and leading zeros, so these have none.
pub(in crate::grants) fn decimal(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, "0"));
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_plain = is_digits(whole)
        && is_digits(fraction)
        && (whole == "0" || !whole.starts_with('0'))
        && whole.len() + fraction.trim_end_matches('0').len() <= DIGITS_MAX;
    text.parse().ok().filter(|_| is_plain)
}

/// The absolute path of a file. `None` for a path with `..`, whose meaning depends on links.
fn absolute(place: &str, path: &str) -> Option<String> {
    let (start, rest) = match path.strip_prefix("~/") {
        Some(rest) if !rest.starts_with('/') => (HOME, rest),
        Some(rest) => ("", rest),
        None if path.starts_with('/') => ("", path),
        None => (place, path),
    };
    let mut steps = rest.split('/').filter(|step| !matches!(*step, "" | "."));
    steps.try_fold(start.to_owned(), |path, step| {
        (step != "..").then(|| format!("{path}/{step}"))
    })
}

fn below<'a>(folder: &str, path: &'a str) -> Option<&'a str> {
    path.strip_prefix(folder)?.strip_prefix('/')
}

/// The usual spelling of a file: relative inside the workspace, and otherwise absolute.
pub(in crate::grants) fn plain_file(place: &str, path: &str) -> Option<String> {
    let path = absolute(place, path)?;
    // A folder named `~` must not become the home.
    let relative = below(place, &path).filter(|relative| !relative.starts_with("~/"));
    Some(relative.unwrap_or(&path).to_owned())
}

/// A file in the spelling of a pattern.
fn spelled_as(pattern: &str, place: &str, path: &str) -> Option<String> {
    if below(WORKSPACE, pattern).is_some() && below(place, pattern).is_none() {
        // A rule keeps its meaning when the workspace gets another place.
        absolute(place, path).map(|path| {
            below(place, &path).map_or(path.clone(), |own| format!("{WORKSPACE}/{own}"))
        })
    } else if pattern.starts_with('/') {
        absolute(place, path)
    } else if pattern.starts_with("~/") {
        absolute(place, path)
            .map(|path| below(HOME, &path).map_or(path.clone(), |own| format!("~/{own}")))
    } else if pattern.starts_with("./") {
        plain_file(place, path).map(|path| match path.starts_with('/') {
            true => path,
            false => format!("./{path}"),
        })
    } else {
        plain_file(place, path)
    }
}

impl Form {
    pub(in crate::grants) fn file(place: &str) -> Self {
        match place {
            WORKSPACE => Self::File,
            other => Self::FileAt(other.to_owned()),
        }
    }

    /// The folder at which relative paths begin, if the argument names a file.
    pub(in crate::grants) fn place(&self) -> Option<&str> {
        match self {
            Self::File => Some(WORKSPACE),
            Self::FileAt(place) => Some(place),
            _ => None,
        }
    }

    /// The number that a limit sees.
    pub(super) fn number(&self, value: &Json) -> Option<Json> {
        match value {
            Json::Number(_) => Some(value.clone()),
            Json::String(text) if *self == Self::Decimal => decimal(text).map(Json::from),
            _ => None,
        }
    }

    /// Whether a value clearly meets a comparison.
    pub(super) fn meets(&self, constant: &Constant, comparison: Comparison, value: &Json) -> bool {
        let read = || match (self, comparison) {
            (_, Comparison::Equal) if let Some(place) = self.place() => {
                spelled_as(&constant.text, place, value.as_str()?).map(Json::from)
            }
            // Equal numbers can be different texts, as the versions 1.1 and 1.10 are.
            (_, Comparison::Equal) => None,
            _ => self.number(value),
        };
        constant.compares(comparison, value)
            || read().is_some_and(|read| constant.compares(comparison, &read))
    }

    /// All spellings of a file that a pattern may mean. `None` if the value is not known to name one certain file.
    pub(super) fn spellings(&self, pattern: &Constant, value: &Json) -> Option<[String; 3]> {
        let (place, path) = (self.place()?, value.as_str()?);
        // A pattern such as `*/.github/*` also means the top of the workspace.
        let within = match pattern.text.starts_with("*/") {
            true => format!("/{}", plain_file(place, path)?),
            false => path.to_owned(),
        };
        Some([
            path.to_owned(),
            spelled_as(&pattern.text, place, path)?,
            within,
        ])
    }
}

impl Conditions {
    /// Tells the conditions on the argument at `path` how the tool reads it.
    pub(in crate::grants) fn read_as(&mut self, path: &[String], form: &Form) {
        let is_meant = |condition: &&mut Condition| condition.path == path;
        for condition in self.all.iter_mut().filter(is_meant) {
            condition.form = form.clone();
        }
        self.widen(|own| own == path && form.place().is_some());
    }
}
