//! [`Location`]: one part of a caller's type, with what another type does differently there.
//!
//! The locations of a type form a graph, in which a recursive type refers back to an earlier location. So a difference holds at every depth.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core::internal::value::types::{
    Absent, Kind, Name, Others, Primitive, Step, Tagging, Type,
};

/// The reason for a refusal.
#[derive(Debug)]
pub(crate) struct Cause {
    /// The path of the field or variant.
    pub field: String,
    /// The end of a sentence about it.
    pub text: Cow<'static, str>,
}

impl Cause {
    /// The most of a path that is kept. A client chooses its names.
    pub const FIELD_BYTES_MAX: usize = 256;
}

pub(super) type Mark = Option<Arc<Cause>>;

#[derive(Debug, Default)]
pub(super) enum Form {
    /// A type without described parts.
    #[default]
    Leaf,
    Primitive(Primitive),
    List,
    Map,
    Tuple,
    /// With whether it denies unknown fields.
    Struct(bool),
    /// With whether it reads unknown variants.
    Enum(Tagging, bool),
    /// The type of this location, which contains it.
    Recursive(usize),
}

/// A part of a type. An `Option` shares the location of its content.
#[derive(Debug, Default)]
pub(super) struct Location {
    pub form: Form,
    pub kind: Option<Kind>,
    pub is_optional: bool,
    /// Whether this field must be stored.
    pub is_needed: bool,
    /// The number of such fields in this struct.
    pub needed: usize,
    /// The locations one level below. A map has its keys first.
    pub parts: Vec<usize>,
    /// The locations of the types that this struct flattens, which describe the same value as it.
    pub flattened: Vec<usize>,
    /// The location of each name and alias of a field or variant.
    pub names: BTreeMap<Name, usize>,
    /// The name of this field or variant means something else to the other type.
    pub changed: Mark,
    /// The other type lacks this variant.
    pub unknown: Mark,
    /// A location below has `changed`.
    pub changed_below: Mark,
    /// The two types differ in the fields of this struct, so a constant does not stand for a whole value.
    pub partial: Mark,
    /// The two types may order the values differently.
    pub unordered: Mark,
    /// The other type writes values here that this one may be unable to read.
    pub narrower: Mark,
    /// The fields of this struct that this type requires, and the other does not write.
    pub required: BTreeMap<usize, Arc<Cause>>,
    /// The fields of this struct whose default differs at each read, and which the database's program does not fill.
    pub computed: BTreeMap<usize, Arc<Cause>>,
    /// This type would misread the stored value of this field.
    pub misread: Mark,
    /// The database's program would miss the value of this field.
    pub unread: Mark,
    /// The later names of the fields of this struct, under which this type misses their values. Each has its field's location.
    pub missed: BTreeMap<Name, (usize, Arc<Cause>)>,
}

/// All locations of a type. The first is the whole.
#[derive(Debug)]
pub(super) struct Locations(pub Vec<Location>);

impl Locations {
    pub fn of(ty: &Type) -> Self {
        let mut locations = Self(Vec::new());
        locations.add(ty, &mut Vec::new(), 0);
        locations
    }

    fn add(&mut self, ty: &Type, above: &mut Vec<usize>, same_value: usize) -> usize {
        let index = self.0.len();
        self.0.push(Location::default());
        self.fill(index, ty, above, same_value);
        index
    }

    /// `above` has the location of each type that contains `ty`. The last `same_value` of them describe the same value as it, so a
    /// walk that returned to one of those would not end.
    fn fill(&mut self, index: usize, ty: &Type, above: &mut Vec<usize>, same_value: usize) {
        let target = |levels: u16| {
            let levels = Some(usize::from(levels)).filter(|levels| *levels > same_value)?;
            above.get(above.len().checked_sub(levels)?).copied()
        };
        let location = &mut self.0[index];
        location.kind = ty.kind();
        location.is_optional |= matches!(ty, Type::Option(_));
        location.form = match ty {
            Type::Primitive(primitive) => Form::Primitive(*primitive),
            Type::List(_) | Type::Set(_) => Form::List,
            Type::Map(_) => Form::Map,
            Type::Tuple(_) => Form::Tuple,
            Type::Struct(one) => Form::Struct(one.others == Others::Denied),
            Type::Enum(one) => Form::Enum(one.tagging.clone(), one.has_other),
            Type::Recursive(levels) => target(*levels).map_or(Form::Leaf, Form::Recursive),
            _ => Form::Leaf,
        };
        above.push(index);
        if let Type::Option(inner) | Type::Known(_, inner) = ty {
            self.fill(index, inner, above, same_value + 1);
        } else {
            let is_inline = matches!(ty, Type::Enum(one) if one.tagging.is_inline());
            for (position, child) in ty.children().enumerate() {
                let part = self.add(child, above, if is_inline { same_value + 1 } else { 0 });
                let is_needed =
                    matches!(ty, Type::Struct(one) if one.fields[position].absent == Absent::Error);
                self.0[part].is_needed = is_needed;
                let location = &mut self.0[index];
                location.needed += usize::from(is_needed);
                location.parts.push(part);
                location
                    .names
                    .extend(names(ty, position).map(|name| (name, part)));
            }
        }
        if let Type::Struct(one) = ty {
            for flattened in one.flattened() {
                // A map would take the fields of the struct for its entries.
                let flattened = match flattened.required() {
                    Type::Struct(_) | Type::Enum(_) => flattened,
                    _ => &Type::Opaque,
                };
                let part = self.add(flattened, above, same_value + 1);
                self.0[index].flattened.push(part);
            }
        }
        above.pop();
    }

    /// Returns the location that describes the values at `index`.
    pub fn resolve(&self, index: usize) -> &Location {
        &self.0[self.target(index)]
    }

    fn target(&self, index: usize) -> usize {
        match self.0[index].form {
            Form::Recursive(target) => target,
            _ => index,
        }
    }

    /// Returns the location that describes the values at the end of a path.
    pub fn find_struct(&self, path: &[Step]) -> Option<usize> {
        self.find(path).map(|index| self.target(index))
    }

    /// Returns about the memory that they take, if each has a cause.
    pub fn bytes(&self) -> usize {
        let of_location = |one: &Location| {
            let names = one
                .names
                .keys()
                .map(|name| 2 * size_of::<Name>() + name.len());
            let tags = match &one.form {
                Form::Enum(Tagging::Internal(tag), _) => tag.len(),
                Form::Enum(Tagging::Adjacent(tag, content), _) => tag.len() + content.len(),
                _ => 0,
            };
            size_of::<Location>() + Cause::FIELD_BYTES_MAX + tags + names.sum::<usize>()
        };
        self.0.iter().map(of_location).sum()
    }

    /// Returns the location at the end of a difference's path, if this type has it.
    pub fn find(&self, path: &[Step]) -> Option<usize> {
        path.iter().try_fold(0, |index, step| {
            let location = self.resolve(index);
            let part = match step {
                Step::Flattened {
                    position, variant, ..
                } => {
                    let part = location.flattened.get(*position)?;
                    variant
                        .as_ref()
                        .map_or(Some(part), |name| self.0[*part].names.get(name))
                }
                Step::Field(name) | Step::Variant(name) => location.names.get(name),
                Step::Position(position) => location.parts.get(*position).or(location.parts.last()),
                Step::Element => location.parts.last(),
                Step::Key => location.parts.first(),
            };
            part.copied()
        })
    }

    /// Passes `changed_below` and `unordered` on to all locations that contain a marked one.
    pub fn propagate(&mut self) {
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for index in (0..self.0.len()).rev() {
                let location = &self.0[index];
                let parts = || location.parts.iter().chain(&location.flattened);
                let parts = || parts().map(|part| &self.0[*part]);
                let inside = || parts().chain([self.resolve(index)]);
                let changed = parts().find_map(|part| part.changed.clone());
                let below = changed.or_else(|| inside().find_map(|one| one.changed_below.clone()));
                let unordered = inside().find_map(|one| one.unordered.clone());
                let location = &mut self.0[index];
                for (mark, found) in [
                    (&mut location.changed_below, below),
                    (&mut location.unordered, unordered),
                ] {
                    if mark.is_none() && found.is_some() {
                        (*mark, has_changed) = (found, true);
                    }
                }
            }
        }
    }
}

/// Iterates over the name and the aliases of a child.
fn names(ty: &Type, position: usize) -> impl Iterator<Item = Name> {
    let named = match ty {
        Type::Struct(one) => one
            .fields
            .get(position)
            .map(|one| (&one.name, &one.aliases)),
        Type::Enum(one) => one
            .variants
            .get(position)
            .map(|one| (&one.name, &one.aliases)),
        _ => None,
    };
    let named = named.into_iter();
    named
        .flat_map(|(name, aliases)| aliases.iter().chain([name]))
        .cloned()
}
