//! The resource `fields`: headers and trailers.

use super::{Answer, misuse};
use crate::abort::AbortReason;
use crate::content::http::{CONNECTION_HEADERS, Octets, fields_bytes};
use crate::limits::HTTP_FIELDS_BYTES_MAX;
use http::{HeaderName, HeaderValue};
use manes_format::value::Value;

/// Fields in their order, with names in lower case.
pub(super) type Entries = Vec<(String, Octets)>;
/// A case of `header-error`.
type HeaderError = &'static str;

#[derive(Debug)]
pub(super) struct Fields {
    pub(super) entries: Entries,
    pub(super) is_mutable: bool,
}

pub(super) fn check_size(entries: &Entries) -> Result<(), AbortReason> {
    match fields_bytes(entries) <= HTTP_FIELDS_BYTES_MAX {
        true => Ok(()),
        false => Err(AbortReason::Guest(format!(
            "the headers are larger than {HTTP_FIELDS_BYTES_MAX} bytes"
        ))),
    }
}

pub(super) fn to_list(entries: &Entries) -> Value {
    let pair = |(name, value): &(String, Octets)| {
        Value::Tuple(vec![
            Value::String(name.clone()),
            Value::Bytes(value.0.clone()),
        ])
    };
    Value::List(entries.iter().map(pair).collect())
}

pub(super) fn from_list(list: &[Value]) -> Result<Entries, HeaderError> {
    let pair = |pair: &Value| match pair {
        Value::Tuple(pair) if let [Value::String(name), value] = pair.as_slice() => {
            entry(name, value)
        }
        _ => Err("invalid-syntax"),
    };
    list.iter().map(pair).collect()
}

pub(super) fn error(case: HeaderError) -> Value {
    Value::err(Some(Value::Variant(case.to_owned(), None)))
}

fn checked_name(name: &str) -> Result<String, HeaderError> {
    match HeaderName::try_from(name) {
        Ok(name) if CONNECTION_HEADERS.contains(&name.as_str()) => Err("forbidden"),
        Ok(name) => Ok(name.as_str().to_owned()),
        Err(_) => Err("invalid-syntax"),
    }
}

fn entry(name: &str, value: &Value) -> Result<(String, Octets), HeaderError> {
    match (checked_name(name)?, value) {
        (name, Value::Bytes(value)) if HeaderValue::from_bytes(value).is_ok() => {
            Ok((name, Octets(value.clone())))
        }
        _ => Err("invalid-syntax"),
    }
}

impl Fields {
    /// Answers a method that returns no resource.
    pub(super) fn answer(&mut self, method: &str, args: &[Value]) -> Answer {
        let values = |name: &str| {
            Vec::from_iter(
                self.entries
                    .iter()
                    .filter(|(own, _)| own.eq_ignore_ascii_case(name))
                    .map(|(_, value)| Value::Bytes(value.0.clone())),
            )
        };
        Ok(Some(match (method, args) {
            ("entries", []) => to_list(&self.entries),
            ("get", [Value::String(name)]) => Value::List(values(name)),
            ("has", [Value::String(name)]) => Value::Bool(!values(name).is_empty()),
            ("set", [Value::String(name), Value::List(values)]) => {
                self.change(name, values, true)?
            }
            ("delete", [Value::String(name)]) => self.change(name, &[], true)?,
            ("append", [Value::String(name), value @ ..]) => self.change(name, value, false)?,
            _ => return Err(misuse("fields")),
        }))
    }

    fn change(
        &mut self,
        name: &str,
        values: &[Value],
        replaces: bool,
    ) -> Result<Value, AbortReason> {
        let name = match checked_name(name) {
            Ok(_) if !self.is_mutable => return Ok(error("immutable")),
            Ok(name) => name,
            Err(case) => return Ok(error(case)),
        };
        // Each value repeats the name, so the limit has to hold before all of them are copied.
        let mut changed: Entries = self
            .entries
            .iter()
            .filter(|(own, _)| !replaces || *own != name)
            .cloned()
            .collect();
        for value in values {
            match entry(&name, value) {
                Ok(entry) => changed.push(entry),
                Err(case) => return Ok(error(case)),
            }
            check_size(&changed)?;
        }
        self.entries = changed;
        Ok(Value::ok(None))
    }
}
