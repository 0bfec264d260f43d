//! Tests of the write path: async commits, conditional key-value writes, and idempotent retries.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bonsaidb_core::internal::request::write::{Write, WriteToken};
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyTransaction, Numeric, Output, Value};
use bonsaidb_core::schema::Collection;
use bonsaidb_core::transaction::Operation;
use serde::{Deserialize, Serialize};

use super::{PendingWrite, Submission};
use crate::sync::WaitPolicy;
use crate::testing::TestDatabase;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items")]
struct Item;

const TOKEN: WriteToken = WriteToken {
    client: [1; 16],
    slot: 0,
    number: 1,
};

fn poll_to_end<T: Unpin>(mut pending: PendingWrite<T>) -> T {
    loop {
        match Pin::new(&mut pending).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => return result.unwrap(),
            Poll::Pending => std::thread::yield_now(),
        }
    }
}

fn on_counter(command: Command) -> KeyOperation {
    KeyOperation {
        namespace: None,
        key: "counter".to_owned(),
        command,
    }
}

/// Calls `test` with an idempotent write that inserts document 1 and increments the counter.
fn with_write(test: impl FnOnce(&TestDatabase, Submission<'_>)) {
    let mut kv = KeyTransaction::default();
    kv.operations.push(on_counter(Command::Increment {
        amount: Numeric::UnsignedInteger(1),
        saturating: true,
    }));
    let push = Operation::push_serialized::<Item>(&Item).unwrap();
    let write = Write::with_keys(push.into(), kv);
    let submission = Submission {
        token: Some(&TOKEN),
        wait: WaitPolicy::NoSync,
        ..Submission::new(&write)
    };
    test(&TestDatabase::open::<Item>(), submission);
}

fn counter(db: &TestDatabase) -> Output {
    db.key_value
        .execute(
            &mut on_counter(Command::Get { delete: false }),
            WaitPolicy::Block,
        )
        .unwrap()
}

#[test]
fn an_unpolled_write_holds_no_key_and_its_retry_changes_nothing() {
    with_write(|db, write| {
        let first = db.writer.submit(write).unwrap();
        assert!(matches!(
            counter(db),
            Output::Value(Some(Value::Numeric(Numeric::UnsignedInteger(1))))
        ));
        let retry = poll_to_end(db.writer.submit(write).unwrap());
        assert_eq!(format!("{retry:?}"), format!("{:?}", poll_to_end(first)));
        assert!(db.deletion::<Item>(&1).is_some() && db.deletion::<Item>(&2).is_none());
        assert!(poll_to_end(db.writer.submit_refusal(write, None).unwrap()).is_some());
    });
}

#[test]
fn a_recorded_refusal_stops_a_delayed_attempt() {
    with_write(|db, write| {
        assert!(poll_to_end(db.writer.submit_refusal(write, None).unwrap()).is_none());
        assert!(poll_to_end(db.writer.submit(write).unwrap()).is_none());
        assert!(matches!(counter(db), Output::Value(None)));
        assert!(db.deletion::<Item>(&1).is_none());
    });
}
