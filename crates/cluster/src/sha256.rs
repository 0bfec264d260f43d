//! SHA-256, for certificate fingerprints and for the row digests of snapshot transfers.

use aws_lc_rs::digest::{SHA256, digest};

/// Clients choose the rows, so a weaker hash would let them make replicas differ.
pub(crate) fn hash(bytes: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, bytes).as_ref());
    hash
}
