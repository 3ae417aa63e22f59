//! Writes a section as texts that each stand by themselves.

use super::cell::Kind;
use super::line::Line;
use super::names::names;
use super::sections::Section;
use super::{NAME_BYTES_MAX, Row, groups};
use manes_search::{PASSAGE_BYTES_MAX, passages, pieces};

const NO_HEADER: &str = "(The header of these rows is not known.)\n";
const CAPTION_BYTES_MAX: usize = 360;
/// Of a longer note above a table, each text repeats only the beginning.
const TITLE_BYTES_MAX: usize = 240;
const LABELS_BYTES_MAX: usize = 260;

/// Writes the sections of one grid. Short ones without a header share a text.
pub(super) fn write(sections: &[Section<'_>]) -> Vec<String> {
    let (mut texts, mut may_join) = (Vec::<String>::new(), false);
    let is_alone = sections
        .iter()
        .filter(|section| !section.body.is_empty())
        .count()
        < 2;
    for section in sections {
        let own = write_section(section, is_alone);
        let is_loose = own.len() == 1 && section.header.is_empty() && section.earlier.is_empty();
        match (texts.last_mut(), own.first()) {
            (Some(last), Some(text))
                if may_join && is_loose && last.len() + text.len() + 1 < PASSAGE_BYTES_MAX =>
            {
                last.extend(["\n\n", text])
            }
            _ => texts.extend(own),
        }
        may_join = is_loose;
    }
    texts
}

fn write_section(section: &Section<'_>, is_alone: bool) -> Vec<String> {
    let titles = Vec::from_iter(section.titles.iter().map(plain));
    let caption = caption(section.titles.iter());
    let mut texts = Vec::new();
    if caption != titles.concat() || section.body.is_empty() {
        texts.extend(passages(&titles.concat()).map(str::to_owned));
    }
    let mut lead = Lead {
        caption,
        columns: columns(section),
        ..Lead::default()
    };
    let top = lead.clone();
    lead.rows.extend(
        names(section.header)
            .into_iter()
            .map(|names| (String::new(), names)),
    );
    lead.is_numbered = section.header.is_empty() && !is_alone;
    lead.add_surroundings(section.earlier);
    // A table that fits into one text needs no explanation.
    let short = Some(section.body).filter(|body| body.len() < PASSAGE_BYTES_MAX / 4);
    let whole = short
        .map(|body| lead.texts(body))
        .filter(|texts| texts.len() < 2);
    let count = if whole.is_none() && section.header.is_empty() {
        surroundings(section.body)
    } else {
        0
    };
    let (first, body) = section.body.split_at(count);
    let rest = whole.unwrap_or_else(|| {
        lead.is_numbered = section.header.is_empty();
        lead.add_surroundings(first);
        write_groups(body, lead, section.titles)
    });
    // A row that is spread over several texts shows only some columns of the rows above it.
    for (lines, is_numbered) in [(section.header, false), (first, true)] {
        if !lines
            .iter()
            .flat_map(Line::values)
            .all(|value| rest.iter().take(100).any(|text| text.contains(value)))
        {
            texts.extend(
                Lead {
                    is_numbered,
                    ..top.clone()
                }
                .texts(lines),
            );
        }
    }
    [texts, rest].concat()
}

/// The number of first rows that each text repeats, because they may be a header after all.
fn surroundings(body: &[Line]) -> usize {
    let count = body
        .iter()
        .take(4)
        .position(|line| line.count(Kind::Amount) > 0)
        .map_or(1, |first| first + 1);
    let is_short = |line: &&Line| line.values().all(|text| text.len() <= NAME_BYTES_MAX);
    body.iter()
        .take(count.min(body.len() - 1))
        .take_while(is_short)
        .count()
}

/// The columns that the section uses. A column that is merged with its neighbour in every row is left out.
fn columns(section: &Section<'_>) -> Vec<usize> {
    let rows = section.body.iter().filter(|line| !line.is_label());
    let lines = Vec::from_iter(section.header.iter().chain(section.earlier).chain(rows));
    let width = lines
        .iter()
        .map(|line| line.cells.len())
        .max()
        .unwrap_or_default();
    let is_used = |column: usize| lines.iter().any(|line| !line.text(column).is_empty());
    let is_copy = |column: usize| {
        column > 0
            && lines.iter().all(|line| {
                line.text(column) == line.text(column - 1) && line.kind(column) < Kind::Period
            })
    };
    (0..width)
        .filter(|column| is_used(*column) && (section.header.is_empty() || !is_copy(*column)))
        .collect()
}

/// Writes rows below the labels of their groups.
fn write_groups(body: &[Line], mut lead: Lead, titles: &[Line]) -> Vec<String> {
    // A row that is spread over several texts leaves only some names of columns in the last one.
    let (mut texts, mut is_whole) = (Vec::<String>::new(), false);
    for group in groups::split(body, titles) {
        if group.continues
            && let Some(last) = texts.last_mut()
        {
            let rows = String::from_iter(
                group
                    .rows
                    .iter()
                    .map(|line| format!("\n{}", lead.line(line))),
            );
            if last.len() + rows.len() <= PASSAGE_BYTES_MAX && is_whole {
                *last += &rows;
                continue;
            }
        }
        lead.caption = caption(group.titles.iter().copied());
        let note = |line: &&Line| {
            format!(
                "(Further up, row {} says: {})\n",
                line.number,
                plain(line).trim_end()
            )
        };
        let labels = group.labels.iter().map(|line| lead.line(line) + "\n");
        let written = Vec::from_iter(group.notes.iter().map(note).chain(labels));
        let kept = fitting(&written, LABELS_BYTES_MAX);
        lead.labels.clear();
        if kept.len() < written.len() || group.rows.is_empty() {
            texts.extend(lead.texts(group.labels));
        }
        lead.labels = kept.concat();
        texts.extend(lead.texts(group.rows));
        is_whole = texts
            .last()
            .is_some_and(|text| text.starts_with(&lead.top()));
    }
    texts
}

fn plain(line: &Line) -> String {
    Vec::from_iter(line.values()).join(" ") + "\n"
}

fn caption<'a>(titles: impl Iterator<Item = &'a Line>) -> String {
    let mut titles = Vec::from_iter(titles.map(plain));
    if titles.concat().len() > CAPTION_BYTES_MAX {
        for title in titles
            .iter_mut()
            .filter(|title| title.len() > TITLE_BYTES_MAX)
        {
            // A cut inside a word could change a number.
            let begin = title.split_at(title.floor_char_boundary(TITLE_BYTES_MAX)).0;
            *title = begin
                .rsplit_once(' ')
                .map_or(begin, |(words, _)| words)
                .to_owned()
                + " …\n";
        }
    }
    fitting(&titles, CAPTION_BYTES_MAX).concat()
}

/// As many of the last texts as fit.
fn fitting(texts: &[String], mut room: usize) -> Vec<&str> {
    let fits = |text: &&str| {
        room.checked_sub(text.len())
            .map(|rest| room = rest)
            .is_some()
    };
    let mut kept = Vec::from_iter(texts.iter().rev().map(String::as_str).filter(fits));
    kept.reverse();
    kept
}

/// Joins as many lines below each copy of `top` as a passage can take.
fn pack<'a>(top: &str, lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut texts: Vec<String> = Vec::new();
    for line in lines {
        match texts.last_mut() {
            Some(text) if text.len() + line.len() < PASSAGE_BYTES_MAX => text.extend(["\n", line]),
            _ => texts.push(format!("{top}{line}")),
        }
    }
    texts
}

fn bars<'a>(cells: impl IntoIterator<Item = &'a str>) -> String {
    cells
        .into_iter()
        .fold("|".to_owned(), |line, cell| line + " " + cell + " |")
}

/// What each text of a table begins with.
#[derive(Default, Clone)]
struct Lead {
    caption: String,
    /// The header or the surroundings, each row with its position.
    rows: Vec<(String, Row)>,
    /// The names of the current group.
    labels: String,
    is_numbered: bool,
    columns: Vec<usize>,
}

impl Lead {
    fn position(&self, line: &Line) -> String {
        if self.is_numbered {
            format!("row {}: ", line.number)
        } else {
            String::new()
        }
    }

    fn add_surroundings(&mut self, lines: &[Line]) {
        for line in lines {
            let cells = line.cells.iter().map(|cell| cell.text.to_string());
            self.rows.push((self.position(line), cells.collect()));
        }
    }

    fn line(&self, line: &Line) -> String {
        let cells = match line.start() {
            Some(start)
                if line.is_label()
                    && (line.filled().count() == 1
                        || line.text(start).len() > 4
                        || !self.columns.contains(&start))
                    && (self.columns.first() >= Some(&start) && self.columns.len() != 2
                        || !self.columns.contains(&start)
                        || self.columns.len() > 3
                            && line.filled().count() + 1 >= self.columns.len()) =>
            {
                bars([line.text(start)])
            }
            _ => bars(self.columns.iter().map(|column| line.text(*column))),
        };
        self.position(line) + &cells
    }

    fn top(&self) -> String {
        self.above(self.columns.iter().copied())
    }

    fn texts(&self, lines: &[Line]) -> Vec<String> {
        let top = self.top();
        let lines = Vec::from_iter(lines.iter().map(|line| (line, self.line(line))));
        let fits = |text: &str| top.len() + text.len() <= PASSAGE_BYTES_MAX;
        let runs = lines.chunk_by(|(_, a), (_, b)| fits(a) && fits(b));
        runs.flat_map(|run| match run {
            [(line, text)] if !fits(text) => self.divide(line),
            _ => {
                // Single texts may be the details of the row above them.
                let units = run
                    .chunk_by(|_, (next, _)| next.is_label())
                    .flat_map(|unit| {
                        let lines = Vec::from_iter(unit.iter().map(|(_, text)| text.clone()));
                        Some(lines.join("\n"))
                            .filter(|whole| fits(whole))
                            .map_or(lines, |whole| vec![whole])
                    });
                pack(&top, Vec::from_iter(units).iter().map(String::as_str))
            }
        })
        .collect()
    }

    fn above(&self, columns: impl Iterator<Item = usize> + Clone) -> String {
        let mut text = self.caption.clone() + if self.is_numbered { NO_HEADER } else { "" };
        for (position, row) in &self.rows {
            let cells = columns
                .clone()
                .map(|column| row.get(column).map_or("", String::as_str));
            if cells.clone().any(|cell| !cell.is_empty()) {
                text.extend([position, &bars(cells), "\n"]);
            }
        }
        text + &self.labels
    }

    /// Spreads a long row over several texts. Each repeats its first cells if they are short, since they usually identify it.
    fn divide(&self, line: &Line) -> Vec<String> {
        let with = |cells: &[(usize, &str)]| {
            self.above(cells.iter().map(|(column, _)| *column))
                + &self.position(line)
                + &bars(cells.iter().map(|(_, cell)| *cell))
        };
        let mut filled = Vec::from_iter(line.filled().map(|(column, cell)| (column, &*cell.text)));
        if line.is_label() {
            filled.truncate(1);
        } else {
            filled.retain(|(column, _)| self.columns.binary_search(column).is_ok());
        }
        let mut bytes = 0;
        let keys = filled
            .iter()
            .take(3)
            .enumerate()
            .take_while(|(place, (column, cell))| {
                bytes += cell.len();
                bytes <= NAME_BYTES_MAX && (*place < 2 || line.kind(*column) != Kind::Amount)
            });
        let keys = keys.count();
        let (key, rest) = filled.split_at(keys);
        let (mut texts, mut cells) = (Vec::new(), key.to_vec());
        for &(column, cell) in rest {
            let room =
                PASSAGE_BYTES_MAX.saturating_sub(with(&[key, &[(column, "")]].concat()).len());
            for piece in pieces(cell, room.max(NAME_BYTES_MAX)) {
                if cells.len() > keys
                    && with(&[&cells[..], &[(column, piece)]].concat()).len() > PASSAGE_BYTES_MAX
                {
                    texts.push(with(&cells));
                    cells.truncate(keys);
                }
                cells.push((column, piece));
            }
        }
        texts.push(with(&cells));
        texts
    }
}
