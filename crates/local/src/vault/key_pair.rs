//! The key-encryption key of encryption at rest (the *vault key*): a P-256 key pair that wraps other keys with HPKE
//! (RFC 9180).

use std::fmt::{self, Debug};

use bonsaidb_core::serialization;
use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::DhP256HkdfSha256;
use hpke::{Deserializable, Kem, OpModeR, OpModeS, Serializable};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::Error;

/// The length of the encapsulated key that precedes the ciphertext: an uncompressed P-256 point.
const ENCAPSULATED_BYTES: usize = 65;

/// A vault key pair. Its holder can decrypt the storage.
#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub enum KeyPair {
    /// A key on the curve P-256.
    P256 {
        /// The private key.
        private: P256PrivateKey,
        /// The public key.
        public: P256PublicKey,
    },
}

/// The public half of a vault key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PublicKey {
    /// A key on the curve P-256.
    P256(P256PublicKey),
}

/// A private key on the curve P-256. Its bytes are wiped from memory when it is dropped.
#[derive(Serialize, Deserialize)]
pub struct P256PrivateKey(Zeroizing<Vec<u8>>);

/// A public key on the curve P-256.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct P256PublicKey(Vec<u8>);

fn damaged_key(error: impl fmt::Display) -> Error {
    Error::Encryption(format!("the vault key is damaged: {error}"))
}

impl KeyPair {
    /// Generates a random pair.
    pub(super) fn generate() -> Self {
        let (private, public) = DhP256HkdfSha256::gen_keypair();
        Self::P256 {
            private: P256PrivateKey(Zeroizing::new(private.to_bytes().to_vec())),
            public: P256PublicKey(public.to_bytes().to_vec()),
        }
    }

    /// Returns the pair as bytes, which [`from_bytes`](Self::from_bytes) reads.
    ///
    /// # Errors
    ///
    /// [`Error::Encryption`].
    pub fn to_bytes(&self) -> Result<Zeroizing<Vec<u8>>, Error> {
        let bytes = serialization::to_vec(self).map_err(damaged_key)?;
        Ok(Zeroizing::new(bytes))
    }

    /// Reads a pair.
    ///
    /// # Errors
    ///
    /// [`Error::Encryption`] if the bytes are not those of a pair.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let pair = serialization::from_slice::<Self>(bytes).map_err(damaged_key)?;
        let Self::P256 { private, public } = &pair;
        let private = <DhP256HkdfSha256 as Kem>::PrivateKey::from_bytes(&private.0);
        let derived = DhP256HkdfSha256::sk_to_pk(&private.map_err(damaged_key)?);
        if *derived.to_bytes() != *public.0 {
            let detail = "the public and private parts of the vault key do not match";
            return Err(Error::Encryption(detail.to_owned()));
        }
        Ok(pair)
    }

    /// Decrypts a ciphertext, or returns `None` if its key or purpose differs.
    pub(super) fn decrypt(&self, info: &[u8], encrypted: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let Self::P256 { private, .. } = self;
        let (encapsulated, content) = encrypted.split_at_checked(ENCAPSULATED_BYTES)?;
        let private = <DhP256HkdfSha256 as Kem>::PrivateKey::from_bytes(&private.0).ok()?;
        let encapsulated = <DhP256HkdfSha256 as Kem>::EncappedKey::from_bytes(encapsulated).ok()?;
        let decrypted = hpke::single_shot_open::<ChaCha20Poly1305, HkdfSha256, DhP256HkdfSha256>(
            &OpModeR::Base,
            &private,
            &encapsulated,
            info,
            content,
            &[],
        );
        decrypted.ok().map(Zeroizing::new)
    }
}

impl PublicKey {
    /// Returns the key as bytes, which [`from_bytes`](Self::from_bytes) reads.
    ///
    /// # Errors
    ///
    /// [`Error::Encryption`].
    pub fn to_bytes(&self) -> Result<Vec<u8>, Error> {
        serialization::to_vec(self).map_err(damaged_key)
    }

    /// Reads a public key.
    ///
    /// # Errors
    ///
    /// [`Error::Encryption`] if the bytes are not a public key.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let key = serialization::from_slice::<Self>(bytes).map_err(damaged_key)?;
        let Self::P256(public) = &key;
        let read = <DhP256HkdfSha256 as Kem>::PublicKey::from_bytes(&public.0);
        read.map_err(damaged_key)?;
        Ok(key)
    }

    pub(super) fn encrypt(&self, info: &[u8], content: &[u8]) -> Result<Vec<u8>, Error> {
        let Self::P256(public) = self;
        let public = <DhP256HkdfSha256 as Kem>::PublicKey::from_bytes(&public.0);
        let (encapsulated, encrypted) =
            hpke::single_shot_seal::<ChaCha20Poly1305, HkdfSha256, DhP256HkdfSha256>(
                &OpModeS::Base,
                &public.map_err(damaged_key)?,
                info,
                content,
                &[],
            )
            .map_err(damaged_key)?;
        Ok([encapsulated.to_bytes().as_slice(), &encrypted].concat())
    }
}

impl From<&KeyPair> for PublicKey {
    fn from(pair: &KeyPair) -> Self {
        let KeyPair::P256 { public, .. } = pair;
        Self::P256(public.clone())
    }
}

impl Debug for KeyPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("KeyPair").finish_non_exhaustive()
    }
}

impl Debug for P256PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("P256PrivateKey").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_and_public_keys_round_trip_and_changed_ones_are_refused() {
        let pair = KeyPair::generate();
        let public = PublicKey::from(&pair);
        let bytes = pair.to_bytes().unwrap();
        let read = KeyPair::from_bytes(&bytes).unwrap();
        let encrypted = public.encrypt(b"a", b"secret").unwrap();
        assert_eq!(**read.decrypt(b"a", &encrypted).unwrap(), *b"secret");
        assert!(KeyPair::generate().decrypt(b"a", &encrypted).is_none());
        assert!(read.decrypt(b"b", &encrypted).is_none());
        assert!(
            read.decrypt(b"a", &encrypted[..ENCAPSULATED_BYTES - 1])
                .is_none()
        );
        let bytes_of_public = public.to_bytes().unwrap();
        assert_eq!(PublicKey::from_bytes(&bytes_of_public).unwrap(), public);
        KeyPair::from_bytes(&bytes[..bytes.len() - 1]).unwrap_err();
        let KeyPair::P256 { private, .. } = KeyPair::generate();
        let PublicKey::P256(public) = public;
        let mixed = KeyPair::P256 { private, public };
        KeyPair::from_bytes(&mixed.to_bytes().unwrap()).unwrap_err();
    }
}
