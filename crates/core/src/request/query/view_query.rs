//! `ViewQuery`: the serializable form of a view query with all its options.

use serde::{Deserialize, Serialize};

use crate::request::page::Position;
use crate::request::query::{AccessPolicy, SerializedQueryKey, Sort};
use crate::value::names::ViewName;
use crate::{Error, Result};

/// The mappings that an operation reads or reduces, or whose documents it deletes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ViewQuery {
    /// The view.
    pub view: ViewName,
    /// The key filter; `None` matches all keys.
    pub key: Option<SerializedQueryKey>,
    /// The mapping after which the query begins, in its order.
    pub after: Option<Position>,
    /// The order of the keys.
    pub order: Sort,
    /// The greatest number of mappings, or of groups for a grouped reduce.
    pub limit: Option<u32>,
    /// The staleness allowed.
    pub access_policy: AccessPolicy,
    /// Whether to ignore documents that the view could not index, instead of failing with [`Error::IncompleteView`].
    pub skip_unreadable: bool,
}

impl ViewQuery {
    /// Returns the query for all mappings that match `key`, ascending.
    pub fn new(
        view: &ViewName,
        key: Option<SerializedQueryKey>,
        access_policy: AccessPolicy,
    ) -> Self {
        Self {
            view: view.clone(),
            key,
            after: None,
            order: Sort::Ascending,
            limit: None,
            access_policy,
            skip_unreadable: false,
        }
    }

    /// Whether a limit or a position leaves out mappings that match the keys.
    #[must_use]
    pub const fn is_partial(&self) -> bool {
        self.limit.is_some() || self.after.is_some()
    }

    /// Fails if the query has options that the operations by name cannot express.
    pub(crate) fn expect_keys_only(&self) -> Result<()> {
        if self.is_partial() || self.skip_unreadable {
            let text = "this connection reduces and deletes by keys only, without `limit`, \
                        `after` or `skip_unreadable`";
            return Err(Error::unsupported(text));
        }
        Ok(())
    }
}
