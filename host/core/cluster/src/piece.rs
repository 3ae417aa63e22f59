//! The encrypted contents of the archive.
//!
//! The files of a server keep the bytes of a removed message as long as its neighbours stay. So each piece has a key of
//! its own, and is erased by erasing that key. This hides nothing from a user who may read the log.

use crate::message::PART_BYTES;
use crate::server::{LedgerServer, ServerError, persist};
use bytes::Bytes;
use manes_format::ids::{Digest, hash};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};
use serde::{Deserialize, Serialize};

/// Everything that is needed to read a content of the archive.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// Random bytes.
    key: Digest,
    /// The size of the content.
    pub(crate) bytes: usize,
}

impl Piece {
    /// Stores a content under a new key.
    pub(crate) fn put(
        server: &dyn LedgerServer,
        mut content: Vec<u8>,
    ) -> Result<Self, ServerError> {
        let mut piece = Self {
            key: Digest::default(),
            bytes: content.len(),
        };
        SystemRandom::new()
            .fill(&mut piece.key.0)
            .map_err(ServerError::new)?;
        let (key, nonce) = piece.cipher()?;
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut content)
            .map_err(ServerError::new)?;
        let content = Bytes::from(content);
        for (number, part) in content.chunks(PART_BYTES).enumerate() {
            persist(|| server.put_archived(&piece.name(), number, &content.slice_ref(part)))
                .inspect_err(|_| drop(server.remove_piece(&piece.name())))?;
        }
        Ok(piece)
    }

    /// Reads the content. `None` if a part is missing or changed.
    pub(crate) fn get(&self, server: &dyn LedgerServer) -> Result<Option<Vec<u8>>, ServerError> {
        let mut content = Vec::new();
        for number in 0..self
            .bytes
            .saturating_add(CHACHA20_POLY1305.tag_len())
            .div_ceil(PART_BYTES)
        {
            match persist(|| server.archived(&self.name(), number))? {
                Some(part) => content.extend_from_slice(&part),
                None => return Ok(None),
            }
        }
        let (key, nonce) = self.cipher()?;
        let is_whole = key.open_in_place(nonce, Aad::empty(), &mut content).is_ok();
        content.truncate(self.bytes);
        Ok(is_whole.then_some(content))
    }

    /// The name under which the server has the parts.
    pub(crate) fn name(&self) -> Digest {
        Digest(hash("piece", &[&self.key.0]))
    }

    /// The nonce is constant, because a key encrypts only one content.
    fn cipher(&self) -> Result<(LessSafeKey, Nonce), ServerError> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &self.key.0).map_err(ServerError::new)?;
        Ok((
            LessSafeKey::new(key),
            Nonce::assume_unique_for_key([0; NONCE_LEN]),
        ))
    }
}
