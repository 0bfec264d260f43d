//! `Links`: the collections of a schema as the binder sees them, and the binding of joins between them.

use std::sync::Arc;

use super::{Derived, Target};
use crate::expr::evaluate::bind::Binder;
use crate::expr::evaluate::dynamic::SOME;
use crate::expr::evaluate::errors::refused;
use crate::expr::evaluate::{Column, Evaluator, Source};
use crate::expr::reflect::Shape;
use crate::expr::syntax::{Aggregate, Comparison, Filter, Literal, Referrers, Segment, Test};
use crate::value::names::CollectionName;
use crate::{Error, Result};

/// The collection of a foreign key, the Rust name of its field, and its target.
type ForeignKey = (CollectionName, &'static str, CollectionName);

pub(crate) struct Links {
    pub(super) sources: Vec<(CollectionName, Arc<Source>)>,
    foreign_keys: Vec<ForeignKey>,
}

impl Links {
    /// Lets each collection reach the others, as long as the result lives.
    pub fn connect(
        sources: Vec<(CollectionName, Arc<Source>)>,
        foreign_keys: Vec<ForeignKey>,
    ) -> Arc<Self> {
        let links = Arc::new(Self {
            sources,
            foreign_keys,
        });
        for (name, source) in &links.sources {
            source
                .links
                .get_or_init(|| (name.clone(), Arc::downgrade(&links)));
        }
        links
    }
}

impl Source {
    pub(super) fn linked(&self) -> Result<(&CollectionName, Arc<Links>)> {
        let linked = self
            .links
            .get()
            .and_then(|(name, links)| Some((name, links.upgrade()?)));
        linked.ok_or_else(|| {
            Error::unsupported(
                "a reference can be followed only by a query of a program with the types, and not \
                 by an index",
            )
        })
    }

    /// Returns another collection of its schema.
    pub(in crate::expr::evaluate) fn other(&self, name: &CollectionName) -> Result<Arc<Self>> {
        let (_, links) = self.linked()?;
        match links.sources.iter().find(|(other, _)| other == name) {
            Some((_, source)) if source.contents().is_some() => Ok(Arc::clone(source)),
            Some(_) => Err(Error::unsupported(format!(
                "a query can join `{name}` only if its type derives `Collection`"
            ))),
            None => Err(Error::invalid_request(format!(
                "the query joins `{name}`, which is not part of the schema"
            ))),
        }
    }

    /// Returns the collection that a column, or each of its elements, refers to: by its type, or as a foreign key.
    pub(super) fn target_of(&self, column: &Column) -> Option<CollectionName> {
        match (
            column.leaf.shape(),
            column.leaf.element().shape(),
            column.definition(),
        ) {
            (Shape::Reference(target), ..)
            | (Shape::List(_) | Shape::Set(_), Shape::Reference(target), _) => {
                Some((target.collection)())
            }
            (.., Some(Derived::Target(target))) => target.source.target_of(&target.value),
            _ => {
                let ((own, links), contents) = (self.linked().ok()?, self.contents()?);
                let is_field = |field| {
                    crate::expr::evaluate::path_of(contents, &[field]).as_deref()
                        == Some(column.path())
                };
                let found = links
                    .foreign_keys
                    .iter()
                    .find(|key| key.0 == *own && is_field(key.1));
                found.map(|key| key.2.clone())
            }
        }
    }

    fn require_reference(
        &self,
        column: &Column,
        name: &CollectionName,
        target: &Self,
    ) -> Result<()> {
        let has_ids = column
            .element_key()
            .is_some_and(|key| (key.layout)() == target.id_layout);
        if has_ids && self.target_of(column).as_ref() == Some(name) {
            return Ok(());
        }
        Err(refused(
            column.path(),
            &format_args!("is no reference to `{name}`"),
        ))
    }
}

impl Binder<'_> {
    /// Binds a path that begins at the target of a reference.
    pub(super) fn target(
        &self,
        reference: Column,
        collection: &Arc<CollectionName>,
        path: &[Segment],
    ) -> Result<Column> {
        let source = self.source.other(collection)?;
        self.source
            .require_reference(&reference, collection, &source)?;
        if !reference.is_key() {
            return Err(refused(
                reference.path(),
                &"has several references: test them with `any`",
            ));
        }
        let value = self.within(&source, |binder| {
            binder.is_target = true;
            binder.column(&binder.root(), path)
        })?;
        let (mut like, collection) = (value.clone(), Arc::clone(collection));
        like.location.path = [
            reference.path(),
            &[Segment::Target(collection.clone())],
            value.path(),
        ]
        .concat();
        Ok(Derived::Target(Target {
            reference,
            collection,
            source,
            value,
        })
        .like(like))
    }

    /// Checks referrers and their aggregate. The engine binds them again for each document.
    pub(super) fn subquery(&self, referrers: &Referrers, aggregate: &Aggregate) -> Result<Column> {
        let source = self.source.other(&referrers.collection)?;
        self.within(&source, |binder| {
            let root = binder.root();
            let field = binder.column(&root, &referrers.field)?;
            if field.is_derived() {
                return Err(refused(
                    field.path(),
                    &"is no field of the referrers themselves",
                ));
            }
            source.require_reference(&field, self.source.linked()?.0, self.source)?;
            binder.predicate(&root, &referrers.filter)?;
            for key in &referrers.order {
                binder.column(&root, &key.path)?.ordered()?;
            }
            binder.result_of(
                aggregate,
                Derived::Subquery(referrers.clone(), aggregate.clone()),
            )
        })
    }
}

impl Evaluator {
    /// Returns the collection that a column, or each of its elements, refers to.
    pub fn target_of(&self, column: &Column) -> Option<CollectionName> {
        self.source.target_of(column)
    }
}

impl Column {
    /// Returns the key of a reference to `id`.
    pub fn key_of_id(&self, id: &[u8]) -> Vec<u8> {
        std::iter::repeat_n(SOME, self.options)
            .chain(id.iter().copied())
            .collect()
    }

    /// Returns the condition that this reference, or one in this list, names `id`.
    pub fn refers_to(&self, id: &[u8]) -> Filter {
        let test = if self.is_key() {
            Test::Compare(Comparison::Equal, Literal::Key(self.key_of_id(id).into()))
        } else {
            Test::Contains(Literal::Key(id.into()))
        };
        Filter::Field(self.path().to_vec(), test)
    }
}
