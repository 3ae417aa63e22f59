//! Spells out what a browser adds to the text of a page: lines through it, the numbers of lists, and the state of forms.

use super::css::{Element, LINE, LIST, Rules};
use crate::document::office::visible::{OBJECTS, check_box};
use crate::outline::Outline;
use anydoc::model::MarkerKind;
use html5gum::{StartTag, Token, Tokenizer};

const DEPTH_MAX: usize = 512;
const EMPTY: [&str; 13] = [
    "area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta", "source", "track",
    "wbr",
];
/// Common style sheets, which a page only links to, strike these classes.
const STRUCK: [&str; 4] = [
    "line-through",
    "text-decoration-line-through",
    "strikethrough",
    "strike",
];

#[derive(Default)]
pub(super) struct Shown {
    rules: Rules,
    /// The open elements, and the state of each.
    path: Vec<Element>,
    states: Vec<State>,
    /// What must be known at the start of each `<ol>` and `<select>` that is still to come, the last one first.
    lists: Vec<Items>,
    /// The numbers of items that wait for their text.
    label: String,
}

#[derive(Default, Clone, Copy)]
struct Items {
    count: i64,
    has_choice: bool,
}

#[derive(Default, Clone, Copy)]
struct State {
    is_struck: bool,
    is_hidden: bool,
    /// The number of the next item.
    next: i64,
    marker: Option<MarkerKind>,
    /// Whether the next option is shown for lack of a chosen one.
    shows_first: bool,
}

impl Shown {
    pub(super) fn new(page: &str) -> Self {
        Self {
            rules: Rules::of(page).unwrap_or_default(),
            lists: lists(page),
            ..Self::default()
        }
    }

    pub(super) fn text(&mut self, text: &str) -> String {
        let (state, words) = (self.states.last().copied().unwrap_or_default(), text.trim());
        match state {
            State {
                is_hidden: true, ..
            } => String::new(),
            _ if words.is_empty() => text.to_owned(),
            State {
                is_struck: true, ..
            } => {
                std::mem::take(&mut self.label) + &text.replacen(words, &format!("~~{words}~~"), 1)
            }
            _ => std::mem::take(&mut self.label) + text,
        }
    }

    /// Opens an element, and returns the text that it shows by itself.
    pub(super) fn start(&mut self, tag: &StartTag<()>, outline: &mut Outline) -> String {
        let string = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let name = string(&tag.name);
        self.end_implied(&name);
        let attributes = tag
            .attributes
            .iter()
            .map(|(key, value)| (string(key), string(value)))
            .collect();
        self.path.push(Element {
            name: name.clone(),
            attributes,
        });
        let (state, own) = self.enter(outline).unwrap_or_default();
        self.states.push(state);
        let text = self.text(&own);
        if self.path.len() > DEPTH_MAX {
            // Old pages leave thousands of elements open.
            self.path.remove(DEPTH_MAX / 2);
            self.states.remove(DEPTH_MAX / 2);
        }
        if tag.self_closing || EMPTY.contains(&name.as_str()) {
            self.end(&name);
        }
        text
    }

    pub(super) fn end(&mut self, name: &str) {
        self.close(&[name], &["table"]);
    }

    /// Closes the nearest open element with one of the names, unless it is outside of a barrier.
    fn close(&mut self, names: &[&str], barriers: &[&str]) {
        let is_in = |names: &[&str], element: &Element| names.contains(&element.name.as_str());
        if let Some(depth) = self
            .path
            .iter()
            .rposition(|open| is_in(names, open) || is_in(barriers, open))
            && self.path.get(depth).is_some_and(|open| is_in(names, open))
        {
            if self.path.drain(depth..).any(|open| open.name == "li") {
                self.label.clear();
            }
            self.states.truncate(depth);
        }
    }

    fn end_implied(&mut self, name: &str) {
        match name {
            "li" => self.close(&["li"], &["ol", "ul", "menu", "table"]),
            "dt" | "dd" => self.close(&["dt", "dd"], &["dl"]),
            "td" | "th" => self.close(&["td", "th"], &["table"]),
            "tr" => self.end("tr"),
            "tbody" | "tfoot" => self.close(&["thead", "tbody"], &["table"]),
            "option" | "optgroup" => self.end("option"),
            "p" | "div" | "ol" | "ul" | "dl" | "table" | "pre" | "blockquote" | "section"
            | "article" | "form" | "footer" | "hr" | "h1" | "h2" | "h3" | "h4" | "h5" | "h6" => {
                self.end("p")
            }
            _ => {}
        }
    }

    /// The state and the text of the element that has just begun.
    fn enter(&mut self, outline: &mut Outline) -> Option<(State, String)> {
        let (element, outer) = (
            self.path.last()?,
            self.states.last().copied().unwrap_or_default(),
        );
        let (name, has) = (element.name.as_str(), |key| element.get(key).is_some());
        let is_struck = match self.rules.value(&self.path, LINE) {
            Some(line) if line.contains("line-through") => true,
            line => {
                matches!(name, "s" | "del" | "strike")
                    || (line.is_none() && STRUCK.iter().any(|class| element.has_class(class)))
            }
        };
        if !is_struck
            && self
                .rules
                .matching(&self.path, LINE)
                .any(|rule| !rule.is_certain && rule.value.contains("line-through"))
        {
            outline
                .lose("its styles may strike text that is not marked as struck; use <s> or <del>");
        }
        if self.rules.matching(&self.path, "content").next().is_some() {
            outline.lose("the numbers that its styles count are left out; save it as a PDF");
        }
        // A larger hidden part is often a tab or an answer that a click opens.
        let is_off = has("hidden")
            || element
                .style("display")
                .is_some_and(|display| display.starts_with("none"));
        let is_hidden = matches!(name, "template" | "datalist")
            || (is_off && matches!(name, "span" | "li" | "input"));
        let mut state = State {
            is_struck: outer.is_struck || is_struck,
            is_hidden: outer.is_hidden || is_hidden,
            ..State::default()
        };
        let number = |key| element.get(key)?.trim().parse::<i64>().ok();
        let marker = |usual| {
            self.rules
                .value(&self.path, LIST)
                .as_deref()
                .and_then(marker)
                .or_else(|| marker(element.get("type")?))
                .unwrap_or(usual)
        };
        let mut around = self.path.iter().zip(&mut self.states).rev();
        let mut text = String::new();
        match name {
            "ol" => {
                let items = self.lists.pop().unwrap_or_default();
                state.next =
                    number("start").unwrap_or(if has("reversed") { items.count } else { 1 });
                state.marker = marker(Some(MarkerKind::Decimal));
            }
            "ul" => (state.next, state.marker) = (1, marker(None)),
            "li" if !state.is_hidden => {
                if let Some((list, count)) =
                    around.find(|(list, _)| matches!(list.name.as_str(), "ol" | "ul" | "menu"))
                {
                    let own = number("value").unwrap_or(count.next);
                    count.next = own.saturating_add(if list.get("reversed").is_some() {
                        -1
                    } else {
                        1
                    });
                    if let Some(kind) = marker(count.marker) {
                        self.label += &(own
                            .try_into()
                            .map_or(format!("{own}."), |own| kind.label(own))
                            + " ");
                    }
                }
            }
            "select" => {
                state.shows_first =
                    !self.lists.pop().unwrap_or_default().has_choice && !has("multiple")
            }
            "option" => {
                let is_first =
                    around
                        .find(|(list, _)| list.name == "select")
                        .is_some_and(|(_, list)| {
                            !has("disabled") && std::mem::take(&mut list.shows_first)
                        });
                text = format!("{} ", check_box(is_first || has("selected")));
            }
            "input" => {
                text = input(element)
                    .map(|value| format!(" {value} "))
                    .unwrap_or_default()
            }
            "iframe" | "frame" | "object" | "embed" if !is_off => outline.lose(OBJECTS),
            _ => {}
        }
        Some((state, text))
    }
}

/// The numbers that a style or the attribute `type` gives a list, if it says anything about them.
fn marker(style: &str) -> Option<Option<MarkerKind>> {
    style.split([' ', '!']).find_map(|word| {
        Some(match word {
            "1" | "decimal" | "decimal-leading-zero" => Some(MarkerKind::Decimal),
            "a" | "lower-alpha" | "lower-latin" => Some(MarkerKind::LowerAlpha),
            "A" | "upper-alpha" | "upper-latin" => Some(MarkerKind::UpperAlpha),
            "i" | "lower-roman" => Some(MarkerKind::LowerRoman),
            "I" | "upper-roman" => Some(MarkerKind::UpperRoman),
            "none" | "disc" | "circle" | "square" => None,
            _ => return None,
        })
    })
}

fn input(element: &Element) -> Option<String> {
    let filled = |key| element.get(key).filter(|text| !text.is_empty());
    match element
        .get("type")
        .unwrap_or_default()
        .to_ascii_lowercase()
        .as_str()
    {
        "hidden" | "password" | "image" | "file" => None,
        "checkbox" | "radio" => Some(check_box(element.get("checked").is_some()).to_owned()),
        _ => filled("value")
            .map(str::to_owned)
            .or_else(|| Some(format!("(placeholder: {})", filled("placeholder")?))),
    }
}

fn lists(page: &str) -> Vec<Items> {
    let (mut all, mut open, mut tokens) = (Vec::<Items>::new(), Vec::new(), Tokenizer::new(page));
    while let Some(Ok(token)) = tokens.next() {
        match token {
            Token::StartTag(tag) => match tag.name.as_slice() {
                b"ol" | b"select" => {
                    open.push(Some(all.len()));
                    all.push(Items::default());
                }
                b"ul" => open.push(None),
                b"li" | b"option" => {
                    if let Some(items) = open.last().and_then(|place| all.get_mut((*place)?)) {
                        items.count += 1;
                        items.has_choice |= tag.attributes.contains_key(b"selected".as_slice());
                    }
                }
                _ => {
                    if let Some(state) = super::state_after(&tag) {
                        tokens.set_state(state);
                    }
                }
            },
            Token::EndTag(tag) if matches!(tag.name.as_slice(), b"ol" | b"ul" | b"select") => {
                open.pop();
            }
            _ => {}
        }
    }
    all.reverse();
    all
}
