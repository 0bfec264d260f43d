//! Variants of one collection, which differ in their ids and in their `#[search]`.

use std::fmt::Debug;

use bonsaidb_core::schema::{Collection, DefaultSerialization};
use bonsaidb_core::search::{Search, Searchable};
use bonsaidb_core::uuid::Uuid;
use bonsaidb_local::Database;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::generate::{Query, Teams};

/// The contents of all variants, and their collection without an index.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "issues")]
pub struct Issue {
    pub title: String,
    pub body: Option<String>,
    pub labels: Vec<String>,
    pub team: String,
    pub rank: u8,
}

/// A collection with an index. The constants repeat its attribute for the oracle.
pub trait Variant:
    Collection<PrimaryKey: Id>
    + DefaultSerialization
    + Serialize
    + DeserializeOwned
    + From<Issue>
    + Clone
    + Debug
    + PartialEq
    + 'static
{
    const WEIGHTS: &[(&str, f64)];
    const LANGUAGE: Option<&str>;
    const IS_WITHIN_TEAM: bool;

    fn select<'a>(db: &'a Database, query: &Query) -> Search<'a, Database, Self>;
}

/// A type of primary key.
pub trait Id: Clone + Debug + Ord {
    fn nth(number: usize) -> Self;
}

impl Id for u64 {
    fn nth(number: usize) -> Self {
        number as Self
    }
}

impl Id for Uuid {
    fn nth(number: usize) -> Self {
        Self::from_u128((number as u128).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
    }
}

/// Some are prefixes of others, and some are long.
impl Id for String {
    fn nth(number: usize) -> Self {
        number
            .to_string()
            .repeat(if number % 97 == 5 { 100 } else { 1 })
    }
}

macro_rules! variant {
    ($(#[$($attribute:tt)*])* $name:ident: $weights:expr, $language:expr, $is_within_team:expr) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
        #[collection(name = "issues")]
        $(#[$($attribute)*])*
        pub struct $name {
            pub title: String,
            pub body: Option<String>,
            pub labels: Vec<String>,
            pub team: String,
            pub rank: u8,
        }

        impl From<Issue> for $name {
            fn from(Issue { title, body, labels, team, rank }: Issue) -> Self {
                Self { title, body, labels, team, rank }
            }
        }

        impl Variant for $name {
            const WEIGHTS: &[(&str, f64)] = $weights;
            const LANGUAGE: Option<&str> = $language;
            const IS_WITHIN_TEAM: bool = $is_within_team;

            fn select<'a>(db: &'a Database, query: &Query) -> Search<'a, Database, Self> {
                let all = Self::search(db, &query.text);
                let mut search = match query.teams {
                    Teams::All => all,
                    Teams::One(team) => all.filter(|i| i.team.eq(team)),
                    Teams::Two(teams) => all.filter(|i| i.team.is_in(teams)),
                    Teams::After(team) => all.filter(|i| i.team.gt(team)),
                    Teams::OneOrRankZero(team) => all.filter(|i| i.team.eq(team) | i.rank.eq(0)),
                };
                if let Some(end) = query.rank_below {
                    search = search.filter(|i| i.rank.lt(end));
                }
                if query.is_by_rank {
                    search = search.order_by(|i| i.rank);
                }
                if query.as_you_type {
                    search = search.as_you_type();
                }
                search.with_exclusions()
            }
        }
    };
}

variant! {
    #[search(title ^ 3, body, labels ^ 2, language = english, within = team)]
    ByTeam: &[("title", 3.0), ("body", 1.0), ("labels", 2.0)], Some("english"), true
}

// Each of the next four differs from the one before it in one argument.
variant! {
    #[search(title ^ 3, body, labels ^ 2, language = english)]
    Global: ByTeam::WEIGHTS, Some("english"), false
}

variant! {
    #[search(title, body ^ 9, labels, language = english)]
    Reweighted: &[("title", 1.0), ("body", 9.0), ("labels", 1.0)], Some("english"), false
}

variant! {
    #[search(title, body ^ 9, labels)]
    Unstemmed: Reweighted::WEIGHTS, None, false
}

variant! {
    #[search(title, body ^ 9, labels, version = 1)]
    Versioned: Reweighted::WEIGHTS, None, false
}

variant! {
    #[search(labels, body ^ 9, title)]
    Reordered: &[("labels", 1.0), ("body", 9.0), ("title", 1.0)], None, false
}

variant! {
    #[collection(primary_key = Uuid)]
    #[search(title ^ 0.5, body, labels ^ 40, language = english)]
    #[index(rank)]
    WithUuid: &[("title", 0.5), ("body", 1.0), ("labels", 40.0)], Some("english"), false
}

variant! {
    #[collection(primary_key = String)]
    #[search(body, within = team)]
    WithName: &[("body", 1.0)], None, true
}
