//! Writes the form fields and drawings of an OpenDocument file into its text, removes what is hidden, and orders its slides.

mod chart;

use super::figure::{Figure, Figures};
use super::order::{Shape, Span, arranged};
use super::package::SLIDE;
use super::part::Part;
use super::visible::{CONTROLS, OBJECTS, check_box};
use super::xml::{Edits, attribute, child, children, escaped, is_true, parse, source};
use crate::outline::Outline;
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};

const DRAW: &str = "urn:oasis:names:tc:opendocument:xmlns:drawing:1.0";
const TEXT: &str = "urn:oasis:names:tc:opendocument:xmlns:text:1.0";
const INHERITANCE_MAX: usize = 16;

struct Content<'a> {
    part: Part<'a>,
    /// By family and name.
    styles: BTreeMap<(&'a str, &'a str), Node<'a, 'a>>,
    controls: BTreeMap<&'a str, Node<'a, 'a>>,
    figures: &'a mut Figures,
    outline: &'a mut Outline,
}

pub(super) fn rewrite(
    part: Part<'_>,
    root: Node<'_, '_>,
    figures: &mut Figures,
    outline: &mut Outline,
) -> Option<String> {
    let common = Part::new(part.parts, "styles.xml").and_then(Part::xml);
    let all = common
        .iter()
        .flat_map(Document::descendants)
        .chain(root.descendants());
    let styles = all
        .filter(|node| node.has_tag_name("style"))
        .filter_map(|style| {
            Some((
                attribute(style, "family").zip(attribute(style, "name"))?,
                style,
            ))
        });
    let controls = root
        .descendants()
        .filter(|node| node.has_tag_name("form"))
        .flat_map(|form| form.children());
    let controls = controls.filter_map(|control| Some((attribute(control, "id")?, control)));
    let mut content = Content {
        part,
        styles: styles.collect(),
        controls: controls.collect(),
        figures,
        outline,
    };
    let xml = Edits::apply(root, |node, edits| content.edit(node, edits));
    match child(root, "body")?
        .first_element_child()?
        .tag_name()
        .name()
    {
        "presentation" => return Some(Edits::apply(parse(xml.as_bytes())?.root_element(), slide)),
        "text" => {
            let pages = common
                .iter()
                .flat_map(Document::descendants)
                .filter(|node| node.has_tag_name("master-page"));
            let margins = pages
                .flat_map(|page| page.children())
                .filter(|margin| attribute(*margin, "display") != Some("false"));
            let lines = BTreeSet::from_iter(
                margins
                    .map(|margin| content.plain(margin))
                    .filter(|line| line.contains(char::is_alphabetic)),
            );
            let text = Vec::from_iter(lines).join("\n");
            content.figures.add(Figure {
                heading: Some("header and footer".to_owned()),
                ..text.into()
            });
        }
        _ => {}
    }
    Some(xml)
}

fn paragraph(text: &str) -> String {
    format!(r#"<p xmlns="{TEXT}">{}</p>"#, escaped(text))
}

fn text_box(text: &str) -> String {
    format!(r#"<text-box xmlns="{DRAW}">{}</text-box>"#, paragraph(text))
}

fn is_drawn(node: Node<'_, '_>) -> bool {
    node.tag_name().namespace() == Some(DRAW)
}

impl<'a> Content<'a> {
    fn edit(&mut self, node: Node<'a, 'a>, edits: &mut Edits) -> Option<()> {
        let (parent, name) = (node.parent()?, node.tag_name().name());
        match name {
            _ if self.is_hidden(node) => edits.replace(node, ""),
            // The library skips the drawings of a sheet, and those that are anchored to a page.
            _ if is_drawn(node)
                && matches!(
                    parent.tag_name().name(),
                    "shapes" | "table-cell" | "covered-table-cell" | "text" | "section"
                ) =>
            {
                let is_in_sheet = !matches!(parent.tag_name().name(), "text" | "section");
                if is_in_sheet {
                    let heading = node
                        .ancestors()
                        .find(|outer| outer.has_tag_name("table"))
                        .and_then(|sheet| attribute(sheet, "name"));
                    let text = self.plain(node);
                    let inner =
                        Vec::from_iter(node.descendants().filter_map(|inner| self.figure(inner)));
                    for figure in [text.into()].into_iter().chain(inner) {
                        self.figures.add(Figure {
                            heading: heading.map(str::to_owned),
                            ..figure
                        });
                    }
                    edits.replace(node, "");
                } else {
                    edits.insert(node.range().start, format!(r#"<own:p xmlns:own="{TEXT}">"#));
                    edits.insert(node.range().end, "</own:p>");
                    self.drawing(node, edits);
                }
            }
            _ if is_drawn(node) => self.drawing(node, edits)?,
            "p" | "h" => {
                // The library ignores the style of a cell or a shape, and that of a whole heading.
                let is_its_own = self.property(node, "text-line-through-style").is_some();
                if self.is_struck(node) && (name == "h" || !is_its_own) {
                    let own = |text: &Node<'a, 'a>| {
                        let mut inner = text.ancestors().take_while(|outer| *outer != node);
                        inner.all(|outer| {
                            !outer.has_tag_name("p")
                                && (name == "h" && is_its_own
                                    || self.property(outer, "text-line-through-style").is_none())
                        })
                    };
                    for text in node
                        .descendants()
                        .filter(|text| text.is_text() && own(text) && self.is_struck(*text))
                    {
                        edits.insert(text.range().start, "~~");
                        edits.insert(text.range().end, "~~");
                    }
                }
            }
            "fieldmark" | "fieldmark-start" => {
                edits.insert(node.range().start, escaped(field(node)?))
            }
            "placeholder" => edits.rewrap(node, node, "(placeholder: ", ")")?,
            "numbered-paragraph" => {
                edits.insert(
                    child(node, "p")
                        .or(child(node, "h"))?
                        .first_child()?
                        .range()
                        .start,
                    escaped(
                        child(node, "number")
                            .and_then(|number| number.text())
                            .unwrap_or("-"),
                    ) + " ",
                );
                edits.rewrap(node, node, "", "")?;
            }
            _ => {}
        }
        Some(())
    }

    fn drawing(&mut self, node: Node<'a, 'a>, edits: &mut Edits) -> Option<()> {
        let is_on_slide = node.ancestors().any(|outer| outer.has_tag_name("page"));
        match (node.tag_name().name(), self.figure(node)) {
            ("control", Some(_)) if is_on_slide => self.outline.lose(CONTROLS),
            ("control", Some(figure)) => {
                edits.replace(node, escaped(&format!(" {} ", figure.text)))
            }
            (_, Some(figure)) => edits.replace(node, text_box(&self.figures.add(figure))),
            ("text-box" | "image", _) => {}
            // The paragraphs of a shape would run into each other, and into the text around it.
            _ if !is_on_slide && child(node, "p").or(child(node, "list")).is_some() => {
                edits.rewrap(
                    node,
                    node,
                    &format!(r#"<own:frame xmlns:own="{DRAW}"><own:text-box>"#),
                    "</own:text-box></own:frame>",
                )?;
            }
            _ => {}
        }
        Some(())
    }

    fn figure(&mut self, node: Node<'a, 'a>) -> Option<Figure> {
        let (figure, loss) = match node.tag_name().name() {
            "control" => (
                self.controls
                    .get(attribute(node, "control")?)
                    .and_then(|node| control(*node))
                    .map(Figure::from),
                CONTROLS,
            ),
            "object" | "object-ole" => {
                let folder = attribute(node, "href")
                    .unwrap_or_default()
                    .trim_start_matches("./")
                    .trim_end_matches('/');
                let part = Part::new(self.part.parts, &format!("{folder}/content.xml"));
                let xml = part.and_then(Part::xml);
                if child(xml.as_ref().map_or(node, Document::root), "math").is_some() {
                    return None;
                }
                (xml.and_then(|xml| chart::read(xml.root())), OBJECTS)
            }
            _ => return None,
        };
        if figure.is_none() {
            self.outline.lose(loss);
        }
        figure
    }

    fn property(&self, node: Node<'a, 'a>, key: &str) -> Option<&'a str> {
        let family = match node.tag_name().name() {
            "p" | "h" => "paragraph",
            "span" => "text",
            "table-cell" => "table-cell",
            _ if is_drawn(node) => "graphic",
            _ => return None,
        };
        let style = |name: Option<&'a str>| self.styles.get(&(family, name?)).copied();
        let own = attribute(node, "style-name").or_else(|| style_of_column(node));
        let styles = std::iter::successors(style(own), |node| {
            style(attribute(*node, "parent-style-name"))
        });
        styles
            .take(INHERITANCE_MAX)
            .find_map(|style| attribute(child(style, "text-properties")?, key))
    }

    fn is_struck(&self, node: Node<'a, 'a>) -> bool {
        node.ancestors()
            .find_map(|outer| self.property(outer, "text-line-through-style"))
            .is_some_and(|line| line != "none")
    }

    fn is_hidden(&self, node: Node<'a, 'a>) -> bool {
        match node.tag_name().name() {
            "annotation" | "tracked-changes" => true,
            "section" => attribute(node, "display") == Some("none") || is_true(node, "is-hidden"),
            "hidden-text" => is_true(node, "is-hidden"),
            "p" | "h" | "span" => {
                self.property(node, "display") == Some("none")
                    || children(node, "hidden-paragraph").any(|field| is_true(field, "is-hidden"))
            }
            _ => is_drawn(node) && attribute(node, "display") == Some("none"),
        }
    }

    fn plain(&self, node: Node<'a, 'a>) -> String {
        plain(node, |text| match text.text().unwrap_or_default() {
            _ if text.ancestors().any(|outer| self.is_hidden(outer)) => String::new(),
            shown if self.is_struck(text) => format!("~~{shown}~~"),
            shown => shown.to_owned(),
        })
    }
}

fn plain<'a>(node: Node<'a, 'a>, show: impl Fn(Node<'a, 'a>) -> String) -> String {
    let parts = node
        .descendants()
        .filter_map(|inner| match inner.tag_name().name() {
            "p" | "h" | "s" | "tab" | "line-break" => Some(" ".to_owned()),
            _ => (inner.is_text() && inner.parent()?.tag_name().namespace() == Some(TEXT))
                .then(|| show(inner)),
        });
    String::from_iter(parts)
        .replace("~~~~", "")
        .trim()
        .to_owned()
}

fn unstyled(node: Node<'_, '_>) -> String {
    plain(node, |text| text.text().unwrap_or_default().to_owned())
}

fn style_of_column<'a>(cell: Node<'a, 'a>) -> Option<&'a str> {
    let table = cell
        .ancestors()
        .find(|outer| cell.has_tag_name("table-cell") && outer.has_tag_name("table"))?;
    let width = |node| {
        attribute(node, "number-columns-repeated")
            .and_then(|count| count.parse::<u32>().ok())
            .map_or(1, i64::from)
    };
    let mut left: i64 = cell
        .prev_siblings()
        .skip(1)
        .filter(Node::is_element)
        .map(width)
        .sum();
    let mut columns = table
        .descendants()
        .take_while(|node| !node.has_tag_name("table-row"))
        .filter(|node| node.has_tag_name("table-column"));
    let column = columns.find(|column| {
        left -= width(*column);
        left < 0
    });
    attribute(column?, "default-cell-style-name")
}

fn control(node: Node<'_, '_>) -> Option<String> {
    let first = |keys: &[&str]| {
        keys.iter()
            .find_map(|key| attribute(node, key))
            .unwrap_or_default()
    };
    Some(match node.tag_name().name() {
        "checkbox" | "radio" => format!(
            "{} {}",
            check_box(matches!(
                first(&["current-state", "current-selected"]),
                "checked" | "true"
            )),
            first(&["label"])
        ),
        "listbox" if child(node, "option").is_some() => {
            let chosen = node
                .children()
                .filter(|option| is_true(*option, "current-selected"));
            Vec::from_iter(chosen.filter_map(|option| attribute(option, "label"))).join(", ")
        }
        "text" | "textarea" | "formatted-text" | "combobox" | "number" | "date" | "time" => {
            first(&["current-value", "value"]).to_owned()
        }
        "button" | "fixed-text" | "frame" | "password" => first(&["label"]).to_owned(),
        _ => return None,
    })
}

/// A form field that comes from Word.
fn field<'a>(mark: Node<'a, 'a>) -> Option<&'a str> {
    let values = |name| {
        mark.children()
            .filter(move |node| attribute(*node, "name") == Some(name))
            .filter_map(|node| attribute(node, "value"))
    };
    match attribute(mark, "type")?.rsplit('.').next()? {
        "FORMCHECKBOX" => Some(check_box(
            values("Checkbox_Checked").any(|state| state == "true"),
        )),
        "FORMDROPDOWN" => values("Dropdown_ListEntry").nth(
            values("Dropdown_Selected")
                .next()
                .unwrap_or("0")
                .parse()
                .ok()?,
        ),
        _ => None,
    }
}

fn slide(page: Node<'_, '_>, edits: &mut Edits) -> Option<()> {
    page.has_tag_name((DRAW, "page")).then(|| {
        let mut rest = String::new();
        let placed = arranged(&shapes(page, &mut rest));
        // The mark has a page of its own, because the library moves a title to the front.
        let mark = format!(
            r#"<page xmlns="{DRAW}"><frame>{}</frame></page>"#,
            text_box(SLIDE)
        );
        edits.replace(
            page,
            format!(r#"{mark}<own:page xmlns:own="{DRAW}">{placed}{rest}</own:page>"#),
        );
    })
}

/// The shapes that have a text and a place. The others go to `rest`.
fn shapes(parent: Node<'_, '_>, rest: &mut String) -> Vec<Shape> {
    let shape = |node: Node<'_, '_>| {
        if matches!(node.tag_name().name(), "g" | "a") {
            return Shape::group(shapes(node, rest));
        }
        let span = |start, size| {
            Some(Span {
                start: points(attribute(node, start)?)?,
                size: points(attribute(node, size)?)?,
            })
        };
        let (text, xml) = (unstyled(node), source(node, node.range()));
        match span("x", "width").zip(span("y", "height")) {
            Some(place) if !text.is_empty() && attribute(node, "class") != Some("title") => {
                Some(Shape::new(place.into(), &text, 0, xml.to_owned()))
            }
            _ => {
                rest.push_str(xml);
                None
            }
        }
    };
    parent.children().filter_map(shape).collect()
}

fn points(length: &str) -> Option<f64> {
    let units = [
        ("cm", 28.35),
        ("mm", 2.835),
        ("in", 72.0),
        ("pt", 1.0),
        ("pc", 12.0),
        ("px", 0.75),
    ];
    units
        .iter()
        .find_map(|(unit, size)| Some(length.strip_suffix(unit)?.parse::<f64>().ok()? * size))
}
