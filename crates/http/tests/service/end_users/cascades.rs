//! Nobody else can keep a user from deleting what they own.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use bonsaidb_core::schema::{Ref, Schema};
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_local::{Database, IncrementalBackups, Storage};

use super::blog::*;
use super::*;

/// More documents than one transaction can delete within [`small`] memory.
const MANY: u64 = 2_500;

fn small(folder: &TempDir) -> StorageConfiguration {
    StorageConfiguration::new(folder.path()).memory_bytes(4 << 20)
}

fn with_posts<S: Schema>(folder: &TempDir) -> Database {
    let db = Database::open::<S>(small(folder).keep_history(true)).unwrap();
    Author::default().push_into(&db).unwrap();
    Post::push_all(
        vec![
            Post {
                user: Ref::new(1),
                text: String::new(),
                until: None
            };
            2
        ],
        &db,
    )
    .unwrap();
    db
}

#[tokio::test]
async fn a_wide_cascade_and_a_long_cycle_finish_in_batches_also_after_a_restore_to_their_start() {
    use bonsaidb_core::connection::{Connection, StorageConnection};

    let folder = tempdir().unwrap();
    let db = with_posts::<Blog>(&folder);
    let like = |post, after: Option<u64>| Like {
        user: 2,
        post: Ref::new(post),
        after: after.map(Ref::new),
    };
    Like::push_all(
        (1..=MANY).map(|id| like(id.min(2).cast_signed(), Some(id % MANY + 1))),
        &db,
    )
    .unwrap();
    Like::push_all((0..MANY).map(|_| like(1, None)).chain([like(2, None)]), &db).unwrap();
    let (storage, location) = (db.storage(), tempdir().unwrap());
    let backups = IncrementalBackups::new(&storage, location.path().to_owned());
    backups.add().unwrap();
    let deletion = db.last_transaction_id().unwrap().unwrap() + 1;
    Post::get(&1, &db).unwrap().unwrap().delete(&db).unwrap();
    assert!(Post::get(&1, &db).unwrap().is_none());
    eventually(async || Like::all(&db).count().unwrap() == 1).await;
    assert_eq!(db.verify().unwrap(), []);

    backups.add().unwrap();
    backups
        .restore_until("default", deletion, "earlier")
        .unwrap();
    let earlier = storage.database::<Blog>("earlier").unwrap();
    eventually(async || Like::all(&earlier).count().unwrap() == 1).await;
}

#[tokio::test]
async fn an_unfinished_cascade_keeps_its_id_and_survives_a_restart_and_a_restore() {
    static IS_STUCK: AtomicBool = AtomicBool::new(false);

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bookmarks")]
    struct Bookmark {
        #[references(on_delete = clear)]
        post: Option<Ref<Post>>,
        #[serde(serialize_with = "unless_stuck")]
        is_last: bool,
    }

    #[allow(clippy::trivially_copy_pass_by_ref)] // as serde calls it
    fn unless_stuck<S: serde::Serializer>(is_last: &bool, to: S) -> Result<S::Ok, S::Error> {
        if *is_last && IS_STUCK.load(SeqCst) {
            return Err(serde::ser::Error::custom("stuck"));
        }
        to.serialize_bool(*is_last)
    }

    #[derive(Debug, Schema)]
    #[schema(name = "blog", collections = [Bookmark], include = [Blog])]
    struct Bookmarks;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "posts", primary_key = i64)]
    struct PlainPost {
        #[references(on_delete = clear)]
        reply_to: Option<Ref<PlainPost>>,
    }

    #[derive(Debug, Schema)]
    #[schema(name = "blog", collections = [PlainPost])]
    struct WithoutRules;

    let [folder, backup, copy] = [(); 3].map(|()| tempdir().unwrap());
    let db = with_posts::<Bookmarks>(&folder);
    Bookmark::push_all(
        (1..=MANY).map(|id| Bookmark {
            post: Some(Ref::new(1)),
            is_last: id == MANY,
        }),
        &db,
    )
    .unwrap();
    IS_STUCK.store(true, SeqCst);
    let post = Post::get(&1, &db).unwrap().unwrap();
    post.delete(&db).unwrap();
    let reuse = |db: &Database| {
        post.contents
            .clone()
            .insert_into(&1, db)
            .map_err(Error::from)
    };
    assert!(matches!(
        reuse(&db).unwrap_err(),
        Error::DocumentConflict(..)
    ));
    assert_eq!(db.verify().unwrap(), []);
    bonsaidb_core::connection::Connection::storage(&db)
        .backup(&backup.path().to_owned())
        .unwrap();
    drop(db);

    IS_STUCK.store(false, SeqCst);
    // A release that lacks the bookmarks leaves their cascade to the next one.
    let db = Database::open::<WithoutRules>(small(&folder)).unwrap();
    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
    drop(db);
    let storage = Storage::open(small(&copy).with_schema::<Bookmarks>().unwrap()).unwrap();
    storage.restore(&backup.path().to_owned()).unwrap();
    drop(storage);
    for folder in [folder, copy] {
        let db = Database::open::<Bookmarks>(small(&folder)).unwrap();
        eventually(async || reuse(&db).is_ok()).await;
        assert_eq!(
            Bookmark::get(&MANY, &db).unwrap().unwrap().contents.post,
            None
        );
    }
}

#[tokio::test]
async fn an_unfinished_cascade_survives_a_rename_and_a_release_without_rules() {
    /// Only this batch succeeds, so the target stays queued under its former name.
    const FIRST_BATCH: u64 = 1_100;
    static IS_STUCK: AtomicBool = AtomicBool::new(false);

    macro_rules! node {
        ($type:ident, $name:literal $(, $rules:meta)?) => {
            #[derive(Debug, Default, Serialize, Deserialize, Collection)]
            #[collection(name = $name)]
            $(#[$rules])?
            struct $type {
                user: u64,
                #[references(on_delete = clear)]
                parent: Option<Ref<$type>>,
                #[serde(serialize_with = "unless_stuck")]
                is_last: bool,
            }
        };
    }
    node!(
        Memo,
        "memos",
        access(scope = user, read = owner, write = owner)
    );
    node!(
        Page,
        "pages",
        access(scope = user, read = owner, write = owner)
    );
    node!(PlainPage, "pages");

    #[allow(clippy::trivially_copy_pass_by_ref)] // as serde calls it
    fn unless_stuck<S: serde::Serializer>(is_last: &bool, to: S) -> Result<S::Ok, S::Error> {
        if *is_last && IS_STUCK.load(SeqCst) {
            return Err(serde::ser::Error::custom("stuck"));
        }
        to.serialize_bool(*is_last)
    }

    #[derive(Schema)]
    #[schema(name = "blog", collections = [Author, Memo])]
    struct Before;

    #[derive(Schema)]
    #[schema(name = "blog", collections = [Author, Page], steps = rename)]
    struct After;

    /// It has dropped the finished step too.
    #[derive(Schema)]
    #[schema(name = "blog", collections = [PlainPage])]
    struct WithoutRules;

    fn rename(steps: &mut bonsaidb_core::transaction::Steps) {
        steps.rename_collection("pages", "memos", Page::collection_name());
    }

    let folder = tempdir().unwrap();
    let db = Database::open::<Before>(small(&folder)).unwrap();
    let root = Memo::default().push_into(&db).unwrap();
    let child = |number| Memo {
        user: 0,
        parent: Some(Ref::new(root.header.id)),
        is_last: number > FIRST_BATCH,
    };
    Memo::push_all((1..=MANY).map(child), &db).unwrap();
    IS_STUCK.store(true, SeqCst);
    root.delete(&db).unwrap();
    drop(db);

    let reuse = |db: &Database| PlainPage::default().insert_into(&root.header.id, db);
    for open in [Database::open::<After>, Database::open::<WithoutRules>] {
        let db = open(small(&folder)).unwrap();
        let error = reuse(&db).unwrap_err().error;
        assert!(matches!(error, Error::DocumentConflict(..)), "{error}");
        assert!(error.to_string().contains("others still refer to it"));
        assert_eq!(db.verify().unwrap(), []);
    }
    IS_STUCK.store(false, SeqCst);
    let db = Database::open::<WithoutRules>(small(&folder)).unwrap();
    eventually(async || reuse(&db).is_ok()).await;
    assert_eq!(
        PlainPage::get(&MANY, &db).unwrap().unwrap().contents.parent,
        None
    );
}

#[test]
fn a_schema_with_a_restriction_by_other_users_is_refused() {
    macro_rules! refusal {
        ($($field:tt)*) => {{
            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "notes")]
            #[access(scope = user, read = owner, write = owner)]
            struct Note { user: u64, #[references] $($field)* }

            #[derive(Debug, Schema)]
            #[schema(name = "blog", collections = [Note], include = [Blog])]
            struct Notes;

            Notes::schematic().is_err_and(|error| error.to_string().contains("`blocker`"))
        }};
    }
    assert!(refusal!(blocker: Ref<Author>));
    assert!(refusal!(blocker: Vec<Ref<Post>>));
    assert!(
        refusal!(blocker: Option<Ref<Note>>, #[references(on_delete = cascade)] post: Ref<Post>)
    );
    assert!(!refusal!(
        blocker: Option<Ref<Note>>,
        #[references(on_delete = clear)] post: Option<Ref<Post>>
    ));
}
