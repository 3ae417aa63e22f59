//! Divides the pages of a PDF into headings, texts and tables. Large type makes a heading.

use super::drawing::Drawing;
use super::grid::Grid;
use super::phrase::{Phrase, bounds, gap, overlap, rows};
use super::{aligned, blocks, ruled};
use crate::outline::Outline;
use manes_search::PASSAGE_BYTES_MAX;
use pdfrum_common::kurbo::Rect;
use std::collections::{BTreeMap, BTreeSet};

const HEADING_BYTES_MAX: usize = 200;
const TITLE_BYTES_MAX: usize = 120;
const TITLE_LINES_MAX: usize = 3;

#[derive(Default)]
pub(super) struct Page {
    pub(super) phrases: Vec<Phrase>,
    pub(super) drawing: Drawing,
    /// The texts of its annotations.
    pub(super) notes: Vec<String>,
    pub(super) lacks_note: bool,
    /// Whether the phrases are all the text that a viewer shows.
    pub(super) is_whole: bool,
}

/// The size in which most of the text is set.
fn usual_size(pages: &[Page]) -> u8 {
    let mut bytes = BTreeMap::<u8, usize>::new();
    for phrase in pages.iter().flat_map(|page| &page.phrases) {
        if let Some(size) = phrase.size {
            *bytes.entry(size).or_default() += phrase.text.len();
        }
    }
    bytes
        .into_iter()
        .max_by_key(|(_, bytes)| *bytes)
        .map_or(0, |(size, _)| size)
}

/// The size of a line that can be a heading.
fn large(line: &[&Phrase], usual: u8) -> Option<u8> {
    let size = line.iter().filter_map(|phrase| phrase.size).min();
    size.filter(|size| f32::from(*size) > f32::from(usual) * 1.15 && line.len() < 3)
}

fn joined(line: &[&Phrase], gap: &str) -> String {
    Vec::from_iter(line.iter().map(|phrase| phrase.text.as_str())).join(gap)
}

pub(super) fn arrange(pages: &[Page], outline: &mut Outline) {
    let usual = usual_size(pages);
    let mut before = None::<(&Page, Vec<Grid>)>;
    for (number, page) in (1..).zip(pages) {
        outline.page(number);
        let mut free = Vec::from_iter(&page.phrases);
        let mut grids = ruled::find(&mut free, &page.drawing);
        let is_heading = |row: &[&Phrase]| {
            large(row, usual).is_some()
                && (row.len() == 1 || row.first().is_some_and(|number| number.is_amount()))
        };
        let neighbour = before
            .as_ref()
            .map(|(earlier, _)| *earlier)
            .or(pages.get(1));
        let margins = page.margins(neighbour.unwrap_or(&Page::default()));
        free.retain(|phrase| !margins.contains(&phrase.id));
        let frames = Vec::from_iter(grids.iter().map(|grid| grid.area));
        for block in blocks::find(&free, &page.drawing, is_heading)
            .into_iter()
            .flat_map(|block| blocks::beside(block, &page.drawing))
        {
            for rows in block.chunk_by(|a, b| {
                !frames
                    .iter()
                    .any(|frame| bounds(a).union(bounds(b)).contains(frame.center()))
            }) {
                grids.extend(aligned::grids(rows, &page.drawing));
            }
        }
        if let Some((earlier, old)) = &before {
            for grid in grids
                .iter_mut()
                .filter(|grid| page.begins_with(grid, earlier))
            {
                let mut open = old.iter().filter(|last| earlier.ends_with(last, page));
                if let Some(continued) = open.find_map(|last| grid.continuing(last)) {
                    *grid = continued;
                }
            }
        }
        grids.retain(|grid| grid.height() > 1);
        page.write(&mut grids, usual, outline);
        before = Some((page, grids));
    }
}

impl Page {
    /// Whether a phrase of a neighbouring page is a page number, a running head or a note that a table goes on.
    fn is_furniture(&self, phrase: &Phrase) -> bool {
        let words = |phrase: &Phrase| {
            let words = phrase
                .text
                .split([' ', '/'])
                .filter(|word| word.len() > 3 || word.contains(char::is_alphabetic));
            String::from_iter(words).to_lowercase()
        };
        let own = words(phrase);
        let is_twin = |other: &Phrase| {
            (other.area.y0 - phrase.area.y0).abs() < 3.0
                && (other.text == phrase.text || own.contains("page") && words(other) == own)
        };
        ["", "page", "pageof"].contains(&&*own)
            || own.contains("continued")
            || own.contains("(cont")
            || self.phrases.iter().any(is_twin)
    }

    /// The ids of the running head and the footer, which could pass for rows of a table.
    fn margins(&self, neighbour: &Self) -> Vec<usize> {
        let rows = rows(&self.phrases);
        let ends = [
            rows.first().zip(rows.get(1)),
            rows.last().zip(rows.iter().nth_back(1)),
        ];
        let margins = ends.into_iter().flatten().filter(|(outer, inner)| {
            let is_numbered = outer.iter().any(|phrase| phrase.text.starts_with("Page "));
            gap(outer, inner) > 1.2
                && outer.len() <= 3
                && (is_numbered
                    || outer.len() < inner.len()
                        && outer.iter().all(|phrase| neighbour.is_furniture(phrase)))
        });
        margins
            .flat_map(|(outer, _)| outer.iter().map(|phrase| phrase.id))
            .collect()
    }

    fn begins_with(&self, grid: &Grid, earlier: &Self) -> bool {
        self.phrases
            .iter()
            .all(|phrase| phrase.area.center().y > grid.area.y0 || earlier.is_furniture(phrase))
    }

    fn ends_with(&self, grid: &Grid, next: &Self) -> bool {
        let letters = |phrase: &Phrase| phrase.text.replace(char::is_numeric, "");
        let is_footer = |own: &Phrase| {
            next.phrases.iter().any(|other| {
                (other.area.y0 - own.area.y0).abs() < 3.0 && letters(other) == letters(own)
            })
        };
        self.phrases.iter().all(|phrase| {
            phrase.area.center().y < grid.area.y1 || next.is_furniture(phrase) || is_footer(phrase)
        })
    }

    /// Gives a grid the short lines directly above it, or else the note between it and a title that stands out. Returns the id of the phrase behind which it is read.
    fn entitle(&self, grid: &mut Grid, taken: &mut BTreeSet<usize>, usual: u8) -> usize {
        let area = grid.area;
        let above = rows(self.phrases.iter().filter(|phrase| {
            phrase.area.center().y < area.y0 && overlap(phrase.extent(), (area.x0, area.x1)) > 0.0
        }));
        let (mut top, mut place) = (
            area.y0,
            grid.phrases.iter().copied().min().unwrap_or_default(),
        );
        let mut note = None::<Vec<&Phrase>>;
        for lines in above
            .chunk_by(|a, b| {
                gap(a, b) < 0.6
                    && large(a, usual) == large(b, usual)
                    && a.first().map(|a| a.style.is_bold) == b.first().map(|b| b.style.is_bold)
            })
            .rev()
        {
            let phrases = lines.concat();
            if top - bounds(&phrases).y1 > 3.0 * f64::from(usual)
                || phrases.iter().any(|phrase| taken.contains(&phrase.id))
            {
                break;
            }
            let text = joined(&phrases, " ");
            let is_heading = lines.iter().any(|line| large(line, usual).is_some());
            let is_row = lines.iter().any(|line| line.len() > 2);
            let is_title = !is_heading
                && !is_row
                && text.len() <= TITLE_BYTES_MAX
                && !text.ends_with('.')
                && grid.titles.len() + lines.len() <= TITLE_LINES_MAX;
            if let Some(note) = note.take() {
                if !is_heading && !phrases.iter().all(|phrase| phrase.style.is_bold) {
                    break;
                }
                grid.titles.insert(0, joined(&note, " "));
                taken.extend(note.iter().map(|phrase| phrase.id));
            }
            place = phrases
                .iter()
                .map(|phrase| phrase.id)
                .max()
                .unwrap_or(place);
            if is_title {
                grid.titles.insert(0, text);
                taken.extend(phrases.iter().map(|phrase| phrase.id));
            } else if top == area.y0 && !is_heading && !is_row && text.len() <= PASSAGE_BYTES_MAX {
                note = Some(phrases.clone());
            } else {
                break;
            }
            top = bounds(&phrases).y0;
        }
        place
    }

    fn write(&self, grids: &mut [Grid], usual: u8, outline: &mut Outline) {
        let mut taken =
            BTreeSet::from_iter(grids.iter().flat_map(|grid| grid.phrases.iter().copied()));
        let mut parts = Vec::from_iter(grids.iter_mut().map(|grid| {
            (
                self.entitle(grid, &mut taken, usual),
                grid.area,
                Part::Table(grid),
            )
        }));
        let free = Vec::from_iter(
            self.phrases
                .iter()
                .filter(|phrase| !taken.contains(&phrase.id)),
        );
        let places = Vec::from_iter(parts.iter().map(|(place, ..)| *place));
        let texts = free.chunk_by(|a, b| !places.iter().any(|place| (a.id..b.id).contains(place)));
        parts.splice(..0, texts.flat_map(|text| paragraphs(text, usual)));
        let headings = parts
            .iter()
            .filter(|(.., part)| matches!(part, Part::Heading(..)));
        let headings = Vec::from_iter(headings.map(|(place, area, _)| (*place, *area)));
        parts.sort_by_cached_key(|(place, area, part)| {
            let heading = own_heading(part, *place, *area, &headings);
            (heading, Some(*place) < heading, *place)
        });
        for (.., part) in parts {
            match part {
                Part::Heading(size, title) => outline.heading(u8::MAX - size, &title, &title),
                Part::Text(text) => outline.text(&text),
                Part::Table(grid) => outline.table(grid.table()),
            }
        }
        for note in &self.notes {
            outline.text(&(note.replace('\r', "\n") + "\n"));
        }
    }
}

enum Part<'a> {
    Heading(u8, String),
    Text(String),
    Table(&'a Grid),
}

/// The heading that was drawn last holds, unless it stands below the area, or another one stands in between.
fn own_heading(
    part: &Part<'_>,
    place: usize,
    area: Rect,
    headings: &[(usize, Rect)],
) -> Option<usize> {
    let shares_column = |other: &Rect| overlap((other.x0, other.x1), (area.x0, area.x1)) > 0.0;
    let drawn = headings
        .iter()
        .rfind(|(id, _)| *id <= place)
        .filter(|(_, own)| own.y0 < area.y1 || !shares_column(own));
    let above = headings
        .iter()
        .filter(|(_, own)| own.center().y < area.y0 && shares_column(own));
    let nearest = match part {
        Part::Heading(..) => return Some(place),
        // Unlike a text, a table with a heading close above it does not go on from another column.
        Part::Table(_)
            if above
                .clone()
                .any(|(_, own)| area.y0 - own.y1 < own.height() * 4.0) =>
        {
            above.chain(drawn.filter(|(_, own)| own.y1 < area.y0))
        }
        _ => above.chain(drawn),
    };
    nearest
        .max_by(|a, b| a.1.y1.total_cmp(&b.1.y1))
        .map(|(id, _)| *id)
}

/// The runs of lines that stand close together, each with the id of its first phrase and its area.
fn paragraphs<'a>(phrases: &[&Phrase], usual: u8) -> Vec<(usize, Rect, Part<'a>)> {
    let lines = Vec::from_iter(phrases.chunk_by(|a, b| a.line == b.line));
    let runs = lines.chunk_by(|a, b| large(a, usual) == large(b, usual) && gap(a, b) < 2.0);
    let parts = runs.filter_map(|run| {
        let text = |gap| String::from_iter(run.iter().map(|line| joined(line, gap) + "\n"));
        let title = text(" ");
        let is_title = run.len() <= TITLE_LINES_MAX
            && title.len() <= HEADING_BYTES_MAX
            && title.matches(char::is_alphabetic).count() > 1;
        let first = run.first()?;
        let part = match large(first, usual) {
            Some(size) if is_title => Part::Heading(size, title),
            _ => Part::Text(text(" | ")),
        };
        Some((first.first()?.id, bounds(&run.concat()), part))
    });
    parts.collect()
}
