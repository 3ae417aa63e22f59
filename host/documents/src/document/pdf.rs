//! Reads the pages of a PDF with `pdfrum`, which follows PDFium, and names those whose text is missing.

mod content;
mod glyphs;
mod layout;
mod line;

use crate::outline::Outline;
use anyhow::{Result, anyhow, ensure};
use line::Line;
use pdfrum_common::{DiagKind, Diagnostics, Limits};
use pdfrum_object::Dict;
use pdfrum_page::{BuildContext, PageObject};
use pdfrum_parser::{Document, LoadError, LoadOptions};
use pdfrum_text::ExtractOptions;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The most pages that a message names.
const NAMED_MAX: usize = 20;
/// A scan can carry this much real text, such as a stamp or a page number.
const STAMP_LETTERS_MAX: usize = 60;
const FAULTS_THAT_HIDE_TEXT: [DiagKind; 4] = [
    DiagKind::UndecodableStream,
    DiagKind::FormRecursionRefused,
    DiagKind::InlineImageAbandoned,
    DiagKind::InlineImageUnsupported,
];
/// The flags `Hidden` and `NoView` of an annotation.
const INVISIBLE: i64 = 2 | 32;

pub(super) fn read(bytes: Vec<u8>, outline: &mut Outline) -> Result<()> {
    let has_end = bytes.windows(5).rev().take(2048).any(|end| end == b"%%EOF");
    let pdf = pdfrum_parser::load(bytes, &LoadOptions::default()).map_err(|error| match error {
        LoadError::WrongPassword => anyhow!("it has a password; save it without one"),
        _ => anyhow!("it is damaged, or not a PDF"),
    })?;
    let mut context = BuildContext::new();
    ensure!(pdf.page_count() > 0, "it has no readable pages");
    let (mut pages, mut incomplete) = (Vec::new(), Vec::new());
    for index in 0..pdf.page_count() {
        let (lines, is_whole) = catch_unwind(AssertUnwindSafe(|| page(&pdf, index, &mut context)))
            .ok()
            .flatten()
            .unwrap_or_default();
        incomplete.extend((!is_whole).then(|| (index + 1).to_string()));
        pages.push(lines);
    }
    layout::arrange(&pages, outline);
    if incomplete.len() > NAMED_MAX {
        let more = incomplete.split_off(NAMED_MAX).len();
        incomplete.push(format!("and {more} more"));
    }
    if !incomplete.is_empty() {
        outline.lose(format!("text is missing on page {}; print it into a new PDF, but a scan needs text recognition (OCR)", incomplete.join(", ")));
    }
    if pdf.xref_was_rebuilt() && !has_end {
        outline.lose("its end is cut off; copy it again");
    }
    Ok(())
}

/// The lines of a page, and whether they are all that a viewer shows.
fn page(pdf: &Document, index: u32, context: &mut BuildContext) -> Option<(Vec<Line>, bool)> {
    let (source, mut faults) = (pdf.page(index).ok()?, Diagnostics::default());
    let page = content::interpret(pdf, &source, context, &mut faults);
    let preferences = pdf
        .catalog()
        .ok()?
        .dict(&"ViewerPreferences".into(), pdf)
        .unwrap_or_default();
    let options = ExtractOptions {
        rtl: text(pdf, &preferences, "Direction").is_some_and(|way| way == "R2L"),
    };
    let mut lines = line::lines(
        &pdfrum_text::extract(&page, pdf, &options, &Limits::default(), &mut faults).chars,
    );
    let annotations = source.dict.array(&"Annots".into(), pdf).unwrap_or_default();
    lines.extend(
        (0..annotations.len())
            .filter_map(|index| filled_in(pdf, &annotations.dict_at(index, pdf)?))
            .map(Line::plain),
    );
    let count = |is: fn(char) -> bool| -> usize {
        lines
            .iter()
            .map(|line| line.text().matches(is).count())
            .sum()
    };
    let letters = count(char::is_alphanumeric);
    // A single unknown character is usually a bullet or a symbol, and the text marks it.
    let is_garbled = count(|c| c == char::REPLACEMENT_CHARACTER) * 33 > letters
        && lines
            .iter()
            .any(|line| line.text().contains("\u{fffd}\u{fffd}"));
    let is_damaged = FAULTS_THAT_HIDE_TEXT
        .iter()
        .any(|kind| faults.contains(kind));
    let is_scan =
        letters <= STAMP_LETTERS_MAX && pictured_area(&page.objects) > page.crop_box.area() / 2.0;
    Some((lines, letters > 0 && !is_damaged && !is_garbled && !is_scan))
}

fn pictured_area(objects: &[PageObject]) -> f64 {
    let areas = objects.iter().map(|object| match object {
        PageObject::Image(image) => image.object.matrix.determinant().abs(),
        PageObject::Form(form) => pictured_area(&form.object.objects),
        _ => 0.0,
    });
    areas.sum()
}

fn text(pdf: &Document, dict: &Dict, key: &str) -> Option<String> {
    dict.text(&key.into(), pdf)
        .filter(|text| !text.trim().is_empty())
}

/// The text that someone has typed onto the page, or into a field of a form.
fn filled_in(pdf: &Document, annotation: &Dict) -> Option<String> {
    let field = annotation.dict(&"Parent".into(), pdf).unwrap_or_default();
    let entry = |key| text(pdf, annotation, key).or_else(|| text(pdf, &field, key));
    match &*entry("Subtype")? {
        _ if annotation.int(&"F".into(), pdf).unwrap_or(0) & INVISIBLE != 0 => None,
        "FreeText" => entry("Contents"),
        "Widget" if entry("AS").is_none_or(|state| state != "Off") => {
            let name = entry("TU").or_else(|| entry("T")).unwrap_or_default();
            Some(format!("{name}: {}", entry("V")?))
        }
        _ => None,
    }
}
