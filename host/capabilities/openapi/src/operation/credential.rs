//! Chooses among the security schemes of an operation.

use super::Place;
use crate::spec::{Spec, fields, text};
use serde_json::Value as Json;

/// The place of the section's `key`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Credential {
    Bearer,
    Basic,
    /// The operation takes both, and a key with a colon is a user with a password.
    BearerOrBasic,
    Named(Place, String),
    /// A field of the body.
    Field(String),
}

impl Credential {
    /// The first alternative of the operation, or else of the file, for which one key is enough.
    pub(super) fn of(spec: &Spec, operation: &Json) -> Option<Self> {
        let listed = [operation, &spec.files.root]
            .into_iter()
            .find_map(|owner| spec.field(owner, "security").ok()?.as_array());
        let mut alternatives: Vec<&Json> = listed.into_iter().flatten().collect();
        alternatives.sort_by_key(|all| fields(all, "").count());
        let defined = match spec.is_swagger {
            true => "#/securityDefinitions",
            false => "#/components/securitySchemes",
        };
        let defined = spec
            .target(defined)
            .and_then(|all| spec.resolved(all))
            .unwrap_or(&Json::Null);
        if alternatives.is_empty() {
            alternatives.push(defined);
        }
        let names = alternatives.into_iter().flat_map(|all| fields(all, ""));
        let schemes = names.filter_map(|(name, _)| spec.resolved(defined.get(name)?).ok());
        let places = schemes.map(|scheme| {
            match Place::of(scheme).filter(|_| text(scheme, "type") == "apiKey") {
                Some(place) => Self::Named(place, text(scheme, "name").to_owned()),
                None if text(scheme, "scheme").eq_ignore_ascii_case("basic") => Self::Basic,
                None if spec.is_swagger && text(scheme, "type") == "basic" => Self::Basic,
                None => Self::Bearer,
            }
        });
        let is_set = |place: &Self| matches!(place, Self::Named(Place::Header, name) if has_header(spec, name));
        let places: Vec<Self> = places.filter(|place| !is_set(place)).collect();
        if places.contains(&Self::Bearer) && places.contains(&Self::Basic) {
            return Some(Self::BearerOrBasic);
        }
        places.into_iter().min_by_key(|place| *place == Self::Basic)
    }
}

pub(super) fn has_header(spec: &Spec, name: &str) -> bool {
    spec.section
        .headers
        .keys()
        .any(|own| own.eq_ignore_ascii_case(name))
}
