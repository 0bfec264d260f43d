//! The one comparison of two types, for opening, clients and nodes. It resolves the writer against the reader by names, aliases
//! and defaults, as Avro does.

use super::{
    Absent, Change, Difference, Enum, Field, Kind, Known, Others, Primitive, Step, Struct, Tagging,
    Type,
};

/// Lists what `reader` does differently from `writer`, in O(n m) for types of n and m parts.
///
/// The order of fields does not count, and an opaque type agrees with everything.
pub fn compare(writer: &Type, reader: &Type) -> Vec<Difference> {
    let mut comparison = Comparison::default();
    comparison.types(writer, reader);
    comparison.found
}

#[derive(Default)]
struct Comparison {
    path: Vec<Step>,
    found: Vec<Difference>,
}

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

    fn below(&mut self, step: Step, writer: &Type, reader: &Type) {
        self.at(step, |this| this.types(writer, reader));
    }

    fn types(&mut self, writer: &Type, reader: &Type) {
        use Type::{Any, List, Map, Opaque, Recursive, Set, Tuple};
        match (writer, reader) {
            (Opaque | Recursive(_), _) | (_, Opaque | Recursive(_)) | (Any, Any) => {}
            (Any, _) => self.add(Change::Narrowed),
            (_, Any) => self.add(Change::Widened),
            (Type::Option(writer), Type::Option(reader)) => self.types(writer, reader),
            (Type::Option(writer), _) => {
                self.add(Change::Narrowed);
                self.types(writer, reader);
            }
            (_, Type::Option(reader)) => {
                self.add(Change::Widened);
                self.types(writer, reader);
            }
            (Type::Known(one, _), Type::Known(other, _)) if one != other => {
                self.add(match (one, other) {
                    (Known::Instant, Known::OffsetInstant) => Change::Widened,
                    (Known::OffsetInstant, Known::Instant) => Change::Narrowed,
                    _ => Change::KindChanged,
                });
            }
            (Type::Known(..), Type::Primitive(Primitive::Text))
            | (Type::Primitive(Primitive::Text), Type::Known(..)) => self.kinds(writer, reader),
            (Type::Known(_, writer), _) => self.types(writer, reader),
            (_, Type::Known(_, reader)) => self.types(writer, reader),
            (Type::Primitive(writer), Type::Primitive(reader)) => self.primitives(*writer, *reader),
            (List(writer), List(reader)) | (Set(writer), List(reader) | Set(reader)) => {
                self.below(Step::Element, writer, reader);
            }
            (List(writer), Set(reader)) => {
                self.add(Change::Narrowed);
                self.below(Step::Element, writer, reader);
            }
            (Map(writer), Map(reader)) => {
                self.below(Step::Key, &writer[0], &reader[0]);
                self.below(Step::Element, &writer[1], &reader[1]);
            }
            (Tuple(writer), Tuple(reader)) if writer.len() == reader.len() => {
                for (position, (writer, reader)) in writer.iter().zip(reader).enumerate() {
                    self.below(Step::Position(position), writer, reader);
                }
            }
            (Type::Struct(writer), Type::Struct(reader)) => self.structs(writer, reader),
            (Type::Enum(writer), Type::Enum(reader)) if writer.tagging == reader.tagging => {
                self.enums(writer, reader);
            }
            _ => self.kinds(writer, reader),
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
        let is_untagged =
            |ty: &Type| matches!(ty, Type::Enum(one) if one.tagging == Tagging::Untagged);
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
            (Type::Tuple(_), Type::List(_)) => self.add(Change::Widened),
            (Type::List(_) | Type::Set(_), Type::Tuple(_)) => self.add(Change::Narrowed),
            _ if *reader == TEXT => self.add(Change::Widened),
            _ if *writer == TEXT => self.add(Change::Narrowed),
            _ => self.add(Change::KindChanged),
        }
    }

    fn structs(&mut self, writer: &Struct, reader: &Struct) {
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
                this.fields(written, read);
            });
        }
        let is_new =
            |field: &&Field| writer.others != Others::Hidden && !matched.contains(&&field.name);
        let new: Vec<_> = reader.fields.iter().filter(is_new).collect();
        for written in gone.iter().filter(|_| reader.others != Others::Hidden) {
            let change = match new.iter().find(|new| may_replace(written, new)) {
                Some(new) => Change::FieldReplaced(new.name.clone()),
                None => Change::FieldRemoved,
            };
            self.at(step(written), |this| this.add(change));
        }
        for read in new {
            self.at(step(read), |this| this.add(Change::FieldAdded(read.absent)));
        }
    }

    fn fields(&mut self, writer: &Field, reader: &Field) {
        if let (Absent::Constant(Some(one)), Absent::Constant(Some(other))) =
            (writer.absent, reader.absent)
            && one != other
            && writer.ty == reader.ty
        {
            self.add(Change::DefaultChanged);
        }
        let before = self.found.len();
        self.types(&writer.ty, &reader.ty);
        let is_other_kind = |one: &Difference| one.change == Change::KindChanged;
        if let ([with, ..], [_, ..]) = (&*writer.with, &*reader.with)
            && !writer.with.iter().any(|with| reader.with.contains(with))
            && !self.found[before..].iter().any(is_other_kind)
        {
            self.add(Change::WithChanged(with.clone()));
        }
    }

    fn enums(&mut self, writer: &Enum, reader: &Enum) {
        let has_names = reader.tagging != Tagging::Untagged;
        for written in &writer.variants {
            let name = written.name.clone();
            match reader.variant(&name) {
                Some(read) => self.at(Step::Variant(read.name.clone()), |this| {
                    if read.name != name {
                        this.add(Change::VariantRenamed(name));
                    }
                    this.types(&written.ty, &read.ty);
                }),
                None if !has_names => {}
                None if reader.has_other => {
                    self.at(Step::Variant(name), |this| {
                        this.add(Change::VariantCaptured)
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

/// Whether a new field has the type of one that is gone, and hides that a document lacks it.
fn may_replace(gone: &Field, new: &Field) -> bool {
    let (one, other) = (gone.ty.required(), new.ty.required());
    new.absent != Absent::Error
        && (*one == Type::Opaque) == (*other == Type::Opaque)
        && compare(one, other).is_empty()
}
