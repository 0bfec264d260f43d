//! The description of a type without a table, from the requests and the typed errors of its `Deserialize`.

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::{Fault, Request};

use super::defaults::Defaults;
use super::position::{Demand, Position};
use super::{Ancestor, Describer, known};
use crate::value::serialization::Value;
use crate::value::types::{Enum, Field, Kind, Others, Primitive, Struct, Tagging, Type, Variant};

type Names = &'static [&'static str];

impl Describer {
    pub(super) fn trace(&mut self, at: &Position) -> Type {
        at.ask().map_or(Type::Opaque, |asked| {
            self.trace_options(at, &asked, asked.options)
        })
    }

    fn trace_options(&mut self, at: &Position, asked: &Demand, options: u8) -> Type {
        if let Some(inner) = options.checked_sub(1) {
            return Type::Option(
                self.below(|this| this.trace_options(at, asked, inner))
                    .into(),
            );
        }
        known::describe_asked(at, asked).unwrap_or_else(|| self.trace_unknown(at, asked))
    }

    /// Describes what is inside the options at a position, as if it were not well-known.
    pub(super) fn trace_unknown(&mut self, at: &Position, asked: &Demand) -> Type {
        let request = asked.request;
        let describe = |this: &mut Self| this.trace_request(at, request);
        // A type contains itself by a struct or an enum, unless it is a newtype. Else it would depend on where a trace begins.
        let is_container = matches!(request, Request::List | Request::Map);
        let id = if is_container {
            asked.declared.iter().rev().nth(1).copied()
        } else {
            asked.value
        };
        match id {
            Some(id) => {
                let depth = self.depth;
                let is_same = |one: &Ancestor| one.request == Some(request) && one.depth < depth;
                self.once((id, Some(request)), is_same, describe)
            }
            None => describe(self),
        }
    }

    fn trace_below(&mut self, at: &Position) -> Type {
        self.below(|this| this.trace(at))
    }

    fn trace_request(&mut self, at: &Position, request: Request) -> Type {
        match request {
            Request::Unit => Type::Primitive(Primitive::Unit),
            Request::Bool => Type::Custom(Kind::Bool),
            Request::Integer => Type::Custom(Kind::Integer),
            Request::Float => Type::Custom(Kind::Float),
            Request::Text => Type::Custom(Kind::Text),
            Request::Bytes => Type::Custom(Kind::Bytes),
            Request::List => Type::List(self.trace_below(&at.element(&[])).into()),
            Request::Tuple(length) if length > self.nodes_left => Type::Custom(Kind::List),
            Request::Tuple(length) => {
                let before = self.examples.elements(at, length.saturating_sub(1));
                let element = |index: usize| match before.get(..index) {
                    Some(before) => self.trace_below(&at.element(before)),
                    None => Type::Opaque,
                };
                Type::Tuple((0..length).map(element).collect_vec())
            }
            // A struct with `flatten` asks for a map with any keys, and lists no names.
            Request::Map if at.key().request() == Some(Request::Any) => Type::Opaque,
            Request::Map => {
                let values = self.examples.values(at);
                Type::Map([self.trace_below(&at.key()), self.trace_below(&values)].into())
            }
            Request::Struct(names) => {
                let adjacent = self.trace_adjacent(at, names);
                adjacent.unwrap_or_else(|| self.trace_struct(at, names))
            }
            Request::Enum(names) => self.trace_external(at, names),
            Request::Any => self.trace_internal(at).unwrap_or_else(|| any(at)),
        }
    }

    fn trace_struct(&mut self, at: &Position, names: Names) -> Type {
        let defaults = Defaults::of(at, Vec::new(), &mut self.examples);
        let mut fields = Vec::new();
        for (name, aliases) in self.group_fields(at, names) {
            let ty = self.trace_below(&at.entry(&defaults.required.entries, name.into()));
            fields.push(Field {
                name: name.into(),
                aliases: aliases.into_iter().map(Into::into).collect_vec(),
                absent: defaults.absent(at, [name, name], &ty),
                ty,
                with: Vec::new(),
            });
        }
        let others = match at.fault(Value::Map(vec![("".into(), Value::None)])) {
            _ if defaults.reads_others(at, names) => Others::Hidden,
            Some(Fault::UnknownField) => Others::Denied,
            _ => Others::Ignored,
        };
        Type::Struct(Struct { fields, others })
    }

    /// Returns each field's name and aliases. Serde lists them together, and names the field if it gets two of them.
    fn group_fields(
        &mut self,
        at: &Position,
        names: Names,
    ) -> Vec<(&'static str, Vec<&'static str>)> {
        let mut fields: Vec<(&'static str, Vec<&'static str>)> = Vec::new();
        let mut last = None;
        for &name in names {
            let field = at.entry(&[], name.into());
            let declared = field.ask().map(|asked| asked.declared);
            if let Some((known, aliases)) = fields.last_mut()
                && declared == last
                && let Some(example) = self.examples.find(&field)
                && let twice = vec![(name.into(), example), ((*known).into(), Value::None)]
                && let Some(Fault::DuplicateField(own)) = at.fault(Value::Map(twice))
            {
                aliases.push(if own == name {
                    std::mem::replace(known, name)
                } else {
                    name
                });
            } else {
                fields.push((name, Vec::new()));
            }
            last = declared;
        }
        fields
    }

    fn trace_external(&mut self, at: &Position, names: Names) -> Type {
        let content = |this: &mut Self, name: &str| this.trace(&at.entry(&[], name.into()));
        Type::Enum(Enum {
            variants: self.variants(at, None, names, &content),
            tagging: Tagging::External,
            has_other: at.accepts("".into()),
        })
    }

    /// An empty map reveals the tag, and an empty tag the variants. Serde buffers their fields.
    fn trace_internal(&mut self, at: &Position) -> Option<Type> {
        let (tag, names) = internal_tag(at)?;
        Some(Type::Enum(Enum {
            variants: self.variants(at, Some(tag), names, &|_, _| Type::Opaque),
            tagging: Tagging::Internal(tag.into()),
            has_other: false,
        }))
    }

    fn trace_adjacent(&mut self, at: &Position, names: Names) -> Option<Type> {
        let (tag, content, names) = adjacent_tag(at, names)?;
        let describe = |this: &mut Self, name: &str| {
            let selected = vec![(tag.into(), name.into())];
            match this.trace(&at.entry(&selected, content.into())) {
                Type::Opaque if at.accepts(Value::Map(selected)) => {
                    Type::Primitive(Primitive::Unit)
                }
                ty => ty,
            }
        };
        Some(Type::Enum(Enum {
            variants: self.variants(at, Some(tag), names, &describe),
            tagging: Tagging::Adjacent(tag.into(), content.into()),
            has_other: at.entry(&[], tag.into()).accepts("".into()),
        }))
    }

    /// Groups the names that an enum reads by the name that it writes for each.
    fn variants(
        &mut self,
        at: &Position,
        tag: Option<&str>,
        names: Names,
        content: &dyn Fn(&mut Self, &str) -> Type,
    ) -> Vec<Variant> {
        let mut variants: Vec<Variant> = Vec::new();
        for &name in names {
            // Most variants have no content, which one question shows.
            let bare = tag.is_none().then(|| at.round_trip(name.into())).flatten();
            let bare = bare.filter(|written| written.as_str().is_some());
            let is_unit = bare.is_some();
            let own = bare.or_else(|| self.examples.written_variant(at, tag, name));
            let own = names
                .iter()
                .find(|one| own.as_ref().and_then(Value::as_str) == Some(**one));
            let own = own.copied().unwrap_or(name);
            let index = variants.iter().rposition(|one| one.name == own);
            let index = index.unwrap_or_else(|| {
                variants.push(Variant {
                    name: own.into(),
                    aliases: Vec::new(),
                    ty: self.below(|this| {
                        if is_unit {
                            Type::Primitive(Primitive::Unit)
                        } else {
                            content(this, own)
                        }
                    }),
                });
                variants.len() - 1
            });
            if own != name {
                variants[index].aliases.push(name.into());
            }
        }
        variants
    }
}

/// Returns the tag and the variants of an internally tagged enum.
pub(super) fn internal_tag(at: &Position) -> Option<(&'static str, Names)> {
    let Fault::MissingField(tag) = at.fault(Value::Map(Vec::new()))? else {
        return None;
    };
    match at.fault(Value::Map(vec![(tag.into(), "".into())]))? {
        Fault::UnknownVariant(names) => Some((tag, names)),
        _ => None,
    }
}

/// Returns the two fields and the variants of an adjacently tagged enum. It looks like a struct, but the type of its second
/// field depends on whether it has read the first.
pub(super) fn adjacent_tag(
    at: &Position,
    fields: Names,
) -> Option<(&'static str, &'static str, Names)> {
    let &[tag, content] = fields else {
        return None;
    };
    let Request::Enum(names @ &[first, ..]) = at.entry(&[], tag.into()).request()? else {
        return None;
    };
    let before = at.entry(&[], content.into()).ask()?;
    let after = at
        .entry(&[(tag.into(), first.into())], content.into())
        .ask()?;
    (before.declared != after.declared).then_some((tag, content, names))
}

/// Describes a type that asks for any value, and is no tagged enum.
fn any(at: &Position) -> Type {
    let list = Value::List(vec!["a".into(), true.into()]);
    let map = Value::Map(vec![("a".into(), list.clone())]);
    let kinds = [true.into(), 1_u8.into(), "a".into(), list, map];
    if kinds.into_iter().all(|sample| at.accepts(sample)) {
        Type::Any
    } else {
        Type::Opaque
    }
}
