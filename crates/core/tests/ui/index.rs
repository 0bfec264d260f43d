//! Compile-fail cases for `#[index(..)]`. The collection and its other indexes must still be generated.

use bonsaidb_macros::Collection;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index]
#[index(unique)]
#[index(sttaus)]
#[index(status, policy = Unique)]
#[index(status, unique, eager)]
#[index(status, reduce = total(hours))]
#[index(status, reduce = sum)]
#[index(each(labels), each(labels))]
#[index(title)]
#[index(title, unique)]
#[index(status, name = by_state)]
#[index(labels)]
#[index(each(title))]
#[index(status, reduce = sum(title))]
#[index("status")]
#[index(status, name = "by-state")]
#[index(labels.first)]
#[index(assignee, unique)]
#[index(title, uniqe)]
struct Bug {
    title: String,
    status: u8,
    hours: f32,
    labels: Vec<String>,
    assignee: Option<String>,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "pairs")]
#[index(first)]
struct Pair(u8, u8);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "boxes")]
#[index(label)]
struct Labelled<T: Send + Sync> {
    label: String,
    contents: T,
}

/// Not a key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Mood {
    Good,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "days")]
#[index(mood)]
struct Day {
    mood: Mood,
}

fn main() {
    let _ = BugByState;
}
