//! Divides a text into passages that an embedding model reads completely.

/// About 200 tokens of English. Small embedding models read only 256.
pub const PASSAGE_BYTES_MAX: usize = 800;

/// Splits a text, if possible between paragraphs or sentences.
pub fn passages(text: &str) -> impl Iterator<Item = &str> {
    pieces(text, PASSAGE_BYTES_MAX)
}

/// Like [`passages`], with another size. It must have room for a character.
pub fn pieces(text: &str, bytes_max: usize) -> impl Iterator<Item = &str> {
    let mut rest = text.trim();
    std::iter::from_fn(move || {
        let (most, beyond) = rest.split_at(rest.floor_char_boundary(bytes_max));
        let ends = ["\n\n", ".\n", ". ", "。", "\n", " "].into_iter();
        let end = ends
            .filter_map(|end| Some(most.rfind(end)? + end.len()))
            .find(|end| *end > bytes_max / 3);
        let (passage, after) =
            rest.split_at(end.filter(|_| !beyond.is_empty()).unwrap_or(most.len()));
        rest = after.trim_start();
        (!passage.is_empty()).then(|| passage.trim_end())
    })
}
