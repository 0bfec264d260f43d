//! The bridge from the blocking API to async request execution: a minimal `block_on` that parks the calling thread, and
//! needs no runtime.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

use super::{AsyncService, Request, Response, Service};
use crate::Result;
use crate::request::page::{AsyncPages, Page, Pages, Selection};

/// The blocking form of an [`AsyncService`], or of its pages.
#[derive(Debug)]
pub struct Blocking<T>(pub T);

impl<S: AsyncService> Service for Blocking<&S> {
    fn call(&self, request: Request) -> Result<Response> {
        block_on(self.0.call(request))
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        let pages = block_on(self.0.scan(selection, page_bytes))?;
        Ok(Box::new(Blocking(pages)))
    }
}

impl Pages for Blocking<Box<dyn AsyncPages>> {
    fn next_page(&mut self) -> Result<Option<Page>> {
        block_on(self.0.next_page())
    }
}

struct Unpark {
    thread: Thread,
    /// The thread's own token is not enough: a blocking call within a poll may consume it.
    is_woken: AtomicBool,
}

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.thread.unpark();
    }
}

/// Polls `future` on the calling thread, which is parked in between.
pub fn block_on<O>(future: impl Future<Output = O>) -> O {
    let mut future = pin!(future);
    let unpark = Arc::new(Unpark {
        thread: thread::current(),
        is_woken: AtomicBool::new(false),
    });
    let waker = Waker::from(Arc::clone(&unpark));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => {
                while !unpark.is_woken.swap(false, Ordering::Acquire) {
                    thread::park();
                }
            }
        }
    }
}
