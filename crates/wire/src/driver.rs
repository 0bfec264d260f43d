//! The I/O driver: it runs the protocol's state machine ([`Connection`]) and its timers on an ordered byte stream.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::connection::Violation;
use crate::runtime::{Instant, Sleep, sleep_until};
use crate::{Connection, Event, Identity, Limits, Side};

/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;

thread_local! {
    /// One read buffer per thread, so that idle connections need none.
    static RECEIVED: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_BYTES]);
}

/// One side of a connection, shared by its I/O task and by senders.
///
/// One task reads and writes in one loop: two that wake each other would cost a lone request several microseconds more.
#[derive(Debug)]
pub struct Driver {
    state: Mutex<DriverState>,
    side: Side,
    limits: Limits,
    begin: Instant,
}

#[derive(Debug)]
struct DriverState {
    connection: Connection,
    /// Wakes the task when there is something to send.
    waker: Option<Waker>,
}

/// The write buffer.
#[derive(Default)]
struct WriteBuffer {
    bytes: Vec<u8>,
    sent: usize,
    /// The time since which the peer has not read.
    stalled_since: Option<Duration>,
    needs_flush: bool,
}

/// The reason why a connection has ended.
type CloseReason = String;

impl Driver {
    /// Begins a connection.
    #[must_use]
    pub fn new(side: Side, identity: Identity, limits: Limits) -> Self {
        let begin = Instant::now();
        let connection = Connection::new(side, identity, limits, Duration::ZERO);
        let waker = None;
        Self {
            state: Mutex::new(DriverState { connection, waker }),
            side,
            limits,
            begin,
        }
    }

    /// Calls `work` with the connection, and wakes the I/O task to send the result.
    pub fn with<T>(&self, work: impl FnOnce(&mut Connection) -> T) -> T {
        let mut state = self.lock();
        let done = work(&mut state.connection);
        let waker = state.waker.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
        done
    }

    /// Like [`with`](Self::with), without waking the I/O task.
    pub fn with_no_wake<T>(&self, work: impl FnOnce(&mut Connection) -> T) -> T {
        work(&mut self.lock().connection)
    }

    /// Returns the time for which the peer has not answered a ping.
    pub fn silence(&self) -> Duration {
        let pinged_at = self.lock().connection.pinged_at();
        pinged_at.map_or(Duration::ZERO, |at| self.begin.elapsed().saturating_sub(at))
    }

    fn lock(&self) -> MutexGuard<'_, DriverState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the I/O loop until the connection ends, and returns the reason. `on_event` receives each event, and must not
    /// block.
    pub async fn run<S: AsyncRead + AsyncWrite>(
        &self,
        stream: S,
        mut on_event: impl FnMut(Event) + Send,
    ) -> CloseReason {
        let mut stream = pin!(stream);
        let mut timer = pin!(sleep_until(self.begin + self.limits.io_timeout));
        let (mut sending, mut has_yielded) = (WriteBuffer::default(), false);
        poll_fn(|context| {
            loop {
                let received = self.poll_read(context, stream.as_mut());
                let events = std::iter::from_fn(|| self.next_event())
                    .map(&mut on_event)
                    .count();
                if let Poll::Ready(Err(end)) = received {
                    return Poll::Ready(end);
                }
                // Several callers have just got responses. Yield to them once, so that their next requests leave in one write.
                has_yielded = !has_yielded && self.side == Side::Client && events > 1;
                if has_yielded {
                    context.waker().wake_by_ref();
                    return Poll::Pending;
                }
                if let Poll::Ready(end) = self.poll_write(context, stream.as_mut(), &mut sending) {
                    return Poll::Ready(end);
                }
                if let Some(event) = self.next_event() {
                    on_event(event); // Sending can cause an event.
                    continue;
                }
                if received.is_ready() {
                    continue;
                }
                if let Err(end) = ready!(self.poll_timer(context, timer.as_mut(), &sending)) {
                    return Poll::Ready(end);
                }
            }
        })
        .await
    }

    fn next_event(&self) -> Option<Event> {
        self.lock().connection.event()
    }

    fn poll_read(
        &self,
        context: &mut Context<'_>,
        stream: Pin<&mut impl AsyncRead>,
    ) -> Poll<Result<(), CloseReason>> {
        RECEIVED.with_borrow_mut(|buffer| {
            let mut buffer = ReadBuf::new(buffer);
            ready!(stream.poll_read(context, &mut buffer)).map_err(|error| error.to_string())?;
            if buffer.filled().is_empty() {
                return Poll::Ready(Err("the peer has closed the connection".to_owned()));
            }
            let now = self.begin.elapsed();
            let mut state = self.lock();
            state.waker = None; // This task polls for output before it sleeps.
            let received = state.connection.receive(buffer.filled(), now);
            Poll::Ready(received.map_err(describe))
        })
    }

    /// Writes pending output. Ready when the connection has ended.
    fn poll_write(
        &self,
        context: &mut Context<'_>,
        mut stream: Pin<&mut impl AsyncWrite>,
        sending: &mut WriteBuffer,
    ) -> Poll<CloseReason> {
        loop {
            if sending.sent == sending.bytes.len() {
                sending.clear();
                let mut state = self.lock();
                state.connection.transmit(&mut sending.bytes);
                if sending.bytes.is_empty() {
                    let is_done = state.connection.is_done();
                    state.waker = Some(context.waker().clone());
                    drop(state);
                    return sending.poll_flush(context, stream, is_done);
                }
            }
            match stream
                .as_mut()
                .poll_write(context, &sending.bytes[sending.sent..])
            {
                Poll::Ready(Ok(0)) => {
                    return Poll::Ready("nothing can be sent any more".to_owned());
                }
                Poll::Ready(Ok(written)) => {
                    sending.sent += written;
                    (sending.needs_flush, sending.stalled_since) = (true, None);
                }
                Poll::Ready(Err(error)) => return Poll::Ready(error.to_string()),
                Poll::Pending => {
                    let since = sending.stalled_since.get_or_insert(self.begin.elapsed());
                    let is_expired = self.begin.elapsed() >= *since + self.limits.io_timeout;
                    return if is_expired {
                        Poll::Ready("the peer is not reading".to_owned())
                    } else {
                        Poll::Pending
                    };
                }
            }
        }
    }

    /// Ready when a deadline has passed.
    fn poll_timer(
        &self,
        context: &mut Context<'_>,
        mut timer: Pin<&mut Sleep>,
        sending: &WriteBuffer,
    ) -> Poll<Result<(), CloseReason>> {
        let write_deadline = sending
            .stalled_since
            .map(|since| since + self.limits.io_timeout);
        let due = self.lock().connection.deadline();
        let due = self.begin + write_deadline.map_or(due, |write_deadline| write_deadline.min(due));
        // A timer that fires early is cheaper than one that is reset for each frame.
        if timer.deadline() > due || timer.is_elapsed() {
            timer.as_mut().reset(due);
        }
        ready!(timer.poll(context));
        let ticked = self.lock().connection.tick(self.begin.elapsed());
        Poll::Ready(ticked.map_err(describe))
    }
}

impl WriteBuffer {
    fn clear(&mut self) {
        self.bytes.clear();
        self.sent = 0;
        if self.bytes.capacity() > READ_BYTES {
            self.bytes = Vec::new();
        }
    }

    /// Flushes the stream, and shuts it down if the connection `is_done`.
    fn poll_flush(
        &mut self,
        context: &mut Context<'_>,
        mut stream: Pin<&mut impl AsyncWrite>,
        is_done: bool,
    ) -> Poll<CloseReason> {
        if self.needs_flush {
            match ready!(stream.as_mut().poll_flush(context)) {
                Ok(()) => self.needs_flush = false,
                Err(error) => return Poll::Ready(error.to_string()),
            }
        }
        if !is_done {
            return Poll::Pending;
        }
        stream.poll_shutdown(context).map(|result| match result {
            Ok(()) => "the connection was closed gracefully".to_owned(),
            Err(error) => error.to_string(),
        })
    }
}

fn describe(violation: Violation) -> CloseReason {
    violation.0.to_owned()
}
