//! The definition of document expiry (TTL): the time types that `#[expires]` accepts, and the index by expiry time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::Result;
use crate::catalog::expiry_keys::{self, ExpiryKeys, KeyAt, key_of};
use crate::catalog::implicit_index::ImplicitIndex;
use crate::catalog::index::{Entries, IndexColumn, IndexDefinition};
use crate::catalog::{Schematic, Serialized};
use crate::value::document::{BorrowedDocument, OwnedDocument};
use crate::value::key::time::limited::{
    LimitedResolutionTimestamp, SignedDuration, TimeEpoch, TimeResolution,
};
use crate::value::key::timestamp::Timestamp;
use crate::value::key::{KeyDescription, KeyEncoding};
use crate::value::names::{CollectionName, Name, ViewName};

/// The name of the index. It alone tells a tool without the program's types that a collection expires.
pub(super) const INDEX_NAME: &str = "_expiry";

/// A field type that `#[expires]` accepts: a point in time, or an `Option` of one.
///
/// # Clocks
///
/// A stream reads the clock once, when it takes its snapshot. If a closure writes a time that has passed, its later reads omit
/// the document. Those by id use the clock of the machine that runs the closure.
///
/// In a cluster the leader deletes, and each node hides documents by its own clock.
///
/// # Cost
///
/// `#[expires]` adds an eager index named `_expiry`, which each write updates. A read looks at its first entry. Only while
/// expired documents await their deletion does the read look up each of its documents there. Counts and reductions of an index
/// stay logarithmic, but read their whole range beyond 2,048 such documents, or if the access policy accepts a stale index.
///
/// `find` uses that index for ranges and orders of the field, and for an `Option` if the filter excludes `None`. There, a leap
/// second counts as the second after it. Add an `#[index]` on the field for logarithmic counts, `min` and `max`, for a time type
/// of your own, or if thousands of times lie after the year 2554.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a point in time, so it cannot have `#[expires]`",
    label = "not a point in time",
    note = "use `SystemTime`, a timestamp of BonsaiDb, or a time with an offset of `jiff`, `time` \
            or `chrono` (by these features)",
    note = "a type of your own implements `ExpiryTime`"
)]
pub trait ExpiryTime {
    /// A part of the version of the expiry index.
    #[doc(hidden)]
    const INDEX_VERSION: u64 = 0;
    /// Whether its `Default` never expires.
    #[doc(hidden)]
    const IS_OPTIONAL: bool = false;
    /// Set if its keys follow from its times, so that queries can use the expiry index.
    #[doc(hidden)]
    const KEY_AT: Option<KeyAt> = None;

    /// Returns the nanoseconds since the Unix epoch, negative before it. `None` never expires.
    fn unix_nanos(&self) -> Option<i128>;

    /// Whether its fraction is a second or more, as in a leap second. Its key then differs from the one at its time.
    #[doc(hidden)]
    fn is_leap(&self) -> bool {
        false
    }

    /// Returns what the expiry index needs of it.
    #[doc(hidden)]
    fn time_and_leap(&self) -> Option<(i128, bool)> {
        Some((self.unix_nanos()?, self.is_leap()))
    }
}

impl<T: ExpiryTime> ExpiryTime for Option<T> {
    const INDEX_VERSION: u64 = T::INDEX_VERSION;
    const IS_OPTIONAL: bool = true;
    const KEY_AT: Option<KeyAt> = T::KEY_AT;

    fn unix_nanos(&self) -> Option<i128> {
        self.as_ref()?.unix_nanos()
    }

    fn is_leap(&self) -> bool {
        self.as_ref().is_some_and(T::is_leap)
    }
}

impl ExpiryTime for SystemTime {
    const INDEX_VERSION: u64 = crate::support::platform::SYSTEM_TIME_VERSION;
    // It has the key of its duration since 1970.
    const KEY_AT: Option<KeyAt> = Some(|time| {
        u64::try_from(time).map_or_else(|_| Vec::new(), |time| key_of(&Duration::from_nanos(time)))
    });

    fn unix_nanos(&self) -> Option<i128> {
        let since = self.duration_since(UNIX_EPOCH);
        Some(since.map_or_else(|before| -nanos(before.duration()), nanos))
    }
}

impl ExpiryTime for Timestamp {
    const KEY_AT: Option<KeyAt> =
        Some(|time| u64::try_from(time).map_or_else(|_| Vec::new(), expiry_keys::index_key));

    fn unix_nanos(&self) -> Option<i128> {
        Some(nanos((*self).into()))
    }

    fn is_leap(&self) -> bool {
        self.nanos >= 1_000_000_000
    }
}

impl<R: TimeResolution, E: TimeEpoch> ExpiryTime for LimitedResolutionTimestamp<R, E> {
    const KEY_AT: Option<KeyAt> = Some(units_key_at::<R, E>);

    fn unix_nanos(&self) -> Option<i128> {
        match self.signed_duration_since_unix_epoch() {
            Ok(SignedDuration::Positive(after)) => Some(nanos(after)),
            Ok(SignedDuration::Negative(before)) => Some(-nanos(before)),
            // Beyond the range of a duration.
            Err(_) => (*self < Self::default()).then_some(i128::MIN),
        }
    }
}

#[cfg(feature = "jiff")]
#[diagnostic::do_not_recommend]
impl ExpiryTime for jiff::Timestamp {
    const KEY_AT: Option<KeyAt> = Some(instant_key_at);

    fn unix_nanos(&self) -> Option<i128> {
        Some(self.as_nanosecond())
    }
}

#[cfg(feature = "jiff")]
#[diagnostic::do_not_recommend]
impl ExpiryTime for jiff::ZonedDateTime {
    const KEY_AT: Option<KeyAt> = Some(instant_key_at);

    fn unix_nanos(&self) -> Option<i128> {
        self.timestamp().unix_nanos()
    }
}

#[cfg(feature = "time")]
#[diagnostic::do_not_recommend]
impl ExpiryTime for time::OffsetDateTime {
    const KEY_AT: Option<KeyAt> = Some(instant_key_at);

    fn unix_nanos(&self) -> Option<i128> {
        Some(self.unix_timestamp_nanos())
    }
}

#[cfg(feature = "time")]
#[diagnostic::do_not_recommend]
impl ExpiryTime for time::UtcDateTime {
    const KEY_AT: Option<KeyAt> = Some(instant_key_at);

    fn unix_nanos(&self) -> Option<i128> {
        Some(self.unix_timestamp_nanos())
    }
}

#[cfg(feature = "chrono")]
#[diagnostic::do_not_recommend]
impl<Zone: chrono::TimeZone> ExpiryTime for chrono::DateTime<Zone> {
    const KEY_AT: Option<KeyAt> = Some(instant_key_at);

    fn unix_nanos(&self) -> Option<i128> {
        Some(
            i128::from(self.timestamp()) * 1_000_000_000
                + i128::from(self.timestamp_subsec_nanos()),
        )
    }

    fn is_leap(&self) -> bool {
        self.timestamp_subsec_nanos() >= 1_000_000_000
    }
}

#[cfg(any(feature = "jiff", feature = "time", feature = "chrono"))]
fn instant_key_at(time: i128) -> Vec<u8> {
    let seconds = i64::try_from(time.div_euclid(1_000_000_000)).unwrap_or(i64::MIN);
    let nanos = u32::try_from(time.rem_euclid(1_000_000_000)).unwrap_or_default();
    key_of(&(seconds, if seconds == i64::MIN { 0 } else { nanos }))
}

fn units_key_at<R: TimeResolution, E: TimeEpoch>(time: i128) -> Vec<u8> {
    let since = time - nanos(E::epoch_offset());
    let seconds = u64::try_from(since.unsigned_abs() / 1_000_000_000).ok();
    let nanos = u32::try_from(since.unsigned_abs() % 1_000_000_000).unwrap_or_default();
    let sign = if since < 0 {
        SignedDuration::Negative
    } else {
        SignedDuration::Positive
    };
    match seconds.and_then(|seconds| R::duration_to_repr(sign(Duration::new(seconds, nanos))).ok())
    {
        Some(units) => key_of(&LimitedResolutionTimestamp::<R, E>::from_representation(
            units,
        )),
        None if since < 0 => Vec::new(),
        // This is above the key of every integer.
        None => vec![u8::MAX; 32],
    }
}

const fn nanos(duration: Duration) -> i128 {
    duration.as_nanos().cast_signed()
}

/// Returns the index key of a time: a [`Timestamp`] between the years 1970 and 2554.
fn index_key(unix_nanos: i128) -> Vec<u8> {
    expiry_keys::index_key(u64::try_from(unix_nanos.max(0)).unwrap_or(u64::MAX))
}

fn index_name(collection: CollectionName) -> ViewName {
    ViewName {
        collection,
        name: Name::new(INDEX_NAME),
    }
}

/// Decodes contents, and returns the [time](ExpiryTime::time_and_leap) of their field.
type ReadTime = fn(&[u8]) -> Result<Option<(i128, bool)>>;

/// The `#[expires]` of a collection, for the comparison with the types that wrote its documents.
#[derive(Clone, Debug)]
pub struct ExpiryDefinition {
    /// The hash of its declaration.
    pub version: u64,
    /// The stored name of the field, if it has a default.
    pub field: &'static str,
    after: Duration,
    default: fn() -> Option<i128>,
    read: ReadTime,
}

impl ExpiryDefinition {
    /// Returns whether a document that lacks the field has expired. It calls the program's default.
    pub fn has_expired_default(&self) -> bool {
        (self.default)().is_some_and(|time| self.has_passed(time))
    }

    /// Returns whether contents have the time of a document that lacks the field, and have expired by it.
    pub fn expires_by_default(&self, contents: &[u8]) -> bool {
        let (Ok(Some((time, _))), Some(default)) = ((self.read)(contents), (self.default)()) else {
            return false;
        };
        // A default that reads a clock was another one when the contents were made.
        let near = Duration::from_secs(60).as_nanos();
        let is_clock = default.abs_diff(nanos(Timestamp::now().into())) <= near
            || (self.default)() != Some(default);
        (time == default || is_clock && time.abs_diff(default) <= near) && self.has_passed(time)
    }

    fn has_passed(&self, time: i128) -> bool {
        time.saturating_add(nanos(self.after)) <= nanos(Timestamp::now().into())
    }
}

impl Schematic {
    /// Lets documents expire `after` the time that `read` finds in their contents. `version` identifies the field, whose Rust name is `field`.
    #[doc(hidden)]
    pub fn define_expiry(
        &mut self,
        collection: CollectionName,
        field: &str,
        version: u64,
        after: Duration,
        key_at: Option<KeyAt>,
        read: ReadTime,
    ) -> Result<()> {
        // Queries evaluate the documents at the last key directly.
        let keys_of = move |(time, is_leap): (i128, bool)| {
            let mut keys = vec![index_key(time.saturating_add(nanos(after)))];
            keys.extend(is_leap.then(|| index_key(i128::MAX)));
            keys
        };
        let version = version ^ u64::try_from(after.as_nanos()).unwrap_or(u64::MAX);
        if let Ok(definition) = self.collection_mut(&collection) {
            definition.expiry = Some(ExpiryDefinition {
                version,
                field: "",
                after,
                default: || None,
                read,
            });
        }
        let version = version ^ self.field_fingerprint(&collection, field)?;
        let keys = key_at.map(|key_at| ExpiryKeys { key_at, after });
        let definition = keys.and_then(|keys| self.describe_expiry_index(&collection, field, keys));
        self.add_untyped_view(Box::new(ImplicitIndex {
            name: index_name(collection),
            version,
            key: KeyDescription::for_key::<Timestamp>(),
            layout: Timestamp::layout(),
            definition,
            keys: Box::new(move |contents| Ok(read(contents)?.map_or_else(Vec::new, keys_of))),
        }))
    }

    /// Describes the index to the query planner, unless a declared index does the same.
    fn describe_expiry_index(
        &self,
        collection: &CollectionName,
        field: &str,
        keys: ExpiryKeys,
    ) -> Option<IndexDefinition> {
        let evaluator = self.evaluator(collection).ok()?;
        let path = evaluator.path_of(&[field])?;
        let column = evaluator.column(&path).ok()?;
        let is_declared = self
            .views_in_collection(collection)
            .filter_map(Serialized::index_definition)
            .any(|index| {
                index.condition.is_none()
                    && matches!(&index.columns[..], [only] if only.path == path)
            });
        let entries = match column.options() {
            _ if is_declared || !column.is_key() => return None,
            0 => Entries::One,
            1 => Entries::IfSome,
            _ => return None,
        };
        Some(IndexDefinition::counting(vec![IndexColumn {
            path,
            entries,
            lower: false,
            descending: false,
            length: column.key_length().map(|length| length - column.options()),
            expiry: Some(keys),
        }]))
    }

    /// Declares the time that the field of [`define_expiry`](Self::define_expiry) has in a document that lacks it.
    #[doc(hidden)]
    pub fn define_expiry_default(
        &mut self,
        collection: &CollectionName,
        field: &'static str,
        default: fn() -> Option<i128>,
    ) {
        let definition = self.collection_mut(collection).ok();
        if let Some(expiry) = definition.and_then(|definition| definition.expiry.as_mut()) {
            (expiry.field, expiry.default) = (field, default);
        }
    }

    /// Returns whether a document has expired at a time, by default now.
    pub(crate) fn has_expired(
        &self,
        collection: &CollectionName,
        document: &OwnedDocument,
        time: Option<Timestamp>,
    ) -> bool {
        let Some(index) = self.expiry_index(collection) else {
            return false;
        };
        let document = BorrowedDocument {
            header: document.header.clone(),
            contents: document.contents[..].into(),
        };
        let now = index_key(nanos(time.unwrap_or_else(Timestamp::now).into()));
        matches!(index.map(&document).as_deref(), Ok([time, ..]) if time.key[..] <= now[..])
    }

    /// Returns the index by expiry time, if the documents of `collection` expire.
    #[doc(hidden)]
    pub fn expiry_index(&self, collection: &CollectionName) -> Option<&dyn Serialized> {
        self.find_view(&index_name(collection.clone()))
    }
}

#[cfg(all(test, feature = "jiff", feature = "time", feature = "chrono"))]
mod tests {
    use super::{ExpiryTime, instant_key_at, key_of};

    #[test]
    fn all_libraries_agree_on_a_time_with_an_offset() {
        for nanos in [-1_500_000_001_i64, 1_800_000_000_123_456_789] {
            let jiff = jiff::Timestamp::from_nanosecond(nanos.into())
                .unwrap()
                .to_zoned_datetime(jiff::tz::offset(2).to_time_zone());
            let time = time::OffsetDateTime::from_unix_timestamp_nanos(nanos.into())
                .unwrap()
                .to_offset(time::UtcOffset::from_hms(2, 0, 0).unwrap());
            let chrono = chrono::DateTime::from_timestamp_nanos(nanos)
                .with_timezone(&chrono::FixedOffset::east_opt(7_200).unwrap());
            assert_eq!(
                [
                    jiff.unix_nanos(),
                    time.unix_nanos(),
                    time.to_utc().unix_nanos(),
                    chrono.unix_nanos()
                ],
                [Some(nanos.into()); 4]
            );
            for key in [key_of(&jiff), key_of(&time), key_of(&chrono)] {
                assert_eq!(key, instant_key_at(nanos.into()));
            }
        }
    }
}
