//! A client skips the documents that only its own code refuses. No description of its type tells the server which those are.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::Served;

/// A multiple of 4, or an example of the description.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(try_from = "u64")]
struct Fourth(u64);

impl TryFrom<u64> for Fourth {
    type Error = &'static str;

    fn try_from(rank: u64) -> Result<Self, Self::Error> {
        let is_valid = rank.is_multiple_of(4) || rank < 2;
        is_valid.then_some(Self(rank)).ok_or("no multiple of 4")
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename = "Fourth")]
struct Any(u64);

macro_rules! program {
    ($name:ident, $rank:ty) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "jobs")]
        #[search(text)]
        struct $name {
            rank: $rank,
            cost: u64,
            text: String,
            padding: String,
            #[references(unchecked)]
            next: Ref<$name>,
        }
    };
}
program!(Lax, Any);
program!(Strict, Fourth);

/// Serves the jobs 2 to 15. Each has another score for "job".
fn serve(shards: u16, padding: usize) -> Served {
    let server = Served::with_shards::<Lax>(shards);
    let lax = server.client::<Lax>();
    for (id, words) in (2..=15).zip(1..) {
        let job = Lax {
            rank: Any(id),
            cost: id * 10,
            text: "job ".to_owned() + &"more ".repeat(words),
            padding: "x".repeat(padding),
            next: Ref::new(id / 4 * 4),
        };
        job.insert_into(&id, &lax).unwrap();
    }
    server
}

fn ids(jobs: impl IntoIterator<Item = CollectionDocument<Strict>>) -> Vec<u64> {
    jobs.into_iter().map(|job| job.header.id).collect()
}

/// Regression: such documents counted towards the limit, and with `include` they were errors.
#[test]
fn the_limit_is_filled() {
    for shards in [1, 3] {
        let server = serve(shards, 0);
        let strict = server.client::<Strict>();
        let find = || Strict::find(&strict).skip_unreadable();
        assert_eq!(ids(find().first().unwrap()), [4]);
        assert_eq!(ids(find().limit(0).documents().unwrap()), [0; 0]);
        assert_eq!(ids(find().limit(2).documents().unwrap()), [4, 8]);
        assert_eq!(ids(find().limit(9).documents().unwrap()), [4, 8, 12]);

        let including = |limit| find().limit(limit).include(|job| job.next);
        let streamed = including(99).stream().unwrap().map(Result::unwrap);
        for rows in [including(3).documents().unwrap(), streamed.collect()] {
            assert_eq!(ids(rows.iter().map(|row| row.0.clone())), [4, 8, 12]);
            let targets = rows.iter().map(|row| row.1.as_ref().unwrap().header.id);
            assert_eq!(targets.collect::<Vec<_>>(), [4, 8, 12]);
        }
    }
}

#[test]
fn each_hit_keeps_its_score() {
    for shards in [1, 3] {
        let server = serve(shards, 0);
        let (lax, strict) = (server.client::<Lax>(), server.client::<Strict>());
        let all = Lax::search(&lax, "job").hits().unwrap().into_iter();
        let mut expected: Vec<_> = all.map(|hit| (hit.document.header.id, hit.score)).collect();
        expected.retain(|(id, _)| id.is_multiple_of(4));

        let search = || Strict::search(&strict, "job").skip_unreadable();
        assert_eq!(search().first().unwrap().unwrap().document.header.id, 4);
        for hits in [
            search().limit(3).hits().unwrap(),
            search().page(20, None).unwrap().items,
            search().stream().unwrap().map(Result::unwrap).collect(),
        ] {
            let found = hits.iter().map(|hit| (hit.document.header.id, hit.score));
            assert_eq!(found.collect::<Vec<_>>(), expected);
        }
    }
}

#[test]
fn the_token_of_a_stream_passes_the_omitted_rows() {
    // The last batch of the stream has only omitted rows.
    let server = serve(1, 70_000);
    let strict = server.client::<Strict>();
    let by_id = || Strict::find(&strict).skip_unreadable();
    let sorted = || by_id().order_by(|job| job.cost);
    for find in [&by_id as &dyn Fn() -> _, &sorted] {
        let mut stream = find().stream().unwrap();
        assert_eq!(ids(stream.by_ref().map(Result::unwrap)), [4, 8, 12]);
        let rest = find().after(stream.token()).documents().unwrap();
        assert_eq!(ids(rest), [0; 0]);

        let (mut token, mut seen) = (String::new(), Vec::new());
        for _ in 0..7 {
            let mut stream = find().after(&token).limit(2).stream().unwrap();
            seen.extend(stream.by_ref().map(Result::unwrap));
            token = stream.token();
        }
        assert_eq!(ids(seen), [4, 8, 12]);
    }
}
