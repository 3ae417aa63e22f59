//! Turns a table of `anydoc` into a [`Table`]. The library does not tell a declared header from its own guess, so marks in the cells do.

use super::workbook::Sheet;
use super::xml::{Edit, attribute, child};
use crate::table::{NAME_BYTES_MAX, Table};
use anydoc::model::{self, Block, CellSlot, Inline, inlines_to_plain_text};
use roxmltree::{Document, Node};

/// The text of a sheet's first cell if that is empty. The library's grid then begins where the sheet begins.
pub(super) const ANCHOR: &str = "\u{e000}anchor\u{e000}";
const DECLARED: &str = "\u{e000}header\u{e000}";
const EMPHASIZED: &str = "\u{e000}emphasis\u{e000}";

/// The mark that a block consists of. It is no text of the document.
pub(super) fn mark_of(block: &Block) -> Option<&'static str> {
    let Block::Paragraph(content) = block else {
        return None;
    };
    let text = inlines_to_plain_text(content);
    [ANCHOR, DECLARED, EMPHASIZED]
        .into_iter()
        .find(|mark| text == *mark)
}

/// Marks a cell in Word or PowerPoint. `start` is its first paragraph.
pub(super) fn mark(start: Node<'_, '_>, styles: Option<&Document<'_>>) -> Option<Edit> {
    let cell = start
        .ancestors()
        .take(4)
        .find(|node| node.has_tag_name("tc"))?;
    cell.descendants()
        .find(|node| node.has_tag_name("p"))
        .filter(|first| *first == start)?;
    let [row, table] =
        ["tr", "tbl"].map(|name| cell.ancestors().find(|node| node.has_tag_name(name)));
    let (row, table) = row.zip(table)?;
    let is_on = |node, name| !matches!(attribute(node, name), Some("0" | "false" | "off"));
    let repeats = |row| {
        child(row, "trPr")
            .and_then(|row| child(row, "tblHeader"))
            .is_some_and(|flag| is_on(flag, "val"))
    };
    let styles_first_row = |properties: Node<'_, '_>| {
        let id = child(properties, "tblStyle").and_then(|style| attribute(style, "val"));
        let style = styles.zip(id).and_then(|(styles, id)| {
            styles
                .root_element()
                .children()
                .find(|style| attribute(*style, "styleId") == Some(id))
        });
        matches!(properties.attribute("firstRow"), Some("1" | "true"))
            || style.is_some_and(|style| {
                style
                    .children()
                    .any(|part| attribute(part, "type") == Some("firstRow"))
            }) && child(properties, "tblLook")
                .is_none_or(|look| !matches!(attribute(look, "firstRow"), Some("0" | "false")))
    };
    let fill = child(cell, "tcPr").and_then(|cell| attribute(child(cell, "shd")?, "fill"));
    // Word repeats only the first rows, and none if all are marked.
    let mark = if row
        .prev_siblings()
        .filter(|row| row.has_tag_name("tr"))
        .take(9)
        .enumerate()
        .all(|(count, row)| count < 8 && repeats(row))
        && !table
            .children()
            .rfind(|row| row.has_tag_name("tr"))
            .is_some_and(repeats)
    {
        DECLARED
    } else if fill.is_some_and(|fill| !["auto", "FFFFFF", "ffffff"].contains(&fill))
        || child(table, "tr") == Some(row) && child(table, "tblPr").is_some_and(styles_first_row)
    {
        EMPHASIZED
    } else {
        return None;
    };
    let (space, at) = (start.tag_name().namespace()?, start.range().start);
    Some((
        at..at,
        format!(r#"<p xmlns="{space}"><pPr><buNone/></pPr><r><t>{mark}</t></r></p>"#),
    ))
}

fn is_bold(block: &Block) -> Option<bool> {
    let content = match block {
        Block::Paragraph(content) if mark_of(block).is_none() => content,
        _ => return matches!(block, Block::Heading { .. }).then_some(true),
    };
    content.iter().find_map(|inline| match inline {
        Inline::Text { text, style } if !text.trim().is_empty() => Some(style.bold),
        _ => None,
    })
}

/// The lines of a cell will be joined by spaces, and 1 above 200 must not become 1 200.
pub(super) fn separated(text: &str) -> String {
    let is_sign = |c| "~$€£¥% ".contains(c);
    let mut all = String::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let touches = all.trim_end_matches(is_sign).ends_with(char::is_numeric)
            && line
                .trim_start_matches(is_sign)
                .starts_with(char::is_numeric);
        all.extend(touches.then_some(';'));
        all.extend((!all.is_empty()).then_some(' '));
        all += line;
    }
    all
}

pub(super) fn table(
    source: &model::Table,
    sheet: Option<Sheet>,
    mut text: impl FnMut(&[Block]) -> String,
) -> Table {
    let (mut table, mut covered) = (Table::default(), Vec::new());
    for (row, slots) in source.grid.iter().enumerate() {
        let cells = slots.iter().enumerate().map(|(column, slot)| match slot {
            CellSlot::Origin(cell) => {
                let mark = cell.blocks.iter().find_map(mark_of);
                let is_emphasized =
                    mark == Some(EMPHASIZED) || cell.blocks.iter().find_map(is_bold) == Some(true);
                table
                    .declared
                    .extend((mark == Some(DECLARED)).then_some((row, column)));
                table
                    .emphasized
                    .extend(is_emphasized.then_some((row, column)));
                separated(&text(&cell.blocks).replace(ANCHOR, ""))
            }
            CellSlot::Covered {
                origin_row,
                origin_col,
            } => {
                covered.push(((row, column), (*origin_row, *origin_col)));
                String::new()
            }
        });
        table.rows.push(cells.collect());
    }
    // The library never guesses more than one row.
    if (2..source.grid.len()).contains(&source.header_rows) {
        table.header_rows = source.header_rows;
    }
    if let Some(sheet) = sheet {
        sheet.complete(&mut table);
    }
    for (place, origin) in covered {
        let copy = table.rows.get(origin.0).and_then(|row| row.get(origin.1));
        let copy = copy
            .filter(|text| text.len() <= NAME_BYTES_MAX)
            .map_or("…", String::as_str)
            .to_owned();
        if let Some(cell) = table
            .rows
            .get_mut(place.0)
            .and_then(|row| row.get_mut(place.1))
        {
            *cell = copy;
        }
        for marked in [&mut table.declared, &mut table.emphasized] {
            marked.extend(marked.contains(&origin).then_some(place));
        }
    }
    table
}
