//! The implementations of the connection traits for the embedded async API (`AsyncStorage` and `AsyncDatabase`):
//! executing requests, opening databases and logging in.

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::{AsyncPages, IdentityReference, Selection};
use bonsaidb_core::handle::{
    AsyncDatabaseHandle, AsyncPubSubHandle, AsyncStorageHandle, PubSubHandle, StorageHandle,
};
use bonsaidb_core::request::{AsyncService, Request, Response, StorageRequest};
use bonsaidb_core::schema::Schema;

use super::{AsyncDatabase, AsyncStorage};
use crate::Subscriber;
use crate::offload::offload;
use crate::service::{Inline, LocalService, Stack};

impl AsyncDatabase {
    fn service(&self) -> LocalService {
        LocalService {
            database: self.database.clone(),
            runtime: Some(self.runtime.clone()),
        }
    }
}

#[async_trait]
impl AsyncService for AsyncDatabase {
    async fn call(&self, request: Request) -> Result<Response, Error> {
        match self.database.try_inline(request) {
            Inline::Executed(result, None) => result,
            Inline::Executed(result, Some(commit)) => commit.await.map(|()| result)?,
            Inline::Declined(request) => {
                let (name, database) = (request.name(), &self.database.state.name);
                crate::span::instrument(name, database, Stack(&self.service()).call(request)).await
            }
        }
    }

    async fn scan(
        &self,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn AsyncPages>, Error> {
        crate::span::instrument(
            "scan",
            &self.database.state.name,
            Stack(&self.service()).scan(selection, page_bytes),
        )
        .await
    }
}

impl AsyncDatabaseHandle for AsyncDatabase {
    type Parent = AsyncStorage;

    fn parent(&self) -> Self::Parent {
        let storage = &self.database.storage;
        storage.to_async_with_runtime(self.runtime.clone())
    }
}

#[async_trait]
impl AsyncPubSubHandle for AsyncDatabase {
    type Subscription = Subscriber;

    async fn subscription(&self) -> Result<Subscriber, Error> {
        self.database.subscription()
    }
}

#[async_trait]
impl AsyncStorageHandle for AsyncStorage {
    type Child = AsyncDatabase;

    async fn execute(&self, request: StorageRequest) -> Result<Response, Error> {
        let storage = self.storage.clone();
        offload(&self.runtime, move || storage.execute(request)).await
    }

    fn admin_handle(&self) -> Self::Child {
        self.wrap(self.storage.admin_handle())
    }

    async fn database_handle<DB: Schema>(&self, name: &str) -> Result<Self::Child, Error> {
        let (storage, name) = (self.storage.clone(), name.to_owned());
        let database = offload(&self.runtime, move || storage.database_handle::<DB>(&name));
        Ok(self.wrap(database.await?))
    }

    async fn assumed(&self, identity: IdentityReference<'static>) -> Result<Self, Error> {
        let storage = self.storage.clone();
        let storage = offload(&self.runtime, move || storage.assumed(identity));
        Ok(storage.await?.into_async_with_runtime(self.runtime.clone()))
    }

    #[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
    async fn authenticated(
        &self,
        authentication: bonsaidb_core::connection::Authentication,
    ) -> Result<Self, Error> {
        let login = async {
            let storage = self.storage.clone();
            let login = offload(&self.runtime, move || storage.begin_login(authentication));
            let mut login = login.await?;
            login.hashed().await;
            let storage = self.storage.clone();
            Ok(offload(&self.runtime, move || login.finish(&storage.accounts())).await?)
        };
        let storage = self.storage.end_login(login.await)?;
        Ok(storage.into_async_with_runtime(self.runtime.clone()))
    }
}
