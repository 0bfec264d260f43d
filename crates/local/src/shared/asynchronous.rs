//! The calls of a guest's async handles. Each blocks another thread while the owner executes it.

use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::internal::request::change::ChangeRequest;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Pages, Selection};
use bonsaidb_core::internal::request::{AsyncService, Request, Response};
use tokio::runtime::Handle;

use super::RemoteDatabase;
use super::scan::Scan;
use crate::offload::offload;
use crate::{Database, Error, control};

impl RemoteDatabase {
    pub(super) async fn call_on(
        self: &Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        request: Request,
    ) -> Result<Response> {
        if let Some(local) = self
            .local(handle)
            .filter(|_| !matches!(request, Request::Publish(..)))
        {
            return local
                .to_async_with_runtime(runtime.clone())
                .call(request)
                .await;
        }
        match request {
            Request::Change(poll) if poll.is_long_poll() => {
                self.long_poll_async(handle, *poll).await
            }
            request => {
                let call = move |this: &Arc<Self>, handle: &_| this.call_owner(handle, request);
                self.offload(handle, runtime, call).await
            }
        }
    }

    pub(super) async fn scan_on(
        self: &Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        selection: Selection,
        page_bytes: usize,
    ) -> Result<Box<dyn AsyncPages>> {
        if let Some(local) = self.local(handle) {
            let local = local
                .kept_open_by(handle)
                .into_async_with_runtime(runtime.clone());
            return local.scan(selection, page_bytes).await;
        }
        let scan = self.offload(handle, runtime, |this, handle| {
            Scan::begin(this, handle, selection)
        });
        Ok(Box::new(AsyncScan(Some(scan.await?), runtime.clone())))
    }

    /// Runs `work` on the blocking pool, within the limit on concurrent calls.
    async fn offload<T: Send + 'static>(
        self: &Arc<Self>,
        handle: &Database,
        runtime: &Handle,
        work: impl FnOnce(&Arc<Self>, &Database) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let permit = Arc::clone(&self.link.permits).acquire_owned().await;
        let (this, handle) = (Arc::clone(self), handle.clone());
        offload(runtime, move || {
            let _permit = permit;
            work(&this, &handle)
        })
        .await
    }

    /// Sends a wait from a thread of its own. When it is cancelled, it delays neither the end of the runtime nor that of the storage.
    pub(super) async fn wait_for_change_async(
        self: &Arc<Self>,
        handle: &Database,
        poll: ChangeRequest,
    ) -> Result<Response> {
        let (this, mut handle) = (Arc::clone(self), handle.clone());
        handle.storage.keeps_open = None;
        let (sender, response) = tokio::sync::oneshot::channel();
        let wait = move || drop(sender.send(this.wait_for_change(&handle, poll)));
        control::spawn("bonsaidb-wait", wait).map_err(Error::from)?;
        response.await.map_err(|_| Error::InternalCommunication)?
    }
}

/// The scan is moved to a blocking thread during a read, and lost if the read is cancelled.
struct AsyncScan(Option<Scan>, Handle);

#[async_trait]
impl AsyncPages for AsyncScan {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let mut scan = self.0.take().ok_or(Error::InternalCommunication)?;
        let (page, scan) = offload(&self.1, || Ok::<_, Error>((scan.next_page(), scan))).await?;
        self.0 = Some(scan);
        page
    }
}
