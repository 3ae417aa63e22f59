//! Walks over a value: its size, its handles and its leaves.

use super::{Handle, Value};

impl Value {
    /// Number of bytes in all text and byte lists of the value. It is never larger than the encoded
    /// value, and it is known without encoding the value.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        match self {
            Self::String(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::List(items) | Self::Tuple(items) => items.iter().map(Self::payload_bytes).sum(),
            Self::Record(fields) => fields.iter().map(|(_, v)| v.payload_bytes()).sum(),
            Self::Variant(_, Some(v))
            | Self::Option(Some(v))
            | Self::Result(Ok(Some(v)) | Err(Some(v))) => v.payload_bytes(),
            _ => 0,
        }
    }

    /// Approximate heap memory of the value in bytes, without the `Value` itself.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let inner = |value: &Self| size_of::<Self>() + value.memory_bytes();
        match self {
            Self::String(text) => text.len(),
            Self::Bytes(bytes) => bytes.len(),
            Self::List(items) | Self::Tuple(items) => items.iter().map(inner).sum(),
            Self::Record(fields) => fields
                .iter()
                .map(|(name, v)| size_of::<String>() + name.len() + inner(v))
                .sum(),
            Self::Variant(name, value) => name.len() + value.as_deref().map_or(0, inner),
            Self::Option(Some(v)) | Self::Result(Ok(Some(v)) | Err(Some(v))) => inner(v),
            _ => 0,
        }
    }

    /// Calls `visit` for each handle inside the value, in declared order.
    pub fn handles<'a>(&'a self, visit: &mut dyn FnMut(&'a Handle)) {
        match self {
            Self::Handle(handle) => visit(handle),
            Self::List(items) | Self::Tuple(items) => items.iter().for_each(|v| v.handles(visit)),
            Self::Record(fields) => fields.iter().for_each(|(_, v)| v.handles(visit)),
            Self::Variant(_, Some(v))
            | Self::Option(Some(v))
            | Self::Result(Ok(Some(v)) | Err(Some(v))) => v.handles(visit),
            _ => {}
        }
    }

    /// Copies the value and replaces each handle with the result of `replace`. Returns `None` if
    /// `replace` returns `None` for any handle.
    #[must_use]
    pub fn with_handles(&self, replace: &dyn Fn(&Handle) -> Option<Handle>) -> Option<Self> {
        self.with_leaves(&|leaf| match leaf {
            Self::Handle(handle) => replace(handle).map(Self::Handle),
            plain => Some(plain.clone()),
        })
    }

    /// Copies the value and replaces each leaf with the result of `change`. Returns `None` if
    /// `change` returns `None` for any leaf. Lists, tuples, records, variants, options and results
    /// are not leaves.
    #[must_use]
    pub fn with_leaves(&self, change: &dyn Fn(&Self) -> Option<Self>) -> Option<Self> {
        let convert = |value: &Self| value.with_leaves(change);
        let convert_all = |items: &[Self]| items.iter().map(convert).collect::<Option<Vec<_>>>();
        let convert_boxed = |value: &Option<Box<Self>>| match value.as_deref() {
            Some(value) => convert(value).map(|value| Some(Box::new(value))),
            None => Some(None),
        };
        Some(match self {
            Self::List(items) => Self::List(convert_all(items)?),
            Self::Tuple(items) => Self::Tuple(convert_all(items)?),
            Self::Record(fields) => {
                let field = |(key, value): &(String, Self)| Some((key.clone(), convert(value)?));
                Self::Record(fields.iter().map(field).collect::<Option<_>>()?)
            }
            Self::Variant(case, value) => Self::Variant(case.clone(), convert_boxed(value)?),
            Self::Option(value) => Self::Option(convert_boxed(value)?),
            Self::Result(Ok(value)) => Self::Result(Ok(convert_boxed(value)?)),
            Self::Result(Err(value)) => Self::Result(Err(convert_boxed(value)?)),
            leaf => change(leaf)?,
        })
    }
}
