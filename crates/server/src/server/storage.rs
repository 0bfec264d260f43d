//! The server's methods for managing databases and users and for logging in, which forward to the embedded storage that
//! it serves.

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::connection::{Authentication, IdentityReference};
use bonsaidb_core::internal::request::{Response, StorageRequest};
use bonsaidb_core::internal::typed::handle::AsyncStorageHandle;
use bonsaidb_core::schema::Schema;

use crate::{Backend, CustomServer, ServerDatabase};

#[async_trait]
impl<B: Backend> AsyncStorageHandle for CustomServer<B> {
    type Child = ServerDatabase<B>;

    async fn execute(&self, request: StorageRequest) -> Result<Response> {
        self.handle.storage.execute(request).await
    }

    fn admin_handle(&self) -> Self::Child {
        ServerDatabase::new(self.clone(), self.handle.storage.admin_handle())
    }

    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child> {
        let database = self.handle.storage.database_handle::<DB>(name).await?;
        Ok(ServerDatabase::new(self.clone(), database))
    }

    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self> {
        Ok(self.acting_as(self.handle.storage.assumed(identity).await?))
    }

    async fn authenticated(&self, authentication: Authentication) -> Result<Self> {
        Ok(self.acting_as(self.handle.storage.authenticated(authentication).await?))
    }
}
