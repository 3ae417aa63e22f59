//! Keeps credentials out of a stored manifest, which can never be erased.

use crate::secrecy::{is_credential, is_stand_in};
use toml::{Table, Value};
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// The manifest without its comments.
///
/// # Errors
/// It seems to contain a credential.
pub(super) fn storable(manifest: &str) -> Result<String, String> {
    let table: Table = toml::from_str(manifest).map_err(|error| error.to_string())?;
    if let Some(place) = table
        .iter()
        .find_map(|(key, value)| credential(&[key], value, &[]))
    {
        return Err(format!(
            "{place} seems to contain a credential, which the ledger would keep for good. Move it into a [secret.NAME], and write \"secret:NAME\" in its place. \
             The address of a ledger can go into MANES_LEDGER"
        ));
    }
    let tokens = Source::new(manifest)
        .lex()
        .filter(|token| token.kind() != TokenKind::Comment);
    Ok(tokens
        .filter_map(|token| manifest.get(token.span().start()..token.span().end()))
        .collect())
}

/// The path of the first credential in a value. `public` has the names in the `not_secret` of its section.
fn credential(path: &[&str], value: &Value, public: &[Value]) -> Option<String> {
    let is_found = match (path, value) {
        ([.., name], _) if public.iter().any(|own| own.as_str() == Some(*name)) => false,
        (_, Value::Table(table)) => {
            let own = table.get("not_secret").and_then(Value::as_array);
            let public = own.map_or(public, Vec::as_slice);
            return table
                .iter()
                .find_map(|(key, value)| credential(&[path, &[key]].concat(), value, public));
        }
        ([.., "command"], Value::Array(words)) => {
            let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
            // The options of a secret's command say which credential it prints.
            match path.first() == Some(&"secret") {
                true => words.iter().any(|word| is_credential("", word)),
                false => is_in_command(&words),
            }
        }
        ([.., "headers" | "env", name], Value::String(text)) => {
            // Nothing erases a stored manifest, so a name is evidence enough here.
            let is_key = ["key", "cookie"]
                .iter()
                .any(|end| name.to_lowercase().ends_with(end));
            is_credential(name, text) || (is_key && !is_stand_in(text) && !text.contains("secret:"))
        }
        ([.., "url" | "proxy" | "ledger"], Value::String(text)) => is_credential("", text),
        _ => false,
    };
    is_found.then(|| path.join("."))
}

/// True if an argument is a credential, by its form or by the name of its option.
pub(super) fn is_in_command(words: &[&str]) -> bool {
    let before = [""].into_iter().chain(words.iter().copied());
    before
        .zip(words)
        .any(|(before, word)| match word.strip_prefix("--") {
            Some(option) => option
                .split_once('=')
                .is_some_and(|(name, value)| is_credential(name, value)),
            None => {
                let option = before.strip_prefix("--").filter(|name| !name.contains('='));
                is_credential(option.unwrap_or_default(), word)
            }
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_are_removed_and_credentials_are_refused() {
        let plain = "[mcp.a]\nenv = { API_KEY = 'secret:a', MAX_TOKENS = '# 5' } ";
        assert_eq!(storable(&format!("{plain}# was sk-1")).unwrap(), plain);
        for line in [
            "headers.X-Api-Key = 'sk-1'",
            "headers.Cookie = 'sid=abc'",
            "env.SHOP_KEY = 'swordfish'",
            "env.DB = 'postgres://ada:sk-1@db/shop'",
            "url = 'https://a.example/mcp?apiKey=sk-1'",
            "command = ['server', '--token', 'sk-1']",
        ] {
            let error = storable(&format!("[mcp.a]\n{line}")).unwrap_err();
            assert!(
                error.starts_with("mcp.a.") && !error.contains("sk-1"),
                "{error}"
            );
        }
    }
}
