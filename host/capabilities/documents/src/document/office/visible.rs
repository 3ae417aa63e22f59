//! Rewrites the parts of an office file so that they say what its program shows, and names what they cannot say.

use super::figure::Figures;
use super::part::{Part, Parts};
use super::{drawing, odf, slide, word};
use crate::outline::Outline;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const OBJECTS: &str = "embedded objects are left out; save them as files of their own";
pub(super) const CONTROLS: &str = "the values of some form fields are left out; save it as a PDF";

/// Warnings with their places, so that many slides or sheets share one sentence.
#[derive(Default)]
pub(super) struct Doubts<P>(BTreeMap<&'static str, BTreeSet<P>>);

impl<P: Ord + ToString> Doubts<P> {
    pub(super) fn add(&mut self, what: &'static str, place: P) {
        self.0.entry(what).or_default().insert(place);
    }

    pub(super) fn report(self, unit: &str, outline: &mut Outline) {
        const PLACES_MAX: usize = 12;
        for (what, places) in self.0 {
            let first = Vec::from_iter(places.iter().take(PLACES_MAX).map(P::to_string)).join(", ");
            let plural = if places.len() > 1 { "s" } else { "" };
            let rest = if places.len() > PLACES_MAX {
                " and others"
            } else {
                ""
            };
            outline.lose(format!("on {unit}{plural} {first}{rest}, {what}"));
        }
    }
}

pub(crate) fn check_box(is_checked: bool) -> &'static str {
    if is_checked { "☒" } else { "☐" }
}

pub(super) fn rewrite(parts: &mut Parts, outline: &mut Outline) -> Figures {
    let (mut figures, mut changed) = (Figures::default(), Vec::new());
    let styles = Part::new(parts, "word/styles.xml").and_then(Part::xml);
    let (slides, mut doubts) = (slide::listed(parts), Doubts::default());
    for part in parts.keys().filter_map(|name| Part::new(parts, name)) {
        let xml = match part.name {
            "xl/workbook.xml" => {
                drawing::of_sheets(part, &mut figures, outline);
                None
            }
            name if name.starts_with("xl/") => drawing::for_library(part, outline),
            name if name.ends_with(".xml") => part.xml().and_then(|xml| {
                let root = xml.root_element();
                match root.tag_name().name() {
                    "document" | "footnotes" | "endnotes" | "hdr" | "ftr" => {
                        word::rewrite(part, root, styles.as_ref(), &mut figures, outline)
                    }
                    // Some programs leave a deleted slide in the file.
                    "sld"
                        if slides
                            .as_ref()
                            .is_some_and(|slides| !slides.contains_key(name)) =>
                    {
                        Some(String::new())
                    }
                    "sld" => {
                        let number = slides.as_ref().and_then(|slides| slides.get(name));
                        let (xml, doubt) = slide::rewrite(part, root, &mut figures, outline);
                        match (doubt, number) {
                            (Some(what), Some(number)) => doubts.add(what, *number),
                            (Some(what), None) => outline.lose(format!("on a slide, {what}")),
                            (None, _) => {}
                        }
                        Some(xml)
                    }
                    "document-content" if name == "content.xml" => {
                        odf::rewrite(part, root, &mut figures, outline)
                    }
                    _ => None,
                }
            }),
            _ => None,
        };
        let is_main = matches!(part.name, "word/document.xml" | "content.xml")
            || part.name.starts_with("ppt/slides/slide");
        if is_main && xml.is_none() {
            outline.lose("its XML is unusual, so numbers of clauses, fields and drawings may be wrong; save it again");
        }
        changed.extend(xml.map(|xml| (part.name.to_owned(), xml.into_bytes())));
    }
    doubts.report("slide", outline);
    parts.extend(changed);
    figures
}
