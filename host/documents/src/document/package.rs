//! Prepares a `.docx`, `.pptx` or `.xlsx` for `anydoc`, whose model lacks some things that change what a text says. They are written
//! into the text itself. Otherwise ten to the sixth would become 106, and a slide would get the title of the one before it.

use super::sheet::{self, Dates};
use crate::outline::Outline;
use anyhow::{Context as _, Result, ensure};
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read as _, Write as _};
use std::ops::Range;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

/// The text of a paragraph that begins a slide.
pub(super) const SLIDE: &str = "\u{e000}slide\u{e000}";
pub(super) const TOO_LARGE: &str = "it has too much content; split it, or save a sheet as .csv";
pub(super) const DAMAGED: &str = "it is damaged, or its ending is wrong";
const UNPACKED_BYTES_MAX: u64 = 256 << 20;

/// A part of the XML, and its replacement.
type Edit = (Range<usize>, String);

pub(super) struct Package {
    pub(super) bytes: Vec<u8>,
    /// The lines in the headers and footers of pages.
    pub(super) margins: BTreeSet<String>,
}

pub(super) fn prepare(bytes: Vec<u8>, outline: &mut Outline) -> Result<Package> {
    let parts = unpack(bytes)?;
    let [styles, workbook] =
        ["xl/styles.xml", "xl/workbook.xml"].map(|name| parse(parts.get(name)?));
    let dates = styles
        .zip(workbook)
        .map(|(styles, workbook)| Dates::new(&styles, &workbook))
        .unwrap_or_default();
    let (mut archive, mut margins) = (ZipWriter::new(Cursor::new(Vec::new())), BTreeSet::new());
    for (name, bytes) in &parts {
        archive.start_file(
            name,
            SimpleFileOptions::default().compression_method(CompressionMethod::Stored),
        )?;
        let mut done = 0;
        // The library reports a part that is no XML, if it needs that part.
        for node in parse(bytes).iter().flat_map(Document::descendants) {
            let edit = match (
                node.document().root_element().tag_name().name(),
                node.tag_name().name(),
            ) {
                ("hdr" | "ftr", "p") => {
                    margins.insert(plain(node));
                    None
                }
                ("sld", "spTree") => slide(node),
                (_, "r") => run(node),
                ("worksheet" | "workbook" | "styleSheet", _) => sheet::edit(node, &dates, outline),
                _ => None,
            };
            if let Some((range, text)) = edit
                && let Some(before) = bytes.get(done..range.start)
            {
                archive.write_all(before)?;
                archive.write_all(text.as_bytes())?;
                done = range.end;
            }
        }
        archive.write_all(bytes.get(done..).unwrap_or_default())?;
    }
    margins.retain(|line| line.contains(char::is_alphabetic));
    Ok(Package {
        bytes: archive.finish()?.into_inner(),
        margins,
    })
}

/// The parts by their names. Pictures and films are left empty.
fn unpack(bytes: Vec<u8>) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).context(DAMAGED)?;
    let (mut parts, mut room) = (BTreeMap::new(), UNPACKED_BYTES_MAX);
    for index in 0..archive.len() {
        let part = archive.by_index(index).context(DAMAGED)?;
        let (name, mut bytes) = (part.name().to_owned(), Vec::new());
        if !name.contains("/media/") {
            ensure!(part.size() < room, TOO_LARGE);
            room -= part.take(room).read_to_end(&mut bytes).context(DAMAGED)? as u64;
            ensure!(room > 0, TOO_LARGE);
        }
        parts.insert(name, bytes);
    }
    Ok(parts)
}

fn parse(bytes: &[u8]) -> Option<Document<'_>> {
    Document::parse(str::from_utf8(bytes).ok()?).ok()
}

fn child<'a, 'b>(node: Node<'a, 'b>, name: &str) -> Option<Node<'a, 'b>> {
    node.children().find(|child| child.has_tag_name(name))
}

/// The value of a run's property. It is empty if the property is only present.
fn property<'a>(run: Node<'a, '_>, name: &str) -> Option<&'a str> {
    let value = child(child(run, "rPr")?, name)?
        .attributes()
        .find(|attribute| attribute.name() == "val");
    Some(value.map_or("", |attribute| attribute.value()))
}

fn is_raised(run: Node<'_, '_>) -> bool {
    let baseline = child(run, "rPr").and_then(|properties| properties.attribute("baseline"));
    property(run, "vertAlign") == Some("superscript")
        || baseline.is_some_and(|height| !height.starts_with(['-', '0']))
}

/// Removes hidden text, and sets a raised number apart from its neighbours.
fn run(node: Node<'_, '_>) -> Option<Edit> {
    let text = child(node, "t")?.first_child()?;
    if matches!(property(node, "vanish"), Some("" | "1" | "true" | "on")) {
        return Some((text.range(), String::new()));
    }
    let before = node
        .prev_siblings()
        .skip(1)
        .find(|other| child(*other, "t").is_some());
    let is_number = text
        .text()?
        .starts_with(|c: char| c.is_numeric() || "-−+".contains(c));
    let mark = match (before.is_some_and(is_raised), is_raised(node)) {
        (false, true) if is_number => "^",
        (true, false) if is_number => "\u{2009}",
        _ => return None,
    };
    Some((text.range().start..text.range().start, mark.to_owned()))
}

fn slide(shapes: Node<'_, '_>) -> Option<Edit> {
    let start = shapes.first_child()?.range().start;
    let base = "http://schemas.openxmlformats.org";
    let paragraph = format!(
        r#"<p xmlns="{base}/drawingml/2006/main"><pPr><buNone/></pPr><r><t>{SLIDE}</t></r></p>"#
    );
    Some((
        start..start,
        format!(r#"<sp xmlns="{base}/presentationml/2006/main"><txBody>{paragraph}</txBody></sp>"#),
    ))
}

fn plain(paragraph: Node<'_, '_>) -> String {
    let parts = paragraph
        .descendants()
        .filter_map(|node| match node.tag_name().name() {
            "t" => node.text(),
            "p" | "tab" | "ptab" | "br" | "vertAlign" => Some(" "),
            _ => None,
        });
    String::from_iter(parts).trim().to_owned()
}
