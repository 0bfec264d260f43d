//! A test that a large stored file is written and read in bounded memory. `tools/bench/examples/files.rs` measures
//! larger ones.

use std::io::{Read, Seek, SeekFrom, Write};

use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema, Truncate};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

const PIECE: usize = 1 << 20;
const PIECES: usize = 300;

/// Returns bytes that encode their own position.
fn piece(number: usize) -> Vec<u8> {
    (number as u64).to_be_bytes().repeat(PIECE / 8)
}

/// Returns this process's peak memory, if the system reports it.
fn peak_bytes() -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kibibytes: usize = peak.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1_024)
}

#[test]
fn a_long_file_takes_little_memory() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path())
        .memtable_bytes(4 << 20)
        .log_segment_bytes(4 << 20)
        .memory_bytes(4 << 20);
    let db = Database::open::<FilesSchema>(configuration).unwrap();
    let mut file = BonsaiFiles::build("long").create(&db).unwrap();
    let mut writer = file.append_buffered();
    for number in 0..PIECES {
        writer.write_all(&piece(number)).unwrap();
    }
    writer.flush().unwrap();
    drop(writer);

    let mut contents = file.contents().unwrap();
    let mut found = vec![0; PIECE];
    for number in 0..PIECES {
        contents.read_exact(&mut found).unwrap();
        assert!(found == piece(number), "piece {number}");
    }
    assert_eq!(contents.read(&mut found).unwrap(), 0);
    for number in [PIECES - 1, 0, PIECES / 2] {
        let start = (number * PIECE) as u64;
        contents.seek(SeekFrom::Start(start)).unwrap();
        contents.read_exact(&mut found).unwrap();
        assert!(found == piece(number), "piece {number}");
    }
    let kept = 10 * PIECE as u64;
    file.truncate(kept, Truncate::RemovingStart).unwrap();
    assert_eq!(file.len().unwrap(), kept);
    file.delete().unwrap();
    if let Some(peak) = peak_bytes() {
        assert!(peak < PIECES * PIECE / 2, "{peak} bytes");
    }
}
