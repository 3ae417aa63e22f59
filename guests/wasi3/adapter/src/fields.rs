//! Headers and trailers. They are plain data until their message is sent.

use crate::bindings::exports::wasi::http0_3_0::types::{
    ErrorCode, Fields, GuestFields, HeaderError,
};
use crate::bindings::wasi::http0_2_12::types as old;
use crate::convert::internal;
use http::{HeaderName, HeaderValue};
use std::cell::RefCell;

/// The headers that belong to one connection. The host refuses the same ones.
const FORBIDDEN: [&str; 9] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "transfer-encoding",
    "upgrade",
    "host",
    "http2-settings",
];

pub(crate) type Entries = Vec<(String, Vec<u8>)>;

pub(crate) struct Table {
    entries: RefCell<Entries>,
    is_mutable: bool,
}

pub(crate) fn immutable(entries: Entries) -> Fields {
    Fields::new(Table::with(entries, false))
}

pub(crate) fn entries(fields: Fields) -> Entries {
    fields.into_inner::<Table>().entries.into_inner()
}

pub(crate) fn to_old(entries: &Entries) -> Result<old::Fields, ErrorCode> {
    old::Fields::from_list(entries)
        .map_err(|error| internal(&format!("a header was refused: {error:?}")))
}

fn check<'a>(name: &str, values: impl IntoIterator<Item = &'a Vec<u8>>) -> Result<(), HeaderError> {
    let name = HeaderName::try_from(name).map_err(|_| HeaderError::InvalidSyntax)?;
    if FORBIDDEN.contains(&name.as_str()) {
        return Err(HeaderError::Forbidden);
    }
    match (values.into_iter()).all(|value| HeaderValue::from_bytes(value).is_ok()) {
        true => Ok(()),
        false => Err(HeaderError::InvalidSyntax),
    }
}

impl Table {
    const fn with(entries: Entries, is_mutable: bool) -> Self {
        Self {
            entries: RefCell::new(entries),
            is_mutable,
        }
    }

    fn change(&self, name: &str, values: Vec<Vec<u8>>, replaces: bool) -> Result<(), HeaderError> {
        if !self.is_mutable {
            return Err(HeaderError::Immutable);
        }
        check(name, &values)?;
        let mut entries = self.entries.borrow_mut();
        entries.retain(|(own, _)| !replaces || !own.eq_ignore_ascii_case(name));
        entries.extend(values.into_iter().map(|value| (name.to_owned(), value)));
        Ok(())
    }
}

impl GuestFields for Table {
    fn new() -> Self {
        Self::with(Entries::new(), true)
    }

    fn from_list(entries: Entries) -> Result<Fields, HeaderError> {
        (entries.iter()).try_for_each(|(name, value)| check(name, [value]))?;
        Ok(Fields::new(Self::with(entries, true)))
    }

    fn get(&self, name: String) -> Vec<Vec<u8>> {
        let entries = self.entries.borrow();
        let named = (entries.iter()).filter(|(own, _)| own.eq_ignore_ascii_case(&name));
        named.map(|(_, value)| value.clone()).collect()
    }

    fn has(&self, name: String) -> bool {
        !self.get(name).is_empty()
    }

    fn set(&self, name: String, values: Vec<Vec<u8>>) -> Result<(), HeaderError> {
        self.change(&name, values, true)
    }

    fn delete(&self, name: String) -> Result<(), HeaderError> {
        self.change(&name, Vec::new(), true)
    }

    fn get_and_delete(&self, name: String) -> Result<Vec<Vec<u8>>, HeaderError> {
        let values = self.get(name.clone());
        self.delete(name).map(|()| values)
    }

    fn append(&self, name: String, value: Vec<u8>) -> Result<(), HeaderError> {
        self.change(&name, vec![value], false)
    }

    fn copy_all(&self) -> Entries {
        self.entries.borrow().clone()
    }

    fn clone(&self) -> Fields {
        Fields::new(Self::with(self.copy_all(), true))
    }
}
