//! The right side of a comparison, if it is a path as in `payer = $owner`.

use super::path::{Argument, names, other_case};
use super::{Check, Comparison, Condition, Constant, Wildcards, shown};
use crate::grants::legacy::Edition;
use serde_json::Value as Json;
use std::borrow::Cow;

/// Begins a path on the right side.
pub(super) const PATH_MARK: char = '$';

/// The path that a word stands for. `$5` is none.
pub(super) fn marked_path(word: &str) -> Option<Vec<String>> {
    let path = word.strip_prefix(PATH_MARK)?;
    names(path).filter(|_| !path.starts_with(|first: char| first.is_ascii_digit()))
}

impl Constant {
    pub(super) fn path(&self) -> Option<&[String]> {
        self.marked
            .as_deref()
            .filter(|_| self.edition == Edition::Current)
    }

    pub(super) fn is_null(&self) -> bool {
        !self.is_quoted && self.text == "null" && self.edition == Edition::Current
    }

    /// The constant that stands for exactly this text, number or flag.
    pub(super) fn exactly(value: &Json) -> Option<Self> {
        (value.is_string() || value.is_number() || value.is_boolean()).then(|| Self {
            wildcards: Wildcards::None,
            ..Self::new(super::text_of(value), value.is_string())
        })
    }
}

impl Condition {
    pub(super) fn constants(&self) -> &[Constant] {
        match &self.check {
            Check::Compare(_, constant) => std::slice::from_ref(constant),
            Check::OneOf(constants) => constants,
            Check::From(_) => &[],
        }
    }

    pub(super) fn right_paths(&self) -> impl Iterator<Item = &[String]> {
        self.constants().iter().filter_map(Constant::path)
    }

    /// This condition with the values that `find` returns in the place of the paths on its right side.
    ///
    /// # Errors
    /// Such a path has no value that can be compared.
    pub(super) fn resolved<'a>(
        &self,
        find: impl Fn(&[String]) -> Vec<Argument<'a>>,
    ) -> Result<Cow<'_, Self>, String> {
        if self.right_paths().next().is_none() {
            return Ok(Cow::Borrowed(self));
        }
        let mut constants = Vec::new();
        for constant in self.constants() {
            let Some(path) = constant.path() else {
                constants.push(constant.clone());
                continue;
            };
            for found in find(path) {
                constants.extend(self.operand(found, &path.join("."))?);
            }
        }
        let check = match (&self.check, constants.as_slice()) {
            (Check::Compare(comparison, _), [one]) => Check::Compare(*comparison, one.clone()),
            (Check::Compare(_, list), _) => {
                return Err(format!("{list} is a list, which only `in` can compare"));
            }
            _ => Check::OneOf(constants),
        };
        Ok(Cow::Owned(Self {
            check,
            ..self.clone()
        }))
    }

    /// `None` for an empty list.
    fn operand(&self, found: Argument<'_>, path: &str) -> Result<Option<Constant>, String> {
        let value = match found {
            Argument::Value(value) => value,
            Argument::EmptyList { .. } => return Ok(None),
            Argument::OtherCase(name) => return Err(other_case(name, path)),
            Argument::Missing | Argument::Null | Argument::OtherType => {
                return Err(format!("{path} is missing"));
            }
        };
        let constant = match &self.check {
            Check::Compare(Comparison::Equal, _) | Check::OneOf(_) => Constant::exactly(value),
            _ => self.form.number(value).as_ref().and_then(Constant::exactly),
        };
        constant
            .map(Some)
            .ok_or_else(|| format!("{path} is {}, which `{self}` cannot compare", shown(value)))
    }
}
