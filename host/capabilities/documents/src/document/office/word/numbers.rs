//! Counts numbered paragraphs as Word does. `anydoc` starts again wherever a list changes its look, and miscounts skipped levels.

use super::{SPACE, text};
use crate::document::office::runs::{Runs, tick};
use crate::document::office::xml::{Edits, at, attribute, below, child, children, is_on, value};
use anydoc::model::MarkerKind;
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};

const LEVELS: usize = 9;

pub(super) struct Numbers<'a> {
    runs: &'a Runs<'a>,
    lists: BTreeMap<&'a str, List<'a>>,
    /// By the definition of a list, and by whether they count in text boxes.
    counts: BTreeMap<(usize, bool), [Option<u64>; LEVELS]>,
    /// The lists and levels that have appeared.
    begun: BTreeSet<(&'a str, usize)>,
}

/// Lists with the same definition continue each other.
#[derive(Clone, Copy)]
struct List<'a> {
    own: Node<'a, 'a>,
    definition: Node<'a, 'a>,
}

fn for_depth<'a>(holder: Node<'a, 'a>, depth: usize) -> Option<Node<'a, 'a>> {
    holder
        .children()
        .find(|node| attribute(*node, "ilvl").and_then(|own| own.parse().ok()) == Some(depth))
}

impl<'a> List<'a> {
    fn level(self, depth: usize) -> Option<Node<'a, 'a>> {
        for_depth(self.own, depth)
            .and_then(|own| child(own, "lvl"))
            .or_else(|| for_depth(self.definition, depth))
    }

    fn number(self, depth: usize, name: &str) -> Option<u64> {
        value(self.level(depth)?, name)?.parse().ok()
    }

    fn restart(self, depth: usize) -> Option<u64> {
        value(for_depth(self.own, depth)?, "startOverride")?
            .parse()
            .ok()
    }

    fn format(self, depth: usize) -> &'a str {
        self.level(depth)
            .and_then(|level| attribute(below(level, "numFmt")?, "val"))
            .unwrap_or("decimal")
    }
}

impl<'a> Numbers<'a> {
    pub(super) fn new(xml: Option<&'a Document<'a>>, runs: &'a Runs<'a>) -> Self {
        let by_id = |name, key| {
            let nodes = xml
                .into_iter()
                .flat_map(|xml| children(xml.root_element(), name));
            BTreeMap::from_iter(nodes.filter_map(|node| Some((attribute(node, key)?, node))))
        };
        let (lists, definitions) = (by_id("num", "numId"), by_id("abstractNum", "abstractNumId"));
        let defined = |id: &str| {
            definitions
                .get(value(*lists.get(id)?, "abstractNumId")?)
                .copied()
        };
        let lists = lists.iter().filter_map(|(&id, &own)| {
            let first = defined(id)?;
            let linked = runs
                .styles(value(first, "numStyleLink"))
                .find_map(|style| defined(setting(style, "numId")?));
            Some((
                id,
                List {
                    own,
                    definition: linked.unwrap_or(first),
                },
            ))
        });
        Self {
            runs,
            lists: lists.collect(),
            counts: BTreeMap::new(),
            begun: BTreeSet::new(),
        }
    }

    /// Counts a paragraph, and turns its number into text.
    pub(super) fn paragraph(&mut self, paragraph: Node<'a, 'a>, edits: &mut Edits) -> Option<()> {
        let (runs, properties) = (self.runs, child(paragraph, "pPr")?);
        let holders = || {
            [paragraph]
                .into_iter()
                .chain(runs.styles(value(properties, "pStyle")))
        };
        let id = holders().find_map(|holder| setting(holder, "numId"))?;
        let list = *self.lists.get(id).filter(|_| id != "0")?;
        let bound = |style| {
            (0..LEVELS).find(|depth| {
                list.level(*depth).and_then(|level| value(level, "pStyle")) == Some(style)
            })
        };
        let depth = holders().find_map(|holder| {
            attribute(holder, "styleId")
                .and_then(bound)
                .or_else(|| setting(holder, "ilvl")?.parse().ok())
        });
        let depth = depth.unwrap_or(0).min(LEVELS - 1);
        let level = list.level(depth)?;
        let is_boxed = paragraph
            .ancestors()
            .any(|outer| outer.has_tag_name("txbxContent"));
        // A hidden paragraph counts too. That is how Word skips numbers.
        let counts = self.count(id, list, depth, is_boxed);
        let is_hidden = (runs.has(properties, "vanish") && runs.plain(paragraph).is_empty())
            || at(level, &["rPr", "vanish"]).is_some_and(is_on);
        let is_bullet = list.format(depth) == "bullet";
        let kept = if is_bullet && !is_hidden {
            id.parse().unwrap_or(0_u64)
        } else {
            0
        };
        edits.insert(
            properties.first_child()?.range().start,
            format!(
                r#"<w:numPr {SPACE}><w:ilvl w:val="{depth}"/><w:numId w:val="{kept}"/></w:numPr>"#
            ),
        );
        let mut label = value(level, "lvlText").map_or(format!("%{}.", depth + 1), str::to_owned);
        let is_legal = child(level, "isLgl").is_some_and(is_on);
        for (place, count) in counts.iter().enumerate() {
            let key = format!("%{}", place + 1);
            if label.contains(&key) {
                let format =
                    Some(list.format(place)).filter(|format| !is_legal || *format == "decimalZero");
                label = label.replace(
                    &key,
                    &count
                        .map(|count| numeral(count, format.unwrap_or_default()))
                        .unwrap_or_default(),
                );
            }
        }
        if is_bullet {
            let font = at(level, &["rPr", "rFonts"]).and_then(|fonts| attribute(fonts, "ascii"));
            label = tick(font, &label)?.to_string();
        }
        if !(is_hidden || label.is_empty()) {
            // A text box at the start would come between the number and its clause.
            let boxes = children(paragraph, "r")
                .take_while(|run| child(*run, "t").is_none())
                .filter(|run| below(*run, "txbxContent").is_some());
            let mark = if runs.is_struck(properties) { "~~" } else { "" };
            let label = text(&format!("{}{mark}{label}{mark} ", "  ".repeat(depth)));
            edits.insert(boxes.last().unwrap_or(properties).range().end, format!(r#"<w:r {SPACE}><w:rPr><w:strike w:val="0"/><w:dstrike w:val="0"/></w:rPr>{label}</w:r>"#));
        }
        Some(())
    }

    fn count(
        &mut self,
        id: &'a str,
        list: List<'a>,
        depth: usize,
        is_boxed: bool,
    ) -> [Option<u64>; LEVELS] {
        let counts = self
            .counts
            .entry((list.definition.range().start, is_boxed))
            .or_default();
        for (place, count) in counts.iter_mut().enumerate() {
            if place > depth {
                *count = count.filter(|_| {
                    list.number(place, "lvlRestart")
                        .is_some_and(|after| after <= depth as u64)
                });
                continue;
            }
            let restart = list.restart(place);
            let starts_again =
                place == depth && self.begun.insert((id, place)) && restart.is_some();
            *count = Some(match *count {
                Some(before) if !starts_again => before.saturating_add((place == depth).into()),
                _ => {
                    self.begun.insert((id, place));
                    restart.or(list.number(place, "start")).unwrap_or(0)
                }
            });
        }
        *counts
    }
}

fn setting<'a>(holder: Node<'a, 'a>, name: &str) -> Option<&'a str> {
    value(at(holder, &["pPr", "numPr"])?, name)
}

/// A number in a format of Word. Other formats get the same number in digits.
fn numeral(number: u64, format: &str) -> String {
    // After z come aa and bb.
    let letter = |alphabet: &str| {
        let (place, size) = (number as usize - 1, alphabet.chars().count());
        String::from_iter(alphabet.chars().nth(place % size)).repeat(place / size + 1)
    };
    let lower = match (format, number) {
        ("none" | "bullet", _) => String::new(),
        ("lowerLetter" | "upperLetter", 1..=780) => letter("abcdefghijklmnopqrstuvwxyz"),
        ("russianLower" | "russianUpper", 1..=780) => letter("абвгдежзиклмнопрстуфхцчшщыэюя"),
        ("lowerRoman" | "upperRoman", _) => MarkerKind::LowerRoman.ordinal(number),
        ("decimalZero", _) => format!("{number:02}"),
        (
            "chineseCounting"
            | "chineseCountingThousand"
            | "japaneseCounting"
            | "taiwaneseCountingThousand",
            1..100,
        ) => {
            let digit = |digit: u64, least| {
                "〇一二三四五六七八九"
                    .chars()
                    .nth(digit as usize)
                    .filter(|_| digit >= least)
            };
            [
                digit(number / 10, 2),
                (number >= 10).then_some('十'),
                digit(number % 10, 1),
            ]
            .into_iter()
            .flatten()
            .collect()
        }
        _ => number.to_string(),
    };
    if format.starts_with("upper") || format.ends_with("Upper") {
        lower.to_uppercase()
    } else {
        lower
    }
}
