//! `SnapshotCipher`: the encryption of the transaction id in a page token. Users under access rules must not learn how
//! often others commit.
//!
//! The id and a random nonce are one AES block. So two tokens do not show whether their ids are equal, and a changed
//! token decrypts to a random id: nobody can search for the newest one by trying tokens.

use aes::Aes128;
use aes::cipher::{BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};
use bonsaidb_store::environment;

/// The cipher of one database.
pub(crate) struct SnapshotCipher(Box<Aes128>);

impl SnapshotCipher {
    /// Creates the cipher from the [secret](super::epoch::secret) of the database.
    pub fn new(secret: [u8; 16]) -> Self {
        Self(Box::new(Aes128::new(&secret.into())))
    }

    pub fn encrypt(&self, id: u64) -> u128 {
        let plain = u128::from(id) << 64 | u128::from(environment::random());
        let mut block = plain.to_be_bytes().into();
        self.0.encrypt_block(&mut block);
        u128::from_be_bytes(block.into())
    }

    pub fn decrypt(&self, encrypted: u128) -> u64 {
        let mut block = encrypted.to_be_bytes().into();
        self.0.decrypt_block(&mut block);
        (u128::from_be_bytes(block.into()) >> 64) as u64
    }
}
