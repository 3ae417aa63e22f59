//! Names what `anydoc` leaves out of `.doc`, `.xls`, `.ppt` and `.rtf`. It would read deleted text as valid, so that text is struck through.

use crate::outline::Outline;
use anydoc::Format;
use regex::bytes::{Captures, Regex};
use std::collections::BTreeSet;
use std::io::{Cursor, Read as _, Write as _};

const DELETIONS: &str =
    "tracked deletions are shown as struck text, and still count in the numbers of clauses";
const HIDDEN: &str = "hidden text is read as if it were visible";
const FIELDS: &str = "the values of some form fields are left out";
const OBJECTS: &str = "charts or embedded objects are left out";
const BOXES: &str = "text boxes are left out";

type Losses = BTreeSet<&'static str>;
type Container<'a> = cfb::CompoundFile<Cursor<&'a mut Vec<u8>>>;

pub(super) fn prepare(bytes: &mut Vec<u8>, format: Format, outline: &mut Outline) {
    let mut losses = Losses::new();
    // The library reports a damaged file.
    let (_, ending) = match (format, Container::open(Cursor::new(bytes)).ok()) {
        (Format::Doc, Some(mut file)) => (word(&mut file, &mut losses), "docx"),
        (Format::Excel, Some(mut file)) => (excel(&mut file, &mut losses), "xlsx"),
        (Format::Ppt, Some(mut file)) => (slides(&mut file, &mut losses), "pptx"),
        _ => (None, "docx"),
    };
    if format == Format::Rtf {
        rich_text(bytes, &mut losses);
    }
    if !losses.is_empty() {
        outline.lose(format!(
            "{}; save it as .{ending}",
            Vec::from_iter(losses).join("; ")
        ));
    }
}

fn stream(file: &mut Container<'_>, name: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    file.open_stream(name).ok()?.read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

fn number(bytes: &[u8], start: usize, size: usize) -> Option<usize> {
    Some(
        bytes
            .get(start..)?
            .get(..size)?
            .iter()
            .rfold(0, |sum, byte| sum << 8 | usize::from(*byte)),
    )
}

/// The offsets and codes are those of [MS-DOC].
fn word(file: &mut Container<'_>, losses: &mut Losses) -> Option<()> {
    const PAGE: usize = 512;
    let mut main = stream(file, "WordDocument")?;
    let [flags, box_chars, pages_start, pages_size] =
        [0x0a, 0x64, 0xfa, 0xfe].map(|start| number(&main, start, 4));
    losses.extend((box_chars? > 0).then_some(BOXES));
    for (code, loss) in [
        ("FORMCHECKBOX", FIELDS),
        ("FORMDROPDOWN", FIELDS),
        (" CONTROL Forms", FIELDS),
        ("\x13 EMBED ", OBJECTS),
        ("\x13EMBED ", OBJECTS),
        ("\x13 LINK ", OBJECTS),
    ] {
        // A character takes one byte or two.
        let pattern = String::from_iter(code.chars().map(|c| format!(r"{c}\x00?")));
        losses.extend(Regex::new(&pattern).ok()?.is_match(&main).then_some(loss));
    }
    let table = stream(
        file,
        if flags? & 0x200 == 0 {
            "0Table"
        } else {
            "1Table"
        },
    )?;
    let count = pages_size? / 8;
    for index in 0..count {
        let start = number(&table, pages_start? + 4 * (count + 1 + index), 4)? * PAGE;
        let page = main.get_mut(start..start + PAGE)?;
        let runs = number(page, PAGE - 1, 1)?;
        for run in 0..runs {
            let start = 2 * number(page, 4 * (runs + 1) + run, 1)?;
            if start > 0 {
                let size = number(page, start, 1)?;
                run_properties(page.get_mut(start + 1..start + 1 + size)?, losses);
            }
        }
    }
    let mut target = file.open_stream("WordDocument").ok()?;
    target.write_all(&main).and_then(|()| target.flush()).ok()
}

fn run_properties(bytes: &mut [u8], losses: &mut Losses) -> Option<()> {
    const DELETED: usize = 0x0800;
    const STRIKE: usize = 0x0837;
    const VANISH: usize = 0x083c;
    const DOUBLE_STRIKE: usize = 0x2a53;
    let (mut start, mut is_struck) = (0, false);
    loop {
        let (code, operand) = (number(bytes, start, 2)?, number(bytes, start + 2, 1)?);
        let is_on = operand & 1 == 1;
        losses.extend((is_on && code == DELETED).then_some(DELETIONS));
        losses.extend((is_on && code == VANISH).then_some(HIDDEN));
        if (is_on && matches!(code, DELETED | DOUBLE_STRIKE)) || (is_struck && code == STRIKE) {
            bytes.get_mut(start..start + 3)?.copy_from_slice(&[
                STRIKE as u8,
                (STRIKE >> 8) as u8,
                1,
            ]);
            is_struck = true;
        }
        start += 2 + [1, 1, 2, 4, 2, 2, operand + 1, 3].get(code >> 13)?;
    }
}

/// The records are those of [MS-XLS].
fn excel(file: &mut Container<'_>, losses: &mut Losses) -> Option<()> {
    const FONT: usize = 0x31;
    const OBJECT: usize = 0x5d;
    const TEXT: usize = 0x1b6;
    const CHART: usize = 0x1002;
    losses.extend(
        file.read_root_storage()
            .any(|entry| entry.name().starts_with("MBD"))
            .then_some(OBJECTS),
    );
    losses.extend(file.exists("Ctls").then_some(FIELDS));
    let bytes = stream(file, "Workbook").or_else(|| stream(file, "Book"))?;
    let (mut start, mut shape) = (0, 0);
    loop {
        let field = |offset| number(&bytes, start + offset, 2);
        losses.extend(match field(0)? {
            FONT if field(6)? & 8 != 0 => Some("struck text is not marked"),
            CHART => Some(OBJECTS),
            OBJECT => {
                shape = field(8)?;
                // These are radio buttons and lists, but not the arrows of filters.
                (matches!(shape, 12 | 18 | 20) && field(12)? & 0x100 == 0).then_some(FIELDS)
            }
            // Buttons, check boxes and comments have a text too.
            TEXT if !matches!(shape, 7 | 11 | 12 | 25) && field(14)? > 0 => Some(BOXES),
            _ => None,
        });
        start += 4 + field(2)?;
    }
}

/// The records are those of [MS-PPT].
fn slides(file: &mut Container<'_>, losses: &mut Losses) -> Option<()> {
    const SLIDE: usize = 0x3ee;
    const OBJECT: usize = 0xfc3;
    const TEXT_BOX: usize = 0xf00d;
    let bytes = stream(file, "PowerPoint Document")?;
    let (mut start, mut slide_end, mut boxes) = (0, 0, 0);
    loop {
        let end = start + 8 + number(&bytes, start + 4, 4)?;
        match number(&bytes, start + 2, 2)? {
            SLIDE => (slide_end, boxes) = (end, 0),
            OBJECT => losses.extend([OBJECTS]),
            TEXT_BOX if start < slide_end => boxes += 1,
            _ => {}
        }
        losses.extend(
            (boxes > 3)
                .then_some("the boxes of a slide are read in the order in which they were drawn"),
        );
        let has_records = number(&bytes, start, 1)? & 15 == 15;
        start = if has_records { start + 8 } else { end };
    }
}

fn rich_text(bytes: &mut Vec<u8>, losses: &mut Losses) -> Option<()> {
    let words = Regex::new(r"\\(\\|[a-zA-Z]+[0-9]*)|FORMCHECKBOX|FORMDROPDOWN").ok()?;
    let replace = |found: &Captures<'_>| {
        let word = found.get(0).map(|word| word.as_bytes()).unwrap_or_default();
        let (loss, word): (_, &[u8]) = match word {
            br"\deleted" | br"\deleted1" | br"\mvf" => (Some(DELETIONS), br"\strike"),
            br"\deleted0" => (None, br"\strike0"),
            br"\v" | br"\v1" => (Some(HIDDEN), word),
            br"\object" => (Some(OBJECTS), word),
            b"FORMCHECKBOX" | b"FORMDROPDOWN" => (Some(FIELDS), word),
            _ => (None, word),
        };
        losses.extend(loss);
        word.to_vec()
    };
    *bytes = words.replace_all(bytes, replace).into_owned();
    Some(())
}
