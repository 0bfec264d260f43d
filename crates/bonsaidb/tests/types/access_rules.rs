//! An older client under access rules, with and without shards. No answer depends on a hidden document, and its writes keep the
//! fields that it lacks.

use std::time::Duration;

use bonsaidb::core::Error;
use bonsaidb::core::serialization::to_vec;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{Served, refused};

const WAIT: Duration = Duration::from_secs(60);

macro_rules! release {
    ($name:ident $([$option:ident])? { $($field:tt)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "notes", validate = Self::validate $(, $option)?)]
        #[access(scope = user, read = owner, write = owner)]
        #[index(user, views)]
        struct $name { user: u64, views: u32, is_checked: bool, $($field)* }

        impl $name {
            #[allow(clippy::unnecessary_wraps)] // the signature of a validator
            fn validate(
                &mut self,
                _: Option<&Self>,
                _: &mut bonsaidb::core::access::Write<'_>,
            ) -> Result<(), Error> {
                self.is_checked = true;
                Ok(())
            }
        }
    };
}
release!(Old { tel: Option<u32> });
release!(New {
    #[serde(alias = "tel", skip_serializing_if = "Option::is_none")]
    phone: Option<u32>,
    color: Option<u32>,
});

/// Ann has note 1, which has a color. Note 2 belongs to Eve, and has the renamed field.
fn open(server: &Served) -> (u64, impl Connection, impl Connection) {
    let [(user, ann), (other, eve)] = ["ann", "eve"].map(|name| server.user(name));
    let [new, eve] = [&ann, &eve].map(|client| client.database::<New>("work").unwrap());
    for (id, user, phone, db) in [(1, user, None, &new), (2, other, Some(5), &eve)] {
        let note = New {
            user,
            phone,
            color: Some(3),
            ..New::default()
        };
        note.insert_into(&id, db).unwrap();
    }
    (user, ann.database::<Old>("work").unwrap(), new)
}

#[test]
fn no_refusal_depends_on_a_hidden_document() {
    for shards in [1, 3] {
        let server = Served::with_rules::<New>(shards);
        let (user, db, _) = &open(&server);
        let find = || Old::find(db);
        assert_eq!(Old::get(&2, db).unwrap(), None);
        assert_eq!(Old::get_multiple(&[1, 2], db).unwrap().len(), 1);
        assert_eq!(Old::all(db).query().unwrap().len(), 1);
        assert_eq!(find().stream().unwrap().map(Result::unwrap).count(), 1);
        assert_eq!(find().watch().next_timeout(WAIT).unwrap().unwrap().len(), 1);
        let updated = Old::update_fields(&2, db, |n| n.views.set(1));
        assert!(
            matches!(updated, Err(Error::DocumentNotFound(..))),
            "{updated:?}"
        );
        let note = Old {
            user: *user,
            ..Old::default()
        };
        let replaced = note.overwrite_into(&2, db).map_err(Error::from);
        assert!(
            matches!(replaced, Err(Error::DocumentConflict(..))),
            "{replaced:?}"
        );
        refused("`tel`", find().filter(|n| n.tel.is_none()).count());
        if shards == 1 {
            assert_eq!(db.transact(|tx| Old::get(&2, tx)).unwrap(), None);
            let found = db.transact(|tx| Old::find(tx).documents());
            assert_eq!(found.unwrap().len(), 1);
            assert_eq!(find().delete_returning().unwrap().len(), 1);
        }
    }
}

#[test]
fn a_visible_document_is_refused_on_each_path() {
    for shards in [1, 3] {
        let server = Served::with_rules::<New>(shards);
        let (user, db, new) = &open(&server);
        let mut live = Old::find(db).watch();
        live.next_timeout(WAIT).unwrap().unwrap();
        New::update_fields(&1, new, |n| n.phone.set(7)).unwrap();
        refused("`tel`", live.next_timeout(WAIT));
        refused("`tel`", Old::get(&1, db));
        refused("`tel`", Old::get_multiple(&[1, 2], db));
        refused("`tel`", Old::find(db).documents());
        refused("`tel`", Old::update_fields(&1, db, |n| n.views.set(1)));
        let note = Old {
            user: *user,
            ..Old::default()
        };
        refused("phone", note.overwrite_into(&1, db));
        if shards == 1 {
            refused("`tel`", db.transact(|tx| Old::get(&1, tx)));
            refused("`tel`", db.transact(|tx| Old::find(tx).documents()));
        }
        let note = New::get(&1, new).unwrap().unwrap().contents;
        assert_eq!((note.views, note.phone), (0, Some(7)));
    }
}

#[test]
fn a_write_that_a_validator_changes_keeps_unknown_fields() {
    for shards in [1, 3] {
        let server = Served::with_rules::<New>(shards);
        let (user, db, new) = &open(&server);
        let check = |views| {
            let note = New::get(&1, new).unwrap().unwrap().contents;
            assert_eq!(
                (note.views, note.color, note.is_checked),
                (views, Some(3), true)
            );
        };
        let note = Old {
            user: *user,
            views: 1,
            ..Old::default()
        };
        let mut note = note.overwrite_into(&1, db).unwrap();
        check(1);
        note.contents.views = 2;
        note.update(db).unwrap();
        check(2);
        Old::update_fields(&1, db, |n| n.views.increment(1)).unwrap();
        check(3);
        if shards == 1 {
            db.transact(|tx| tx.get_mut::<Old>(&1).map(|n| n.views += 1))
                .unwrap();
            check(4);
            db.transact(|tx| Old::find(tx).update(|n| n.views.increment(1)))
                .unwrap();
            check(5);
            db.transact(|tx| Ok(note.contents.clone().overwrite_into(&1, tx)?))
                .unwrap();
            check(2);
        }
    }
}

#[test]
fn an_older_user_does_not_move_a_struct_with_a_new_field() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Line {
        count: u32,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Priced {
        count: u32,
        #[serde(default)]
        price: u32,
    }
    release!(Before { open: Vec<Line>, done: Vec<Line> });
    release!(After { open: Vec<Priced>, done: Vec<Priced> });

    let server = Served::with_rules::<After>(1);
    let (user, client) = server.user("ann");
    let new = client.database::<After>("work").unwrap();
    let old = client.database::<Before>("work").unwrap();
    let note = After {
        user,
        open: vec![Priced { count: 1, price: 3 }],
        ..After::default()
    };
    note.insert_into(&1, &new).unwrap();
    let finish = |note: &mut Before| note.done.append(&mut note.open);
    let mut note = Before::get(&1, &old).unwrap().unwrap();
    finish(&mut note.contents);
    refused("open.price", note.update(&old));
    refused(
        "open.price",
        old.transact(|tx| tx.get_mut::<Before>(&1).map(finish)),
    );
}

#[test]
fn a_user_stores_no_field_that_the_validator_cannot_see() {
    release!(Colored { tel: Option<u32>, color: Option<u32> });

    let server = Served::with_rules::<Old>(1);
    let (user, client) = server.user("ann");
    let note = Colored {
        user,
        color: Some(3),
        ..Colored::default()
    };
    let db = client.database::<Colored>("work").unwrap();
    let error = note.push_into(&db).unwrap_err().error;
    assert!(error.to_string().contains("color"), "{error}");
}

#[test]
fn a_newer_program_writes_while_its_new_fields_have_their_defaults() {
    fn pair() -> Vec<u8> {
        vec![1, 2]
    }
    release!(Tagged {
        tel: Option<u32>,
        color: Option<u32>,
        #[serde(default = "pair")]
        tags: Vec<u8>,
    });

    let server = Served::with_rules::<Old>(1);
    let (user, client) = server.user("ann");
    let db = client.database::<Tagged>("work").unwrap();
    let mut note = Tagged {
        user,
        tags: pair(),
        ..Tagged::default()
    }
    .push_into(&db)
    .unwrap();
    note.contents.views = 1;
    note.update(&db).unwrap();
    let stored = Tagged::get(&note.header.id, &db).unwrap().unwrap().contents;
    assert_eq!((stored.views, stored.tags), (1, pair()));
    for tags in [Vec::new(), vec![2, 1]] {
        note.contents.tags = tags;
        let error = note.update(&db).unwrap_err();
        assert!(error.to_string().contains("tags"), "{error}");
    }
}

#[test]
fn a_validator_does_not_hide_that_raw_bytes_drop_a_protected_field() {
    release!(Before [protect_unknown_fields] {});
    release!(After [protect_unknown_fields] { color: Option<u32> });
    let server = Served::with_rules::<After>(1);
    let (user, ann) = server.user("ann");
    let old = ann.database::<Before>("work").unwrap();
    let new = ann.database::<After>("work").unwrap();
    let color = Some(3);
    let note = After {
        user,
        color,
        ..After::default()
    };
    note.insert_into(&1, &new).unwrap();

    let notes = old.collection::<Before>();
    let mut document = notes.get(&1).unwrap().unwrap();
    let changed = Before {
        user,
        views: 1,
        is_checked: false,
    };
    document.contents = to_vec(&changed).unwrap().into();
    refused("color", notes.update(&mut document));
    refused("color", notes.overwrite(&mut document));
    // A typed write has the color again when the validator sees it.
    changed.overwrite_into(&1, &old).unwrap();
    let stored = After::get(&1, &new).unwrap().unwrap().contents;
    assert_eq!((stored.views, stored.color), (1, color));
}

#[test]
fn a_newer_validator_may_clear_a_protected_field() {
    release!(Before [protect_unknown_fields] {});
    #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
    #[collection(name = "notes", validate = Self::validate, protect_unknown_fields)]
    #[access(scope = user, read = owner, write = owner)]
    struct After {
        user: u64,
        views: u32,
        is_checked: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        approval: Option<u32>,
    }
    impl After {
        #[allow(clippy::unnecessary_wraps)] // the signature of a validator
        fn validate(
            &mut self,
            old: Option<&Self>,
            _: &mut bonsaidb::core::access::Write<'_>,
        ) -> Result<(), Error> {
            self.approval = old.is_none().then_some(1);
            Ok(())
        }
    }

    let server = Served::with_rules::<After>(1);
    let (user, ann) = server.user("ann");
    let new = ann.database::<After>("work").unwrap();
    After {
        user,
        ..After::default()
    }
    .insert_into(&1, &new)
    .unwrap();
    let changed = Before {
        user,
        views: 1,
        is_checked: false,
    };
    changed
        .overwrite_into(&1, &ann.database::<Before>("work").unwrap())
        .unwrap();
    let stored = After::get(&1, &new).unwrap().unwrap().contents;
    assert_eq!((stored.views, stored.approval), (1, None));
}
