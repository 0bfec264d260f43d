//! The canonical form of a description, whose hash is its fingerprint. Two descriptions have the same form exactly if they differ
//! at most in the order of named fields and aliases, and in the values of defaults.
//!
//! Databases store fingerprints, so these bytes must not change. Each opening computes them, so nothing is copied or serialized first.

use bonsaidb_collections::{sort, sort_by_key};

use super::{Absent, DocumentType, Enum, Name, Others, Primitive, Struct, Tagging, Type};

pub(super) struct CanonicalForm {
    bytes: Vec<u8>,
    /// Whether a computed default differs from a constant one.
    tells_computed: bool,
}

impl CanonicalForm {
    pub fn of(document: &DocumentType, tells_computed: bool) -> Vec<u8> {
        let mut form = Self {
            bytes: Vec::with_capacity(512),
            tells_computed,
        };
        form.number(document.version.into());
        form.ty(&document.contents);
        form.set(&document.removed);
        form.bytes
    }

    fn ty(&mut self, ty: &Type) {
        match ty {
            Type::Opaque => self.bytes.push(0),
            Type::Any => self.bytes.push(1),
            Type::Primitive(primitive) => self.bytes.extend(match *primitive {
                Primitive::Unit => [2, 0],
                Primitive::Bool => [2, 1],
                Primitive::Char => [2, 2],
                Primitive::Text => [2, 3],
                Primitive::Unsigned(bits) => [3, bits],
                Primitive::Signed(bits) => [4, bits],
                Primitive::Float(bits) => [5, bits],
            }),
            Type::Known(known, stored) => self.parent(&[6, *known as u8], [&**stored]),
            Type::Custom(kind) => self.bytes.extend([7, *kind as u8]),
            Type::Option(inner) => self.parent(&[8], [&**inner]),
            Type::List(element) => self.parent(&[9], [&**element]),
            Type::Set(element) => self.parent(&[10], [&**element]),
            Type::Map(both) => self.parent(&[11], both.each_ref()),
            Type::Tuple(all) => {
                self.bytes.push(12);
                self.number(all.len());
                for element in all {
                    self.ty(element);
                }
            }
            Type::Struct(one) => self.structure(one),
            Type::Enum(one) => self.enumeration(one),
            Type::Recursive(levels) => {
                self.bytes.push(15);
                self.number((*levels).into());
            }
        }
    }

    fn parent<const N: usize>(&mut self, tag: &[u8], children: [&Type; N]) {
        self.bytes.extend_from_slice(tag);
        for child in children {
            self.ty(child);
        }
    }

    fn structure(&mut self, one: &Struct) {
        match &one.others {
            Others::Ignored => self.bytes.extend([13, 0]),
            Others::Denied => self.bytes.extend([13, 1]),
            Others::Hidden => self.bytes.extend([13, 2]),
            Others::Flattened(all) => {
                self.bytes.extend([13, 3]);
                self.number(all.len());
                for flattened in all {
                    self.ty(flattened);
                }
            }
        }
        self.number(one.fields.len());
        let mut fields = Vec::from_iter(&one.fields);
        sort_by_key(&mut fields, |field| &field.name);
        for field in fields {
            self.name(&field.name);
            self.set(&field.aliases);
            self.list(field.with.iter());
            self.bytes.push(match field.absent {
                Absent::Unknown => 0,
                Absent::Error => 1,
                Absent::Computed if self.tells_computed => 3,
                Absent::Constant(_) | Absent::Computed => 2,
            });
            self.ty(&field.ty);
        }
    }

    fn enumeration(&mut self, one: &Enum) {
        self.bytes.extend([14, one.has_other.into()]);
        let (tagging, names) = match &one.tagging {
            Tagging::External => (0, Vec::new()),
            Tagging::Internal(tag) => (1, vec![tag]),
            Tagging::Adjacent(tag, content) => (2, vec![tag, content]),
            Tagging::Untagged => (3, Vec::new()),
        };
        self.bytes.push(tagging);
        self.list(names.into_iter());
        self.number(one.variants.len());
        for variant in &one.variants {
            self.name(&variant.name);
            self.set(&variant.aliases);
            self.ty(&variant.ty);
        }
    }

    fn set(&mut self, names: &[Name]) {
        let mut names = Vec::from_iter(names);
        sort(&mut names);
        self.list(names.into_iter());
    }

    fn list<'a>(&mut self, names: impl ExactSizeIterator<Item = &'a Name>) {
        self.number(names.len());
        names.for_each(|name| self.name(name));
    }

    fn name(&mut self, name: &str) {
        self.number(name.len());
        self.bytes.extend_from_slice(name.as_bytes());
    }

    /// Appends it in LEB128.
    fn number(&mut self, mut number: usize) {
        while number >= 0x80 {
            self.bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.bytes.push(number.to_le_bytes()[0]);
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Field, Known, Variant};
    use super::*;

    #[test]
    fn the_bytes_stay_the_same() {
        let variant = Variant {
            name: "V".into(),
            aliases: vec!["y".into(), "x".into()],
            ty: Type::Recursive(200),
        };
        let state = Type::Enum(Enum {
            variants: vec![variant],
            tagging: Tagging::Internal("t".into()),
            has_other: true,
        });
        let path = Type::Known(Known::Path, Type::Primitive(Primitive::Text).into());
        let fields = [("b", state, Absent::Error), ("a", path, Absent::Computed)];
        let fields = fields.map(|(name, ty, absent)| Field {
            name: name.into(),
            ty,
            absent,
            ..Field::default()
        });
        let contents = Type::Struct(Struct {
            fields: fields.into(),
            ..Struct::default()
        });
        let document = DocumentType::new(2, contents, vec!["r".into()]);
        let expected = [
            &b"\x02\x0d\0\x02"[..],
            b"\x01a\0\0\x03\x06\x09\x02\x03",
            b"\x01b\0\0\x01\x0e\x01\x01\x01\x01t\x01\x01V\x02\x01x\x01y\x0f\xc8\x01",
            b"\x01\x01r",
        ];
        assert_eq!(CanonicalForm::of(&document, true), expected.concat());
    }
}
