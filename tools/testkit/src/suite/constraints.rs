//! Conformance tests of document expiry, foreign keys, `include` and joins.

use bonsaidb_core::Error;
use bonsaidb_core::find::Findable;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Ref, SerializedCollection};
use bonsaidb_macros::twin;

use super::Schemas;
use super::schema::Folder;

behaviours! { $ constraints:
    a_reference_to_a_missing_document_is_refused,
    a_deletion_cascades_and_clears,
    an_expired_document_is_absent_and_then_deleted,
    referenced_documents_are_included,
    a_query_follows_references_in_both_directions,
}

fn folder(parent: Option<u64>, links: &[u64]) -> Folder {
    Folder {
        parent: parent.map(Ref::new),
        links: links.iter().copied().map(Ref::new).collect(),
        until: None,
    }
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncStorageConnection;

    use super::*;
    use crate::suite::{AsyncFixture, pause_async};

    /// Folder 1 contains folder 2, and folder 3 links to both.
    async fn folders_async<F: AsyncFixture>(fixture: &F) -> F::Database {
        let storage = fixture.open(Schemas::Current).await;
        let db = storage
            .create_database::<Folder>("folders", false)
            .await
            .unwrap();
        Folder::push_all_async(
            [
                folder(None, &[]),
                folder(Some(1), &[]),
                folder(None, &[2, 1]),
            ],
            &db,
        )
        .await
        .unwrap();
        db
    }

    pub async fn a_reference_to_a_missing_document_is_refused<F: AsyncFixture>(fixture: &F) {
        let db = folders_async(fixture).await;
        let refused = folder(None, &[1, 9]).push_into_async(&db).await;
        assert_error!(
            refused.map_err(Error::from),
            Error::ReferenceNotFound(broken) if broken.field == "links"
        );
    }

    pub async fn a_deletion_cascades_and_clears<F: AsyncFixture>(fixture: &F) {
        let db = folders_async(fixture).await;
        let root = Folder::get_async(&1, &db).await.unwrap().unwrap();
        root.delete_async(&db).await.unwrap();
        let rest = Folder::all_async(&db).query().await.unwrap();
        assert_eq!(rest.len(), 1);
        assert_eq!(rest[0].contents, Folder::default());
    }

    pub async fn an_expired_document_is_absent_and_then_deleted<F: AsyncFixture>(fixture: &F) {
        let db = folders_async(fixture).await;
        let mut root = Folder::get_async(&1, &db).await.unwrap().unwrap();
        root.contents.until = Some(Timestamp::MIN);
        root.update_async(&db).await.unwrap();
        let found = Folder::get_async(&1, &db).await.unwrap();
        assert!(found.is_none());
        let updated = root.update_async(&db).await;
        assert_error!(updated, Error::DocumentNotFound(..));
        for _ in 0..10_000 {
            if Folder::get_async(&2, &db).await.unwrap().is_none() {
                return;
            }
            pause_async().await;
        }
        panic!("the expiry has not cascaded");
    }

    pub async fn a_query_follows_references_in_both_directions<F: AsyncFixture>(fixture: &F) {
        let db = folders_async(fixture).await;
        let groups = Folder::find_async(&db)
            .group_by(|f| f.referrers::<Folder>(|other| other.links).count());
        assert_eq!(groups.count().await.unwrap(), [(0, 1), (1, 2)]);
        let linking = Folder::find_async(&db).filter(|f| f.links.any(|link| link.parent.eq(1)));
        assert_eq!(linking.delete().await.unwrap(), 1);
    }

    pub async fn referenced_documents_are_included<F: AsyncFixture>(fixture: &F) {
        let db = folders_async(fixture).await;
        let query = Folder::find_async(&db).include(|f| (f.parent, f.links));
        let rows = query.documents().await.unwrap();
        let ids = rows.into_iter().map(|(_, (parent, links))| {
            (
                parent.map(|one| one.header.id),
                links.iter().map(|one| one.header.id).collect(),
            )
        });
        assert_eq!(
            ids.collect::<Vec<(_, Vec<_>)>>(),
            [(None, vec![]), (Some(1), vec![]), (None, vec![2, 1])]
        );
    }
}
