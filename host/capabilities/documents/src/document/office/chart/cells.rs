//! Looks up the cells of a chart that has no reliable copy of them.

use super::{Level, Point};
use crate::document::office::part::{Part, Parts};
use crate::document::office::runs::Runs;
use crate::document::office::workbook;
use crate::document::office::xml::{at, below, child, children, is_on, is_true};
use crate::table::NOT_CALCULATED;
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};

const ROWS_MAX: usize = 1 << 20;
const COLUMNS_MAX: usize = 1 << 14;

pub(in crate::document::office) struct Cells<'a> {
    book: Part<'a>,
    xml: Document<'a>,
    sheets: BTreeMap<String, Option<Sheet>>,
}

#[derive(Default)]
struct Sheet {
    /// By row and column.
    points: BTreeMap<(usize, usize), Point>,
    hidden_rows: BTreeSet<usize>,
    hidden_columns: BTreeSet<usize>,
}

impl<'a> Cells<'a> {
    pub(in crate::document::office) fn new(parts: &'a Parts) -> Option<Self> {
        let book = Part::new(parts, "xl/workbook.xml")?;
        Some(Self {
            book,
            xml: book.xml()?,
            sheets: BTreeMap::new(),
        })
    }

    pub(super) fn has(&self, setting: &str) -> bool {
        self.xml
            .root_element()
            .children()
            .any(|node| is_true(node, setting))
    }

    /// The points in a range such as `'My data'!$A$2:$B$9`, or in one that has a name.
    pub(super) fn levels(&mut self, reference: Node<'_, '_>) -> Option<Vec<Level>> {
        let formula = reference.text()?;
        let named = self
            .named("definedName", formula.rsplit('!').next()?)
            .and_then(|name| name.text());
        let (name, range) = named.unwrap_or(formula).rsplit_once('!')?;
        let name = name.trim_matches('\'').replace("''", "'");
        let (first, last) = range.split_once(':').unwrap_or((range, range));
        let ((top, left), (bottom, right)) = (place(first)?, place(last)?);
        if !self.sheets.contains_key(&name) {
            self.sheets.insert(name.clone(), self.sheet(&name));
        }
        let sheet = self
            .sheets
            .get(&name)?
            .as_ref()
            .filter(|_| top <= bottom && left <= right)?;
        let shows_all = at(
            reference.document().root_element(),
            &["chart", "plotVisOnly"],
        )
        .is_some_and(|only| !is_on(only));
        let rows = Vec::from_iter(
            (top..=bottom).filter(|row| shows_all || !sheet.hidden_rows.contains(row)),
        );
        let columns = Vec::from_iter(
            (left..=right).filter(|column| shows_all || !sheet.hidden_columns.contains(column)),
        );
        let is_across = top == bottom || (left < right && runs_across(reference));
        let mut levels: BTreeMap<usize, Level> = BTreeMap::new();
        for ((row, column), point) in sheet.points.range((top, left)..=(bottom, right)) {
            if let (Ok(row), Ok(column)) = (rows.binary_search(row), columns.binary_search(column))
            {
                let (level, place) = if is_across {
                    (row, column)
                } else {
                    (column, row)
                };
                levels
                    .entry(level)
                    .or_default()
                    .insert(place, point.clone());
            }
        }
        Some(levels.into_values().rev().collect())
    }

    fn named(&self, kind: &str, name: &str) -> Option<Node<'_, 'a>> {
        self.xml
            .descendants()
            .find(|node| node.has_tag_name(kind) && node.attribute("name") == Some(name))
    }

    fn sheet(&self, name: &str) -> Option<Sheet> {
        let xml = self.book.linked(self.named("sheet", name)?, "id")?.xml()?;
        let [texts, styles] =
            ["sharedStrings", "styles"].map(|kind| self.book.related(kind)?.xml());
        let texts = Vec::from_iter(
            texts
                .iter()
                .flat_map(|texts| children(texts.root_element(), "si")),
        );
        let formats = styles.as_ref().and_then(formats).unwrap_or_default();
        let number = |node: Node<'_, '_>, key| node.attribute(key)?.parse::<usize>().ok();
        let (mut sheet, is_stale) = (Sheet::default(), self.has("fullCalcOnLoad"));
        for node in xml.descendants() {
            match node.tag_name().name() {
                "row" if is_true(node, "hidden") => sheet.hidden_rows.extend(number(node, "r")),
                "col" if is_true(node, "hidden") => sheet
                    .hidden_columns
                    .extend(number(node, "min")?..=number(node, "max")?.min(COLUMNS_MAX)),
                "c" => {
                    let saved = child(node, "v").and_then(|value| value.text());
                    let is_open = child(node, "f").is_some()
                        && saved.is_none_or(|value| is_stale && value == "0");
                    let (value, format) = match (node.attribute("t").unwrap_or("n"), saved) {
                        ("n", _) if is_open => (NOT_CALCULATED.to_owned(), None),
                        ("n", Some(value)) => (
                            value.to_owned(),
                            Some(
                                number(node, "s")
                                    .and_then(|style| formats.get(style).cloned())
                                    .unwrap_or_default(),
                            ),
                        ),
                        ("s", Some(index)) => (
                            Runs::new(None).plain(*texts.get(index.parse::<usize>().ok()?)?),
                            None,
                        ),
                        ("inlineStr", _) => (Runs::new(None).plain(node), None),
                        (_, Some(value)) => (value.to_owned(), None),
                        (_, None) => continue,
                    };
                    sheet
                        .points
                        .insert(place(node.attribute("r")?)?, Point { value, format });
                }
                _ => {}
            }
        }
        Some(sheet)
    }
}

/// Whether categories on several levels run along rows, as their values then do.
fn runs_across(reference: Node<'_, '_>) -> bool {
    let of_values = || {
        let values = reference
            .ancestors()
            .find_map(|outer| child(outer, "val"))?;
        let (first, last) = below(values, "f")?
            .text()?
            .rsplit('!')
            .next()?
            .split_once(':')?;
        Some(place(first)?.0 == place(last)?.0)
    };
    of_values().unwrap_or(reference.attribute("dir") == Some("row"))
}

/// The number format of each style.
fn formats(styles: &Document<'_>) -> Option<Vec<String>> {
    let own = child(styles.root_element(), "numFmts");
    let code = |style: Node<'_, '_>| {
        let id = style.attribute("numFmtId")?;
        match own
            .iter()
            .flat_map(Node::children)
            .find(|format| format.attribute("numFmtId") == Some(id))
        {
            Some(format) => format.attribute("formatCode"),
            None => ssfmt::format_code_from_id(id.parse().ok()?),
        }
    };
    let all = children(child(styles.root_element(), "cellXfs")?, "xf");
    Some(
        all.map(|style| code(style).unwrap_or_default().to_owned())
            .collect(),
    )
}

/// The row and the column of a reference such as `$B$7`, counted from 1.
fn place(cell: &str) -> Option<(usize, usize)> {
    let (row, column) = workbook::place(&cell.replace('$', ""))?;
    (row < ROWS_MAX).then_some((row + 1, column + 1))
}
