//! The collections that a request names, from which a handle learns the Rust types that it was written for.

// A new request must be classified here.
#![deny(clippy::wildcard_enum_match_arm)]

use std::sync::Arc;

use super::Request;
use super::change::Subject;
use super::page::Selection;
use super::query::{Projection, Query};
use super::write::Command;
use super::write::reads::{Output, Read};
use crate::Result;
use crate::catalog::other_types::Depends;
use crate::catalog::{CallerTypes, Schematic};
use crate::expr::syntax::{Join, Joined};
use crate::value::names::CollectionName;

impl Request {
    /// Returns the types that it was written for, unless they are those of the schema.
    ///
    /// # Errors
    ///
    /// Fails if it depends on two types of one collection, or on fields that have no description.
    #[inline]
    pub fn other_types(&self, schematic: &Schematic) -> Result<Option<Arc<CallerTypes>>> {
        let mut has_others = false;
        self.for_each_use(|name, _| has_others |= schematic.lacks_type_of(name));
        if has_others {
            return self.find_types(schematic);
        }
        Ok(None)
    }

    #[cold]
    fn find_types(&self, schematic: &Schematic) -> Result<Option<Arc<CallerTypes>>> {
        let mut uses = Vec::new();
        self.for_each_use(|name, depends| uses.push((name, depends)));
        schematic.types_of(&uses)
    }

    /// A view is always that of the schema, since a handle finds it by its type.
    #[inline]
    fn for_each_use<'a>(&'a self, mut visit: impl FnMut(&'a CollectionName, Depends)) {
        match self {
            Self::Get(name, _) | Self::GetMultiple(name, _) => visit(name, Depends::Documents),
            Self::Write(write) => {
                for operation in &write.operations {
                    let depends = match &operation.command {
                        Command::Modify(change) if change.is_deletion_by_id() => Depends::Little,
                        Command::Upsert(upsert) if upsert.by.is_empty() => Depends::Documents,
                        Command::Modify(_) | Command::Upsert(_) => Depends::Fields,
                        Command::Save { .. } => Depends::Documents,
                        Command::Insert { .. } => Depends::Inserts,
                        Command::Update { .. }
                        | Command::Overwrite { .. }
                        | Command::Delete { .. }
                        | Command::Check { .. } => Depends::Little,
                    };
                    visit(&operation.collection, depends);
                    if let Command::Modify(change) = &operation.command {
                        visit_joins(&**change, &mut visit);
                    }
                }
            }
            Self::ClosureRead(read) => match &read.read {
                Read::Query(read) => match &read.output {
                    Output::Rows(projection) => visit_query(&read.query, projection, &mut visit),
                    Output::Groups(aggregation) => {
                        visit_query(&read.query, aggregation, &mut visit);
                    }
                },
                Read::NewIds(name, _) => visit(name, Depends::Documents),
                Read::Documents(keys) => {
                    for (name, _) in keys {
                        visit(name, Depends::Documents);
                    }
                }
            },
            Self::Select(Selection::Find { query, projection }) => {
                visit_query(query, projection, &mut visit);
            }
            Self::Aggregate(query, aggregation) | Self::Explain(query, Some(aggregation)) => {
                visit_query(query, aggregation, &mut visit);
            }
            Self::Explain(query, None) | Self::PinSearch(query, _) => {
                visit_query(query, &Projection::Headers, &mut visit);
            }
            Self::Change(request) => match &request.subject {
                Subject::Documents(matching) | Subject::Including(matching, _) => {
                    visit(&matching.collection, Depends::Fields);
                }
                Subject::Transactions { collection, .. } => {
                    if let Some(name) = collection {
                        visit(name, Depends::Little);
                    }
                }
                Subject::Database | Subject::Keys => {}
            },
            Self::Migrate(step) => visit(&step.collection, Depends::Documents),
            Self::Select(Selection::Mappings { .. })
            | Self::Reduce(..)
            | Self::IdCounter(_)
            | Self::Publish(..)
            | Self::GetKey(..)
            | Self::KeyExpiration(..)
            | Self::ListKeys(_)
            | Self::CountShards
            | Self::Compact(_) => {}
        }
    }
}

impl Selection {
    /// Like [`Request::other_types`].
    ///
    /// # Errors
    ///
    /// Those of that method.
    #[inline]
    pub fn other_types(&self, schematic: &Schematic) -> Result<Option<Arc<CallerTypes>>> {
        match self {
            Self::Find { query, projection }
                if schematic.lacks_type_of(&query.collection)
                    || (&**query, projection).has_joins() =>
            {
                Request::Select(self.clone()).other_types(schematic)
            }
            Self::Find { .. } | Self::Mappings { .. } => Ok(None),
        }
    }
}

type Visitor<'a, 'v> = &'v mut dyn FnMut(&'a CollectionName, Depends);

#[inline]
fn visit_query<'a>(query: &'a Query, result: &'a impl Joined, visit: Visitor<'a, '_>) {
    if query.is_list {
        return visit(&query.collection, Depends::Documents);
    }
    visit(&query.collection, Depends::Fields);
    visit_joins(query, visit);
    visit_joins(result, visit);
}

fn visit_joins<'a>(part: &'a impl Joined, visit: Visitor<'a, '_>) {
    part.visit_joins(&mut |join| match join {
        Join::Documents(name) => visit(name, Depends::Documents),
        Join::Target(..) | Join::Referrers(..) => visit(join.collection(), Depends::Fields),
    });
}
