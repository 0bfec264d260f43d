//! Text analysis, the query syntax, and excerpts.
//!
//! `docs/design/search.md` has the rules and their reasons.

mod analyzer;
mod endings;
mod fold;
mod highlighter;
mod language;
mod matcher;
mod query;
mod split;
mod syntax;
#[cfg(test)]
mod tests;

pub use analyzer::{Analyzer, Word};
pub use highlighter::{Excerpt, Highlighter};
pub use language::UnknownLanguage;
pub use query::{Phrase, Term, TextQuery};
