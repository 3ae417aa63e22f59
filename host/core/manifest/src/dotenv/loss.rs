//! The ways in which the syntax of `.env` takes characters out of a value. No message quotes the value, or a name in it.

use super::Entries;

#[derive(Debug, Clone, Copy)]
pub(super) enum Loss {
    Certain(&'static str),
    /// People also write this on purpose.
    Possible(&'static str),
}

const UNSET: Loss = Loss::Certain(
    "has a `$` that names no variable with a value; put the value in single quotes, or set the variable and write ${NAME}",
);
const OPTIONAL: Loss = Loss::Possible(
    "has a ${NAME} that is not set, and is left out; put the value in single quotes to keep it, or write NAME= in an earlier line",
);
const QUOTES: Loss = Loss::Certain(
    "loses the quotes in its middle; put the whole value in the other kind of quotes",
);
const COMMENT: Loss = Loss::Possible(
    "ends at a `#`; put the value in single quotes, or a space after the `#` of a comment",
);
const BACKSLASH: Loss = Loss::Possible(
    "loses a backslash; put the value in single quotes to keep it, or else in double quotes",
);
pub(super) const WRAPPED: Loss =
    Loss::Possible("may go on in the next line, which is ignored; join the lines");
pub(super) const INVALID: Loss = Loss::Certain("is invalid; put the value in single quotes");

/// Examines the text after the `=` of a valid entry.
pub(super) fn find(written: &str, earlier: &Entries) -> Option<Loss> {
    let mut rest = written.trim().chars();
    let (mut quote, mut possible) = (None, None);
    let (mut has_quotes, mut has_bare_text, mut has_variable) = (false, false, false);
    if rest.as_str().starts_with('#') {
        return written.starts_with('#').then_some(COMMENT);
    }
    while let Some(c) = rest.next() {
        match (quote, c) {
            (Some(open), _) if c == open && rest.as_str().starts_with(c) && !has_variable => {
                (quote, possible) = (None, Some(QUOTES));
            }
            (Some(open), _) if c == open => quote = None,
            (Some('\''), _) => {}
            (_, '\\') => {
                rest.next();
                possible = possible.or((!has_quotes).then_some(BACKSLASH));
            }
            (_, '$') => {
                has_variable = true;
                match of_variable(rest.as_str(), earlier) {
                    certain @ Some(Loss::Certain(_)) => return certain,
                    other => possible = possible.or(other),
                }
            }
            (Some(_), _) => {}
            (None, '\'' | '"') => (quote, has_quotes) = (Some(c), true),
            (None, _) if c.is_whitespace() && rest.as_str().trim_start().starts_with('#') => {
                let is_word = !rest.as_str().trim().contains(char::is_whitespace);
                possible = possible.or((is_word && !has_quotes).then_some(COMMENT));
                break;
            }
            (None, _) => has_bare_text = true,
        }
    }
    if has_quotes && has_bare_text && !has_variable {
        return Some(QUOTES);
    }
    possible
}

/// Examines the text after a `$`.
fn of_variable(text: &str, earlier: &Entries) -> Option<Loss> {
    let is_inherited = |name: &str| std::env::var(name).is_ok();
    let name = if let Some(braced) = text.strip_prefix('{') {
        braced.split('}').next()?
    } else {
        // Unlike a shell, the parser ends a name at an underscore.
        let meant = text
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .next()?;
        if meant.contains('_') && (is_inherited(meant) || earlier.contains_key(meant)) {
            return Some(Loss::Certain(
                "names a variable with an underscore, which needs braces; write ${NAME}",
            ));
        }
        meant.split('_').next()?
    };
    if is_inherited(name) {
        return None;
    }
    let unset = if text.starts_with('{') {
        OPTIONAL
    } else {
        UNSET
    };
    earlier.get(name).map_or(Some(unset), |entry| entry.loss)
}
