//! Joins the characters of a page into lines, which wide gaps divide into cells.

use super::glyphs::{in_visible_order, is_upright, printed_once, size};
use pdfrum_text::{CharBox, CharType};

pub(super) const GAP: &str = " | ";

/// Where something begins and ends, in the direction of most text on its page.
pub(super) type Extent = (f64, f64);

#[derive(Debug, Default)]
pub(super) struct Line {
    pub(super) cells: Vec<(Extent, String)>,
    /// The size of its smallest letter, in points.
    pub(super) size: Option<u8>,
}

impl Line {
    pub(super) fn plain(text: String) -> Self {
        Self {
            cells: vec![(Extent::default(), text.replace('\r', "\n"))],
            size: None,
        }
    }

    pub(super) fn text(&self) -> String {
        Vec::from_iter(self.cells.iter().map(|(_, text)| text.as_str())).join(GAP)
    }

    fn new(chars: &[(char, &CharBox)], is_turned: bool) -> Self {
        let inked = chars.iter().filter(|(own, _)| !own.is_whitespace());
        let extents = clusters(inked.clone().map(|(_, c)| *c).collect(), is_turned);
        let letters = inked.filter(|(own, _)| own.is_alphabetic());
        let mut line = Self {
            cells: Vec::new(),
            size: letters.map(|(_, c)| size(c).round() as u8).min(),
        };
        let (mut last, mut space) = (None, "");
        for &(own, c) in chars {
            if own.is_whitespace() {
                space = " ";
                continue;
            }
            let place = extents
                .get(extents.partition_point(|(_, end)| *end < extent(c, is_turned).0))
                .copied()
                .unwrap_or_default();
            match (line.cells.last_mut(), last) {
                (Some((cell, text)), Some((previous, before))) if *cell == place => {
                    append(text, (previous, before), space, (own, c))
                }
                _ => line.cells.push((place, own.to_string())),
            }
            (last, space) = (Some((own, c)), "");
        }
        line
    }
}

fn append(
    text: &mut String,
    (previous, before): (char, &CharBox),
    space: &str,
    (own, c): (char, &CharBox),
) {
    let is_raised = |c: &CharBox, beside: &CharBox| {
        size(c) < size(beside) * 0.85 && c.origin.y - beside.origin.y > size(beside) * 0.15
    };
    match (previous, own) {
        // The library reverses the two letters of this Arabic ligature along with their line.
        ('ا' | 'أ' | 'إ' | 'آ', 'ل') if before.origin == c.origin => {
            text.pop();
            return text.extend([own, previous]);
        }
        // The raised number was a part of a fraction.
        ('0'..='9', '/' | '⁄') if is_raised(before, c) => {
            let whole = text.trim_end_matches(|c: char| c.is_ascii_digit());
            if let Some(mark) = whole.strip_suffix('^').map(str::len) {
                text.replace_range(mark..=mark, " ");
            }
        }
        ('0'..='9', '0'..='9' | '-' | '−') if is_raised(c, before) => text.push('^'),
        ('0'..='9', '0'..='9')
            if (size(c) / size(before) - 1.0).abs() > 0.15 && before.origin.y != c.origin.y =>
        {
            text.push(' ')
        }
        _ => text.push_str(space),
    }
    text.push(own);
}

fn extent(c: &CharBox, is_turned: bool) -> Extent {
    let area = c.loose_char_box.abs();
    if is_turned {
        (area.y0, area.y1)
    } else {
        (area.x0, area.x1)
    }
}

/// The stretches of a line between those gaps that are wider than the type is high.
fn clusters(mut chars: Vec<&CharBox>, is_turned: bool) -> Vec<Extent> {
    chars.sort_by(|a, b| extent(a, is_turned).0.total_cmp(&extent(b, is_turned).0));
    let mut clusters: Vec<Extent> = Vec::new();
    for c in chars {
        let (start, end) = extent(c, is_turned);
        match clusters.last_mut() {
            Some((_, reached)) if start - *reached <= size(c).max(end - start) => {
                *reached = reached.max(end)
            }
            _ => clusters.push((start, end)),
        }
    }
    clusters
}

/// If a font has no mapping to Unicode, the library takes its codes for characters. That is right only if they read like ASCII text.
fn has_readable_codes(chars: &[CharBox]) -> bool {
    let codes = Vec::from_iter(
        chars
            .iter()
            .filter(|c| c.char_type == CharType::NotUnicode)
            .filter_map(|c| char::from_u32(c.unicode)),
    );
    let percent = |is: fn(char) -> bool| {
        codes.iter().filter(|code| is(**code)).count() * 100 / codes.len().max(1)
    };
    percent(|code| " aeiou0123456789".contains(code)) > 25
        && percent(|code| !(' '..='z').contains(&code) || "!\"#&".contains(code)) < 5
}

pub(super) fn lines(chars: &[CharBox]) -> Vec<Line> {
    let trusts_codes = has_readable_codes(chars);
    let character = |c: &CharBox| match (c.char_type, char::from_u32(c.unicode)) {
        (CharType::Hyphen, _) => '-',
        (CharType::NotUnicode, _) if !trusts_codes => char::REPLACEMENT_CHARACTER,
        (_, Some(own))
            if own.is_whitespace()
                || !(own.is_control() || ('\u{e000}'..='\u{f8ff}').contains(&own)) =>
        {
            own
        }
        _ => char::REPLACEMENT_CHARACTER,
    };
    let once = Vec::from_iter(printed_once(chars).map(|c| (character(c), c)));
    let is_turned = once.iter().filter(|(_, c)| !is_upright(c)).count() * 2
        > once.iter().filter(|(_, c)| !c.is_generated()).count();
    split(&once)
        .into_iter()
        .flat_map(in_visible_order)
        .map(|chars| Line::new(&chars, is_turned))
        .filter(|line| !line.cells.is_empty())
        .collect()
}

/// The library's line ends count only where positions cannot tell, because it misjudges the rows of tables.
fn split<'a, 'b>(chars: &'a [(char, &'b CharBox)]) -> Vec<&'a [(char, &'b CharBox)]> {
    let (mut last, mut has_ended) = (None::<&CharBox>, false);
    let lines = chars.chunk_by(|&(previous, before), &(own, c)| {
        if !previous.is_whitespace() {
            (last, has_ended) = (Some(before), before.char_type == CharType::Hyphen);
        }
        has_ended |= previous == '\n';
        let Some(last) = last.filter(|_| !own.is_whitespace()) else {
            return true;
        };
        let step = (c.origin - last.origin) / size(c).max(size(last));
        match (step.x, step.y.abs()) {
            _ if !is_upright(c) || !is_upright(last) => !has_ended,
            (0.0.., ..0.5) => true,
            (..-2.0, 0.6..) => false,
            _ => !has_ended,
        }
    });
    lines.collect()
}
