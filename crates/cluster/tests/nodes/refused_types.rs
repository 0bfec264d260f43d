//! Tests of the types that another leader records while a node runs: they may refuse that node, or a request that it has checked.

use std::cell::Cell;
use std::sync::mpsc::{self, Receiver, Sender};

use bonsaidb_cluster::Mode;
use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::keyvalue::Timestamp;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use crate::machines::{Machine, run, until, wait};

macro_rules! releases {
    ($($name:ident [$($options:tt)*] { $($fields:tt)* })*) => {$(
        #[derive(Debug, Default, Serialize, Deserialize, Collection)]
        #[collection($($options)*)]
        struct $name { $($fields)* }
    )*};
}

releases! {
    Tel [name = "people"] { tel: Option<u8> }
    Phone [name = "people"] { phone: Option<u8> }
    Plain [name = "times"] { #[serde(with = "plain")] time: u64 }
    Scaled [name = "times"] { #[serde(with = "scaled")] time: u64 }
    Lasting [name = "logins"] { user: u8 }
    Expiring [name = "logins"] { user: u8, #[serde(default)] #[expires] until: Timestamp }
    Old [name = "people", previous = [Tel]] { tel: Option<u8> }
    New [name = "people", previous = [Tel]] { #[serde(alias = "tel")] phone: Option<u8> }
}

mod plain {
    use serde::{Deserialize, Deserializer, Serializer};

    #[allow(clippy::trivially_copy_pass_by_ref)] // serde's signature
    pub fn serialize<S: Serializer>(value: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(*value)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        u64::deserialize(from)
    }
}

/// Another `with`, which could have another unit.
mod scaled {
    pub use super::plain::{deserialize, serialize};
}

/// Regression: the node misread what the leader wrote after its opening, and as a leader it took no writes.
#[test]
fn a_refused_node_serves_no_reads_and_leaves_the_leadership_to_others() {
    let old = |program: StorageConfiguration| {
        let program = program.with_schema::<Tel>().unwrap();
        let program = program.with_schema::<Plain>().unwrap();
        program.with_schema::<Lasting>().unwrap()
    };
    let new = |program: StorageConfiguration| {
        let program = program.with_schema::<Phone>().unwrap();
        let program = program.with_schema::<Scaled>().unwrap();
        program.with_schema::<Expiring>().unwrap()
    };
    // These types precede the log, so only a snapshot has them.
    let first = Machine::with(old);
    let people = first.storage.create_database::<Tel>("people", false);
    Tel::default().push_into(&people.unwrap()).unwrap();
    let first = first.bootstrap();
    let storage = &first.storage;
    let times = storage.create_database::<Plain>("times", false).unwrap();
    let logins = storage.create_database::<Lasting>("logins", false).unwrap();
    let _second = Machine::with(old).join(&first);
    let third = Machine::with(new).join(&first);
    until(|| first.status().mode == Mode::Quorum);
    wait(|| run(first.node().wait_converged()));
    let is_refused = |error: Error| error.to_string().contains("do not fit the data");
    let people = || third.storage.database::<Phone>("people");
    until(|| people().is_err_and(is_refused));

    // An empty collection refuses no type.
    let scaled = third.database::<Scaled>("times");
    let expiring = third.database::<Expiring>("logins");
    assert!(Scaled::get(&1, &scaled).unwrap().is_none());
    assert!(Expiring::get(&1, &expiring).unwrap().is_none());
    Plain { time: 2 }.insert_into(&1, &times).unwrap();
    Lasting::default().insert_into(&1, &logins).unwrap();
    assert!(is_refused(Scaled::get(&1, &scaled).unwrap_err()));
    assert!(is_refused(Expiring::get(&1, &expiring).unwrap_err()));

    third.lead();
    wait(|| Tel::default().push_into(&first.database::<Tel>("people")));
    wait(|| Plain::default().push_into(&times));
    wait(|| Lasting::default().push_into(&logins));
    until(|| (first.status().problem()).is_some_and(|text| text.contains("refuses the types")));
}

thread_local! {
    static PAUSE: Cell<Option<(Sender<()>, Receiver<()>)>> = const { Cell::new(None) };
}

impl From<Tel> for Old {
    fn from(Tel { tel }: Tel) -> Self {
        if let Some((paused, resumed)) = PAUSE.take() {
            drop(paused);
            resumed.recv().unwrap_err();
        }
        Self { tel }
    }
}

impl From<Tel> for New {
    fn from(Tel { tel }: Tel) -> Self {
        Self { phone: tel }
    }
}

/// Runs a request that has passed its checks, and has met a document, before the new node writes the new name of its field.
fn overtaken(request: fn(&Database) -> Result<u64, Error>, does_old_lead: bool) {
    let first = Machine::with(|program| program.with_schema::<Old>().unwrap()).bootstrap();
    run(first.node().set_mode(Mode::Leader)).unwrap();
    let old = first
        .storage
        .create_database::<Old>("people", false)
        .unwrap();
    Tel { tel: Some(1) }.insert_into(&1, &old).unwrap();
    let second = Machine::with(|program| program.with_schema::<New>().unwrap()).join(&first);
    first.wait_converged();
    let (old, new) = (
        first.database::<Old>("people"),
        second.database::<New>("people"),
    );
    if !does_old_lead {
        second.lead();
    }
    let ((pause, paused), (resume, resumed)) = (mpsc::channel(), mpsc::channel());
    let result = std::thread::scope(|scope| {
        let request = scope.spawn(|| {
            PAUSE.set(Some((pause, resumed)));
            request(&old)
        });
        paused.recv().unwrap_err();
        second.lead();
        New { phone: Some(2) }.insert_into(&2, &new).unwrap();
        if does_old_lead {
            first.lead();
        }
        wait(|| Old::find(&old).count());
        drop(resume);
        request.join().unwrap()
    });
    assert!(matches!(result, Err(Error::NewerDocument(_))), "{result:?}");
    assert_eq!(New::all(&new).count().unwrap(), 2);
}

#[test]
fn a_read_is_checked_again_if_a_type_is_recorded_meanwhile() {
    overtaken(
        |db| Old::find(db).filter(|p| p.tel.is_none()).count(),
        false,
    );
}

/// Regression: it deleted the document with the new name.
#[test]
fn a_deletion_is_checked_again_if_another_node_has_led_meanwhile() {
    overtaken(
        |db| Old::find(db).filter(|p| p.tel.is_none()).delete(),
        true,
    );
}
