//! Reads CSV records from a stream of bytes.
//!
//! The format is RFC 4180, with the variations that people write. LF, CRLF or CR ends a record.
//! Empty lines are skipped. A quoted cell may contain separators, line ends and doubled quotes. A
//! quote inside an unquoted cell is an ordinary character, and text after a closing quote belongs
//! to the cell. A UTF-8 byte order mark is dropped. The first line determines the separator: comma,
//! else semicolon, else tab. A first line such as `sep=;` names the separator instead.
//!
//! Invariant: the current record is complete in the buffer, and the buffer never holds more than
//! one record and one chunk. This module does not use the `csv` crate, because that crate accepts
//! the end of the file as the end of an open quote. Half a file would then become one cell without
//! an error.

use std::borrow::Cow;
use std::collections::BTreeSet;

use crate::limits::{COLUMNS_MAX, RECORD_BYTES_MAX};
use crate::notation::with_decimal_point;
use crate::wit::Error;

/// A source of bytes in chunks.
pub trait ByteSource {
    /// The next bytes; empty at the end.
    ///
    /// # Errors
    ///
    /// If reading fails.
    fn read(&mut self) -> Result<Vec<u8>, Error>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Quoting {
    /// The cell has no quotes around it.
    None,
    /// The range lies between the quotes.
    Plain,
    /// The range includes the quotes, because doubled quotes or text after the closing quote are
    /// inside.
    Complex,
}

#[derive(Debug, Clone, Copy)]
struct CellRange {
    start: usize,
    end: usize,
    quoting: Quoting,
}

/// The result of a search for a record at the start of a buffer.
enum RecordSearch {
    /// The record ends after this many bytes.
    Record(usize),
    /// The record is not complete yet.
    Partial,
    /// Only line ends are left, and no more bytes come.
    End,
    /// No more bytes come, and a quote is still open.
    OpenQuote,
}

/// Reads records one after the other.
pub struct CsvReader<S> {
    source: S,
    buffer: Vec<u8>,
    /// The start of the current record. `next` is the start of the next one.
    start: usize,
    next: usize,
    ended: bool,
    separator: u8,
    cells: Vec<CellRange>,
    records: u64,
    decimal_commas: BTreeSet<usize>,
}

impl<S: ByteSource> CsvReader<S> {
    /// Starts at the beginning of a file and detects the separator.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is UTF-16 text.
    pub fn new(source: S) -> Result<Self, Error> {
        let mut reader = Self {
            source,
            buffer: Vec::new(),
            start: 0,
            next: 0,
            ended: false,
            separator: b',',
            cells: Vec::new(),
            records: 0,
            decimal_commas: BTreeSet::new(),
        };
        reader.refill()?;
        while reader.buffer.len() < 3 && !reader.ended {
            reader.refill()?;
        }
        if reader.buffer.starts_with(&[0xff, 0xfe]) || reader.buffer.starts_with(&[0xfe, 0xff]) {
            return Err(Error::Malformed(
                "the file is UTF-16; save it as UTF-8 and repeat the question".to_owned(),
            ));
        }
        if reader.buffer.starts_with(&[0xef, 0xbb, 0xbf]) {
            reader.next = 3;
        }
        while !reader.ended
            && !reader.buffer.contains(&b'\n')
            && reader.buffer.len() < RECORD_BYTES_MAX
        {
            reader.refill()?;
        }
        let start = reader.buffer.get(reader.next..).unwrap_or_default();
        if let Some((key, [named, b'\r' | b'\n', ..])) = start.split_at_checked(4)
            && key.eq_ignore_ascii_case(b"sep=")
        {
            reader.separator = *named;
            reader.next += key.len() + 1;
        } else {
            reader.separator = separator(start);
        }
        Ok(reader)
    }

    /// From now on, [`Self::cell`] returns `1.200,5` in these columns as `1200.5`.
    pub(crate) fn read_decimal_commas(&mut self, columns: BTreeSet<usize>) {
        self.decimal_commas = columns;
    }

    /// Moves to the next record; `false` at the end.
    ///
    /// # Errors
    ///
    /// If reading fails, a quote is never closed, or a record is longer than [`RECORD_BYTES_MAX`].
    pub fn advance(&mut self) -> Result<bool, Error> {
        loop {
            let rest = self.buffer.get(self.next..).unwrap_or_default();
            match find(rest, self.separator, self.ended, &mut self.cells) {
                RecordSearch::Record(length) => {
                    self.start = self.next;
                    self.next += length;
                    self.records += 1;
                    return Ok(true);
                }
                RecordSearch::End => return Ok(false),
                RecordSearch::OpenQuote => {
                    return Err(Error::Malformed(format!(
                        "{}: a quote is opened and never closed",
                        self.place()
                    )));
                }
                RecordSearch::Partial if rest.len() > RECORD_BYTES_MAX => {
                    return Err(Error::Malformed(format!(
                        "{}: longer than {} KiB; is there a quote that is never closed?",
                        self.place(),
                        RECORD_BYTES_MAX >> 10,
                    )));
                }
                RecordSearch::Partial => self.refill()?,
            }
        }
    }

    /// The number of cells in the current record.
    #[must_use]
    pub fn len(&self) -> usize {
        self.cells.len()
    }

    /// Whether the current record has no cells.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.cells.is_empty()
    }

    /// The bytes of a cell, without its quotes; empty if the record has fewer cells.
    #[must_use]
    pub fn cell(&self, index: usize) -> Cow<'_, [u8]> {
        let Some(cell) = self.cells.get(index) else {
            return Cow::Borrowed(&[]);
        };
        let raw = self
            .buffer
            .get(self.start + cell.start..self.start + cell.end)
            .unwrap_or_default();
        if self.decimal_commas.contains(&index)
            && let Some(number) = with_decimal_point(raw.trim_ascii())
        {
            return Cow::Owned(number);
        }
        match cell.quoting {
            Quoting::None | Quoting::Plain => Cow::Borrowed(raw),
            Quoting::Complex => Cow::Owned(unquote(raw)),
        }
    }

    /// The name of the next record, for messages. It is not a line number, because cells may
    /// contain line ends.
    fn place(&self) -> String {
        match self.records {
            0 => "the header".to_owned(),
            number => format!("record {number} after the header"),
        }
    }

    fn refill(&mut self) -> Result<(), Error> {
        self.buffer.drain(..self.next.min(self.buffer.len()));
        self.next = 0;
        let chunk = self.source.read()?;
        self.ended = chunk.is_empty();
        self.buffer.extend_from_slice(&chunk);
        Ok(())
    }
}

/// Finds the record at the start of `input` and stores the ranges of its cells.
fn find(input: &[u8], separator: u8, ended: bool, cells: &mut Vec<CellRange>) -> RecordSearch {
    cells.clear();
    let mut at = input
        .iter()
        .take_while(|&&byte| byte == b'\n' || byte == b'\r')
        .count();
    if at == input.len() {
        return if ended {
            RecordSearch::End
        } else {
            RecordSearch::Partial
        };
    }
    loop {
        let (cell, stop) = if input.get(at) == Some(&b'"') {
            match quoted(input, at, separator) {
                Some(found) => found,
                None => {
                    return if ended {
                        RecordSearch::OpenQuote
                    } else {
                        RecordSearch::Partial
                    };
                }
            }
        } else {
            let stop = stop(input, at, separator);
            (
                CellRange {
                    start: at,
                    end: stop,
                    quoting: Quoting::None,
                },
                stop,
            )
        };
        // Callers ignore cells beyond the header. The limit avoids storing a million of them.
        if cells.len() <= COLUMNS_MAX {
            cells.push(cell);
        }
        match input.get(stop) {
            Some(&byte) if byte == separator => at = stop + 1,
            Some(_) => return RecordSearch::Record(stop + 1),
            None if ended => return RecordSearch::Record(stop),
            None => return RecordSearch::Partial,
        }
    }
}

/// The position of the next separator or line end, or the end of the input.
#[inline]
fn stop(input: &[u8], at: usize, separator: u8) -> usize {
    let rest = input.get(at..).unwrap_or_default();
    let found = rest
        .iter()
        .position(|&byte| byte == separator || byte == b'\n' || byte == b'\r');
    found.map_or(input.len(), |length| at + length)
}

/// A cell that starts with a quote, and the position where it stops. `None` if the closing quote is
/// not in the input yet. If a quote is the last byte of the input, the next byte may double it:
/// [`find`] then reports a partial record. At the end of a file that byte does not exist, and the
/// cell is complete.
fn quoted(input: &[u8], open: usize, separator: u8) -> Option<(CellRange, usize)> {
    let mut at = open + 1;
    let mut doubled = false;
    let close = loop {
        at += input.get(at..)?.iter().position(|&byte| byte == b'"')?;
        if input.get(at + 1) != Some(&b'"') {
            break at;
        }
        doubled = true;
        at += 2;
    };
    let stop = stop(input, close + 1, separator);
    let cell = if doubled || stop != close + 1 {
        CellRange {
            start: open,
            end: stop,
            quoting: Quoting::Complex,
        }
    } else {
        CellRange {
            start: open + 1,
            end: close,
            quoting: Quoting::Plain,
        }
    };
    Some((cell, stop))
}

/// Drops the enclosing quotes, replaces each doubled quote by one, and keeps text after the closing
/// quote.
fn unquote(raw: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(raw.len());
    let mut bytes = raw.iter().skip(1).copied().peekable();
    while let Some(byte) = bytes.next() {
        if byte != b'"' {
            out.push(byte);
        } else if bytes.peek() == Some(&b'"') {
            out.push(byte);
            bytes.next();
        } else {
            out.extend(bytes);
            break;
        }
    }
    out
}

/// Comma if the first line has one outside quotes, else semicolon, else tab, else comma.
fn separator(input: &[u8]) -> u8 {
    let mut quoted = false;
    let mut seen = [false; 2];
    for &byte in input {
        match byte {
            b'"' => quoted = !quoted,
            b',' if !quoted => return b',',
            b';' if !quoted => seen[0] = true,
            b'\t' if !quoted => seen[1] = true,
            b'\n' | b'\r' if !quoted => break,
            _ => {}
        }
    }
    match seen {
        [true, _] => b';',
        [false, true] => b'\t',
        [false, false] => b',',
    }
}

#[cfg(test)]
pub(crate) mod tests;
