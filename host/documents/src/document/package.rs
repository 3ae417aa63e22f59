//! Prepares a `.docx`, `.pptx` or `.xlsx` for `anydoc`, whose model lacks some things that change what a text says. They are written
//! into the text itself. Otherwise ten to the sixth would become 106, and a slide would get the title of the one before it.

use super::runs::Runs;
use super::sheet::{self, Dates};
use super::xml::{Edit, parse};
use crate::outline::Outline;
use anyhow::{Context as _, Result, ensure};
use roxmltree::{Document, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read as _, Write as _};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipArchive, ZipWriter};

/// The text of a paragraph that begins a slide.
pub(super) const SLIDE: &str = "\u{e000}slide\u{e000}";
pub(super) const TOO_LARGE: &str = "it has too much content; split it, or save a sheet as .csv";
pub(super) const DAMAGED: &str = "it is damaged, or its ending is wrong";
const UNPACKED_BYTES_MAX: u64 = 256 << 20;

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
    let styles = parts.get("word/styles.xml").and_then(|bytes| parse(bytes));
    let runs = Runs::new(styles.as_ref());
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
                    margins.insert(runs.plain(node));
                    None
                }
                ("chartSpace", "pt") => sheet::point(node),
                ("document", "pStyle") => runs.numbering(node),
                ("sld", "spTree") => slide(node),
                _ if node.parent().is_some_and(|parent| parent.has_tag_name("r")) => {
                    runs.edit(node)
                }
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
