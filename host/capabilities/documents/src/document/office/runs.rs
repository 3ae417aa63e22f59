//! Spells out what the formatting of a run of text means: hidden and struck text, raised and lowered numbers, and symbols.

use super::xml::{Edit, at, attribute, child, escaped, is_on, value};
use roxmltree::{Document, Node};
use std::collections::BTreeMap;

/// The codes of the font Symbol, and what it shows for them.
const SYMBOL: [&str; 2] = [
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ£³¹»´¸¥®¬·¢²°±Öå",
    "αβχδεφγηιϕκλμνοπθρστυϖωξψζΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ≤≥≠≈×÷∞→←•′″°±√∑",
];
/// Fonts of symbols put their codes at this place in Unicode.
const PRIVATE: u32 = 0xf000;
pub(super) const SIGN_FONTS: [&str; 5] =
    ["Symbol", "Wingdings", "Wingdings 2", "Webdings", "Marlett"];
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

    /// A style, and those on which it is based.
    pub(super) fn styles(&self, id: Option<&'a str>) -> impl Iterator<Item = Node<'a, 'a>> {
        let style = |id: Option<&str>| self.styles.get(id?).copied();
        std::iter::successors(style(id), move |node| style(value(*node, "basedOn")))
            .take(INHERITANCE_MAX)
    }

    /// A property in a run, in its style, and in the style of its paragraph.
    fn layers(&self, run: Node<'a, 'a>, name: &str) -> [Option<Node<'a, 'a>>; 3] {
        let own = child(run, "rPr").and_then(|properties| value(properties, "rStyle"));
        let paragraph = run.ancestors().find(|node| node.has_tag_name("p"));
        let outer =
            paragraph.and_then(|paragraph| value(paragraph.first_element_child()?, "pStyle"));
        let find = |holder| at(holder, &["rPr", name]);
        [
            find(run),
            self.styles(own).find_map(find),
            self.styles(outer).find_map(find),
        ]
    }

    fn property(&self, run: Node<'a, 'a>, name: &str) -> Option<Node<'a, 'a>> {
        self.layers(run, name).into_iter().flatten().next()
    }

    pub(super) fn has(&self, run: Node<'a, 'a>, switch: &str) -> bool {
        self.property(run, switch).is_some_and(is_on)
    }

    pub(super) fn is_struck(&self, run: Node<'a, 'a>) -> bool {
        let drawn = child(run, "rPr").and_then(|properties| properties.attribute("strike"));
        // In Word, the single lines of two styles cancel each other.
        let [direct, own, outer] = self.layers(run, "strike");
        direct.map_or(own.is_some_and(is_on) != outer.is_some_and(is_on), is_on)
            || self.has(run, "dstrike")
            || drawn.is_some_and(|line| line != "noStrike")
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
        let text = match node.tag_name().name() {
            "t" => {
                let text = node.text()?;
                let font = |name, key| attribute(self.property(run, name)?, key);
                let own = font("rFonts", "ascii").or_else(|| font("latin", "typeface"));
                // A slide has a second font, which holds only for the private codes.
                let second = font("sym", "typeface").or(own);
                let font = |c| if u32::from(c) < PRIVATE { own } else { second };
                text.chars().map(|c| glyph(font(c), c)).collect()
            }
            "sym" if attribute(node, "font") == Some("Symbol") => {
                symbol(u32::from_str_radix(attribute(node, "char")?, 16).ok()?).to_string()
            }
            "sym" => sign(
                attribute(node, "font")?,
                u32::from_str_radix(attribute(node, "char")?, 16).ok()?,
            )
            .unwrap_or(char::REPLACEMENT_CHARACTER)
            .to_string(),
            "noBreakHyphen" => "-".to_owned(),
            "ruby" => self.plain(child(node, "rubyBase")?),
            _ => return None,
        };
        if self.has(run, "vanish") {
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
        let (run, mut text) = (node.parent()?, self.shown(node)?);
        if !self.styles.is_empty() && self.is_struck(run) && !Self::new(None).is_struck(run) {
            text = format!("~~{text}~~");
        }
        let text = (node.text() != Some(&text)).then(|| escaped(&text))?;
        Some((
            node.range(),
            format!(
                r#"<t xmlns="{}" xml:space="preserve">{text}</t>"#,
                node.tag_name().namespace()?
            ),
        ))
    }

    pub(super) fn plain(&self, paragraph: Node<'a, 'a>) -> String {
        let parts = paragraph
            .descendants()
            .filter_map(|node| match node.tag_name().name() {
                "p" | "tab" | "ptab" | "br" => Some(" ".to_owned()),
                "t" if node.parent()?.has_tag_name("rPh") => None,
                "t" if self.is_struck(node.parent()?) => Some(format!("~~{}~~", self.shown(node)?)),
                _ => self.shown(node),
            });
        String::from_iter(parts)
            .replace("~~~~", "")
            .trim()
            .to_owned()
    }
}

/// What a font shows for a character.
pub(super) fn glyph(font: Option<&str>, c: char) -> char {
    match font {
        Some("Symbol") if u32::from(c) <= PRIVATE + 0xff => symbol(c.into()),
        _ => font.and_then(|font| sign(font, c.into())).unwrap_or(c),
    }
}

/// A bullet that says yes or no. Empty boxes are mostly decoration.
pub(super) fn tick(font: Option<&str>, bullet: &str) -> Option<char> {
    Some(glyph(font, bullet.chars().next()?)).filter(|c| "✓✔✅☑√✗✘✕✖❌❎☒×xX".contains(*c))
}

/// The ticks and boxes in fonts of signs.
fn sign(font: &str, code: u32) -> Option<char> {
    Some(match (font, code.checked_sub(PRIVATE).unwrap_or(code)) {
        ("Wingdings", 0xfc | 0xfe)
        | ("Wingdings 2", 0x50 | 0x52)
        | ("Webdings" | "Marlett", 0x61) => '✓',
        ("Wingdings", 0xfb) | ("Wingdings 2", 0x4f) | ("Webdings" | "Marlett", 0x72) => '✗',
        ("Wingdings", 0x78 | 0xfd) | ("Wingdings 2", 0x51 | 0x53 | 0x54) => '☒',
        ("Wingdings", 0x6f..=0x72 | 0xa8) | ("Wingdings 2", 0x2a | 0xa3) => '☐',
        _ => return None,
    })
}

pub(in crate::document) fn symbol(code: u32) -> char {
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
