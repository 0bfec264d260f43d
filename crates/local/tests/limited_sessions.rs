//! Tests of sessions with restricted permissions: redacted errors, and request limits.

use bonsaidb_core::Error;
use bonsaidb_core::connection::LowLevelConnection;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::keyvalue::{KeyTransaction, KeyValue};
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{parse_action_name, parse_resource_name};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "cards", primary_key = String)]
#[index(number, unique)]
struct Card {
    number: u32,
    text: String,
}

/// Returns a database with the card `42`, for a session that may do `action` on `resource`.
fn limited(action: &str, resource: &str) -> Database {
    let storage = Storage::open(
        StorageConfiguration::default()
            .memory_only()
            .with_schema::<Card>()
            .unwrap(),
    )
    .unwrap();
    let bank = storage.create_database::<Card>("bank", false).unwrap();
    Card {
        number: 1,
        text: "x".repeat(100_000),
    }
    .insert_into("42", &bank)
    .unwrap();
    let resource = parse_resource_name(resource)
        .unwrap()
        .with_typed_id(&storage);
    let statement = Statement::for_resource(resource).allowing(&parse_action_name(action).unwrap());
    storage
        .with_effective_permissions(statement.into())
        .unwrap()
        .database::<Card>("bank")
        .unwrap()
}

#[test]
fn a_unique_key_violation_does_not_name_a_document_that_may_not_be_read() {
    let bank = limited("Database.Document.Insert", "bonsaidb.bank");
    let error = Card {
        number: 1,
        text: String::new(),
    }
    .insert_into("mine", &bank)
    .unwrap_err()
    .error;
    let Error::UniqueKeyViolation {
        existing_document, ..
    } = &error
    else {
        panic!("{error}")
    };
    assert!(existing_document.id.is_empty() && existing_document.revision.sha256 == [0; 32]);
    assert!(
        error
            .to_string()
            .contains("a hidden document already has `number = 1`"),
        "{error}"
    );
}

/// An update keeps fields of the stored document, so its key may not be the caller's own.
#[test]
fn a_unique_key_violation_does_not_tell_the_key_of_a_blind_update() {
    let bank = limited("Database.Document.Overwrite", "bonsaidb.bank");
    let overwrite = |number| {
        let text = String::new();
        let written = Card { number, text }.overwrite_into("mine", &bank);
        written.map_err(|failed| failed.to_string())
    };
    overwrite(2).unwrap();
    let text = overwrite(1).unwrap_err();
    assert!(text.contains("already has the same `number` in"), "{text}");
}

#[test]
fn a_number_names_a_document_whose_id_is_text() {
    let bank = limited("Database.Document.Get", "bonsaidb.bank.cards.document.42");
    assert!(Card::get("42", &bank).unwrap().is_some());
    assert!(matches!(
        Card::get("43", &bank),
        Err(Error::PermissionDenied(_))
    ));
}

#[test]
fn excessive_repeats_of_a_document_id_are_rejected() {
    let bank = limited("Database.Document.Get", "bonsaidb.bank");
    let ids = vec!["42".to_owned(); 1_000];
    assert_eq!(Card::get_multiple(&ids[..100], &bank).unwrap().len(), 100);
    assert!(
        Card::get_multiple(&ids, &bank)
            .unwrap_err()
            .to_string()
            .contains("too often")
    );
}

#[test]
fn an_empty_write_needs_a_permission() {
    let bank = limited("Server.Connect", "*");
    assert!(matches!(
        bank.apply_transaction_with_keys(Transaction::new(), KeyTransaction::new()),
        Err(Error::PermissionDenied(_))
    ));
}

#[test]
fn a_reader_commits_nothing() {
    let bank = limited("Database.Document.Get", "bonsaidb.bank");
    let check = Transaction::from(Operation::check_document_id_exists(
        Card::collection_name(),
        bonsaidb_core::document::DocumentId::new("42").unwrap(),
    ));
    let token = WriteToken {
        client: [1; 16],
        slot: 0,
        number: 1,
    };
    bank.with_token(token)
        .apply_transaction(check.clone())
        .unwrap();
    // If the first result had been stored, this different transaction with the same token would be rejected.
    let mut twice = check.clone();
    twice.operations.extend(check.operations);
    assert_eq!(
        bank.with_token(token)
            .apply_transaction(twice)
            .unwrap()
            .len(),
        2
    );
}

#[test]
fn a_topic_is_named_by_its_text() {
    use bonsaidb_core::pubsub::PubSub;

    let bank = limited("Database.PubSub.Publish", "bonsaidb.bank.pubsub.rates");
    bank.publish(&"rates", &1).unwrap();
    assert!(matches!(
        bank.publish(&"other", &1),
        Err(Error::PermissionDenied(_))
    ));
}
