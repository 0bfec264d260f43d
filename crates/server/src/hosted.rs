//! The schema of the server's hidden system database `_hosted`, which stores TLS certificates, ACME accounts and login
//! sessions.

use bonsaidb_core::schema::{Qualified, Schema, SchemaName, Schematic};

#[cfg(feature = "acme")]
use crate::acme::AcmeAccount;
use crate::certificates::{TlsCertificate, V05Certificates};
use crate::sessions::{StoredSession, WebSession};

/// The name of the internal database, which is hidden from clients.
pub const HOSTED: &str = "_hosted";

/// The schema of the internal database.
#[derive(Debug)]
pub(crate) struct Hosted;

impl Schema for Hosted {
    fn schema_name() -> SchemaName {
        SchemaName::new("bonsaidb", "hosted")
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), bonsaidb_core::Error> {
        schema.define_upgrade(|| Box::new(V05Certificates));
        schema.define_collection::<TlsCertificate>()?;
        schema.define_collection::<StoredSession>()?;
        #[cfg(feature = "acme")]
        schema.define_collection::<AcmeAccount>()?;
        schema.define_collection::<WebSession>()
    }
}
