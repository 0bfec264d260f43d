//! The master key ring, and authenticated encryption with XChaCha20-Poly1305.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, RwLock};

use chacha20poly1305::aead::{AeadInOut, KeyInit};
use chacha20poly1305::{Tag, XChaCha20Poly1305, XNonce};

use super::OVERHEAD_BYTES;

/// The length of a master key.
const KEY_BYTES: usize = 32;
const NUMBER_BYTES: usize = 4;
const NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;
const _: () = assert!(OVERHEAD_BYTES == NUMBER_BYTES + NONCE_BYTES + TAG_BYTES);

/// The numbered master keys of a store. Clones share them.
///
/// Each ciphertext names its key. New data uses the highest number.
#[derive(Clone)]
pub struct MasterKeys(Arc<KeyRing>);

struct KeyRing {
    keys: RwLock<BTreeMap<u32, XChaCha20Poly1305>>,
    /// The nonce prefix, for when the system's random number generator fails.
    nonce: [u8; NONCE_BYTES - 8],
    /// The counter that completes the next such nonce.
    next: AtomicU64,
}

/// The reason for a failed decryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecryptError {
    /// The key is not among those that were given.
    #[error("master key {0} is not in the vault")]
    NoKey(u32),
    /// Authentication failed: the ciphertext, the associated data or the key differs.
    #[error("it was changed, or master key {0} of the vault is not the one it was encrypted with")]
    Changed(u32),
    /// The ciphertext is truncated.
    #[error("it is not complete")]
    Incomplete,
}

pub(super) fn fill_randomly(bytes: &mut [u8]) -> io::Result<()> {
    getrandom::fill(bytes).map_err(|error| io::Error::other(error.to_string()))
}

impl MasterKeys {
    /// Starts without keys.
    ///
    /// # Errors
    ///
    /// The system has no random numbers.
    pub fn new() -> io::Result<Self> {
        let mut nonce = [0; NONCE_BYTES - 8];
        fill_randomly(&mut nonce)?;
        Ok(Self(Arc::new(KeyRing {
            keys: RwLock::default(),
            nonce,
            next: AtomicU64::new(0),
        })))
    }

    /// Adds a key. It becomes the current one if its number is the highest.
    pub fn add(&self, number: u32, key: &[u8; KEY_BYTES]) {
        crate::sync::write(&self.0.keys).insert(number, XChaCha20Poly1305::new(key.into()));
    }

    /// Removes a key. Data encrypted with it becomes unreadable.
    pub fn remove(&self, number: u32) {
        crate::sync::write(&self.0.keys).remove(&number);
    }

    fn nonce(&self) -> [u8; NONCE_BYTES] {
        let mut nonce = [0; NONCE_BYTES];
        let (random, counter) = nonce.split_at_mut(self.0.nonce.len());
        // Use fresh randomness each time: a cloned virtual machine would repeat the counter.
        if fill_randomly(random).is_err() {
            random.copy_from_slice(&self.0.nonce);
        }
        let next = self.0.next.fetch_add(1, Ordering::Relaxed);
        counter.copy_from_slice(&next.to_le_bytes());
        nonce
    }

    /// Encrypts `bytes[start..]` in place, which adds 44 bytes. Decryption needs the same `associated` data.
    ///
    /// # Panics
    ///
    /// If there is no key.
    pub fn encrypt(&self, associated: &[u8], bytes: &mut Vec<u8>, start: usize) {
        let nonce = self.nonce();
        let prefix = [0; NUMBER_BYTES + NONCE_BYTES];
        bytes.splice(start..start, prefix);
        let keys = crate::sync::read(&self.0.keys);
        let (number, key) = keys.last_key_value().expect("there is no master key");
        let (prefix, content) = bytes[start..].split_at_mut(prefix.len());
        prefix[..NUMBER_BYTES].copy_from_slice(&number.to_le_bytes());
        prefix[NUMBER_BYTES..].copy_from_slice(&nonce);
        let tag = key.encrypt_inout_detached(&XNonce::from(nonce), associated, content.into());
        bytes.extend_from_slice(&tag.expect("the cipher takes up to 256 GiB"));
    }

    /// Decrypts the output of [`encrypt`](Self::encrypt).
    ///
    /// # Errors
    ///
    /// [`DecryptError`] if authentication fails or the key is missing.
    pub fn decrypt(&self, associated: &[u8], encrypted: &[u8]) -> Result<Vec<u8>, DecryptError> {
        use DecryptError::Incomplete;
        let (number, rest) = encrypted.split_first_chunk().ok_or(Incomplete)?;
        let (nonce, rest) = rest.split_first_chunk::<NONCE_BYTES>().ok_or(Incomplete)?;
        let (content, tag) = rest.split_last_chunk::<TAG_BYTES>().ok_or(Incomplete)?;
        let number = u32::from_le_bytes(*number);
        let keys = crate::sync::read(&self.0.keys);
        let key = keys.get(&number).ok_or(DecryptError::NoKey(number))?;
        let mut content = content.to_vec();
        let (nonce, tag) = (XNonce::from(*nonce), Tag::from(*tag));
        key.decrypt_inout_detached(&nonce, associated, content.as_mut_slice().into(), &tag)
            .map_err(|_| DecryptError::Changed(number))?;
        Ok(content)
    }
}

impl Debug for MasterKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys = crate::sync::read(&self.0.keys);
        f.debug_list().entries(keys.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tampering_and_missing_keys_are_detected() {
        let keys = MasterKeys::new().unwrap();
        keys.add(1, &[1; 32]);
        let mut bytes = b"plain secret".to_vec();
        keys.encrypt(b"here", &mut bytes, 6);
        assert!(bytes.starts_with(b"plain ") && !bytes.ends_with(b"secret"));
        let encrypted = &bytes[6..];
        assert_eq!(encrypted.len(), 6 + OVERHEAD_BYTES);
        assert_eq!(keys.decrypt(b"here", encrypted).unwrap(), b"secret");
        assert_eq!(
            keys.decrypt(b"there", encrypted),
            Err(DecryptError::Changed(1))
        );
        for byte in 0..encrypted.len() {
            let mut changed = encrypted.to_vec();
            changed[byte] ^= 1;
            keys.decrypt(b"here", &changed).unwrap_err();
            keys.decrypt(b"here", &encrypted[..byte]).unwrap_err();
        }
        keys.add(2, &[2; 32]);
        assert_eq!(keys.decrypt(b"here", encrypted).unwrap(), b"secret");
        let mut later = b"secret".to_vec();
        keys.encrypt(b"here", &mut later, 0);
        keys.remove(1);
        assert_eq!(
            keys.decrypt(b"here", encrypted),
            Err(DecryptError::NoKey(1))
        );
        assert_eq!(keys.decrypt(b"here", &later).unwrap(), b"secret");
        keys.add(1, &[3; 32]);
        assert_eq!(
            keys.decrypt(b"here", encrypted),
            Err(DecryptError::Changed(1))
        );
    }

    #[test]
    fn nonces_are_unique() {
        let keys = MasterKeys::new().unwrap();
        keys.add(1, &[1; 32]);
        let [first, second] = [(); 2].map(|()| {
            let mut bytes = b"secret".to_vec();
            keys.encrypt(b"", &mut bytes, 0);
            bytes
        });
        assert_ne!(first, second);
        assert_ne!(first[first.len() - 20..], second[second.len() - 20..]);
    }
}
