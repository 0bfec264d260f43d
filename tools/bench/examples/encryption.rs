//! A benchmark of the overhead of encryption at rest. It alternates encrypted and plain runs of the same workload.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example encryption [ROUNDS]`; the default is 5 rounds.

use std::error::Error;
use std::time::Instant;

use bonsaidb::core::connection::Connection;
use bonsaidb::core::document::KeyId;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::{Operation, Transaction};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
struct Note {
    text: String,
}

const WORK: [&str; 5] = [
    "3,000 documents, each durable by itself",
    "200,000 documents in transactions of 1,000",
    "200,000 documents read by id, from memory",
    "a compaction",
    "all documents read after reopening",
];

fn note(number: u64) -> Note {
    let text = format!("note {number}: ").repeat(14);
    Note { text }
}

/// Does all of the work, and returns how long each part took, in seconds.
fn work(is_encrypted: bool) -> Outcome<[f64; 5]> {
    let folder = tempfile::tempdir()?;
    let configuration = || {
        let key = if is_encrypted {
            KeyId::Master
        } else {
            KeyId::None
        };
        StorageConfiguration::new(folder.path()).default_encryption_key(key)
    };
    let mut times = [0.0; 5];
    let mut measure = |part: usize, work: &mut dyn FnMut() -> Outcome| {
        let started = Instant::now();
        work()?;
        times[part] = started.elapsed().as_secs_f64();
        Outcome::Ok(())
    };
    let db = Database::open::<Note>(configuration())?;
    measure(0, &mut || {
        for number in 0..3_000 {
            note(number).push_into(&db)?;
        }
        Ok(())
    })?;
    measure(1, &mut || {
        for batch in 0..200 {
            let mut transaction = Transaction::new();
            for number in 0..1_000 {
                let note = note(batch * 1_000 + number);
                transaction.push(Operation::push_serialized::<Note>(&note)?);
            }
            transaction.apply(&db)?;
        }
        Ok(())
    })?;
    measure(2, &mut || {
        for number in 0..200_000_u64 {
            let id = 1 + number.wrapping_mul(2_654_435_761) % 200_000;
            assert!(Note::get(&id, &db)?.is_some());
        }
        Ok(())
    })?;
    measure(3, &mut || Ok(db.compact()?))?;
    let storage = db.storage();
    drop(db);
    storage.close()?;
    measure(4, &mut || {
        let db = Database::open::<Note>(configuration())?;
        assert_eq!(Note::all(&db).query()?.len(), 203_000);
        Ok(())
    })?;
    Ok(times)
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn main() -> Outcome {
    let rounds = std::env::args()
        .nth(1)
        .map_or(Ok(5), |given| given.parse())?;
    let mut runs = [Vec::new(), Vec::new()];
    for round in 0..rounds {
        for turn in [round % 2, 1 - round % 2] {
            runs[turn].push(work(turn == 1)?);
        }
    }
    for (part, what) in WORK.iter().enumerate() {
        let [plain, encrypted] =
            [&runs[0], &runs[1]].map(|runs| median(runs.iter().map(|times| times[part]).collect()));
        println!(
            "{what}: {plain:.3} s plain, {encrypted:.3} s encrypted, {:.2} times the speed",
            plain / encrypted
        );
    }
    Ok(())
}
