//! The check of contents that have a name twice. A type with a flattened map may write those, and then fail to read them.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::keep::repeated_name;

use crate::context::Context;
use crate::documents::Collection;
use crate::{Result, user_code};

/// Fails if contents have a name twice, and this program cannot read them. Only a type with hidden names can write such contents.
#[inline(never)]
pub(super) fn check_repeated_names(
    context: &Context,
    collection: &Collection,
    contents: &[u8],
) -> Result<()> {
    let name = collection.has_hidden_names.then(|| repeated_name(contents));
    let Some(name) = name.flatten() else {
        return Ok(());
    };
    let check = || (context.schematic).check_document(&collection.name, None, contents);
    user_code::call("deserialization", check).map_err(|_| {
        let reason = format!(
            "it has the field `{name:.100}` twice, and could not be read again. Take that key out \
             of its flattened map. Beside a map, a flattened enum needs both `tag` and `content`"
        );
        let collection = collection.name.clone();
        core::Error::InvalidDocument { collection, reason }.into()
    })
}
