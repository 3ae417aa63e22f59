//! The form in which version 0.6 has recorded the logins of native programs. Its waiting turns continue in this form, and so do
//! new turns while such a host could take over.
//!
//! Before a request is recorded, each credential in it becomes a *stand-in*, which is its hash. The value stays in the attempt's
//! memory, and returns to the request when that leaves. The tokens in the response are recorded *sealed*, under a key that follows
//! from these values. A process that catches up makes the request again, and thereby brings the values and the key, on any host.
//!
//! Invariant: a stand-in replaces only the whole value of a known field, and that value has no delimiter. So it hides nothing else
//! from a rule, and a restriction on that field takes it as doubtful.

use manes_format::ids::{hash, hex, unhex};
use manes_policy::classifier::STAND_IN;
use parking_lot::Mutex;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

const SEALED: &str = "manes-sealed-";
/// The hash of a shorter value would give it away.
const LENGTH_MIN: usize = 16;
/// The fields with credentials in any request, and in a response.
const TOKENS: [&str; 4] = ["access_token", "client_secret", "id_token", "refresh_token"];
/// The further ones in a request for a token, which has a `grant_type`.
const OF_GRANTS: [&str; 7] = [
    "assertion",
    "client_assertion",
    "code",
    "code_verifier",
    "device_code",
    "password",
    "subject_token",
];

/// The texts of a request that can contain credentials.
#[derive(Debug)]
pub struct RequestTexts<'a> {
    pub url: &'a mut String,
    /// The values of its headers `authorization`.
    pub authorizations: Vec<&'a mut String>,
    pub body: &'a mut String,
}

/// The credentials of one attempt. All clones share them.
#[derive(Clone, Default)]
pub struct Logins(Arc<Mutex<Known>>);

#[derive(Default)]
struct Known {
    /// By their stand-ins.
    values: HashMap<String, String>,
    keys: BTreeSet<[u8; 32]>,
}

impl std::fmt::Debug for Logins {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Logins").finish_non_exhaustive()
    }
}

/// Seals the response to one request.
pub(crate) struct Seal([u8; 32]);

impl RequestTexts<'_> {
    /// Replaces each credential for which `change` has a replacement.
    fn replace(&mut self, mut change: impl FnMut(&str) -> Option<String>) {
        let is_grant = self.is_grant();
        let names = Vec::from_iter(
            TOKENS
                .into_iter()
                .chain(OF_GRANTS.into_iter().filter(|_| is_grant)),
        );
        let start = self.url.find('?').unwrap_or(self.url.len());
        let in_query = fields(self.url, &names)
            .into_iter()
            .filter(|value| value.start > start);
        replace(self.url, in_query.collect(), &mut change);
        for header in &mut self.authorizations {
            let start = header.rfind(' ').map_or(0, |space| space + 1);
            let value = Some(start..header.len())
                .filter(|value| token_at(header, start) == *value && !header.contains("secret:"));
            replace(header, Vec::from_iter(value), &mut change);
        }
        replace(self.body, fields(self.body, &names), &mut change);
    }

    /// True for a request for a token.
    fn is_grant(&self) -> bool {
        let is_field = |text: &&String| {
            ["grant_type=", "\"grant_type\""].iter().any(|name| {
                text.match_indices(name).any(|(at, _)| {
                    text.get(..at).is_some_and(|before| {
                        before
                            .trim_end()
                            .chars()
                            .next_back()
                            .is_none_or(|c| "&?{,".contains(c))
                    })
                })
            })
        };
        [&*self.url, &*self.body].iter().any(is_field)
    }
}

impl Logins {
    /// Puts stand-ins into a request that is about to be recorded.
    pub fn hide(&self, mut request: RequestTexts<'_>) {
        let mut values = Vec::new();
        request.replace(|value| {
            (value.len() >= LENGTH_MIN)
                .then(|| self.learn(value))
                .inspect(|_| values.push(value.to_owned()))
        });
        self.0.lock().keys.extend(key_of(&values));
    }

    fn learn(&self, value: &str) -> String {
        let stand_in = format!(
            "{STAND_IN}{:.32}",
            hex(&hash("stand-in", &[value.as_bytes()]))
        );
        let mut known = self.0.lock();
        known.values.insert(stand_in.clone(), value.to_owned());
        stand_in
    }

    /// Puts the values back into a request that is about to leave.
    ///
    /// # Errors
    /// No process of this attempt has sent one of them.
    pub(crate) fn reveal(&self, mut request: RequestTexts<'_>) -> Result<Option<Seal>, String> {
        let (known, mut values, mut is_whole) = (self.0.lock(), Vec::new(), true);
        request.replace(|text| {
            let value = known.values.get(text).cloned();
            is_whole &= value.is_some() || !text.starts_with(STAND_IN);
            values.extend(value.clone());
            value
        });
        match is_whole {
            true => Ok(key_of(&values).map(Seal)),
            false => Err(
                "it contains the stand-in for a credential that this attempt does not know"
                    .to_owned(),
            ),
        }
    }

    /// Opens the sealed tokens in a JSON text.
    #[must_use]
    pub fn unseal(&self, json: &str) -> String {
        let sealed = json.match_indices(SEALED).map(|(start, _)| {
            let rest = json.get(start + SEALED.len()..).unwrap_or_default();
            start..start + SEALED.len() + rest.bytes().take_while(u8::is_ascii_hexdigit).count()
        });
        let mut opened = json.to_owned();
        replace(&mut opened, sealed.collect(), &mut |text| {
            let bytes = unhex(text.strip_prefix(SEALED)?)?;
            let value = self
                .0
                .lock()
                .keys
                .iter()
                .find_map(|key| Seal(*key).open(&bytes))?;
            self.learn(&value);
            Some(value.replace('\\', "\\\\"))
        });
        opened
    }
}

impl Seal {
    fn key(&self) -> Option<LessSafeKey> {
        UnboundKey::new(&CHACHA20_POLY1305, &self.0)
            .ok()
            .map(LessSafeKey::new)
    }

    /// Seals the tokens in the body of a response.
    pub(crate) fn close(&self, body: &mut String) {
        replace(body, fields(body, &TOKENS), &mut |token| {
            // Only an equal token gets an equal nonce.
            let nonce: [u8; NONCE_LEN] =
                *hash("nonce", &[&self.0, token.as_bytes()]).first_chunk()?;
            let mut bytes = Vec::from(token);
            self.key()?
                .seal_in_place_append_tag(
                    Nonce::assume_unique_for_key(nonce),
                    Aad::empty(),
                    &mut bytes,
                )
                .ok()?;
            Some(format!("{SEALED}{}{}", hex(&nonce), hex(&bytes)))
        });
    }

    fn open(&self, sealed: &[u8]) -> Option<String> {
        let (nonce, rest) = sealed.split_first_chunk()?;
        let mut bytes = rest.to_vec();
        let token = self
            .key()?
            .open_in_place(
                Nonce::assume_unique_for_key(*nonce),
                Aad::empty(),
                &mut bytes,
            )
            .ok()?;
        String::from_utf8(token.to_vec()).ok()
    }
}

fn key_of(values: &[String]) -> Option<[u8; 32]> {
    (!values.is_empty()).then(|| hash("seal", &Vec::from_iter(values.iter().map(String::as_bytes))))
}

/// The longest token that begins here. It has no character that ends a value in a form, a query or JSON.
fn token_at(text: &str, start: usize) -> Range<usize> {
    let rest = text.as_bytes().get(start..).unwrap_or_default();
    let is_part = |(at, byte): &(usize, &u8)| {
        (byte.is_ascii_graphic() && !b"\"#&;?\\".contains(byte))
            || (**byte == b'\\' && rest.get(at + 1) == Some(&b'/'))
    };
    start..start + rest.iter().enumerate().take_while(is_part).count()
}

/// The values of the fields with these names, in a form, a query or JSON.
fn fields(text: &str, names: &[&str]) -> Vec<Range<usize>> {
    let value = |(at, name): (usize, &str)| {
        let (before, after) = (text.get(..at)?, text.get(at + name.len()..)?);
        let (rest, ends): (_, &[Option<char>]) = match before.chars().next_back() {
            None | Some('&' | '?') => (after.strip_prefix('=')?, &[None, Some('&')]),
            Some('"') => (
                after
                    .strip_prefix('"')?
                    .trim_start()
                    .strip_prefix(':')?
                    .trim_start()
                    .strip_prefix('"')?,
                &[Some('"')],
            ),
            _ => return None,
        };
        let token = token_at(text, text.len() - rest.len());
        (!token.is_empty()
            && !rest.starts_with("secret:")
            && !rest.starts_with("secret%3")
            && ends.contains(&text.get(token.end..)?.chars().next()))
        .then_some(token)
    };
    let mut found = Vec::from_iter(
        names
            .iter()
            .flat_map(|name| text.match_indices(name))
            .filter_map(value),
    );
    found.sort_by_key(|value| value.start);
    found
}

/// The places are in order, and do not overlap.
fn replace(
    text: &mut String,
    places: Vec<Range<usize>>,
    change: &mut impl FnMut(&str) -> Option<String>,
) {
    let changes = Vec::from_iter(
        places
            .into_iter()
            .filter_map(|place| Some((change(text.get(place.clone())?)?, place))),
    );
    for (new, place) in changes.into_iter().rev() {
        text.replace_range(place, &new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts([url, header, body]: &mut [String; 3]) -> RequestTexts<'_> {
        let authorizations = vec![header];
        RequestTexts {
            url,
            authorizations,
            body,
        }
    }

    #[test]
    fn only_who_makes_the_request_again_can_read_its_tokens() {
        let response = r#"{"access_token": "canary\/new", "expires_in": 3}"#;
        for body in [
            "grant_type=refresh_token&refresh_token=1%2F%2Fcanary-0123456789&client_secret=canary-9876543210",
            r#"{"grant_type": "authorization_code", "code" : "4\/canary-0123456789"}"#,
        ] {
            let sent = [
                "https://a.test/token?access_token=canary-in-the-query",
                "Basic canary+0123456789==",
                body,
            ]
            .map(str::to_owned);
            let (first, mut recorded) = (Logins::default(), sent.clone());
            first.hide(texts(&mut recorded));
            let (mut leaving, mut answer) = (recorded.clone(), response.to_owned());
            first
                .reveal(texts(&mut leaving))
                .unwrap()
                .unwrap()
                .close(&mut answer);
            assert_eq!(leaving, sent);
            assert!(!format!("{recorded:?}{answer}").contains("canary"));

            let (second, line) = (Logins::default(), serde_json::json!(answer).to_string());
            assert!(second.reveal(texts(&mut recorded)).is_err());
            assert_eq!(second.unseal(&line), line);
            second.hide(texts(&mut sent.clone()));
            assert_eq!(
                second.unseal(&line),
                serde_json::json!(response).to_string()
            );
        }
    }

    #[test]
    fn a_stand_in_hides_nothing_but_a_credential() {
        let sent = [
            "https://a.test/x&access_token=0123456789abcdef?code=0123456789abcdef",
            "Bearer 0123456789abcdef&amount=5000",
            r#"{"note": "refresh_token=0123456789abcdef", "my_id_token": "0123456789abcdef", "id_token": "short"}"#,
        ];
        let mut recorded = sent.map(str::to_owned);
        Logins::default().hide(texts(&mut recorded));
        assert_eq!(recorded, sent);
    }
}
