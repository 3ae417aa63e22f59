//! Encrypts the credentials in bodies, and decrypts them for the hosts of a ledger. [`manes_format::sealed`] describes such a body.

mod known;

pub(super) use known::{KnownKeys, LastHandover};

use manes_format::ids::{Digest, hash};
use manes_format::record::Salt;
use manes_format::sealed::{self, KeyId, Place, Sealed};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{self, HKDF_SHA256};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A key that seals credentials.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealingKey(pub(crate) [u8; 32]);

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealingKey(…)")
    }
}

impl SealingKey {
    fn id(&self) -> KeyId {
        let id = hash("sealing-key", &[&self.0]);
        id.first_chunk().copied().unwrap_or_default()
    }

    /// Each salt leads to a cipher that encrypts only once, so its nonce can be fixed.
    fn cipher(&self, salt: &[u8]) -> Option<(LessSafeKey, Nonce)> {
        let secret = hkdf::Salt::new(HKDF_SHA256, salt).extract(&self.0);
        let key = secret
            .expand(&[b"manes/sealed/1"], &CHACHA20_POLY1305)
            .ok()?;
        let nonce = Nonce::assume_unique_for_key([0; NONCE_LEN]);
        Some((LessSafeKey::new(key.into()), nonce))
    }

    pub(crate) fn encrypt(&self, salt: &[u8], authenticated: &[u8], mut data: Vec<u8>) -> Vec<u8> {
        let encrypted = self.cipher(salt).and_then(|(cipher, nonce)| {
            let sealed =
                cipher.seal_in_place_append_tag(nonce, Aad::from(authenticated), &mut data);
            sealed.ok()
        });
        // Only 256 GiB of data could fail, and no reader opens an empty ciphertext.
        encrypted.map_or_else(Vec::new, |()| data)
    }

    pub(crate) fn decrypt(
        &self,
        salt: &[u8],
        authenticated: &[u8],
        ciphertext: &[u8],
    ) -> Option<Vec<u8>> {
        let ((cipher, nonce), mut data) = (self.cipher(salt)?, ciphertext.to_vec());
        let plain = cipher.open_in_place(nonce, Aad::from(authenticated), &mut data);
        plain.ok().map(|plain| plain.to_vec())
    }

    /// Adds the `values` of these `places`, one after the other, to a body that has stand-ins there. Use each `salt` only once.
    #[must_use]
    pub fn seal(
        &self,
        salt: &Salt,
        visible: Vec<u8>,
        places: &[Place],
        values: Vec<u8>,
    ) -> Vec<u8> {
        sealed::encode(visible, places, (&self.id(), salt), |authenticated| {
            self.encrypt(salt, authenticated, values)
        })
    }

    /// A stand-in for a hash. Equal hashes get equal ones, but nobody can compute them without this key.
    #[must_use]
    pub fn pseudonym(&self, digest: &[u8]) -> Digest {
        Digest(hash("pseudonym", &[&self.0, digest]))
    }
}

/// The keys of a ledger that this machine can read, the newest first.
#[derive(Debug, Clone, Default)]
pub struct Keyring(pub(crate) Arc<[SealingKey]>);

impl Keyring {
    /// The key for new records. A host that writes the ledger always has one.
    #[must_use]
    pub fn current(&self) -> Option<SealingKey> {
        self.0.first().copied()
    }

    /// The sealed credentials of a body, if it has some. They are locked unless one of these keys has sealed them.
    #[must_use]
    pub fn hidden(&self, body: &[u8]) -> Option<Hidden> {
        let sealed = Sealed::of(body)?;
        let length: usize = sealed.places.iter().map(|place| place.range.len()).sum();
        let key = self.0.iter().find(|key| key.id() == sealed.key);
        let values = key
            .and_then(|key| key.decrypt(&sealed.salt, sealed.authenticated, sealed.ciphertext))
            .filter(|values| values.len() == length);
        Some(Hidden {
            visible: sealed.visible,
            places: sealed.places,
            values,
        })
    }
}

/// The credentials for which a body has stand-ins.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hidden {
    visible: usize,
    places: Vec<Place>,
    values: Option<Vec<u8>>,
}

impl fmt::Debug for Hidden {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.places).finish()
    }
}

impl Hidden {
    /// True if this machine lacks the key, as for an exported flow.
    #[must_use]
    pub const fn is_locked(&self) -> bool {
        self.values.is_none()
    }

    /// The kinds of its credentials, such as `cookie`.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let names = self.places.iter().map(|place| place.name.as_str());
        names.filter(|name| *name != sealed::HASH)
    }

    /// Each place with its value. There are none if they are locked.
    pub fn values(&self) -> impl Iterator<Item = (&Place, &[u8])> {
        self.places
            .iter()
            .scan(self.values.as_deref(), |rest, place| {
                Some((place, rest.as_mut()?.split_off(..place.range.len())?))
            })
    }

    /// A body as it was before it was sealed. Stand-ins stay if they are locked, or if `is_wanted` is false for their value.
    #[must_use]
    pub fn restored(&self, stored: &[u8], is_wanted: impl Fn(&Place, &[u8]) -> bool) -> Vec<u8> {
        let mut body = sealed::without_entry(stored, self.visible);
        for (place, value) in self
            .values()
            .filter(|(place, value)| is_wanted(place, value))
        {
            if let Some(stand_in) = body.get_mut(place.range.clone()) {
                stand_in.copy_from_slice(value);
            }
        }
        body
    }
}
