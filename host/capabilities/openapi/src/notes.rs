//! Tells people what the tools lack of their description.

use crate::operation::Operation;
use crate::spec::{Spec, text};
use std::collections::BTreeMap;

/// One line for each omission, with the operations that have it.
#[must_use]
pub fn notes(spec: &Spec, operations: &BTreeMap<String, Result<Operation, String>>) -> Vec<String> {
    let mut affected = BTreeMap::<_, Vec<&str>>::new();
    for (name, operation) in operations {
        for omission in operation.iter().flat_map(|own| &own.omissions) {
            affected.entry(omission).or_default().push(name);
        }
    }
    let base = text(&spec.files.root, "basePath").trim_end_matches('/');
    let lacks_base = reqwest::Url::parse(&spec.section.url)
        .is_ok_and(|url| !url.path().trim_end_matches('/').ends_with(base));
    let base = lacks_base.then(|| {
        format!("the basePath {base} is not used; add it to `url` if the server needs it")
    });
    let lines = affected
        .into_iter()
        .map(|(omission, names)| format!("{omission} (in {})", names.join(", ")));
    base.into_iter().chain(lines).collect()
}
