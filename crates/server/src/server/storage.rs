//! The server as a storage: every operation is that of the storage which it serves.

use async_trait::async_trait;
use bonsaidb_core::connection::{AsyncStorageConnection, Authentication, IdentityReference};
#[allow(clippy::wildcard_imports)] // the names in the table's rows
use bonsaidb_core::operations::*;
use bonsaidb_core::schema::Schema;

use crate::{Backend, CustomServer, ServerDatabase};

macro_rules! through_storage {
    ($this:expr, $inner:ident => $call:expr) => {{
        let $inner = &$this.handle.storage;
        $call
    }};
}

macro_rules! storage {
    ($($rows:tt)*) => {
        bonsaidb_core::__forwarding! {
            through_storage, AsyncStorageConnection,
            [#[async_trait] impl<B: Backend> AsyncStorageConnection for CustomServer<B>],
            {
                type Authenticated = Self;
                type Database = ServerDatabase<B>;

                async fn admin(&self) -> Self::Database {
                    CustomServer::admin(self).await
                }

                async fn database<DB: Schema>(&self, name: &str) -> Result<Self::Database, Error> {
                    let database = self.handle.storage.database::<DB>(name).await?;
                    Ok(ServerDatabase::new(self.clone(), database))
                }

                async fn authenticate(
                    &self,
                    authentication: Authentication,
                ) -> Result<Self::Authenticated, Error> {
                    Ok(self.acting_as(self.handle.storage.authenticate(authentication).await?))
                }

                async fn assume_identity(
                    &self,
                    identity: IdentityReference<'_>,
                ) -> Result<Self::Authenticated, Error> {
                    Ok(self.acting_as(self.handle.storage.assume_identity(identity).await?))
                }
            };
            $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);
