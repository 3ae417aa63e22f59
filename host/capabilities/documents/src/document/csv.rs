//! Reads a table of separated values. Each field stays as it is written.

use crate::outline::Outline;
use crate::table::{Row, Table};
use csv::ReaderBuilder;

pub(super) fn read(text: &str, separator: Option<u8>, outline: &mut Outline) {
    // Excel takes the separator from such a line.
    let (separator, text) = match text
        .strip_prefix("sep=")
        .and_then(|rest| rest.split_once('\n'))
    {
        Some((own, rest)) => (own.bytes().next(), rest),
        None => (separator, text),
    };
    let rows = Vec::from_iter(rows(
        text,
        separator.or_else(|| guess(text)).unwrap_or(b','),
    ));
    if text.matches('"').count() % 2 == 1 && rows.iter().flatten().any(|field| field.contains('\n'))
    {
        outline.lose("a quotation mark is not closed, so several rows may be in one field");
    }
    outline.table(Table {
        rows,
        ..Table::default()
    });
}

fn rows(text: &str, separator: u8) -> impl Iterator<Item = Row> {
    let reader = ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.as_bytes());
    // With these settings, nothing can fail.
    reader.into_byte_records().flatten().flat_map(|row| {
        // The library skips empty lines, which separate tables.
        let start = row
            .position()
            .and_then(|start| text.get(start.byte() as usize..));
        let gap = start
            .unwrap_or_default()
            .bytes()
            .take_while(|byte| *byte == b'\n')
            .map(|_| Row::new());
        gap.chain([row
            .iter()
            .map(|field| String::from_utf8_lossy(field).into_owned())
            .collect()])
    })
}

/// The separator that gives the most rows of one width. A later one wins a tie, because commas also stand in numbers and names.
fn guess(text: &str) -> Option<u8> {
    b"|,;\t".iter().copied().max_by_key(|separator| {
        let mut widths = Vec::from_iter(
            rows(text, *separator)
                .take(50)
                .map(|row| row.len())
                .filter(|width| *width > 1),
        );
        widths.sort_unstable();
        widths.chunk_by(|a, b| a == b).map(<[_]>::len).max()
    })
}
