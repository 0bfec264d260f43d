//! Stored thumbnails. Each is one more chunk of its file, with a number from the far end, so it is deleted with that file.

use bonsaidb_core::Result;
use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_core::document::DocumentId;

use super::schema::split_chunk;
use super::{Attached, Attachment};

#[doc(hidden)] // for HTTP, which makes them
impl Attached {
    pub async fn thumbnail_async<D: AsyncConnection>(
        &self,
        file: &Attachment,
        pixels: u32,
        database: &D,
    ) -> Result<Option<Vec<u8>>> {
        let found = database
            .get_from_collection(id(file, pixels)?, &self.definition.chunks)
            .await?;
        found
            .map(|chunk| Ok(split_chunk(&chunk.contents)?.1.to_vec()))
            .transpose()
    }

    pub fn store_thumbnail<D: Connection>(
        &self,
        file: &Attachment,
        pixels: u32,
        bytes: &[u8],
        database: &D,
    ) -> Result<()> {
        let insert = self.chunk(file.id, id(file, pixels)?, bytes);
        database.apply_transaction(insert.into()).map(drop)
    }
}

fn id(file: &Attachment, pixels: u32) -> Result<DocumentId> {
    DocumentId::new::<(u64, u64), _>(&(file.id, !u64::from(pixels)))
}
