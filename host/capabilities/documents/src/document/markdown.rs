//! Finds the headings and tables of Markdown. Everything else stays as its source is.

use super::html;
use crate::outline::Outline;
use crate::table::Table;
use pulldown_cmark::{Event, Options, Parser, Tag};

pub(super) fn read(text: &str, outline: &mut Outline) {
    let options = Options::ENABLE_YAML_STYLE_METADATA_BLOCKS | Options::ENABLE_TABLES;
    let mut done = 0;
    for (event, range) in Parser::new_ext(text, options).into_offset_iter() {
        let (Event::Start(tag), Some(before), Some(source)) =
            (event, text.get(done..range.start), text.get(range.clone()))
        else {
            continue;
        };
        match tag {
            Tag::Heading { level, .. } => {
                outline.text(before);
                let title = source.lines().next().unwrap_or_default();
                outline.heading(level as u8, title.trim_start_matches('#'), source);
            }
            Tag::Table(_) => {
                outline.text(before);
                // The parser would drop the cells for which the header has no column.
                let lines = source.lines().take(1).chain(source.lines().skip(2));
                outline.table(Table {
                    rows: lines.map(cells).collect(),
                    header_rows: 1,
                    ..Table::default()
                });
            }
            Tag::HtmlBlock if source.starts_with("<table") && source.contains("</table>") => {
                outline.text(before);
                html::read(source, outline);
            }
            _ => continue,
        }
        done = range.end;
    }
    outline.text(text.get(done..).unwrap_or_default());
}

fn cells(line: &str) -> Vec<String> {
    // A text never contains the null character.
    let line = line
        .trim_start_matches(['>', ' ', '\t'])
        .trim_end()
        .replace("\\|", "\0");
    line.strip_prefix('|')
        .unwrap_or(&line)
        .split_terminator('|')
        .map(|cell| cell.replace('\0', "|"))
        .collect()
}
