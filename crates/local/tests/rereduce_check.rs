//! Tests of the run-time check that rejects non-associative reduce functions. BonsaiDb 0.5 tolerated them, because it
//! called them once.

use std::collections::{HashMap, HashSet};

use bonsaidb_core::Error;
use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, SerializedCollection, SerializedView, View,
    ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(
    name = "scores",
    views = [
        ScoresByRank,
        ScoresByRankEagerly,
        LatestRank,
        Count,
        Sum,
        ByTeam,
        Players,
        Variance,
        Roughly,
        FirstOnly,
        Unreduced
    ]
)]
struct Score {
    rank: u32,
    player: String,
    points: f32,
}

/// Defines a view of scores by rank.
macro_rules! view {
    ($name:ident, $value:ty, $policy:ident, $emit:expr, $reduce:expr) => {
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Score, key = u32, value = $value)]
        #[view_schema(policy = $policy)]
        struct $name;

        impl CollectionMapReduce for $name {
            fn map<'doc>(&self, score: CollectionDocument<Score>) -> ViewMapResult<'doc, Self> {
                let emit: fn(&Score) -> $value = $emit;
                let value = emit(&score.contents);
                score.header.emit_key_and_value(score.contents.rank, value)
            }

            fn reduce(
                &self,
                mappings: &[ViewMappedValue<'_, Self>],
                rereduce: bool,
            ) -> ReduceResult<Self::View> {
                let reduce: fn(&[ViewMappedValue<'_, Self>], bool) -> ReduceResult<Self::View> =
                    $reduce;
                reduce(mappings, rereduce)
            }
        }
    };
}

// The average of the published guide.
view!(
    ScoresByRank,
    f32,
    Lazy,
    |score| score.points,
    |scores, _| {
        let sum = scores.iter().map(|score| score.value).sum::<f32>();
        Ok(sum / scores.iter().map(|_| 1.0).sum::<f32>())
    }
);
view!(
    ScoresByRankEagerly,
    f32,
    Eager,
    |score| score.points,
    |scores, rereduce| { ScoresByRank.reduce(scores, rereduce) }
);
view!(LatestRank, u32, Lazy, |_| 0, |scores, _| {
    Ok(scores.iter().map(|score| score.key).max().unwrap_or(0))
});
view!(Count, u64, Lazy, |_| 1, |scores, _| Ok(scores.len() as u64));

view!(Sum, f32, Lazy, |score| score.points, |scores, _| {
    Ok(scores.iter().map(|score| score.value).sum())
});
view!(
    ByTeam,
    HashMap<String, f32>,
    Lazy,
    |score| HashMap::from([(score.player.clone(), score.points)]),
    |scores, _| {
        let mut sums = HashMap::new();
        for (team, score) in scores.iter().flat_map(|score| &score.value) {
            *sums.entry(team.clone()).or_default() += score;
        }
        Ok(sums)
    }
);
view!(
    Players,
    HashSet<String>,
    Lazy,
    |score| HashSet::from([score.player.clone()]),
    |scores, _| Ok(scores
        .iter()
        .flat_map(|score| score.value.clone())
        .collect())
);
/// The variance is a small difference of large numbers.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Statistics {
    count: f32,
    sum: f32,
    squares: f32,
    variance: f32,
}

view!(
    Variance,
    Statistics,
    Lazy,
    |score| Statistics {
        count: 1.0,
        sum: 290.0 + score.points,
        squares: (290.0 + score.points).powi(2),
        variance: 0.0,
    },
    |scores, _| {
        let mut all = Statistics::default();
        for score in scores {
            all.count += score.value.count;
            all.sum += score.value.sum;
            all.squares += score.value.squares;
        }
        all.variance = all.squares / all.count - (all.sum / all.count).powi(2);
        Ok(all)
    }
);
view!(FirstOnly, u64, Lazy, |_| 1, |scores, rereduce| {
    if rereduce {
        return Err(Error::other("test", "is not reduced again"));
    }
    Ok(scores.len() as u64)
});
view!(Unreduced, u64, Lazy, |_| 1, |_, _| Err(
    Error::ReduceUnimplemented
));

/// A database with a score for each of `ranks`.
fn scores(ranks: &[u32]) -> (Database, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).memory_only();
    let db = Database::open::<Score>(configuration).unwrap();
    for (number, rank) in (1_u16..).zip(ranks) {
        let score = Score {
            rank: *rank,
            player: format!("player {number}"),
            points: f32::from(number * number) / 10.0,
        };
        score.push_into(&db).unwrap();
    }
    (db, folder)
}

fn is_detected<V: SerializedView>(db: &Database) -> bool {
    let whole = V::entries(db).reduce().map(drop);
    let grouped = V::entries(db).reduce_grouped().map(drop);
    assert_eq!(format!("{whole:?}"), format!("{grouped:?}"));
    match whole {
        Ok(()) => false,
        Err(error) => {
            let text = error.to_string();
            assert!(text.contains("reduces the same mappings to"), "{text}");
            true
        }
    }
}

#[test]
fn non_associative_functions_are_detected_early() {
    for ranks in [&[1, 1][..], &[1, 1, 1], &[1, 1, 2], &[1, 2, 3]] {
        let (db, _folder) = scores(ranks);
        assert!(is_detected::<ScoresByRank>(&db), "{ranks:?}");
        assert!(is_detected::<ScoresByRankEagerly>(&db), "{ranks:?}");
        assert!(is_detected::<Count>(&db), "{ranks:?}");
    }
    let (db, _folder) = scores(&[1, 2, 3]);
    assert!(is_detected::<LatestRank>(&db));
}

#[test]
fn the_error_shows_the_view_and_the_results() {
    let (db, _folder) = scores(&[1, 1, 1]);
    let error = ScoresByRank::entries(&db)
        .with_key(&1)
        .reduce()
        .unwrap_err();
    let text = error.to_string();
    for part in [
        "`private.scores.ScoresByRank`",
        " 0.4666666",
        " 0.375 ",
        "sum and a count",
        "`MapReduce`",
    ] {
        assert!(text.contains(part), "{text}");
    }
    // The error remains with enough mappings for a reduce tree.
    let (db, _folder) = scores(&[1; 100]);
    for policy in [AccessPolicy::UpdateBefore, AccessPolicy::NoUpdate] {
        let scores = ScoresByRank::entries(&db).with_access_policy(policy);
        assert!(scores.reduce().is_err());
    }
}

#[test]
fn associative_functions_pass() {
    let many = (0..200).map(|number| number % 7).collect::<Vec<_>>();
    for ranks in [&[1, 1, 1][..], &[1, 2, 3], &[1, 1, 2, 2, 2, 3, 4, 5], &many] {
        let (db, _folder) = scores(ranks);
        assert!(!is_detected::<Sum>(&db), "{ranks:?}");
        assert!(!is_detected::<ByTeam>(&db), "{ranks:?}");
        assert!(!is_detected::<Players>(&db), "{ranks:?}");
    }
    let (db, _folder) = scores(&[1, 1, 1]);
    assert!(!is_detected::<Roughly>(&db));
    // Other mappings each time.
    let (db, _folder) = scores(&[]);
    for number in 0..200_u16 {
        let score = Score {
            rank: u32::from(1_000 - number),
            player: String::new(),
            points: f32::from(number * 7 % 13) / 7.0,
        };
        score.clone().push_into(&db).unwrap();
        score.push_into(&db).unwrap();
        assert!(!is_detected::<Variance>(&db), "{number}");
    }
}

/// The average of averages, declared as approximate.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Score, key = u32, value = f32)]
#[view_schema(approximate)]
struct Roughly;

impl CollectionMapReduce for Roughly {
    fn map<'doc>(&self, score: CollectionDocument<Score>) -> ViewMapResult<'doc, Self> {
        ScoresByRank.map(score)
    }

    fn reduce(&self, scores: &[ViewMappedValue<'_, Self>], again: bool) -> ReduceResult<Self> {
        ScoresByRank.reduce(scores, again)
    }
}

#[test]
fn failing_functions_keep_their_errors() {
    let (db, _folder) = scores(&[1, 1, 1]);
    assert_eq!(FirstOnly::entries(&db).reduce().unwrap(), 3);
    let error = Unreduced::entries(&db).reduce().unwrap_err();
    assert!(matches!(error, Error::ReduceUnimplemented), "{error}");
}
