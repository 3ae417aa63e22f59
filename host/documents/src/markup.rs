//! Splits Markdown and HTML at their headings. A heading also stays in the text of its section.

use html5gum::{State, Token, Tokenizer};
use pulldown_cmark::{Event, Options, Parser, Tag};

const HEADING_CHARS_MAX: usize = 100;
/// The elements that can begin inside a word.
const INLINE: [&str; 14] = [
    "a", "abbr", "b", "code", "em", "font", "i", "mark", "small", "span", "strong", "sub", "u",
    "wbr",
];

pub(crate) fn markdown(text: &str) -> Vec<(String, String)> {
    let events =
        Parser::new_ext(text, Options::ENABLE_YAML_STYLE_METADATA_BLOCKS).into_offset_iter();
    let headings = events.filter(|(event, _)| matches!(event, Event::Start(Tag::Heading { .. })));
    sections(text, headings.map(|(_, range)| range.start))
}

pub(crate) fn html(source: &str) -> Vec<(String, String)> {
    let mut tokens = Tokenizer::new(source);
    let (mut text, mut headings, mut is_code) = (String::new(), Vec::new(), false);
    while let Some(Ok(token)) = tokens.next() {
        let (name, is_start) = match token {
            Token::StartTag(tag) => (tag.name, !tag.self_closing),
            Token::EndTag(tag) => (tag.name, false),
            Token::String(part) if !is_code => {
                for c in String::from_utf8_lossy(&part).chars() {
                    if !c.is_whitespace() {
                        text.push(c);
                    } else if !text.ends_with([' ', '\n']) {
                        text.push(' ');
                    }
                }
                continue;
            }
            _ => continue,
        };
        // As in a browser without scripts, `<noscript>` has markup. As in XHTML, `<script/>` has no content.
        match name.as_slice() {
            b"script" if is_start => tokens.set_state(State::ScriptData),
            b"style" | b"xmp" if is_start => tokens.set_state(State::RawText),
            b"textarea" | b"title" if is_start => tokens.set_state(State::RcData),
            _ => {}
        }
        match &*String::from_utf8_lossy(&name) {
            "script" | "style" => is_code = is_start,
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" if is_start => headings.push(text.len()),
            "td" | "th" => text.push_str(if is_start { "| " } else { " " }),
            name if INLINE.contains(&name) || text.ends_with('\n') => {}
            _ => text.push('\n'),
        }
    }
    sections(&text, headings.into_iter())
}

/// Cuts a text where its headings begin. A heading without a text of its own joins the next section.
fn sections(text: &str, headings: impl Iterator<Item = usize>) -> Vec<(String, String)> {
    let (mut sections, mut heading, mut start) = (Vec::new(), String::new(), 0);
    for end in headings.chain([text.len()]) {
        let part = text.get(start..end).unwrap_or_default().trim();
        if heading.is_empty() || part.contains('\n') || end == text.len() {
            sections.push((heading, part.to_owned()));
            start = end;
        }
        let next = text
            .get(end..)
            .unwrap_or_default()
            .trim_start_matches(['#', ' ', '\n']);
        heading = next
            .chars()
            .take_while(|c| *c != '\n')
            .take(HEADING_CHARS_MAX)
            .collect();
    }
    sections
}
