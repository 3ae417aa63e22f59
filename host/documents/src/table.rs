//! Cuts a table into texts that each repeat its header, and in which each value stays below the name of its column.

use manes_search::{PASSAGE_BYTES_MAX, pieces};

/// A longer cell is a text, and not the name of a column or a row.
pub(crate) const NAME_BYTES_MAX: usize = 160;
const HEADER_ROWS_MAX: usize = 3;

/// The cells of a row. A merged cell stands in each of its places.
pub(crate) type Row = Vec<String>;

#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) rows: Vec<Row>,
    /// The number of rows that the file marks as the header. With 0, the header is inferred.
    pub(crate) header_rows: usize,
}

impl Table {
    pub(crate) fn pieces(mut self) -> Vec<String> {
        for cell in self.rows.iter_mut().flatten() {
            *cell = Vec::from_iter(cell.split_whitespace())
                .join(" ")
                .replace('|', "\\|");
        }
        let mut texts = Vec::new();
        for rows in separate(self.rows) {
            let marked = std::mem::take(&mut self.header_rows);
            let (titles, rows) = rows.split_at(if marked > 0 { 0 } else { title_rows(&rows) });
            let mut caption =
                String::from_iter(titles.iter().map(|row| values(row).join(" ") + "\n"));
            if caption.len() > NAME_BYTES_MAX {
                texts.extend(
                    pieces(&std::mem::take(&mut caption), PASSAGE_BYTES_MAX).map(str::to_owned),
                );
            }
            let (header, body) = rows.split_at(header_rows(rows, marked));
            let width = rows.iter().map(Vec::len).max().unwrap_or_default();
            let names = Row::from_iter((0..width).map(|column| name(header, column)));
            let lead = Lead { caption, names };
            for group in groups(body) {
                texts.extend(lead.texts(group));
            }
        }
        texts
    }
}

/// Joins as many lines below each copy of `top` as a passage can take.
pub(crate) fn pack<'a>(top: &str, lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut texts: Vec<String> = Vec::new();
    for line in lines {
        match texts.last_mut() {
            Some(text) if text.len() + line.len() < PASSAGE_BYTES_MAX => text.extend(["\n", line]),
            _ => texts.push(format!("{top}{line}")),
        }
    }
    texts
}

/// Whether a cell is an amount, a date or the like. A year is none, because it often names a column.
pub(crate) fn is_figure(cell: &str) -> bool {
    let is_year = cell
        .parse()
        .is_ok_and(|year: u16| (1950..2100).contains(&year));
    !is_year && cell.matches(char::is_numeric).count() > cell.matches(char::is_alphabetic).count()
}

fn has_figure(row: &Row) -> bool {
    row.iter().any(|cell| is_figure(cell))
}

/// The filled cells, in which a merged one counts once.
fn values<'a>(cells: impl IntoIterator<Item = &'a String>) -> Vec<&'a str> {
    let mut values = Vec::from_iter(
        cells
            .into_iter()
            .map(String::as_str)
            .filter(|cell| !cell.is_empty()),
    );
    values.dedup_by(|a, b| a == b && !is_figure(a));
    values
}

/// A sheet can hold several tables. Another one begins after an empty row, with names that have a title or stand above amounts.
fn separate(rows: Vec<Row>) -> Vec<Vec<Row>> {
    let mut tables: Vec<Vec<Row>> = Vec::new();
    for block in rows
        .split(|row| values(row).is_empty())
        .filter(|block| !block.is_empty())
    {
        let first = block.get(title_rows(block));
        let has_names =
            block.len() > 1 && first.is_some_and(|row| values(row).len() > 1 && !has_figure(row));
        let is_amount = |cell: &String| is_figure(cell) && !cell.starts_with(char::is_alphabetic);
        let is_apart = title_rows(block) > 0
            && block.len() > 2
            && tables
                .last()
                .is_some_and(|table| table.iter().any(has_figure))
            || block.iter().take(3).flatten().any(is_amount);
        let has_data = |table: &[Row]| table.iter().any(|row| values(row).len() > 1);
        match tables.last_mut() {
            Some(table) if !(has_names && has_data(table) && is_apart) => {
                table.extend_from_slice(block)
            }
            _ => tables.push(block.to_vec()),
        }
    }
    tables
}

/// Whether a row may name the rows below it, as a group or as a further header. It is repeated below the header, since it may also be data.
fn is_label(row: &Row, next: &Row) -> bool {
    let is_alone = values(row).len() == 1
        && values(next).len() > 1
        && row.first().is_some_and(|cell| !cell.is_empty());
    !has_figure(row) && (is_alone || (values(row).len() >= values(next).len() && has_figure(next)))
}

/// Divides rows before each label.
fn groups(rows: &[Row]) -> impl Iterator<Item = &[Row]> {
    let mut following = rows.iter().skip(2);
    rows.chunk_by(move |_, row| !following.next().is_some_and(|next| is_label(row, next)))
}

/// The number of rows above the header, which fill much less of the table's width.
fn title_rows(rows: &[Row]) -> usize {
    let filled = |row: &Row| match values(row).len() {
        1 => 1,
        _ => row.iter().filter(|cell| !cell.is_empty()).count(),
    };
    let mut widths = Vec::from_iter(rows.iter().take(50).map(filled).filter(|width| *width > 1));
    widths.sort_unstable();
    let usual = widths.get(widths.len() / 2).copied().unwrap_or_default();
    rows.iter()
        .take_while(|row| {
            filled(row) <= 2
                && (filled(row) * 2 <= usual
                    || (usual > 2
                        && values(*row)
                            .first()
                            .is_some_and(|label| label.ends_with(':'))))
        })
        .count()
}

/// Whether a row names the columns below a merged cell. A row of data would have a name of its own in the first column.
fn divides([above, row]: &[Row; 2]) -> bool {
    let mut pairs = above.array_windows().zip(row.array_windows());
    let has_own_name = row.first().is_some_and(|name| !name.is_empty())
        && row.first() != above.first()
        && above.first() != above.get(1)
        && above.first().is_some_and(|name| !name.is_empty());
    pairs.any(|([a, b], [c, d])| a == b && !a.is_empty() && c != d)
        && !has_figure(row)
        && !has_own_name
}

fn header_rows(rows: &[Row], marked: usize) -> usize {
    let inferred = 1 + rows
        .array_windows()
        .take_while(|pair| divides(pair))
        .count();
    let most = marked
        .max(inferred)
        .min(HEADER_ROWS_MAX)
        .min(rows.len().saturating_sub(1));
    rows.iter()
        .take(most)
        .take_while(|row| row.iter().all(|cell| cell.len() <= PASSAGE_BYTES_MAX / 2))
        .count()
}

fn name(header: &[Row], column: usize) -> String {
    let mut names = values(header.iter().filter_map(|row| row.get(column)));
    names.dedup();
    names.join(" / ")
}

fn line(cells: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    cells.into_iter().fold("|".to_owned(), |line, cell| {
        line + " " + cell.as_ref() + " |"
    })
}

/// What each text of a table begins with.
struct Lead {
    caption: String,
    names: Row,
}

impl Lead {
    fn texts(&self, group: &[Row]) -> Vec<String> {
        let mut top = self.above(0..self.names.len());
        let lines = Vec::from_iter(group.iter().map(|row| (row, line(row))));
        let rows = match lines.as_slice() {
            [(row, label), rest @ ..]
                if rest.first().is_some_and(|(next, line)| {
                    is_label(row, next) && top.len() + label.len() + line.len() < PASSAGE_BYTES_MAX
                }) =>
            {
                top.extend([label, "\n"]);
                rest
            }
            all => all,
        };
        let fits = |line: &str| top.len() + line.len() <= PASSAGE_BYTES_MAX;
        let runs = rows.chunk_by(|(_, a), (_, b)| fits(a) && fits(b));
        runs.flat_map(|run| match run {
            [(row, line)] if !fits(line) => self.divide(row),
            _ => pack(&top, run.iter().map(|(_, line)| line.as_str())),
        })
        .collect()
    }

    fn above(&self, columns: impl Iterator<Item = usize>) -> String {
        let names = Vec::from_iter(columns.filter_map(|column| self.names.get(column)));
        match names.iter().all(|name| name.is_empty()) {
            true => self.caption.clone(),
            false => format!("{}{}\n", self.caption, line(names)),
        }
    }

    fn with(&self, cells: &[(usize, &str)]) -> String {
        self.above(cells.iter().map(|(column, _)| *column))
            + &line(cells.iter().map(|(_, cell)| cell))
    }

    /// Spreads a long row over several texts. Each repeats its first two cells if they are short, since they usually identify it.
    fn divide(&self, row: &Row) -> Vec<String> {
        let filled = Vec::from_iter(
            row.iter()
                .map(String::as_str)
                .enumerate()
                .filter(|(_, cell)| !cell.is_empty()),
        );
        let keys = filled
            .iter()
            .take(2)
            .take_while(|(_, cell)| cell.len() <= NAME_BYTES_MAX / 2)
            .count();
        let (key, rest) = filled.split_at(keys);
        let (mut texts, mut cells) = (Vec::new(), key.to_vec());
        for &(column, cell) in rest {
            let room =
                PASSAGE_BYTES_MAX.saturating_sub(self.with(&[key, &[(column, "")]].concat()).len());
            for piece in pieces(cell, room.max(NAME_BYTES_MAX)) {
                if cells.len() > keys
                    && self.with(&[&cells[..], &[(column, piece)]].concat()).len()
                        > PASSAGE_BYTES_MAX
                {
                    texts.push(self.with(&cells));
                    cells.truncate(keys);
                }
                cells.push((column, piece));
            }
        }
        texts.push(self.with(&cells));
        texts
    }
}
