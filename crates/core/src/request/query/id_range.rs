//! Lists: the queries of a range of ids, which `list`, `all`, `headers` and `count` make.
//!
//! A list evaluates no document, so it differs from other queries in three ways:
//!
//! 1. Its headers and its count have permissions of their own.
//! 2. It reads only what it returns or counts, so it gets no scan budget.
//! 3. The engine scans the table without planning. Pages have no sort keys, and have damaged documents in their positions.
//!
//! The flag [`Query::is_list`] comes from the client. It counts only where [`Query::as_list`] finds nothing else in the query.

use std::ops::Deref;

use super::{Aggregation, Query, Sort};
use crate::Result;
use crate::expr::syntax::Comparison::{Greater, GreaterOrEqual, Less, LessOrEqual};
use crate::expr::syntax::{Filter, Literal, Order, Segment, Test};
use crate::request::page::Token;
use crate::value::document::DocumentId;
use crate::value::key::descending;
use crate::value::key::range::{Bound, Range};
use crate::value::names::CollectionName;

/// A query that is a list, with its range and its direction.
#[derive(Clone, Copy, Debug)]
pub struct IdRange<'a> {
    /// The query.
    pub query: &'a Query,
    /// The order of the ids.
    pub order: Sort,
    bounds: Range<&'a [u8]>,
}

impl Query {
    /// Returns the list of the first `limit` documents of a range, in `order`.
    pub fn list(
        collection: &CollectionName,
        ids: &Range<DocumentId>,
        order: Sort,
        limit: Option<u32>,
    ) -> Self {
        let mut query = Self::new(collection.clone()).within(ids);
        (query.is_list, query.limit) = (true, limit.map(u64::from));
        if matches!(order, Sort::Descending) {
            query.order.push(Order {
                path: vec![Segment::Id],
                descending: true,
            });
        }
        query
    }

    /// Adds the condition that the encoded id lies in a range.
    #[must_use]
    pub fn within<T: Deref<Target = [u8]>>(mut self, ids: &Range<T>) -> Self {
        for (bound, inclusive, exclusive) in [
            (&ids.start, GreaterOrEqual, Greater),
            (&ids.end, LessOrEqual, Less),
        ] {
            let test = match bound {
                Bound::Included(id) => Test::Compare(inclusive, Literal::Key(id[..].into())),
                Bound::Excluded(id) => Test::Compare(exclusive, Literal::Key(id[..].into())),
                Bound::Unbounded => continue,
            };
            self = self.and(Filter::Field(vec![Segment::Id], test));
        }
        self
    }

    /// Returns the range of a list. Returns `None` for any other query, and for a list that access rules confine.
    pub fn as_list(&self) -> Option<IdRange<'_>> {
        let is_plain = self.is_list
            && self.skip == 0
            && !(self.require_index || self.skip_unreadable)
            && self.scan_budget.is_none()
            && self.search.is_none()
            && self.scopes.is_none();
        let order = match &self.order[..] {
            _ if !is_plain => return None,
            [] => Sort::Ascending,
            [key] if key.descending && key.path == [Segment::Id] => Sort::Descending,
            _ => return None,
        };
        let mut bounds = Range::default();
        for condition in self.filter.conjuncts() {
            let Filter::Field(path, Test::Compare(comparison, Literal::Key(id))) = condition else {
                return None;
            };
            match (comparison, &mut bounds.start, &mut bounds.end) {
                _ if !matches!(path[..], [Segment::Id]) => return None,
                (GreaterOrEqual, start @ Bound::Unbounded, _) => *start = Bound::Included(&id[..]),
                (Greater, start @ Bound::Unbounded, _) => *start = Bound::Excluded(&id[..]),
                (LessOrEqual, _, end @ Bound::Unbounded) => *end = Bound::Included(&id[..]),
                (Less, _, end @ Bound::Unbounded) => *end = Bound::Excluded(&id[..]),
                _ => return None,
            }
        }
        Some(IdRange {
            query: self,
            order,
            bounds,
        })
    }

    /// Like [`as_list`](Self::as_list), if the aggregation only counts.
    pub fn as_counted_list(&self, aggregation: &Aggregation) -> Option<IdRange<'_>> {
        self.as_list().filter(|_| aggregation.is_count())
    }
}

impl IdRange<'_> {
    /// Returns the position of a document in a list, which is its sort key in any query in the order of ids.
    pub fn position(id: &[u8], order: Sort) -> Vec<u8> {
        match order {
            Sort::Ascending => id.to_vec(),
            Sort::Descending => descending::encode(id, None),
        }
    }

    /// Returns the ids of the range that lie after the query's token.
    ///
    /// # Errors
    ///
    /// If a bound or the position of the token is no id.
    pub fn ids_after(&self, token: Option<Token>) -> Result<Range<DocumentId>> {
        let ids = self.bounds.map_result(DocumentId::try_from)?;
        let Some(Token { position, .. }) = token else {
            return Ok(ids);
        };
        let id = match self.order {
            Sort::Ascending => Some(position),
            Sort::Descending => descending::decode(&position, None).ok(),
        };
        let id = id.and_then(|id| DocumentId::try_from(&id[..]).ok());
        let id = id.ok_or_else(Token::malformed)?;
        // A token from before the range must not widen it.
        Ok(match (self.order, &ids.start, &ids.end) {
            (Sort::Ascending, Bound::Included(low) | Bound::Excluded(low), _) if id < *low => ids,
            (Sort::Descending, _, Bound::Included(end) | Bound::Excluded(end)) if id > *end => ids,
            (Sort::Ascending, ..) => ids.after(id),
            (Sort::Descending, ..) => ids.before(id),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::page::Page;
    use crate::request::query::Aggregate;
    use crate::value::names::Qualified;

    fn id(bytes: &[u8]) -> DocumentId {
        DocumentId::try_from(bytes).unwrap()
    }

    fn list(ids: &Range<DocumentId>, order: Sort) -> Query {
        Query::list(&CollectionName::private("notes"), ids, order, None)
    }

    /// Otherwise a forged token could reach documents outside of the range.
    #[test]
    fn a_token_from_elsewhere_does_not_widen_a_range() {
        let range = || Range::default().start_at(id(b"c")).before(id(b"f"));
        let after = |id: &[u8], order| {
            let token = Page::default().token(&IdRange::position(id, order));
            let query = list(&range(), order);
            query.as_list().unwrap().ids_after(Some(token)).unwrap()
        };
        assert_eq!(after(b"a", Sort::Ascending), range());
        assert_eq!(after(b"c", Sort::Ascending), range().after(id(b"c")));
        assert_eq!(after(b"x", Sort::Descending), range());
        assert_eq!(after(b"d\0", Sort::Descending), range().before(id(b"d\0")));
    }

    /// Otherwise the permission to count would reveal contents, and any query could escape its scan budget.
    #[test]
    fn the_flag_does_not_make_another_query_a_list() {
        let all = || list(&Range::default(), Sort::Ascending);
        assert!(all().as_counted_list(&Aggregate::Count.into()).is_some());
        let sum = Aggregate::Sum(vec!["votes".into()]);
        assert!(all().as_counted_list(&sum.into()).is_none());
        let bound = Test::Compare(Less, Literal::Key(vec![1].into()));
        let filtered = all().and(Filter::Field(vec!["votes".into()], bound));
        assert!(filtered.as_list().is_none());
        let mut sorted = all();
        sorted.order.push(Order {
            path: vec!["votes".into()],
            descending: true,
        });
        assert!(sorted.as_list().is_none());
    }
}
