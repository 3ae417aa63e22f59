//! Spells out what the formatting of a run of text means: hidden text, raised and lowered numbers, and symbols.

use super::xml::{Edit, attribute, child, escaped};
use roxmltree::{Document, Node};
use std::collections::BTreeMap;

/// The codes of the font Symbol, and what it shows for them.
const SYMBOL: [&str; 2] = [
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ£³¹»´¸¥®¬·¢²°±Öå",
    "αβχδεφγηιϕκλμνοπθρστυϖωξψζΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ≤≥≠≈×÷∞→←•′″°±√∑",
];
/// Fonts of symbols put their codes at this place in Unicode.
const PRIVATE: u32 = 0xf000;
const INHERITANCE_MAX: usize = 16;

pub(super) struct Runs<'a> {
    styles: BTreeMap<&'a str, Node<'a, 'a>>,
}

impl<'a> Runs<'a> {
    pub(super) fn new(styles: Option<&'a Document<'a>>) -> Self {
        let nodes = styles
            .into_iter()
            .flat_map(|styles| styles.root_element().children());
        Self {
            styles: nodes
                .filter_map(|style| Some((attribute(style, "styleId")?, style)))
                .collect(),
        }
    }

    /// A property of a run, of its style, or of the style of its paragraph.
    fn property(&self, run: Node<'a, 'a>, name: &str) -> Option<Node<'a, 'a>> {
        let style = |holder, key| {
            self.styles
                .get(attribute(child(holder, key)?, "val")?)
                .copied()
        };
        let own = child(run, "rPr").and_then(|properties| style(properties, "rStyle"));
        let paragraph = run.ancestors().find(|node| node.has_tag_name("p"));
        let outer =
            paragraph.and_then(|paragraph| style(paragraph.first_element_child()?, "pStyle"));
        let inherited = |first| {
            std::iter::successors(first, |node| style(*node, "basedOn")).take(INHERITANCE_MAX)
        };
        [run]
            .into_iter()
            .chain(inherited(own))
            .chain(inherited(outer))
            .find_map(|holder| child(child(holder, "rPr")?, name))
    }

    /// The mark for a number at the height of this run.
    fn height(&self, run: Node<'a, 'a>) -> char {
        let baseline = child(run, "rPr")
            .and_then(|properties| properties.attribute("baseline")?.chars().next());
        match (
            self.property(run, "vertAlign")
                .and_then(|align| attribute(align, "val")),
            baseline,
        ) {
            (Some("superscript"), _) | (_, Some('1'..='9')) => '^',
            (Some("subscript"), _) | (_, Some('-')) => '_',
            _ => ' ',
        }
    }

    /// The text that a child of a run shows.
    fn shown(&self, node: Node<'a, 'a>) -> Option<String> {
        let run = node.parent()?;
        let font = || {
            self.property(run, "rFonts")
                .and_then(|fonts| attribute(fonts, "ascii"))
        };
        let text = match node.tag_name().name() {
            "t" if font() == Some("Symbol") => {
                node.text()?.chars().map(|c| symbol(c.into())).collect()
            }
            "t" => node.text()?.to_owned(),
            "sym" if attribute(node, "font") == Some("Symbol") => {
                symbol(u32::from_str_radix(attribute(node, "char")?, 16).ok()?).to_string()
            }
            "sym" => match attribute(node, "font").zip(attribute(node, "char"))? {
                ("Wingdings", "F0FC" | "F0FE") => '✓',
                ("Wingdings", "F0FB") => '✗',
                _ => char::REPLACEMENT_CHARACTER,
            }
            .to_string(),
            "noBreakHyphen" => "-".to_owned(),
            "ruby" => self.plain(child(node, "rubyBase")?),
            _ => return None,
        };
        if self.property(run, "vanish").is_some_and(|hidden| {
            matches!(attribute(hidden, "val"), None | Some("1" | "true" | "on"))
        }) {
            return Some(String::new());
        }
        if !text.starts_with(|c: char| c.is_numeric() || "-−+".contains(c)) {
            return Some(text);
        }
        let before = run
            .prev_siblings()
            .skip(1)
            .find_map(|other| Some((self.height(other), child(other, "t")?.text()?)));
        let (height_before, text_before) = before.unwrap_or((' ', ""));
        Some(match self.height(run) {
            // CO2 needs no mark.
            mark if mark != height_before
                && (mark == '^' || text_before.ends_with(char::is_numeric)) =>
            {
                format!("{mark}{text}")
            }
            _ => text,
        })
    }

    /// The replacement for a child of a run, if it needs one.
    pub(super) fn edit(&self, node: Node<'a, 'a>) -> Option<Edit> {
        let text = escaped(&self.shown(node).filter(|text| node.text() != Some(text))?);
        Some((
            node.range(),
            format!(
                r#"<t xmlns="{}" xml:space="preserve">{text}</t>"#,
                node.tag_name().namespace()?
            ),
        ))
    }

    /// Gives a paragraph the level of numbering that its style names, without which section 1.1 may become section 2.
    pub(super) fn numbering(&self, reference: Node<'a, 'a>) -> Option<Edit> {
        let style = child(*self.styles.get(attribute(reference, "val")?)?, "pPr")?;
        let level: u8 = attribute(child(child(style, "numPr")?, "ilvl")?, "val")?
            .parse()
            .ok()?;
        let (space, end) = (reference.tag_name().namespace()?, reference.range().end);
        let own = format!(r#"<w:numPr xmlns:w="{space}"><w:ilvl w:val="{level}"/></w:numPr>"#);
        child(reference.parent()?, "numPr")
            .is_none()
            .then_some((end..end, own))
    }

    pub(super) fn plain(&self, paragraph: Node<'a, 'a>) -> String {
        let parts = paragraph
            .descendants()
            .filter_map(|node| match node.tag_name().name() {
                "p" | "tab" | "ptab" | "br" => Some(" ".to_owned()),
                _ => self.shown(node),
            });
        String::from_iter(parts).trim().to_owned()
    }
}

fn symbol(code: u32) -> char {
    let own = char::from_u32(code.checked_sub(PRIVATE).unwrap_or(code)).unwrap_or_default();
    match SYMBOL[0]
        .chars()
        .zip(SYMBOL[1].chars())
        .find(|(known, _)| *known == own)
    {
        Some((_, shown)) => shown,
        None if ('\u{80}'..='ÿ').contains(&own) => char::REPLACEMENT_CHARACTER,
        None => own,
    }
}
