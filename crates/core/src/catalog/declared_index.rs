//! The run-time side of `#[index(..)]`: the constant that the derive generates, and its binding to the collection.

use bonsaidb_collections::IteratorExt;

use crate::Result;
use crate::catalog::index::{Entries, IndexColumn, IndexDefinition, IndexReduction, ReductionKind};
use crate::expr::evaluate::{Contents, Evaluator, Predicate};
use crate::expr::reflect::OPENING_MAY_TRACE;
use crate::expr::syntax::Filter;
use crate::value::document::{BorrowedDocument, short_digest};
use crate::value::key::KeyLayout;
use crate::value::serialization;

/// The Rust names of a field and its parents, outermost first.
type Names = &'static [&'static str];

/// The arguments of one attribute.
#[derive(Debug)]
#[doc(hidden)]
pub struct Declaration {
    pub columns: &'static [DeclaredColumn],
    pub reductions: &'static [(ReductionKind, Names)],
    pub condition: Option<fn() -> Filter>,
}

#[derive(Debug)]
#[doc(hidden)]
pub struct DeclaredColumn {
    pub names: Names,
    pub each: bool,
    pub lower: bool,
    pub descending: bool,
}

/// A declaration that is bound to its collection. The default is that of a hand-written view.
#[derive(Default)]
pub(crate) struct BoundIndex {
    /// `None` if a query cannot name all of its fields.
    pub definition: Option<IndexDefinition>,
    /// A hash of what determines the entries, and is not in the text that the derive sees.
    pub version: u64,
    /// Whether a foreign key has made it eager.
    pub is_shared: bool,
    condition: Option<(Evaluator, Predicate)>,
}

impl BoundIndex {
    /// Returns whether a document satisfies the condition.
    #[inline]
    pub fn covers(&self, document: &BorrowedDocument<'_>) -> Result<bool> {
        self.condition
            .as_ref()
            .map_or(Ok(true), |condition| matches(condition, document))
    }
}

fn matches(
    (evaluator, predicate): &(Evaluator, Predicate),
    document: &BorrowedDocument<'_>,
) -> Result<bool> {
    evaluator
        .clone()
        .row(&document.header.id, Contents::Plain(&document.contents))
        .matches(predicate)
}

/// Returns the number of `Option`s around a key.
fn options(layout: &KeyLayout) -> usize {
    match layout {
        KeyLayout::Option(inner) => 1 + options(inner),
        KeyLayout::Descending(field) => options(&field.layout),
        _ => 0,
    }
}

impl Declaration {
    /// Binds the declaration. `layout` and `length` are those of the view's keys.
    pub(crate) fn bind(
        &self,
        evaluator: Evaluator,
        layout: &KeyLayout,
        length: Option<usize>,
    ) -> Result<BoundIndex> {
        let filter = self.condition.map(|condition| condition());
        let predicate = filter
            .as_ref()
            .map(|filter| evaluator.bind_filter(filter, OPENING_MAY_TRACE))
            .transpose()?;
        let keys = match layout {
            KeyLayout::Composite(fields) if self.columns.len() > 1 => fields
                .iter()
                .map(|field| (&field.layout, field.length))
                .collect_vec(),
            _ => vec![(layout, length)],
        };
        Ok(BoundIndex {
            version: self.version(&evaluator, filter.as_ref().zip(predicate.as_ref()))?,
            definition: self.definition(&evaluator, &keys, filter),
            is_shared: false,
            condition: predicate.map(|predicate| (evaluator, predicate)),
        })
    }

    fn definition(
        &self,
        evaluator: &Evaluator,
        keys: &[(&KeyLayout, Option<usize>)],
        condition: Option<Filter>,
    ) -> Option<IndexDefinition> {
        let mut columns = Vec::new();
        for (declared, &(layout, length)) in self.columns.iter().zip(keys) {
            let path = evaluator.path_of(declared.names)?;
            let field = evaluator.column(&path).ok()?;
            let entries = match (declared.each, field.is_key()) {
                (true, true) if field.is_optional() => Entries::IfSome,
                (true, _) => Entries::EachElement,
                (false, is_key) => (is_key || declared.lower).then_some(Entries::One)?,
            };
            // The derive does not recognize an alias of an option, and wraps it in another below an optional parent.
            let stored = options(layout) + usize::from(entries == Entries::IfSome);
            let queried = field.options() + field.layout().as_ref().map_or(0, options);
            if entries != Entries::EachElement && stored != queried {
                return None;
            }
            columns.push(IndexColumn {
                path,
                entries,
                lower: declared.lower,
                descending: declared.descending,
                length,
                expiry: None,
            });
        }
        let mut reductions = Vec::new();
        for &(kind, names) in self.reductions {
            reductions.push(IndexReduction {
                kind,
                path: evaluator.path_of(names)?,
            });
        }
        Some(IndexDefinition {
            columns,
            condition,
            reductions,
        })
    }

    fn version(
        &self,
        evaluator: &Evaluator,
        condition: Option<(&Filter, &Predicate)>,
    ) -> Result<u64> {
        let mut inputs = Vec::new();
        let keys = self.columns.iter().map(|column| column.names);
        let fields = keys.chain(self.reductions.iter().map(|(_, names)| *names));
        // A count reads no field.
        for names in fields.filter(|names| !names.is_empty()) {
            inputs.extend(evaluator.fingerprint(names)?.to_le_bytes());
        }
        if let Some((filter, predicate)) = condition {
            inputs.extend(serialization::to_vec(filter)?);
            predicate.append_fingerprint(&mut inputs)?;
        }
        if self.columns.iter().any(|column| column.lower) {
            inputs.extend(crate::value::key::FOLDING_VERSION);
        }
        Ok(short_digest(&inputs))
    }
}
