//! Keeps the credentials of a process out of the record.

use manes_manifest::SecretValue;
use serde_json::Value as Json;

/// Removes credentials from all texts in a value.
pub fn conceal(value: &mut Json, secrets: &[SecretValue]) {
    match value {
        Json::String(text) => {
            for secret in secrets {
                *text = escaped(secret)
                    .iter()
                    .fold(secret.removed_from(text), |text, form| {
                        form.removed_from(&text)
                    });
            }
        }
        Json::Array(items) => items.iter_mut().for_each(|item| conceal(item, secrets)),
        Json::Object(fields) => fields
            .values_mut()
            .for_each(|field| conceal(field, secrets)),
        _ => {}
    }
}

/// A credential as it appears in a JSON text, with and without escapes for letters outside of ASCII. Values arrive as such texts.
fn escaped(secret: &SecretValue) -> [SecretValue; 2] {
    let quoted = Json::from(secret.reveal()).to_string();
    let plain = quoted.get(1..quoted.len() - 1).unwrap_or_default();
    let ascii = plain.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte @ ..0x7f) => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    [plain.to_owned(), ascii.collect()].map(SecretValue::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_found_in_json() {
        let forms = escaped(&SecretValue::new("a\"é".to_owned()));
        assert_eq!(
            forms.each_ref().map(SecretValue::reveal),
            [r#"a\"é"#, r#"a\"\u00e9"#]
        );
    }
}
