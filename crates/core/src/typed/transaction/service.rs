//! A transaction as a connection: it executes the requests on documents, and refuses the others.

#[cfg(feature = "async")]
use async_trait::async_trait;
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::AsyncTx;
use super::Tx;
use super::reads::other_answer;
#[cfg(feature = "async")]
use crate::request::AsyncService;
#[cfg(feature = "async")]
use crate::request::page::AsyncPages;
use crate::request::page::{Page, Pages, Selection};
use crate::request::write::reads::{Output, ReadValue};
use crate::request::write::{Applied, Write};
use crate::request::{Request, Response, Service};
use crate::typed::connection::unpaged::SinglePage;
use crate::{Error, Result};

#[twin(optional)]
#[async_trait]
impl AsyncService for AsyncTx<'_> {
    async fn call(&self, request: Request) -> Result<Response> {
        let _turn = self.state.turn_async().await;
        self.flush()?;
        Ok(match request {
            Request::Get(collection, id) => self.document(&collection, &id).await?.into(),
            Request::GetMultiple(collection, mut ids) => {
                ids.sort_unstable();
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
            Request::Aggregate(query, aggregation) => {
                match self.query(*query, Output::Groups(aggregation)).await? {
                    ReadValue::Groups(groups) => groups.into(),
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
