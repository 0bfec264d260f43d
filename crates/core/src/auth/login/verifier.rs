//! Token verifiers: the hash that a server stores instead of an authentication token's secret, as in SCRAM (RFC 5802,
//! section 3).
//!
//! ```text
//! secret     = RANDOM [".exp" SECONDS]
//! client key = SHA-256("bonsaidb token client key" ‖ secret)
//! stored key = SHA-256(client key)
//! verifier   = "sha256$" hex(stored key) [".exp" SECONDS]
//! ```
//!
//! A login proves the client key. Secrets have 192 random bits, so the hash needs neither salt nor iterations.

use sha2::{Digest, Sha256};

const PREFIX: &str = "sha256$";
const EXPIRY: &str = ".exp";

pub(crate) fn hash(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

pub(crate) fn client_key(secret: &str) -> [u8; 32] {
    Sha256::new()
        .chain_update("bonsaidb token client key")
        .chain_update(secret)
        .finalize()
        .into()
}

fn parse(verifier: &str) -> Option<[u8; 32]> {
    let digits = verifier.strip_prefix(PREFIX)?.get(..64)?;
    crate::support::hex::decode(digits)?.try_into().ok()
}

pub(crate) fn is_verifier(text: &str) -> bool {
    parse(text).is_some()
}

/// The stored key of a secret or a verifier.
pub(crate) fn stored_key(text: &str) -> [u8; 32] {
    parse(text).unwrap_or_else(|| hash(&client_key(text)))
}

/// The verifier of a secret or a verifier.
pub(crate) fn text(text: &str) -> String {
    let mut verifier = PREFIX.to_owned();
    let _ = crate::support::hex::write(&mut verifier, &stored_key(text));
    verifier + &expiry(text).map(expiry_suffix).unwrap_or_default()
}

/// The expiry of a secret or a verifier, in seconds since 1970.
pub(crate) fn expiry(text: &str) -> Option<u64> {
    // A secret of BonsaiDb 0.5 has 32 characters, which may include the mark by chance.
    text.get(32..)?.rsplit_once(EXPIRY)?.1.parse().ok()
}

pub(crate) fn expiry_suffix(seconds: u64) -> String {
    format!("{EXPIRY}{seconds}")
}
