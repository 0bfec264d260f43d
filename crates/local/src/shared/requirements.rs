//! [`Requirements`]: what a guest relies on, and only the owner's release can provide.
//!
//! The types of documents are not among them. The engine checks those for each request, as it does for a client.

use std::collections::BTreeMap;

use bonsaidb_core::internal::catalog::ViewKind;
use bonsaidb_core::internal::catalog::reference_field::OnDelete;
use bonsaidb_core::schema::view::ViewUpdatePolicy;
use bonsaidb_core::schema::{SchemaName, Schematic};
use bonsaidb_core::{Error, StorageErrorKind};
use serde::{Deserialize, Serialize};

use super::call::Process;
use crate::config::StorageConfiguration;
use crate::{Result, Storage, StorageNonBlocking};

const HISTORY: &str = "option `keep_history`";

/// The parts of a schema and the options of a program.
#[derive(Clone, Serialize, Deserialize)]
pub struct Requirements {
    schema: SchemaName,
    /// The least version of each part, by its name in messages and its definition.
    parts: BTreeMap<(String, String), u64>,
    steps: Vec<String>,
}

impl Requirements {
    pub fn of(schematic: &Schematic, configuration: &StorageConfiguration) -> Self {
        let runs_steps = !configuration.read_only && !configuration.defer_steps;
        let steps = schematic.steps().iter().filter(|_| runs_steps);
        let mut all = Self {
            schema: schematic.name.clone(),
            parts: BTreeMap::new(),
            steps: steps.map(|step| step.name.clone()).collect(),
        };
        all.add_collections(schematic);
        #[cfg(feature = "access")]
        all.add_access_rules(schematic);
        #[cfg(feature = "encryption")]
        if configuration.check_key_permissions
            && schematic
                .collections()
                .any(|name| schematic.encryption_key_for_collection(name).is_some())
        {
            all.add("option `check_key_permissions`".to_owned(), (), 0);
        }
        if !configuration.read_only {
            all.add_constraints(schematic);
            all.add_options(configuration);
        }
        all
    }

    fn add(&mut self, name: String, definition: impl Serialize, version: u64) {
        let definition = serde_json::to_string(&definition).unwrap_or_default();
        self.parts.insert((name, definition), version);
    }

    /// A query has the same result without an `#[index]`, so that is no requirement.
    fn add_collections(&mut self, schematic: &Schematic) {
        for collection in schematic.definitions() {
            let name = &collection.name;
            self.add(
                format!("collection `{name}`"),
                (),
                collection.version.into(),
            );
            if let Some(expiry) = &collection.expiry {
                self.add(format!("expiry of `{name}`"), expiry.version, 0);
            }
            if let Some(search) = &collection.search {
                for field in &search.fields {
                    let definition = (&field.path, &search.language, &search.within);
                    self.add(
                        format!("search in `{}` of `{name}`", field.name),
                        definition,
                        0,
                    );
                }
            }
        }
        for view in schematic
            .views()
            .filter(|view| view.kind() == ViewKind::Custom)
        {
            self.add(format!("view `{}`", view.view_name()), (), view.version());
        }
    }

    fn add_constraints(&mut self, schematic: &Schematic) {
        for view in schematic.views() {
            if view.update_policy() == ViewUpdatePolicy::Unique {
                let definition = view.index_definition().map(|index| {
                    let columns = index.columns.iter().map(|one| (&one.path, one.lower));
                    (columns.collect::<Vec<_>>(), &index.condition)
                });
                self.add(
                    format!("unique index `{}`", view.view_name()),
                    definition,
                    0,
                );
            }
        }
        for key in schematic.foreign_keys() {
            let name = format!("reference `{}` of `{}`", key.field, key.index.collection);
            let action = match key.on_delete {
                OnDelete::Clear(_) => "Clear".to_owned(),
                other => format!("{other:?}"),
            };
            self.add(name, (&key.target, action), 0);
        }
        for name in schematic.collections() {
            if let Some(key) = schematic.encryption_key_for_collection(name) {
                self.add(format!("encryption of `{name}`"), key, 0);
            }
            #[cfg(feature = "access")]
            if let Some(validators) = schematic.validators(name) {
                let kinds = [
                    validators.write.map(|_| "validate"),
                    validators.delete.map(|_| "validate_delete"),
                ];
                for kind in kinds.into_iter().flatten() {
                    self.add(format!("function `{kind}` of `{name}`"), (), 0);
                }
            }
        }
    }

    #[cfg(feature = "access")]
    fn add_access_rules(&mut self, schematic: &Schematic) {
        for name in schematic.collections() {
            if let Some(rules) = schematic.rules(name) {
                self.add(format!("access rules of `{name}`"), rules.describe(), 0);
            }
        }
    }

    fn add_options(&mut self, configuration: &StorageConfiguration) {
        if configuration.key_value_persistence.is_immediate() {
            self.add("immediate `key_value_persistence`".to_owned(), (), 0);
        }
        if configuration.keep_history == Some(true) {
            self.add(HISTORY.to_owned(), (), 0);
        }
        #[cfg(feature = "encryption")]
        if let Some(key) = &configuration.default_encryption_key
            && *key != bonsaidb_core::document::KeyId::None
        {
            self.add("option `default_encryption_key`".to_owned(), (), 0);
        }
    }

    /// Opens a database of the owner, and returns its epoch. Fails if the owner lacks a requirement.
    pub fn check(&self, owner: &Storage, name: &str) -> Result<u64> {
        let database = owner
            .open_with_schema(name, &self.schema)
            .map_err(|error| explain(owner, error))?;
        let schematic = database.schematic();
        let mut own = Self::of(schematic, &owner.state.configuration);
        // An owner without the option continues a history that exists.
        if database.state.transaction_log.history.is_some() {
            own.add(HISTORY.to_owned(), (), 0);
        }
        for (part @ (name, _), version) in &self.parts {
            match own.parts.get(part) {
                Some(own) if own >= version => {}
                Some(_) => {
                    return Err(lacks(owner, &format!("version {version} of the {name}")).into());
                }
                None => {
                    self.check_names(owner, &database.state.name)?;
                    return Err(lacks(owner, &format!("this program's {name}")).into());
                }
            }
        }
        for step in self.steps.iter().filter(|step| !own.steps.contains(step)) {
            // The guest may have run it, as an earlier owner.
            if !owner
                .step_records(name)?
                .iter()
                .all(|records| records.is_done(step))
            {
                return Err(lacks(owner, &format!("the step `{step}`")).into());
            }
        }
        Ok(database.state.transaction_log.epoch)
    }

    /// Fails if a later release has renamed a collection. No restart would help then.
    fn check_names(&self, owner: &Storage, database: &str) -> Result<()> {
        for records in owner.step_records(database)? {
            for (former, new) in records.former_names() {
                if self
                    .parts
                    .keys()
                    .any(|(name, _)| *name == format!("collection `{former}`"))
                {
                    return Err(Error::collection_renamed(former, new).into());
                }
            }
        }
        Ok(())
    }
}

/// Names the owner in an error that is about its release, and not about the guest's.
pub fn explain(owner: &Storage, error: Error) -> Error {
    match error {
        _ if owner.state.sharing.yields() => error,
        Error::SchemaNotRegistered(schema) => lacks(owner, &format!("the schema `{schema}`")),
        Error::CollectionRenamed(..)
        | Error::Storage {
            kind: StorageErrorKind::Incompatible,
            ..
        } => lacks(owner, &format!("the types to open this database ({error})")),
        error => error,
    }
}

fn lacks(owner: &Storage, part: &str) -> Error {
    Error::Storage {
        kind: StorageErrorKind::Incompatible,
        message: format!(
            "{} has {} open, and lacks {part}: restart that process with the release of this one, \
             or end it",
            Process::current(),
            owner.path().display()
        ),
    }
}
