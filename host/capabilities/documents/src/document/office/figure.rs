//! Carries charts and other drawings past `anydoc`, which sees only a mark in the place of each.

use crate::outline::Outline;
use crate::table::{NAME_BYTES_MAX, Table};
use manes_search::PASSAGE_BYTES_MAX;

const MARK: &str = "\u{e000}figure ";

#[derive(Default)]
pub(super) struct Figure {
    /// For a figure outside the text, such as the name of its sheet.
    pub(super) heading: Option<String>,
    pub(super) text: String,
    pub(super) tables: Vec<Table>,
}

impl From<String> for Figure {
    fn from(text: String) -> Self {
        Self {
            text,
            ..Self::default()
        }
    }
}

#[derive(Default)]
pub(super) struct Figures {
    waiting: Vec<Option<Figure>>,
    reached: Vec<Figure>,
}

impl Figures {
    /// Returns the text for the paragraph that marks the figure's place.
    pub(super) fn add(&mut self, figure: Figure) -> String {
        let mark = format!("{MARK}{}", self.waiting.len());
        self.waiting.push(Some(figure));
        mark
    }

    /// Returns the text of a paragraph, unless it is a mark.
    pub(super) fn pass(&mut self, text: String) -> String {
        let Some(number) = text
            .trim_matches('~')
            .strip_prefix(MARK)
            .and_then(|rest| rest.parse::<usize>().ok())
        else {
            return text;
        };
        self.reached
            .extend(self.waiting.get_mut(number).and_then(Option::take));
        String::new()
    }

    /// Writes the figures whose marks have been passed.
    pub(super) fn write(&mut self, outline: &mut Outline) {
        for figure in self.reached.drain(..) {
            if let Some(name) = figure.heading {
                outline.heading(1, &name, "");
            }
            let caption = figure.text + "\n\n";
            if figure.tables.is_empty() {
                outline.text(caption.trim_start());
            }
            for mut table in figure.tables {
                // Each passage of a long table needs the title.
                let size: usize = table
                    .rows
                    .iter()
                    .flatten()
                    .map(|cell| cell.len() + " | ".len())
                    .sum();
                if size > PASSAGE_BYTES_MAX / 2
                    && let Some(corner) =
                        table.rows.first_mut().and_then(|header| header.first_mut())
                    && let Some(title) = caption
                        .lines()
                        .next()
                        .filter(|title| title.len() <= NAME_BYTES_MAX / 2)
                {
                    *corner += &format!(" ({title})");
                }
                outline.text(&caption);
                outline.table(table);
            }
        }
    }

    /// Writes the figures that have no place in the text.
    pub(super) fn finish(mut self, outline: &mut Outline) {
        self.reached.extend(self.waiting.drain(..).flatten());
        self.write(outline);
    }
}
