//! Serialization round-trip tests for documents, view values, key-value entries and pub/sub messages.
//! `crates/pot/tests` has more types.
//!
//! Regression: inside a tagged enum, IP addresses, characters and UUIDs with valid UTF-8 bytes were stored but could
//! not be read.

use std::net::IpAddr;

use bonsaidb_core::document::{CollectionDocument, DocumentId, Emit, Header, Revision};
use bonsaidb_core::keyvalue::KeyValue;
use bonsaidb_core::pubsub::{PubSub, Subscriber};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, SerializedView, View, ViewMapResult,
    ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "events", views = [All], core = bonsaidb_core)]
#[serde(tag = "type")]
enum Event {
    Edited {
        from: IpAddr,
        key: char,
        header: Header,
    },
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Event, key = (), value = Event, core = bonsaidb_core)]
#[view_schema(core = bonsaidb_core)]
struct All;

impl CollectionMapReduce for All {
    fn map<'doc>(&self, event: CollectionDocument<Event>) -> ViewMapResult<'doc, Self> {
        event.header.emit_value(event.contents)
    }
}

#[test]
fn a_tagged_enum_reads_back_by_each_path() {
    let database = Database::open::<Event>(StorageConfiguration::default().memory_only()).unwrap();
    let header = Header {
        id: DocumentId::from_u64(5),
        revision: Revision::new(b""),
    };
    let event = Event::Edited {
        from: [10, 0, 0, 1].into(),
        key: 'x',
        header,
    };

    event.clone().push_into(&database).unwrap();
    assert_eq!(Event::get(&1, &database).unwrap().unwrap().contents, event);
    assert_eq!(All::entries(&database).query().unwrap()[0].value, event);

    database.set_key("last", &event).execute().unwrap();
    assert_eq!(
        database.get_key("last").into::<Event>().unwrap().unwrap(),
        event
    );

    let subscriber = database.create_subscriber().unwrap();
    subscriber.subscribe_to(&event).unwrap();
    database.publish(&event, &event).unwrap();
    let message = subscriber.receiver().receive().unwrap();
    assert_eq!(message.topic::<Event>().unwrap(), event);
    assert_eq!(message.payload::<Event>().unwrap(), event);
}
