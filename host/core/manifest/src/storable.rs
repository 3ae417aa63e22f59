//! Keeps credentials out of a stored manifest, which can never be erased. It can recognise them only by the names around them.

use toml::{Table, Value};
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// The endings of the names of credentials.
const ENDINGS: [&str; 7] = [
    "authorization",
    "cookie",
    "key",
    "passwd",
    "password",
    "secret",
    "token",
];

/// The manifest without its comments.
///
/// # Errors
/// It seems to contain a credential.
pub(super) fn storable(manifest: &str) -> Result<String, String> {
    let table: Table = toml::from_str(manifest).map_err(|error| error.to_string())?;
    if let Some(place) = table
        .iter()
        .find_map(|(key, value)| credential(&[key], value))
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

/// The path of the first credential in a value.
fn credential(path: &[&str], value: &Value) -> Option<String> {
    let is_found = match (path, value) {
        (_, Value::Table(table)) => {
            return table
                .iter()
                .find_map(|(key, value)| credential(&[path, &[key]].concat(), value));
        }
        ([.., "command"], Value::Array(words)) => {
            let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
            let is_option = |word: &&str| {
                word.starts_with("--")
                    && names_credential(word.split('=').next().unwrap_or_default())
            };
            // The options of a secret's command say which credential it prints.
            words.iter().any(|word| is_in_address(word))
                || (path.first() != Some(&"secret") && words.iter().any(is_option))
        }
        ([.., "headers" | "env", name], Value::String(text)) => {
            is_in_address(text) || (names_credential(name) && !text.starts_with("secret:"))
        }
        ([.., "url" | "proxy" | "ledger"], Value::String(text)) => is_in_address(text),
        _ => false,
    };
    is_found.then(|| path.join("."))
}

fn names_credential(name: &str) -> bool {
    let name = name.to_lowercase();
    ENDINGS.iter().any(|ending| name.ends_with(ending))
}

fn is_in_address(text: &str) -> bool {
    let Some((scheme, rest)) = text.split_once("://") else {
        return false;
    };
    let user = rest
        .split('/')
        .next()
        .and_then(|authority| authority.rsplit_once('@'));
    let mut parameters = rest
        .split(['?', '&'])
        .skip(1)
        .filter_map(|pair| pair.split_once('='));
    // NATS takes a token in the place of the user.
    user.is_some_and(|(user, _)| user.contains(':') || scheme == "nats")
        || parameters.any(|(name, _)| names_credential(name))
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
