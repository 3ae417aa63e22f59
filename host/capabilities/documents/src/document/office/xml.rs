//! What the edits of office files share.

use roxmltree::{Document, Node};
use std::collections::BTreeSet;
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
        .replace('>', "&gt;")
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

/// The first element of a name at or below a node.
pub(super) fn below<'a, 'b>(node: Node<'a, 'b>, name: &str) -> Option<Node<'a, 'b>> {
    node.descendants().find(|inner| inner.has_tag_name(name))
}

pub(super) fn children<'a, 'b>(
    node: Node<'a, 'b>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'b>> {
    node.children()
        .filter(move |child| child.has_tag_name(name))
}

pub(super) fn at<'a, 'b>(node: Node<'a, 'b>, path: &[&str]) -> Option<Node<'a, 'b>> {
    path.iter().try_fold(node, |node, name| child(node, name))
}

/// The attribute `val` of a child.
pub(super) fn value<'a>(node: Node<'a, '_>, name: &str) -> Option<&'a str> {
    attribute(child(node, name)?, "val")
}

pub(super) fn is_true(node: Node<'_, '_>, name: &str) -> bool {
    matches!(attribute(node, name), Some("1" | "true"))
}

/// Whether a switch such as `<strike/>` is on.
pub(super) fn is_on(switch: Node<'_, '_>) -> bool {
    matches!(attribute(switch, "val"), None | Some("1" | "true" | "on"))
}

pub(super) fn source<'b>(node: Node<'_, 'b>, range: Range<usize>) -> &'b str {
    node.document().input_text().get(range).unwrap_or_default()
}

/// The declarations that the children of a node need in another place.
pub(super) fn namespaces(node: Node<'_, '_>) -> String {
    String::from_iter(node.namespaces().map(|space| match space.name() {
        Some(prefix) => format!(r#" xmlns:{prefix}="{}""#, escaped(space.uri())),
        None => format!(r#" xmlns="{}""#, escaped(space.uri())),
    }))
}

/// The changes to a tree, which may be made in any order.
#[derive(Default)]
pub(super) struct Edits {
    all: Vec<Edit>,
    replaced: BTreeSet<usize>,
}

impl Edits {
    /// The XML of `root` after a visit to each element. The content of a replaced element is not visited.
    pub(super) fn apply<'a, 'b>(
        root: Node<'a, 'b>,
        mut visit: impl FnMut(Node<'a, 'b>, &mut Self) -> Option<()>,
    ) -> String {
        let (mut edits, mut skipped) = (Self::default(), 0);
        for node in root.descendants().filter(Node::is_element) {
            let Range { start, end } = node.range();
            if start >= skipped && !edits.replaced.contains(&start) {
                visit(node, &mut edits);
            }
            if edits.replaced.contains(&start) {
                skipped = skipped.max(end);
            }
        }
        edits.all.sort_by_key(|(range, _)| (range.start, range.end));
        let (mut xml, mut done) = (String::new(), root.range().start);
        for (range, text) in edits.all {
            if range.start >= done {
                xml.extend([source(root, done..range.start), &text]);
                done = range.end;
            }
        }
        xml + source(root, done..root.range().end)
    }

    pub(super) fn replace(&mut self, node: Node<'_, '_>, xml: impl Into<String>) {
        self.replaced.insert(node.range().start);
        self.all.push((node.range(), xml.into()));
    }

    pub(super) fn insert(&mut self, place: usize, xml: impl Into<String>) {
        self.all.push((place..place, xml.into()));
    }

    /// Replaces all of `outer` that is not the content of `inner`.
    pub(super) fn rewrap(
        &mut self,
        outer: Node<'_, '_>,
        inner: Node<'_, '_>,
        open: &str,
        close: &str,
    ) -> Option<()> {
        let (start, end) = (
            inner.first_child()?.range().start,
            inner.last_child()?.range().end,
        );
        self.all.push((outer.range().start..start, open.to_owned()));
        self.all.push((end..outer.range().end, close.to_owned()));
        Some(())
    }
}

/// The branch of an `AlternateContent` that says the most. The fallback for a new kind of chart is only a picture or an apology.
pub(super) fn branch<'a, 'b>(alternatives: Node<'a, 'b>) -> Option<Node<'a, 'b>> {
    let choice = child(alternatives, "Choice");
    let is_known = |choice: &Node<'_, '_>| {
        ["drawing", "graphicFrame", "txBody"]
            .iter()
            .any(|name| below(*choice, name).is_some())
    };
    choice
        .filter(is_known)
        .or(child(alternatives, "Fallback"))
        .or(choice)
}
