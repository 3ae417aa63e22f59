//! Where a parameter stands in a request, and how it is written there.

use crate::spec::{fields, text};
use serde_json::Value as Json;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Path,
    Query,
    Header,
    Cookie,
}

#[derive(Debug)]
pub(crate) struct Parameter {
    pub(crate) argument: String,
    /// Its name in the request.
    pub(crate) name: String,
    pub(crate) place: Place,
    pub(crate) style: Style,
}

/// How a list or an object is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    /// One value, with this text between its items.
    Joined(&'static str),
    /// A value for each item.
    Exploded,
    /// `name[field][0]`.
    Deep,
    Json,
}

impl Place {
    pub(super) fn of(object: &Json) -> Option<Self> {
        Some(match text(object, "in") {
            "path" => Self::Path,
            "query" => Self::Query,
            "header" => Self::Header,
            "cookie" => Self::Cookie,
            _ => return None,
        })
    }
}

impl Style {
    pub(crate) fn of(parameter: &Json, place: Place) -> Result<Self, String> {
        let explodes = parameter.get("explode").and_then(Json::as_bool);
        Ok(match (text(parameter, "style"), explodes) {
            _ if fields(parameter, "/content").any(|(kind, _)| kind.contains("json")) => Self::Json,
            (style @ ("label" | "matrix"), _) => {
                return Err(format!("the style {style} is not supported"));
            }
            ("deepObject", _) if place == Place::Query => Self::Deep,
            (_, Some(true)) => Self::Exploded,
            ("" | "form", None) if place == Place::Query => Self::Exploded,
            ("spaceDelimited", _) => Self::Joined("%20"),
            ("tabDelimited", _) => Self::Joined("%09"),
            ("pipeDelimited", _) => Self::Joined("%7C"),
            _ => Self::Joined(","),
        })
    }
}
