//! What the edits of office files share.

use roxmltree::{Document, Node};
use std::ops::Range;

/// A part of the XML, and its replacement.
pub(super) type Edit = (Range<usize>, String);

pub(super) fn parse(bytes: &[u8]) -> Option<Document<'_>> {
    Document::parse(str::from_utf8(bytes).ok()?).ok()
}

pub(super) fn child<'a, 'b>(node: Node<'a, 'b>, name: &str) -> Option<Node<'a, 'b>> {
    node.children().find(|child| child.has_tag_name(name))
}

pub(super) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
}

/// An attribute in any namespace.
pub(super) fn attribute<'a>(node: Node<'a, '_>, name: &str) -> Option<&'a str> {
    Some(
        node.attributes()
            .find(|attribute| attribute.name() == name)?
            .value(),
    )
}
