//! Conformance tests of file storage: paths, contents and concurrent handles.

use std::io::{ErrorKind, SeekFrom};

use bonsaidb_core::Error as CoreError;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ViewAction,
};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_files::direct::File;
use bonsaidb_files::{BonsaiFiles, Error, FileConfig, Truncate};
use bonsaidb_macros::twin;

use super::schema::{Album, Caption, Photos};

behaviours! { $ files:
    a_file_is_created_with_its_contents_or_not_at_all,
    appended_bytes_follow_each_other,
    concurrent_appends_are_serialized,
    a_buffered_writer_appends_whole_blocks,
    any_part_of_a_file_can_be_read,
    a_reader_keeps_its_view_of_the_file,
    a_reader_detects_removed_blocks,
    a_reader_detects_replaced_blocks,
    whole_blocks_are_removed_at_either_end,
    a_file_moves_and_keeps_its_id_and_contents,
    metadata_and_appends_do_not_disturb_each_other,
    the_first_change_of_a_path_wins,
    a_deleted_file_is_gone_with_its_contents,
    one_of_many_racing_creators_wins,
    folders_are_path_prefixes,
    statistics_follow_the_files,
    reading_files_needs_no_permission_to_write,
}

/// Returns bytes that encode their own offsets.
#[allow(clippy::cast_possible_truncation)]
fn pattern(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

fn caption(text: &str) -> Caption {
    Caption(text.to_owned())
}

fn paths<D: Clone, C: FileConfig>(files: &[File<D, C>]) -> Vec<String> {
    files.iter().map(File::path).collect()
}

fn allow(action: DatabaseAction) -> Statement {
    Statement::for_any().allowing(&BonsaiAction::Database(action))
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{
        AsyncConnection, AsyncLowLevelConnection, AsyncStorageConnection, Range,
    };
    #[only(blocking)]
    use std::io::{Read, Seek, Write};
    #[only(async)]
    use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

    use super::*;
    use crate::suite::{AsyncFixture, Schemas, concurrently_async};

    async fn album<F: AsyncFixture>(fixture: &F) -> F::Database {
        let storage = fixture.open(Schemas::Current).await;
        let created = storage.create_database::<Album>("album", false);
        created.await.unwrap()
    }

    /// Reloads a file by its id, and reads it.
    async fn read<C: FileConfig, D: AsyncConnection + Clone>(id: u32, db: &D) -> Vec<u8> {
        let file = C::get_async(id, db).await.unwrap().unwrap();
        let contents = file.contents().await.unwrap();
        contents.into_vec().await.unwrap()
    }

    pub async fn a_file_is_created_with_its_contents_or_not_at_all<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let bytes = pattern(95);
        let first = Photos::build("/a/b").contents(&bytes);
        let file = first.clone().create_async(&db).await.unwrap();
        assert_eq!(file.path(), "/a/b");
        assert_eq!(read::<Photos, _>(file.id(), &db).await, bytes);
        assert_error!(first.create_async(&db).await, Error::AlreadyExists);
        let statistics = Photos::stats_async(&db).await.unwrap();
        assert_eq!((statistics.file_count, statistics.total_bytes), (1, 95));
        let relative = Photos::build("c").at_path("a").create_async(&db).await;
        assert_error!(relative, Error::InvalidPath);
        assert_error!(
            Photos::build("").create_async(&db).await,
            Error::InvalidName
        );
    }

    pub async fn appended_bytes_follow_each_other<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let mut file = Photos::build("log").create_async(&db).await.unwrap();
        assert!(file.is_empty().await.unwrap());
        assert_eq!(file.last_appended_at().await.unwrap(), None);
        file.append(b"").await.unwrap();
        assert_eq!(file.last_appended_at().await.unwrap(), None);
        let mut expected = Vec::new();
        for length in [1, 10, 11, 35, 9] {
            let bytes = pattern(length);
            file.append(&bytes).await.unwrap();
            expected.extend(bytes);
        }
        assert_eq!(file.len().await.unwrap(), expected.len() as u64);
        assert!(file.last_appended_at().await.unwrap().is_some());
        assert_eq!(read::<Photos, _>(file.id(), &db).await, expected);
    }

    const RECORDS: usize = 12;

    async fn append_records<D: AsyncConnection + Clone>(db: D, writer: u32) {
        let file = Photos::load_async("/log", &db).await.unwrap().unwrap();
        for number in 0..RECORDS {
            let record = format!("{writer} has written {number:02}\n");
            file.append(record.as_bytes()).await.unwrap();
        }
    }

    pub async fn concurrent_appends_are_serialized<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = Photos::build("log").create_async(&db).await.unwrap();
        concurrently_async(4, &db, append_records::<F::Database>).await;
        let text = String::from_utf8(read::<Photos, _>(file.id(), &db).await).unwrap();
        assert_eq!(text.lines().count(), 4 * RECORDS);
        for writer in 0..4 {
            let start = format!("{writer} has written ");
            let own = text.lines().filter_map(|line| line.strip_prefix(&start));
            let own: Vec<usize> = own.map(|number| number.parse().unwrap()).collect();
            assert_eq!(own, (0..RECORDS).collect::<Vec<_>>());
        }
    }

    pub async fn a_buffered_writer_appends_whole_blocks<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let mut file = Photos::build("long").create_async(&db).await.unwrap();
        let bytes = pattern(1_234);
        let mut writer = file.append_buffered();
        writer.set_buffer_size(100).await.unwrap();
        for piece in bytes.chunks(77) {
            writer.write_all(piece).await.unwrap();
        }
        writer.flush().await.unwrap();
        drop(writer);
        assert_eq!(read::<Photos, _>(file.id(), &db).await, bytes);
        // Truncation removes only whole blocks that are no longer needed.
        file.truncate(1_000, Truncate::RemovingEnd).await.unwrap();
        assert_eq!(file.len().await.unwrap(), 1_000);
    }

    pub async fn any_part_of_a_file_can_be_read<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let bytes = pattern(500);
        let file = Photos::build("f").create_async(&db).await.unwrap();
        for piece in bytes.chunks(33) {
            file.append(piece).await.unwrap();
        }
        let mut contents = file.contents().await.unwrap().with_buffer_size(40);
        for (start, length) in [(0, 1), (499, 1), (250, 250), (32, 2), (9, 100), (0, 500)] {
            let mut part = vec![0; length];
            contents.seek(SeekFrom::Start(start as u64)).await.unwrap();
            contents.read_exact(&mut part).await.unwrap();
            assert_eq!(part, bytes[start..start + length], "{start} {length}");
        }
        assert_eq!(contents.read(&mut [0; 5]).await.unwrap(), 0);
        assert_eq!(contents.seek(SeekFrom::Start(9_999)).await.unwrap(), 500);
        let before = contents.seek(SeekFrom::End(-501)).await.unwrap_err();
        assert_eq!(before.kind(), ErrorKind::InvalidInput);
        contents.seek(SeekFrom::Start(490)).await.unwrap();
        let mut one = [0; 1];
        contents.read_exact(&mut one).await.unwrap();
        assert_eq!(contents.to_vec().await.unwrap(), bytes[491..]);
        assert_eq!(contents.into_vec().await.unwrap(), bytes[491..]);
    }

    pub async fn a_reader_keeps_its_view_of_the_file<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = Photos::build("f").contents(b"before").create_async(&db);
        let file = file.await.unwrap();
        let contents = file.contents().await.unwrap();
        file.append(b", and after").await.unwrap();
        assert_eq!(contents.len(), 6);
        assert_eq!(contents.into_string().await.unwrap(), "before");
    }

    pub async fn a_reader_detects_removed_blocks<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let bytes = pattern(100);
        let file = Photos::build("f").contents(&bytes).create_async(&db);
        let file = file.await.unwrap();
        let mut contents = file.contents().await.unwrap().with_buffer_size(10);
        let mut part = [0; 15];
        contents.read_exact(&mut part).await.unwrap();
        file.truncate(50, Truncate::RemovingStart).await.unwrap();
        assert!(contents.to_vec().await.is_err());
        // The remaining blocks are readable.
        contents.seek(SeekFrom::Start(50)).await.unwrap();
        assert_eq!(contents.to_vec().await.unwrap(), bytes[50..]);
        file.delete().await.unwrap();
        assert!(contents.to_vec().await.is_err());
    }

    pub async fn a_reader_detects_replaced_blocks<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = Photos::build("f").contents(&[1; 50]).create_async(&db);
        let file = file.await.unwrap();
        let contents = file.contents().await.unwrap();
        for (from, kept) in [(Truncate::RemovingEnd, 20), (Truncate::RemovingStart, 0)] {
            file.truncate(kept, from).await.unwrap();
            file.append(&[2; 50]).await.unwrap();
            assert!(contents.to_vec().await.is_err());
        }
        assert_eq!(read::<Photos, _>(file.id(), &db).await, [2; 50]);
    }

    pub async fn whole_blocks_are_removed_at_either_end<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let bytes = pattern(95);
        let file = Photos::build("f").contents(&bytes).create_async(&db);
        let mut file = file.await.unwrap();
        for (length, from, left) in [
            (96, Truncate::RemovingEnd, 0..95),
            (95, Truncate::RemovingStart, 0..95),
            (91, Truncate::RemovingEnd, 0..95),
            (90, Truncate::RemovingEnd, 0..90),
            (75, Truncate::RemovingStart, 10..90),
            (61, Truncate::RemovingEnd, 10..80),
            (1, Truncate::RemovingStart, 70..80),
        ] {
            file.truncate(length, from).await.unwrap();
            let found = read::<Photos, _>(file.id(), &db).await;
            assert_eq!(found, bytes[left], "{length} {from:?}");
        }
        file.truncate(0, Truncate::RemovingEnd).await.unwrap();
        assert!(file.is_empty().await.unwrap());
        assert_eq!(file.last_appended_at().await.unwrap(), None);
        file.append(&bytes).await.unwrap();
        file.truncate(0, Truncate::RemovingStart).await.unwrap();
        file.append(b"new").await.unwrap();
        assert_eq!(read::<Photos, _>(file.id(), &db).await, b"new");
    }

    pub async fn a_file_moves_and_keeps_its_id_and_contents<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = BonsaiFiles::build("/a/f").contents(b"..").create_async(&db);
        let mut file = file.await.unwrap();
        BonsaiFiles::build("/a/f/below")
            .create_async(&db)
            .await
            .unwrap();
        file.move_to("/b/").await.unwrap();
        assert_eq!(file.path(), "/b/f");
        file.move_to("/g").await.unwrap();
        assert_eq!((file.containing_path(), file.name()), ("/", "g"));
        file.rename("h".to_owned()).await.unwrap();
        assert_error!(file.rename(String::new()).await, Error::InvalidName);
        let found = BonsaiFiles::load_async("h", &db).await.unwrap().unwrap();
        assert_eq!(found, file);
        assert_eq!(read::<BonsaiFiles, _>(file.id(), &db).await, b"..");
        let below = BonsaiFiles::load_async("/a/f/below", &db).await.unwrap();
        assert!(below.is_some(), "what is below stays");
    }

    pub async fn metadata_and_appends_do_not_disturb_each_other<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let new = Photos::build_with_metadata("f", caption("one"));
        let mut file = new.create_async(&db).await.unwrap();
        let other = Photos::load_async("/f", &db).await.unwrap().unwrap();
        other.append(b"..").await.unwrap();
        *file.metadata_mut() = caption("two");
        file.update_metadata().await.unwrap();
        other.append(b"..").await.unwrap();
        assert_eq!(file.len().await.unwrap(), 4);
        let found = Photos::get_async(file.id(), &db).await.unwrap().unwrap();
        assert_eq!(*found.metadata(), caption("two"));
        assert!(found == file && other != file);
    }

    pub async fn the_first_change_of_a_path_wins<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let mut first = Photos::build("f").create_async(&db).await.unwrap();
        let mut second = first.clone();
        first.rename("g".to_owned()).await.unwrap();
        let late = second.rename("h".to_owned()).await;
        assert_error!(late, Error::Database(CoreError::DocumentConflict(..)));
        assert_eq!(second.name(), "f");
        *second.metadata_mut() = caption("late");
        let late = second.update_metadata().await;
        assert_error!(late, CoreError::DocumentConflict(..));
        second.delete().await.unwrap();
        assert_eq!(Photos::stats_async(&db).await.unwrap().file_count, 0);
    }

    pub async fn a_deleted_file_is_gone_with_its_contents<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = Photos::build("f").contents(&[1; 95]).create_async(&db);
        let mut file = file.await.unwrap();
        assert!(Photos::delete_async("/f", &db).await.unwrap());
        assert!(!Photos::delete_async("/f", &db).await.unwrap());
        assert_error!(
            file.delete().await,
            Error::Database(CoreError::DocumentNotFound(..))
        );
        assert_error!(file.append(b"..").await, CoreError::DocumentNotFound(..));
        assert_error!(file.contents().await, CoreError::DocumentNotFound(..));
        assert_eq!(file.len().await.unwrap(), 0);
        let blocks = Photos::blocks_name();
        let left = db.count_from_collection(Range::default(), &blocks);
        assert_eq!(left.await.unwrap(), 0);
    }

    async fn create_or_load<D: AsyncConnection + Clone>(db: D, number: u32) -> u32 {
        let expect_present = number.is_multiple_of(2);
        let file = Photos::load_or_create_async("/f", expect_present, &db);
        file.await.unwrap().id()
    }

    pub async fn one_of_many_racing_creators_wins<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let ids = concurrently_async(8, &db, create_or_load::<F::Database>).await;
        assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    }

    pub async fn folders_are_path_prefixes<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        for path in ["/so/b", "/so/a", "/some/c", "/so/x/d", "/so", "/so\u{1}/e"] {
            Photos::build(path).create_async(&db).await.unwrap();
        }
        let listed = Photos::list_async("/so", &db).await.unwrap();
        assert_eq!(paths(&listed), ["/so/a", "/so/b"]);
        let root = Photos::list_async("/", &db).await.unwrap();
        assert_eq!(paths(&root), ["/so"]);
        assert_eq!(root[0].children().await.unwrap(), listed);
        let below = Photos::list_recursive_async("/so/", &db).await.unwrap();
        assert_eq!(paths(&below), ["/so/a", "/so/b", "/so/x/d"]);
        let alike = Photos::list_recursive_async("/so", &db).await.unwrap();
        assert_eq!(alike.len(), 5);
        let all = Photos::list_recursive_async("", &db).await.unwrap();
        assert_eq!(all.len(), 6);
    }

    pub async fn statistics_follow_the_files<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let statistics = Photos::stats_async(&db).await.unwrap();
        assert_eq!((statistics.file_count, statistics.total_bytes), (0, 0));
        assert_eq!(statistics.last_appended_at, None);
        let mut files = Vec::new();
        for (path, length) in [("/a/1", 25), ("/a/b/2", 10), ("/c/3", 0)] {
            let bytes = pattern(length);
            let file = Photos::build(path).contents(&bytes).create_async(&db);
            files.push(file.await.unwrap());
        }
        let statistics = Photos::stats_async(&db).await.unwrap();
        assert_eq!((statistics.file_count, statistics.total_bytes), (3, 35));
        let last = files[1].last_appended_at().await.unwrap();
        assert_eq!(statistics.last_appended_at, last);
        files[0].append(b"12345").await.unwrap();
        files[1].delete().await.unwrap();
        let statistics = Photos::stats_for_path_async("/a/", &db).await.unwrap();
        assert_eq!((statistics.file_count, statistics.total_bytes), (1, 30));
        let none = Photos::stats_for_path_async("/nowhere", &db).await.unwrap();
        assert_eq!((none.file_count, none.last_appended_at), (0, None));
    }

    pub async fn reading_files_needs_no_permission_to_write<F: AsyncFixture>(fixture: &F) {
        let db = album(fixture).await;
        let file = Photos::build("f").contents(b"..").create_async(&db);
        file.await.unwrap();
        let permissions = Permissions::from(vec![
            allow(DatabaseAction::Document(DocumentAction::Get)),
            allow(DatabaseAction::View(ViewAction::Query)),
        ]);
        let storage = fixture.restricted(&db.storage(), permissions).await;
        let db = storage.database::<Album>("album").await.unwrap();
        let file = Photos::load_async("/f", &db).await.unwrap().unwrap();
        assert_eq!(read::<Photos, _>(file.id(), &db).await, b"..");
        assert_error!(file.append(b"..").await, CoreError::PermissionDenied(_));
        let new = Photos::build("g").create_async(&db).await;
        assert_error!(new, Error::Database(CoreError::PermissionDenied(_)));
    }
}
