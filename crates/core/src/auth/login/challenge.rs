//! The challenge-response protocol of token logins: SCRAM (RFC 5802, section 3), with BLAKE3 as the keyed hash.

use super::{SensitiveString, verifier};
use crate::value::key::time::TimestampAsNanoseconds;
use crate::{Error, Result};

/// Returns the response to a challenge: the masked client key of `secret`.
pub fn respond(
    secret: &SensitiveString,
    nonce: &[u8],
    timestamp: TimestampAsNanoseconds,
) -> blake3::Hash {
    let client_key = verifier::client_key(secret);
    masked(client_key, &verifier::hash(&client_key), nonce, timestamp).into()
}

/// Fails unless `response` proves the secret of `token`, which is the secret itself or its verifier.
pub fn verify(
    token: &SensitiveString,
    nonce: &[u8],
    timestamp: TimestampAsNanoseconds,
    response: &[u8],
) -> Result<()> {
    let response = <[u8; 32]>::try_from(response).map_err(|_| Error::InvalidCredentials)?;
    let stored_key = verifier::stored_key(token);
    let client_key = masked(response, &stored_key, nonce, timestamp);
    verify_hash(stored_key.into(), &verifier::hash(&client_key))
}

/// Returns a hash that binds the request time to the token.
pub fn request_hash(now: TimestampAsNanoseconds, token: &SensitiveString) -> blake3::Hash {
    let context = format!("bonsaidb {now} token-authentication");
    let key = blake3::derive_key(&context, &verifier::stored_key(token));
    blake3::keyed_hash(&key, &now.representation().to_be_bytes())
}

/// Compares in constant time.
pub fn verify_hash(expected: blake3::Hash, hash: &[u8]) -> Result<()> {
    let hash = <[u8; 32]>::try_from(hash).map_err(|_| Error::InvalidCredentials)?;
    if expected == hash {
        Ok(())
    } else {
        Err(Error::InvalidCredentials)
    }
}

/// Masks or unmasks a client key with a pad that only fits one challenge.
fn masked(
    key: [u8; 32],
    stored_key: &[u8; 32],
    nonce: &[u8],
    timestamp: TimestampAsNanoseconds,
) -> [u8; 32] {
    let context = format!("bonsaidb {timestamp} token-challenge");
    let pad = blake3::keyed_hash(&blake3::derive_key(&context, stored_key), nonce);
    std::array::from_fn(|at| key[at] ^ pad.as_bytes()[at])
}
