//! Reads the files of office programs with `anydoc`.

mod chart;
mod drawing;
mod figure;
mod grid;
mod legacy;
mod odf;
mod order;
mod package;
mod part;
pub(super) mod runs;
mod sheet;
mod slide;
pub(super) mod visible;
mod word;
mod workbook;
mod xml;

use crate::outline::Outline;
use crate::table::Table;
use anydoc::model::{
    self, Block, CellSlot, Inline, LinkTarget, List, Note, TableKind, inlines_to_plain_text,
};
use anydoc::{ConvertError, Format};
use anyhow::{Result, anyhow};
use figure::Figures;
use package::SLIDE;
use std::collections::VecDeque;
use std::sync::OnceLock;
use workbook::Sheet;

pub(super) fn read(mut bytes: Vec<u8>, by_ending: Format, outline: &mut Outline) -> Result<()> {
    let format = Format::from_bytes(&bytes).unwrap_or(by_ending);
    if format == Format::Epub || !bytes.starts_with(b"PK") {
        legacy::prepare(&mut bytes, format, outline);
        return convert(&bytes, format, Vec::new(), &mut Figures::default(), outline);
    }
    let mut package = package::prepare(bytes, outline)?;
    convert(
        &package.bytes,
        format,
        package.sheets,
        &mut package.figures,
        outline,
    )?;
    package.figures.finish(outline);
    outline.part("header and footer");
    outline.text(&Vec::from_iter(package.margins).join("\n"));
    Ok(())
}

fn convert(
    bytes: &[u8],
    format: Format,
    sheets: Vec<Sheet>,
    figures: &mut Figures,
    outline: &mut Outline,
) -> Result<()> {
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
    Reader {
        outline,
        notes: document.notes,
        figures,
        slides: 0,
        sheets: sheets.into(),
    }
    .blocks(&document.blocks);
    Ok(())
}

/// The words of a heading, without its links and notes.
fn title(inlines: &[Inline]) -> String {
    let parts = inlines.iter().map(|inline| match inline {
        Inline::Text { text, style } if style.strike => format!("~~{text}~~"),
        Inline::Link { content, .. } => title(content),
        _ => inlines_to_plain_text(std::slice::from_ref(inline)),
    });
    String::from_iter(parts).replace("~~~~", "")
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
    figures: &'a mut Figures,
    slides: usize,
    /// The current sheet of a workbook, and those after it.
    sheets: VecDeque<Sheet>,
}

impl Reader<'_> {
    fn blocks(&mut self, blocks: &[Block]) {
        for block in blocks {
            match block {
                Block::Heading { level, content, .. } => {
                    let name = inlines_to_plain_text(content);
                    let skipped = self
                        .sheets
                        .iter()
                        .take_while(|sheet| sheet.name != name)
                        .count();
                    self.sheets.drain(..skipped);
                    let source = self.inlines(content).trim_start().to_owned() + "\n";
                    self.outline.heading(*level, &title(content), &source);
                }
                Block::Table(table)
                    if self.sheets.is_empty()
                        && (table.kind == TableKind::Layout || table.is_single_cell()) =>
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
            self.figures.write(self.outline);
        }
    }

    fn table(&mut self, table: &model::Table) -> Table {
        grid::table(table, self.sheets.pop_front(), |blocks| self.texts(blocks))
    }

    fn texts(&mut self, blocks: &[Block]) -> String {
        Vec::from_iter(blocks.iter().map(|block| self.text(block))).join("\n")
    }

    fn text(&mut self, block: &Block) -> String {
        match block {
            _ if grid::mark_of(block).is_some() => String::new(),
            Block::Heading { content, .. } | Block::Paragraph(content) => {
                let text = self.inlines(content);
                self.figures.pass(text)
            }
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
