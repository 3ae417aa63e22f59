//! Values as text for people.

use super::Value;
use std::fmt::{self, Write as _};

impl fmt::Display for Value {
    /// Similar to WAVE, the text notation of the component model. Handles are written as
    /// `name#call.index`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bool(v) => write!(f, "{v}"),
            Self::S8(v) => write!(f, "{v}"),
            Self::U8(v) => write!(f, "{v}"),
            Self::S16(v) => write!(f, "{v}"),
            Self::U16(v) => write!(f, "{v}"),
            Self::S32(v) => write!(f, "{v}"),
            Self::U32(v) => write!(f, "{v}"),
            Self::S64(v) => write!(f, "{v}"),
            Self::U64(v) => write!(f, "{v}"),
            Self::F32(bits) => write!(f, "{}", f32::from_bits(*bits)),
            Self::F64(bits) => write!(f, "{}", f64::from_bits(*bits)),
            Self::Char(c) => write!(f, "{c:?}"),
            Self::String(s) => write!(f, "{s:?}"),
            Self::Bytes(b) => match std::str::from_utf8(b) {
                Ok(text) if text.chars().all(|c| !c.is_control() || c == '\n') => {
                    write!(f, "b{text:?}")
                }
                _ => write!(f, "0x{}", crate::ids::hex(b.get(..32).unwrap_or(b))),
            },
            Self::List(items) => sequence(f, '[', items, ']'),
            Self::Tuple(items) => sequence(f, '(', items, ')'),
            Self::Record(fields) => {
                f.write_char('{')?;
                for (i, (name, value)) in fields.iter().enumerate() {
                    write!(f, "{}{name}: {value}", if i == 0 { "" } else { ", " })?;
                }
                f.write_char('}')
            }
            Self::Variant(case, Some(v)) => write!(f, "{case}({v})"),
            Self::Variant(case, None) | Self::Enum(case) => f.write_str(case),
            Self::Flags(names) => write!(f, "{{{}}}", names.join(", ")),
            Self::Option(None) => f.write_str("none"),
            Self::Option(Some(v)) => write!(f, "some({v})"),
            Self::Result(Ok(None)) => f.write_str("ok"),
            Self::Result(Ok(Some(v))) => write!(f, "ok({v})"),
            Self::Result(Err(None)) => f.write_str("err"),
            Self::Result(Err(Some(v))) => write!(f, "err({v})"),
            Self::Handle(handle) => write!(f, "{handle}"),
        }
    }
}

fn sequence(f: &mut fmt::Formatter<'_>, open: char, items: &[Value], close: char) -> fmt::Result {
    f.write_char(open)?;
    for (i, item) in items.iter().enumerate() {
        write!(f, "{}{item}", if i == 0 { "" } else { ", " })?;
    }
    f.write_char(close)
}
