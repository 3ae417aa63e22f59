//! JSON schemas of the types that a manifest has as text. Their parsers check further rules.

use super::capability::CapabilityGrantTable;
use super::http::HttpGrantTable;
use super::{CapabilityGrant, HttpGrant, PublishGrant, Restriction, Rule};
use crate::budget::Budget;
use crate::topic::Pattern;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

pub(super) const REQUEST: &str = r"^[^ ]+ [^ ]*/[^ ]*( +if .+| +ask( +[A-Za-z0-9_-]+)?)?$";
pub(super) const INTERFACE: &str = r"^[A-Za-z][A-Za-z0-9-]*:[A-Za-z][A-Za-z0-9-]*/[A-Za-z][A-Za-z0-9-]*(@[0-9][A-Za-z0-9.+-]*)?(#[A-Za-z0-9_.*-]+)?( +if .+| +ask( +[A-Za-z0-9_-]+)?)?$";

/// Implements `JsonSchema` for a text with these keywords. After `or`, a table can stand for the text.
macro_rules! text {
    ($type:ty, { $($keywords:tt)* } $(or $table:ty)?) => {
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_generator: &mut SchemaGenerator) -> Schema {
                let schema = json_schema!({ "type": "string", $($keywords)* });
                $(let schema = json_schema!({ "anyOf": [schema, _generator.subschema_for::<$table>()] });)?
                schema
            }
        }
    };
}

text!(Pattern, {
    "description": "A topic such as `csv.parsed`. `*` matches exactly one token. `>` at the end matches all remaining tokens.",
    "maxLength": 256,
    "pattern": r"^(\*|[!-)+-\-/-=?-~]+)(\.(\*|[!-)+-\-/-=?-~]+)){0,15}(\.>)?$|^>$"
});
text!(PublishGrant, {
    "description": "A topic with wildcards, and conditions on the data of the event.",
    "pattern": r"^(?=[^ ]{1,256}( |$))((\*|[!-)+-\-/-=?-~]+)(\.(\*|[!-)+-\-/-=?-~]+)){0,15}(\.>)?|>)( +if .+)?$"
});
text!(Budget, {
    "pattern": r"^ *(([$][0-9]+([.][0-9]+)?|[0-9]+ +(tokens?|calls?|events?|minutes?))( of [^ ]+)?|[0-9]+([.][0-9]+)? +[^ ]+ of [^ ]*/[^ ]*) per (activation|flow|(user per )?(hour|day|month)) *$"
});
text!(Rule, { "pattern": r"^[^ ]+( +if .+| +ask( +[A-Za-z0-9_-]+)?)?( +once per .+)?$" });
text!(Restriction, { "pattern": r"^([A-Z*_-]+ +)?[^ ]+/[^ ]* +(only +if .+|once +per .+|(never|ask( +[A-Za-z0-9_-]+)?)( +(if|unless) .+)?)$" });
text!(HttpGrant, { "pattern": REQUEST } or HttpGrantTable);
text!(CapabilityGrant, { "pattern": INTERFACE } or CapabilityGrantTable);

/// Public keys by the names of people.
pub(super) fn keys(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "additionalProperties": { "type": "string", "pattern": "^[0-9A-Fa-f]{64}$" }
    })
}
