//! The conformance suite on async embedded connections, in memory and on disk.

use std::sync::OnceLock;

use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::Schema;
use bonsaidb::local::argon2::ParamsBuilder;
use bonsaidb::local::config::{ArgonParams, Builder, StorageConfiguration};
use bonsaidb::local::{AsyncDatabase, AsyncStorage, Storage};
use bonsaidb_testkit::suite::{AsyncFixture, Registry, Schemas};
use tempfile::TempDir;

struct Local {
    /// Set for a guest of a shared folder.
    owner: Option<OnceLock<Storage>>,
    folder: TempDir,
    is_in_memory: bool,
}

impl Local {
    fn in_memory() -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            is_in_memory: true,
            owner: None,
        }
    }

    fn guest() -> Self {
        Self {
            owner: Some(OnceLock::new()),
            ..Self::on_disk()
        }
    }

    fn on_disk() -> Self {
        Self {
            is_in_memory: false,
            ..Self::in_memory()
        }
    }
}

#[async_trait]
impl AsyncFixture for Local {
    type Storage = AsyncStorage;
    type Database = AsyncDatabase;

    async fn open(&self, schemas: Schemas) -> AsyncStorage {
        let mut configuration = StorageConfiguration::new(self.folder.path());
        // The cheapest hash parameters.
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.argon.params = ArgonParams::Params(params);
        if self.is_in_memory {
            configuration = configuration.memory_only();
        }
        let Configuration(configuration) = schemas.register(Configuration(configuration));
        let configuration = configuration.shared(self.owner.is_some());
        if let Some(owner) = &self.owner {
            let _ = owner.get_or_init(|| Storage::open(configuration.clone()).unwrap());
        }
        AsyncStorage::open(configuration).await.unwrap()
    }

    async fn restricted(&self, storage: &AsyncStorage, permissions: Permissions) -> AsyncStorage {
        storage.with_effective_permissions(permissions).unwrap()
    }
}

struct Configuration(StorageConfiguration);

impl Registry for Configuration {
    fn with<S: Schema>(self) -> Self {
        Self(self.0.with_schema::<S>().unwrap())
    }
}

mod memory {
    bonsaidb_testkit::sample!(asynchronous, crate::local_async::Local::in_memory());
}

// The whole suite runs on these handles behind a server: see the tests of `bonsaidb-client`.
mod disk {
    bonsaidb_testkit::sample!(asynchronous, crate::local_async::Local::on_disk());
    bonsaidb_testkit::durability!(asynchronous, crate::local_async::Local::on_disk());
}

mod guest {
    bonsaidb_testkit::sample!(asynchronous, crate::local_async::Local::guest());
}
