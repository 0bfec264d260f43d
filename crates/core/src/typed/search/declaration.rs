//! The run-time side of `#[search(..)]`: the typed declaration of an index, and its binding to the collection.

use std::any::TypeId;
use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet, VecDeque};
use std::marker::PhantomData;
use std::sync::Arc;

use crate::catalog::search::{SearchDefinition, SearchField};
use crate::expr::syntax::Path;
use crate::typed::field::Field;
use crate::typed::schema::{CollectionName, Schematic, SerializedCollection};
use crate::value::document::short_digest;
use crate::value::key::Key;
use crate::value::serialization::DefaultFormat;
use crate::{Error, Result};

/// A collection with a full-text index. `#[search(..)]` implements it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no full-text index",
    label = "cannot be searched",
    note = "name the fields to search, below `#[derive(Collection)]`: `#[search(title, body)]`"
)]
pub trait HasSearchIndex: SerializedCollection {}

/// A type of field that can be searched: text, or an option, list or set of these.
///
/// A type of your own may implement it, if serde writes it as one of these: `impl SearchText for Title {}`.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{Self}` is no text, so it cannot be searched",
    label = "no text",
    note = "search a `String`, or an `Option`, list or set of them; name a field of a nested \
            struct as `author.name`",
    note = "for a type of your own that is serialized as text: `impl SearchText for Title {{}}`"
)]
pub trait SearchText {}

macro_rules! search_text {
    ($([$($generics:tt)*] $type:ty;)*) => {$(
        #[diagnostic::do_not_recommend]
        impl<$($generics)*> SearchText for $type {}
    )*};
}

search_text! {
    [] str;
    [] String;
    [] Cow<'_, str>;
    [T: SearchText + ?Sized] Box<T>;
    [T: SearchText + ?Sized] Arc<T>;
    [T: SearchText] Option<T>;
    [T: SearchText] [T];
    [T: SearchText, const N: usize] [T; N];
    [T: SearchText] Vec<T>;
    [T: SearchText] VecDeque<T>;
    [T: SearchText] BTreeSet<T>;
    [T: SearchText, S] HashSet<T, S>;
}

/// A type of field that `within` accepts: any [`Key`].
#[diagnostic::on_unimplemented(
    message = "`within` needs a key, and `{Self}` is none",
    label = "no key",
    note = "use a number, a text or a `Ref`, or derive `Key` for a type of your own"
)]
pub trait PartitionKey {}

#[diagnostic::do_not_recommend]
impl<T: Key<'static>> PartitionKey for T {}

/// The arguments of `#[search(..)]` for documents of the type `D`. A collection that is not derived passes them to
/// [`Schematic::define_search`], and implements [`HasSearchIndex`].
#[must_use]
pub struct SearchDeclaration<D> {
    definition: SearchDefinition,
    documents: PhantomData<fn(D)>,
}

crate::support::debug_fields!([D] self => SearchDeclaration<D> { definition: self.definition });

impl<D> Default for SearchDeclaration<D> {
    fn default() -> Self {
        Self {
            definition: SearchDefinition {
                fields: Vec::new(),
                language: None,
                within: None,
                fingerprint: 0,
            },
            documents: PhantomData,
        }
    }
}

impl<D> SearchDeclaration<D> {
    /// Adds a field, under the name that a search for `name:word` and a snippet use. A weight of 300 percent is `^ 3`.
    pub fn field<T: SearchText>(
        mut self,
        name: &str,
        field: Field<D, T>,
        weight_percent: u32,
    ) -> Self {
        self.definition.fields.push(SearchField {
            name: name.to_owned(),
            path: field.path(),
            weight_percent,
        });
        self
    }

    /// Sets the language of the stemmer, such as `"english"`. The database does not open with an unknown one.
    pub fn language(mut self, language: &str) -> Self {
        self.definition.language = Some(language.to_owned());
        self
    }

    /// Sets a number whose change rebuilds the index, for a change in a function that serde calls. The default is 0.
    pub const fn version(mut self, version: u64) -> Self {
        self.definition.fingerprint = version;
        self
    }

    /// Partitions the index by the values of a field. The collection must be derived.
    pub fn within<T: PartitionKey>(mut self, field: Field<D, T>) -> Self {
        self.definition.within = Some(field.path());
        self
    }
}

impl Schematic {
    /// Adds the full-text index of `C`, from its `define_views`.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidRequest`] beyond 16 fields or a weight of 1,000, for a repeated field, and for `within` or a custom
    /// format in a collection that is not derived. [`Error::ViewAlreadyRegistered`] for a second index. [`Error::CollectionNotFound`].
    pub fn define_search<C: SerializedCollection + 'static>(
        &mut self,
        declaration: SearchDeclaration<C::Contents>,
    ) -> Result<()> {
        let collection = C::collection_name();
        let has_type = C::reflection().is_some_and(|reflection| reflection.format.is_some());
        if !has_type && TypeId::of::<C::Format>() != TypeId::of::<DefaultFormat>() {
            let problem = "cannot read a custom format without the type: derive `Collection`, \
                           with `serialization = ..`";
            return Err(invalid(&collection, problem));
        }
        bind_search(self, &collection, C::version(), declaration.definition)
    }
}

fn bind_search(
    schematic: &mut Schematic,
    collection: &CollectionName,
    version: u16,
    mut definition: SearchDefinition,
) -> Result<()> {
    if schematic.search_definition(collection).is_some() {
        return Err(Error::ViewAlreadyRegistered(SearchDefinition::index_name(
            collection,
        )));
    }
    check_fields(&definition.fields).map_err(|problem| invalid(collection, &problem))?;
    let evaluator = schematic.evaluator(collection)?;
    let mut inputs = version.to_le_bytes().to_vec();
    let mut bind = |path: &mut Path| {
        let column = evaluator
            .column(path)
            .map_err(|error| invalid(collection, &format!("cannot read a field: {error}")))?;
        *path = column.path().to_vec();
        column.append_fingerprint(&mut inputs).map(|()| column)
    };
    for field in &mut definition.fields {
        bind(&mut field.path)?;
    }
    if let Some(within) = &mut definition.within
        && !bind(within)?.is_key()
    {
        let problem = "does not know the key type of `within`: derive `Collection`, and \
                       `Fields` for a nested type";
        return Err(invalid(collection, problem));
    }
    definition.fingerprint ^= short_digest(&inputs);
    schematic.collection_mut(collection)?.search = Some(definition);
    Ok(())
}

fn check_fields(fields: &[SearchField]) -> Result<(), String> {
    if !(1..=16).contains(&fields.len()) {
        return Err(format!("needs 1 to 16 fields, and has {}", fields.len()));
    }
    for (
        number,
        SearchField {
            name,
            path,
            weight_percent,
        },
    ) in fields.iter().enumerate()
    {
        if !(1..=100_000).contains(weight_percent) {
            return Err(format!(
                "needs a weight of 1 to 100,000 percent for `{name}`"
            ));
        }
        let is_same =
            |other: &SearchField| other.name.eq_ignore_ascii_case(name) || other.path == *path;
        if fields[..number].iter().any(is_same) {
            return Err(format!("has the field `{name}` twice: remove one"));
        }
    }
    Ok(())
}

fn invalid(collection: &CollectionName, problem: &str) -> Error {
    Error::invalid_request(format!("the search index of `{collection}` {problem}"))
}
