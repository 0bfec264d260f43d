//! The encryption of existing databases, after the configuration or a schema has started to require it.

use bonsaidb_core::admin;

use super::Catalog;
use crate::Result;
use crate::encryption_policy::EncryptionPolicy;
use crate::host::Host;

/// Encrypts each plaintext database that requires encryption. A failure is logged, and retried when the database is opened.
pub fn encrypt_all(catalog: &Catalog<'_, impl Host>) {
    let (registry, encryption) = (catalog.registry, catalog.registry.encryption);
    let (admin, mut schemas) = (registry.admin(), registry.schemas().into_iter());
    if encryption != EncryptionPolicy::Always
        && !schemas
            .any(|schema| schema.name != admin.schematic.name && encryption.applies_to(&schema))
    {
        return;
    }
    let entries = catalog.entries().inspect_err(|error| {
        tracing::error!(%error, "the databases cannot be listed, so some may not be encrypted");
    });
    for entry in entries.unwrap_or_default() {
        if let Err(error) = encrypt(catalog, &entry) {
            tracing::error!(db.namespace = entry.name, %error, "the database is not encrypted");
        }
    }
}

fn encrypt(catalog: &Catalog<'_, impl Host>, entry: &admin::Database) -> Result<()> {
    let (registry, name) = (catalog.registry, &entry.name);
    let is_plain = || registry.store.is_plain_database(name);
    match registry.schema(&entry.schema) {
        Ok(schema) if registry.encryption.applies_to(&schema) && is_plain()? => {
            catalog.open(name, None).map(drop)
        }
        Err(_) if registry.encryption == EncryptionPolicy::Always && is_plain()? => {
            Ok(catalog.stored(name)?.encrypt()?)
        }
        _ => Ok(()),
    }
}
