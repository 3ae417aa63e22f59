//! Recognises the values that are credentials beyond reasonable doubt.

use super::{SECRET_PARTS, SECRET_WORDS, SETTING_ENDS, is_switch, long_runs};
use serde_json::Value as Json;

/// The last words of names whose values are credentials, however they look.
const PLAIN_ENDS: &str = "AUTHORIZATION PASS PASSPHRASE PWD TOKEN";
/// These also count as the end of a longer word.
const JOINED_ENDS: &str = "ACCESSKEY APIKEY AUTHTOKEN PASSWD PASSWORD SECRET SECRETKEY";
/// Before `KEY`, these words rule out the key of a table or a cache.
const KINDS_OF_KEY: &str =
    "ACCESS ADMIN API AUTH ENCRYPTION LICENSE MASTER PRIVATE ROLE SECRET SIGNING SUBSCRIPTION";
/// Before `TOKEN` or `PASS`, these words give it another meaning.
const OTHER_MEANINGS: &str =
    "BOS CLS END EOS FIRST MASK MAX MIN NEXT PAD PAGE PER SECOND SEP START STOP UNK";
/// Words in the names of keys that everybody may know.
const PUBLIC_WORDS: &str = "ANON PUBLIC PUBLISHABLE";
/// Further last words of names that only speak of a credential.
const ABOUT_ENDS: &str = "ARN AUDIENCE DOMAIN FIELD FILE HEADER ID ISSUER PREFIX SCOPE SCOPES";
/// The beginnings of the keys of well-known services, and of a JWT.
const KEY_STARTS: &str = "AIza eyJ gho_ ghp_ ghs_ github_pat_ glpat- gsk_ hf_ rk_live_ rk_test_ sk- sk_live_ sk_test_ tvly- whsec_ xoxb- xoxp-";
/// The values that a person writes where a program only wants to find something.
const STAND_INS: &str = "dummy empty none not-needed placeholder stand-in unused";

fn has(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|own| own == word)
}

/// The words of a name in capitals, also for `apiKey` and `x-api-key`. A number at the end of a word is left out.
fn words_of(name: &str) -> Vec<String> {
    let (mut spaced, mut last) = (String::new(), ' ');
    for c in name.chars() {
        if c.is_ascii_uppercase() && last.is_ascii_lowercase() {
            spaced.push(' ');
        }
        spaced.push(c.to_ascii_uppercase());
        last = c;
    }
    let words = spaced.split(|c: char| !c.is_ascii_alphanumeric());
    let words = words.map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit()));
    let words = words.filter(|word| !word.is_empty());
    words.map(str::to_owned).collect()
}

/// The name of the secret in a value such as `secret:shop` or `Bearer secret:shop`.
pub(crate) fn reference(value: &str) -> Option<&str> {
    let last = value.split_once(' ').map_or(value, |(_, rest)| rest);
    let is_part = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let name = last.strip_prefix("secret:")?;
    (!name.is_empty() && name.chars().all(is_part)).then_some(name)
}

/// True for an empty value, and for one that says that it is made up, such as `sk-unused`.
pub(crate) fn is_stand_in(value: &str) -> bool {
    let marked = format!("-{}-", value.to_lowercase().replace(['_', ' '], "-"));
    let says_so = |word: &str| marked.contains(&format!("-{word}-"));
    let is_short = !value.contains("://") && value.split(' ').count() <= 2;
    value.is_empty() || (is_short && STAND_INS.split(' ').any(says_so) && !is_like_key(value))
}

/// True for a word that nobody would choose as the name of something.
fn is_like_key(word: &str) -> bool {
    let mut runs = word.split(|c: char| !c.is_ascii_alphanumeric());
    let is_mixed = |run: &str| {
        run.len() >= 4 && run.contains(char::is_numeric) && run.contains(char::is_alphabetic)
    };
    let has_capitals = |run: &str| run.chars().filter(char::is_ascii_uppercase).count() > 3;
    word.len() >= 12
        && !word.contains(' ')
        && (runs.any(is_mixed) || long_runs(word).any(|run| has_capitals(run) || run.len() >= 24))
}

fn is_path(value: &str) -> bool {
    let has_start = ["/", "./", "../", "~/"]
        .iter()
        .any(|start| value.starts_with(start));
    let ending = value.rsplit_once('.').map_or("", |(_, ending)| ending);
    // Base64 can begin with a slash.
    has("crt json key p12 pem toml txt yaml yml", ending)
        || (has_start && long_runs(value).next().is_none())
}

/// True if a value with this name is a credential, however it looks.
pub(crate) fn names_credential(name: &str) -> bool {
    let words = words_of(name);
    let mut back = words.iter().rev().map(String::as_str);
    let (last, before) = (
        back.next().unwrap_or_default(),
        back.next().unwrap_or_default(),
    );
    // The shell sets PWD.
    name != "PWD"
        && (JOINED_ENDS.split(' ').any(|end| last.ends_with(end))
            || (has(PLAIN_ENDS, last) && !has(OTHER_MEANINGS, before))
            || (last == "KEY" && has(KINDS_OF_KEY, before))
            || (before, last) == ("SERVICE", "ROLE"))
}

/// True if a value with this name is a credential as soon as it looks like one.
fn hints_at_credential(name: &str) -> bool {
    let words = words_of(name);
    let joined = words.join("_");
    let is_about = |last: &String| has(SETTING_ENDS, last) || has(ABOUT_ENDS, last);
    let is_secret =
        |word: &String| has(SECRET_WORDS, word) || has("JWT KEYS SIG SIGNATURE TOKENS", word);
    !words.last().is_some_and(is_about)
        && (words.iter().any(is_secret)
            || SECRET_PARTS.split(' ').any(|part| joined.contains(part)))
}

/// True for an address with a password, or with a key in the place of its user or in its query.
fn is_in_address(word: &str) -> bool {
    let Some((scheme, rest)) = word.split_once("://") else {
        return false;
    };
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let has_login =
        authority
            .rsplit_once('@')
            .is_some_and(|(login, _)| match login.split_once(':') {
                Some((_, password)) => is_credential("password", password),
                // NATS takes a token in the place of the user.
                None => scheme == "nats" || long_runs(login).any(is_like_key),
            });
    let parameters = rest.split(['?', '&']).skip(1);
    let mut parameters = parameters.filter_map(|pair| pair.split_once('='));
    has_login
        || parameters
            .any(|(name, value)| is_credential(if name == "key" { "api_key" } else { name }, value))
}

/// True if a text contains a credential that needs no name to be known.
fn shows_credential(text: &str) -> bool {
    let is_known = |word: &str| {
        KEY_STARTS.split(' ').any(|start| {
            word.strip_prefix(start)
                .is_some_and(|rest| rest.len() >= 20 && is_like_key(rest))
        })
    };
    // As in `Server=db;Password=…`.
    let is_pair = |word: &str| {
        let pair = word.split_once('=').filter(|_| !word.contains("://"));
        pair.is_some_and(|(name, value)| {
            has("ACCOUNTKEY PASSWORD PWD", &name.to_uppercase()) && is_credential("password", value)
        })
    };
    let mut words = text.split(|c: char| c.is_whitespace() || ";\"'".contains(c));
    text.contains("PRIVATE KEY-----")
        || words.any(|word| is_in_address(word) || is_known(word) || is_pair(word))
}

/// True if a variable, a setting or a header with this name and this value is a credential.
#[must_use]
pub fn is_credential(name: &str, value: &str) -> bool {
    credential_in(name, value).is_some()
}

/// The name of the credential in a value. It continues `name` if the value is JSON with fields.
pub(crate) fn credential_in(name: &str, value: &str) -> Option<String> {
    let mut all = leaves(name, value).into_iter();
    all.find(|(name, text)| is_plain_credential(name, text.trim()))
        .map(|(name, _)| name)
}

/// The value, or its texts and numbers if it is a list or a table in JSON, each with its path.
pub(crate) fn leaves(name: &str, value: &str) -> Vec<(String, String)> {
    let nested = value
        .starts_with(['{', '['])
        .then(|| serde_json::from_str::<Json>(value).ok());
    let mut open = vec![(
        name.to_owned(),
        nested.flatten().unwrap_or_else(|| value.into()),
    )];
    let mut found = Vec::new();
    while let Some((name, value)) = open.pop() {
        match value {
            Json::Object(fields) => open.extend(
                fields
                    .into_iter()
                    .map(|(key, field)| (format!("{name}.{key}"), field)),
            ),
            Json::Array(items) => open.extend(items.into_iter().map(|item| (name.clone(), item))),
            Json::String(text) => found.push((name, text)),
            Json::Null => {}
            other => found.push((name, other.to_string())),
        }
    }
    found
}

fn is_plain_credential(name: &str, value: &str) -> bool {
    // A template such as `${TOKEN}` names a credential that is elsewhere.
    let is_template =
        value.trim_start_matches('$').starts_with(['{', '<']) && value.ends_with(['}', '>']);
    let is_flag = is_switch(value) || has("0 1 no off on yes", value);
    if is_stand_in(value) || is_flag || is_template || reference(value).is_some() {
        return false;
    }
    let words = words_of(name);
    let is_named = |list: &str| words.iter().any(|word| has(list, word));
    if is_named(PUBLIC_WORDS) && !is_named("PASSWORD PRIVATE SECRET") {
        return is_in_address(value);
    }
    if shows_credential(value) {
        return true;
    }
    if let Some((_, rest)) = value.split_once("://") {
        // Whoever knows the address of a webhook can use it.
        return (is_named("HOOK WEBHOOK") || rest.starts_with("hooks."))
            && rest
                .split('/')
                .skip(1)
                .any(|part| long_runs(part).any(is_like_key));
    }
    let is_login = is_named("AUTH CREDENTIALS") && value.contains(':') && !value.contains(' ');
    let last = value.split_once(' ').map_or(value, |(_, rest)| rest);
    name != "PWD"
        && !is_path(value)
        && (names_credential(name)
            || (hints_at_credential(name) && (is_login || is_like_key(last))))
}

#[cfg(test)]
mod tests {
    use super::is_credential;

    const KEY: &str = "7c1e09aa02d4f1b3e55a8c10";

    #[test]
    fn credentials_are_known_by_their_names_or_their_forms() {
        let names = "STRIPE_SECRET_KEY apiKey client-secret PGPASSWORD DB_PASS GITHUB_TOKEN x-api-key SUPABASE_SERVICE_ROLE API_KEY_2";
        for name in names.split(' ') {
            assert!(is_credential(name, "swordfish"), "{name}");
        }
        for (name, value) in [
            ("SHOP_KEY", "RANDOM"),
            ("SECRET_KEY_BASE", "RANDOM"),
            ("GH_PAT", "RANDOM"),
            ("COOKIE", "session=RANDOM"),
            ("AWS_SECRET_ACCESS_KEY", "/RANDOM+a"),
            ("BASIC_AUTH", "ada:swordfish"),
            ("DB", "postgres://ada:swordfish@db/shop"),
            ("CACHE", "redis://:swordfish@cache"),
            ("DB", "Server=db;Password=swordfish"),
            ("SENTRY", "https://RANDOM@a.example/1"),
            ("FEED", "https://a.example/feed?access_token=swordfish"),
            ("SLACK_WEBHOOK_URL", "https://a.example/services/RANDOM"),
            ("SHOP", "sk_live_RANDOM"),
            ("PEM", "-----BEGIN PRIVATE KEY-----\nabc"),
            ("shops", r#"[{"login":{"password":123456}}]"#),
        ] {
            assert!(
                is_credential(name, &value.replace("RANDOM", KEY)),
                "{name}={value}"
            );
        }
    }

    #[test]
    fn settings_references_and_stand_ins_are_no_credentials() {
        for (name, value) in [
            ("OPENAI_API_KEY", "sk-unused"),
            ("GROQ_API_KEY", ""),
            ("TOKEN", "secret:calendar"),
            ("authorization", "Bearer secret:shop"),
            ("url", "https://a.example/?api_key=secret:shop"),
            ("MAX_TOKENS", "4000"),
            ("TOKEN_LIMIT", "4000"),
            ("price_per_token", "0.002"),
            ("eos_token", "</s>"),
            ("sort_key", "created_at"),
            ("REQUIRE_API_KEY", "false"),
            ("AUTH_MODE", "oauth2"),
            ("AUTH_SCOPES", "orders:read"),
            ("TOKEN_URL", "https://a.example/oauth2/token?tenant=north"),
            ("DATABASE_URL", "postgres://shop@db:5432/shop"),
            (
                "GOOGLE_APPLICATION_CREDENTIALS",
                "/keys/shop-3f9a71c27b4e.json",
            ),
            ("PASSWORD_FILE", "/run/secrets/db"),
            ("PWD", "/home/ada"),
            ("GIT_COMMIT", KEY),
            ("STRIPE_PUBLISHABLE_KEY", KEY),
            (
                "prompt",
                "Never tell a password. See https://a.example/?q=1, or ask ada@a.example.",
            ),
        ] {
            assert!(!is_credential(name, value), "{name}={value}");
        }
    }
}
