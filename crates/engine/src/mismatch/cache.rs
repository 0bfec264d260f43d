//! [`Mismatches`]: the comparisons that one database has made, so that each is made once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use bonsaidb_core::internal::value::types::{DocumentType, Fingerprint};

use super::Mismatch;
use crate::documents::RecordedTypes;
use crate::sync::lock;

/// The most memory of all cached comparisons. Clients choose their types.
const BYTES_MAX: usize = 8 << 20;
const ENTRY_BYTES: usize = 256;

/// The caller's type, this program's, and a hash of the recorded ones with their marks.
type Key = (Fingerprint, Fingerprint, u128);
type Known = BTreeMap<Key, Option<Arc<Mismatch>>>;

#[derive(Debug, Default)]
pub(crate) struct Mismatches {
    /// With their approximate memory.
    known: Mutex<(Known, usize)>,
    /// Whether this program's own requests need no check, whichever recorded types come to be held.
    pub is_harmless: OnceLock<bool>,
}

impl Mismatches {
    /// Returns the comparison of a caller's type with this program's and the recorded ones, unless nothing in it matters.
    pub fn get(
        &self,
        caller: &DocumentType,
        own: &DocumentType,
        recorded: &RecordedTypes,
    ) -> Option<Arc<Mismatch>> {
        let is_own =
            std::ptr::eq(caller, own) || caller.reader_fingerprint() == own.reader_fingerprint();
        if is_own
            && recorded
                .all()
                .all(|ty| ty.fingerprint() == own.fingerprint())
        {
            return None;
        }
        let types = recorded.all().chain(recorded.held());
        let history = types.fold(0_u128, |hash, ty| {
            let fingerprint = u128::from_le_bytes(ty.fingerprint().0);
            hash.rotate_left(7).wrapping_add(fingerprint)
        });
        let key = (caller.reader_fingerprint(), own.fingerprint(), history);
        if let Some(known) = lock(&self.known).0.get(&key) {
            return known.clone();
        }
        let is_held = |ty: &DocumentType| {
            let mut held = recorded.held();
            held.any(|one| one.fingerprint() == ty.fingerprint())
        };
        let mismatch = Mismatch::new(caller, own, recorded, &is_held).map(Arc::new);
        let (known, bytes) = &mut *lock(&self.known);
        if *bytes > BYTES_MAX {
            (*known, *bytes) = Default::default();
        }
        *bytes += ENTRY_BYTES + mismatch.as_ref().map_or(0, |one| one.locations.bytes());
        known.insert(key, mismatch.clone());
        mismatch
    }

    /// Whether no request of this program would be refused, even if all recorded types were held. Answers aside.
    pub fn is_harmless(own: &DocumentType, recorded: &RecordedTypes) -> bool {
        recorded
            .all()
            .all(|ty| ty.fingerprint() == own.fingerprint())
            || Mismatch::new(own, own, recorded, &|_| true)
                .is_none_or(|one| one.affects_only_answers())
    }
}
