//! A cell, and the kind of its value. A header shows in kinds that differ from those below it.

/// What tables write in place of a missing number.
const MISSING: [&str; 17] = [
    "#N/A", "n/a", "na", "n.a.", "n.a", "nan", "null", "nil", "nd", "n.d.", "n/d", "nm", "np",
    "k.a.", "tbd", "x", "none",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// Nothing, a dash or the like.
    Blank,
    Words,
    /// Letters with digits, or an address.
    Code,
    /// A year, a date, a time or a range, which can name a column of amounts.
    Period,
    Amount,
}

#[derive(Debug, Clone)]
pub(super) struct Cell {
    pub(super) text: Box<str>,
    pub(super) kind: Kind,
    pub(super) is_declared: bool,
    pub(super) is_emphasized: bool,
    /// The declared table to which the cell belongs.
    pub(super) area: Option<u16>,
}

impl Cell {
    pub(super) fn new(text: &str) -> Self {
        let text = Vec::from_iter(text.split_whitespace())
            .join(" ")
            .replace('|', "\\|");
        Self {
            is_emphasized: text.len() > 4 && text.starts_with("**") && text.ends_with("**"),
            kind: kind(&text),
            text: text.into(),
            is_declared: false,
            area: None,
        }
    }

    /// The unit of an amount, and whether it has decimals.
    pub(super) fn notation(&self) -> (String, bool) {
        let unit = self.text.matches(|c: char| c.is_alphabetic() || c == '%');
        let decimals = self
            .text
            .rsplit_once(['.', ','])
            .map(|(_, end)| end.matches(char::is_numeric).count());
        (unit.collect(), decimals.is_some_and(|digits| digits != 3))
    }
}

fn numbers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_numeric())
        .filter(|digits| !digits.is_empty())
}

fn is_year(digits: &str) -> bool {
    digits.len() == 4 && ("1900".."2101").contains(&digits)
}

pub(super) fn years(text: &str) -> impl Iterator<Item = &str> {
    numbers(text).filter(|digits| is_year(digits))
}

pub(crate) fn kind(text: &str) -> Kind {
    // A raised number refers to a footnote.
    let text = text.split('^').next().unwrap_or_default();
    let bare = text.trim_matches(['(', ')', '[', ']', '~']);
    let is_error = text.starts_with('#') && text.ends_with('!') || text == super::NOT_CALCULATED;
    let is_flag = bare.len() == 1 && text.starts_with('[');
    let is_dash =
        text.matches(|c| !"-–—−.…:*/? ".contains(c)).count() <= usize::from(text.ends_with('-'));
    // Accountants write 0 as a dash.
    if is_error || text.len() < 8 && text.contains('-') && text.contains(['$', '€', '£']) {
        return Kind::Amount;
    }
    if is_flag || is_dash || MISSING.iter().any(|word| bare.eq_ignore_ascii_case(word)) {
        return Kind::Blank;
    }
    let letters = text.matches(char::is_alphabetic).count();
    let (Some(start), Some(end)) = (text.find(char::is_numeric), text.rfind(char::is_numeric))
    else {
        return if text.contains('@') || text.contains("://") {
            Kind::Code
        } else {
            Kind::Words
        };
    };
    let (before, between) = (
        text.split_at(start).0,
        text.get(start..end).unwrap_or_default(),
    );
    let is_dated = years(text).next().is_some()
        && !text.contains(['$', '€', '£', '%'])
        && !before.contains('-')
        && (letters > 0 || between.matches(['.', ',']).count() != 1);
    let is_exponent = letters == 1 && between.contains(['e', 'E']);
    let is_range = between.contains(['-', '–', '/', ':']) || text.ends_with('+');
    let is_unit = bare.ends_with("000") && numbers(text).all(|digits| digits == "000");
    let is_currency = before.len() == 4
        && before.ends_with(' ')
        && before.matches(char::is_uppercase).count() == 3;
    match letters {
        _ if is_unit => Kind::Words,
        _ if is_exponent && before.len() < 2 => Kind::Amount,
        ..=20 if is_dated => Kind::Period,
        _ if before.contains(char::is_alphabetic) && !is_currency && !before.contains('$') => {
            if letters > 20 && text.contains(' ') {
                Kind::Words
            } else {
                Kind::Code
            }
        }
        ..=6 if is_range => Kind::Period,
        ..=3 if text.is_ascii() || letters == 0 || end > start + 1 => Kind::Amount,
        ..=20 => Kind::Code,
        _ => Kind::Words,
    }
}
