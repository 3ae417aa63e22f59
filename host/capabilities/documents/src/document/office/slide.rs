//! Rewrites a slide of PowerPoint as its visible shapes in their reading order, with those that it gets from its layout.

use super::drawing::{self, is_hidden};
use super::figure::Figures;
use super::order::{Shape, Span, arranged};
use super::package::SLIDE;
use super::part::{Part, Parts};
use super::runs::tick;
use super::visible::{CONTROLS, OBJECTS};
use super::xml::{Edits, at, below, branch, child, children, escaped, is_true, namespaces, source};
use crate::outline::Outline;
use roxmltree::{Document, Node};
use std::collections::BTreeMap;

const SHAPES: &str = "http://schemas.openxmlformats.org/presentationml/2006/main";
const TEXT: &str = "http://schemas.openxmlformats.org/drawingml/2006/main";

struct Slide<'a> {
    part: Part<'a>,
    layout: Option<Node<'a, 'a>>,
    master: Option<Node<'a, 'a>>,
    figures: &'a mut Figures,
    outline: &'a mut Outline,
    title: String,
    /// Footers, and the shapes without a known place.
    rest: String,
}

/// The names of the parts that the presentation shows, with their numbers.
pub(super) fn listed(parts: &Parts) -> Option<BTreeMap<&str, usize>> {
    let deck = Part::new(parts, "ppt/presentation.xml")?;
    let xml = deck.xml()?;
    let entries = children(child(xml.root_element(), "sldIdLst")?, "sldId");
    entries
        .zip(1..)
        .map(|(entry, number)| Some((deck.linked(entry, "id")?.name, number)))
        .collect()
}

/// Returns the new XML, and what it may fail to say.
pub(super) fn rewrite(
    part: Part<'_>,
    root: Node<'_, '_>,
    figures: &mut Figures,
    outline: &mut Outline,
) -> (String, Option<&'static str>) {
    let layout = part.related("slideLayout");
    let templates = [
        layout,
        layout.and_then(|layout| layout.related("slideMaster")),
    ]
    .map(|part| part?.xml());
    let [layout, master] = templates
        .each_ref()
        .map(|xml| xml.as_ref().map(Document::root_element));
    if below(root, "control").is_some() {
        outline.lose(CONTROLS);
    }
    let mut slide = Slide {
        part,
        layout,
        master,
        figures,
        outline,
        title: String::new(),
        rest: String::new(),
    };
    let mut shapes = Vec::new();
    for layer in [Some(root), layout, master].into_iter().flatten() {
        shapes.extend(
            below(layer, "spTree")
                .into_iter()
                .flat_map(|tree| slide.shapes(tree)),
        );
        if matches!(layer.attribute("showMasterSp"), Some("0" | "false")) {
            break;
        }
    }
    let doubt = slide.doubt(root);
    let all = [text_box(SLIDE), slide.title, arranged(&shapes), slide.rest].concat();
    let xml = Edits::apply(root, |node, edits| {
        node.has_tag_name("spTree")
            .then(|| edits.replace(node, format!(r#"<spTree xmlns="{SHAPES}">{all}</spTree>"#)))
    });
    (xml, doubt)
}

fn text_box(text: &str) -> String {
    let lines = text.lines().map(|line| {
        format!(
            r#"<p xmlns="{TEXT}"><pPr><buNone/></pPr><r><t>{}</t></r></p>"#,
            escaped(line)
        )
    });
    format!("<sp><txBody>{}</txBody></sp>", String::from_iter(lines))
}

fn placeholder<'a>(shape: Node<'a, 'a>) -> Option<Node<'a, 'a>> {
    at(shape.first_element_child()?, &["nvPr", "ph"])
}

fn role<'a>(shape: Node<'a, 'a>) -> Option<&'a str> {
    Some(match placeholder(shape)?.attribute("type") {
        Some("title" | "ctrTitle") => "title",
        Some(role @ ("ftr" | "dt" | "sldNum")) => role,
        _ => "body",
    })
}

impl<'a> Slide<'a> {
    fn shapes(&mut self, parent: Node<'a, 'a>) -> Vec<Shape> {
        let shown = parent.children().filter(|node| !is_hidden(*node));
        shown
            .filter_map(|node| match node.tag_name().name() {
                "grpSp" => Shape::group(self.shapes(node)),
                "AlternateContent" => Shape::group(self.shapes(branch(node)?)),
                "sp" | "cxnSp" | "pic" | "graphicFrame" => self.shape(node),
                _ => None,
            })
            .collect()
    }

    fn shape(&mut self, node: Node<'a, 'a>) -> Option<Shape> {
        let (text, layer) = (drawing::text(node), node.document().root_element());
        let (lineage, role) = (self.lineage(node), role(node));
        let is_described = node.has_tag_name("pic")
            && below(node, "cNvPr")
                .and_then(|names| names.attribute("descr"))
                .is_some_and(|text| !text.is_empty());
        let xml = if !layer.has_tag_name("sld") {
            let is_fixed = role.is_none() && !text.is_empty();
            is_fixed.then(|| text_box(&text.replace("‹#›", "")))?
        } else if role == Some("ftr") {
            text_box(&text)
        } else if let Some(figure) = node
            .descendants()
            .find_map(|inner| drawing::figure(self.part, inner, None, self.outline))
        {
            text_box(&self.figures.add(figure))
        } else if !text.is_empty() || is_described || node.has_tag_name("graphicFrame") {
            if below(node, "oleObj").is_some() {
                self.outline.lose(OBJECTS);
            }
            format!(
                r#"<own:grpSp xmlns:own="{SHAPES}"{}>{}</own:grpSp>"#,
                namespaces(node.parent()?),
                by_lists(node, &lineage, self.master.filter(|_| role == Some("body")))
            )
        } else {
            return None;
        };
        match (role, lineage.iter().find_map(|shape| place(*shape))) {
            (Some("title"), _) => self.title += &xml,
            (None | Some("body"), Some(place)) if !layer.has_tag_name("sldMaster") => {
                let size = lineage
                    .iter()
                    .flat_map(Node::descendants)
                    .find_map(|inner| inner.attribute("sz")?.parse().ok());
                return Some(Shape::new(place, &text, size.unwrap_or(1800), xml));
            }
            _ => self.rest += &xml,
        }
        None
    }

    fn doubt(&self, root: Node<'a, 'a>) -> Option<&'static str> {
        let shapes = root.descendants().filter(|node| {
            matches!(node.tag_name().name(), "sp" | "cxnSp" | "graphicFrame")
                && matches!(role(*node), None | Some("title" | "body"))
                && !node.ancestors().any(is_hidden)
        });
        let (mut strokes, mut numbers, mut has_content) = (Vec::new(), Vec::new(), false);
        for shape in shapes {
            let text = drawing::text(shape);
            strokes.extend(stroke(shape));
            if text.contains(char::is_numeric) {
                numbers.extend(self.lineage(shape).into_iter().find_map(place));
            }
            // Behind a title, a background is only decoration.
            let is_caption = role(shape) == Some("title") && below(root, "pic").is_some();
            has_content |= shape.has_tag_name("graphicFrame") || !(text.is_empty() || is_caption);
        }
        let is_crossed = |[x, y]: &[Span; 2]| {
            strokes.iter().any(|[across, down]| {
                across.size < 2.0 * x.size
                    && (x.start..x.at(1.0)).contains(&across.at(0.5))
                    && (y.at(0.02)..y.at(0.98)).contains(&down.at(0.5))
            })
        };
        if numbers.iter().any(is_crossed) {
            return Some("a drawn line may cross out a number, which is not marked as struck");
        }
        (!has_content && below(root, "blip").is_some())
            .then_some("the content is a picture, which is not read")
    }

    /// A shape, and the placeholders from which it inherits.
    fn lineage(&self, shape: Node<'a, 'a>) -> Vec<Node<'a, 'a>> {
        let index = |shape| Some(placeholder(shape)?.attribute("idx").unwrap_or("0"));
        let find = |template: Option<Node<'a, 'a>>,
                    key: &dyn Fn(Node<'a, 'a>) -> Option<&'a str>| {
            let own = key(shape)?;
            below(template?, "spTree")?
                .children()
                .find(|other| key(*other) == Some(own))
        };
        [
            Some(shape),
            find(self.layout, &index).or_else(|| find(self.layout, &role)),
            find(self.master, &role),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

/// The place of a line or a cross, unless it is upright, an arrow, or a link between shapes.
fn stroke(shape: Node<'_, '_>) -> Option<[Span; 2]> {
    let form = at(shape, &["spPr", "prstGeom"])?.attribute("prst")?;
    let is_line = matches!(
        form,
        "line" | "lineInv" | "straightConnector1" | "mathMultiply"
    );
    let is_arrow = ["headEnd", "tailEnd"]
        .iter()
        .filter_map(|end| below(shape, end)?.attribute("type"))
        .any(|kind| kind != "none");
    let ends = ["stCxn", "endCxn"].map(|end| below(shape, end)?.attribute("id"));
    let is_link = matches!(ends, [Some(start), Some(end)] if start != end);
    place(shape).filter(|[x, y]| is_line && !is_arrow && !is_link && x.size > y.size / 4.0)
}

/// Writes a tick or a cross into its paragraph, because `anydoc` knows only one bullet.
fn bullet<'a>(paragraph: Node<'a, 'a>, styles: &[Node<'a, 'a>], edits: &mut Edits) -> Option<()> {
    let (first, own) = (child(paragraph, "r")?, child(paragraph, "pPr"));
    let depth = own.and_then(|own| own.attribute("lvl")?.parse::<u8>().ok());
    let level = format!("lvl{}pPr", depth.unwrap_or(0).saturating_add(1));
    let setting = |names: &[&str], key| {
        let inherited = styles.iter().filter_map(|style| child(*style, &level));
        let mut all = own
            .into_iter()
            .chain(inherited)
            .flat_map(|layer| layer.children());
        all.find(|node| names.contains(&node.tag_name().name()))?
            .attribute(key)
    };
    let sign = setting(&["buChar", "buNone", "buAutoNum", "buBlip"], "char")?;
    let sign = tick(setting(&["buFont", "buFontTx"], "typeface"), sign)
        .filter(|_| !drawing::text(paragraph).is_empty())?;
    edits.insert(
        first.range().start,
        format!(r#"<r xmlns="{TEXT}"><t>{sign} </t></r>"#),
    );
    Some(())
}

/// The XML of a shape, divided wherever its numbering starts again, because `anydoc` would count on.
fn by_lists<'a>(
    shape: Node<'a, 'a>,
    lineage: &[Node<'a, 'a>],
    master: Option<Node<'a, 'a>>,
) -> String {
    let mut styles = Vec::from_iter(lineage.iter().filter_map(|shape| below(*shape, "lstStyle")));
    let inherits = styles
        .iter()
        .any(|style| below(*style, "buAutoNum").is_some());
    styles.extend(master.and_then(|master| at(master, &["txStyles", "bodyStyle"])));
    // The cells of a table inherit no bullets.
    styles.retain(|_| shape.has_tag_name("sp"));
    let body =
        child(shape, "txBody").filter(|body| !inherits && below(*body, "buAutoNum").is_some());
    let mut before = None;
    Edits::apply(shape, |node, edits| {
        bullet(node, &styles, edits);
        let body =
            body.filter(|body| node.parent() == Some(*body) && below(node, "t").is_some())?;
        let depth = child(node, "pPr").and_then(|properties| properties.attribute("lvl"));
        let list = at(node, &["pPr", "buAutoNum"]).map(|list| {
            (
                list.attribute("type"),
                list.attribute("startAt").unwrap_or("1"),
            )
        });
        if depth.is_none_or(|depth| depth == "0")
            && (std::mem::replace(&mut before, list) != list || list.is_none())
        {
            let end = children(body, "p").last()?.range().end..shape.range().end;
            let start = shape.range().start..child(body, "p")?.range().start;
            edits.insert(
                node.range().start,
                [source(shape, end), source(shape, start)].concat(),
            );
        }
        Some(())
    })
}

/// Where a shape is on the slide. Each group around it has coordinates of its own.
fn place(shape: Node<'_, '_>) -> Option<[Span; 2]> {
    let spans = |frame, corner, size| {
        let number = |name, key| child(frame, name)?.attribute(key)?.parse().ok();
        let span = |start, length| {
            Some(Span {
                start: number(corner, start)?,
                size: number(size, length)?,
            })
        };
        Some([span("x", "cx")?, span("y", "cy")?])
    };
    let frame = child(shape, "xfrm").or(at(shape, &["spPr", "xfrm"]))?;
    let mut place = spans(frame, "off", "ext")?;
    let degrees = frame
        .attribute("rot")
        .and_then(|angle| angle.parse::<i64>().ok())
        .unwrap_or(0)
        / 60_000;
    if (45..135).contains(&degrees.rem_euclid(180)) {
        let [x, y] = place;
        place = [(x, y.size), (y, x.size)].map(|(old, size)| Span {
            start: old.start + (old.size - size) / 2.0,
            size,
        });
    }
    for frame in shape
        .ancestors()
        .filter(|outer| outer.has_tag_name("grpSp"))
        .filter_map(|group| at(group, &["grpSpPr", "xfrm"]))
    {
        let Some((outer, inner)) = spans(frame, "off", "ext").zip(spans(frame, "chOff", "chExt"))
        else {
            continue;
        };
        for (((span, outer), inner), flip) in place
            .iter_mut()
            .zip(outer)
            .zip(inner)
            .zip(["flipH", "flipV"])
        {
            let scale = if inner.size > 0.0 {
                outer.size / inner.size
            } else {
                1.0
            };
            let offset = span.start - inner.start;
            let offset = if is_true(frame, flip) {
                inner.size - offset - span.size
            } else {
                offset
            };
            *span = Span {
                start: outer.start + offset * scale,
                size: span.size * scale,
            };
        }
    }
    Some(place)
}
