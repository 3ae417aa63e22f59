//! Writes the numbers of clauses, the form fields and the drawings of a Word file into its text.

mod changes;
mod numbers;

use super::drawing;
use super::figure::Figures;
use super::part::Part;
use super::runs::Runs;
use super::visible::{CONTROLS, OBJECTS, check_box};
use super::xml::{Edits, at, attribute, below, child, children, escaped, is_on, parse, value};
use crate::outline::Outline;
use numbers::Numbers;
use roxmltree::{Document, Node};

const SPACE: &str = r#"xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main""#;

pub(super) fn rewrite(
    part: Part<'_>,
    root: Node<'_, '_>,
    styles: Option<&Document<'_>>,
    figures: &mut Figures,
    outline: &mut Outline,
) -> Option<String> {
    let accepted = changes::accept(root)?;
    let xml = parse(accepted.as_bytes())?;
    let is_margin = matches!(root.tag_name().name(), "hdr" | "ftr");
    let lists = part
        .related("numbering")
        .or(Part::new(part.parts, "word/numbering.xml"));
    let lists = lists.filter(|_| !is_margin).and_then(Part::xml);
    let runs = Runs::new(styles);
    let mut numbers = Numbers::new(lists.as_ref(), &runs);
    Some(Edits::apply(xml.root_element(), |node, edits| {
        match node.tag_name().name() {
            "p" => numbers.paragraph(node, edits)?,
            "drawing" | "pict" | "object" | "footnoteReference" | "endnoteReference" if runs.has(node.parent()?, "vanish") => edits.replace(node, ""),
            "fldChar" => edits.insert(node.range().start, text(&field(node)?)),
            "sdt" => control(node, edits)?,
            "textpath" => edits.replace(node, text_box(node.attribute("string")?)),
            "txBody" => edits.replace(node, text_box(&drawing::text(node))),
            "OLEObject" | "objectEmbed" | "objectLink" | "subDoc" => outline.lose(OBJECTS),
            "altChunk" => outline.lose("text that was inserted in another format is left out; open the file in Word and save it again"),
            "control" => outline.lose(CONTROLS),
            "instrText" | "fldSimple" => {
                let code = attribute(node, "instr").or(node.text())?.trim_start();
                if code.starts_with("LISTNUM") || code.starts_with("AUTONUM") {
                    outline.lose("some clauses are numbered by fields, so numbers may be missing or wrong; save it as a PDF");
                }
            }
            _ => {
                let mark = figures.add(drawing::figure(part, node, None, outline)?);
                edits.replace(node, text_box(if is_margin { "" } else { &mark }));
            }
        }
        Some(())
    }))
}

fn text(text: &str) -> String {
    format!(
        r#"<w:t {SPACE} xml:space="preserve">{}</w:t>"#,
        escaped(text)
    )
}

fn text_box(line: &str) -> String {
    format!(
        "<w:txbxContent {SPACE}><w:p><w:r>{}</w:r></w:p></w:txbxContent>",
        text(line)
    )
}

/// What a field from the "Legacy Tools" shows, unless the text already has it.
fn field(start: Node<'_, '_>) -> Option<String> {
    let data = child(start, "ffData")?;
    let following = start
        .parent()?
        .next_siblings()
        .flat_map(|run| run.children())
        .skip_while(|node| *node != start);
    let mut inside = following.take_while(|node| attribute(*node, "fldCharType") != Some("end"));
    if inside.any(|node| {
        node.has_tag_name("t") && node.text().is_some_and(|text| !text.trim().is_empty())
    }) {
        return None;
    }
    if let Some(state) = child(data, "checkBox") {
        return Some(
            check_box(
                child(state, "checked")
                    .or(child(state, "default"))
                    .is_some_and(is_on),
            )
            .to_owned(),
        );
    }
    let list = child(data, "ddList")?;
    let chosen = value(list, "result")
        .or(value(list, "default"))
        .unwrap_or("0");
    Some(
        attribute(
            children(list, "listEntry").nth(chosen.parse().ok()?)?,
            "val",
        )?
        .to_owned(),
    )
}

/// A content control shows a sign of any font as its check box, and an example while it is empty.
fn control(node: Node<'_, '_>, edits: &mut Edits) -> Option<()> {
    let content = child(node, "sdtContent")?;
    if let Some(state) = at(node, &["sdtPr", "checkbox"]) {
        let sign = below(content, "sym").or(below(content, "t"))?;
        if !sign
            .text()
            .is_some_and(|text| text.contains(['☐', '☑', '☒']) || text.chars().count() > 1)
        {
            edits.replace(
                sign,
                text(check_box(child(state, "checked").is_some_and(is_on))),
            );
        }
    } else if is_on(at(node, &["sdtPr", "showingPlcHdr"])?) {
        let texts = Vec::from_iter(content.descendants().filter(|inner| {
            inner.has_tag_name("t")
                && inner.ancestors().find(|outer| outer.has_tag_name("sdt")) == Some(node)
        }));
        let paragraph = |text: &Node<'_, '_>| {
            text.ancestors()
                .find(|outer| outer.has_tag_name("p"))
                .map(|outer| outer.id())
        };
        for line in texts.chunk_by(|a, b| paragraph(a) == paragraph(b)) {
            edits.insert(line.first()?.range().start, text("(placeholder: "));
            edits.insert(line.last()?.range().end, text(")"));
        }
    }
    Some(())
}
