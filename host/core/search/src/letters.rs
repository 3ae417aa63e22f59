//! What a search knows about the letters of different scripts.

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// For a script whose words no spaces separate: the number of characters that must match in a row.
/// Korean counts as one, because its particles cling to its nouns.
pub(crate) fn unspaced(c: char) -> Option<usize> {
    match c {
        '\u{3040}'..='\u{9fff}' | '\u{20000}'..='\u{3ffff}' => Some(1),
        '\u{ac00}'..='\u{d7af}' => Some(2),
        // Thai and Lao, Burmese, and Khmer.
        '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' => Some(3),
        _ => None,
    }
}

/// Removes the differences of case, accents and typesetting, so that `Bußgeld` equals `BUSSGELD`.
pub fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\u{2010}'..='\u{2012}' | '−' => plain.push('-'),
            // Unicode does not divide these into a letter and an accent.
            'ł' | 'Ł' => plain.push('l'),
            'ø' | 'Ø' => plain.push('o'),
            'đ' | 'Đ' => plain.push('d'),
            'œ' | 'Œ' => plain.push_str("oe"),
            '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => {
                plain.extend(char::from_digit(u32::from(c) % 16, 10))
            }
            // These would become a part of the word or the number before them.
            '™' | '℠' | '№' | '²' | '³' | '¹' | '¼'..='¾' | '⁰'..='⁹' | '⅐'..='⅞' | '①'..='⑳' => {
                plain.extend([' ', c, ' '])
            }
            _ => plain.push(c),
        }
    }
    let is_optional = |c: &char| {
        matches!(c, '\u{ad}' | '\u{300}'..='\u{36f}' | 'ـ' | '\u{200d}' | '\u{2060}' | '\u{fe00}'..='\u{fe0f}')
            // The vowels of Hebrew and Arabic.
            || (('\u{590}'..='\u{6ff}').contains(c) && is_combining_mark(*c))
    };
    let letters = plain.nfkd().filter(|c| !is_optional(c));
    letters
        .flat_map(char::to_lowercase)
        .flat_map(char::to_uppercase)
        .flat_map(char::to_lowercase)
        .nfc()
        .collect()
}
