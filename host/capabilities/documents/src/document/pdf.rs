//! Reads the pages of a PDF with `pdfrum`, which follows PDFium, and names those whose text is missing.

mod aligned;
mod annotations;
mod blocks;
mod columns;
mod content;
mod drawing;
mod glyphs;
mod grid;
mod layout;
mod line;
mod names;
mod phrase;
mod ruled;
mod tags;

use crate::outline::Outline;
use annotations::Annotation;
use anyhow::{Result, anyhow, ensure};
use drawing::Drawing;
use layout::Page;
use pdfrum_common::kurbo::Affine;
use pdfrum_common::{DiagKind, Diagnostics, Limits};
use pdfrum_object::Dict;
use pdfrum_page::{BuildContext, PageObject};
use pdfrum_parser::{Document, LoadError, LoadOptions};
use pdfrum_text::ExtractOptions;
use phrase::Phrase;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tags::Tags;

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

pub(super) fn read(bytes: Vec<u8>, outline: &mut Outline) -> Result<()> {
    let has_end = bytes.windows(5).rev().take(2048).any(|end| end == b"%%EOF");
    let pdf = pdfrum_parser::load(bytes, &LoadOptions::default()).map_err(|error| match error {
        LoadError::WrongPassword => anyhow!("it has a password; save it without one"),
        _ => anyhow!("it is damaged, or not a PDF"),
    })?;
    let mut context = BuildContext::new();
    ensure!(pdf.page_count() > 0, "it has no readable pages");
    let tags = Tags::new(&pdf);
    let pages = Vec::from_iter((0..pdf.page_count()).map(|index| {
        catch_unwind(AssertUnwindSafe(|| page(&pdf, index, &tags, &mut context)))
            .ok()
            .flatten()
            .unwrap_or_default()
    }));
    layout::arrange(&pages, outline);
    if let Some(numbers) = numbers(&pages, |page| !page.is_whole) {
        outline.lose(format!("text is missing on page {numbers}; print it into a new PDF, but a scan needs text recognition (OCR)"));
    }
    if let Some(numbers) = numbers(&pages, |page| page.lacks_note) {
        outline.lose(format!(
            "a stamp or a note on page {numbers} is left out; print it into a new PDF"
        ));
    }
    if let Some(numbers) = numbers(&pages, |page| {
        page.is_whole && page.phrases.iter().any(Phrase::has_unknown_sign)
    }) {
        outline.lose(format!(
            "a sign beside a number or a unit on page {numbers} is unknown; use the original file"
        ));
    }
    if pdf
        .catalog()
        .unwrap_or_default()
        .bool(&"NeedsRendering".into())
        == Some(true)
    {
        outline.lose("its XFA form is left out; print it into a new PDF");
    }
    if pdf.xref_was_rebuilt() && !has_end {
        outline.lose("its end is cut off; copy it again");
    }
    Ok(())
}

/// Lists the pages that have a fault.
fn numbers(pages: &[Page], has_fault: fn(&Page) -> bool) -> Option<String> {
    let faulty = (1..).zip(pages).filter(|(_, page)| has_fault(page));
    let mut numbers = Vec::from_iter(faulty.map(|(number, _)| format!("{number}")));
    if numbers.len() > NAMED_MAX {
        let more = numbers.split_off(NAMED_MAX).len();
        numbers.push(format!("and {more} more"));
    }
    (!numbers.is_empty()).then(|| numbers.join(", "))
}

fn page(pdf: &Document, index: u32, tags: &Tags, context: &mut BuildContext) -> Option<Page> {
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
    let mut chars =
        pdfrum_text::extract(&page, pdf, &options, &Limits::default(), &mut faults).chars;
    let view = Affine::FLIP_Y * glyphs::straighten(&mut chars);
    let mut drawing = Drawing::new(
        &page.objects,
        view,
        &tags.headers(pdf, &source.dict),
        &chars,
    );
    let annotations = Annotation::visible(pdf, &source.dict, view);
    drawing
        .strikes
        .extend(annotations.iter().flat_map(Annotation::strikes));
    let phrases = line::phrases(&chars, &drawing);
    let notes = Vec::from_iter(
        annotations
            .iter()
            .map(|annotation| annotation.text(&phrases)),
    );
    let lacks_note = notes.iter().any(Result::is_err);
    let notes = Vec::from_iter(notes.into_iter().flatten().flatten());
    let texts = || phrases.iter().map(|phrase| &phrase.text).chain(&notes);
    let count = |is: fn(char) -> bool| texts().flat_map(|text| text.matches(is)).count();
    let letters = count(char::is_alphanumeric);
    // A single unknown character is usually a bullet or a symbol, and the text marks it.
    let is_garbled = count(|c| c == char::REPLACEMENT_CHARACTER) * 33 > letters
        && texts().any(|text| text.contains("\u{fffd}\u{fffd}"));
    let is_damaged = FAULTS_THAT_HIDE_TEXT
        .iter()
        .any(|kind| faults.contains(kind));
    let is_scan =
        letters <= STAMP_LETTERS_MAX && pictured_area(&page.objects) > page.crop_box.area() / 2.0;
    Some(Page {
        is_whole: letters > 0 && !is_damaged && !is_garbled && !is_scan,
        phrases,
        drawing,
        notes,
        lacks_note,
    })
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
