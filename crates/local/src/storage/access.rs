//! The operations of a storage for one session. The guard in front of them has already been passed, except where it is about
//! a user: there the permission is checked when the user's id is known.

use bonsaidb_core as core;
use bonsaidb_core::admin::{self, ADMIN_DATABASE_NAME, User};
use bonsaidb_core::connection::{self, HasSession};
use bonsaidb_core::request::{Response, StorageRequest};
use bonsaidb_core::schema::{SchemaName, SerializedCollection};

use crate::replication::{Listed, REPLICATION};
use crate::shards::{self, Part, refusals};
use crate::{Error, Storage};

/// A storage and the session it is used by.
pub(super) struct Access<'a> {
    pub storage: &'a Storage,
}

impl Access<'_> {
    pub fn execute(&self, request: StorageRequest) -> Result<Response, Error> {
        let storage = self.storage;
        Ok(match request {
            StorageRequest::CreateDatabase {
                name,
                schema,
                shards,
                only_if_needed,
            } => {
                self.create(&name, &schema, shards.unwrap_or(1), only_if_needed)?;
                if let Some(shards) = shards.filter(|_| only_if_needed)
                    && let stored = storage.listed_shard_count(&name)?
                    && stored != shards
                {
                    return Err(refusals::other_count(&name, stored, shards).into());
                }
                ().into()
            }
            StorageRequest::DeleteDatabase(name) => self.delete_database(&name)?.into(),
            StorageRequest::ListDatabases => self.list_databases()?.into(),
            StorageRequest::ListSchemas => {
                let schemas = storage.shared.schemas();
                Response::Schemas(schemas.iter().map(|schema| (&**schema).into()).collect())
            }
            StorageRequest::CreateUser(name) => {
                let user = User::default_with_username(name);
                user.push_into(&storage.internal_admin())?.header.id.into()
            }
            StorageRequest::DeleteUser(user) => storage.delete_user_named(&user)?.into(),
            #[cfg(feature = "password-hashing")]
            StorageRequest::SetPassword(user, password) => {
                storage.set_password(&user, password)?.into()
            }
            #[cfg(not(feature = "password-hashing"))]
            StorageRequest::SetPassword(..) => {
                let text = "this storage was built without the feature `password-hashing`";
                return Err(core::Error::unsupported(text).into());
            }
            StorageRequest::SetGroup(user, group, is_member) => {
                storage.set_membership(&user, &group, is_member)?.into()
            }
            StorageRequest::SetRole(user, role, has_role) => {
                storage.set_role(&user, &role, has_role)?.into()
            }
        })
    }

    fn create(
        &self,
        name: &str,
        schema: &SchemaName,
        shards: u16,
        only_if_needed: bool,
    ) -> Result<(), Error> {
        self.storage.check_database_name(name)?;
        let shared = &self.storage.shared;
        let schematic = shared.schema(schema)?;
        refusals::check_schema(name, &schematic, shards)?;
        for part in Part::all(shards) {
            shared.store.database_exists(&part.name(name))?; // Fails for a name that no folder can have.
        }
        let is_listed = || self.storage.is_listed(name);
        let created = match self.storage.cluster() {
            _ if name == ADMIN_DATABASE_NAME => false,
            Some(_) if is_listed()? => false,
            Some(cluster) if REPLICATION => {
                let is_encrypted = shared.protection.is_for(&schematic);
                let parts = Listed::parts(&*cluster, name, schema, shards, false, is_encrypted)?;
                self.storage.list_in_cluster(name, &parts)?
            }
            _ => shared.create(name, &schematic, shards, is_listed, || {
                self.storage.list(name, schema, shards)
            })?,
        };
        if created || only_if_needed {
            Ok(())
        } else {
            Err(core::Error::DatabaseNameAlreadyTaken(name.to_owned()).into())
        }
    }

    pub fn delete_database(&self, name: &str) -> Result<(), Error> {
        if name == ADMIN_DATABASE_NAME {
            return Err(core::Error::InvalidDatabaseName(name.to_owned()).into());
        }
        refusals::check_not_shard(name)?;
        let storage = self.storage;
        if REPLICATION && storage.cluster().is_some() {
            return storage.unlist_in_cluster(name);
        }
        let is_listed = || storage.is_listed(name);
        storage.shared.delete(name, is_listed, || {
            let shards = Part::all(storage.listed_shard_count(name)?).skip(1);
            self.delete_shards(name, &shards.collect::<Vec<_>>())
        })
    }

    /// Each deletion runs inside the one before, so all files are marked when one transaction takes everything off the list.
    fn delete_shards(&self, name: &str, shards: &[Part]) -> Result<(), Error> {
        let Some((first, rest)) = shards.split_first() else {
            return self.storage.take_off_list(name).map(drop);
        };
        self.storage.shared.delete(
            &first.name(name),
            || Ok(true),
            || self.delete_shards(name, rest),
        )
    }

    pub fn list_databases(&self) -> Result<Vec<connection::Database>, Error> {
        let mut databases = vec![connection::Database {
            name: ADMIN_DATABASE_NAME.to_owned(),
            schema: self.storage.shared.admin().schematic.name.clone(),
        }];
        for document in admin::Database::all(&self.storage.internal_admin()).query()? {
            let admin::Database { name, schema } = document.contents;
            if shards::name::shard(&name).is_none() {
                databases.push(connection::Database { name, schema });
            }
        }
        Ok(databases)
    }
}

impl Storage {
    /// Fails unless this handle may give a database the name.
    pub(crate) fn check_database_name(&self, name: &str) -> Result<(), Error> {
        if is_database_name(name) && !(self.session().is_some() && RESOURCES.contains(&name)) {
            return Ok(());
        }
        Err(core::Error::InvalidDatabaseName(name.to_owned()).into())
    }
}

/// What else is, or is going to be, in the folder of a storage.
const RESERVED_NAMES: [&str; 11] = [
    crate::replication::ELSEWHERE_FILE,
    "_cluster",
    "_lost",
    "cluster-node",
    "storage-id",
    "server-id",
    "master-keys",
    "vault-keys",
    "pinned-certificate.der",
    "_log",
    "_control",
];

/// What permissions call other things than databases. A session that may do everything to a database which it names
/// itself could do it to all users, for example.
const RESOURCES: [&str; 4] = ["user", "role", "authentication-token", "vault"];

/// The first character an ASCII letter, a digit or `_`; the others ASCII letters, digits, `.` or
/// `-`; and nothing else in the folder of the storage has the name, in upper or lower case: some
/// file systems do not tell them apart.
pub(crate) fn is_database_name(name: &str) -> bool {
    let is = |reserved: &&str| reserved.eq_ignore_ascii_case(name);
    if RESERVED_NAMES.iter().any(is) {
        return false;
    }
    let mut bytes = name.bytes();
    bytes
        .next()
        .is_some_and(|first| first.is_ascii_alphanumeric() || first == b'_')
        && bytes.all(|byte| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-')
}

#[cfg(test)]
mod tests {
    use super::is_database_name;

    #[test]
    fn database_names_are_safe_folder_names() {
        for name in ["a", "0", "_a", "A-b.c", "_", "_admin", "a.."] {
            assert!(is_database_name(name), "{name}");
        }
        for name in super::RESERVED_NAMES {
            assert!(!is_database_name(name), "{name}");
            assert!(!is_database_name(&name.to_uppercase()), "{name}");
        }
        for name in ["", ".", "..", "-a", "a_b", "a/b", "a b", "ä", "a\0", ".a"] {
            assert!(!is_database_name(name), "{name:?}");
        }
    }
}
