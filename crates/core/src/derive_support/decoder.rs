//! The functions by which the planner checks that a document deserializes as its collection's type, finds its natural id, and
//! writes its generated id.

use super::Probe;
use crate::Result;
use crate::catalog::Decode;
use crate::expr::evaluate::{Before, Edited};
use crate::typed::document::DocumentId;
use crate::typed::schema::SerializedCollection;
use crate::typed::schema::natural_id::natural_id;

/// The method of a `&Probe<C>` where `C` is a [`SerializedCollection`].
pub trait Typed {
    fn decoder(&self) -> Option<Decode>;
}

impl<C: SerializedCollection> Typed for Probe<C> {
    fn decoder(&self) -> Option<Decode> {
        Some(|bytes| natural_id::<C>(&C::deserialize(bytes)?))
    }
}

/// The method of a `&Probe<C>` where documents are bytes.
pub trait Untyped {
    fn decoder(&self) -> Option<Decode> {
        None
    }
}

impl<C> Untyped for &Probe<C> {}

/// The [`WriteId`](crate::catalog::WriteId) of a collection.
///
/// # Errors
///
/// Those of decoding the id and the contents, and of encoding these.
pub fn write_id<C: SerializedCollection>(
    id: &DocumentId,
    contents: &[u8],
) -> Result<Option<Edited>> {
    let Some(field) = C::GENERATED_ID_FIELD else {
        return Ok(None);
    };
    let id = id.deserialize::<C::PrimaryKey>()?;
    let mut contents = C::deserialize(contents)?;
    if *field(&mut contents) == id {
        return Ok(None);
    }
    let before = Before::Written(C::serialize(&contents)?);
    *field(&mut contents) = id;
    Ok(Some(Edited {
        before,
        after: C::serialize(&contents)?,
        may_reorder: false,
    }))
}
