//! Some servers leave the reasoning of a model at the beginning of its text. Neither agents nor streams get it.

const OPEN: &str = "<think>";
const CLOSE: &str = "</think>";

/// A whole text without its reasoning.
#[must_use]
pub fn without_thoughts(text: &str) -> &str {
    let Some(thoughts) = text.trim_start().strip_prefix(OPEN) else {
        return text;
    };
    let after = thoughts.split_once(CLOSE);
    after.map_or("", |(_, after)| after.trim_start())
}

/// Reads a text while it grows, and passes on only what [`without_thoughts`] will keep.
#[derive(Debug, Default)]
pub struct ThoughtFilter {
    stage: Stage,
    /// The number of bytes that need no second look.
    read: usize,
}

#[derive(Debug, Default, Clone, Copy)]
enum Stage {
    #[default]
    Undecided,
    Thoughts,
    SpaceAfterThoughts,
    Answer,
}

impl ThoughtFilter {
    /// The new part of the answer. `text` begins with the text of the last call.
    pub fn next<'a>(&mut self, text: &'a str) -> &'a str {
        loop {
            let new = text.get(self.read..).unwrap_or_default();
            let visible = new.trim_start();
            let after_space = text.len() - visible.len();
            (self.stage, self.read) = match self.stage {
                Stage::Undecided if visible.starts_with(OPEN) => (Stage::Thoughts, after_space),
                Stage::Undecided if !OPEN.starts_with(visible) => (Stage::Answer, 0),
                Stage::SpaceAfterThoughts if !visible.is_empty() => (Stage::Answer, after_space),
                Stage::Undecided | Stage::SpaceAfterThoughts => {
                    self.read = after_space;
                    return "";
                }
                Stage::Thoughts => {
                    let Some(at) = new.find(CLOSE) else {
                        self.read =
                            text.floor_char_boundary(text.len().saturating_sub(CLOSE.len()));
                        return "";
                    };
                    (Stage::SpaceAfterThoughts, self.read + at + CLOSE.len())
                }
                Stage::Answer => {
                    self.read = text.len();
                    return new;
                }
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_of_any_size_add_up_to_the_text_without_thoughts() {
        for (text, answer) in [
            (
                "\n<think>Ä < </thin ü</think>\n\nYes </think>",
                "Yes </think>",
            ),
            ("<think></think>ü", "ü"),
            ("<think>without an end", ""),
            (" <thin> <think>a</think>", " <thin> <think>a</think>"),
        ] {
            assert_eq!(without_thoughts(text), answer);
            for size in 1..=text.len() {
                let mut filter = ThoughtFilter::default();
                let ends = (0..text.len()).step_by(size).chain([text.len()]);
                let shown: String = ends
                    .filter_map(|end| text.get(..end))
                    .map(|text| filter.next(text))
                    .collect();
                assert_eq!(shown, answer, "pieces of {size}");
            }
        }
    }
}
