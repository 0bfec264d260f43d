//! The attributes in the table of a struct or enum. Only descriptions of types read them.

use super::Structure;

/// Each attribute, with the number of its member. Those of the type itself have none.
pub type Attributes = &'static [(Option<usize>, Attribute)];

/// An attribute of serde or of the derive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attribute {
    Alias(&'static str),
    /// The name that is read, if another one is written.
    ReadAs(&'static str),
    /// `default`, without a path.
    Default,
    /// `default` with a path, or on the struct.
    DefaultFunction,
    /// The path in `with` or `serialize_with`. Those of `was_with` follow it.
    With(&'static str),
    /// Other code reads the value: `with` and `deserialize_with`, or `from`, `try_from` and `remote`.
    Decoded,
    /// `skip` or `skip_deserializing`.
    Unread,
    DenyUnknownFields,
    Transparent,
    Untagged,
    Other,
    /// The variant is written `Name {}`.
    EmptyBraces,
}

impl Structure {
    /// Iterates over the attributes of a member, or of the type itself.
    pub(crate) fn attributes_of(&self, member: Option<usize>) -> impl Iterator<Item = Attribute> {
        let own = self.attributes.iter().filter(move |row| row.0 == member);
        own.map(|row| row.1)
    }

    pub(super) fn has(&self, member: Option<usize>, attribute: Attribute) -> bool {
        self.attributes.contains(&(member, attribute))
    }

    /// Whether it is an enum that has a variant without a tag.
    pub(crate) fn has_untagged(&self) -> bool {
        self.attributes
            .iter()
            .any(|row| row.1 == Attribute::Untagged)
    }

    /// Returns the names under which a member is read. The first is no alias.
    pub(super) fn read_names(&self, member: usize) -> Vec<&'static str> {
        let mut names = vec![self.members[member].name()];
        for attribute in self.attributes_of(Some(member)) {
            match attribute {
                Attribute::ReadAs(name) => names[0] = name,
                Attribute::Alias(name) if !names.contains(&name) => names.push(name),
                _ => {}
            }
        }
        names
    }
}
