//! The exchange of a caller's types, for clients and nodes alike.
//!
//! A request names its types by their fingerprint. A receiver that knows it, mostly as that of its own types, proceeds. Any other
//! executes nothing and asks for the description, which the caller then sends with the same request.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bonsaidb_core::Result;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::value::types::Fingerprint;
use serde::{Deserialize, Serialize};

/// The types that a request was written for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TypesHeader {
    /// Their identity.
    pub fingerprint: Fingerprint,
    /// The [encoded](CallerTypes::encode) types, if the receiver has asked for them.
    pub description: Option<Bytes>,
}

impl TypesHeader {
    /// Returns the header of `types`, with or without their description.
    ///
    /// # Errors
    ///
    /// Those of [`CallerTypes::encode`].
    pub fn new(types: &CallerTypes, is_described: bool) -> Result<Self> {
        let description = is_described.then(|| types.encode()).transpose()?;
        Ok(Self {
            fingerprint: types.fingerprint(),
            description: description.map(Bytes::from),
        })
    }
}

/// The types that a receiver has learned. It forgets the oldest, since it can ask again.
#[derive(Debug)]
pub struct KnownTypes {
    /// Each with the size of its description.
    entries: Mutex<VecDeque<(Fingerprint, Arc<CallerTypes>, usize)>>,
    bytes_max: usize,
}

impl KnownTypes {
    const COUNT_MAX: usize = 64;

    /// Returns an empty cache, with room for this many descriptions of the greatest length.
    pub const fn new(longest: usize) -> Self {
        Self {
            entries: Mutex::new(VecDeque::new()),
            bytes_max: longest * CallerTypes::BYTES_MAX,
        }
    }

    /// Returns the types of a header, if they were learned.
    pub fn get(&self, header: &TypesHeader) -> Option<Arc<CallerTypes>> {
        let entries = self.lock();
        let found = entries.iter().find(|one| one.0 == header.fingerprint);
        found.map(|(_, types, _)| Arc::clone(types))
    }

    /// Returns the types of a header, which may be the receiver's `own`. `None` means that the caller must describe them.
    ///
    /// # Errors
    ///
    /// Those of [`CallerTypes::decode`].
    pub fn learn(
        &self,
        header: &TypesHeader,
        own: &Arc<CallerTypes>,
    ) -> Result<Option<Arc<CallerTypes>>> {
        if let Some(known) = self.get(header) {
            return Ok(Some(known));
        }
        let (types, bytes) = match &header.description {
            _ if header.fingerprint == own.fingerprint() => (Arc::clone(own), 0),
            Some(bytes) => CallerTypes::decode(bytes).map(|(types, size)| (types.into(), size))?,
            None => return Ok(None),
        };
        let mut entries = self.lock();
        entries.push_back((header.fingerprint, Arc::clone(&types), bytes));
        while entries.len() > Self::COUNT_MAX
            || entries.iter().map(|one| one.2).sum::<usize>() > self.bytes_max
        {
            entries.pop_front();
        }
        Ok(Some(types))
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<(Fingerprint, Arc<CallerTypes>, usize)>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::internal::value::types::{DocumentType, Field, Struct, Type};
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use super::*;

    #[test]
    fn a_description_is_asked_for_until_it_is_known_and_after_it_is_forgotten() {
        let (known, own) = (KnownTypes::new(1), Arc::<CallerTypes>::default());
        let header = |number, is_described| TypesHeader {
            fingerprint: Fingerprint([number; 16]),
            ..TypesHeader::new(&own, is_described).unwrap()
        };
        let accepts = |header| known.learn(&header, &own).unwrap().is_some();
        assert!(accepts(TypesHeader::new(&own, false).unwrap()));
        assert!(!accepts(header(0, false)));
        assert!(accepts(header(0, true)) && accepts(header(0, false)));
        assert!((1..=64).all(|number| accepts(header(number, true))));
        assert!(!accepts(header(0, false)));
    }

    fn one_collection(name: &'static str, contents: Type) -> CallerTypes {
        let (mut types, ty) = (
            CallerTypes::default(),
            DocumentType::new(1, contents, Vec::new()),
        );
        (types.collections).insert(CollectionName::private(name), Arc::new(ty));
        types
    }

    /// A client could otherwise plant its types under the fingerprint of another, in the cache of a leader.
    #[test]
    fn the_fingerprint_covers_the_names() {
        let [one, other] = ["a", "b"].map(|name| one_collection(name, Type::Any).fingerprint());
        assert_ne!(one, other);
    }

    #[test]
    fn a_description_that_takes_too_much_memory_is_refused() {
        let accepts = |types: &CallerTypes| {
            let header = TypesHeader::new(types, true).unwrap();
            KnownTypes::new(1).learn(&header, &Arc::default()).is_ok()
        };
        let mut wide = one_collection("a", Type::Tuple(vec![Type::Opaque; 4_000]));
        assert!(accepts(&wide));
        let ty = wide.collections.values().next().cloned().unwrap();
        let more = (0..20).map(|number| (CollectionName::private(number.to_string()), ty.clone()));
        wide.collections.extend(more);
        assert!(!accepts(&wide));

        let nested = |levels| {
            (0..levels).fold(Type::Opaque, |ty, _| {
                let name = "a".repeat(1_000).into();
                Type::Struct(Struct {
                    fields: vec![Field {
                        name,
                        ty,
                        ..Field::default()
                    }],
                    ..Struct::default()
                })
            })
        };
        assert!(accepts(&one_collection("a", nested(4))));
        assert!(!accepts(&one_collection("a", nested(5))));
    }

    #[test]
    fn a_malformed_or_long_description_is_refused() {
        for length in [9, CallerTypes::BYTES_MAX + 1] {
            let header = TypesHeader {
                fingerprint: Fingerprint([0; 16]),
                description: Some(vec![0xff; length].into()),
            };
            assert!(KnownTypes::new(1).learn(&header, &Arc::default()).is_err());
        }
    }
}
