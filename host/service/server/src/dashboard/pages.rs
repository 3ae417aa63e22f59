//! The files of the pages, from `host/service/server/pages`. Addresses such as `/flows/4bf9` belong to one page.
//!
//! The addresses of scripts, styles and fonts have the version of the files, so a browser reads each of them only
//! once.

use axum::response::IntoResponse;
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use include_dir::{Dir, include_dir};
use manes_format::ids::Digest;
use std::borrow::Cow;
use std::sync::LazyLock;

static PAGES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/pages");
const INDEX: &str = "index.html";
/// Stands for the version in the page.
const PLACEHOLDER: &str = "/VERSION/";

/// The beginning of versioned addresses: a hash of all files.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    let mut content = Vec::new();
    let mut folders = vec![&PAGES];
    while let Some(folder) = folders.pop() {
        folder
            .files()
            .for_each(|file| content.extend(file.contents()));
        folders.extend(folder.dirs());
    }
    format!("/{}/", Digest::of(&content).short())
});

/// The way in which a browser gets its token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignIn {
    /// From a link of `manes dashboard`.
    Link,
    /// The person has a token of `manes token create`.
    Token,
}

/// The file at a path.
pub(super) fn file(path: &str, sign_in: SignIn) -> impl IntoResponse + use<> {
    let (name, caching) = match path.strip_prefix(VERSION.as_str()) {
        Some(name) => (name, "max-age=31536000, immutable"),
        None => (path.trim_start_matches('/'), "no-cache"),
    };
    let name = if name.contains('.') { name } else { INDEX };
    let file = PAGES.get_file(name);
    let (status, kind, content): (_, _, Cow<'static, [u8]>) = match file {
        Some(page) if name == INDEX => {
            let page = page.contents_utf8().unwrap_or_default();
            let page = page.replace(PLACEHOLDER, &VERSION).replace(
                "SIGN-IN",
                if sign_in == SignIn::Link {
                    "link"
                } else {
                    "token"
                },
            );
            (StatusCode::OK, content_type(name), page.into_bytes().into())
        }
        Some(file) => (StatusCode::OK, content_type(name), file.contents().into()),
        None => (
            StatusCode::NOT_FOUND,
            "text/plain",
            b"this file does not exist".into(),
        ),
    };
    let headers = [(CONTENT_TYPE, kind), (CACHE_CONTROL, caching)];
    (status, headers, content)
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("woff2") => "font/woff2",
        _ => "text/plain; charset=utf-8",
    }
}
