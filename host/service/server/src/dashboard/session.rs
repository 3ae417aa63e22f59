//! Links that work once, and the tokens of browsers.
//!
//! If the user chose the port, the tokens survive a restart of the host, so that an open page continues. Only
//! hashes of tokens are stored, in a folder that only this user can enter.

use manes_format::ids::{Digest, hex};
use manes_system::System;
use manes_system::private;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// Time in which a link can be opened.
const CODE_MAX: Duration = Duration::from_secs(5 * 60);
/// Time for which a browser can use its token.
const TOKEN_MAX: Duration = Duration::from_secs(30 * 24 * 3600);
/// Largest number of tokens. A new one replaces the oldest.
const TOKENS_MAX: usize = 32;

#[derive(Debug)]
pub(super) struct Sessions {
    state: Mutex<SessionState>,
    /// Keeps the tokens for the next start.
    file: Option<PathBuf>,
    system: System,
}

#[derive(Debug, Default)]
struct SessionState {
    /// The codes of links that were not opened yet.
    codes: Vec<Secret>,
    tokens: Vec<Secret>,
}

/// A code or a token. Only its hash is kept, so that a comparison tells nothing about it.
#[derive(Debug, Serialize, Deserialize)]
struct Secret {
    hash: Digest,
    /// In nanoseconds since 1970.
    until_ns: u64,
}

#[derive(Deserialize)]
struct SessionRequest {
    code: String,
}

impl Sessions {
    /// The sessions in `file`. A missing or unreadable file means that there are none.
    pub(super) fn read(file: Option<PathBuf>) -> Self {
        let stored = file
            .as_ref()
            .and_then(|file| manes_system::named_file::read(file).ok());
        let tokens = stored.and_then(|json| serde_json::from_slice(&json).ok());
        Self {
            state: Mutex::new(SessionState {
                codes: Vec::new(),
                tokens: tokens.unwrap_or_default(),
            }),
            file,
            system: System::real(),
        }
    }

    fn state(&self) -> MutexGuard<'_, SessionState> {
        self.state.lock()
    }

    fn write(&self, tokens: &[Secret]) -> io::Result<()> {
        let Some(file) = &self.file else {
            return Ok(());
        };
        if let Some(folder) = file.parent() {
            private::create(folder)?;
        }
        let new = file.with_extension("new");
        fs::write(&new, serde_json::to_vec(tokens)?)?;
        fs::rename(new, file)
    }

    fn secret(&self, life: Duration) -> (String, Secret) {
        let text = hex(&self.system.salt());
        let life = u64::try_from(life.as_nanos()).unwrap_or(u64::MAX);
        let secret = Secret {
            hash: Digest::of(text.as_bytes()),
            until_ns: self.system.clock.now_ns().saturating_add(life),
        };
        (text, secret)
    }

    /// A new code for a link.
    pub(super) fn code(&self) -> String {
        let (code, secret) = self.secret(CODE_MAX);
        self.state().codes.push(secret);
        code
    }

    /// Exchanges the code of a request for a token. A code works once.
    pub(super) fn open(&self, request: &[u8]) -> Option<String> {
        let request: SessionRequest = serde_json::from_slice(request).ok()?;
        let code = Digest::of(request.code.as_bytes());
        let (token, secret) = self.secret(TOKEN_MAX);
        let now = self.system.clock.now_ns();
        let mut state = self.state();
        state.codes.retain(|code| code.until_ns > now);
        let place = state.codes.iter().position(|known| known.hash == code)?;
        state.codes.swap_remove(place);
        let tokens = &mut state.tokens;
        tokens.retain(|token| token.until_ns > now);
        if tokens.len() >= TOKENS_MAX {
            tokens.remove(0);
        }
        tokens.push(secret);
        if let Err(error) = self.write(&state.tokens) {
            tracing::warn!("open dashboards will need a new link after a restart: {error}");
        }
        Some(token)
    }

    pub(super) fn knows(&self, token: &str) -> bool {
        let hash = Digest::of(token.as_bytes());
        let now = self.system.clock.now_ns();
        let state = self.state();
        let mut tokens = state.tokens.iter();
        tokens.any(|token| token.hash == hash && token.until_ns > now)
    }

    /// Proves to the browsers of all tokens that this host knows their token, and listens at `address`. A browser
    /// asks for this before it sends its token again after a lost connection, because another program could listen at
    /// the port of a stopped host.
    pub(super) fn proofs(&self, nonce: &str, address: &str) -> Vec<Digest> {
        let proof =
            |token: &Secret| Digest::of(format!("{} {nonce} {address}", token.hash).as_bytes());
        self.state().tokens.iter().map(proof).collect()
    }
}
