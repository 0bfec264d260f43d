//! [`Plan`]: what a type expects at each position. It begins as the type's description, and grows by the answers to probes.

use std::ops::{Index, IndexMut};

use bonsaidb_core::internal::value::json::Answer;
use bonsaidb_core::internal::value::types::{Enum, Known, Primitive, Tagging, Type};
use foldhash::HashMap;

use super::names::{folded, has_spellings};
use super::scalar::Scalar;
use super::target::Target;
use super::time::{DurationForm, TimeForm};

/// The bound on memory. Values at further positions are not converted.
const NODES_MAX: usize = 100_000;

/// The most sets of names that an untagged enum is asked about separately.
const SHAPES_MAX: usize = 16;

/// The index of a node.
pub(super) type Id = u32;
pub(super) const ANY: Id = 0;
/// A field that its struct is known to lack.
pub(super) const UNDECLARED: Id = 1;
/// The fields of a time or a duration that is a struct, as a map.
pub(super) const INTEGERS: Id = 2;
pub(super) const ROOT: Id = 4;

/// A position in a type.
#[derive(Clone, Default)]
pub(super) struct Node {
    pub target: Target,
    /// The targets of all variants of an untagged enum, or the one in a flattened `Option`. Serde discards the errors of these.
    pub choices: Vec<Target>,
    pub takes_null: Option<bool>,
    pub takes_text: Option<bool>,
    /// The content of an option or list, or the values of a map. For a struct, those of the map that it may flatten.
    pub element: Option<Id>,
    /// The keys of a map, unless they are text.
    pub key: Option<Scalar>,
    /// The described fields with their aliases, the variants, or the numbered parts of a tuple.
    declared: Vec<(String, Id)>,
    /// Whether it has no other fields.
    pub is_closed: bool,
    /// The fields by their names in the input.
    pub fields: HashMap<String, Field>,
    /// The folded name of the field that selects one of `variants`.
    pub tag: Option<String>,
    variants: HashMap<String, Id>,
    /// The parent, and the visitor's description, by which a hidden type is recognized inside of itself.
    parent: Id,
    expected: String,
    pub same_as: Option<Id>,
}

#[derive(Clone)]
pub(super) struct Field {
    pub node: Id,
    /// The name that the type reads, if it is another.
    pub renamed: Option<String>,
    pub has_aliases: bool,
}

impl Field {
    pub const fn new(node: Id) -> Self {
        Self {
            node,
            renamed: None,
            has_aliases: false,
        }
    }
}

pub(super) struct Plan(Vec<Node>);

impl Plan {
    pub fn new(ty: &Type) -> Self {
        let leaf = |target| Node {
            target,
            takes_null: Some(true),
            ..Node::default()
        };
        let integers = Node {
            element: Some(INTEGERS + 1),
            ..leaf(Target::Map)
        };
        let integer = leaf(Target::Scalar(Scalar::Signed(128)));
        let mut plan = Self(vec![
            leaf(Target::Any),
            leaf(Target::Unread),
            integers,
            integer,
        ]);
        plan.describe(ty, &mut Vec::new());
        plan
    }

    fn add(&mut self, node: Node) -> Id {
        let id = Id::try_from(self.0.len())
            .ok()
            .filter(|_| self.0.len() < NODES_MAX);
        self.0.extend(id.map(|_| node));
        id.unwrap_or(ANY)
    }

    fn add_unknown(&mut self, parent: Id) -> Id {
        self.add(Node {
            parent,
            ..Node::default()
        })
    }

    fn describe(&mut self, ty: &Type, above: &mut Vec<Id>) -> Id {
        if let Type::Recursive(levels) = ty
            && let Some(same) = above.get(above.len().wrapping_sub((*levels).into()))
        {
            return *same;
        }
        let id = self.add_unknown(ANY);
        above.push(id);
        let children: Vec<_> = ty
            .children()
            .map(|child| self.describe(child, above))
            .collect();
        above.pop();
        let node = &mut self[id];
        let mut declare = |name: &str, aliases: &[_], child: &Id| {
            let names = aliases
                .iter()
                .map(std::borrow::Cow::<str>::as_ref)
                .chain([name]);
            node.declared
                .extend(names.map(|name| (name.to_owned(), *child)));
        };
        node.target = match ty {
            Type::Option(_) => Target::Option,
            Type::List(_) | Type::Set(_) => Target::List(None),
            Type::Map(_) => {
                node.key = ty
                    .children()
                    .next()
                    .and_then(|key| match key {
                        Type::Known(Known::Decimal, _) => Some(Scalar::Decimal),
                        Type::Known(Known::Uuid, _) => Some(Scalar::Uuid),
                        key => scalar(key),
                    })
                    .filter(|key| *key != Scalar::Text);
                Target::Map
            }
            Type::Struct(one) if scalar(ty).is_none() => {
                one.fields
                    .iter()
                    .zip(&children)
                    .for_each(|(field, id)| declare(&field.name, &field.aliases, id));
                node.is_closed = !one.hides_names();
                Target::Struct
            }
            Type::Enum(one) if one.tagging != Tagging::Untagged => {
                one.variants
                    .iter()
                    .zip(&children)
                    .for_each(|(one, id)| declare(&one.name, &one.aliases, id));
                self.describe_tag(id, one);
                return id;
            }
            // It may also be an array, or a type of the crate `time`.
            Type::Tuple(_) => {
                children
                    .iter()
                    .enumerate()
                    .for_each(|(at, id)| declare(&at.to_string(), &[], id));
                Target::Unknown
            }
            _ => scalar(ty).map_or(Target::Unknown, Target::Scalar),
        };
        if matches!(node.target, Target::Option | Target::List(_) | Target::Map) {
            node.element = children.last().copied();
        }
        id
    }

    /// Completes an enum. With a tag, each of its variants becomes a struct that has the tag as a field.
    fn describe_tag(&mut self, id: Id, described: &Enum) {
        let (Tagging::Internal(tag) | Tagging::Adjacent(tag, _)) = &described.tagging else {
            self[id].target = Target::Enum;
            return;
        };
        let field = (
            tag.to_string(),
            self.add(Node {
                target: Target::Tag,
                ..Node::default()
            }),
        );
        for (name, content) in std::mem::replace(&mut self[id].declared, vec![field.clone()]) {
            let mut variant = match &described.tagging {
                Tagging::Adjacent(_, name) => Node {
                    declared: vec![(name.to_string(), content)],
                    ..Node::default()
                },
                _ if self[content].tag.is_none() => self[content].clone(),
                _ => Node::default(),
            };
            variant.declared.push(field.clone());
            let variant = self.add(Node {
                target: Target::Struct,
                ..variant
            });
            self[id].variants.insert(name, variant);
        }
        (self[id].target, self[id].tag) = (Target::Struct, Some(folded(tag)));
    }

    pub fn element(&mut self, id: Id) -> Id {
        let element = self[id].element.unwrap_or_else(|| self.add_unknown(id));
        *self[id].element.insert(element)
    }

    /// Returns the described field of a name, or else the only one that differs just in case and punctuation.
    pub fn declared(&self, id: Id, name: &str) -> Option<Field> {
        let all = &self[id].declared;
        if let Some((_, node)) = all.iter().find(|(other, _)| other == name) {
            return Some(Field::new(*node));
        }
        let name = Some(folded(name))
            .filter(|_| has_spellings(name) && self[id].target == Target::Struct)?;
        let mut similar = all.iter().filter(|(other, _)| folded(other) == name);
        let (found, node) = similar.next()?;
        similar.all(|(_, other)| other == node).then(|| Field {
            renamed: Some(found.clone()),
            ..Field::new(*node)
        })
    }

    /// Returns the field for a name in the input.
    #[inline]
    pub fn field(&mut self, id: Id, name: &str) -> Field {
        let known = self[id].fields.get(name).cloned();
        known.unwrap_or_else(|| self.add_field(id, name))
    }

    fn add_field(&mut self, id: Id, name: &str) -> Field {
        let mut field = self.declared(id, name).unwrap_or_else(|| {
            Field::new(if self[id].is_closed {
                UNDECLARED
            } else {
                self.add_unknown(id)
            })
        });
        let names = self[id]
            .declared
            .iter()
            .filter(|(_, node)| *node == field.node);
        field.has_aliases = field.node > id && names.count() > 1; // An earlier node is a recursion.
        if self[id].fields.len() < NODES_MAX {
            self[id].fields.insert(name.to_owned(), field.clone());
        }
        field
    }

    /// Returns the struct for one value of a tag.
    pub fn variant(&mut self, id: Id, value: &str) -> Id {
        if let Some(variant) = self[id].variants.get(value) {
            return *variant;
        }
        if self[id].tag.is_none() && self[id].variants.len() >= SHAPES_MAX {
            return id;
        }
        let tags = self[id]
            .fields
            .iter()
            .filter(|(_, field)| self[field.node].target == Target::Tag);
        let fields = tags
            .map(|(name, field)| (name.clone(), field.clone()))
            .collect();
        let declared = self[id].declared.clone();
        let variant = self.add(Node {
            target: Target::Struct,
            declared,
            fields,
            parent: id,
            ..Node::default()
        });
        self[id].variants.insert(value.to_owned(), variant);
        variant
    }

    /// Records the refusals of the probe at a position. `spell` gives the name under which a hidden field was offered.
    pub fn learn(&mut self, id: Id, answers: &[Answer], spell: impl Fn(&str) -> String) {
        let (parent, first) = (self[id].parent, &answers[0]);
        self[id].target = match Target::of(&first.expected) {
            Target::Enum if self[parent].expected.starts_with("adjacently") => Target::Tag,
            target => target,
        };
        if !first.is_final {
            for target in answers.iter().map(|answer| Target::of(&answer.expected)) {
                if !self[id].choices.contains(&target) {
                    self[id].choices.push(target);
                }
            }
        }
        if let Some(first) = answers
            .iter()
            .find(|one| Target::of(&one.expected) == Target::Struct)
        {
            self[id].expected.clone_from(&first.expected);
            // Instances of a generic type have one name, so only the third of them is taken for a recursion.
            let above =
                std::iter::successors(Some(parent), |id| (*id != ANY).then(|| self[*id].parent));
            self[id].same_as = above
                .filter(|above| self[*above].expected == first.expected)
                .nth(1);
        }
        let is_tag = self[id].target == Target::Tag;
        let Node { fields, tag, .. } = &mut self[parent];
        if let Some((name, field)) = fields.iter_mut().find(|(_, field)| field.node == id) {
            field.renamed = Some(spell(name)).filter(|spelled| spelled != name);
            if is_tag {
                *tag = Some(folded(name));
            }
        }
    }

    /// Returns whether an enum may have a variant without a name.
    pub fn may_be_unnamed(&self, id: Id) -> bool {
        self[id].declared.is_empty() || self.declared(id, "").is_some()
    }

    /// Returns whether the name of a field is still to be found.
    pub fn is_hidden(&self, id: Id) -> bool {
        self[id].target == Target::Unknown && self[id].parent != ANY
    }
}

fn scalar(ty: &Type) -> Option<Scalar> {
    Some(match ty {
        Type::Primitive(Primitive::Bool) => Scalar::Bool,
        Type::Primitive(Primitive::Unsigned(bits)) => Scalar::Unsigned(*bits),
        Type::Primitive(Primitive::Signed(bits)) => Scalar::Signed(*bits),
        Type::Primitive(Primitive::Float(_)) => Scalar::Float,
        Type::Primitive(Primitive::Char | Primitive::Text) => Scalar::Text,
        Type::Known(Known::Duration, stored) if matches!(**stored, Type::Tuple(_)) => {
            Scalar::Duration(DurationForm::Tuple)
        }
        // Below `try_from` or `deserialize_with`, these are not known by their `TypeId`.
        Type::Struct(one) => match &one
            .fields
            .iter()
            .map(|field| &*field.name)
            .collect::<Vec<_>>()[..]
        {
            ["secs", "nanos"] => Scalar::Duration(DurationForm::Struct),
            ["secs_since_epoch", "nanos_since_epoch"] => Scalar::Time(TimeForm::SYSTEM_TIME),
            _ => return None,
        },
        _ => return None,
    })
}

impl Index<Id> for Plan {
    type Output = Node;

    fn index(&self, id: Id) -> &Node {
        &self.0[id as usize]
    }
}

impl IndexMut<Id> for Plan {
    fn index_mut(&mut self, id: Id) -> &mut Node {
        &mut self.0[id as usize]
    }
}
