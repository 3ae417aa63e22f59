//! Collects the headings, texts and tables of a file, and cuts them into passages that stand by themselves.

use crate::table::Table;
use manes_format::ids::Digest;
use manes_search::{PASSAGE_BYTES_MAX, passages};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const HEADING_CHARS_MAX: usize = 100;

/// A piece of a file that stands by itself.
#[derive(Debug, Serialize, Deserialize)]
pub struct Passage {
    /// The page or the slide, or else the nearest heading.
    pub section: String,
    /// All headings above the text, the highest first.
    pub headings: Vec<String>,
    pub text: String,
}

impl From<String> for Passage {
    fn from(text: String) -> Self {
        Self {
            section: String::new(),
            headings: Vec::new(),
            text,
        }
    }
}

impl Passage {
    /// For example `Osprey > Warranty`, or `page 2, Warranty`.
    pub(crate) fn place(&self) -> String {
        match self.headings.last() {
            None => self.section.clone(),
            Some(nearest) if *nearest == self.section => self.headings.join(" > "),
            Some(_) => format!("{}, {}", self.section, self.headings.join(" > ")),
        }
    }

    /// The text below its place.
    #[must_use]
    pub fn placed(&self) -> String {
        match self.place() {
            place if place.is_empty() => self.text.clone(),
            place => format!("[{place}]\n{}", self.text),
        }
    }

    /// What a search compares with its query.
    pub(crate) fn content(&self) -> String {
        format!("{} {}", self.place(), self.text)
    }

    pub(crate) fn digest(&self) -> [u8; 32] {
        Digest::of(self.content().as_bytes()).0
    }
}

/// The text of a file.
#[derive(Debug, Serialize, Deserialize)]
pub struct Document {
    pub passages: Vec<Passage>,
    /// What is missing.
    pub loss: Option<String>,
}

/// A document while it is read.
#[derive(Debug, Default)]
pub(crate) struct Outline {
    passages: Vec<Passage>,
    losses: BTreeSet<String>,
    page: Option<String>,
    /// The headings above the current text, with their levels.
    headings: Vec<(u8, String)>,
    /// The text that is in no passage yet.
    pending: String,
    /// Whether that text is more than headings.
    has_body: bool,
}

impl Outline {
    /// Notes something that the passages lack.
    pub(crate) fn lose(&mut self, what: impl Into<String>) {
        self.losses.insert(what.into());
    }

    /// Begins a page, on which the headings still hold.
    pub(crate) fn page(&mut self, number: u32) {
        self.cut();
        self.page = Some(format!("page {number}"));
    }

    /// Begins a part to which no earlier heading applies, such as a slide.
    pub(crate) fn part(&mut self, name: impl Into<String>) {
        self.cut();
        self.headings.clear();
        self.page = Some(name.into());
    }

    /// Adds a heading, whose `source` also stays in the text. One without a text of its own joins the section below it.
    pub(crate) fn heading(&mut self, level: u8, title: &str, source: &str) {
        let title = Vec::from_iter(title.split_whitespace()).join(" ");
        if title.is_empty() {
            return;
        }
        if self.has_body || self.headings.last().is_some_and(|(last, _)| *last >= level) {
            self.cut();
        }
        self.headings.retain(|(above, _)| *above < level);
        self.headings
            .push((level, title.chars().take(HEADING_CHARS_MAX).collect()));
        self.pending.push_str(source);
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.has_body |= !text.trim().is_empty();
        self.pending.push_str(text);
    }

    pub(crate) fn table(&mut self, table: Table) {
        self.unbroken(table.pieces());
    }

    /// Adds texts that must not be cut. The first one stays with the text before it, which may be its caption, if there is room.
    pub(crate) fn unbroken(&mut self, pieces: Vec<String>) {
        for piece in pieces {
            let before = std::mem::take(&mut self.pending);
            let mut texts = Vec::from_iter(passages(&before).map(str::to_owned));
            match texts.last_mut() {
                Some(last) if last.len() + piece.len() < PASSAGE_BYTES_MAX => {
                    last.extend(["\n", &piece])
                }
                _ => texts.push(piece),
            }
            self.add(texts);
        }
    }

    fn cut(&mut self) {
        let text = std::mem::take(&mut self.pending);
        self.add(passages(&text).map(str::to_owned));
    }

    fn add(&mut self, texts: impl IntoIterator<Item = String>) {
        let headings = Vec::from_iter(self.headings.iter().map(|(_, title)| title.clone()));
        let section = self.page.as_ref().or(headings.last());
        self.passages.extend(texts.into_iter().map(|text| Passage {
            section: section.cloned().unwrap_or_default(),
            headings: headings.clone(),
            text,
        }));
        self.has_body = false;
    }

    pub(crate) fn finish(mut self) -> Document {
        self.cut();
        if self.passages.is_empty() && self.losses.is_empty() {
            self.lose("it has no text");
        }
        Document {
            passages: self.passages,
            loss: self
                .losses
                .into_iter()
                .reduce(|all, next| format!("{all}. Also, {next}")),
        }
    }
}
