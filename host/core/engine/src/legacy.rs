//! Reads the records of earlier versions.

pub mod logins;

use crate::content::LOST_ANSWERS_SETTING;
use manes_policy::marks::OLD_BUDGET_REFUSAL;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// True if the text of a refusal tells of a budget. Up to version 0.3, no note did.
pub(crate) fn is_budget_refusal(why: &str) -> bool {
    why.starts_with(OLD_BUDGET_REFUSAL)
}

/// The `attempts` of a deployment without that field. The first hosts made one attempt for each event.
pub(crate) const fn attempts() -> u64 {
    1
}

/// True for a workflow of 0.6 or earlier, whose code takes every error of a tool for a step that has not happened.
pub(crate) fn misreads_lost_answers(settings: &BTreeMap<String, String>) -> bool {
    !settings.contains_key(LOST_ANSWERS_SETTING)
}

/// Up to version 0.6, a question `shown` to people had texts in the place of the decimals that the agent had `written`.
pub(crate) fn restore_decimals(shown: &mut Json, written: &Json) {
    match (shown, written) {
        (Json::Object(fields), _) => {
            for (name, field) in fields {
                restore_decimals(field, written.get(name).unwrap_or(&Json::Null));
            }
        }
        (Json::Array(items), Json::Array(written)) => {
            for (item, written) in items.iter_mut().zip(written) {
                restore_decimals(item, written);
            }
        }
        (shown, Json::Number(number)) if number.is_f64() => {
            let text = number.to_string();
            if shown.as_str() == Some(text.as_str()) {
                shown.clone_from(written);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_format::cbor::Item;
    use serde_json::json;

    #[test]
    fn an_old_question_gets_its_decimals_back() {
        let written = json!({ "amount": 12.5, "note": "12.5", "items": [{ "price": 2.0 }, 3] });
        let mut shown = Item::from_json(&written).to_json();
        assert_ne!(shown, written);
        restore_decimals(&mut shown, &written);
        assert_eq!(shown, written);
    }
}
