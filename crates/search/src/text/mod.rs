//! Text analysis, the query syntax, and excerpts.
//!
//! `docs/design/search.md` has the rules and their reasons.

mod analyzer;
mod compound;
mod fold;
mod highlighter;
mod keyboard;
mod language;
mod matcher;
mod phrase;
mod query;
mod split;
mod syntax;
#[cfg(test)]
mod tests;

pub use analyzer::{Analyzer, Word};
pub use highlighter::{Excerpt, Highlighter};
pub use language::UnknownLanguage;
pub use phrase::{Phrase, Prefix, Term};
pub use query::TextQuery;
pub use syntax::Syntax;
