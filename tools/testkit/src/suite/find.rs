//! Conformance tests of queries by filter.

use bonsaidb_core::Error;
use bonsaidb_core::find::{Findable, average, count, max};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::schema::Named;

behaviours! { $ find:
    pages_and_streams_continue_each_other,
    aggregates_run_at_the_data,
    a_natural_id_needs_no_scan,
}

/// Returns `count` documents with ascending names of this length, and the sizes 0, 1, 2, 0 and so on.
fn samples(count: u32, length: usize) -> Vec<Named> {
    (0..count)
        .map(|number| Named {
            name: format!("{number:0length$}"),
            size: number % 3,
        })
        .collect()
}

#[twin]
mod behaviours_async {
    use super::*;
    use crate::suite::{AsyncFixture, basic_async};

    pub async fn pages_and_streams_continue_each_other<F: AsyncFixture>(fixture: &F) {
        let (db, mut expected) = (basic_async(fixture).await, samples(60, 2_000));
        for named in expected.clone() {
            named.push_into_async(&db).await.unwrap();
        }
        expected.retain(|named| named.size > 0);
        expected.sort_by_key(|named| named.size);
        let query = Named::find_async(&db)
            .filter(|n| n.size.gt(0))
            .order_by(|n| n.size.desc());
        let page = query.clone().page(20, None).await.unwrap();
        let mut seen = page.items;
        let mut stream = query.clone().after(&page.next).stream().await.unwrap();
        for _ in 0..15 {
            seen.push(stream.next().await.unwrap().unwrap());
        }
        let page = query.page(5, stream.token()).await.unwrap();
        assert_eq!(page.next, None);
        assert!(
            seen.into_iter()
                .chain(page.items)
                .map(|named| named.contents)
                .rev()
                .eq(expected)
        );
        let other = Named::find_async(&db).page(5, stream.token()).await;
        assert!(matches!(other, Err(Error::InvalidRequest(_))));
    }

    pub async fn aggregates_run_at_the_data<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for named in samples(8, 1) {
            named.push_into_async(&db).await.unwrap();
        }
        let all = || Named::find_async(&db);
        assert_eq!(all().sum(|n| n.size).await.unwrap(), 7);
        let several = all()
            .aggregate(|n| (count(), max(n.name), average(n.size)))
            .await;
        assert_eq!(several.unwrap(), (8, Some("7".to_owned()), Some(0.875)));
        assert_eq!(
            all().group_by(|n| n.size).count().await.unwrap(),
            [(0, 3), (1, 3), (2, 2)]
        );
        assert!(!all().filter(|n| n.size.eq(3)).exists().await.unwrap());
        assert!(matches!(
            all().scan_budget(1).sum(|n| n.size).await,
            Err(Error::LimitExceeded(_))
        ));
    }

    pub async fn a_natural_id_needs_no_scan<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for named in samples(8, 1) {
            named.push_into_async(&db).await.unwrap();
        }
        let query = Named::find_async(&db)
            .filter(|n| n.name.ge("6"))
            .order_by(|n| n.name.desc())
            .require_index();
        assert_eq!(query.clone().explain().await.unwrap().documents_read, 2);
        assert_eq!(
            query.select(|n| (n.name, n.size)).first().await.unwrap(),
            Some(("7".to_owned(), 1))
        );
        let scan = Named::find_async(&db)
            .filter(|n| n.size.eq(1))
            .require_index()
            .count()
            .await;
        assert!(scan.unwrap_err().to_string().contains("#[index(size)]"));
    }
}
