//! Tests of file (blob) storage after crashes and failed writes, and of its errors.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::Stdio;

use bonsaidb_core::connection::{Connection, Range, Sort};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema, Truncate};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::process::{is_child, this_test};

const FOLDER: &str = "BONSAIDB_KILLED_APPENDER_FOLDER";
const LINES_AT_ONCE: usize = 1_000;
const LINE_BYTES: usize = 11;

fn open(folder: &Path) -> Database {
    Database::open::<FilesSchema>(StorageConfiguration::new(folder)).unwrap()
}

fn blocks(db: &impl Connection) -> Vec<bonsaidb_core::document::Header> {
    let blocks = BonsaiFiles::blocks_name();
    db.list_headers_from_collection(Range::default(), Sort::Ascending, None, &blocks)
        .unwrap()
}

/// A block can be missing because a program has deleted the document.
#[test]
fn a_missing_block_is_an_error_and_the_file_can_be_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let db = open(folder.path());
    let bytes = vec![7; 3 * BonsaiFiles::BLOCK_SIZE];
    let file = BonsaiFiles::build("f")
        .contents(&bytes)
        .create(&db)
        .unwrap();
    // Before the blocks, there is the extent.
    let second = blocks(&db).swap_remove(2);
    let delete = Operation::delete(BonsaiFiles::blocks_name(), second);
    Transaction::from(delete).apply(&db).unwrap();

    let error = file.contents().unwrap().into_vec().unwrap_err();
    assert!(
        error.to_string().contains("deleted or truncated"),
        "{error}"
    );
    let mut first = file.contents().unwrap().with_buffer_size(1);
    assert_eq!(
        first.next().unwrap().unwrap(),
        bytes[..BonsaiFiles::BLOCK_SIZE]
    );
    first.next().unwrap().unwrap_err();
    assert!(first.next().is_none(), "an error is the last item");
    file.truncate(1, Truncate::RemovingStart).unwrap();
    file.delete().unwrap();
    assert!(blocks(&db).is_empty());
}

/// The process that is killed.
fn appender() {
    let folder = std::env::var(FOLDER).unwrap();
    let db = open(Path::new(&folder));
    let mut file = BonsaiFiles::load_or_create("log", false, &db).unwrap();
    let mut writer = file.append_buffered();
    writer.set_buffer_size(LINES_AT_ONCE * LINE_BYTES).unwrap();
    for number in 0_usize.. {
        // A full buffer is appended by the next write.
        writeln!(writer, "{number:010}").unwrap();
        if number > 0 && number.is_multiple_of(LINES_AT_ONCE) {
            println!("appended {number}");
        }
    }
}

#[test]
fn appended_data_survives_a_process_kill() {
    if is_child() {
        return appender();
    }
    let folder = tempfile::tempdir().unwrap();
    let mut process = this_test()
        .env(FOLDER, folder.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let output = BufReader::new(process.stdout.take().unwrap());
    let acknowledged = output.lines().map(Result::unwrap);
    let mut acknowledged =
        acknowledged.filter_map(|line| line.strip_prefix("appended ")?.parse::<usize>().ok());
    let appended = acknowledged.nth(20).unwrap();
    process.kill().unwrap();
    process.wait().unwrap();

    let db = open(folder.path());
    let file = BonsaiFiles::load("log", &db).unwrap().unwrap();
    let text = file.contents().unwrap().into_string().unwrap();
    let lines: Vec<usize> = text.lines().map(|line| line.parse().unwrap()).collect();
    assert!(lines.len() >= appended, "{} {appended}", lines.len());
    assert!(lines.len().is_multiple_of(LINES_AT_ONCE), "whole buffers");
    assert!(lines.into_iter().eq(0..text.len() / LINE_BYTES));
    // The file still accepts appends.
    file.append(b"..").unwrap();
    let statistics = BonsaiFiles::stats(&db).unwrap();
    assert_eq!(statistics.total_bytes, text.len() as u64 + 2);
}
