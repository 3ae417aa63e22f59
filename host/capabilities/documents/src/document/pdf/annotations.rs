//! Reads what lies on top of a page: the fields of a form, typed notes, stamps and strikes.

use super::drawing::Rule;
use super::phrase::Phrase;
use super::text;
use pdfrum_common::kurbo::{Affine, Point, Rect};
use pdfrum_object::{Array, Dict};
use pdfrum_parser::Document;

/// The flags `Hidden` and `NoView` of an annotation.
const INVISIBLE: i64 = 2 | 32;
/// The flags `Password` and `Pushbutton` of a field.
const SHOWS_NO_VALUE: i64 = 1 << 13 | 1 << 16;
const PARENTS_MAX: usize = 8;

pub(super) struct Annotation<'a> {
    pdf: &'a Document,
    own: Dict,
    view: Affine,
}

/// An annotation shows something that is not stored as text.
pub(super) struct Unreadable;

impl<'a> Annotation<'a> {
    pub(super) fn visible(pdf: &'a Document, page: &Dict, view: Affine) -> Vec<Self> {
        let all = page.array(&"Annots".into(), pdf).unwrap_or_default();
        (0..all.len())
            .filter_map(|index| all.dict_at(index, pdf))
            .filter(|own| own.int(&"F".into(), pdf).unwrap_or(0) & INVISIBLE == 0)
            .map(|own| Self { pdf, own, view })
            .collect()
    }

    /// A field inherits the keys of its parents.
    fn holder(&self, key: &str) -> Dict {
        std::iter::successors(Some(self.own.clone()), |field| {
            field.dict(&"Parent".into(), self.pdf)
        })
        .take(PARENTS_MAX)
        .find(|field| field.contains_key(&key.into()))
        .unwrap_or_default()
    }

    fn entry(&self, key: &str) -> Option<String> {
        text(self.pdf, &self.holder(key), key)
    }

    fn list(&self, key: &str) -> Array {
        self.holder(key)
            .array(&key.into(), self.pdf)
            .unwrap_or_default()
    }

    fn area(&self) -> Rect {
        self.view
            .transform_rect_bbox(self.own.rect(&"Rect".into(), self.pdf))
    }

    pub(super) fn strikes(&self) -> Vec<Rule> {
        if self.entry("Subtype").is_none_or(|kind| kind != "StrikeOut") {
            return Vec::new();
        }
        let corners = self.list("QuadPoints");
        let number = |index| f64::from(corners.number_at_or_zero(index));
        let corner =
            |index: usize| self.view * Point::new(number(2 * index), number(2 * index + 1));
        let side = |first| Rect::from_points(corner(first), corner(first + 1));
        let areas = (0..corners.len() / 8).map(|quad| side(4 * quad).union(side(4 * quad + 2)));
        areas
            .chain(corners.is_empty().then(|| self.area()))
            .map(Rule::through)
            .collect()
    }

    /// What someone has typed or chosen.
    pub(super) fn text(&self, phrases: &[Phrase]) -> Result<Option<String>, Unreadable> {
        let flags = self.holder("Ff").int(&"Ff".into(), self.pdf).unwrap_or(0);
        match &*self.entry("Subtype").unwrap_or_default() {
            "FreeText" | "Stamp" => self.entry("Contents").map(Some).ok_or(Unreadable),
            "Widget" if flags & SHOWS_NO_VALUE == 0 => {
                let name = self
                    .entry("TU")
                    .or_else(|| self.entry("T"))
                    .unwrap_or_default();
                let is_box = self
                    .entry("FT")
                    .map_or(self.entry("AS").is_some(), |kind| kind == "Btn");
                let value = if is_box {
                    Some(self.tick(phrases))
                } else {
                    self.value()
                };
                Ok(value.map(|value| format!("{name}: {value}")))
            }
            _ => Ok(None),
        }
    }

    /// A list can store a code for the entry that it shows.
    fn value(&self) -> Option<String> {
        let (several, options) = (self.list("V"), self.list("Opt"));
        let shown = |code: String| {
            let mut pairs =
                (0..options.len()).filter_map(|index| options.array_at(index, self.pdf));
            pairs
                .find(|pair| pair.text_at(0).as_ref() == Some(&code))
                .and_then(|pair| pair.text_at(1))
                .unwrap_or(code)
        };
        (0..several.len())
            .filter_map(|index| several.text_at(index))
            .chain(self.entry("V"))
            .map(shown)
            .reduce(|all, next| format!("{all}, {next}"))
    }

    /// The names of boxes often mean nothing, and their labels can stand on either side, so both sides are given.
    fn tick(&self, phrases: &[Phrase]) -> String {
        let looks = self
            .own
            .dict(&"AP".into(), self.pdf)
            .and_then(|looks| looks.dict(&"N".into(), self.pdf));
        let is_own = |state: &String| {
            looks
                .as_ref()
                .is_none_or(|looks| looks.contains_key(&state.as_str().into()))
        };
        let state = self.entry("AS").or_else(|| self.entry("V").filter(is_own));
        let mut text = match state.as_deref() {
            None | Some("Off") => "☐".to_owned(),
            Some("Yes" | "On") => "☒".to_owned(),
            Some(choice) => format!("☒ {choice}"),
        };
        let area = self.area();
        let level = phrases.iter().filter(|phrase| {
            (area.y0..area.y1).contains(&phrase.area.center().y)
                && phrase.text.contains(char::is_alphanumeric)
        });
        let distance = |phrase: &Phrase| (phrase.area.x0 - area.x1).max(area.x0 - phrase.area.x1);
        for (side, is_left) in [("after", true), ("before", false)] {
            let beside = level
                .clone()
                .filter(|phrase| (phrase.area.center().x < area.center().x) == is_left);
            if let Some(label) = beside.min_by(|a, b| distance(a).total_cmp(&distance(b))) {
                text += &format!(" ({side} \"{}\")", label.text);
            }
        }
        text
    }
}
