//! The trace of an event's sender, as W3C's Trace Context writes it.

use std::collections::BTreeMap;
use std::fmt;

/// The name of the header, and of the attribute.
pub const PARENT: &str = "traceparent";
pub(super) const STATE: &str = "tracestate";

/// The span that has sent an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TraceParent {
    pub trace: u128,
    pub span: u64,
    pub flags: u8,
}

impl TraceParent {
    /// The span that the attributes of an event name, if they name exactly one.
    #[must_use]
    pub fn of(attributes: &BTreeMap<String, String>) -> Option<Self> {
        Self::parse(attributes.get(PARENT)?)
    }

    /// The span in the value of a header.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        // Commas join the values of a repeated header.
        if text.contains(',') {
            return None;
        }
        let mut fields = text.trim().split('-');
        let mut field = |digits: usize| {
            let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
            let field = fields.next()?;
            let is_hex = field.len() == digits && field.bytes().all(is_digit);
            u128::from_str_radix(field, 16).ok().filter(|_| is_hex)
        };
        let (version, trace, span, flags) = (field(2)?, field(32)?, field(16)?, field(2)?);
        let parent = Self {
            trace,
            span: span.try_into().ok()?,
            flags: flags.try_into().ok()?,
        };
        // Later versions can have more fields.
        let is_complete = version > 0 || fields.next().is_none();
        (is_complete && version != 0xff && trace != 0 && span != 0).then_some(parent)
    }

    /// Removes a trace that the standard forbids to pass on.
    pub fn remove_invalid(attributes: &mut BTreeMap<String, String>) {
        if Self::of(attributes).is_none() {
            attributes.remove(PARENT);
            attributes.remove(STATE);
        }
    }
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "00-{:032x}-{:016x}-{:02x}",
            self.trace, self.span, self.flags
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_valid_traceparent_is_kept() {
        let valid = format!("00-{:032x}-{:016x}-01", 0xab, 0xc);
        let later = valid.replacen("00", "01", 1) + "-more";
        for (text, is_kept) in [
            (valid.clone(), true),
            (later.clone(), true),
            (format!("{valid},{valid}"), false),
            (format!("{later},{valid}"), false),
            (format!("{valid}-more"), false),
            (valid.to_uppercase(), false),
            (valid.replacen("00", "ff", 1), false),
            (valid.replace("ab", "00"), false),
            (valid.replace('c', "0"), false),
            (String::new(), false),
        ] {
            let mut attributes = BTreeMap::from([
                (PARENT.to_owned(), text.clone()),
                (STATE.to_owned(), "a=b".to_owned()),
            ]);
            TraceParent::remove_invalid(&mut attributes);
            assert_eq!(attributes.len(), if is_kept { 2 } else { 0 }, "{text}");
        }
    }
}
