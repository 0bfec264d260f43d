//! The check that a type reads what it has written. The keys of a flattened map may collide with the names of other fields.

use bonsaidb_core as core;
use bonsaidb_core::internal::catalog::keep::repeated_names;

use crate::context::Context;
use crate::documents::Collection;
use crate::{Result, user_code};

/// Fails if this program cannot decode contents, or would lose a name that they have twice: serde then reads a flattened `Option`
/// as `None`. Only a type with hidden names writes such contents.
#[inline(never)]
pub(super) fn check_read_back(
    context: &Context,
    collection: &Collection,
    contents: &[u8],
) -> Result<()> {
    if !collection.has_hidden_names {
        return Ok(());
    }
    let (schematic, name) = (&context.schematic, &collection.name);
    let repeated = collection.has_flattened.then(|| repeated_names(contents));
    let reason = if let Some(repeated @ [first, ..]) = repeated.as_deref() {
        let round_trip = || schematic.collection(name)?.reencode(contents);
        match user_code::call("deserialization", round_trip) {
            Ok(again) if repeated_names(&again).len() >= repeated.len() => return Ok(()),
            _ => format!(
                "it has the field `{first:.100}` twice, and could not be read again. Take that key \
                 out of its flattened map. Beside a map, a flattened enum needs both `tag` and \
                 `content`"
            ),
        }
    } else {
        let check = || schematic.check_document(name, None, contents);
        match user_code::call("deserialization", check) {
            Ok(()) => return Ok(()),
            Err(error) => format!(
                "its type could not read it again, as when a key of a flattened map is the name or \
                 alias of a field: {error}"
            ),
        }
    };
    let collection = name.clone();
    Err(core::Error::InvalidDocument { collection, reason }.into())
}
