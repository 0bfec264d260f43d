//! Deletions on a full disk that involve references, access rules, closures or expiry.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use bonsaidb_core::access::{self, Audience};
use bonsaidb_core::connection::{IdentityReference, StorageConnection};
use bonsaidb_core::find::{Findable, UpdateFields};
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use serde::{Deserialize, Serialize};

use super::full_disk::set_capacity;

#[derive(Debug, Schema)]
#[schema(name = "photos", collections = [Album, Photo])]
struct Photos;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "albums")]
#[access(scope = user, read = owner, write = owner)]
struct Album {
    user: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "photos")]
#[access(scope = user, read = owner, write = owner)]
struct Photo {
    user: u64,
    #[references(Album, on_delete = cascade)]
    album: u64,
    #[references(Album, on_delete = clear)]
    cover_of: Option<u64>,
    #[expires]
    until: Option<SystemTime>,
    pixels: String,
}

/// A user's session on a disk that is full of photos, in the albums 0 to 3.
struct Full {
    db: Database,
    user: u64,
}

impl Full {
    fn new(until: Option<SystemTime>) -> Self {
        let disk = FaultyFolder::new(0);
        set_capacity(&disk, 3 << 20);
        let permissions =
            access::statements(&Photos::schematic().unwrap(), "photos", Audience::Users);
        let configuration = StorageConfiguration::new("simulated")
            .authenticated_permissions(permissions)
            .on_folder(Arc::new(disk));
        let storage = Storage::open(configuration.with_schema::<Photos>().unwrap()).unwrap();
        storage.create_database::<Photos>("photos", false).unwrap();
        let user = storage.create_user("ada").unwrap();
        let session = storage
            .assume_identity(IdentityReference::user(user).unwrap())
            .unwrap();
        let full = Self {
            db: session.database::<Photos>("photos").unwrap(),
            user,
        };
        let operator = storage.database::<Photos>("photos").unwrap();
        for id in 0..4 {
            Album { user }.insert_into(&id, &operator).unwrap();
        }
        full.push(3, Some(0), None).unwrap();
        let error = (0..).find_map(|n| full.push(n % 4, None, until.filter(|_| n < 40)).err());
        assert!(matches!(error, Some(Error::DiskFull(_))), "{error:?}");
        full
    }

    fn push(&self, album: u64, cover_of: Option<u64>, until: Option<SystemTime>) -> Result<()> {
        let (user, pixels) = (self.user, "x".repeat(20_000));
        Photo {
            user,
            album,
            cover_of,
            until,
            pixels,
        }
        .push_into(&self.db)?;
        Ok(())
    }

    fn use_room(&self) -> Result<()> {
        (0..5).try_for_each(|_| self.push(3, None, None))
    }
}

#[test]
fn a_users_deletion_cascades_and_clears() {
    let full = Full::new(None);
    for id in [0, 1] {
        let album = Album::get(&id, &full.db).unwrap().unwrap();
        album.delete(&full.db).unwrap();
    }
    full.use_room().unwrap();
}

#[test]
fn a_closure_deletes() {
    let full = Full::new(None);
    full.db
        .transact(|tx| {
            Album::delete(&0, tx)?;
            Album::delete(&1, tx)
        })
        .unwrap();
    full.use_room().unwrap();
}

#[test]
fn a_user_deletes_by_filter() {
    let full = Full::new(None);
    let deleted = Photo::find(&full.db)
        .filter(|photo| photo.album.lt(2_u64))
        .delete();
    assert!(deleted.unwrap() > 20);
    full.use_room().unwrap();
}

#[test]
fn expired_documents_make_room() {
    let full = Full::new(Some(SystemTime::now() + Duration::from_secs(3)));
    // On a slow machine, they expire before the disk is full, and nothing is left to test.
    let expiring = Photo::find(&full.db)
        .filter(|photo| photo.until.is_some())
        .count();
    let (expiring, start) = (expiring.unwrap(), Instant::now());
    while expiring > 0
        && let Err(error) = full.use_room()
    {
        assert!(start.elapsed() < Duration::from_secs(60), "{error}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Regression: each batch requested the next before its commit failed, so it was retried without a pause.
#[test]
fn a_deferred_cascade_pauses_after_a_failed_commit() {
    let disk = FaultyFolder::new(0);
    let configuration = StorageConfiguration::new("simulated").on_folder(Arc::new(disk.clone()));
    let db = Database::open::<Photos>(configuration).unwrap();
    let album = Album { user: 1 }.insert_into(&0, &db).unwrap();
    let photo = Photo {
        user: 1,
        album: 0,
        cover_of: None,
        until: None,
        pixels: String::new(),
    };
    Photo::push_all(vec![photo; 7_000], &db).unwrap();
    album.delete(&db).unwrap();
    disk.set_faults(Faults {
        full_files: Some(".log"),
        ..Faults::default()
    });
    let (mut calls, start) = (0, Instant::now());
    loop {
        std::thread::sleep(Duration::from_secs(2));
        if std::mem::replace(&mut calls, disk.counts().calls) == calls {
            break;
        }
        assert!(start.elapsed() < Duration::from_secs(40), "{calls} calls");
    }
}
