//! Sorts the variables of a program into settings, whose values are recorded, credentials, which it never sees, and the rest.

use super::models;
use super::survey::Survey;
use manes_manifest::secrecy::Secrecy;
use manes_manifest::text::line;
use manes_manifest::{dotenv, is_plain_http};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The files in which a project lists its variables.
const EXAMPLES: [&str; 7] = [
    ".env.example",
    ".env.local.example",
    "example.env",
    "sample.env",
    ".env.sample",
    ".env.template",
    "env.example",
];
/// The first words of variables that the SDK sets, or that only configure tracing.
const OF_THE_SDK: [&str; 9] = [
    "HOME",
    "USER",
    "PATH",
    "NODE",
    "LANGSMITH",
    "LANGCHAIN",
    "LOGFIRE",
    "OTEL",
    "MANES",
];
/// Services that agents often use through a library: the first word of the variable, the address, and the header.
const SERVICES: [(&str, &str, &str); 7] = [
    ("TAVILY", "https://api.tavily.com/", "authorization"),
    ("SERPER", "https://google.serper.dev/", "x-api-key"),
    ("EXA", "https://api.exa.ai/", "x-api-key"),
    (
        "BRAVE",
        "https://api.search.brave.com/",
        "x-subscription-token",
    ),
    ("FIRECRAWL", "https://api.firecrawl.dev/", "authorization"),
    ("GITHUB", "https://api.github.com/", "authorization"),
    ("SLACK", "https://slack.com/api/", "authorization"),
];

/// A granted secret needs an address, and no request can reach this one.
const NOWHERE: &str = "https://nowhere.invalid/";

/// A section `[secret.NAME]`.
#[derive(Debug)]
pub(super) struct Secret {
    pub(super) name: String,
    pub(super) variable: String,
    /// Where it may go, as far as that is known.
    pub(super) to: Vec<String>,
    header: Option<&'static str>,
}

impl Secret {
    /// True for the key of a model, which only the host sends.
    pub(super) fn is_of_model(&self) -> bool {
        self.to == [NOWHERE]
    }

    pub(super) fn section(&self) -> String {
        let to = match self.to.is_empty() {
            true => line("to", &["https://HOST/"]),
            false => line("to", &self.to),
        };
        let header = self.header.map(|header| line("header", header));
        let keys = line("env", &self.variable) + &to + &header.unwrap_or_default();
        let about = match self.is_of_model() {
            true => {
                "# The program's client of a model reads this variable. It gets a reference that it can send nowhere.\n"
            }
            false => "",
        };
        format!("{about}[secret.{}]\n{keys}", self.name)
    }
}

/// The variables of a program, by their place in the manifest.
#[derive(Debug)]
pub(super) struct Sorted {
    pub(super) settings: Vec<String>,
    /// They may be credentials, so the user has to place them.
    pub(super) unknown: Vec<String>,
    pub(super) secrets: Vec<Secret>,
}

/// The variables that a project lists or sets.
#[derive(Debug)]
pub(super) struct Variables {
    /// Those of `.env`.
    set: BTreeMap<String, String>,
    examples: BTreeMap<String, String>,
}

impl Variables {
    pub(super) fn read(project: &Path) -> Self {
        let read = |name: &str| dotenv::variables(&project.join(name)).unwrap_or_default();
        Self {
            set: dotenv::variables(&dotenv::file(project)).unwrap_or_default(),
            examples: EXAMPLES.into_iter().flat_map(read).collect(),
        }
    }

    /// True if the host would find a value.
    pub(super) fn is_set(&self, name: &str) -> bool {
        let value = std::env::var(name).ok();
        let value = value.as_ref().or(self.set.get(name));
        value.is_some_and(|value| !value.is_empty())
    }

    /// The values of the variables that name a model. An example counts only if `.env` lacks the variable.
    pub(super) fn models(&self) -> impl Iterator<Item = &String> {
        let examples = self.examples.iter();
        let examples = examples.filter(|(name, _)| !self.set.contains_key(*name));
        let all = self.set.iter().chain(examples);
        all.filter(|(name, _)| name.contains("MODEL") && self.secrecy(name) != Secrecy::Credential)
            .map(|(_, value)| value)
    }

    /// True if `.env` sends the requests of a provider's client elsewhere.
    pub(super) fn has_own_address(&self) -> bool {
        let ends = [
            "OPENAI_BASE_URL",
            "OPENAI_API_BASE",
            "OPENAI_ENDPOINT",
            "ANTHROPIC_BASE_URL",
        ];
        let mut names = self.set.keys().filter(|name| self.is_set(name));
        names.any(|name| ends.iter().any(|end| name.ends_with(end)))
    }

    fn secrecy(&self, name: &str) -> Secrecy {
        let exported = std::env::var(name).ok();
        let set = exported.iter().chain(self.set.get(name));
        let set: Vec<&str> = set.map(String::as_str).collect();
        Secrecy::of(name, &set, self.examples.get(name).map(String::as_str))
    }

    /// Sorts the variables that a program may need.
    pub(super) fn sort(&self, survey: &Survey) -> Sorted {
        let first_word = |name: &str| name.split('_').next().unwrap_or_default().to_uppercase();
        let is_in = |name: &str, text: &str| {
            let mut words = text.split(|c: char| !c.is_ascii_alphanumeric());
            words.any(|word| word.eq_ignore_ascii_case(&first_word(name)))
        };
        let is_of_library = |name: &str| survey.packages.iter().any(|each| is_in(name, each));
        let is_read = |name: &str| survey.variables.iter().any(|read| read == name);
        let usual = SERVICES.map(|(word, ..)| format!("{word}_API_KEY"));
        let usual = usual.iter().filter(|name| is_of_library(name));
        let listed = self.set.keys().chain(self.examples.keys());
        let names: BTreeSet<&String> = listed.chain(&survey.variables).chain(usual).collect();
        let names = names.into_iter().filter(|name| {
            name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
                && !name.is_empty()
                && !models::is_key(name)
                && !OF_THE_SDK.iter().any(|own| match *own {
                    "HOME" | "USER" | "PATH" => *name == own,
                    _ => first_word(name) == *own,
                })
        });
        let (secrets, others): (Vec<_>, Vec<_>) =
            names.partition(|name| self.secrecy(name) == Secrecy::Credential);
        let is_needed = |name: &&String| is_read(name) || is_of_library(name);
        // Nobody has vouched for a variable that only `.env` names. A run warns if the program misses it.
        let (settings, unknown): (Vec<String>, Vec<String>) = others
            .into_iter()
            .filter(|name| is_needed(name) || self.examples.contains_key(*name))
            .cloned()
            .partition(|name| self.secrecy(name) == Secrecy::Harmless);
        let secrets = secrets.into_iter().filter(is_needed);
        let secrets = secrets.map(|variable| {
            let service = SERVICES
                .iter()
                .find(|(word, ..)| *word == first_word(variable));
            let origins = survey.urls.iter().filter_map(|url| origin(url));
            let own = origins.filter(|origin| is_in(variable, origin) && !is_plain_http(origin));
            Secret {
                name: variable
                    .to_lowercase()
                    .trim_end_matches("_api_key")
                    .trim_matches('_')
                    .replace('_', "-"),
                variable: variable.clone(),
                to: match service {
                    Some((_, to, _)) => vec![(*to).to_owned()],
                    None if survey.key_variables.contains(variable) => vec![NOWHERE.to_owned()],
                    None => of_one_service(own.collect()),
                },
                header: service
                    .map(|(.., header)| *header)
                    .filter(|header| *header != "authorization"),
            }
        });
        Sorted {
            settings,
            unknown,
            secrets: secrets.collect(),
        }
    }
}

/// The likeliest address of an API, and those beside it, such as `search.shop.com` beside `api.shop.com`.
fn of_one_service(origins: BTreeSet<String>) -> Vec<String> {
    let Some(first) = origins.iter().min_by_key(|origin| !origin.contains("api")) else {
        return Vec::new();
    };
    let domain = first.strip_prefix("https://api.");
    let is_beside = |origin: &&String| {
        let parts = origin
            .strip_prefix("https://")
            .and_then(|host| host.split_once('.'));
        parts.is_some_and(|(name, rest)| Some(rest) == domain && !["docs", "www"].contains(&name))
    };
    let chosen = origins
        .iter()
        .filter(|origin| *origin == first || is_beside(origin));
    chosen.cloned().collect()
}

/// `https://example.com/` for an address there.
fn origin(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let host = rest.split(['/', '?', '#']).next()?;
    let is_host = |c: char| c.is_ascii_alphanumeric() || ".-:".contains(c);
    (!host.is_empty() && host.chars().all(is_host)).then(|| format!("{scheme}://{host}/"))
}
