//! `docs/api.md` documents exactly the routes and the error codes of the API.

use crate::cli::desk::repository;
use manes_api::ErrorCode;
use std::collections::BTreeSet;

/// The page, and its sections by `METHOD PATH`.
fn page() -> (String, Vec<(String, String)>) {
    let text = std::fs::read_to_string(repository().join("docs/api.md")).expect("the page");
    let section = |part: &str| {
        let (route, rest) = part.split_once("`\n").expect("a title with a route");
        let section = rest.split("\n## ").next().expect("a first part");
        (route.to_owned(), section.to_owned())
    };
    let sections = text.split("\n### `").skip(1).map(section).collect();
    (text, sections)
}

#[test]
fn every_route_is_documented() {
    let (_, sections) = page();
    let documented: BTreeSet<String> = sections.into_iter().map(|(route, _)| route).collect();
    let routes: BTreeSet<String> = manes_server::routes()
        .into_iter()
        .map(|(method, path)| format!("{method} {path}"))
        .collect();
    assert_eq!(documented, routes);
}

#[test]
fn every_error_code_is_documented() {
    let (text, _) = page();
    for code in ErrorCode::ALL {
        let name = serde_json::to_value(code).expect("a name");
        let name = name.as_str().expect("a name");
        let row = format!("| `{name}` | {} |", code.status());
        assert!(text.contains(&row), "{row}");
    }
}
