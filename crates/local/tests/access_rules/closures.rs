//! The queries of closures, with their own writes.

use bonsaidb_core::Result;
use bonsaidb_core::document::{DocumentId, Revision};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::write::reads::{
    ClosureRead, Output, OwnWrite, QueryRead, Read,
};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::config::{Builder, StorageConfiguration};

use super::fixture::{
    ANN, EVE, Issue, Member, Role, Star, Team, fails, issue, member, open, open_with,
};

const JOINED: &str = "until the commit";

/// Regression: it silently omitted them.
#[test]
fn a_query_is_refused_after_a_write_to_a_new_scope() {
    let [_, ann, ..] = open();
    let counted = ann.transact(|tx| {
        let team = Team::default().push_into(tx)?.header.id;
        let id = issue(team, "in a new team").push_into(tx)?.header.id;
        fails(Team::find(tx).count(), JOINED);
        fails(Issue::find(tx).count(), JOINED);
        fails(Issue::find(tx).documents(), JOINED);
        assert_eq!(Star::find(tx).count()?, 0);
        Issue::delete(&id, tx)?;
        Issue::find(tx).count()
    });
    assert_eq!(counted.unwrap(), 1);
}

/// Regression: it silently omitted the stored documents of that scope.
#[test]
fn a_query_is_refused_after_the_user_joins_a_scope() -> Result<()> {
    let [db, ann, ..] = open();
    let join = |user, team| {
        ann.transact(|tx| {
            assert_eq!(Issue::find(tx).count()?, 1);
            member(user, team, Role::Guest).push_into(tx)?;
            Issue::find(tx).count()
        })
    };
    fails(join(ANN, 2), JOINED);
    assert_eq!([join(EVE, 1)?, join(ANN, 1)?], [1, 1]);
    assert_eq!(Member::find(&db).count()?, 5);
    Ok(())
}

/// Regression: the index entries of a hidden document counted towards the memory limit, if an own write claimed to replace it.
#[test]
fn a_forged_own_write_tells_nothing_of_a_hidden_document() {
    let [_, ann, ..] = open_with(StorageConfiguration::default().memory_bytes(8 << 20));
    let fits = |id: u64, bytes: usize| {
        let write = |id, new, is_stored| OwnWrite {
            id: DocumentId::from_u64(id),
            new,
            is_stored,
        };
        let filler = issue(1, &"x".repeat(bytes));
        let filler = <Issue as SerializedCollection>::serialize(&filler).unwrap();
        let read = Read::Query(Box::new(QueryRead {
            joined_writes: Vec::new(),
            query: Issue::find(&ann).filter(|i| i.author.eq(ANN)).into_query(),
            output: Output::Rows(Projection::Headers),
            writes: vec![
                write(id, None, true),
                write(9, Some((Revision::new(b""), filler.into())), false),
            ],
        }));
        let request = Request::ClosureRead(Box::new(ClosureRead::first(read)));
        ann.call(request).is_ok()
    };
    let sizes = (0..256)
        .map(|step| (16 << 20) - 32 * (256 - step))
        .collect::<Vec<_>>();
    let fitting = sizes.partition_point(|bytes| fits(3, *bytes));
    assert!((1..sizes.len()).contains(&fitting));
    assert!(fits(2, sizes[fitting - 1]));
}
