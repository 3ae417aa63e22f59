//! Output to standard output and standard error.
//!
//! A reader may close its end early, as in `manes log | head -1`. That is not an error.

use crate::exit::CommandExit;
use std::borrow::Cow;
use std::fmt::Arguments;
use std::io::{ErrorKind, Result, Write as _};

/// Prints a line of results to standard output, as `println!` does; see [`line()`].
macro_rules! print_line {
    ($($text:tt)*) => { $crate::output::line(format_args!($($text)*)) };
}
pub(crate) use print_line;

/// Prints a message to standard error, as `eprintln!` does; see [`note`].
macro_rules! print_note {
    ($($text:tt)*) => { $crate::output::note(format_args!($($text)*)) };
}
pub(crate) use print_note;

/// Prints a line. If the write fails, the process exits; see [`exit_on_write_error`].
pub(crate) fn line(text: Arguments<'_>) {
    try_line(text).unwrap_or_else(|error| exit_on_write_error(&error));
}

/// Prints bytes unchanged. If the write fails, the process exits; see [`exit_on_write_error`].
pub(crate) fn bytes(bytes: &[u8]) {
    let mut out = std::io::stdout().lock();
    out.write_all(bytes)
        .and_then(|()| out.flush())
        .unwrap_or_else(|error| exit_on_write_error(&error));
}

/// Prints a line, and returns the error to callers that must clean up before the process exits.
pub(crate) fn try_line(text: Arguments<'_>) -> Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{}", without_controls(&text.to_string()))?;
    out.flush()
}

/// Escapes the characters that control a terminal, except those for colours. Recorded text comes from strangers, and one of
/// many commands could forget to escape it.
fn without_controls(text: &str) -> Cow<'_, str> {
    let is_control = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let (first, after) = rest.split_at(c.len_utf8());
        let colour = colour(rest);
        if colour > 0 {
            out.push_str(rest.get(..colour).unwrap_or_default());
            rest = rest.get(colour..).unwrap_or_default();
            continue;
        }
        match is_control(c) {
            true if c < ' ' => out.extend(c.escape_default()),
            // JSON can contain the other control characters, and stays equal with this notation.
            true => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            false => out.push_str(first),
        }
        rest = after;
    }
    Cow::Owned(out)
}

/// The length of the colour sequence at the beginning of a text, or 0. Only the sequences of `render::Style` count, because
/// other colours can hide text.
fn colour(text: &str) -> usize {
    const STYLES: [&str; 5] = ["\x1b[0m", "\x1b[1m", "\x1b[2m", "\x1b[31m", "\x1b[32m"];
    let style = STYLES.into_iter().find(|style| text.starts_with(style));
    style.map_or(0, str::len)
}

/// Exits the process after a failed write. A closed pipe is a success: the reader has all it wants.
pub(crate) fn exit_on_write_error(error: &std::io::Error) -> ! {
    if error.kind() == ErrorKind::BrokenPipe {
        std::process::exit(CommandExit::Done as i32);
    }
    print_note!("manes: failed to write to standard output: {error}");
    std::process::exit(CommandExit::Failed as i32)
}

/// Prints a line to standard error. A failure changes neither the result nor the exit code.
pub(crate) fn note(text: Arguments<'_>) {
    // One write per message, so that output of other processes does not get into the line.
    let text = format!("{text}\n");
    let _write_error = std::io::stderr().write_all(without_controls(&text).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_colours_control_the_terminal() {
        let coloured = "a\tb\n\u{1b}[1mbold\u{1b}[0m \u{1b}[31mred\u{1b}[0m";
        assert_eq!(without_controls(coloured), coloured);
        for (text, shown) in [
            ("\u{1b}]0;title\u{7}", r"\u{1b}]0;title\u{7}"),
            ("\u{1b}[2J\u{1b}[Hmore", r"\u{1b}[2J\u{1b}[Hmore"),
            ("\u{1b}[8mhidden", r"\u{1b}[8mhidden"),
            ("\u{1b}[08mhidden", r"\u{1b}[08mhidden"),
            ("\u{1b}[30;40mblack", r"\u{1b}[30;40mblack"),
            ("\u{9b}2J\u{7f}", r"\u009b2J\u007f"),
            ("ok\rbad", r"ok\rbad"),
        ] {
            assert_eq!(without_controls(text), shown);
        }
    }
}
