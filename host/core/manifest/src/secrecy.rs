//! Tells credentials from settings. A credential can have any name, so a draft grants only known kinds of settings ([`Secrecy`]).
//! A refusal must not hit a setting, so it needs more evidence ([`is_credential`]).

mod certain;

pub use certain::is_credential;
pub(crate) use certain::{credential_in, is_stand_in, leaves, names_credential, reference};

/// Words in the name of a credential.
const SECRET_WORDS: &str = "AUTH CREDENTIAL CREDENTIALS DSN KEY PASS PAT PWD TOKEN WEBHOOK";
/// These also count inside a word.
const SECRET_PARTS: &str = "APIKEY API_KEY COOKIE PASSW SECRET SERVICE_ROLE";
/// The last words in the name of a credential.
const SECRET_ENDS: &str = "CONNECTION_STRING DATABASE_URL URI";
/// The first words in the name of a switch or a limit.
const SETTING_STARTS: &str = "DISABLE ENABLE MAX MIN NUM USE";
/// The last words in the name of a setting.
const SETTING_ENDS: &str = "API_BASE BASE_URL BUCKET CHOICE COLLECTION COUNT CURRENCY DAYS DEBUG DELAY \
    DEPLOYMENT DIMENSION DIMENSIONS DIR DIRECTORY DISABLED DRY_RUN EFFORT ENABLED ENGINE ENV ENVIRONMENT FOLDER \
    FORMAT HOST HOURS INDEX INTERVAL LANG LANGUAGE LENGTH LEVEL LIMIT LLM LOCALE LOCATION MAX MAX_TOKENS MIN MINUTES \
    MODE MODEL MODELS MODEL_ID MS NAME NAMESPACE OPENAI_ENDPOINT OVERLAP PATH PORT PREF PROJECT PROVIDER REGION \
    RETRIES SECONDS SIZE TEMPERATURE THRESHOLD TIMEOUT TIMEZONE TOP_K TOP_P TTL TYPE TZ VERBOSE VERSION";

/// What is known about a variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Secrecy {
    /// It is clearly a setting.
    Harmless,
    /// It may be a credential. Only the user can tell.
    Unknown,
    /// Its name or its value is that of a credential.
    Credential,
}

impl Secrecy {
    /// Judges a variable by its name, the values that are set for it, and its value in an example file.
    #[must_use]
    pub fn of(name: &str, set: &[&str], example: Option<&str>) -> Self {
        let values = set.iter().copied().chain(example);
        let values: Vec<&str> = values.filter(|value| !value.is_empty()).collect();
        let all_are =
            |kind: fn(&str) -> bool| !values.is_empty() && values.iter().copied().all(kind);
        if values.iter().any(|value| is_credential(name, value)) {
            return Self::Credential;
        }
        let name = format!("_{}_", name.to_uppercase());
        let ends_in = |list| words(list).any(|end| name.ends_with(&end));
        // A switch such as READ_API_KEYS_FROM_CONFIG only speaks of credentials.
        if all_are(is_switch)
            || (all_are(is_database_file) && set.iter().copied().any(is_database_file))
        {
            Self::Harmless
        } else if words(SECRET_WORDS).any(|word| name.contains(&word))
            || SECRET_PARTS.split(' ').any(|part| name.contains(part))
            || ends_in(SECRET_ENDS)
            || values.iter().copied().any(has_credential)
        {
            Self::Credential
        } else if values.iter().copied().any(may_hide_credential) {
            Self::Unknown
        } else if ends_in(SETTING_ENDS)
            || words(SETTING_STARTS).any(|start| name.starts_with(&start))
            || all_are(is_small_number)
            // An example leaves out the login that the real address has.
            || (all_are(is_site) && set.iter().copied().any(is_site))
        {
            Self::Harmless
        } else {
            Self::Unknown
        }
    }
}

/// Each entry of a list between underscores, so that it matches only whole words.
fn words(list: &'static str) -> impl Iterator<Item = String> {
    list.split(' ').map(|word| format!("_{word}_"))
}

fn is_switch(value: &str) -> bool {
    ["true", "false"].contains(&value.to_lowercase().as_str())
}

/// True for the address of an SQLite file without options, which could contain its key.
fn is_database_file(value: &str) -> bool {
    let schemes = ["sqlite:///", "sqlite+aiosqlite:///", "file:."];
    schemes.iter().any(|scheme| value.starts_with(scheme)) && !value.contains(['?', '@', '='])
}

/// A longer number could be a PIN.
fn is_small_number(value: &str) -> bool {
    value.len() <= 4 && value.parse::<f32>().is_ok() && value.split('.').all(|part| part.len() <= 2)
}

/// True for a web address without a path.
fn is_site(value: &str) -> bool {
    let rest = value.strip_prefix("https://");
    rest.is_some_and(|rest| !rest.trim_end_matches('/').contains('/'))
}

/// The runs of letters and digits that are as long as a key.
fn long_runs(value: &str) -> impl Iterator<Item = &str> {
    let runs = value.split(|c: char| !c.is_ascii_alphanumeric());
    runs.filter(|run| run.len() >= 16)
}

fn has_credential(value: &str) -> bool {
    (value.contains("://") && value.contains(['@', '?']))
        || long_runs(value).any(|run| run.contains(|c: char| c.is_ascii_digit()))
}

/// True for a value with a login, with fields of its own, with a UUID, or with what may be a key without digits.
fn may_hide_credential(value: &str) -> bool {
    let mut hex = value.split(|c: char| !c.is_ascii_hexdigit() && c != '-');
    value.contains(['@', '=', '{', '\n'])
        || hex.any(|run| run.len() >= 36)
        || long_runs(value).any(|run| run.contains(char::is_uppercase))
}

#[cfg(test)]
mod tests {
    use super::Secrecy::{self, Credential, Harmless, Unknown};

    #[test]
    fn only_the_name_of_a_setting_is_harmless() {
        for (expected, names) in [
            (
                Harmless,
                "PORT log_level AWS_REGION MAX_TOKENS LLM_MODEL LLM_BASE_URL",
            ),
            (
                Unknown,
                "REDIS_URL HTTPS_PROXY OPENAI_API_EKY CREDS_IV ACCESS_CODE",
            ),
            (
                Unknown,
                "MNEMONIC RPC_ENDPOINT BOT_TOKENS PASSPORT USER_SESSION",
            ),
            (
                Credential,
                "SUPABASE_SERVICE_ROLE PGPASSWORD MAX_BOT_TOKEN MONGO_URI",
            ),
        ] {
            for name in names.split(' ') {
                assert_eq!(Secrecy::of(name, &[], Some("")), expected, "{name}");
            }
        }
    }

    #[test]
    fn every_value_has_to_be_harmless() {
        let with_uuid = "https://a.test/3f9a71c2-7b4e-4d1a-9c3e-5a8f2d6b1e07";
        for (name, set, example, expected) in [
            ("READ_API_KEYS", "", "False", Harmless),
            ("READ_API_KEYS", "word", "false", Credential),
            ("WORKERS", "4", "", Harmless),
            ("DOOR", "0042", "0", Unknown),
            ("SHOP_URL", "https://a.test/", "", Harmless),
            ("SHOP_URL", "", "https://a.test/", Unknown),
            ("ALERT_URL", "https://a.test/word", "", Unknown),
            ("REDIS_URL", "redis://localhost:6379", "", Unknown),
            ("BASE_URL", "https://ada:word@a.test", "", Credential),
            ("DATABASE_URL", "sqlite:///shop.db", "", Harmless),
            ("DATABASE_URL", "", "sqlite:///shop.db", Credential),
            ("DATABASE_URL", "file:./shop.db?key=word", "", Credential),
            ("BASE_URL", with_uuid, "", Unknown),
            ("DB_HOST", "ada:word@db", "localhost", Unknown),
            ("MODEL", "qZrLmVVtkPqZrLmVVtkP", "", Unknown),
        ] {
            let found = Secrecy::of(name, &[set], Some(example));
            assert_eq!(found, expected, "{name}={set}");
        }
    }
}
