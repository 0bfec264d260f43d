//! A transaction as a connection: it executes the requests on documents, and refuses the others.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::reads::other_answer;
use super::tx::{Mode, other_database};
#[cfg(feature = "async")]
use crate::request::AsyncService;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Page, Pages, Selection};
use crate::request::write::reads::{Found, Output};
use crate::request::write::{Applied, Write};
use crate::request::{Request, Response, Service, StorageRequest};
use crate::typed::connection::unpaged::SinglePage;
use crate::typed::connection::{HasSession, IdentityReference, Session};
#[cfg(feature = "async")]
use crate::typed::handle::{AsyncDatabaseHandle, AsyncStorageHandle};
use crate::typed::handle::{DatabaseHandle, StorageHandle};
use crate::typed::schema::Schema;
use crate::{Error, Result};

#[twin(optional)]
#[async_trait]
impl AsyncService for AsyncTx<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        let _turn = self.shared.turn_async().await;
        self.flush()?;
        Ok(match request {
            Request::Get(collection, id) => self.documents(&collection, &[id]).await?.pop().into(),
            Request::GetMultiple(collection, mut ids) => {
                ids.sort_unstable();
                ids.dedup();
                self.documents(&collection, &ids).await?.into()
            }
            Request::Write(write) if has_only_operations(&write) => {
                let documents = self.apply(write.operations).await?;
                Response::Applied(Some(Applied {
                    documents,
                    ..Applied::default()
                }))
            }
            Request::Select(Selection::Find { query, projection }) => {
                self.rows(*query, projection).await?.into()
            }
            Request::Include(query, includes) => self.include(*query, includes).await?,
            Request::Aggregate(query, aggregation) => {
                match self.query(*query, Output::Groups(aggregation)).await? {
                    Found::Groups(groups) => groups.into(),
                    _ => return Err(other_answer()),
                }
            }
            Request::CountShards => 1_u16.into(),
            other => {
                return Err(Error::unsupported(format!(
                    "`{}` cannot be part of `transact`, which reads and writes documents, by id \
                     or with `find`",
                    other.name()
                )));
            }
        })
    }

    async fn scan(&self, selection: Selection, _: usize) -> Result<Box<dyn AsyncPages>> {
        let page = Page::try_from(self.call(Request::Select(selection)).await?)?;
        Ok(Box::new(SinglePage(Some(page))))
    }
}

fn has_only_operations(write: &Write) -> bool {
    write.is_of_documents()
        && !write.dry_run
        && write.reads.is_none()
        && write.collections_of_options().next().is_none()
}

#[twin(optional)]
impl<'a> AsyncDatabaseHandle for AsyncTx<'a> {
    type Parent = AsyncTxStorage<'a>;

    fn parent(&self) -> Self::Parent {
        AsyncTxStorage(AsyncTx::new(self.database, self.shared, Mode::Detached))
    }

    #[only(async)]
    fn sleep(&self, time: std::time::Duration) -> impl Future<Output = ()> + Send {
        self.database.pause(time)
    }

    fn transaction(&self) -> Option<&AsyncTx<'_>> {
        Some(self)
    }
}

/// The storage of a transaction, which refuses every request.
#[twin(optional)]
#[derive(Debug)]
pub struct AsyncTxStorage<'a>(AsyncTx<'a>);

#[twin(optional)]
impl HasSession for AsyncTxStorage<'_> {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

#[twin(optional)]
#[async_trait]
impl<'a> AsyncStorageHandle for AsyncTxStorage<'a> {
    type Child = AsyncTx<'a>;

    async fn execute(&self, _: StorageRequest) -> Result<Response> {
        Err(other_database())
    }

    fn admin_handle(&self) -> Self::Child {
        self.0.parent().0
    }

    async fn database_handle<DB: Schema>(&self, _: &str) -> Result<Self::Child> {
        Err(other_database())
    }

    async fn assumed(&self, _: IdentityReference<'static>) -> Result<Self> {
        Err(other_database())
    }
}
