//! Regression: a transaction that a program had serialized, as for a custom API, replaced documents like raw bytes.

use bonsaidb_core::Error;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::serialization::{from_slice, to_vec};
use bonsaidb_core::transaction::{Command, Operation, Transaction};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::keep::{first, folder_with, open, refused};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Old {
    views: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct New {
    views: u32,
    color: Option<u32>,
}

const fn note(views: u32, color: Option<u32>) -> New {
    New { views, color }
}

fn sent<T: Serialize + DeserializeOwned>(value: &T) -> T {
    from_slice(&to_vec(value).unwrap()).unwrap()
}

fn overwrite<C: SerializedCollection<Contents = C, PrimaryKey = u64>>(new: &C) -> Transaction {
    sent(&Transaction::from(
        Operation::overwrite_serialized::<C, u64>(&1, new).unwrap(),
    ))
}

#[test]
fn it_keeps_unknown_fields_and_its_public_form() {
    let folder = folder_with::<Old, _>(note(0, Some(3)));
    let db = open::<Old>(&folder);
    overwrite(&Old { views: 1 }).apply(&db).unwrap();
    let (mut old, mut update) = (first::<Old>(&db), Transaction::new());
    old.contents.views += 1;
    old.update_in_transaction(&mut update).unwrap();
    let update = sent(&sent(&update));
    assert!(matches!(
        update.operations[0].command,
        Command::Update { .. }
    ));
    let forwarded = sent(&Write::from(update.clone())).operations.remove(0);
    assert!(matches!(
        forwarded.command,
        Command::Save {
            is_relayed: true,
            ..
        }
    ));
    update.apply(&db).unwrap();
    assert_eq!(first::<New>(&db).contents, note(2, Some(3)));

    let contents = <Old as SerializedCollection>::serialize(&Old { views: 3 }).unwrap();
    let id = first::<Old>(&db).to_document().unwrap().header.id;
    let raw = Transaction::overwrite(Old::collection_name(), id, contents);
    sent(&raw).apply(&db).unwrap();
    assert_eq!(first::<New>(&db).contents, note(3, None));
}

#[test]
fn one_of_an_older_type_does_not_drop_a_field_of_the_program_that_applies_it() {
    let folder = folder_with::<New, _>(note(0, Some(3)));
    let db = open::<New>(&folder);
    refused("color", overwrite(&Old { views: 1 }).apply(&db));
    overwrite(&note(1, None)).apply(&db).unwrap();
    // Its `None` is no loss.
    overwrite(&Old { views: 2 }).apply(&db).unwrap();
    assert_eq!(first::<New>(&db).contents, note(2, None));
}

/// Its refusal tells whether a stored value differs from a guess.
#[test]
fn it_needs_the_permission_to_get() {
    let folder = folder_with::<New, _>(note(0, Some(3)));
    let db = open::<New>(&folder);
    let apply = |actions: &[DocumentAction]| {
        let allow = |action: &DocumentAction| {
            let action = BonsaiAction::Database(DatabaseAction::Document(*action));
            Statement::for_any().allowing(&action)
        };
        let statements: Vec<_> = actions.iter().map(allow).collect();
        let limited = db.with_effective_permissions(statements.into()).unwrap();
        overwrite(&note(1, Some(3))).apply(&limited)
    };
    let blind = apply(&[DocumentAction::Overwrite]);
    assert!(
        matches!(blind, Err(Error::PermissionDenied(_))),
        "{blind:?}"
    );
    apply(&[DocumentAction::Overwrite, DocumentAction::Get]).unwrap();
}
