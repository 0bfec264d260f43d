//! `ViewQuery`: the serializable form of a view query with all its options.

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::page::{Binding, Position, Token};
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
    /// The prefix that a range of keys stands for, if any. Unlike the bounds of the range, it binds page tokens.
    pub prefix: Bytes,
    /// The page token after which the query begins; empty for the beginning.
    pub after: String,
    /// The order of the keys.
    pub order: Sort,
    /// The greatest number of mappings, or of groups for a grouped reduce.
    pub limit: Option<u32>,
    /// The staleness allowed.
    pub access_policy: AccessPolicy,
    /// Whether to ignore documents that the view could not index, instead of failing with [`Error::IncompleteView`].
    pub skip_unreadable: bool,
    /// The binding that the query had before access rules narrowed its keys. The engine that runs it sets it.
    #[doc(hidden)]
    #[serde(skip)]
    pub unconfined: Option<Binding>,
}

/// The mappings that a reduction combines into one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupLevel {
    /// All of them. There is exactly one group, with an empty key.
    None,
    /// Those with the same key.
    Key,
    /// Those whose keys agree in this number of leading fields. A group has one of its keys.
    FirstFields(u8),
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
            prefix: Bytes::default(),
            after: String::new(),
            order: Sort::Ascending,
            limit: None,
            access_policy,
            skip_unreadable: false,
            unconfined: None,
        }
    }

    /// Whether a limit or a token leaves out mappings that match the keys.
    #[must_use]
    pub const fn is_partial(&self) -> bool {
        self.limit.is_some() || !self.after.is_empty()
    }

    /// Returns the position in the token, which only the engine checks.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] if the token is malformed.
    pub fn position(&self) -> Result<Option<Position>> {
        let token = Token::parse(&self.after)?;
        token.as_ref().map(Position::of).transpose()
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
