//! Recognises the regional ways to write numbers and dates.

fn digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn unsigned(cell: &[u8]) -> &str {
    let text = str::from_utf8(cell).unwrap_or_default();
    text.strip_prefix(['-', '+']).unwrap_or(text)
}

fn grouped(text: &str, mark: char) -> bool {
    text.split_once(mark).is_some_and(|(first, rest)| {
        first.len() <= 3
            && digits(first)
            && !first.starts_with('0')
            && rest
                .split(mark)
                .all(|group| group.len() == 3 && digits(group))
    })
}

/// Whether `mark` may separate thousands in this cell, as the point in `1.200`.
pub(crate) fn may_be_thousands(cell: &[u8], mark: char) -> bool {
    grouped(unsigned(cell), mark)
}

/// Turns `1.200,5` into `1200.5`; `None` if the cell is not a number in that notation.
pub(crate) fn with_decimal_point(cell: &[u8]) -> Option<Vec<u8>> {
    let text = unsigned(cell);
    let (whole, fraction) = text.split_once(',').unwrap_or((text, "0"));
    (digits(fraction) && (digits(whole) || grouped(whole, '.'))).then(|| {
        let kept = cell.iter().filter(|&&byte| byte != b'.');
        kept.map(|&byte| if byte == b',' { b'.' } else { byte })
            .collect()
    })
}

/// Whether the cell can be a number only with a decimal comma: `30,5`, but not `1,200`.
pub(crate) fn proves_decimal_comma(cell: &[u8]) -> bool {
    cell.contains(&b',') && !may_be_thousands(cell, ',') && with_decimal_point(cell).is_some()
}

/// Whether a text starts with a year and a month as in `2026-04`, and any day has two digits.
pub(crate) fn is_iso_date(text: &str) -> bool {
    let date = text.split([' ', 'T']).next().unwrap_or_default();
    date.contains('-')
        && date
            .split('-')
            .zip([4, 2, 2])
            .all(|(part, length)| part.len() == length && digits(part))
}

/// Whether a text looks like a date in another form, such as `4.3.2026` or `Mar 4, 2026`.
pub(crate) fn is_other_date(text: &str) -> bool {
    const MONTHS: [&str; 12] = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ];
    let day_or_month = |part: &str| {
        (part.len() <= 2 && digits(part))
            || part
                .get(..3)
                .is_some_and(|start| MONTHS.iter().any(|month| start.eq_ignore_ascii_case(month)))
    };
    let mut parts = text
        .split(['.', '/', '-', ' ', ','])
        .filter(|part| !part.is_empty());
    let (Some(first), Some(second), Some(third)) = (parts.next(), parts.next(), parts.next())
    else {
        return false;
    };
    let year_last = day_or_month(first) && matches!(third.len(), 2 | 4) && digits(third);
    let year_first = first.len() == 4 && digits(first) && day_or_month(third);
    day_or_month(second) && (year_last || year_first) && !is_iso_date(text)
}
