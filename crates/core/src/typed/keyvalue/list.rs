//! The builder that lists the keys of the key-value store by prefix.

use bonsaidb_macros::twin;

use crate::Result;
use crate::request::keyvalue::KeyRange;
#[cfg(feature = "async")]
use crate::typed::awaitable::{Running, awaitable};
#[cfg(feature = "async")]
use crate::typed::keyvalue::AsyncKeyValue;
use crate::typed::keyvalue::KeyValue;

/// Lists keys in the order of their bytes, from [`AsyncKeyValue::list_keys`].
///
/// @async Nothing happens until it is awaited.
/// @blocking Nothing happens until [`query`](Self::query) is called.
#[must_use]
#[twin(optional)]
pub struct AsyncBuilder<'a, K> {
    kv: &'a K,
    range: KeyRange,
    #[only(async)]
    running: Running<'a, Vec<String>>,
}

#[twin(optional)]
impl<'a, K: AsyncKeyValue> AsyncBuilder<'a, K> {
    pub(super) const fn new(kv: &'a K, range: KeyRange) -> Self {
        Self {
            kv,
            range,
            #[only(async)]
            running: None,
        }
    }

    /// Starts after `key`. Pass the last key of a page to get the next page.
    pub fn after(mut self, key: impl Into<String>) -> Self {
        self.range.after = Some(key.into());
        self
    }

    /// Limits the number of keys. Without a limit, all matching keys must fit in memory.
    pub const fn limit(mut self, keys: u32) -> Self {
        self.range.limit = Some(keys);
        self
    }

    /// Returns the keys.
    /// @async Awaiting the builder does the same.
    ///
    /// # Errors
    ///
    /// [`Error::PermissionDenied`](crate::Error::PermissionDenied), unless operations are allowed on all keys of the namespace.
    pub async fn query(self) -> Result<Vec<String>> {
        self.kv.list_keys_in(self.range).await
    }
}

#[cfg(feature = "async")]
awaitable! {
    impl ['a, K] for AsyncBuilder<'a, K> => Vec<String>,
    |this| AsyncBuilder { kv: this.kv, range: std::mem::take(&mut this.range), running: None },
    query
    where
        K: AsyncKeyValue,
}
