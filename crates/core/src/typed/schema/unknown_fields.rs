//! The API for stored fields that a collection's type lacks: their protection from writes, and their listing.

use bonsaidb_macros::twin;

use crate::catalog::unknown_fields::find;
use crate::catalog::versions;
use crate::error::display;
use crate::request::page::Selection;
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::{Connection, Range, Sort};
use crate::typed::schema::{Schematic, SerializedCollection};
use crate::{Error, Result};

/// The most paths that are listed.
const PATHS_MAX: usize = 1_000;

impl Schematic {
    /// Makes a whole write fail with [`Error::NewerDocument`] if the document that it replaces has fields or values that `C` does not
    /// know. `#[collection(protect_unknown_fields)]` calls this.
    ///
    /// Each update then deserializes and serializes the stored document once more. Removing a field needs `removed`,
    /// or a new [version](versions).
    ///
    /// The check covers nested fields, and documents that do not deserialize. It does not notice a value that
    /// `#[serde(other)]` replaces, and may miss a field in a `HashSet` of enums. A server checks against its own type.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`] unless `C` is defined, and [`Error::Unsupported`] unless it has the default format.
    pub fn protect_unknown_fields<C: SerializedCollection>(&mut self) -> Result<()> {
        check_format::<C>()?;
        self.collection_mut(&C::collection_name())?.protected_fields = Some(find_in::<C>);
        Ok(())
    }
}

/// Returns the paths, such as `address.floor`, of the stored fields that `C` lacks. A newer program has added them, or this one
/// has removed them. Writes keep them, unless `removed` lists them.
///
/// These paths have the stored keys, and those of `removed` follow the type. So `styles.h1.title` in a map is `styles.title`
/// there, and `blocks.text` in an enum with `tag` is `blocks.Image.text`. A path that matches nothing erases nothing: call this
/// function after `migrate`, to see that a field is gone.
///
/// It reads the whole collection, skips documents of other [versions], and returns up to 1,000 sorted paths.
///
/// # Errors
///
/// Those of listing and deserializing the documents, and [`Error::Unsupported`] unless `C` has the default format.
#[twin(optional)]
pub async fn unknown_fields_async<C: SerializedCollection>(
    connection: &impl AsyncConnection,
) -> Result<Vec<String>> {
    check_format::<C>()?;
    let (collection, mut paths) = (C::collection_name(), Vec::new());
    let all = Selection::documents(&collection, Range::from(..), Sort::Ascending, None, true);
    let mut pages = connection.read_in_pages(all).await?;
    while let Some(mut page) = pages.next_page().await? {
        if let Some(damaged) = page.damaged.pop() {
            return Err(damaged.error);
        }
        for document in page.documents {
            let name = || display::unreadable(&collection, &document.header.id);
            for path in find_in::<C>(&document.contents).map_err(|error| error.context(name))? {
                if let Err(position) = paths.binary_search(&path) {
                    paths.insert(position, path);
                    paths.truncate(PATHS_MAX);
                }
            }
        }
    }
    Ok(paths)
}

fn find_in<C: SerializedCollection>(contents: &[u8]) -> Result<Vec<String>> {
    if versions::split(contents).0 != C::version() {
        return Ok(Vec::new());
    }
    find(contents, &|contents| {
        C::serialize(&C::deserialize(contents)?)
    })
}

fn check_format<C: SerializedCollection>() -> Result<()> {
    if C::format_name() == Some("pot") {
        return Ok(());
    }
    Err(Error::unsupported(format_args!(
        "unknown fields are found only in the default format, which `{}` does not declare",
        C::collection_name()
    )))
}
