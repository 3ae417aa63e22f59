//! Follows the links between the parts of an office file.

use super::xml::parse;
use roxmltree::{Document, Node};
use std::collections::BTreeMap;

pub(super) type Parts = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    pub(super) parts: &'a Parts,
    pub(super) name: &'a str,
    pub(super) bytes: &'a [u8],
}

impl<'a> Part<'a> {
    pub(super) fn new(parts: &'a Parts, name: &str) -> Option<Self> {
        let (name, bytes) = parts.get_key_value(name)?;
        Some(Self { parts, name, bytes })
    }

    pub(super) fn xml(self) -> Option<Document<'a>> {
        parse(self.bytes)
    }

    /// The part whose id stands in an attribute of a node.
    pub(super) fn linked(self, node: Node<'_, '_>, key: &str) -> Option<Self> {
        let id = node
            .attributes()
            .find(|own| own.name() == key && own.namespace().is_some())?
            .value();
        self.follow(|link| link.attribute("Id") == Some(id))
    }

    /// The first linked part of a kind, such as `styles`.
    pub(super) fn related(self, kind: &str) -> Option<Self> {
        self.follow(|link| {
            link.attribute("Type")
                .and_then(|url| url.rsplit('/').next())
                == Some(kind)
        })
    }

    fn follow(self, is_wanted: impl Fn(&Node<'_, '_>) -> bool) -> Option<Self> {
        let (folder, file) = self.name.rsplit_once('/').unwrap_or(("", self.name));
        let links = parse(
            self.parts
                .get(format!("{folder}/_rels/{file}.rels").trim_start_matches('/'))?,
        )?;
        let target = links.descendants().find(is_wanted)?.attribute("Target")?;
        let base = if target.starts_with('/') { "" } else { folder };
        let mut path = Vec::new();
        for step in base.split('/').chain(target.split('/')) {
            match step {
                "" | "." => {}
                ".." => _ = path.pop(),
                _ => path.push(step),
            }
        }
        Self::new(self.parts, &path.join("/"))
    }
}
