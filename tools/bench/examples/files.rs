//! A benchmark of one large stored file: write and read throughput, seek latency, and peak memory.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example files [GIGABYTES] [FOLDER]`, 1 GB in the temporary folder unless said
//! otherwise. `docs/reference/sizes-and-memory.md` has the figures of 10 GB.

use std::error::Error;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema, Truncate};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const PIECE: usize = 1 << 20;
const SEEKS: u64 = 1_000;

fn main() -> Outcome {
    let mut arguments = std::env::args().skip(1);
    let gigabytes: u64 = arguments.next().map_or(Ok(1), |given| given.parse())?;
    let parent = arguments
        .next()
        .map_or_else(std::env::temp_dir, PathBuf::from);
    let folder = tempfile::tempdir_in(parent)?;
    let pieces = gigabytes * 1_000_000_000 / PIECE as u64;

    let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;
    let mut file = BonsaiFiles::build("long").create(&db)?;
    measure_and_print("written", pieces, || {
        let mut writer = file.append_buffered();
        for number in 0..pieces {
            writer.write_all(&piece(number))?;
        }
        Ok(writer.flush()?)
    })?;
    measure_and_print("read", pieces, || {
        let mut contents = file.contents()?;
        let mut found = vec![0; PIECE];
        for number in 0..pieces {
            contents.read_exact(&mut found)?;
            assert!(found == piece(number), "piece {number}");
        }
        Ok(())
    })?;
    let started = Instant::now();
    for place in 0..SEEKS {
        let number = place.wrapping_mul(2_654_435_761) % pieces;
        let mut contents = file.contents()?.with_buffer_size(1);
        contents.seek(SeekFrom::Start(number * PIECE as u64))?;
        let mut found = [0; 8];
        contents.read_exact(&mut found)?;
        assert_eq!(found, number.to_be_bytes());
    }
    each("opened, and 8 bytes read at any place", started.elapsed());
    let started = Instant::now();
    for _ in 0..SEEKS {
        file.len()?;
    }
    each("asked for the length", started.elapsed());
    measure_and_print("half of it truncated", pieces / 2, || {
        Ok(file.truncate(pieces / 2 * PIECE as u64, Truncate::RemovingStart)?)
    })?;
    measure_and_print("deleted", pieces - pieces / 2, || Ok(file.delete()?))
}

/// Returns bytes that encode their own position.
fn piece(number: u64) -> Vec<u8> {
    let mut state = number;
    let words = std::iter::repeat_with(|| {
        let word = state.to_be_bytes();
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        word
    });
    words.take(PIECE / 8).flatten().collect()
}

fn measure_and_print(what: &str, pieces: u64, work: impl FnOnce() -> Outcome) -> Outcome {
    let started = Instant::now();
    work()?;
    let took = started.elapsed();
    let megabytes = pieces * PIECE as u64 / 1_000_000;
    let status = std::fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!(
        "{what}: {megabytes} MB in {took:.1?}, most memory so far: {}",
        peak.unwrap_or("unknown").trim()
    );
    Ok(())
}

fn each(what: &str, took: Duration) {
    println!(
        "{what}: {:.1?} each",
        took / u32::try_from(SEEKS).unwrap_or(1)
    );
}
