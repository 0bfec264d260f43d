//! The run-time side of `#[access(..)]` and `#[membership(..)]`: the types that they accept, and the binding of their
//! fields to columns and indexes.

use crate::catalog::implicit_index::ImplicitIndex;
use crate::catalog::index::{Entries, IndexColumn, IndexDefinition};
use crate::catalog::reference_field::encode;
use crate::catalog::rules::{Group, MembershipDefinition, Rules, ScopeField};
use crate::expr::evaluate::Column;
use crate::expr::syntax::Segment;
use crate::typed::access::Membership;
use crate::typed::schema::{Collection, CollectionName, Name, Ref, Schematic, ViewName};
use crate::value::document::short_digest;
use crate::value::key::{Key, KeyDescription};
use crate::{Error, Result};

#[diagnostic::on_unimplemented(
    message = "the memberships `{Self}` have no roles",
    label = "no roles",
    note = "name the role's field last: `#[membership(user, team, role)]`"
)]
pub trait HasRoles {
    type Role: for<'k> Key<'k>;
}

#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the id of a user",
    label = "expected `u64`, or a `Ref` to a collection with such ids"
)]
pub trait UserId<const MAY_BE_OPTIONAL: bool> {}

#[diagnostic::do_not_recommend]
impl<const MAY_BE_OPTIONAL: bool> UserId<MAY_BE_OPTIONAL> for u64 {}
#[diagnostic::do_not_recommend]
impl<C: Collection<PrimaryKey = u64>, const MAY_BE_OPTIONAL: bool> UserId<MAY_BE_OPTIONAL>
    for Ref<C>
{
}
#[diagnostic::do_not_recommend]
impl<T: UserId<false>> UserId<true> for Option<T> {}

pub fn members<M: Membership>() -> CollectionName {
    M::collection_name()
}

#[allow(clippy::needless_pass_by_value)] // a type error then names the role's type
pub fn role<M: HasRoles>(role: M::Role) -> Result<Group> {
    encode(&role).map(Group::Role)
}

/// A collection that is being defined. Fields are given by their Rust names.
#[derive(Debug)]
pub struct Declaration<'a> {
    pub schema: &'a mut Schematic,
    pub collection: CollectionName,
}

/// Decodes contents, and returns their index key.
type ReadKey<K> = fn(&[u8]) -> Result<K>;

impl Declaration<'_> {
    pub fn rules(&mut self, rules: Rules) {
        self.schema.define_rules(self.collection.clone(), rules);
    }

    pub fn membership<K: for<'k> Key<'k> + 'static>(
        &mut self,
        user: Column,
        scope: ScopeField,
        fields: &[&str],
        read: ReadKey<K>,
    ) -> Result<()> {
        if scope.column.is_optional() {
            return Err(self.invalid(fields[1], "is optional: remove the `Option`"));
        }
        let index = self.add_index("_members", fields, read)?;
        let policy = self
            .schema
            .policies
            .entry(self.collection.clone())
            .or_default();
        policy.membership = Some(MembershipDefinition { index, user, scope });
        Ok(())
    }

    pub fn user<T: UserId<MAY_BE_OPTIONAL>, const MAY_BE_OPTIONAL: bool>(
        &self,
        field: &str,
    ) -> Result<Column> {
        self.column(field)
    }

    pub fn id_scope(&self) -> Result<ScopeField> {
        let column = self
            .schema
            .evaluator(&self.collection)?
            .column(&[Segment::Id])?;
        if column.is_optional() {
            return Err(self.invalid("id", "is optional: remove the `Option`"));
        }
        Ok(ScopeField {
            column,
            index: None,
            target: None,
        })
    }

    /// Binds a scope, and adds an index unless the field has an implicit one.
    pub fn scope<K: for<'k> Key<'k> + 'static>(
        &mut self,
        field: &str,
        read: ReadKey<K>,
    ) -> Result<ScopeField> {
        let column = self.column(field)?;
        let mut foreign_keys = self.schema.foreign_keys().iter();
        let foreign_key =
            foreign_keys.find(|key| key.index.collection == self.collection && key.field == field);
        let target = foreign_key.map(|key| key.target.clone());
        if self
            .schema
            .evaluator(&self.collection)?
            .natural_id()
            .as_deref()
            == Some(column.path())
        {
            return Ok(ScopeField {
                target,
                ..self.id_scope()?
            });
        }
        let foreign_key = foreign_key.filter(|key| key.id_layout == K::layout());
        let of_rules = self
            .schema
            .rules(&self.collection)
            .and_then(|rules| rules.scope.as_ref());
        let index = match (foreign_key, of_rules) {
            (Some(key), _) => key.index.clone(),
            (_, Some(scope)) if scope.column.path() == column.path() => return Ok(scope.clone()),
            (_, Some(_)) => self.add_index("_members-scope", &[field], read)?,
            (_, None) => self.add_index("_scope", &[field], read)?,
        };
        Ok(ScopeField {
            column,
            index: Some(index),
            target,
        })
    }

    /// Binds the condition that a field has a value.
    #[allow(clippy::needless_pass_by_value)] // a type error then names the field's type
    pub fn condition<K: for<'k> Key<'k>>(
        &self,
        field: &str,
        value: K,
    ) -> Result<(Column, Vec<u8>)> {
        Ok((self.column(field)?, encode(&value)?))
    }

    /// Returns the index of the fields that decide a grant of `read`, and adds it if it is new.
    pub fn read_index<K: for<'k> Key<'k> + 'static>(
        &mut self,
        name: &'static str,
        fields: &[&str],
        read: ReadKey<K>,
    ) -> Result<ViewName> {
        let known = ViewName {
            collection: self.collection.clone(),
            name: Name::new(name),
        };
        if self.schema.view_by_name(&known).is_ok() {
            return Ok(known);
        }
        self.add_index(name, fields, read)
    }

    fn column(&self, field: &str) -> Result<Column> {
        let evaluator = self.schema.evaluator(&self.collection)?;
        let column = evaluator
            .path_of(&[field])
            .map(|path| evaluator.column(&path))
            .transpose()?;
        column.filter(Column::is_key).ok_or_else(|| {
            self.invalid(
                field,
                "cannot be read as a key: give it a concrete type, in a collection whose \
                 serialization is derived",
            )
        })
    }

    fn add_index<K: for<'k> Key<'k> + 'static>(
        &mut self,
        name: &'static str,
        fields: &[&str],
        read: ReadKey<K>,
    ) -> Result<ViewName> {
        let name = ViewName {
            collection: self.collection.clone(),
            name: Name::new(name),
        };
        let (definition, version) = self.index_definition(fields)?;
        self.schema.add_untyped_view(Box::new(ImplicitIndex {
            name: name.clone(),
            version,
            key: KeyDescription::for_key::<K>(),
            layout: K::layout(),
            keys: Box::new(move |contents| Ok(vec![encode(&read(contents)?)?])),
            definition: Some(definition),
        }))?;
        Ok(name)
    }

    /// Also returns the hash of the fields' declarations. A change rebuilds the index.
    fn index_definition(&self, fields: &[&str]) -> Result<(IndexDefinition, u64)> {
        let (mut columns, mut inputs) = (Vec::new(), fields.join(",").into_bytes());
        for field in fields {
            let column = self.column(field)?;
            column.append_fingerprint(&mut inputs)?;
            columns.push(IndexColumn {
                path: column.path().to_vec(),
                entries: Entries::One,
                lower: false,
                descending: false,
                length: column.key_length(),
                expiry: None,
            });
        }
        Ok((IndexDefinition::counting(columns), short_digest(&inputs)))
    }

    fn invalid(&self, field: &str, problem: &str) -> Error {
        Error::invalid_request(format!(
            "field `{field}` of `{}` controls access, but {problem}",
            self.collection
        ))
    }
}
