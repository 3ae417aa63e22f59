//! Prepares an office file in a ZIP archive for `anydoc`, whose model lacks some things that change what a text says. They are written
//! into the text itself. Otherwise ten to the sixth would become 106, and a slide would get the title of the one before it.

use super::figure::Figures;
use super::grid;
use super::part::Parts;
use super::runs::Runs;
use super::sheet::{self, Dates};
use super::visible;
use super::workbook::{self, Sheet};
use super::xml::parse;
use crate::outline::Outline;
use anyhow::{Context as _, Result, ensure};
use roxmltree::Document;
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
    pub(super) sheets: Vec<Sheet>,
    pub(super) figures: Figures,
}

pub(super) fn prepare(bytes: Vec<u8>, outline: &mut Outline) -> Result<Package> {
    let mut parts = unpack(bytes)?;
    let figures = visible::rewrite(&mut parts, outline);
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
                ("hdr" | "ftr", "p")
                    if !node
                        .ancestors()
                        .any(|outer| outer.has_tag_name("txbxContent")) =>
                {
                    margins.insert(runs.plain(node));
                    None
                }
                // `Runs` marks what a style strikes, which the library omits in headings.
                ("styles", "strike" | "dstrike") => Some((node.range(), String::new())),
                ("document" | "sld", "p") => grid::mark(node, styles.as_ref()),
                ("worksheet", "sheetData") => workbook::anchor(node),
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
        sheets: workbook::sheets(&parts, outline),
        margins,
        figures,
    })
}

/// The parts by their names. Pictures and films are left empty.
pub(super) fn unpack(bytes: Vec<u8>) -> Result<Parts> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).context(DAMAGED)?;
    let (mut parts, mut room) = (BTreeMap::new(), UNPACKED_BYTES_MAX);
    for index in 0..archive.len() {
        let part = archive.by_index(index).context(DAMAGED)?;
        let (name, mut bytes) = (part.name().to_owned(), Vec::new());
        if !(name.contains("/media/")
            || name.starts_with("Pictures/")
            || name.starts_with("Media/"))
        {
            ensure!(part.size() < room, TOO_LARGE);
            room -= part.take(room).read_to_end(&mut bytes).context(DAMAGED)? as u64;
            ensure!(room > 0, TOO_LARGE);
        }
        parts.insert(name, bytes);
    }
    Ok(parts)
}
