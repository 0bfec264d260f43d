//! The description of a struct or enum from the derive's table, which also shows what serde buffers.
//!
//! A derive cannot see whether `Deserialize` is written by hand. So a type that asks for other names than its table has is traced.

use bonsaidb_collections::{IteratorExt, sort};
use bonsaidb_pot::Request;

use super::defaults::{self, Defaults};
use super::position::Position;
use super::{Describer, examples, known};
use crate::expr::reflect::{Attribute, Levels, Role, Shape, Structure};
use crate::value::serialization::Value;
use crate::value::types::{
    Absent, Enum, Field, Known, Name, Others, Primitive, Struct, Tagging, Type, Variant,
};

/// The fields of a struct or of one variant, or the variants of an enum.
#[derive(Clone, Copy)]
struct Members {
    table: &'static Structure,
    variant: Option<usize>,
}

impl Members {
    /// Iterates over the numbers of those that serde reads.
    fn read(self) -> impl Iterator<Item = usize> + Clone {
        let numbers = self.table.children(self.variant).map(|(number, _)| number);
        numbers.filter(move |number| !self.has(*number, Attribute::Unread))
    }

    fn role(self, number: usize) -> Role {
        self.table.members[number].role()
    }

    fn has_role(self, role: Role) -> bool {
        self.read().any(|number| self.role(number) == role)
    }

    fn has(self, number: usize, attribute: Attribute) -> bool {
        self.table.has(Some(number), attribute)
    }

    fn is_tuple(self) -> bool {
        let mut all = self.table.children(self.variant);
        all.any(|(_, member)| {
            member
                .rust_name()
                .starts_with(|one: char| one.is_ascii_digit())
        })
    }

    /// Returns the type that reads a field.
    fn levels(self, number: usize) -> Levels {
        if self.has(number, Attribute::Decoded) {
            Levels::UNKNOWN
        } else {
            self.table.type_of(number)
        }
    }

    /// Returns the name that a member writes, and the others that it reads.
    fn names(self, number: usize) -> (Name, Vec<Name>) {
        let name = self.table.members[number].name();
        let others = self
            .table
            .read_names(number)
            .into_iter()
            .filter(|one| *one != name);
        (name.into(), others.map(Into::into).collect_vec())
    }

    /// Returns whether serde's derive would ask for this.
    fn would_ask(self, request: Request) -> bool {
        let are_read = |asked: &[&str]| {
            // Usually no member has another name.
            let names = self.read().map(|one| self.table.members[one].name());
            if self.table.attributes.is_empty() && names.eq(asked.iter().copied()) {
                return true;
            }
            let mut own = self
                .read()
                .flat_map(|one| self.table.read_names(one))
                .collect_vec();
            let mut asked = asked.to_vec();
            sort(&mut own);
            sort(&mut asked);
            own == asked
        };
        match request {
            _ if self.has_role(Role::InlineVariant) || self.has_role(Role::Flattened) => true,
            Request::Struct(names) => !self.has_role(Role::Variant) && are_read(names),
            Request::Enum(names) => self.has_role(Role::Variant) && are_read(names),
            Request::Tuple(length) => self.is_tuple() && self.read().count() == length,
            _ => false,
        }
    }
}

impl Describer {
    pub(super) fn structure(&mut self, table: &'static Structure, at: &Position) -> Type {
        let members = Members {
            table,
            variant: None,
        };
        let asked = at.ask();
        let is_derived = match (&asked, members.read().next()) {
            _ if table.members.is_empty() || table.has(None, Attribute::Decoded) => false,
            (None, _) => !at.is_visible(),
            (Some(asked), Some(only)) if members.role(only) == Role::Content => {
                let content = members.levels(only).id();
                table.has(None, Attribute::Transparent)
                    || content.is_none_or(|id| asked.declared.contains(&id))
            }
            (Some(asked), _) => asked.options == 0 && members.would_ask(asked.request),
        };
        if !is_derived {
            return self.trace(at);
        }
        let key = ((table.id)(), asked.map(|asked| asked.request));
        self.once(
            key,
            |_| true,
            |this| {
                if table.members[0].is_variant() {
                    this.enumeration(members, at)
                } else {
                    this.fields(members, at)
                }
            },
        )
    }

    fn enumeration(&mut self, variants: Members, at: &Position) -> Type {
        let table = variants.table;
        let tagging = match *table.tags {
            _ if table.has(None, Attribute::Untagged) => Tagging::Untagged,
            [] => Tagging::External,
            [tag] => Tagging::Internal(tag.into()),
            [tag, content, ..] => Tagging::Adjacent(tag.into(), content.into()),
        };
        let is_untagged = |number: &usize| variants.has(*number, Attribute::Untagged);
        let has_untagged = variants.read().any(|number| is_untagged(&number));
        let mut described = Vec::new();
        for number in variants.read().filter(|number| !is_untagged(number)) {
            let read = table.read_names(number)[0];
            let content = match &tagging {
                Tagging::External if !has_untagged => at.entry(&[], read.into()),
                Tagging::Internal(tag) if !has_untagged => at.tagged(tag, read),
                Tagging::Adjacent(tag, content) if !has_untagged => {
                    at.entry(&[((**tag).into(), read.into())], (**content).into())
                }
                _ => Position::NOWHERE,
            };
            let (name, aliases) = variants.names(number);
            let ty = self.below(|this| this.variant(table, number, &content));
            described.push(Variant { name, aliases, ty });
        }
        Type::Enum(Enum {
            variants: described,
            tagging,
            has_other: has_untagged
                || variants
                    .read()
                    .any(|one| variants.has(one, Attribute::Other)),
        })
    }

    fn variant(&mut self, table: &'static Structure, number: usize, at: &Position) -> Type {
        let fields = Members {
            table,
            variant: Some(number),
        };
        let count = table.children(Some(number)).count();
        let is_unit = match fields.read().next() {
            Some(_) => false,
            None if count == 0 => !fields.has(number, Attribute::EmptyBraces),
            None => count == 1 && fields.is_tuple(),
        };
        if fields.has(number, Attribute::Decoded) {
            self.content(Levels::UNKNOWN, at)
        } else if is_unit {
            Type::Primitive(Primitive::Unit)
        } else {
            self.fields(fields, at)
        }
    }

    /// Describes the only field of a newtype. Behind an internal tag, a trace would find the enum again.
    fn content(&mut self, levels: Levels, at: &Position) -> Type {
        let nowhere = Position::NOWHERE;
        self.describe(levels, if at.tag.is_empty() { at } else { &nowhere })
    }

    fn fields(&mut self, fields: Members, at: &Position) -> Type {
        if let Some(only) = fields.read().find(|one| fields.role(*one) == Role::Content) {
            return self.content(fields.levels(only), at);
        }
        if !fields.is_tuple() {
            return Type::Struct(self.named_fields(fields, at));
        }
        let element = |(index, number)| {
            let levels = fields.levels(number);
            let outer = match levels.codec() {
                Some(_) => Position::NOWHERE,
                None => self.examples.element(at, index),
            };
            self.below(|this| this.describe(levels, &outer))
        };
        Type::Tuple(fields.read().enumerate().map(element).collect_vec())
    }

    fn named_fields(&mut self, fields: Members, at: &Position) -> Struct {
        let mut described = Struct::default();
        described.fields.reserve_exact(fields.read().count());
        if fields.table.has(None, Attribute::DenyUnknownFields) {
            described.others = Others::Denied;
        }
        let (mut defaults, mut flattened) = (None, Vec::new());
        for number in fields.read() {
            if fields.role(number) != Role::Flattened {
                described
                    .fields
                    .push(self.field(fields, number, at, &mut defaults));
                continue;
            }
            match self.below(|this| this.describe(fields.levels(number), &Position::NOWHERE)) {
                Type::Struct(inner) => {
                    for mut field in inner.fields {
                        lift(&mut field.ty, 1);
                        described.fields.push(field);
                    }
                    match inner.others {
                        Others::Hidden => described.others = Others::Hidden,
                        Others::Flattened(mut all) => {
                            for ty in &mut all {
                                lift(ty, 1);
                            }
                            flattened.append(&mut all);
                        }
                        Others::Ignored | Others::Denied => {}
                    }
                }
                Type::Opaque => described.others = Others::Hidden,
                other => flattened.push(other),
            }
        }
        if !flattened.is_empty() {
            flattened.extend(described.hides_names().then_some(Type::Opaque));
            described.others = Others::Flattened(flattened);
        }
        described
    }

    /// `defaults` are those of the struct, which are found when the first field needs them.
    fn field(
        &mut self,
        fields: Members,
        number: usize,
        at: &Position,
        defaults: &mut Option<Defaults>,
    ) -> Field {
        let (table, levels) = (fields.table, fields.levels(number));
        let ((name, aliases), read) = (fields.names(number), table.read_names(number)[0]);
        let outer = if levels.codec().is_some() {
            Position::NOWHERE
        } else {
            let others = &self.defaults(fields, at, defaults).required.entries;
            at.unlisted_field(others, read.into())
        };
        let ty = self.below(|this| this.describe(levels, &outer));
        let is_function = fields.has(number, Attribute::DefaultFunction);
        let absent = if let Some(value) = standard_default(fields, number, &ty) {
            defaults::constant(&value)
        } else if has_default(fields, number) {
            let is_time = table.type_of(number).id().is_some_and(known::is_time);
            let defaults = self.defaults(fields, at, defaults);
            let skipped = defaults.skipped(at, (table, number), &ty);
            skipped.unwrap_or_else(|| match defaults.absent(at, [read, &name], &ty) {
                // Two reads miss a clock in seconds.
                found if is_function && is_time && found != defaults::none() => Absent::Computed,
                // The struct cannot be read without examples of its required fields.
                Absent::Unknown if is_function && matches!(ty, Type::Known(Known::Uuid, _)) => {
                    Absent::Computed
                }
                Absent::Unknown | Absent::Error => Absent::Constant(None),
                found => found,
            })
        } else {
            match (levels.shape(), &ty) {
                _ if fields.has(number, Attribute::Decoded) => Absent::Error,
                (Shape::Option(_), _) => defaults::none(),
                (_, Type::Option(_) | Type::Opaque | Type::Recursive(_)) => self
                    .defaults(fields, at, defaults)
                    .absent(at, [read, &name], &ty),
                _ => Absent::Error,
            }
        };
        let with = table
            .attributes_of(Some(number))
            .filter_map(|one| match one {
                Attribute::With(path) => Some(path.into()),
                _ => None,
            });
        Field {
            name,
            aliases,
            ty,
            absent,
            with: with.collect_vec(),
        }
    }

    fn defaults<'d>(
        &mut self,
        fields: Members,
        at: &Position,
        found: &'d mut Option<Defaults>,
    ) -> &'d Defaults {
        found.get_or_insert_with(|| {
            let is_required =
                |one: &usize| !has_default(fields, *one) && fields.role(*one) != Role::Flattened;
            // Serde reads a field in its buffer by other rules.
            let is_direct = at.is_visible() && at.tag.is_empty();
            let given = fields.read().filter(is_required).filter_map(|number| {
                let levels = fields.levels(number);
                let is_asked = is_direct && !matches!(levels.shape(), Shape::Option(_));
                let asked = || examples::of_required(levels.codec().filter(|_| is_asked)?);
                let example = known::example(levels.id()?).or_else(asked)?;
                Some((fields.table.read_names(number)[0].into(), example))
            });
            Defaults::of(at, given.collect_vec(), &mut self.examples)
        })
    }
}

fn has_default(fields: Members, number: usize) -> bool {
    fields.has(number, Attribute::Default) || fields.has(number, Attribute::DefaultFunction)
}

/// Returns the value of a plain `#[serde(default)]` on a primitive or a standard container, which needs no trace.
fn standard_default(fields: Members, number: usize, ty: &Type) -> Option<Value> {
    let mut attributes = fields.table.attributes_of(Some(number));
    if !fields.has(number, Attribute::Default)
        || attributes.any(|one| matches!(one, Attribute::With(_)))
    {
        return None;
    }
    let levels = fields.levels(number);
    match (levels.shape(), ty) {
        (Shape::Option(_), _) => Some(Value::None),
        (Shape::List(_) | Shape::Set(_), Type::List(_) | Type::Set(_)) => {
            Some(Value::List(Vec::new()))
        }
        (Shape::Map(..), _) => Some(Value::Map(Vec::new())),
        _ => known::default(levels.id()?),
    }
}

/// Corrects the references in a type that is `depth` levels below a flattened struct, whose level is removed.
fn lift(ty: &mut Type, depth: u16) {
    match ty {
        Type::Recursive(levels) if *levels == depth => *ty = Type::Opaque,
        Type::Recursive(levels) if *levels > depth => *levels -= 1,
        _ => {
            for child in ty.parts_mut() {
                lift(child, depth + 1);
            }
        }
    }
}
