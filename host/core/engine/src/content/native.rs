//! A native program, as its component contains it. `sdk-guest/native.md` describes the fields.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The setting with an agent's section `native`.
pub const SETTING: &str = "manes.native";
/// The text of a native program begins with this mark, and goes on with its [`BuiltProgram`].
pub const MARK: &str = "\0manes:native\0";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct BuiltProgram {
    pub command: Vec<String>,
    pub code: BTreeMap<String, BuiltFile>,
    pub files: BTreeMap<String, BuiltFile>,
    pub root: PathBuf,
    pub needs: Vec<String>,
    pub interpreter: String,
    pub forks: bool,
    /// True if the command can start before its turn.
    pub spare: bool,
    /// True if its binding leaves logins and model requests to the host. Otherwise it begins no new turn.
    pub relies_on_host: bool,
}

#[derive(Debug, Deserialize)]
pub struct BuiltFile {
    #[serde(flatten)]
    pub content: JsonBytes,
    #[serde(default)]
    pub executable: bool,
}

/// Bytes in JSON, which stay readable if they are text.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JsonBytes {
    Text(String),
    Base64(String),
}

/// True for a long text with control characters, each of which takes six bytes in JSON.
pub(crate) fn is_like_binary(text: &str) -> bool {
    text.len() > 64 << 10
        && text
            .bytes()
            .any(|byte| byte < b' ' && !byte.is_ascii_whitespace())
}

impl From<Vec<u8>> for JsonBytes {
    fn from(bytes: Vec<u8>) -> Self {
        match String::from_utf8(bytes) {
            Ok(text) if !is_like_binary(&text) => Self::Text(text),
            Ok(text) => Self::Base64(BASE64_STANDARD.encode(text)),
            Err(other) => Self::Base64(BASE64_STANDARD.encode(other.as_bytes())),
        }
    }
}

impl JsonBytes {
    /// `None` if the Base64 is invalid.
    #[must_use]
    pub fn decode(&self) -> Option<Vec<u8>> {
        match self {
            Self::Text(text) => Some(text.clone().into_bytes()),
            Self::Base64(text) => BASE64_STANDARD.decode(text).ok(),
        }
    }
}

/// The header of the section that runs an agent natively.
#[must_use]
pub fn section(agent: &str) -> String {
    format!("[agent.{agent}.native]")
}

/// Completes the advice of an SDK, which does not know the name of its agent.
#[must_use]
pub fn with_name(advice: &str, agent: &str) -> String {
    advice.replace(&section("NAME"), &section(agent))
}
