//! Reads the files of office programs with `anydoc`.

use super::package::{self, SLIDE};
use crate::outline::Outline;
use crate::table::{NAME_BYTES_MAX, Table};
use anydoc::model::{
    self, Block, CellSlot, Inline, LinkTarget, List, Note, TableKind, inlines_to_plain_text,
};
use anydoc::{ConvertError, Format};
use anyhow::{Result, anyhow};
use std::sync::OnceLock;

pub(super) fn read(bytes: Vec<u8>, by_ending: Format, outline: &mut Outline) -> Result<()> {
    let format = Format::from_bytes(&bytes).unwrap_or(by_ending);
    if !matches!(format, Format::Docx | Format::Pptx | Format::Excel) || !bytes.starts_with(b"PK") {
        return convert(&bytes, format, outline);
    }
    let package = package::prepare(bytes, outline)?;
    convert(&package.bytes, format, outline)?;
    outline.part("header and footer");
    outline.text(&Vec::from_iter(package.margins).join("\n"));
    Ok(())
}

fn convert(bytes: &[u8], format: Format, outline: &mut Outline) -> Result<()> {
    static SKIPPED: Skipped = Skipped(OnceLock::new());
    log::set_logger(&SKIPPED).map_err(|why| anyhow!("{why}"))?;
    log::set_max_level(log::LevelFilter::Debug);
    let document = anydoc::to_document(bytes, format).map_err(|error| match error {
        ConvertError::Encrypted => anyhow!("it has a password; save it without one"),
        ConvertError::ResourceLimit { .. } => anyhow!(package::TOO_LARGE),
        _ => anyhow!(package::DAMAGED),
    })?;
    if let Some(what) = SKIPPED.0.get() {
        outline.lose(format!(
            "a part of it was not understood ({what:.120}); save it again, or as a PDF"
        ));
    }
    // In a sheet, the library only guesses the header.
    let marks_headers = !matches!(format, Format::Excel | Format::Ods);
    Reader {
        outline,
        notes: document.notes,
        slides: 0,
        marks_headers,
    }
    .blocks(&document.blocks);
    Ok(())
}

/// The first thing that the library has skipped, which it tells only its log. A process reads a single file.
struct Skipped(OnceLock<String>);

impl log::Log for Skipped {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        if record.level() <= log::Level::Warn || record.target().contains("::sheet") {
            self.0.get_or_init(|| record.args().to_string());
        }
    }

    fn flush(&self) {}
}

struct Reader<'a> {
    outline: &'a mut Outline,
    /// The footnotes that no text has referred to yet.
    notes: Vec<Note>,
    slides: usize,
    marks_headers: bool,
}

impl Reader<'_> {
    fn blocks(&mut self, blocks: &[Block]) {
        for block in blocks {
            match block {
                Block::Heading { level, content, .. } => {
                    let source = self.inlines(content) + "\n";
                    self.outline
                        .heading(*level, &inlines_to_plain_text(content), &source);
                }
                Block::Table(table)
                    if table.kind == TableKind::Layout || table.is_single_cell() =>
                {
                    for slot in table.grid.iter().flatten() {
                        if let CellSlot::Origin(cell) = slot {
                            self.blocks(&cell.blocks);
                        }
                    }
                }
                Block::Table(table) => {
                    let table = self.table(table);
                    self.outline.table(table);
                }
                _ => match self.text(block) {
                    text if text.contains(SLIDE) => {
                        self.slides += 1;
                        self.outline.part(format!("slide {}", self.slides));
                    }
                    text if text.trim().is_empty() => {}
                    text => self.outline.text(&(text + "\n\n")),
                },
            }
        }
    }

    fn table(&mut self, table: &model::Table) -> Table {
        let mut rows: Vec<Vec<String>> = Vec::new();
        for slots in &table.grid {
            let mut row = Vec::new();
            for slot in slots {
                row.push(match slot {
                    CellSlot::Origin(cell) => self.texts(&cell.blocks),
                    CellSlot::Covered {
                        origin_row,
                        origin_col,
                    } => {
                        let origin = rows.get(*origin_row).unwrap_or(&row).get(*origin_col);
                        origin
                            .filter(|text| text.len() <= NAME_BYTES_MAX)
                            .map_or("…", String::as_str)
                            .to_owned()
                    }
                });
            }
            rows.push(row);
        }
        Table {
            rows,
            header_rows: if self.marks_headers {
                table.header_rows
            } else {
                0
            },
            ..Table::default()
        }
    }

    fn texts(&mut self, blocks: &[Block]) -> String {
        Vec::from_iter(blocks.iter().map(|block| self.text(block))).join("\n")
    }

    fn text(&mut self, block: &Block) -> String {
        match block {
            Block::Heading { content, .. } | Block::Paragraph(content) => self.inlines(content),
            Block::List(list) => self.list(list),
            Block::Table(table) => self.table(table).pieces().join("\n"),
            Block::BlockQuote(blocks) => format!("> {}", self.texts(blocks)),
            Block::CodeBlock { text, .. } | Block::Math(text) => text.clone(),
            Block::Rule => String::new(),
        }
    }

    fn list(&mut self, list: &List) -> String {
        let items = (list.start..).zip(&list.items).map(|(number, item)| {
            let label = item
                .marker_label
                .clone()
                .unwrap_or_else(|| list.marker.label(number));
            format!("{label} {}", self.texts(&item.blocks).replace('\n', "\n  "))
        });
        Vec::from_iter(items).join("\n")
    }

    fn inlines(&mut self, inlines: &[Inline]) -> String {
        let parts = inlines.iter().map(|inline| match inline {
            Inline::Text { text, style } if style.strike => format!("~~{text}~~"),
            Inline::Link {
                content,
                target: LinkTarget::External(address),
            } => format!("[{}]({address})", self.inlines(content)),
            Inline::Link { content, .. } => self.inlines(content),
            Inline::Image { alt, .. } if !alt.is_empty() => format!("(picture: {alt})"),
            Inline::Math(formula) => format!("${formula}$"),
            // A footnote often qualifies its sentence, so it belongs in the same passage.
            Inline::NoteRef(id) => match self.notes.iter().position(|note| note.id == *id) {
                Some(place) => {
                    let note = self.notes.swap_remove(place);
                    format!(" (note: {})", self.texts(&note.blocks).trim())
                }
                None => String::new(),
            },
            _ => inlines_to_plain_text(std::slice::from_ref(inline)),
        });
        String::from_iter(parts).replace("~~~~", "")
    }
}
