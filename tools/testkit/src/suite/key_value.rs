//! Conformance tests of the key-value store.

use std::time::{Duration, SystemTime};

use bonsaidb_core::Error;
use bonsaidb_core::keyvalue::{
    Command, KeyCheck, KeyOperation, KeyStatus, KeyTransaction, Numeric, Output, SetCommand,
    Timestamp, Value,
};
use bonsaidb_core::permissions::bonsai::{
    DatabaseAction, KeyValueAction, keyvalue_key_resource_name,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_macros::twin;

behaviours! { $ key_value:
    a_key_is_set_read_and_deleted,
    namespaces_are_isolated,
    conditions_decide_whether_a_key_is_set,
    the_previous_value_is_returned,
    numbers_take_the_type_of_the_amount,
    numbers_saturate_or_wrap,
    incrementing_a_non_number_changes_nothing,
    concurrent_increments_lose_no_update,
    an_expired_key_is_absent,
    a_set_replaces_or_keeps_the_expiration,
    changed_keys_are_recorded,
    each_key_has_a_permission_of_its_own,
    keys_may_have_half_a_mebibyte,
    kv_transactions_are_atomic,
    kv_transactions_are_isolated,
    a_key_is_compared_and_set,
    keys_are_listed_by_prefix,
    documents_and_kv_entries_change_atomically,
    changes_of_documents_and_keys_are_recorded_one_after_the_other,
}

fn operation(key: &str, command: Command) -> KeyOperation {
    KeyOperation {
        namespace: None,
        key: key.to_owned(),
        command,
    }
}

fn bytes(value: &[u8]) -> Value {
    Value::Bytes(value.into())
}

fn number(value: impl Into<Numeric>) -> Value {
    Value::Numeric(value.into())
}

fn set(value: Value) -> SetCommand {
    SetCommand {
        value,
        expiration: None,
        keep_existing_expiration: false,
        check: None,
        return_previous_value: false,
    }
}

fn increment(amount: impl Into<Numeric>, saturating: bool) -> Command {
    Command::Increment {
        amount: amount.into(),
        saturating,
    }
}

fn decrement(amount: impl Into<Numeric>, saturating: bool) -> Command {
    Command::Decrement {
        amount: amount.into(),
        saturating,
    }
}

const GET: Command = Command::Get { delete: false };

fn status(output: Output) -> KeyStatus {
    match output {
        Output::Status(status) => status,
        Output::Value(value) => panic!("expected a status: {value:?}"),
    }
}

fn value(output: Output) -> Option<Value> {
    match output {
        Output::Value(value) => value,
        Output::Status(status) => panic!("expected a value: {status:?}"),
    }
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
    use bonsaidb_core::keyvalue::AsyncKeyValue;

    use super::*;
    use bonsaidb_core::schema::{Collection, SerializedCollection};
    use bonsaidb_core::transaction::{Operation, Transaction};

    use crate::suite::schema::{Basic, Note};
    use crate::suite::{AsyncFixture, Schemas, basic_async, concurrently_async};

    async fn run<D: AsyncKeyValue>(db: &D, key: &str, command: Command) -> Output {
        let operation = operation(key, command);
        db.execute_key_operation(operation).await.unwrap()
    }

    async fn read<D: AsyncKeyValue>(db: &D, key: &str) -> Option<Value> {
        value(run(db, key, GET).await)
    }

    pub async fn a_key_is_set_read_and_deleted<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        assert_eq!(read(&db, "a").await, None);
        let first = run(&db, "a", Command::Set(set(bytes(b"1")))).await;
        assert_eq!(status(first), KeyStatus::Inserted);
        let second = run(&db, "a", Command::Set(set(number(2_u64)))).await;
        assert_eq!(status(second), KeyStatus::Updated);
        assert_eq!(read(&db, "a").await, Some(number(2_u64)));
        assert_eq!(read(&db, "b").await, None);
        let taken = run(&db, "a", Command::Get { delete: true }).await;
        assert_eq!(value(taken), Some(number(2_u64)));
        assert_eq!(read(&db, "a").await, None);
        let missing = run(&db, "a", Command::Delete).await;
        assert_eq!(status(missing), KeyStatus::NotChanged);
        run(&db, "a", Command::Set(set(bytes(b"")))).await;
        assert_eq!(read(&db, "a").await, Some(bytes(b"")));
        let deleted = run(&db, "a", Command::Delete).await;
        assert_eq!(status(deleted), KeyStatus::Deleted);
        assert_eq!(read(&db, "a").await, None);
    }

    pub async fn namespaces_are_isolated<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let names = [None, Some("a"), Some("a\0b"), Some("b"), Some("a\0")];
        let of = |namespace: Option<&str>, key: &str, command| KeyOperation {
            namespace: namespace.map(str::to_owned),
            key: key.to_owned(),
            command,
        };
        for (number_of, name) in (0_u64..).zip(names) {
            for key in ["", "b", "\0b"] {
                let set = Command::Set(set(number(number_of)));
                let set = db.execute_key_operation(of(name, key, set)).await;
                assert_eq!(
                    status(set.unwrap()),
                    KeyStatus::Inserted,
                    "{name:?} {key:?}"
                );
            }
        }
        for (number_of, name) in (0_u64..).zip(names) {
            for key in ["", "b", "\0b"] {
                let read = db.execute_key_operation(of(name, key, GET)).await;
                assert_eq!(value(read.unwrap()), Some(number(number_of)));
            }
        }
        // The empty namespace is none.
        let read = db.execute_key_operation(of(Some(""), "b", GET)).await;
        assert_eq!(value(read.unwrap()), Some(number(0_u64)));
    }

    pub async fn conditions_decide_whether_a_key_is_set<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let only_if = |check, value| {
            Command::Set(SetCommand {
                check: Some(check),
                ..set(value)
            })
        };
        let (present, vacant) = (KeyCheck::OnlyIfPresent, KeyCheck::OnlyIfVacant);
        let refused = run(&db, "a", only_if(present, bytes(b"1"))).await;
        assert_eq!(status(refused), KeyStatus::NotChanged);
        let inserted = run(&db, "a", only_if(vacant, bytes(b"1"))).await;
        assert_eq!(status(inserted), KeyStatus::Inserted);
        let refused = run(&db, "a", only_if(vacant, bytes(b"2"))).await;
        assert_eq!(status(refused), KeyStatus::NotChanged);
        assert_eq!(read(&db, "a").await, Some(bytes(b"1")));
        let updated = run(&db, "a", only_if(present, bytes(b"2"))).await;
        assert_eq!(status(updated), KeyStatus::Updated);
        assert_eq!(read(&db, "a").await, Some(bytes(b"2")));
    }

    pub async fn the_previous_value_is_returned<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let returning = |value, check| {
            Command::Set(SetCommand {
                check,
                return_previous_value: true,
                ..set(value)
            })
        };
        let none = run(&db, "a", returning(bytes(b"1"), None)).await;
        assert_eq!(value(none), None);
        let first = run(&db, "a", returning(bytes(b"2"), None)).await;
        assert_eq!(value(first), Some(bytes(b"1")));
        let refused = returning(bytes(b"3"), Some(KeyCheck::OnlyIfVacant));
        assert_eq!(status(run(&db, "a", refused).await), KeyStatus::NotChanged);
    }

    pub async fn numbers_take_the_type_of_the_amount<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for (command, expected) in [
            (increment(3_u64, true), number(3_u64)),
            (decrement(5_i64, true), number(-2_i64)),
            (increment(0.5, true), number(-1.5)),
            (increment(1_u64, true), number(1_u64)),
        ] {
            assert_eq!(value(run(&db, "n", command).await), Some(expected.clone()));
            assert_eq!(read(&db, "n").await, Some(expected));
        }
    }

    pub async fn numbers_saturate_or_wrap<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for (start, command, expected) in [
            (number(u64::MAX), increment(2_u64, true), number(u64::MAX)),
            (number(u64::MAX), increment(2_u64, false), number(1_u64)),
            (number(1_u64), decrement(2_u64, true), number(0_u64)),
            (number(1_u64), decrement(2_u64, false), number(u64::MAX)),
            (number(i64::MIN), decrement(1_i64, true), number(i64::MIN)),
            (number(i64::MIN), decrement(1_i64, false), number(i64::MAX)),
        ] {
            run(&db, "n", Command::Set(set(start))).await;
            assert_eq!(value(run(&db, "n", command).await), Some(expected));
        }
    }

    pub async fn incrementing_a_non_number_changes_nothing<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        run(&db, "bytes", Command::Set(set(bytes(b"7")))).await;
        let counted = operation("bytes", increment(1_u64, true));
        assert_error!(db.execute_key_operation(counted).await, Error::Other { .. });
        assert_eq!(read(&db, "bytes").await, Some(bytes(b"7")));
        run(&db, "n", Command::Set(set(number(f64::INFINITY)))).await;
        for refused in [
            increment(f64::NAN, true),
            increment(f64::NEG_INFINITY, true),
            Command::Set(set(number(f64::NAN))),
        ] {
            let refused = db.execute_key_operation(operation("n", refused)).await;
            assert_error!(refused, Error::NotANumber);
        }
        assert_eq!(read(&db, "n").await, Some(number(f64::INFINITY)));
    }

    pub async fn concurrent_increments_lose_no_update<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        concurrently_async(8, &db, count_up::<F::Database>).await;
        assert_eq!(read(&db, "all").await, Some(number(200_u64)));
        assert_eq!(read(&db, "half").await, Some(number(100_u64)));
    }

    pub async fn an_expired_key_is_absent<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let until = |expiration: Timestamp, value| {
            Command::Set(SetCommand {
                expiration: Some(expiration),
                ..set(value)
            })
        };
        let now = Timestamp::now();
        let past = run(&db, "past", until(Timestamp::MIN, bytes(b"1"))).await;
        assert_eq!(status(past), KeyStatus::Inserted);
        assert_eq!(read(&db, "past").await, None);
        let hour = Duration::from_secs(3_600);
        run(&db, "later", until(now + hour, number(1_u64))).await;
        run(
            &db,
            "soon",
            until(now + Duration::from_millis(20), number(1_u64)),
        )
        .await;
        while Timestamp::now() < now + Duration::from_millis(20) {
            std::thread::yield_now();
        }
        assert_eq!(read(&db, "soon").await, None);
        // An expired number counts as 0, and loses its expiration.
        let counted = run(&db, "soon", increment(5_u64, true)).await;
        assert_eq!(value(counted), Some(number(5_u64)));
        assert_eq!(read(&db, "soon").await, Some(number(5_u64)));
        // An unexpired number keeps its expiration.
        run(&db, "later", increment(1_u64, true)).await;
        assert_eq!(read(&db, "later").await, Some(number(2_u64)));
    }

    pub async fn a_set_replaces_or_keeps_the_expiration<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let command = |expiration, keep_existing_expiration| {
            Command::Set(SetCommand {
                expiration,
                keep_existing_expiration,
                ..set(bytes(b"x"))
            })
        };
        let mut time = Duration::from_millis(30);
        let moment = loop {
            let moment = Timestamp::now() + time;
            for key in ["cleared", "kept"] {
                run(&db, key, command(Some(moment), false)).await;
            }
            run(&db, "cleared", command(None, false)).await;
            run(&db, "kept", command(Some(Timestamp::MAX), true)).await;
            if Timestamp::now() < moment {
                break moment;
            }
            time *= 2; // They have expired before they were set again.
        };
        run(&db, "vacant", command(Some(moment), true)).await;
        while Timestamp::now() < moment {
            std::thread::yield_now();
        }
        assert_eq!(read(&db, "cleared").await, Some(bytes(b"x")));
        assert_eq!(read(&db, "kept").await, None);
        assert_eq!(read(&db, "vacant").await, None);
    }

    pub async fn changed_keys_are_recorded<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        run(&db, "a", Command::Set(set(bytes(b"1")))).await;
        db.compact_key_value_store().await.unwrap();
        run(&db, "a", Command::Delete).await;
        run(&db, "missing", Command::Delete).await;
        db.compact_key_value_store().await.unwrap();
        let executed = db.list_executed_transactions(None, None).await.unwrap();
        let changes = executed.iter().flat_map(|one| one.changes.keys().unwrap());
        let changes = changes.map(|key| (key.namespace.as_deref(), &*key.key, key.deleted));
        assert_eq!(
            changes.collect::<Vec<_>>(),
            [(None, "a", false), (None, "a", true)]
        );
    }

    pub async fn each_key_has_a_permission_of_its_own<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        storage
            .create_database::<Basic>("basic", false)
            .await
            .unwrap();
        let action = DatabaseAction::KeyValue(KeyValueAction::ExecuteOperation);
        let action = bonsaidb_core::permissions::bonsai::BonsaiAction::Database(action);
        let own = keyvalue_key_resource_name("basic", None, "own").to_owned();
        let permissions = Permissions::from(Statement::for_resource(own).allowing(&action));
        let restricted = fixture.restricted(&storage, permissions).await;
        let db = restricted.database::<Basic>("basic").await.unwrap();
        run(&db, "own", Command::Set(set(bytes(b"1")))).await;
        let other = db.execute_key_operation(operation("other", GET)).await;
        assert_error!(other, Error::PermissionDenied(_));
    }

    pub async fn keys_may_have_half_a_mebibyte<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let longest = "k".repeat(1 << 19);
        run(&db, &longest, Command::Set(set(bytes(b"1")))).await;
        assert_eq!(read(&db, &longest).await, Some(bytes(b"1")));
        let longer = operation(&(longest + "k"), GET);
        assert_error!(
            db.execute_key_operation(longer).await,
            Error::LimitExceeded(_)
        );
    }

    pub async fn kv_transactions_are_atomic<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let sale = || {
            KeyTransaction::new()
                .only_if("stock", Some(5_u64))
                .only_if("closed", None::<Value>)
                .decrement("stock", 1_u64)
                .increment("sold", 1_u64)
                .get("stock")
        };
        let refused = db.execute_key_transaction(sale()).await.unwrap();
        assert!(refused.is_none());
        assert_eq!(read(&db, "sold").await, None);
        db.set_numeric_key("stock", 5_u64).execute().await.unwrap();
        let outputs = db.execute_key_transaction(sale()).await.unwrap().unwrap();
        let values = outputs.into_iter().map(value).collect::<Vec<_>>();
        assert_eq!(values, [4_u64, 1, 4].map(|value| Some(number(value))));
        assert!(db.execute_key_transaction(sale()).await.unwrap().is_none());
        // The second operation fails, so the first one does not happen.
        db.set_binary_key("bytes", b"x").execute().await.unwrap();
        let failing = KeyTransaction::new()
            .delete("stock")
            .increment("bytes", 1_u64);
        let failing = db.execute_key_transaction(failing).await;
        assert_error!(failing, Error::Other { .. });
        let values = db.get_keys(["stock", "bytes", "missing"]).await.unwrap();
        assert_eq!(values, [Some(number(4_u64)), Some(bytes(b"x")), None]);
    }

    pub async fn kv_transactions_are_isolated<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        concurrently_async(6, &db, change_or_read_both::<F::Database>).await;
        assert_eq!(read(&db, "a").await, Some(number(300_u64)));
    }

    pub async fn a_key_is_compared_and_set<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let namespaced = db.with_key_namespace("tasks");
        let early = namespaced
            .set_key("a", &"Ada")
            .only_if_equal("Bob")
            .execute()
            .await;
        assert_eq!(early.unwrap(), KeyStatus::NotChanged);
        namespaced.set_key("a", &"Bob").execute().await.unwrap();
        let set = namespaced.set_key("a", &"Ada").only_if_equal("Bob");
        assert_eq!(set.execute().await.unwrap(), KeyStatus::Updated);
        let late = namespaced.set_key("a", &"Eve").only_if_equal("Bob");
        assert_eq!(late.returning_previous().await.unwrap(), None);
        let owner = namespaced.get_key("a").into::<String>().await.unwrap();
        assert_eq!(owner.as_deref(), Some("Ada"));
        // Each of the tasks wins once.
        concurrently_async(4, &db, compare_and_count::<F::Database>).await;
        assert_eq!(read(&db, "n").await, Some(number(80_u64)));
    }

    pub async fn keys_are_listed_by_prefix<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for key in ["b2", "b1", "a", "b", "c", "b3", "gone", "b\u{10ffff}"] {
            db.set_numeric_key(key, 1_u64).execute().await.unwrap();
        }
        let other = db.with_key_namespace("other");
        other.set_numeric_key("b9", 1_u64).execute().await.unwrap();
        let all = ["b", "b1", "b2", "b3", "b\u{10ffff}"];
        assert_eq!(db.list_keys("b").query().await.unwrap(), all);
        // Now some are on the disk, and some only in memory.
        db.compact_key_value_store().await.unwrap();
        db.delete_key("b1").await.unwrap();
        db.delete_key("gone").await.unwrap();
        db.set_numeric_key("b2", 2_u64).execute().await.unwrap();
        db.set_numeric_key("b11", 2_u64).execute().await.unwrap();
        db.set_numeric_key("b4", 2_u64).execute().await.unwrap();
        let past = db
            .set_numeric_key("b3", 2_u64)
            .expire_at(SystemTime::UNIX_EPOCH);
        past.execute().await.unwrap();
        let all = ["b", "b11", "b2", "b4", "b\u{10ffff}"];
        assert_eq!(db.list_keys("b").query().await.unwrap(), all);
        assert_eq!(db.list_keys("").query().await.unwrap().len(), 7);
        assert_eq!(other.list_keys("").query().await.unwrap(), ["b9"]);
        assert!(db.list_keys("g").query().await.unwrap().is_empty());
        for limit in 0..7 {
            for (position, after) in all.iter().enumerate() {
                let listed = db
                    .list_keys("b")
                    .after(*after)
                    .limit(limit)
                    .query()
                    .await
                    .unwrap();
                let expected = all[position + 1..].iter().take(limit as usize);
                assert_eq!(listed, expected.copied().collect::<Vec<_>>());
            }
        }
        assert_eq!(db.list_keys("b").after("a").query().await.unwrap(), all);
        assert!(
            db.list_keys("b")
                .after("c")
                .query()
                .await
                .unwrap()
                .is_empty()
        );
    }

    pub async fn documents_and_kv_entries_change_atomically<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        let push = |count: usize| {
            let collection = Note::collection_name();
            let note = Note::serialize(&Note::new("x")).unwrap();
            let mut transaction = Transaction::new();
            for _ in 0..count {
                transaction.push(Operation::insert(collection.clone(), None, note.clone()));
            }
            transaction
        };
        db.set_numeric_key("notes", 5_u64).execute().await.unwrap();
        let keys = || KeyTransaction::new().increment("notes", 2_u64).get("notes");
        let applied = db.apply_transaction_with_keys(push(2), keys());
        let applied = applied.await.unwrap().unwrap();
        assert_eq!(applied.documents.len(), 2);
        let outputs = applied.keys.into_iter().map(value).collect::<Vec<_>>();
        assert_eq!(outputs, [Some(number(7_u64)), Some(number(7_u64))]);
        // A failed condition, an increment of a non-number, and a document conflict.
        let unmet = keys().only_if("notes", Some(5_u64));
        let unmet = db.apply_transaction_with_keys(push(1), unmet).await;
        assert!(unmet.unwrap().is_none());
        db.set_binary_key("bytes", b"x").execute().await.unwrap();
        let failing = keys().increment("bytes", 1_u64);
        let failing = db.apply_transaction_with_keys(push(1), failing).await;
        assert_error!(failing, Error::Other { .. });
        let mut conflicting = push(1);
        conflicting
            .push(Operation::insert_serialized::<Note>(Some(&1), &Note::new("again")).unwrap());
        let conflicting = db.apply_transaction_with_keys(conflicting, keys()).await;
        assert_error!(conflicting, Error::DocumentConflict(..));
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 2);
        assert_eq!(read(&db, "notes").await, Some(number(7_u64)));
        // Run many concurrently, with standalone changes of the same key.
        concurrently_async(4, &db, note_and_count::<F::Database>).await;
        assert_eq!(Note::all_async(&db).count().await.unwrap(), 62);
        assert_eq!(read(&db, "notes").await, Some(number(87_u64)));
    }

    pub async fn changes_of_documents_and_keys_are_recorded_one_after_the_other<F: AsyncFixture>(
        fixture: &F,
    ) {
        let db = basic_async(fixture).await;
        let note = Operation::push_serialized::<Note>(&Note::new("x")).unwrap();
        let note = Transaction::new().with(note);
        let keys = KeyTransaction::new().set("a", 1_u64).delete("missing");
        db.apply_transaction_with_keys(note, keys).await.unwrap();
        let executed = db.list_executed_transactions(None, None).await.unwrap();
        assert_eq!(executed.len(), 2);
        assert!(executed[1].id > executed[0].id);
        assert_eq!(executed[0].changes.documents().unwrap().len(), 1);
        let keys = executed[1].changes.keys().unwrap();
        assert_eq!((keys.len(), &*keys[0].key), (1, "a"));
        assert_eq!(
            db.last_transaction_id().await.unwrap(),
            Some(executed[1].id)
        );
    }

    async fn count_up<D: AsyncKeyValue>(db: D, number: u32) {
        for round in 0..50 {
            let key = if round % 2 == 0 { "all" } else { "half" };
            if key == "all" || number.is_multiple_of(2) {
                run(&db, key, increment(1_u64, true)).await;
            }
        }
    }

    async fn change_or_read_both<D: AsyncKeyValue>(db: D, task: u32) {
        for _ in 0..100 {
            if task.is_multiple_of(2) {
                let both = KeyTransaction::new()
                    .increment("a", 1_u64)
                    .increment("b", 1_u64);
                db.execute_key_transaction(both).await.unwrap();
            } else {
                let values = db.get_keys(["b", "a"]).await.unwrap();
                assert_eq!(values[0], values[1]);
            }
        }
    }

    async fn compare_and_count<D: AsyncKeyValue>(db: D, _: u32) {
        for _ in 0..20 {
            loop {
                let now = db.get_key("n").into_u64().await.unwrap().unwrap_or(0);
                let set = db.set_numeric_key("n", now + 1);
                let set = match now {
                    0 => set.only_if_vacant(),
                    _ => set.only_if_value(now),
                };
                if set.execute().await.unwrap() != KeyStatus::NotChanged {
                    break;
                }
            }
        }
    }

    async fn note_and_count<D: AsyncConnection + AsyncKeyValue>(db: D, task: u32) {
        for _ in 0..20 {
            if task == 0 {
                db.increment_key_by("notes", 1_u64).execute().await.unwrap();
                continue;
            }
            let note = Operation::push_serialized::<Note>(&Note::new("more")).unwrap();
            let note = Transaction::new().with(note);
            let keys = KeyTransaction::new().increment("notes", 1_u64);
            db.apply_transaction_with_keys(note, keys).await.unwrap();
        }
    }
}
