//! Interprets what a page draws, without the work that only its pixels need.

use pdfrum_common::{DiagKind, Diagnostics, Limits};
use pdfrum_object::{Dict, Error, Name, ObjRef, Object, Resolve, Stream};
use pdfrum_page::{
    BuildContext, OcContext, Op, Page, PageObject, Resources, UsageType, Visibility,
    build_page_from_dict, page_visibility, parse_content,
};
use pdfrum_parser::{Document, PageDict, content_segments};
use regex::bytes::Regex;
use std::sync::Arc;

/// The visible objects of a page.
pub(super) fn interpret(
    pdf: &Document,
    source: &PageDict,
    context: &mut BuildContext,
    faults: &mut Diagnostics,
) -> Page {
    let limits = Limits::default();
    let operators = operators(&content_segments(source, pdf, &limits, faults).0, faults);
    let inherited = |key: &Name| source.inherited(key, pdf);
    let resources = inherited(&"Resources".into())
        .and_then(|object| object.resolve(pdf).ok()?.as_dict().cloned());
    let mut page = build_page_from_dict(
        &operators,
        &source.dict,
        inherited,
        &Resources::for_page(resources),
        &WithoutPixels(pdf),
        context,
        &limits,
        faults,
    );
    let layers = pdf
        .catalog()
        .unwrap_or_default()
        .dict(&"OCProperties".into(), pdf);
    let visibility = page_visibility(
        &page,
        &mut OcContext::new(layers, UsageType::View),
        pdf,
        faults,
    );
    keep_visible(&mut page.objects, &visibility);
    page
}

/// The parser does not find the end of a compressed picture between the operators, and would lose the rest of the page.
fn operators(content: &[u8], faults: &mut Diagnostics) -> Vec<Op> {
    let mut own = Diagnostics::default();
    let operators = parse_content(content, &Limits::default(), &mut own);
    if own.contains(&DiagKind::InlineImageAbandoned)
        && let Ok(picture) = Regex::new(r"(?s-u)\bBI\s*/.*?\bID\s.*?(?:[\s>]EI\s|EI\s+(Q\s))")
    {
        let pixel = b"BI /W 1 /H 1 /BPC 8 /CS /G ID x EI $1";
        return parse_content(
            &picture.replace_all(content, pixel),
            &Limits::default(),
            faults,
        );
    }
    faults.extend(&own);
    operators
}

fn keep_visible(objects: &mut Vec<PageObject>, visibility: &Visibility) {
    for (index, mut object) in std::mem::take(objects).into_iter().enumerate() {
        if let PageObject::Form(form) = &mut object {
            keep_visible(&mut form.object.objects, &visibility.children(index));
        }
        objects.extend(visibility.visible(index).then_some(object));
    }
}

/// A document in which each picture is one pixel, and colour profiles are empty. Decoding them takes far longer than all text.
struct WithoutPixels<'a>(&'a Document);

impl Resolve for WithoutPixels<'_> {
    fn fetch(&self, reference: ObjRef) -> Result<Arc<Object>, Error> {
        let object = self.0.fetch(reference)?;
        let Some(Stream { dict, .. }) = object.as_stream() else {
            return Ok(object);
        };
        let name = |name: &str| Object::Name(name.into());
        let plain = match (
            dict.name(&"Subtype".into()).map(Name::as_bytes),
            dict.raw(&"N".into()),
        ) {
            (Some(b"Image"), _) => Dict::from_pairs([
                ("Subtype", name("Image")),
                ("ColorSpace", name("DeviceGray")),
                ("BitsPerComponent", Object::Int(8)),
                ("Width", Object::Int(1)),
                ("Height", Object::Int(1)),
            ]),
            (None, Some(channels)) => Dict::from_pairs([("N", channels.clone())]),
            _ => return Ok(object),
        };
        Ok(Arc::new(Stream::new(plain, vec![0].into()).into()))
    }
}
