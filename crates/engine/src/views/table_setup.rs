//! The storage tables of map/reduce views: their names, and their creation and removal when the schema adds, changes or
//! drops a view.
//!
//! An eager view's entries and state are replicated. Lazy views and all reduce trees are node-local, and each node
//! migrates its own.
//!
//! A view restarts in a new *generation* of tables when its version, policy, key type or document version changes. One
//! write set switches the state and the tables.

use std::collections::HashSet;
use std::fmt::Write;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};
use bonsaidb_store::{Plan, Scope, TableId};

use crate::Result;
use crate::catalog::description::{Description, view_row};
use crate::documents::change_log::ChangePosition;
use crate::documents::replaced;
use crate::index::IndexPosition;
use crate::tables::{drop_tables, has_rows, scan, table_name};
use crate::views::{EAGER_VIEWS_TABLE, LAZY_VIEWS_TABLE, State};

/// The role of one of a view's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TableRole {
    Entries,
    Emitted,
    Skipped,
    /// Only a unique view has it.
    Rivals,
    ReduceTree,
    DirtyLog,
}

impl TableRole {
    const ALL: [Self; 6] = [
        Self::Entries,
        Self::Emitted,
        Self::Skipped,
        Self::Rivals,
        Self::ReduceTree,
        Self::DirtyLog,
    ];

    pub const fn prefix(self) -> &'static str {
        match self {
            Self::Entries => "entries/",
            Self::Emitted => "emitted/",
            Self::Skipped => "left-out/",
            Self::Rivals => "rivals/",
            Self::ReduceTree => "summary/",
            Self::DirtyLog => "touched/",
        }
    }

    /// Returns the table name. Lazy and eager generations are numbered separately.
    pub fn name(self, view: &ViewName, state: &State) -> String {
        let (prefix, generation) = (self.prefix(), state.generation);
        let lazy = if state.policy.is_eager() { "" } else { "/lazy" };
        let mut name = String::with_capacity(96);
        let _ = write!(name, "{prefix}{view:#}/{generation}{lazy}"); // It cannot fail.
        name
    }

    pub fn scope(self, state: &State) -> Scope {
        match self {
            Self::Entries | Self::Emitted | Self::Skipped | Self::Rivals
                if state.policy.is_eager() =>
            {
                Scope::Replicated
            }
            _ => Scope::Node,
        }
    }
}

/// Whether a table belongs to a view, by its name.
pub fn is_view_table(name: &str) -> bool {
    TableRole::ALL
        .iter()
        .any(|kind| name.starts_with(kind.prefix()))
}

/// Whether a table belongs to any generation of one view.
pub(super) fn is_table_of(view: &ViewName, name: &str) -> bool {
    TableRole::ALL
        .iter()
        .any(|kind| name.starts_with(&format!("{}{view:#}/", kind.prefix())))
}

/// A view as the schema defines it. It is collected before planning, because that calls user code.
pub struct ViewDefinition {
    name: ViewName,
    version: u64,
    policy: ViewUpdatePolicy,
    description: Description,
    derives_keys: bool,
}

impl ViewDefinition {
    /// All views whose collections are part of the schema.
    pub fn all(schematic: &Schematic) -> Vec<Self> {
        let collections = schematic.collections().collect::<HashSet<_>>();
        let views = schematic.views().map(|view| Self {
            name: view.view_name(),
            version: view.version(),
            policy: view.update_policy(),
            description: Description::of_view(view, schematic),
            derives_keys: replaced::derives_keys(view, schematic),
        });
        views
            .filter(|view| collections.contains(&view.name.collection))
            .collect_vec()
    }

    /// Returns the stored state if it matches the definition, and otherwise the state of a rebuild.
    fn state(&self, plan: &Plan<'_>, states: TableId, stored: Option<State>) -> Result<State> {
        let generation = match stored {
            Some(state)
                if state.version == self.version
                    && state.policy == self.policy
                    && state.derives_keys == self.derives_keys =>
            {
                let row = view_row(&State::key(&self.name));
                if self.description.matches_stored(plan, states, &row)? {
                    return Ok(state);
                }
                tracing::info!(
                    view = %self.name,
                    "the view's key, value or document type has changed: rebuilding its index"
                );
                state.generation.wrapping_add(1)
            }
            Some(state) => state.generation.wrapping_add(1),
            None => 0,
        };
        let table = table_name(&self.name.collection);
        let has_documents = match plan.find_table(&table, Scope::Replicated) {
            Some(documents) => has_rows(plan, documents)?,
            None => false,
        };
        Ok(State {
            version: self.version,
            policy: self.policy,
            generation,
            cursor: IndexPosition {
                scan_from: has_documents.then(Vec::new),
                next_change: ChangePosition::after(plan.index()),
            },
            derives_keys: self.derives_keys,
            read_until: plan.index(),
        })
    }
}

/// Drops the tables and states of one scope of a collection's views. The next [`update`] starts their builds.
pub fn reset(
    plan: &mut Plan<'_>,
    schematic: &Schematic,
    collection: &CollectionName,
    scope: Scope,
) -> Result<()> {
    let states = match scope {
        Scope::Replicated => plan.table(EAGER_VIEWS_TABLE, scope)?,
        Scope::Node => plan.table(LAZY_VIEWS_TABLE, scope)?,
    };
    for view in schematic.views_in_collection(collection) {
        let view = view.view_name();
        plan.delete(states, State::key(&view));
        drop_tables(plan, scope, &|name, _| is_table_of(&view, name))?;
    }
    Ok(())
}

/// Migrates the tables and states of one scope to `views`, and drops those of all other views.
pub fn update(plan: &mut Plan<'_>, views: &[ViewDefinition], scope: Scope) -> Result<()> {
    let eager = plan.find_table(EAGER_VIEWS_TABLE, Scope::Replicated);
    let states = match scope {
        Scope::Replicated => plan.table(EAGER_VIEWS_TABLE, scope)?,
        Scope::Node => plan.table(LAZY_VIEWS_TABLE, scope)?,
    };
    let mut wanted_states = HashSet::new();
    let mut wanted_tables = HashSet::new();
    for view in views {
        let key = State::key(&view.name);
        let is_in_scope = view.policy.is_eager() == (scope == Scope::Replicated);
        let state = if is_in_scope {
            let stored = State::read(plan, states, &key)?;
            let state = view.state(plan, states, stored.clone())?;
            if stored.as_ref() != Some(&state) {
                plan.put(states, key.clone(), state.encode());
            }
            let described = view_row(&key);
            view.description.store(plan, states, described.clone())?;
            wanted_states.extend([key, described]);
            state
        } else {
            match eager
                .map(|eager| State::read(plan, eager, &key))
                .transpose()?
            {
                Some(Some(state)) if view.policy.is_eager() => state,
                _ => continue,
            }
        };
        let kinds = TableRole::ALL
            .into_iter()
            .filter(|kind| *kind != TableRole::Rivals || view.policy == ViewUpdatePolicy::Unique)
            .filter(|kind| kind.scope(&state) == scope);
        for kind in kinds {
            wanted_tables.insert(plan.table(&kind.name(&view.name, &state), scope)?);
        }
    }
    for key in scan(plan, states)?.keys(usize::MAX)? {
        if !wanted_states.contains(&key) {
            plan.delete(states, key);
        }
    }
    let is_obsolete = |name: &str, table| is_view_table(name) && !wanted_tables.contains(&table);
    drop_tables(plan, scope, &is_obsolete)
}
