//! Writes keep what their writer does not know, or are refused.
//!
//! Regression: after a rollback or a rename, the update of one field erased the values of another in all documents.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{Connection, Session, SessionAuthentication, StorageConnection};
use bonsaidb_core::document::{CollectionDocument, DocumentId};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::internal::expr::syntax::{Update, UpdateStep};
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection, unknown_fields};
use bonsaidb_core::transaction::{Transact, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, StorageNonBlocking};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

macro_rules! release {
    ($name:ident $([$($option:tt)*])? { $($field:tt)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "contacts" $(, $($option)*)?)]
        struct $name { calls: u32, $($field)* }
    };
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct OldAddress {
    zip: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Address {
    zip: u32,
    floor: Option<u32>,
}

release!(Old {
    home: OldAddress,
    former: Vec<OldAddress>,
    #[references(on_delete = clear)]
    host: Option<Ref<Old>>,
});
release!(New {
    home: Address,
    former: Vec<Address>,
    #[references(on_delete = clear)]
    host: Option<Ref<New>>,
    tel: Option<u32>,
});

pub fn open<S: Schema>(folder: &TempDir) -> Database {
    Database::open::<S>(StorageConfiguration::new(folder)).unwrap()
}

/// Returns the folder of a program that has opened as `Earlier`, and then stored document 1.
pub fn folder_with<Earlier: Schema, C>(contents: C) -> TempDir
where
    C: SerializedCollection<Contents = C, PrimaryKey = u64> + std::fmt::Debug + 'static,
{
    let folder = tempfile::tempdir().unwrap();
    drop(open::<Earlier>(&folder));
    contents.insert_into(&1, &open::<C>(&folder)).unwrap();
    folder
}

pub fn first<C: SerializedCollection<PrimaryKey = u64>>(db: &Database) -> CollectionDocument<C> {
    C::get(&1, db).unwrap().unwrap()
}

fn contact() -> New {
    let address = |zip| Address {
        zip,
        floor: Some(zip),
    };
    New {
        calls: 0,
        home: address(1),
        former: vec![address(2), address(3)],
        host: None,
        tel: Some(555),
    }
}

#[track_caller]
pub fn refused<T, E: Into<Error>>(field: &str, result: Result<T, E>) {
    match result.map(drop).map_err(Into::into) {
        Err(Error::NewerDocument(newer)) => assert_eq!(newer.unknown_fields, [field]),
        other => panic!("{other:?}"),
    }
}

#[test]
fn every_typed_write_keeps_the_fields_of_a_newer_release() {
    let folder = folder_with::<Old, _>(contact());
    let db = open::<Old>(&folder);
    let next = || {
        let mut old = first::<Old>(&db);
        old.contents.calls += 1;
        old
    };
    Old::update_fields(&1, &db, |c| c.calls.increment(1)).unwrap();
    Old::find(&db).update(|c| c.calls.increment(1)).unwrap();
    let changes = vec![UpdateStep::MergePatch(r#"{"calls": 3}"#.into())];
    let patch = Mutation::Update(Update { changes });
    let patch = Modification::new(Target::Id(DocumentId::from_u64(1)), patch);
    patch.apply(Old::collection_name(), &db).unwrap();
    let mut whole = next();
    whole.update(&db).unwrap();
    assert_eq!(whole.header, first::<Old>(&db).header);
    whole.modify(&db, |c| c.contents.calls += 1).unwrap();
    next().contents.overwrite_into(&1, &db).unwrap();
    let mut transaction = Transaction::new();
    next().update_in_transaction(&mut transaction).unwrap();
    transaction.apply(&db).unwrap();
    db.transact(|tx| Old::find(tx).update(|c| c.calls.increment(1)))
        .unwrap();
    db.transact(|tx| tx.get_mut::<Old>(&1).map(|c| c.calls += 1))
        .unwrap();
    let whole = next().contents;
    db.transact(|tx| Ok(whole.clone().overwrite_into(&1, tx)?))
        .unwrap();

    let host = Old::default().push_into(&db).unwrap();
    let mut guest = next();
    guest.contents.host = Some(Ref::new(host.header.id));
    guest.update(&db).unwrap();
    host.delete(&db).unwrap();
    drop(db);
    let expected = New {
        calls: 11,
        ..contact()
    };
    assert_eq!(first::<New>(&open::<New>(&folder)).contents, expected);
}

#[test]
fn raw_bytes_and_a_new_document_under_a_deleted_id_inherit_nothing() {
    let writes: [fn(&Database); 2] = [
        |db| {
            let mut raw = first::<Old>(db).to_document().unwrap();
            db.collection::<Old>().update(&mut raw).unwrap();
        },
        |db| {
            db.transact(|tx| {
                Old::delete(&1, tx)?;
                Ok(Old::default().insert_into(&1, tx)?)
            })
            .unwrap();
        },
    ];
    for write in writes {
        let folder = folder_with::<Old, _>(contact());
        let db = open::<Old>(&folder);
        write(&db);
        assert_eq!(unknown_fields::<Old>(&db).unwrap(), [""; 0]);
    }
}

#[test]
fn equal_elements_keep_their_fields_and_an_older_release_cannot_change_one() {
    let folder = folder_with::<Old, _>(contact());
    let db = open::<Old>(&folder);
    let mut old = first::<Old>(&db);
    old.contents.former[0].zip = 9;
    refused("former.floor", old.update(&db));
    let in_closure = |edit: fn(&mut Old)| db.transact(|tx| tx.get_mut::<Old>(&1).map(edit));
    refused("former.floor", in_closure(|c| c.former[0].zip = 9));
    in_closure(|c| c.former.reverse()).unwrap();
    in_closure(|c| c.former.insert(0, OldAddress { zip: 4 })).unwrap();
    in_closure(|c| c.former.truncate(2)).unwrap();
    drop(db);
    let former = first::<New>(&open::<New>(&folder)).contents.former;
    let floors = former.iter().map(|one| (one.zip, one.floor));
    assert_eq!(floors.collect::<Vec<_>>(), [(4, None), (3, Some(3))]);
}

#[test]
fn a_changed_element_loses_what_the_latest_release_has_removed() {
    let folder = folder_with::<New, _>(contact());
    let db = open::<Old>(&folder);
    first::<Old>(&db)
        .modify(&db, |c| c.contents.former[0].zip = 9)
        .unwrap();
    drop(db);
    let former = first::<New>(&open::<New>(&folder)).contents.former;
    assert_eq!([former[0].floor, former[1].floor], [None, Some(3)]);
}

#[test]
fn removed_names_are_erased_by_a_rewrite() {
    release!(Erasing [removed = ["tel", "former.floor"]] {
        home: OldAddress,
        former: Vec<OldAddress>,
    });
    let folder = folder_with::<New, _>(contact());
    let db = open::<Erasing>(&folder);
    Erasing::update_fields(&1, &db, |c| c.calls.increment(1)).unwrap();
    assert_eq!(
        unknown_fields::<Erasing>(&db).unwrap(),
        ["home.floor", "host"]
    );
}

release!(Tel { tel: Option<u32> });
release!(Phone { #[serde(alias = "tel")] phone: Option<u32> });

#[test]
fn values_outlive_a_release_that_lacks_their_name() {
    // Another type, or opening would refuse it as a rename.
    release!(Other { phone: Option<String> });
    let folder = folder_with::<Tel, _>(Tel {
        calls: 0,
        tel: Some(5),
    });
    assert_eq!(
        Other::find(&open::<Other>(&folder))
            .update(|c| c.calls.increment(1))
            .unwrap(),
        1
    );
    let db = open::<Tel>(&folder);
    // With `phone` beside `tel`, the alias could not read it.
    assert_eq!(
        first::<Phone>(&db).contents,
        Phone {
            calls: 1,
            phone: Some(5)
        }
    );
}

#[test]
fn an_older_release_does_not_write_over_a_renamed_field() {
    let folder = folder_with::<Tel, _>(Tel {
        calls: 0,
        tel: Some(5),
    });
    Phone::update_fields(&1, &open::<Phone>(&folder), |c| c.phone.set(Some(6))).unwrap();
    let db = open::<Tel>(&folder);
    // It cannot read the document, so only its blind writes reach the merge.
    let overwritten = Tel::default().overwrite_into(&1, &db);
    refused("phone", overwritten.map_err(Error::from));
    let update = Tel::find(&db).update(|c| c.tel.set(Some(7)));
    refused("tel", update);
    let updated = Tel::find(&db).update(|c| c.calls.increment(2));
    assert_eq!(updated.unwrap(), 1);
    drop(db);
    let db = open::<Phone>(&folder);
    assert_eq!(
        first::<Phone>(&db).contents,
        Phone {
            calls: 2,
            phone: Some(6)
        }
    );
}

#[test]
fn a_captured_variant_is_kept_or_the_write_is_refused() {
    #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
    enum OldKind {
        #[default]
        Friend,
        #[serde(other)]
        Other,
    }
    #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
    enum Kind {
        #[default]
        Friend,
        Family,
        #[serde(other)]
        Other,
    }
    release!(Before { kind: OldKind });
    release!(After { kind: Kind });

    let folder = folder_with::<Before, _>(After {
        calls: 0,
        kind: Kind::Family,
    });
    let db = open::<Before>(&folder);
    let in_closure = |edit: fn(&mut Before)| db.transact(|tx| tx.get_mut::<Before>(&1).map(edit));
    refused("kind.Family", first::<Before>(&db).update(&db));
    refused("kind.Family", in_closure(|c| c.kind = OldKind::Friend));
    refused(
        "kind.Family",
        Before::update_fields(&1, &db, |c| c.kind.set(OldKind::Friend)),
    );
    Before::update_fields(&1, &db, |c| c.calls.increment(1)).unwrap();
    in_closure(|c| c.calls += 1).unwrap();
    assert_eq!(
        first::<After>(&db).contents,
        After {
            calls: 2,
            kind: Kind::Family
        }
    );
}

#[test]
#[cfg(feature = "access")]
fn a_validator_keeps_unknown_fields_and_no_session_changes_them() {
    use std::collections::BTreeMap;

    use bonsaidb_core::access::Write;

    release!(Counted [validate = Self::validate] { notes: BTreeMap<u8, u8> });
    release!(Later { notes: BTreeMap<u8, u8>, tel: Option<u32> });
    impl Counted {
        #[allow(clippy::unnecessary_wraps)] // the signature of a validator
        fn validate(&mut self, _: Option<&Self>, _: &mut Write<'_>) -> Result<(), Error> {
            self.calls += 1;
            Ok(())
        }
    }

    let later = |calls, tel| Later {
        calls,
        notes: BTreeMap::new(),
        tel: Some(tel),
    };
    let folder = folder_with::<Counted, _>(later(0, 5));
    let session = Session {
        id: None,
        authentication: SessionAuthentication::None,
        permissions: Permissions::allow_all(),
    };
    let storage = open::<Counted>(&folder)
        .storage()
        .assume_session(session)
        .unwrap();
    let db = storage.database::<Counted>("default").unwrap();
    Counted::update_fields(&1, &db, |c| c.calls.increment(1)).unwrap();
    first::<Counted>(&db)
        .modify(&db, |c| c.contents.calls += 1)
        .unwrap();
    db.transact(|tx| tx.get_mut::<Counted>(&1).map(|c| c.calls += 1))
        .unwrap();
    let changed = later(0, 6).overwrite_into(&1, &db).unwrap_err().error;
    assert!(matches!(changed, Error::Refused(_)), "{changed}");
    assert_eq!(first::<Later>(&db).contents, later(6, 5));
}

#[test]
fn an_element_does_not_get_the_field_of_one_whose_value_it_takes() {
    let mut new = contact();
    new.former[0].floor = None;
    let folder = folder_with::<Old, _>(new);
    let db = open::<Old>(&folder);
    let mut old = first::<Old>(&db);
    old.contents.former = vec![OldAddress { zip: 3 }, OldAddress { zip: 4 }];
    refused("former.floor", old.update(&db));
    // Its `None` is no loss.
    old.contents.former = vec![OldAddress { zip: 9 }, OldAddress { zip: 3 }];
    old.update(&db).unwrap();
}

#[test]
fn a_rollback_does_not_erase_a_removed_name_that_is_in_use_again() {
    release!(Erasing [removed = ["tel"]] {});
    let folder = folder_with::<Erasing, _>(Tel {
        calls: 0,
        tel: Some(5),
    });
    let db = open::<Erasing>(&folder);
    Erasing::update_fields(&1, &db, |c| c.calls.increment(1)).unwrap();
    Erasing { calls: 2 }.overwrite_into(&1, &db).unwrap();
    db.transact(|tx| tx.get_mut::<Erasing>(&1).map(|c| c.calls += 1))
        .unwrap();
    assert_eq!(
        first::<Tel>(&db).contents,
        Tel {
            calls: 3,
            tel: Some(5)
        }
    );
}

#[test]
fn a_session_that_may_not_get_learns_no_hash_of_kept_fields() {
    use bonsaidb_core::permissions::Statement;
    use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};

    let folder = folder_with::<Old, _>(contact());
    let overwrite = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Overwrite));
    let session = Session {
        id: None,
        authentication: SessionAuthentication::None,
        permissions: Permissions::from(vec![Statement::for_any().allowing(&overwrite)]),
    };
    let storage = open::<Old>(&folder).storage().assume_session(session);
    let db = storage.unwrap().database::<Old>("default").unwrap();
    let hash = |id| {
        Old::default()
            .overwrite_into(&id, &db)
            .unwrap()
            .header
            .revision
            .sha256
    };
    assert_eq!(hash(1_u64), [0; 32]);
    assert_ne!(hash(2), [0; 32]);
}
