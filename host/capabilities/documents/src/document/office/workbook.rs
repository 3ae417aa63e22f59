//! Reads what `anydoc` drops from the sheets of an `.xlsx`: declared tables, emphasis, struck text, symbols, and whether a formula was calculated.

use super::grid::{ANCHOR, separated};
use super::part::{Part, Parts};
use super::runs::{SIGN_FONTS, glyph};
use super::sheet::defines;
use super::visible::Doubts;
use super::xml::{Edit, at, child, is_on, is_true, parse, value};
use crate::outline::Outline;
use crate::table::{Area, Table};
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const COLUMNS_MAX: usize = 16_384;
const CONDITIONAL: &str =
    "a conditional format may show numbers with another currency, unit or scale than is given here";
const DIAGONAL: &str = "a diagonal border may cross out a text, which is not marked as struck";
const CURRENCY: &str = "some amounts lack their currency, because Excel takes it from the reader's country; choose a symbol in their format";

/// A row and a column, counted from 0.
type Place = (usize, usize);

#[derive(Default)]
pub(super) struct Sheet {
    pub(super) name: String,
    hidden: Hidden,
    tables: Vec<Area>,
    headers: Vec<Area>,
    /// The rows that stay in view, or are printed on each page. The last one is often a header.
    fixed_rows: usize,
    emphasized: BTreeSet<Place>,
    /// The texts that the library would misread.
    texts: BTreeMap<Place, String>,
    /// The numbers and results whose style changes what they say.
    styled: BTreeMap<Place, Style>,
    /// The formulas with the result 0, which programs that cannot calculate write for all of them.
    zeros: Vec<Place>,
    has_results: bool,
    asks_for_calculation: bool,
}

#[derive(Default)]
struct Hidden {
    rows: BTreeSet<usize>,
    columns: BTreeSet<usize>,
}

#[derive(Default, Clone, Copy)]
struct Style {
    is_emphasized: bool,
    is_struck: bool,
    has_diagonal: bool,
    lacks_currency: bool,
    sign_font: Option<&'static str>,
}

impl Style {
    fn of_font(font: Node<'_, '_>) -> Self {
        let name = value(font, "name").or(value(font, "rFont"));
        Self {
            is_struck: child(font, "strike").is_some_and(is_on),
            sign_font: SIGN_FONTS.into_iter().find(|known| Some(*known) == name),
            ..Self::default()
        }
    }

    fn changes_text(self) -> bool {
        self.is_struck || self.sign_font.is_some()
    }

    fn shown(self, text: &str) -> String {
        let text = String::from_iter(text.chars().map(|c| glyph(self.sign_font, c)));
        if self.is_struck {
            format!("~~{text}~~")
        } else {
            text
        }
    }
}

fn all<'a, 'b>(node: Node<'a, 'b>, list: &str) -> impl Iterator<Item = Node<'a, 'b>> + use<'a, 'b> {
    child(node, list)
        .into_iter()
        .flat_map(|list| list.children())
        .filter(Node::is_element)
}

fn number(node: Node<'_, '_>, name: &str) -> Option<usize> {
    node.attribute(name)?
        .parse::<u32>()
        .ok()
        .map(|number| number as usize)
}

/// Parses a reference such as `B7`.
pub(super) fn place(text: &str) -> Option<Place> {
    let (letters, digits) = text.split_at(
        text.find(|c: char| !c.is_ascii_uppercase())
            .filter(|count| *count < 4)?,
    );
    let column = letters
        .bytes()
        .fold(0, |sum, letter| sum * 26 + usize::from(letter - b'@'));
    (digits.parse::<u32>().ok()? as usize)
        .checked_sub(1)
        .zip(column.checked_sub(1))
}

fn area(node: Node<'_, '_>) -> Option<Area> {
    let text = node.attribute("ref")?.replace('$', "");
    let (first, last) = text.split_once(':').unwrap_or((&text, &text));
    let ((top, left), (bottom, right)) = place(first).zip(place(last))?;
    Some(Area {
        rows: top..bottom + 1,
        columns: left..right + 1,
    })
}

/// Numbers rows or cells. One without a reference follows the one before it.
fn numbered<'a, 'b>(
    nodes: impl Iterator<Item = Node<'a, 'b>>,
    own: fn(Node<'a, 'b>) -> Option<usize>,
) -> impl Iterator<Item = (usize, Node<'a, 'b>)> {
    nodes.scan(0, move |next, node| {
        *next = own(node).unwrap_or(*next) + 1;
        Some((*next - 1, node))
    })
}

fn rows<'a, 'b>(sheet: Node<'a, 'b>) -> impl Iterator<Item = (usize, Node<'a, 'b>)> {
    numbered(all(sheet, "sheetData"), |row| {
        number(row, "r")?.checked_sub(1)
    })
}

fn styles(root: Node<'_, '_>) -> Vec<Style> {
    let [fonts, fills, borders] =
        ["fonts", "fills", "borders"].map(|list| Vec::from_iter(all(root, list)));
    let is_white = |colour: Node<'_, '_>| {
        colour
            .attribute("rgb")
            .is_some_and(|rgb| rgb.ends_with("FFFFFF"))
            || matches!(number(colour, "indexed"), Some(1 | 9 | 64 | 65))
            || number(colour, "theme") == Some(0) && !colour.has_attribute("tint")
    };
    let has_diagonal = |border: &Node<'_, '_>| {
        let line = child(*border, "diagonal").and_then(|line| line.attribute("style"));
        line.is_some_and(|line| line != "none")
            && (is_true(*border, "diagonalUp") || is_true(*border, "diagonalDown"))
    };
    let style = |style| {
        let font = number(style, "fontId").and_then(|id| fonts.get(id).copied());
        let fill = number(style, "fillId")
            .and_then(|id| child(child(*fills.get(id)?, "patternFill")?, "fgColor"));
        Style {
            is_emphasized: font.and_then(|font| child(font, "b")).is_some_and(is_on)
                || fill.is_some_and(|colour| !is_white(colour)),
            has_diagonal: number(style, "borderId")
                .and_then(|id| borders.get(id))
                .is_some_and(has_diagonal),
            lacks_currency: number(style, "numFmtId")
                .is_some_and(|id| matches!(id, 5..=8 | 42 | 44) && !defines(root, id)),
            ..font.map(Style::of_font).unwrap_or_default()
        }
    };
    all(root, "cellXfs").map(style).collect()
}

/// The visible sheets, if the package is a workbook.
pub(super) fn sheets(parts: &Parts, outline: &mut Outline) -> Vec<Sheet> {
    const BOOK: &str = "xl/workbook.xml";
    let documents =
        [BOOK, "xl/styles.xml", "xl/sharedStrings.xml"].map(|name| parse(parts.get(name)?));
    let [Some(book), formats, strings] = documents
        .each_ref()
        .map(|part| part.as_ref().map(Document::root_element))
    else {
        return Vec::new();
    };
    let styles = formats.map(styles).unwrap_or_default();
    let conditional = Vec::from_iter(formats.into_iter().flat_map(|root| all(root, "dxfs")));
    let strings = Vec::from_iter(
        strings
            .iter()
            .flat_map(Node::children)
            .filter(Node::is_element),
    );
    let mut doubts = Doubts::default();
    let read = |(position, entry): (usize, Node<'_, '_>)| {
        let part = Part::new(parts, BOOK)?
            .linked(entry, "id")
            .filter(|_| matches!(entry.attribute("state"), None | Some("visible")))?;
        let document = part.xml()?;
        let root = document.root_element();
        let mut sheet = Sheet {
            name: entry.attribute("name")?.to_owned(),
            hidden: Hidden::of(root),
            ..Sheet::default()
        };
        sheet.read_cells(root, &styles, &strings, &mut doubts);
        for link in all(root, "tableParts") {
            if let Some(table) = part.linked(link, "id").and_then(Part::xml) {
                sheet.declare(table.root_element());
            }
        }
        let printed = all(book, "definedNames").find(|name| {
            name.attribute("name") == Some("_xlnm.Print_Titles")
                && number(*name, "localSheetId") == Some(position)
        });
        let frozen =
            all(root, "sheetViews").find_map(|view| number(child(view, "pane")?, "ySplit"));
        sheet.fixed_rows = printed
            .and_then(|name| name.text()?.rsplit('$').next()?.parse().ok())
            .or(frozen)
            .unwrap_or_default();
        child(root, "autoFilter")
            .into_iter()
            .for_each(|filter| sheet.declare(filter));
        sheet.asks_for_calculation = [child(book, "calcPr"), child(root, "sheetCalcPr")]
            .into_iter()
            .flatten()
            .any(|node| is_true(node, "fullCalcOnLoad"));
        let rules = root
            .descendants()
            .filter(|node| node.has_tag_name("cfRule"));
        // A rule that refers to another sheet contains its format.
        let format =
            |rule| child(rule, "dxf").or_else(|| conditional.get(number(rule, "dxfId")?).copied());
        for format in rules.filter_map(format) {
            if at(format, &["font", "strike"]).is_some_and(is_on) {
                outline.lose("cells that a conditional format strikes through are not marked");
            }
            if child(format, "numFmt").is_some() {
                doubts.add(CONDITIONAL, sheet.name.clone());
            }
        }
        Some(sheet)
    };
    let mut sheets = Vec::from_iter(all(book, "sheets").enumerate().filter_map(read));
    doubts.report("sheet", outline);
    // Spreadsheet programs name their version.
    let is_calculated =
        child(book, "fileVersion").is_some() || sheets.iter().any(|sheet| sheet.has_results);
    for sheet in &mut sheets {
        if is_calculated && !sheet.asks_for_calculation {
            sheet.zeros.clear();
        } else if !sheet.zeros.is_empty() {
            outline.lose(super::sheet::NO_RESULTS);
        }
    }
    sheets
}

impl Hidden {
    fn of(sheet: Node<'_, '_>) -> Self {
        let columns = all(sheet, "cols").filter(|columns| is_true(*columns, "hidden"));
        let range = |columns| {
            Some(number(columns, "min")?.checked_sub(1)?..number(columns, "max")?.min(COLUMNS_MAX))
        };
        Self {
            rows: rows(sheet)
                .filter(|(_, row)| is_true(*row, "hidden"))
                .map(|(row, _)| row)
                .collect(),
            columns: columns.filter_map(range).flatten().collect(),
        }
    }
}

fn visible(hidden: &BTreeSet<usize>) -> impl Iterator<Item = usize> {
    (0..).filter(|index| !hidden.contains(index))
}

/// The letters of a column, such as `AB` for 27.
fn column_name(column: usize) -> String {
    let last = char::from(b'A' + (column % 26) as u8);
    match (column / 26).checked_sub(1) {
        Some(before) => format!("{}{last}", column_name(before)),
        None => last.to_string(),
    }
}

/// Writes [`ANCHOR`] before the first cell of a sheet's data. A real text in its place replaces it.
pub(super) fn anchor(data: Node<'_, '_>) -> Option<Edit> {
    let is_value = |node: Node<'_, '_>| node.has_tag_name("v") || node.has_tag_name("is");
    if !data.descendants().any(is_value) {
        return None;
    }
    let hidden = Hidden::of(data.parent()?);
    let row = visible(&hidden.rows).next()?;
    let letters = column_name(visible(&hidden.columns).next()?);
    let (space, first) = (data.tag_name().namespace()?, data.first_element_child()?);
    let anchor = format!(
        r#"<row xmlns="{space}"><c r="{letters}{}" t="str"><v>{ANCHOR}</v></c></row>"#,
        row + 1
    );
    // The first row must not count on from the new one.
    let start = first.range().start;
    let tag = data
        .document()
        .input_text()
        .get(start..)?
        .split_inclusive("row")
        .next()?;
    let own = if first.has_attribute("r") {
        ""
    } else {
        r#" r="1""#
    };
    Some((start..start + tag.len(), anchor + tag + own))
}

/// A part of a cell's text with one font.
struct Run<'a> {
    text: &'a str,
    style: Style,
    is_raised: bool,
}

impl<'a> Run<'a> {
    /// The parts of a string: its plain text, and its runs. A part without a font of its own uses that of its cell.
    fn all_of(string: Node<'a, '_>, of_cell: Style) -> Vec<Self> {
        let runs = string.children().filter(|run| run.has_tag_name("r"));
        let read = |run: Node<'a, '_>| {
            let font = child(run, "rPr");
            Some(Self {
                text: child(run, "t")?.text()?,
                style: font.map_or(of_cell, Style::of_font),
                is_raised: font.and_then(|font| value(font, "vertAlign")) == Some("superscript"),
            })
        };
        [string].into_iter().chain(runs).filter_map(read).collect()
    }

    fn shown(&self) -> String {
        let mark = if self.is_raised { "^" } else { "" };
        self.style.shown(&[mark, self.text].concat())
    }
}

/// What a string shows, if the library would misread it. That has two causes: a font strikes the text or turns it into symbols,
/// or numbers on separate lines would become one number.
fn corrected(string: Node<'_, '_>, of_cell: Style) -> Option<String> {
    let runs = Run::all_of(string, of_cell);
    let font_matters = runs.iter().any(|run| run.style.changes_text());
    if !font_matters && !runs.iter().any(|run| run.text.contains('\n')) {
        return None;
    }
    // Struck runs that touch each other become one.
    let lines = String::from_iter(runs.iter().map(Run::shown)).replace("~~~~", "");
    let shown = separated(&lines);
    let lines_matter = !shown.split_whitespace().eq(lines.split_whitespace());
    (font_matters || lines_matter).then_some(shown)
}

impl Sheet {
    fn read_cells(
        &mut self,
        root: Node<'_, '_>,
        styles: &[Style],
        strings: &[Node<'_, '_>],
        doubts: &mut Doubts<String>,
    ) {
        let mut arrays: Vec<Area> = Vec::new();
        for (row, cells) in rows(root) {
            arrays.retain(|array| row < array.rows.end);
            let cells = cells.children().filter(Node::is_element);
            for (column, cell) in numbered(cells, |cell| Some(place(cell.attribute("r")?)?.1)) {
                let mut style = styles
                    .get(number(cell, "s").unwrap_or_default())
                    .copied()
                    .unwrap_or_default();
                let (value, formula) = (
                    child(cell, "v").and_then(|value| value.text()),
                    child(cell, "f"),
                );
                let shared = value
                    .filter(|_| cell.attribute("t") == Some("s"))
                    .and_then(|id| strings.get(id.parse::<usize>().ok()?));
                if let Some(text) = shared.copied().or_else(|| child(cell, "is")) {
                    self.texts
                        .extend(corrected(text, style).map(|text| ((row, column), text)));
                    // Such a line also divides the corner of a table between two names.
                    if style.has_diagonal {
                        doubts.add(DIAGONAL, self.name.clone());
                    }
                } else if value.is_some() {
                    style.is_struck |= style.has_diagonal;
                    self.styled
                        .extend(style.changes_text().then_some(((row, column), style)));
                    if style.lacks_currency {
                        doubts.add(CURRENCY, self.name.clone());
                    }
                }
                self.emphasized
                    .extend((style.is_emphasized && cell.has_children()).then_some((row, column)));
                arrays.extend(
                    formula
                        .filter(|formula| formula.attribute("t") == Some("array"))
                        .and_then(area),
                );
                if formula.is_some() || arrays.iter().any(|array| array.columns.contains(&column)) {
                    match value {
                        Some("0" | "0.0") if shared.is_none() => self.zeros.push((row, column)),
                        _ => self.has_results |= value.is_some(),
                    }
                }
            }
        }
    }

    /// Notes a table or a filter. People append rows below a filter, so only its header counts.
    fn declare(&mut self, node: Node<'_, '_>) {
        let Some(area) = area(node) else { return };
        if number(node, "headerRowCount") != Some(0) {
            self.headers.push(Area {
                rows: area.rows.start..area.rows.start + 1,
                ..area.clone()
            });
        }
        self.tables
            .extend(node.has_tag_name("table").then_some(area));
    }

    /// Completes the library's grid of the visible cells.
    pub(super) fn complete(self, table: &mut Table) {
        let rows = Vec::from_iter(visible(&self.hidden.rows).take(table.rows.len()));
        let width = table.rows.iter().map(Vec::len).max().unwrap_or_default();
        let columns = Vec::from_iter(visible(&self.hidden.columns).take(width));
        for (line, (&row, cells)) in rows.iter().zip(&mut table.rows).enumerate() {
            for (position, (&column, text)) in columns
                .iter()
                .zip(cells)
                .enumerate()
                .filter(|(_, (_, text))| !text.is_empty())
            {
                let place = (row, column);
                if self.zeros.binary_search(&place).is_ok() {
                    *text = crate::table::NOT_CALCULATED.to_owned();
                } else if let Some(shown) = self.texts.get(&place) {
                    text.clone_from(shown);
                } else if let Some(style) = self.styled.get(&place) {
                    *text = style.shown(text);
                }
                if self
                    .headers
                    .iter()
                    .any(|area| area.rows.contains(&row) && area.columns.contains(&column))
                {
                    table.declared.insert((line, position));
                }
                if self.emphasized.contains(&place) || row + 1 == self.fixed_rows {
                    table.emphasized.insert((line, position));
                }
            }
        }
        let shown = |all: &[usize], range: Range<usize>| {
            all.partition_point(|index| *index < range.start)
                ..all.partition_point(|index| *index < range.end)
        };
        table.areas.extend(self.tables.into_iter().map(|area| Area {
            rows: shown(&rows, area.rows),
            columns: shown(&columns, area.columns),
        }));
        table.numbers = rows.iter().map(|row| row + 1).collect();
    }
}
