//! The one comparison of two types, for opening, clients and nodes. It resolves the writer against the reader by names, aliases
//! and defaults, as Avro does.

use std::collections::HashSet;

use bonsaidb_collections::IteratorExt;

use super::flattened::{self, Reads};
use super::{
    Absent, Change, DEPTH_MAX, Difference, Enum, Field, Kind, Known, Node, Primitive, Step, Struct,
    Tagging, Type,
};

/// The most recursive types that are compared with a type that differs from them in form. Others agree.
const UNFOLDINGS_MAX: usize = 64;

/// Lists what `reader` does differently from `writer`, in O(n m) for types of n and m parts.
///
/// The order of fields does not count, and an opaque type agrees with everything.
pub fn compare(writer: &Type, reader: &Type) -> Vec<Difference> {
    let mut comparison = Comparison::default();
    comparison.types(Node::root(writer), Node::root(reader));
    comparison.found
}

#[derive(Default)]
struct Comparison {
    path: Vec<Step>,
    found: Vec<Difference>,
    /// The pairs that have been compared. Only a recursive type leads to one again.
    visited: HashSet<[*const Type; 2]>,
    unfoldings: usize,
}

/// A type, and the position of its parent.
type Child<'a> = (&'a Node<'a>, &'a Type);

impl Comparison {
    fn add(&mut self, change: Change) {
        let path = self.path.clone();
        self.found.push(Difference { path, change });
    }

    fn at(&mut self, step: Step, compare: impl FnOnce(&mut Self)) {
        self.path.push(step);
        compare(self);
        self.path.pop();
    }

    fn below(&mut self, step: Step, writer: Child<'_>, reader: Child<'_>) {
        self.at(step, |this| this.children(writer, reader));
    }

    fn children(&mut self, writer: Child<'_>, reader: Child<'_>) {
        let is_recursive = |(_, ty): Child<'_>| matches!(ty, Type::Recursive(_));
        let unfolds = is_recursive(writer) || is_recursive(reader);
        self.step(writer.0.child(writer.1), reader.0.child(reader.1), unfolds);
    }

    /// Compares the content of an option or a known type with the whole of the other type.
    fn unwrapped(&mut self, wrapper: Child<'_>, other: Node<'_>, is_writer: bool) {
        let (inner, unfolds) = (
            wrapper.0.child(wrapper.1),
            matches!(wrapper.1, Type::Recursive(_)),
        );
        if is_writer {
            self.step(inner, other, unfolds);
        } else {
            self.step(other, inner, unfolds);
        }
    }

    fn step(&mut self, writer: Node<'_>, reader: Node<'_>, unfolds: bool) {
        if unfolds {
            if self.visited.contains(&pair(writer, reader))
                || self.unfoldings == UNFOLDINGS_MAX
                || self.path.len() > DEPTH_MAX
            {
                return;
            }
            self.unfoldings += 1;
        }
        self.types(writer, reader);
    }

    fn types(&mut self, writer: Node<'_>, reader: Node<'_>) {
        use Type::{Any, Opaque, Recursive};
        if !self.visited.insert(pair(writer, reader)) {
            return;
        }
        match (writer.ty, reader.ty) {
            (Opaque | Recursive(_), _) | (_, Opaque | Recursive(_)) | (Any, Any) => {}
            // Without `Fields`, an untagged enum may look like any value.
            (Any, one) | (one, Any) if is_untagged(one) => {}
            (Any, _) => self.add(Change::Narrowed),
            (_, Any) => self.add(Change::Widened),
            (Type::Option(one), Type::Option(other)) => {
                self.children((&writer, one), (&reader, other));
            }
            (Type::Option(inner), _) => {
                self.add(Change::Narrowed);
                self.unwrapped((&writer, inner), reader, true);
            }
            (_, Type::Option(inner)) => {
                self.add(Change::Widened);
                self.unwrapped((&reader, inner), writer, false);
            }
            (Type::Known(one, _), Type::Known(other, _)) if one != other => {
                self.add(match (one, other) {
                    _ if writer.ty.kind() != reader.ty.kind() => Change::KindChanged,
                    (Known::Instant, Known::OffsetInstant) | (_, Known::Path) => Change::Widened,
                    (Known::OffsetInstant, Known::Instant) => Change::Narrowed,
                    _ => Change::KindChanged,
                });
            }
            (Type::Known(known, _), Type::Primitive(Primitive::Text))
            | (Type::Primitive(Primitive::Text), Type::Known(known, _)) => {
                if *known != Known::Path {
                    self.kinds(writer.ty, reader.ty);
                }
            }
            (Type::Known(_, stored), _) => self.unwrapped((&writer, stored), reader, true),
            (_, Type::Known(_, stored)) => self.unwrapped((&reader, stored), writer, false),
            _ => self.parts(&writer, &reader),
        }
    }

    fn parts(&mut self, writer: &Node<'_>, reader: &Node<'_>) {
        use Type::{List, Map, Set, Tuple};
        match (writer.ty, reader.ty) {
            (Type::Primitive(one), Type::Primitive(other)) => self.primitives(*one, *other),
            (List(one), List(other)) | (Set(one), List(other) | Set(other)) => {
                self.below(Step::Element, (writer, one), (reader, other));
            }
            (List(one), Set(other)) => {
                self.add(Change::Narrowed);
                self.below(Step::Element, (writer, one), (reader, other));
            }
            (Map(one), Map(other)) => {
                self.below(Step::Key, (writer, &one[0]), (reader, &other[0]));
                self.below(Step::Element, (writer, &one[1]), (reader, &other[1]));
            }
            (Tuple(one), Tuple(other)) if one.len() == other.len() => {
                for (position, (one, other)) in one.iter().zip(other).enumerate() {
                    self.below(Step::Position(position), (writer, one), (reader, other));
                }
            }
            (Tuple(all), List(other) | Set(other)) => {
                self.add(if matches!(reader.ty, List(_)) {
                    Change::Widened
                } else {
                    Change::Narrowed
                });
                for (position, one) in all.iter().enumerate() {
                    self.below(Step::Position(position), (writer, one), (reader, other));
                }
            }
            (List(one) | Set(one), Tuple(all)) => {
                self.add(Change::Narrowed);
                for (position, other) in all.iter().enumerate() {
                    self.below(Step::Position(position), (writer, one), (reader, other));
                }
            }
            (Type::Struct(one), Type::Struct(other)) => {
                self.structs((writer, one), (reader, other));
            }
            (Type::Enum(one), Type::Enum(other)) if one.tagging == other.tagging => {
                self.enums((writer, one), (reader, other));
            }
            (one, other) => self.kinds(one, other),
        }
    }

    fn primitives(&mut self, writer: Primitive, reader: Primitive) {
        use Primitive::{Char, Float, Signed, Text, Unsigned};
        let holds_all = match (writer, reader) {
            _ if writer == reader => return,
            (Unsigned(from), Unsigned(to) | Signed(to) | Float(to))
            | (Signed(from), Signed(to) | Float(to))
            | (Float(from), Float(to)) => from < to,
            (Signed(_), Unsigned(_)) | (Float(_), Signed(_) | Unsigned(_)) | (Text, Char) => false,
            (Char, Text) => true,
            _ => return self.add(Change::KindChanged),
        };
        self.add(if holds_all {
            Change::Widened
        } else {
            Change::Narrowed
        });
    }

    /// Compares types of different structure by what they store.
    fn kinds(&mut self, writer: &Type, reader: &Type) {
        const TEXT: Type = Type::Primitive(Primitive::Text);
        let is_custom = |ty: &Type| matches!(ty, Type::Custom(_));
        let is_same_kind = match (writer.kind(), reader.kind()) {
            (Some(Kind::Bytes), Some(Kind::List))
            | (Some(Kind::List), Some(Kind::Bytes))
            | (Some(Kind::Integer), Some(Kind::Float)) => true,
            (one, other) => one.is_some() && one == other,
        };
        match (writer, reader) {
            _ if is_untagged(writer) || is_untagged(reader) => {}
            _ if !is_same_kind => self.add(Change::KindChanged),
            _ if is_custom(writer) || is_custom(reader) => {}
            _ if *reader == TEXT => self.add(Change::Widened),
            _ if *writer == TEXT => self.add(Change::Narrowed),
            _ => self.add(Change::KindChanged),
        }
    }

    fn structs(
        &mut self,
        (above_writer, writer): (&Node<'_>, &Struct),
        (above_reader, reader): (&Node<'_>, &Struct),
    ) {
        let step = |field: &Field| Step::Field(field.name.clone());
        let (mut matched, mut gone) = (Vec::new(), Vec::new());
        for written in &writer.fields {
            let by_alias = || written.aliases.iter().find_map(|name| reader.field(name));
            let (read, renamed) = match (reader.field(&written.name), by_alias()) {
                (Some(read), _) => (read, Change::FieldRenamed(written.name.clone())),
                (None, Some(read)) => (read, Change::FieldRenamedByWriter(written.name.clone())),
                (None, None) => {
                    gone.push(written);
                    continue;
                }
            };
            matched.push(&read.name);
            self.at(step(read), |this| {
                if read.name != written.name {
                    this.add(renamed);
                }
                this.fields((above_writer, written), (above_reader, read));
            });
        }
        // A field may have moved into or out of a flattened type. In doubt, only what could give a wrong value is reported.
        let is_new = |one: &&Field| match writer.flattens(&one.name) {
            _ if matched.contains(&&one.name) => false,
            Reads::No => true,
            Reads::Maybe => one.absent != Absent::Error,
            // Another variant may lack it.
            Reads::Yes => one.absent == Absent::Computed,
        };
        let new = reader.fields.iter().filter(is_new).collect_vec();
        for written in gone {
            let successor = new.iter().find(|new| may_replace(written, new));
            let change = match (reader.flattens(&written.name), successor) {
                (Reads::Yes, _) | (Reads::Maybe, None) => continue,
                (_, Some(new)) => Change::FieldReplaced(new.name.clone()),
                (Reads::No, None) => Change::FieldRemoved,
            };
            self.at(step(written), |this| this.add(change));
        }
        for read in new {
            self.at(step(read), |this| this.add(Change::FieldAdded(read.absent)));
        }
        let is_only = writer.flattens_one() && reader.flattens_one();
        let mut unmatched = reader.flattened().iter().enumerate().collect_vec();
        for written in writer.flattened() {
            let is_same = |(_, read): &(_, &Type)| flattened::is_same(written, read, is_only);
            if let Some(found) = unmatched.iter().position(is_same) {
                let (position, read) = unmatched.remove(found);
                let (first, depth) = (self.found.len(), self.path.len());
                self.children((above_writer, written), (above_reader, read));
                for Difference { path, .. } in &mut self.found[first..] {
                    flattened::add_step(path, depth, position, read);
                }
            }
        }
    }

    fn fields(
        &mut self,
        (above_writer, writer): (&Node<'_>, &Field),
        (above_reader, reader): (&Node<'_>, &Field),
    ) {
        if let (Absent::Constant(Some(one)), Absent::Constant(Some(other))) =
            (writer.absent, reader.absent)
            && one != other
            && writer.ty == reader.ty
        {
            self.add(Change::DefaultChanged);
        }
        let before = self.found.len();
        self.children((above_writer, &writer.ty), (above_reader, &reader.ty));
        let is_other_kind = |one: &Difference| one.change == Change::KindChanged;
        if let ([with, ..], [_, ..]) = (&*writer.with, &*reader.with)
            && !writer.with.iter().any(|with| reader.with.contains(with))
            && !self.found[before..].iter().any(is_other_kind)
        {
            self.add(Change::WithChanged(with.clone()));
        }
    }

    fn enums(
        &mut self,
        (above_writer, writer): (&Node<'_>, &Enum),
        (above_reader, reader): (&Node<'_>, &Enum),
    ) {
        let has_names = reader.tagging != Tagging::Untagged;
        for written in &writer.variants {
            let name = written.name.clone();
            match reader.variant(&name) {
                Some(read) => self.at(Step::Variant(read.name.clone()), |this| {
                    if read.name != name {
                        this.add(Change::VariantRenamed(name));
                    }
                    this.children((above_writer, &written.ty), (above_reader, &read.ty));
                }),
                // The name of an untagged variant is not stored, so it may have changed with that of a field.
                None if !has_names => {
                    let mut alike =
                        (reader.variants.iter()).filter(|read| shares_alias(&written.ty, &read.ty));
                    if let Some(read) = alike.find(|read| writer.variant(&read.name).is_none()) {
                        let step = Step::Variant(read.name.clone());
                        self.below(step, (above_writer, &written.ty), (above_reader, &read.ty));
                    }
                }
                None if reader.has_other => {
                    self.at(Step::Variant(name), |this| {
                        this.add(Change::VariantCaptured);
                    });
                }
                None => self.at(Step::Variant(name), |this| this.add(Change::VariantRemoved)),
            }
        }
        for read in reader.variants.iter().filter(|_| has_names) {
            let change = match writer.variant(&read.name) {
                Some(written) if written.name == read.name => continue,
                Some(written) => Change::VariantRenamedByWriter(written.name.clone()),
                None if read
                    .aliases
                    .iter()
                    .any(|name| writer.variant(name).is_some()) =>
                {
                    continue;
                }
                None => Change::VariantAdded,
            };
            self.at(Step::Variant(read.name.clone()), |this| this.add(change));
        }
        let position = |name| reader.variants.iter().position(|read| read.name == name);
        let positions = writer
            .variants
            .iter()
            .filter_map(|one| position(&*one.name));
        if has_names && !positions.is_sorted() {
            self.add(Change::VariantsReordered);
        }
    }
}

const fn pair(writer: Node<'_>, reader: Node<'_>) -> [*const Type; 2] {
    [writer.ty, reader.ty]
}

fn is_untagged(ty: &Type) -> bool {
    matches!(ty, Type::Enum(one) if one.tagging == Tagging::Untagged)
}

/// Whether a field of one struct has the name of a field of the other as an alias.
fn shares_alias(one: &Type, other: &Type) -> bool {
    let (Type::Struct(one), Type::Struct(other)) = (one, other) else {
        return false;
    };
    [(one, other), (other, one)].iter().any(|(one, other)| {
        let mut aliases = one.fields.iter().flat_map(|field| &field.aliases);
        aliases.any(|alias| other.fields.iter().any(|field| field.name == *alias))
    })
}

/// Whether a new field has the type of one that is gone, and hides that a document lacks it. A struct or enum may have grown.
fn may_replace(gone: &Field, new: &Field) -> bool {
    let (one, other) = (gone.ty.required(), new.ty.required());
    let is_same_type = |found: &Difference| match found.change {
        Change::DefaultChanged
        | Change::FieldAdded(_)
        | Change::FieldRenamed(_)
        | Change::VariantAdded
        | Change::VariantRenamed(_)
        | Change::VariantsReordered => true,
        Change::Widened => found.path.iter().any(|step| matches!(step, Step::Field(_))),
        _ => false,
    };
    new.absent != Absent::Error
        && (*one == Type::Opaque) == (*other == Type::Opaque)
        && is_recursive(one) == is_recursive(other)
        && compare(one, other).iter().all(is_same_type)
}

/// Whether a type has a [`Type::Recursive`]. Without the types above it, that would agree with everything.
fn is_recursive(ty: &Type) -> bool {
    matches!(ty, Type::Recursive(_)) || ty.parts().any(is_recursive)
}
