//! The messages of binding, with spelling suggestions.

use std::fmt::{Display, Write};

use bonsaidb_collections::IteratorExt;

use crate::Error;
use crate::expr::syntax::{DisplayPath, Segment};

/// The most characters of a message, which can repeat its input.
const MESSAGE_MAX: usize = 1_000;

/// Returns the error "the field `path` `problem`".
#[cold]
pub(super) fn refused(path: &[Segment], problem: &dyn Display) -> Error {
    Error::InvalidRequest(of_field(path, problem))
}

/// Returns the message "the field `path` `problem`".
#[cold]
pub(super) fn of_field(path: &[Segment], problem: &dyn Display) -> String {
    truncated(&format!("the field `{}` {problem}", DisplayPath(path)))
}

#[cold]
pub(super) fn unknown_field(segment: &Segment, known: &[&str]) -> Error {
    let name = match segment {
        Segment::Name(name) | Segment::Member(name) => name.chars().take(100).collect(),
        other => DisplayPath(std::slice::from_ref(other)).to_string(),
    };
    let mut message = format!("there is no field `{name}`");
    if let Some(nearest) = known.iter().min_by_key(|other| edit_distance(&name, other)) {
        let _ = write!(
            message,
            ": did you mean `{nearest}`? There are `{}`",
            known.join("`, `")
        );
    }
    Error::UnknownField(truncated(&message))
}

/// Returns the error for a part of a type that does not tell which parts it has.
#[cold]
pub(super) fn uncheckable(path: &[Segment]) -> Error {
    let path = DisplayPath(path).to_string();
    Error::unsupported(format!(
        "the field `{path:.200}` is misspelt or cannot be checked, since serde hides the parts of \
         some types, such as those with `untagged` or `flatten`: derive `Fields` for the types on \
         its path, or query it with a view"
    ))
}

fn truncated(message: &str) -> String {
    message.chars().take(MESSAGE_MAX).collect()
}

/// Returns the number of bytes to insert and delete, ignoring case. Two swapped letters then count as much as one wrong letter.
pub(crate) fn edit_distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect_vec();
    for byte in one.bytes() {
        let mut diagonal = row[0];
        row[0] += 1;
        for (index, other) in other.bytes().enumerate() {
            let distance = if byte.eq_ignore_ascii_case(&other) {
                diagonal
            } else {
                1 + row[index].min(row[index + 1])
            };
            diagonal = std::mem::replace(&mut row[index + 1], distance);
        }
    }
    row[other.len()]
}
