//! The permissions of joins. `non_interference` has those between collections that both have access rules.

use bonsaidb::core::Error;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::permissions::bonsai::{parse_action_name, parse_resource_name};
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::club::{Booking, Member, Result, in_memory, open, text};

fn allow(resource: &str, action: &str) -> Statement {
    Statement::for_resource(parse_resource_name(resource).unwrap())
        .allowing(&parse_action_name(action).unwrap())
}

/// Asserts that each request needs `action` on the other collection, and succeeds with it.
fn needs(own: &str, action: &str, requests: &[fn(&Database) -> Option<Error>]) -> Result {
    let own = Statement::for_resource(
        bonsaidb::core::permissions::bonsai::collection_resource_name("default", &own.parse()?),
    )
    .allowing_all();
    for (number, request) in requests.iter().enumerate() {
        let db = open()?;
        let with = |action| {
            request(
                &db.with_effective_permissions(vec![own.clone(), allow("*", action)].into())
                    .unwrap(),
            )
        };
        let refusal = with("Database.Document.Count");
        assert!(
            matches!(refusal, Some(Error::PermissionDenied(_))),
            "{number}: {refusal:?}"
        );
        assert_eq!(text(with(action)), "None", "{number}");
    }
    Ok(())
}

#[test]
fn a_path_needs_the_permission_to_get_its_targets() -> Result {
    needs(
        "private.bookings",
        "Database.Document.Get",
        &[
            |db| {
                Booking::find(db)
                    .filter(|b| b.guests.any(|m| m.fee.gt(0)))
                    .count()
                    .err()
            },
            |db| {
                Booking::find(db)
                    .order_by(|b| b.member.name)
                    .explain()
                    .err()
            },
            |db| {
                Booking::find(db)
                    .select(|b| b.member.fee.optional() * 2)
                    .rows()
                    .err()
            },
            |db| {
                Booking::find(db)
                    .group_by(|b| b.member)
                    .having(|b| b.member.fee.gt(0))
                    .keys()
                    .err()
            },
            |db| {
                Booking::search(db, "red")
                    .filter(|b| b.member.fee.gt(0))
                    .count()
                    .err()
            },
            |db| {
                Booking::find(db)
                    .filter(|b| b.member.fee.gt(0))
                    .watch()
                    .next()?
                    .err()
            },
            |db| {
                Booking::find(db)
                    .filter(|b| b.member.fee.gt(0))
                    .delete()
                    .err()
            },
            |db| Booking::update_fields(&1, db, |b| b.note.set(b.member.name)).err(),
            |db| {
                db.transact(|tx| Booking::find(tx).sum(|b| b.member.fee))
                    .err()
            },
            |db| {
                db.transact(|tx| Booking::update_fields(&1, tx, |b| b.note.set(b.member.name)))
                    .err()
            },
        ],
    )
}

#[test]
fn referrers_need_the_permission_to_list_them() -> Result {
    needs(
        "private.members",
        "Database.Document.List",
        &[
            |db| {
                Member::find(db)
                    .max(|m| m.referrers::<Booking>(|b| b.member).count())
                    .err()
            },
            |db| {
                Member::find(db)
                    .include(|m| m.referrers::<Booking>(|b| b.member))
                    .first()
                    .err()
            },
        ],
    )
}

#[test]
fn a_collection_without_rules_is_no_way_to_a_hidden_document() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "diaries")]
    #[access(scope = user, read = owner)]
    struct Diary {
        user: u64,
        text: String,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "links")]
    struct Link {
        #[references(unchecked)]
        diary: Ref<Diary>,
        copy: Option<String>,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "mixed", collections = [Diary, Link])]
    struct Mixed;

    let users = Permissions::from(allow("bonsaidb.db", "Database"));
    let storage = Storage::open(
        in_memory()
            .authenticated_permissions(users)
            .with_schema::<Mixed>()?,
    )?;
    let (owner, user) = (
        storage.create_database::<Mixed>("db", false)?,
        storage.create_user("ada")?,
    );
    for (user, text) in [(user, "own"), (user + 1, "secret")] {
        let diary = Diary {
            user,
            text: text.to_owned(),
        }
        .push_into(&owner)?;
        Link {
            diary: Ref::from(&diary),
            copy: None,
        }
        .push_into(&owner)?;
    }
    let db = storage
        .assume_identity(IdentityReference::user(user)?)?
        .database::<Mixed>("db")?;
    let check = || {
        assert_eq!(
            text(Link::find(&db).select(|l| l.copy).rows()),
            "Ok([Some(own), None])"
        );
    };
    Link::find(&db).update(|l| l.copy.set(l.diary.text.optional()))?;
    check();
    Link::update_fields(&2, &db, |l| l.copy.set(l.diary.text.optional()))?;
    check();
    db.transact(|tx| Link::find(tx).update(|l| l.copy.set(l.diary.text.optional())))?;
    check();
    let secret = Link::find(&db).filter(|l| l.diary.text.eq("secret"));
    assert_eq!((secret.clone().count()?, secret.delete()?), (0, 0));
    Ok(())
}

#[test]
fn the_referrers_of_a_scope_are_read_once() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    #[access(scope = user, read = owner, write = owner)]
    struct Task {
        user: u64,
        #[references]
        parent: Option<Ref<Task>>,
    }

    let users = Permissions::from(allow("bonsaidb.db", "Database"));
    let storage = Storage::open(
        in_memory()
            .authenticated_permissions(users)
            .with_schema::<Task>()?,
    )?;
    let (owner, user) = (
        storage.create_database::<Task>("db", false)?,
        storage.create_user("ada")?,
    );
    let task = |user, parent: u64| Task {
        user,
        parent: (parent > 0).then(|| Ref::new(parent)),
    };
    Task::push_all((0..200).map(|n| task(user, n / 2)), &owner)?;
    let db = storage
        .assume_identity(IdentityReference::user(user)?)?
        .database::<Task>("db")?;
    let children = bonsaidb::core::field::root::<Task>()
        .referrers::<Task>(|t| t.parent)
        .count();
    assert_eq!(Task::find(&db).scan_budget(2_000).sum(|_| &children)?, 198);
    let with_own_write = db.transact(|tx| {
        task(user, 7).push_into(tx)?;
        Task::find(tx).scan_budget(2_000).sum(|_| &children)
    });
    assert_eq!(with_own_write?, 199);
    Ok(())
}
