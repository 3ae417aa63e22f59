//! Reads the drawings that Word, PowerPoint and Excel share: text boxes, SmartArt and charts.

use super::chart::{self, Cells};
use super::figure::{Figure, Figures};
use super::part::Part;
use super::runs::Runs;
use super::visible::{CONTROLS, OBJECTS};
use super::xml::{attribute, below, branch, child, children, is_true};
use crate::outline::Outline;
use roxmltree::Node;
use std::collections::BTreeMap;

/// The paragraphs below a node, one on each line.
pub(super) fn text(node: Node<'_, '_>) -> String {
    let paragraphs = node.descendants().filter(|node| node.has_tag_name("p"));
    let lines = paragraphs.map(|paragraph| Runs::new(None).plain(paragraph));
    Vec::from_iter(lines.filter(|line| !line.is_empty())).join("\n")
}

pub(super) fn is_hidden(shape: Node<'_, '_>) -> bool {
    let names = shape
        .first_element_child()
        .and_then(|first| child(first, "cNvPr"));
    names.is_some_and(|names| is_true(names, "hidden"))
}

/// The chart or the SmartArt to which a node refers.
pub(super) fn figure(
    part: Part<'_>,
    node: Node<'_, '_>,
    cells: Option<&mut Cells<'_>>,
    outline: &mut Outline,
) -> Option<Figure> {
    let figure = match node.tag_name().name() {
        "chart" => part
            .linked(node, "id")
            .and_then(|chart| chart::read(chart, cells, outline)),
        "relIds" => part
            .linked(node, "dm")
            .and_then(smart_art)
            .map(Figure::from),
        _ => return None,
    };
    if figure.is_none() {
        outline.lose("a chart or a diagram is damaged; save the file again");
    }
    Some(figure.unwrap_or_default())
}

/// A nested list. Only the connections tell the order of the points, and which belongs to which.
fn smart_art(part: Part<'_>) -> Option<String> {
    const DEPTH_MAX: usize = 12;
    let xml = part.xml()?;
    let points = children(below(xml.root(), "ptLst")?, "pt");
    let points =
        Vec::from_iter(points.filter_map(|point| Some((point.attribute("modelId")?, point))));
    let mut links = Vec::from_iter(xml.descendants().filter(|link| {
        link.has_tag_name("cxn") && link.attribute("type").is_none_or(|kind| kind == "parOf")
    }));
    links.sort_by_key(|link| {
        link.attribute("srcOrd")
            .and_then(|place| place.parse::<u32>().ok())
    });
    let mut members: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for link in links {
        let ids = ["parTransId", "destId", "sibTransId"].map(|key| link.attribute(key));
        members
            .entry(link.attribute("srcId")?)
            .or_default()
            .extend(ids.into_iter().flatten());
    }
    let roots = points
        .iter()
        .filter(|(_, point)| point.attribute("type") == Some("doc"));
    let mut stack = Vec::from_iter(roots.chain(&points).rev().map(|(id, _)| (*id, 0)));
    let (mut unread, mut lines) = (BTreeMap::from_iter(points), Vec::new());
    while let Some((id, mut depth)) = stack.pop() {
        let own = unread.remove(id).map(text).unwrap_or_default();
        if !own.is_empty() {
            lines.push(format!(
                "{}- {}",
                "  ".repeat(depth),
                own.replace('\n', " ")
            ));
            depth = DEPTH_MAX.min(depth + 1);
        }
        stack.extend(
            members
                .remove(id)
                .into_iter()
                .flatten()
                .rev()
                .map(|id| (id, depth)),
        );
    }
    Some(lines.join("\n"))
}

/// Collects the drawings of the visible sheets.
pub(super) fn of_sheets(
    book: Part<'_>,
    figures: &mut Figures,
    outline: &mut Outline,
) -> Option<()> {
    let (xml, mut cells) = (book.xml()?, Cells::new(book.parts));
    let sheets = children(below(xml.root(), "sheets")?, "sheet");
    for sheet in sheets.filter(|sheet| {
        sheet
            .attribute("state")
            .is_none_or(|state| state == "visible")
    }) {
        let related = |kind| book.linked(sheet, "id")?.related(kind);
        for (kind, loss) in [
            ("oleObject", OBJECTS),
            ("package", OBJECTS),
            ("control", CONTROLS),
        ] {
            if related(kind).is_some() {
                outline.lose(loss);
            }
        }
        let Some(part) = related("drawing") else {
            continue;
        };
        let Some(drawing) = part.xml() else {
            outline.lose("the drawings of a sheet are damaged; save the file again");
            continue;
        };
        let mut name = attribute(sheet, "name").map(str::to_owned);
        let mut stack = Vec::from_iter(
            drawing
                .root_element()
                .children()
                .map(|anchor| (corner(anchor), anchor)),
        );
        stack.sort_by_key(|(corner, _)| *corner);
        stack.reverse();
        while let Some((corner, node)) = stack.pop() {
            let found = match node.tag_name().name() {
                _ if is_hidden(node) => continue,
                "AlternateContent" => {
                    stack.extend(branch(node).map(|branch| (corner, branch)));
                    continue;
                }
                "txBody" => Some(text(node))
                    .filter(|text| !text.is_empty())
                    .map(|text| {
                        let place = corner.map(|(row, column)| {
                            format!(
                                " at {}{row}",
                                anydoc::model::MarkerKind::UpperAlpha.ordinal(column)
                            )
                        });
                        format!("Text box{}: {text}", place.unwrap_or_default()).into()
                    }),
                _ => figure(part, node, cells.as_mut(), outline),
            };
            match found {
                Some(found) => drop(figures.add(Figure {
                    heading: name.take(),
                    ..found
                })),
                None => stack.extend(node.children().rev().map(|inner| (corner, inner))),
            }
        }
    }
    Some(())
}

/// The row and the column in which a drawing begins, counted from 1.
fn corner(anchor: Node<'_, '_>) -> Option<(u64, u64)> {
    let number = |name| {
        child(below(anchor, "from")?, name)?
            .text()?
            .parse::<u64>()
            .ok()?
            .checked_add(1)
    };
    number("row").zip(number("col"))
}

/// The replacement for a part of a workbook that `anydoc` would skip.
pub(super) fn for_library(part: Part<'_>, outline: &mut Outline) -> Option<String> {
    let text = || str::from_utf8(part.bytes).ok();
    match (part.name.split('/').nth(1)?, part.name.rsplit('.').next()?) {
        ("chartsheets", "xml") => Some(
            r#"<worksheet xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"/>"#
                .to_owned(),
        ),
        // These parts are often not well-formed.
        ("drawings", "vml") => {
            let (text, kind) = (text()?, |name| format!(r#"ObjectType="{name}""#));
            if ["Drop", "List", "Edit"]
                .iter()
                .any(|name| text.contains(&kind(*name)))
            {
                outline.lose(CONTROLS);
            }
            Some(text.replace(&kind("Radio"), &kind("Checkbox")))
        }
        ("drawings" | "embeddings", _) if part.parts.contains_key("xl/workbook.bin") => {
            if text().is_none_or(|xml| xml.contains(":t>") || xml.contains(":graphicFrame")) {
                outline
                    .lose("charts, text boxes and embedded objects are left out; save it as .xlsx");
            }
            None
        }
        _ => None,
    }
}
