//! Accepts the tracked changes of a Word file, and removes what else Word does not show.

use super::SPACE;
use crate::document::office::xml::{
    Edits, at, attribute, below, branch, child, children, is_true, namespaces, parse, value,
};
use roxmltree::Node;

pub(super) fn accept(root: Node<'_, '_>) -> Option<String> {
    let xml = Edits::apply(root, remove);
    if !root.descendants().any(has_lost_end) {
        return Some(xml);
    }
    Some(joined(parse(xml.as_bytes())?.root_element()))
}

fn remove(node: Node<'_, '_>, edits: &mut Edits) -> Option<()> {
    let parent = node.parent()?;
    match node.tag_name().name() {
        "del" | "moveFrom" if !parent.has_tag_name("rPr") => edits.replace(node, ""),
        "tr" if is_deleted(node) => edits.replace(node, ""),
        // The library skips an insertion in a formula.
        "ins" | "moveTo" if node.namespaces().eq(parent.namespaces()) => {
            edits.rewrap(node, node, "", "")?
        }
        "tc" if is_deleted_cell(node) => {
            // Unless a whole column goes, the later cells must stay below their headers.
            if children(parent.parent()?, "tr")
                .all(|row| is_deleted(row) || row.children().any(is_deleted_cell))
            {
                edits.replace(node, "");
            } else {
                node.children()
                    .filter(|inner| !inner.has_tag_name("tcPr"))
                    .for_each(|inner| edits.replace(inner, ""));
            }
        }
        "cellMerge" if attribute(node, "vMerge") == Some("cont") => {
            edits.replace(node, format!("<w:vMerge {SPACE}/>"))
        }
        "vMerge" if has_lost_origin(parent.parent()?) => {
            edits.replace(node, format!(r#"<w:vMerge {SPACE} w:val="restart"/>"#))
        }
        "drawing" if is_true(below(node, "docPr")?, "hidden") => edits.replace(node, ""),
        // The library skips rows that stand in a repeating section.
        "sdt" | "customXml"
            if node
                .ancestors()
                .find(|outer| matches!(outer.tag_name().name(), "tbl" | "tr"))?
                .has_tag_name("tbl") =>
        {
            edits.rewrap(node, child(node, "sdtContent").unwrap_or(node), "", "")?;
        }
        "Choice" | "Fallback" if branch(parent) != Some(node) => edits.replace(node, ""),
        "Choice" | "Fallback" => {
            let open = format!(
                r#"<any:Choice xmlns:any="{}"{}>"#,
                node.tag_name().namespace()?,
                namespaces(node)
            );
            edits.rewrap(node, node, &open, "</any:Choice>")?;
        }
        _ => {}
    }
    Some(())
}

fn is_deleted_cell(cell: Node<'_, '_>) -> bool {
    at(cell, &["tcPr", "cellDel"]).is_some()
}

fn is_deleted(row: Node<'_, '_>) -> bool {
    // A row that was moved away has no mark of its own.
    let is_moved = || {
        below(row, "moveFrom").is_some()
            && row.descendants().all(|node| {
                !node.has_tag_name("r")
                    || node.ancestors().any(|outer| outer.has_tag_name("moveFrom"))
            })
    };
    at(row, &["trPr", "del"]).is_some() || is_moved()
}

/// Whether a merged cell began in a deleted row. It would otherwise take the text of the cell above that row.
fn has_lost_origin(cell: Node<'_, '_>) -> bool {
    let column = |cell: Node<'_, '_>| -> usize {
        let span = |cell| value(child(cell, "tcPr")?, "gridSpan")?.parse::<u16>().ok();
        cell.prev_siblings()
            .skip(1)
            .filter(|other| other.has_tag_name("tc"))
            .map(|other| usize::from(span(other).unwrap_or(1)))
            .sum()
    };
    let above = cell
        .parent()
        .into_iter()
        .flat_map(|row| row.prev_siblings().skip(1))
        .filter(|row| row.has_tag_name("tr"));
    above
        .take_while(|row| is_deleted(*row))
        .flat_map(|row| children(row, "tc"))
        .any(|other| {
            at(other, &["tcPr", "vMerge"]).and_then(|merge| attribute(merge, "val"))
                == Some("restart")
                && column(other) == column(cell)
        })
}

fn has_lost_end(node: Node<'_, '_>) -> bool {
    node.has_tag_name("p")
        && at(node, &["pPr", "rPr"])
            .is_some_and(|end| child(end, "del").or(child(end, "moveFrom")).is_some())
}

/// Moves what is left of a paragraph whose end is deleted into the next one.
fn joined(root: Node<'_, '_>) -> String {
    let mut carried = String::new();
    Edits::apply(root, |node, edits| {
        if !node.has_tag_name("p") {
            return None;
        }
        let content = || node.children().filter(|inner| !inner.has_tag_name("pPr"));
        if has_lost_end(node) {
            let next = node
                .next_siblings()
                .skip(1)
                .find(|next| matches!(next.tag_name().name(), "p" | "tbl" | "sdt" | "customXml"));
            if next.is_some_and(|next| next.has_tag_name("p") && next.has_children()) {
                carried.extend(content().map(joined));
                edits.replace(node, "");
                return None;
            }
            if carried.is_empty() && below(node, "r").is_none() {
                edits.replace(node, "");
            }
        }
        if !carried.is_empty() {
            let start = child(node, "pPr")
                .map_or(node.first_child()?.range().start, |properties| {
                    properties.range().end
                });
            edits.insert(start, std::mem::take(&mut carried));
        }
        Some(())
    })
}
