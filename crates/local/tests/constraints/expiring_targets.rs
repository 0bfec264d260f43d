//! Tests of foreign keys whose targets or referring documents expire, and of the size limit of cascades.

use bonsaidb_core::schema::Ref;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Schema)]
#[schema(name = "trials", collections = [Plan, Trial, File])]
struct Trials;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "plans")]
struct Plan;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "trials")]
struct Trial {
    #[expires]
    until: SystemTime,
    #[references]
    plan: Ref<Plan>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "files")]
struct File {
    #[references(on_delete = cascade)]
    owner: Option<Ref<Trial>>,
    #[references(on_delete = cascade)]
    folder: Option<Ref<Self>>,
    #[references(on_delete = clear)]
    viewer: Option<Ref<Trial>>,
}

fn trial(id: u64, until: SystemTime) -> Operation {
    put(
        id,
        &Trial {
            until,
            plan: Ref::new(1),
        },
    )
}

fn file(id: u64, [owner, folder, viewer]: [Option<u64>; 3]) -> Operation {
    put(
        id,
        &File {
            owner: owner.map(Ref::new),
            folder: folder.map(Ref::new),
            viewer: viewer.map(Ref::new),
        },
    )
}

/// Returns a database with trial 1, which owns file 1 and views file 2.
fn filled(configuration: StorageConfiguration) -> Database {
    let db = open::<Trials>(configuration);
    apply(
        &db,
        [
            put(1, &Plan),
            trial(1, future()),
            file(1, [Some(1), None, None]),
            file(2, [None, None, Some(1)]),
        ],
    )
    .unwrap();
    db
}

#[test]
fn a_new_document_inherits_no_references_from_an_expired_one() {
    let db = filled(in_memory());
    let _paused = pause_deletions(&db);
    apply(&db, [trial(1, past())]).unwrap();
    refused(
        apply(&db, [file(3, [Some(1), None, None])]),
        "does not exist",
    );
    apply(&db, [file(3, [Some(1), None, None]), trial(1, future())]).unwrap();
    assert_eq!(ids::<File>(&db), [2, 3]);
    assert_eq!(File::get(&2, &db).unwrap().unwrap().contents.viewer, None);
}

/// A path tested the closure's own writes for expiry only if a stored document had expired too.
#[test]
fn a_path_finds_no_target_that_its_closure_has_expired() {
    use bonsaidb_core::transaction::Transact;

    let counts = filled(in_memory()).transact(|tx| {
        let owned = || {
            File::find(tx)
                .filter(|file| file.owner.target().exists())
                .count()
        };
        let before = owned()?;
        Trial {
            until: past(),
            plan: Ref::new(1),
        }
        .overwrite_into(&1, tx)?;
        Ok([before, owned()?])
    });
    assert_eq!(counts.unwrap(), [1, 0]);
}

#[test]
fn an_expired_document_restricts_nothing() {
    let db = filled(in_memory());
    let _paused = pause_deletions(&db);
    apply(
        &db,
        [trial(1, past()), trial(2, past()), trial(3, future())],
    )
    .unwrap();
    refused(
        apply(&db, [delete::<Plan>(1, &db)]),
        "document 3 of `private.trials`",
    );
    apply(&db, [trial(3, past()), delete::<Plan>(1, &db)]).unwrap();
    assert_eq!((stored::<Trial>(&db), ids::<File>(&db)), (0, vec![2]));
}

#[test]
fn a_huge_cascade_is_refused_but_expires_in_batches() {
    let db = filled(in_memory().memory_bytes(8 << 20));
    let limit = db.access().engine.store.memory().bytes() as u64 / 2_048;
    apply(
        &db,
        (3..limit + 10).map(|id| file(id, [None, Some(1), None])),
    )
    .unwrap();
    let error = apply(&db, [delete::<Trial>(1, &db)]).unwrap_err();
    assert!(
        matches!(&error, Error::LimitExceeded(text) if text.contains("`folder`")),
        "{error}"
    );
    let recreation = [delete::<File>(1, &db), file(1, [Some(1), None, None])];
    refused(apply(&db, recreation), "`folder`");
    assert_eq!(stored::<File>(&db) as u64, limit + 9);
    apply(&db, [trial(1, past())]).unwrap();
    wait_until(|| stored::<Trial>(&db) == 0);
    assert_eq!(ids::<File>(&db), [2]);
    assert_eq!(db.verify().unwrap(), []);
}

#[test]
fn a_document_that_cannot_be_deleted_stops_no_others() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "seats", natural_id = self.trial.map(Ref::into_id).or(Some(0)))]
    struct Seat {
        #[references(on_delete = clear)]
        trial: Option<Ref<Trial>>,
    }

    #[derive(Schema)]
    #[schema(name = "seats", collections = [Plan, Trial, Seat])]
    struct Seats;

    let db = open::<Seats>(in_memory());
    apply(
        &db,
        [
            put(1, &Plan),
            trial(5, future()),
            put(
                5,
                &Seat {
                    trial: Some(Ref::new(5)),
                },
            ),
        ],
    )
    .unwrap();
    refused(apply(&db, [delete::<Trial>(5, &db)]), "cannot be cleared");
    apply(&db, (1..30).map(|id| trial(id, past()))).unwrap();
    wait_until(|| stored::<Trial>(&db) == 1);
    assert!(ids::<Trial>(&db).is_empty());
}

#[test]
fn a_restriction_below_an_expiry_is_refused() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "locks")]
    struct Lock {
        #[references]
        file: Ref<File>,
    }

    #[derive(Schema)]
    #[schema(name = "locked", collections = [Plan, Trial, File, Lock])]
    struct Locked;

    refused(
        Database::open::<Locked>(in_memory()),
        "`private.locks` refers to `private.files`, and would forbid the expiry of \
         `private.trials`",
    );
}
