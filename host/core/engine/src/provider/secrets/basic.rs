//! Credentials in Basic authentication, where the guest has encoded the reference.

use super::query;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The encoded login in the text of a header.
pub(super) fn encoded(header: &str) -> Option<&str> {
    let (scheme, login) = header.split_once(' ')?;
    scheme.eq_ignore_ascii_case("basic").then(|| login.trim())
}

/// The header with `value` in the place of `reference`, which is the user, the password or both.
pub(super) fn with_value(header: &str, reference: &str, value: &str) -> Option<String> {
    let login = String::from_utf8(STANDARD.decode(encoded(header)?).ok()?).ok()?;
    // Clients of OAuth encode both parts as in a form first.
    let revealed = super::with_value(&login, reference, value).or_else(|| {
        super::with_value(&login, &query::encoded(reference), &query::encoded(value))
    })?;
    Some(format!("Basic {}", STANDARD.encode(revealed)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_can_be_either_part_of_a_login() {
        let header = |login: &str| format!("Basic {}", STANDARD.encode(login));
        for (login, sent) in [
            ("ada:secret:a", Some("ada:p&w")),
            ("secret:a:", Some("p&w:")),
            ("ada:secret%3Aa", Some("ada:p%26w")),
            ("ada:secret:ab", None),
        ] {
            assert_eq!(
                with_value(&header(login), "secret:a", "p&w"),
                sent.map(header),
                "{login}"
            );
        }
    }
}
