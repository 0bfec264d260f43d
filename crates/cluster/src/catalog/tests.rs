//! Tests of the stored rows, and of incremental updates: they equal a complete read, and read only what has changed.

use bonsaidb_core::admin;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::schema::{NamedCollection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::StorageFiles;

use super::*;

struct Follower {
    storage: Storage,
    catalog: Catalog,
}

impl Follower {
    fn new() -> Self {
        let configuration = StorageConfiguration::new(tempfile::tempdir().unwrap());
        let storage = Storage::open(configuration.memory_only()).unwrap();
        let catalog = Catalog::read(&storage).unwrap();
        Self { storage, catalog }
    }

    fn create(&self, name: &str) -> u64 {
        let entry = admin::Database {
            name: name.to_owned(),
            schema: <()>::schema_name(),
        };
        entry.push_into(&self.storage.admin()).unwrap().header.id
    }

    fn delete(&self, name: &str) {
        let admin = self.storage.admin();
        let entry = admin::Database::load(name, &admin).unwrap().unwrap();
        entry.delete(&admin).unwrap();
    }

    fn write(&self, write: impl Fn(&mut Plan<'_>) -> Result<()>) {
        let admin = StorageFiles(&self.storage)
            .store()
            .database(ADMIN_DATABASE_NAME)
            .unwrap();
        admin.transact(write).unwrap();
    }

    /// Returns the number of databases that were read.
    #[track_caller]
    fn update(&mut self) -> usize {
        let (next, read) = self.catalog.read_next(&self.storage).unwrap();
        let whole = Catalog::read(&self.storage).unwrap();
        assert_eq!((&next.layout, &next.ids), (&whole.layout, &whole.ids));
        self.catalog = next;
        read.len()
    }
}

#[test]
fn each_creation_and_deletion_reads_one_database() {
    let mut follower = Follower::new();
    for number in 0..50 {
        follower.create(&format!("db-{number}"));
        assert_eq!(follower.update(), 1);
    }
    follower.storage.create_user("ada").unwrap();
    assert_eq!(follower.update(), 0);
    follower.delete("db-7");
    let id = follower.create("db-7");
    assert_eq!(
        (follower.update(), follower.catalog.id("db-7")),
        (2, Some(id))
    );
    for number in 0..50 {
        follower.delete(&format!("db-{number}"));
        assert_eq!(follower.update(), 1);
    }
}

#[test]
fn a_node_that_is_far_behind_reads_all_databases() {
    let mut follower = Follower::new();
    for number in 0..1_100 {
        follower.create(&format!("db-{number}"));
    }
    assert_eq!(follower.update(), 1_100);
}

#[test]
fn invalid_names_and_later_spellings_are_hidden() {
    let mut follower = Follower::new();
    for name in ["notes", "../up", "_ADMIN", "Notes"] {
        follower.create(name);
        follower.update();
    }
    assert!(follower.catalog.ids.keys().eq(["notes"]));
    follower.delete("notes");
    follower.update();
    assert!(follower.catalog.ids.keys().eq(["Notes"]));
}

#[test]
fn a_change_of_the_layout_is_seen() {
    let mut follower = Follower::new();
    let id = follower.create("notes");
    for leader in 1..=4 {
        let placement = Placement {
            leader: Some(leader),
            ..Placement::default()
        };
        let rows = [Row::Placement(id, Some(placement))];
        follower.write(|plan| Row::write_all(&rows, plan));
        follower.update();
        assert_eq!(follower.catalog.placement(id).unwrap().leader, Some(leader));
        assert_eq!(follower.update(), 0);
    }
    follower.delete("notes");
    follower.update();
    assert!(follower.catalog.orphans().eq([id]));
}

use crate::PlacementPolicy;

/// Fields have defaults, so a changed name would silently reset all stored policies.
#[test]
fn a_stored_placement_keeps_its_policy() {
    #[derive(Serialize)]
    struct Stored {
        wish: PlacementPolicy,
    }
    let wish = PlacementPolicy::default().with_replicas(3);
    let row = to_row(&Stored { wish: wish.clone() }).unwrap();
    assert_eq!(from_row::<Placement>(&row).unwrap().policy, wish);
}
