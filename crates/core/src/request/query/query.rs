//! `Query`: the serializable form of a query by filter, with all its options.

use super::readability::Readability;
use super::scopes::{JoinedScopes, Scopes};
use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::expr::syntax::{Filter, JoinVisitor, Joined, Order, Path, limits};
use crate::value::names::CollectionName;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// The documents of a collection that match a filter, in a total order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)] // independent options
pub struct Query {
    /// The collection.
    pub collection: CollectionName,
    /// The condition on its documents.
    pub filter: Filter,
    /// The sort keys. The id breaks ties, in the direction of the last key, and ascending without one.
    #[serde(deserialize_with = "limits::list")]
    pub order: Vec<Order>,
    /// The page token after which the result begins; empty for the beginning.
    pub after: String,
    /// The number of documents to omit at the beginning, after the token.
    pub skip: u64,
    /// The greatest number of documents.
    pub limit: Option<u64>,
    /// Whether to fail instead of scanning the whole collection.
    pub require_index: bool,
    /// Whether to omit damaged and undecodable documents, instead of failing.
    pub skip_unreadable: bool,
    /// The most documents, and the most index entries, that the query may read on each shard.
    pub scan_budget: Option<u64>,
    /// Whether a read in result order [pauses](crate::request::page::Page::paused_at) at the budget, instead of failing.
    pub pauses_at_budget: bool,
    /// Whether the query asks to be treated as a [list](Self::as_list) of a range of ids.
    pub is_list: bool,
    /// The prefix that a range of ids stands for, if any. Unlike the bounds of the range, it binds page tokens.
    pub prefix: Bytes,
    /// The [full-text search](crate::search) that the documents must match. Without sort keys, the best score comes first.
    pub search: Option<Box<super::SearchQuery>>,
    /// The scopes that access rules confine the query to. The engine that runs it sets them.
    #[doc(hidden)]
    #[serde(skip)]
    pub scopes: Option<Box<Scopes>>,
    /// The same for the collections that it joins.
    #[doc(hidden)]
    #[serde(skip)]
    pub joined_scopes: JoinedScopes,
    /// The further test of `skip_unreadable`, if the caller has another type than the engine. That engine sets it.
    #[doc(hidden)]
    #[serde(skip)]
    pub readability: Option<Readability>,
    /// Whether a list has the expired documents that await their deletion. Only an export in the same process sets it.
    #[doc(hidden)]
    #[serde(skip)]
    pub lists_expired: bool,
}

impl Query {
    /// Returns the query for all documents of a collection, by ascending id.
    pub const fn new(collection: CollectionName) -> Self {
        Self {
            collection,
            filter: Filter::TRUE,
            order: Vec::new(),
            after: String::new(),
            skip: 0,
            limit: None,
            require_index: false,
            skip_unreadable: false,
            scan_budget: None,
            pauses_at_budget: false,
            is_list: false,
            lists_expired: false,
            prefix: Bytes(Vec::new()),
            search: None,
            scopes: None,
            joined_scopes: Vec::new(),
            readability: None,
        }
    }

    /// Adds a condition to the filter.
    #[must_use]
    pub fn and(mut self, filter: Filter) -> Self {
        self.filter = self.filter & filter;
        self
    }

    /// Lowers the scan budget to `rows`, unless it is lower.
    pub fn restrict_budget(&mut self, rows: u64) {
        self.scan_budget = Some(self.scan_budget.map_or(rows, |own| own.min(rows)));
    }

    /// Fails if the query is a search, which a write cannot validate.
    #[doc(hidden)]
    #[inline]
    pub fn refuse_search(&self) -> Result<()> {
        match self.search {
            None => Ok(()),
            Some(_) => Err(Error::unsupported(format_args!(
                "a search of `{}` cannot be part of a transaction, an update or a deletion: \
                 search first, and then use the ids of the hits",
                self.collection
            ))),
        }
    }

    /// Whether a token, `skip` or `limit` leaves out documents that match the filter.
    pub const fn is_partial(&self) -> bool {
        self.limit.is_some() || self.skip > 0 || !self.after.is_empty()
    }
}

/// The contents of the documents that a query returns. Each has its id, and the first two kinds have its revision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Projection {
    /// The stored contents.
    Documents,
    /// No contents.
    Headers,
    /// The [`values`] at these paths.
    Fields(#[serde(deserialize_with = "limits::paths")] Vec<Path>),
    /// The partial [groups](super::Group) of this document alone, in Pot. A merge of shards adds up those of the rows that it keeps.
    Group(Box<super::Aggregation>),
    /// The values at these paths, or without any the stored contents. Each page also has the related documents of its rows.
    Including(
        #[serde(deserialize_with = "limits::paths")] Vec<Path>,
        #[serde(deserialize_with = "limits::list")] Vec<super::include::Include>,
    ),
}

impl Projection {
    /// Whether the rows have the stored contents.
    pub const fn is_whole(&self) -> bool {
        matches!(self, Self::Documents)
            || matches!(self, Self::Including(fields, _) if fields.is_empty())
    }
}

/// The kind of result that a request wants of its query.
#[derive(Clone, Copy, Debug)]
pub enum Yields<'a> {
    /// Its rows.
    Rows(&'a Projection),
    /// Its groups.
    Groups(&'a super::Aggregation),
}

impl<'a> Yields<'a> {
    /// Returns the aggregation of its groups.
    pub const fn aggregation(self) -> Option<&'a super::Aggregation> {
        match self {
            Self::Rows(_) => None,
            Self::Groups(aggregation) => Some(aggregation),
        }
    }
}

impl<'a> From<Option<&'a super::Aggregation>> for Yields<'a> {
    fn from(aggregation: Option<&'a super::Aggregation>) -> Self {
        aggregation.map_or(Self::Rows(&Projection::Headers), Self::Groups)
    }
}

impl Joined for Query {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        self.filter.visit_joins(visit);
        self.order.visit_joins(visit);
    }
}

impl Joined for Projection {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        match self {
            Self::Documents | Self::Headers => {}
            Self::Fields(paths) => paths.visit_joins(visit),
            Self::Group(aggregation) => aggregation.visit_joins(visit),
            Self::Including(paths, includes) => {
                paths.visit_joins(visit);
                includes.visit_joins(visit);
            }
        }
    }
}

impl Joined for Yields<'_> {
    fn visit_joins<'a>(&'a self, visit: JoinVisitor<'a, '_>) {
        match self {
            Self::Rows(projection) => projection.visit_joins(visit),
            Self::Groups(aggregation) => aggregation.visit_joins(visit),
        }
    }
}

/// Decodes the contents of a [`Projection::Fields`]: a list with one value for each path.
///
/// # Errors
///
/// [`Error::Protocol`] for other contents.
pub fn values(contents: &[u8]) -> Result<Vec<Value>> {
    match Value::from_slice(contents) {
        Ok(Value::List(values)) => Ok(values),
        _ => Err(Error::protocol("a row is not a list of values")),
    }
}
