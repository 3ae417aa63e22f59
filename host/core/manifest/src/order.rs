//! Restores the order in which the manifest lists the keys of a table.
//!
//! The parser sorts keys by name. But a table can be a schema, whose fields a model fills in their order.

use serde_json::{Map, Value as Json};
use toml::de::{DeTable, DeValue};

/// Reorders `fields`, which were parsed from the table at `path` in `written`.
pub(super) fn restore(fields: &mut Map<String, Json>, written: &DeTable<'_>, path: &[&str]) {
    let table = path
        .iter()
        .try_fold(written, |table, key| table.get(*key)?.get_ref().as_table());
    let Some(table) = table else { return };
    let mut keys: Vec<_> = table.iter().collect();
    keys.sort_by_key(|(key, _)| key.span().start);
    for (key, written) in keys {
        if let Some((name, mut value)) = fields.shift_remove_entry(key.get_ref().as_ref()) {
            restore_inside(&mut value, written.get_ref());
            fields.insert(name, value);
        }
    }
}

fn restore_inside(value: &mut Json, written: &DeValue<'_>) {
    match (value, written) {
        (Json::Object(fields), DeValue::Table(table)) => restore(fields, table, &[]),
        (Json::Array(values), DeValue::Array(items)) => {
            for (value, item) in values.iter_mut().zip(items.iter()) {
                restore_inside(value, item.get_ref());
            }
        }
        _ => {}
    }
}
