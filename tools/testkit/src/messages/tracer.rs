//! [`Tracer`]: a deserializer that invents values, and records what a type asks for.
//!
//! A *run* deserializes one value. Its *script* has the variants of the first enums that it meets,
//! and later enums take variant 0. Each new enum adds a script for each of its other variants.
//! Options, lists and maps have one element, or none where a type contains itself.

use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use serde::de::value::{Error, UsizeDeserializer};
use serde::de::{self, Deserialize, DeserializeSeed, Deserializer, Visitor};

type Result<T> = std::result::Result<T, Error>;
type Name = &'static str;

#[derive(Default)]
pub(super) struct Tracer {
    pub samples: BTreeMap<Name, &'static [u8]>,
    /// The line of each type and variant, or the error that has prevented it so far.
    lines: BTreeMap<(Name, usize), Result<String>>,
    scripts: Vec<Vec<usize>>,
    script: Vec<usize>,
    enums_met: usize,
    open_types: Vec<Name>,
    is_recursive: bool,
    field: Name,
    /// The line of the innermost open type.
    line: String,
}

impl Tracer {
    pub fn explore<T: Deserialize<'static>>(&mut self) {
        self.scripts.push(Vec::new());
        while let Some(script) = self.scripts.pop() {
            (self.script, self.enums_met) = (script, 0);
            // A type may refuse a value. That matters only if no other run completes its line.
            drop(T::deserialize(&mut *self));
        }
    }

    pub fn into_lines(self) -> BTreeSet<String> {
        let lines = self.lines.into_iter();
        lines
            .map(|(key, line)| line.unwrap_or_else(|error| panic!("{key:?}: {error}")))
            .collect()
    }

    fn choose_variant(&mut self, name: Name, count: usize) -> usize {
        if self.is_recursive || self.open_types.contains(&name) {
            return 0;
        }
        if !self.lines.contains_key(&(name, 0)) {
            let scripts = (1..count).map(|variant| [&self.script[..], &[variant]].concat());
            self.scripts.extend(scripts);
        }
        if self.enums_met == self.script.len() {
            self.script.push(0);
        }
        self.enums_met += 1;
        self.script[self.enums_met - 1]
    }

    /// Names `T` in the current line, and traces its contents into a line of their own.
    fn define<T>(
        &mut self,
        variant: usize,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let name = type_name::<T>();
        assert!(self.open_types.len() < 100, "variant 0 recurses in {name}");
        self.line += &short_name(name);
        let outer = (
            mem::replace(&mut self.line, short_name(name)),
            self.is_recursive,
        );
        self.is_recursive |= self.open_types.contains(&name);
        self.open_types.push(name);
        let value = read(self);
        self.open_types.pop();
        if !self.is_recursive && self.lines.get(&(name, variant)).is_none_or(Result::is_err) {
            let line = value.as_ref().map(|_| self.line.clone());
            self.lines
                .insert((name, variant), line.map_err(Error::clone));
        }
        (self.line, self.is_recursive) = outer;
        value
    }

    fn enclose<T>(&mut self, [open, close]: [Name; 2], read: impl FnOnce(&mut Self) -> T) -> T {
        self.line += open;
        let value = read(self);
        self.line += close;
        value
    }

    fn items(&mut self, count: usize, names: &'static [Name]) -> Items<'_> {
        Items {
            tracer: self,
            names,
            count,
            next: 0,
        }
    }

    fn elements(&mut self) -> Items<'_> {
        self.items(usize::from(!self.is_recursive), &[])
    }
}

/// Removes modules, which may move, and lifetimes, which only some compilers print.
fn short_name(name: &str) -> String {
    let name = name.replace("<'_>", "").replace("'_, ", "");
    let paths = name.split_inclusive(['<', '(', '[', '&', ' ']);
    paths.filter_map(|path| path.rsplit("::").next()).collect()
}

macro_rules! primitives {
    ($($method:ident $text:literal $visit:ident($($value:expr)?);)*) => {$(
        fn $method<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
            self.line += $text;
            visitor.$visit($($value)?)
        }
    )*};
}

impl Deserializer<'static> for &mut Tracer {
    type Error = Error;

    primitives! {
        deserialize_unit "()" visit_unit();
        deserialize_bool "bool" visit_bool(false);
        deserialize_u8 "u8" visit_u8(1);
        deserialize_u16 "u16" visit_u16(1);
        deserialize_u32 "u32" visit_u32(1);
        deserialize_u64 "u64" visit_u64(1);
        deserialize_u128 "u128" visit_u128(1);
        deserialize_i8 "i8" visit_i8(1);
        deserialize_i16 "i16" visit_i16(1);
        deserialize_i32 "i32" visit_i32(1);
        deserialize_i64 "i64" visit_i64(1);
        deserialize_i128 "i128" visit_i128(1);
        deserialize_f32 "f32" visit_f32(1.0);
        deserialize_f64 "f64" visit_f64(1.0);
        deserialize_char "char" visit_char('a');
        deserialize_str "text" visit_borrowed_str("1");
        deserialize_string "text" visit_borrowed_str("1");
    }

    serde::forward_to_deserialize_any! { <V: Visitor<'static>> identifier ignored_any }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'static>>(self, _: V) -> Result<V::Value> {
        Err(de::Error::custom("the type has no fixed layout"))
    }

    fn deserialize_bytes<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
        self.line += "bytes";
        // The default has the length of a digest.
        visitor.visit_borrowed_bytes(self.samples.get(self.field).copied().unwrap_or(&[1; 32]))
    }

    fn deserialize_byte_buf<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
        if self.is_recursive {
            return visitor.visit_none();
        }
        self.enclose(["Option<", ">"], |this| visitor.visit_some(this))
    }

    fn deserialize_seq<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
        self.enclose(["[", "]"], |this| visitor.visit_seq(this.elements()))
    }

    fn deserialize_map<V: Visitor<'static>>(self, visitor: V) -> Result<V::Value> {
        self.enclose(["{", "}"], |this| visitor.visit_map(this.elements()))
    }

    fn deserialize_tuple<V: Visitor<'static>>(self, count: usize, visitor: V) -> Result<V::Value> {
        let value = self.enclose(["(", ")"], |this| visitor.visit_seq(this.items(count, &[])));
        if let Some(start) = self
            .line
            .strip_suffix(&format!("({})", vec!["u8"; count].join(", ")))
        {
            self.line = format!("{start}[u8; {count}]");
        }
        value
    }

    fn deserialize_unit_struct<V: Visitor<'static>>(self, _: Name, visitor: V) -> Result<V::Value> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'static>>(
        self,
        _: Name,
        visitor: V,
    ) -> Result<V::Value> {
        self.define(0, |this| {
            this.enclose(["(", ")"], |this| visitor.visit_newtype_struct(this))
        })
    }

    fn deserialize_tuple_struct<V: Visitor<'static>>(
        self,
        _: Name,
        count: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.define(0, |this| this.deserialize_tuple(count, visitor))
    }

    fn deserialize_struct<V: Visitor<'static>>(
        self,
        name: Name,
        fields: &'static [Name],
        visitor: V,
    ) -> Result<V::Value> {
        // Serde reads it as a `Duration`, whose line it must not replace.
        if name == "SystemTime" {
            return de::VariantAccess::struct_variant(self, fields, visitor);
        }
        self.define(0, |this| {
            de::VariantAccess::struct_variant(this, fields, visitor)
        })
    }

    fn deserialize_enum<V: Visitor<'static>>(
        self,
        _: Name,
        variants: &'static [Name],
        visitor: V,
    ) -> Result<V::Value> {
        let number = self.choose_variant(type_name::<V::Value>(), variants.len());
        self.define(number, |this| {
            this.line = format!("{} {number:02} {}", this.line, variants[number]);
            visitor.visit_enum(Variant(this, number))
        })
    }
}

struct Variant<'a>(&'a mut Tracer, usize);

impl<'a> de::EnumAccess<'static> for Variant<'a> {
    type Error = Error;
    type Variant = &'a mut Tracer;

    fn variant_seed<S: DeserializeSeed<'static>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant)> {
        Ok((seed.deserialize(UsizeDeserializer::new(self.1))?, self.0))
    }
}

impl de::VariantAccess<'static> for &mut Tracer {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'static>>(self, seed: S) -> Result<S::Value> {
        self.enclose(["(", ")"], |this| seed.deserialize(this))
    }

    fn tuple_variant<V: Visitor<'static>>(self, count: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_tuple(count, visitor)
    }

    fn struct_variant<V: Visitor<'static>>(
        self,
        fields: &'static [Name],
        visitor: V,
    ) -> Result<V::Value> {
        let open = if self.line.ends_with(['<', ' ']) {
            "{ "
        } else {
            " { "
        };
        self.enclose([open, " }"], |this| {
            visitor.visit_seq(this.items(fields.len(), fields))
        })
    }
}

/// The fields of a struct or a tuple, or the elements of a list or a map.
struct Items<'a> {
    tracer: &'a mut Tracer,
    names: &'static [Name],
    count: usize,
    next: usize,
}

impl de::SeqAccess<'static> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'static>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>> {
        if self.next == self.count {
            return Ok(None);
        }
        if self.next > 0 {
            self.tracer.line += ", ";
        }
        if let Some(&name) = self.names.get(self.next) {
            self.tracer.field = name;
            self.tracer.line.extend([name, ": "]);
        }
        self.next += 1;
        seed.deserialize(&mut *self.tracer).map(Some)
    }
}

impl de::MapAccess<'static> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'static>>(&mut self, seed: S) -> Result<S::Value> {
        self.tracer.line += ": ";
        seed.deserialize(&mut *self.tracer)
    }
}
