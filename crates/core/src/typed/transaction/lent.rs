//! `Lent`: the deserialized document that a closure changes in place.

use std::any::Any;
use std::sync::Arc;

use super::workspace::{Source, Workspace};
use crate::Result;
use crate::catalog::keep::Keeper;
use crate::expr::evaluate::{Before, Edited};
use crate::typed::document::DocumentId;
use crate::typed::schema::{CollectionName, Schematic};
use crate::value::types::DocumentType;

type RoundTrip = fn(&[u8]) -> Result<Vec<u8>>;

/// Deserialized contents that the closure may be changing.
pub(super) struct Lent {
    pub collection: CollectionName,
    pub id: DocumentId,
    pub contents: Box<dyn Any + Send>,
    pub serialize: fn(&DocumentId, &dyn Any) -> Result<Vec<u8>>,
    /// Set unless the unchanged contents serialize to the stored bytes.
    pub before: Option<Read>,
}

/// What a type has read of a stored document.
pub(super) struct Read {
    written: Vec<u8>,
    ty: Option<Arc<DocumentType>>,
    round_trip: RoundTrip,
}

impl Lent {
    /// Buffers its write.
    pub fn put(self, schematic: &Schematic, workspace: &mut Workspace) -> Result<()> {
        let (place, stored) = (
            (&self.collection, &self.id),
            workspace.get(&self.collection, &self.id),
        );
        let after = (self.serialize)(&self.id, &*self.contents)?;
        let contents = match self.before.zip(stored) {
            Some((read, stored)) => read.keep(&stored.contents, after),
            None => after,
        };
        workspace
            .put(schematic, place, contents, Source::Typed)
            .map(drop)
    }
}

impl Read {
    pub fn new(
        schematic: &Schematic,
        collection: &CollectionName,
        written: Vec<u8>,
        round_trip: RoundTrip,
    ) -> Self {
        let definition = schematic.collection(collection).ok();
        Self {
            written,
            ty: definition.map(|definition| Arc::clone(definition.document_type())),
            round_trip,
        }
    }

    /// Applies the closure's changes to the stored contents. The commit judges what is lost.
    pub fn keep(self, stored: &[u8], after: Vec<u8>) -> Vec<u8> {
        let ty = self.ty.unwrap_or_else(|| Arc::new(DocumentType::opaque(1)));
        let edited = Edited {
            before: Before::Written(self.written),
            ..Edited::to(after)
        };
        Keeper::new(&ty, &self.round_trip).draft(stored, edited)
    }
}
