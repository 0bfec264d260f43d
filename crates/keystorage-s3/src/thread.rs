//! A private runtime thread for S3 requests, so that blocking on one is safe even inside the application's runtime.

use std::convert::Infallible;
use std::io;
use std::sync::mpsc;
use std::thread;

use object_store::Error;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

pub(crate) struct RequestThread {
    runtime: Handle,
    /// The thread ends when this is dropped.
    _running: oneshot::Sender<Infallible>,
}

impl RequestThread {
    pub fn start() -> io::Result<Self> {
        let (running, stopped) = oneshot::channel();
        let (sender, started) = mpsc::sync_channel(1);
        // A runtime must not be dropped in async code, so only this thread owns it.
        let run = move || match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                let _ = sender.send(Ok(runtime.handle().clone()));
                let _ = runtime.block_on(stopped);
            }
            Err(error) => {
                let _ = sender.send(Err(error));
            }
        };
        thread::Builder::new()
            .name("bonsaidb-s3".to_owned())
            .spawn(run)?;
        let runtime = started.recv().map_err(io::Error::other)??;
        Ok(Self {
            runtime,
            _running: running,
        })
    }

    /// Runs a request, and blocks until it completes.
    pub fn wait<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Error> {
        let (sender, response) = mpsc::sync_channel(1);
        self.runtime.spawn(async move {
            let _ = sender.send(request.await);
        });
        response.recv().unwrap_or_else(|error| {
            Err(Error::Generic {
                store: "S3",
                source: Box::new(error),
            })
        })
    }
}
