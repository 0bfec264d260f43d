//! The types of a request that was not written for its handle's schema: a client uses a collection that its schema lacks, or a
//! program has a second struct for a collection. The engine treats such a request like that of another program.

use std::any::TypeId;
use std::sync::{Arc, Mutex, PoisonError};

use bonsaidb_collections::{IteratorExt, LiteMap};

use super::definition::CollectionFunctions;
use super::{CallerTypes, Collection, Schematic};
use crate::value::names::{CollectionName, RustType};
use crate::value::types::{Fingerprint, Type};
use crate::{Error, Result};

/// The most combinations of types that a schema remembers.
const COMBINATIONS_MAX: usize = 64;

/// Returns the name of a collection for a typed call. It tells the handle the type.
pub(crate) fn typed_name<C: Collection>() -> CollectionName {
    let ty = &const {
        RustType {
            id: typeid::of::<C>,
            definition: || &const { CollectionFunctions::of::<C>(C::concrete_reflection) },
        }
    };
    C::collection_name().with_type(Some(ty))
}

/// The part of a type that a request depends on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depends {
    /// It deletes documents, or stores bytes as they are.
    Little,
    /// It adds documents, whose type the database holds from then on.
    Inserts,
    /// It reads or replaces whole documents.
    Documents,
    /// It may name fields. BonsaiDb 0.5 has no such request.
    Fields,
}

/// The types of the schema with those of each combination of other Rust types.
#[derive(Default)]
pub(super) struct OtherTypes(Mutex<LiteMap<Vec<TypeId>, Combined>>);

/// With whether all of the other types have a description. A generic or hand-written one has none.
type Combined = (Arc<CallerTypes>, bool);

impl Schematic {
    /// Whether a name comes from a type that was not defined.
    #[inline]
    pub(crate) fn lacks_type_of(&self, name: &CollectionName) -> bool {
        (name.rust_type()).is_some_and(|ty| !self.collection_types.contains(&(ty.id)()))
    }

    /// Returns the types of a request that uses these names, unless they equal those of the schema.
    #[cold]
    pub(crate) fn types_of(
        &self,
        uses: &[(&CollectionName, Depends)],
    ) -> Result<Option<Arc<CallerTypes>>> {
        let own = self.caller_types();
        let mut chosen = LiteMap::<&CollectionName, (&CollectionName, Fingerprint, bool)>::new();
        for &(name, depends) in uses.iter().filter(|one| one.0.rust_type().is_some()) {
            let (types, is_described) = self.with_types(&[name]);
            let (fingerprint, ty) = (types.fingerprint(), types.collections.get(name));
            if depends == Depends::Fields && !is_described {
                return Err(not_in_schema(name, "has no description"));
            }
            // A document tells its version, and no field is kept from one version to another.
            let is_as_own = fingerprint == own.fingerprint()
                || (own.collections.get(name).zip(ty))
                    .is_some_and(|(own, ty)| own.version != ty.version);
            let is_binding = match depends {
                Depends::Little => false,
                Depends::Inserts => fingerprint == own.fingerprint() || !is_as_own,
                Depends::Documents | Depends::Fields => true,
            };
            match chosen.get(name) {
                Some(&(_, other, true)) if is_binding && other != fingerprint => {
                    return Err(Error::invalid_request(format!(
                        "one request depends on two different types of `{name}`: make one for \
                         each type"
                    )));
                }
                Some((_, _, true)) => {}
                _ if !is_binding && is_as_own => {}
                _ => _ = chosen.insert(name, (name, fingerprint, is_binding)),
            }
        }
        let names = chosen.values().map(|chosen| chosen.0).collect_vec();
        let (types, _) = self.with_types(&names);
        Ok((types.fingerprint() != own.fingerprint()).then_some(types))
    }

    /// Fails if a name comes from a second struct for a collection. A closure evaluates and keeps by the type of the schema.
    #[inline]
    pub(crate) fn check_own_type(&self, name: &CollectionName) -> Result<()> {
        if self.lacks_type_of(name)
            && self.collection(name).is_ok()
            && self.types_of(&[(name, Depends::Fields)])?.is_some()
        {
            return Err(not_in_schema(name, "differs from the schema's"));
        }
        Ok(())
    }

    fn with_types(&self, names: &[&CollectionName]) -> Combined {
        let own = self.caller_types();
        let others = || names.iter().filter(|name| self.lacks_type_of(name));
        let ids = others().filter_map(|name| Some((name.rust_type()?.id)()));
        let key = ids.collect_vec();
        if key.is_empty() {
            return (Arc::clone(own), true);
        }
        let known = || (self.other_types.0.lock()).unwrap_or_else(PoisonError::into_inner);
        if let Some(combined) = known().get(&key) {
            return combined.clone();
        }
        let (mut types, mut are_described) = (own.for_this_program(), true);
        for name in others() {
            let alone = self.alone(name);
            let Ok(definition) = alone.collection(name) else {
                continue;
            };
            let is_described = definition.document_type().contents != Type::Opaque;
            are_described &= is_described;
            // The schema's description says more than none.
            let own = self.collection(name);
            if is_described || !own.is_ok_and(|own| own.version == definition.version) {
                types.add(definition);
            }
        }
        let (combined, mut known) = ((Arc::new(types), are_described), known());
        if known.len() == COMBINATIONS_MAX {
            known.clear();
        }
        known.insert(key, combined.clone());
        combined
    }

    /// Returns a schema of only the type that a name comes from.
    fn alone(&self, name: &CollectionName) -> Self {
        let mut alone = Self::empty(self.name.clone());
        if let Some(ty) = name.rust_type()
            && let Some(functions) = (ty.definition)().downcast_ref()
        {
            // Only its views and constraints can fail, which may need other collections.
            let _ = alone.add_collection((ty.id)(), functions, false);
        }
        alone
    }
}

fn not_in_schema(name: &CollectionName, fault: &str) -> Error {
    Error::unsupported(format!(
        "the request depends on the fields of a type of `{name}` that {fault}: open the database \
         with a schema that lists this type"
    ))
}
