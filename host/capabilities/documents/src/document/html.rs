//! Reads the text, headings and tables of HTML.

mod css;
mod shown;

use crate::outline::Outline;
use crate::table::{NAME_BYTES_MAX, Row, Table};
use html5gum::{StartTag, State, Token, Tokenizer};
use shown::Shown;
use std::collections::{BTreeMap, BTreeSet};

/// The elements that can begin inside a word.
const INLINE: [&str; 21] = [
    "a", "abbr", "b", "bdi", "code", "del", "em", "font", "i", "input", "ins", "mark", "s",
    "small", "span", "strike", "strong", "sub", "sup", "u", "wbr",
];

pub(super) fn read(source: &str, outline: &mut Outline) {
    let mut tokens = Tokenizer::new(source);
    let mut page = Page {
        outline,
        text: String::new(),
        heading: None,
        nested: 0,
        grid: None,
        room: source.len(),
    };
    let (mut is_code, mut shown) = (false, Shown::new(source));
    while let Some(Ok(token)) = tokens.next() {
        match token {
            Token::String(part) if !is_code => {
                page.write(&shown.text(&String::from_utf8_lossy(&part)))
            }
            Token::StartTag(tag) => {
                if let Some(state) = state_after(&tag) {
                    tokens.set_state(state);
                }
                is_code = !tag.self_closing && matches!(tag.name.as_slice(), b"script" | b"style");
                page.tag(&String::from_utf8_lossy(&tag.name), Some(&tag));
                let own = shown.start(&tag, page.outline);
                page.write(&own);
            }
            Token::EndTag(tag) => {
                is_code = false;
                shown.end(&String::from_utf8_lossy(&tag.name));
                page.tag(&String::from_utf8_lossy(&tag.name), None);
            }
            _ => {}
        }
    }
    page.end_table();
}

/// As in a browser without scripts, `<noscript>` has markup. As in XHTML, `<script/>` has no content.
fn state_after(tag: &StartTag<()>) -> Option<State> {
    match tag.name.as_slice() {
        _ if tag.self_closing => None,
        b"script" => Some(State::ScriptData),
        b"style" | b"xmp" => Some(State::RawText),
        b"textarea" | b"title" => Some(State::RcData),
        _ => None,
    }
}

struct Page<'a> {
    outline: &'a mut Outline,
    /// The text since the last heading or cell began or ended.
    text: String,
    /// The level of the open heading.
    heading: Option<u8>,
    grid: Option<Grid>,
    /// The number of open tables inside a cell of the grid.
    nested: usize,
    /// The number of further places that merged cells may fill.
    room: usize,
}

#[derive(Default)]
struct Grid {
    rows: Vec<Row>,
    /// Whether the table has a `<th>`.
    is_labelled: bool,
    is_in_head: bool,
    /// Whether the open cell is a `<th>`, or begins in bold.
    is_bold: bool,
    declared: BTreeSet<(usize, usize)>,
    emphasized: BTreeSet<(usize, usize)>,
    /// The columns and rows that the open cell spans.
    open: Option<(usize, usize)>,
    /// The text of cells above, by the row and the column that they reach into.
    covered: BTreeMap<(usize, usize), String>,
}

impl Grid {
    /// Fills the next places of the last row if merged cells cover them.
    fn skip_covered(&mut self) {
        let number = self.rows.len();
        while let Some(row) = self.rows.last_mut()
            && let Some(text) = self.covered.remove(&(number, row.len()))
        {
            row.push(text);
        }
    }

    fn add(&mut self, text: String, (columns, rows): (usize, usize)) {
        let mut row = self.rows.pop().unwrap_or_default();
        let copy = if text.len() <= NAME_BYTES_MAX {
            text.as_str()
        } else {
            "…"
        };
        let places = (0..columns * rows).map(|place| {
            (
                self.rows.len() + place / columns,
                row.len() + place % columns,
            )
        });
        self.declared
            .extend(places.clone().filter(|_| self.is_in_head));
        self.emphasized.extend(places.filter(|_| self.is_bold));
        for place in 1..columns * rows {
            self.covered.insert(
                (
                    self.rows.len() + 1 + place / columns,
                    row.len() + place % columns,
                ),
                copy.to_owned(),
            );
        }
        row.push(text);
        self.rows.push(row);
        self.skip_covered();
    }
}

impl Page<'_> {
    fn write(&mut self, part: &str) {
        // Two struck pieces become one.
        let part = match part.strip_prefix("~~") {
            Some(rest) if self.text.ends_with("~~") => {
                self.text.truncate(self.text.len() - 2);
                rest
            }
            _ => part,
        };
        for c in part.chars() {
            if !c.is_whitespace() {
                self.text.push(c);
            } else if !self.text.is_empty() && !self.text.ends_with([' ', '\n']) {
                self.text.push(' ');
            }
        }
    }

    fn tag(&mut self, name: &str, start: Option<&StartTag<()>>) {
        match name {
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" if !self.is_in_data() => {
                self.end_table();
                self.heading = start.and_then(|_| name.trim_start_matches('h').parse().ok());
            }
            "table" if start.is_some() && self.is_in_data() => self.nested += 1,
            "table" if self.nested > 0 => self.nested -= 1,
            "tr" | "td" | "th" if self.nested > 0 => {
                self.write(if name == "tr" && start.is_none() {
                    "; "
                } else {
                    " "
                })
            }
            // Any other table around a table only serves the layout.
            "table" => {
                self.end_table();
                self.grid = start.map(|_| Grid::default());
            }
            "tr" | "td" | "th" if self.grid.is_some() => {
                self.end_text();
                let span = start.map(|tag| self.span(tag));
                match &mut self.grid {
                    Some(grid) if name == "tr" => {
                        grid.rows.extend(start.map(|_| Row::new()));
                        grid.skip_covered();
                    }
                    Some(grid) => {
                        grid.open = span;
                        grid.is_labelled |= name == "th";
                        grid.is_bold = name == "th";
                    }
                    None => {}
                }
            }
            "thead" | "tbody" | "tfoot" | "caption" if self.nested == 0 && self.grid.is_some() => {
                self.end_text();
                if let Some(grid) = &mut self.grid {
                    grid.is_in_head = name == "thead" && start.is_some();
                    grid.open = (name == "caption" && start.is_some() && grid.rows.is_empty())
                        .then_some((1, 1));
                }
            }
            "b" | "strong" if self.text.is_empty() => {
                self.grid.iter_mut().for_each(|grid| grid.is_bold = true)
            }
            "td" | "th" => self.text.push_str(if start.is_some() { "| " } else { " " }),
            "sub" if start.is_some() && self.text.ends_with(char::is_numeric) => {
                self.text.push('_')
            }
            "sup" if start.is_some() => self.text.push('^'),
            "sup" => self.write(" "),
            "label" => self.write(" "),
            name if INLINE.contains(&name) || self.text.is_empty() || self.text.ends_with('\n') => {
            }
            _ => self.text.push('\n'),
        }
    }

    /// A heading in a table of data, as opposed to one for the layout, is only the text of its cell.
    fn is_in_data(&self) -> bool {
        self.grid.as_ref().is_some_and(|grid| {
            grid.rows.iter().take(2).any(|row| row.len() > 1) || grid.is_labelled
        })
    }

    fn span(&mut self, tag: &StartTag<()>) -> (usize, usize) {
        let [columns, rows] = [b"colspan", b"rowspan"].map(|name| {
            let number = tag
                .attributes
                .get(name.as_slice())
                .and_then(|value| String::from_utf8_lossy(value).trim().parse().ok());
            number.unwrap_or(1_usize).clamp(1, 1000)
        });
        let Some(room) = self.room.checked_sub(columns * rows - 1) else {
            self.outline
                .lose("a table merges too many cells, so its columns may be shifted");
            return (1, 1);
        };
        self.room = room;
        (columns, rows)
    }

    fn end_text(&mut self) {
        let text = std::mem::take(&mut self.text);
        let line = format!("{}\n", text.trim());
        if let Some(grid) = &mut self.grid
            && let Some(span) = grid.open.take()
        {
            grid.add(text, span);
        } else if let Some(level) = self.heading.take() {
            self.outline.heading(level, &text, &line);
        } else if !text.is_empty() {
            self.outline.text(&line);
        }
    }

    fn end_table(&mut self) {
        self.end_text();
        if let Some(Grid {
            rows,
            declared,
            emphasized,
            ..
        }) = self.grid.take()
        {
            self.outline.table(Table {
                rows,
                declared,
                emphasized,
                ..Table::default()
            });
        }
    }
}
