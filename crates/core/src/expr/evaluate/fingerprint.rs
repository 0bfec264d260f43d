//! Fingerprints of the declarations and types that an expression depends on. An index is rebuilt when its fingerprint
//! changes, so these bytes must be the same in every run of the same source.
//!
//! The derive hashes the text of each field on the path, which alone shows `deserialize_with` and the name of a default function.
//! The [description](Type) adds what is declared elsewhere: the types below the field, and the values of defaults.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;

use bonsaidb_collections::{sort, sort_by};

use super::predicate::Residual;
use super::step::Step;
use super::{Column, Evaluator, Predicate, RangeTest};
use crate::Result;
use crate::expr::reflect::{Levels, Role, Structure};
use crate::expr::syntax::Segment;
use crate::value::document::short_digest;
use crate::value::serialization;
use crate::value::types::{Absent, Field, Struct, Type};

impl Evaluator {
    /// Returns the fingerprint of a nested field, given by its Rust names. It is 0 unless the field is reflected.
    pub(crate) fn fingerprint(&self, rust_names: &[&str]) -> Result<u64> {
        let path = self.path_of(rust_names);
        let Some(column) = path.and_then(|path| self.column(&path).ok()) else {
            return Ok(0);
        };
        let mut bytes = Vec::new();
        column.append_fingerprint(&mut bytes)?;
        Ok(short_digest(&bytes))
    }
}

impl Column {
    /// Appends the declarations on the path, the type at its end, and the layout of the key.
    pub(crate) fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        self.append_path(bytes)?;
        if self.location.tail.is_none() {
            append_type(self.location.ty.describe_for_opening().clone(), bytes)?;
        }
        if self.path().last() == Some(&Segment::Lower) {
            bytes.extend(crate::value::key::FOLDING_VERSION);
        }
        bytes.extend(serialization::to_vec(&self.layout())?);
        Ok(())
    }

    /// Appends what decides where the value is, and whether it is there.
    fn append_path(&self, bytes: &mut Vec<u8>) -> Result<()> {
        if self.is_derived() {
            return Err(super::errors::refused(
                self.path(),
                &"is computed, and cannot be part of an index",
            ));
        }
        append_steps(self.location.root, &self.location.steps, bytes)?;
        let Some(tail) = &self.location.tail else {
            return Ok(());
        };
        let whole = self.location.ty.describe_for_opening();
        let name = tail.first().and_then(|key| key.as_str());
        match name.and_then(|name| field_of(whole, None, name)) {
            Some(field) => append_field(field.clone(), bytes),
            None => append_type(whole.clone(), bytes),
        }
    }

    /// Hashes what decides the bytes of its sort keys.
    pub(crate) fn hash_order(&self, state: &mut impl Hasher) {
        if let Some(layout) = self.layout() {
            return (layout, self.options).hash(state);
        }
        self.meaning().hash(state);
        for slot in self.slots().known() {
            slot.kind().as_ref().map(discriminant).hash(state);
        }
    }
}

fn append_steps(mut ty: Levels, steps: &[Step], bytes: &mut Vec<u8>) -> Result<()> {
    let mut variant = None;
    for step in steps {
        match step {
            Step::Field(structure, number) => {
                bytes.extend(structure.fingerprints[*number].to_le_bytes());
                let (member, variant) = (&structure.members[*number], variant.take());
                if matches!(member.role(), Role::Defaulted | Role::Custom)
                    && let Some(field) = field_of(ty.describe_for_opening(), variant, member.name())
                {
                    bytes.extend(default_of(field).unwrap_or_default().to_le_bytes());
                }
                ty = structure.type_of(*number);
            }
            Step::Variant(structure, number) => {
                append_variants(structure, bytes);
                variant = Some(structure.members[*number].name());
            }
            Step::Entry(..) => {
                if let Type::Map(types) = ty.describe_for_opening() {
                    append_type(types[0].clone(), bytes)?;
                }
                ty = ty.element();
            }
            Step::Some(_) | Step::Pointer(_) | Step::Element(..) => ty = ty.element(),
            #[cfg(feature = "json")]
            Step::Either(ways) => {
                for way in ways {
                    append_steps(ty, way, bytes)?;
                }
                ty = Levels::UNKNOWN;
            }
        }
    }
    Ok(())
}

/// Appends all variants, since one may take the values of another. Without a tag, their fields decide that.
fn append_variants(structure: &Structure, bytes: &mut Vec<u8>) {
    let has_untagged = structure.has_untagged();
    for (member, fingerprint) in structure.members.iter().zip(structure.fingerprints) {
        if member.is_variant() || has_untagged {
            bytes.extend(member.name().bytes().chain(fingerprint.to_le_bytes()));
        }
    }
}

fn field_of<'t>(ty: &'t Type, variant: Option<&str>, name: &str) -> Option<&'t Field> {
    match (ty.required(), variant) {
        (Type::Struct(one), _) => one.field(name),
        (Type::Enum(one), Some(variant)) => field_of(&one.variant(variant)?.ty, None, name),
        _ => None,
    }
}

/// Returns the hash of a default that is the same in each run.
const fn default_of(field: &Field) -> Option<u64> {
    match field.absent {
        Absent::Constant(hash) => hash,
        _ => None,
    }
}

fn append_field(field: Field, bytes: &mut Vec<u8>) -> Result<()> {
    let only = Struct {
        fields: vec![field],
        ..Struct::default()
    };
    append_type(Type::Struct(only), bytes)
}

fn append_type(mut ty: Type, bytes: &mut Vec<u8>) -> Result<()> {
    simplify(&mut ty);
    bytes.extend(serialization::to_vec(&ty)?);
    Ok(())
}

/// Removes what does not decide a value: the order of fields and aliases, and whether this build knows a type.
fn simplify(ty: &mut Type) {
    match ty {
        Type::Known(_, stored) => *ty = std::mem::take(&mut **stored),
        Type::Struct(one) => {
            sort_by(&mut one.fields, |one, other| one.name.cmp(&other.name));
            for field in &mut one.fields {
                field.absent = Absent::Constant(default_of(field));
                sort(&mut field.aliases);
                field.with.truncate(1);
            }
        }
        Type::Enum(one) => one
            .variants
            .iter_mut()
            .for_each(|one| sort(&mut one.aliases)),
        _ => {}
    }
    ty.parts_mut().into_iter().for_each(simplify);
}

impl Predicate {
    /// Appends the fingerprints of all columns.
    pub(crate) fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::And(all) | Self::Or(all) => {
                all.iter().try_for_each(|one| one.append_fingerprint(bytes))
            }
            Self::Not(inner) => inner.append_fingerprint(bytes),
            Self::Ranges(test) => test.append_fingerprint(bytes),
            Self::Other(test) => match &*test.residual {
                Residual::Ranges(test) => test.append_fingerprint(bytes),
                Residual::Text(column, ..) | Residual::Untyped(column, ..) => {
                    column.append_fingerprint(bytes)
                }
                Residual::Missing(column) => column.append_path(bytes),
                Residual::Any(list, inner) => {
                    list.append_path(bytes).and(inner.append_fingerprint(bytes))
                }
                Residual::Fields(one, _, other, _) | Residual::Numbers(one, _, other) => one
                    .append_fingerprint(bytes)
                    .and(other.append_fingerprint(bytes)),
            },
        }
    }
}

impl RangeTest {
    fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        self.column.append_fingerprint(bytes)?;
        self.each
            .iter()
            .try_for_each(|(element, _)| element.append_fingerprint(bytes))
    }
}
