//! Tests of the tracing spans of the feature `instrument`.

use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_core::keyvalue::{AsyncKeyValue, KeyValue};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{AsyncStorage, Storage};
use bonsaidb_testkit::process::isolated;
use serde::{Deserialize, Serialize};
use tracing::field::Field;
use tracing::span::{Attributes, Id};
use tracing::{Instrument, Subscriber, info_span};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(day)]
struct Note {
    day: u32,
}

const EXPECTED: [&str; 7] = [
    "bonsaidb db.operation.name=apply_transaction db.namespace=notes",
    "bonsaidb db.operation.name=get db.namespace=notes",
    "bonsaidb db.operation.name=query db.namespace=notes",
    "bonsaidb db.operation.name=execute_key_operation db.namespace=notes",
    "bonsaidb db.operation.name=scan db.namespace=notes",
    "bonsaidb db.operation.name=next_page db.namespace=notes",
    "bonsaidb db.operation.name=list_databases",
];

/// Collects the children of the span `request`: their names and fields.
#[derive(Clone, Default)]
struct Children(Arc<Mutex<Vec<String>>>);

impl Children {
    /// Its own requests to `_admin` are left out. An async scan has its first page as a child.
    fn is_in_storage_operation(&self) -> bool {
        self.0
            .lock()
            .unwrap()
            .last()
            .is_none_or(|last| !last.contains("db.namespace"))
    }

    fn install() -> Self {
        let children = Self::default();
        let subscriber = tracing_subscriber::registry().with(children.clone());
        tracing::subscriber::set_global_default(subscriber).unwrap();
        children
    }
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Children {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let span = context.span(id).unwrap();
        if span.parent().is_some_and(|one| {
            one.name() == "request" || !self.is_in_storage_operation() && one.parent().is_some()
        }) {
            let mut words = vec![span.name().to_owned()];
            attributes.record(&mut |field: &Field, value: &dyn Debug| {
                words.push(format!("{field}={value:?}"));
            });
            self.0.lock().unwrap().push(words.join(" "));
        }
    }
}

fn configuration(folder: &tempfile::TempDir) -> StorageConfiguration {
    let configuration = StorageConfiguration::new(folder.path());
    configuration.with_schema::<Note>().unwrap()
}

#[test]
fn each_operation_has_a_span_within_that_of_its_caller() {
    isolated(|| {
        let (children, folder) = (Children::install(), tempfile::tempdir().unwrap());
        let storage = Storage::open(configuration(&folder)).unwrap();
        let db = storage.create_database::<Note>("notes", true).unwrap();
        let _request = info_span!("request").entered();
        Note { day: 1 }.push_into(&db).unwrap();
        Note::get(&1, &db).unwrap();
        Note::by_day(&db).query().unwrap();
        db.set_key("day", &1).execute().unwrap();
        drop(Note::all(&db).stream().unwrap());
        storage.list_databases().unwrap();
        assert_eq!(*children.0.lock().unwrap(), EXPECTED);
    });
}

#[test]
fn async_operations_keep_their_parent_span_across_threads() {
    #[tokio::main(flavor = "current_thread")]
    async fn test() {
        let (children, folder) = (Children::install(), tempfile::tempdir().unwrap());
        let storage = AsyncStorage::open(configuration(&folder)).await.unwrap();
        let db = storage.create_database::<Note>("notes", true);
        let db = db.await.unwrap();
        let request = async {
            Note { day: 1 }.push_into_async(&db).await.unwrap();
            Note::get_async(&1, &db).await.unwrap();
            Note::by_day_async(&db).query().await.unwrap();
            db.set_key("day", &1).await.unwrap();
            drop(Note::all_async(&db).stream().await.unwrap());
            storage.list_databases().await.unwrap();
        };
        request.instrument(info_span!("request")).await;
        assert_eq!(*children.0.lock().unwrap(), EXPECTED);
    }
    isolated(test);
}
