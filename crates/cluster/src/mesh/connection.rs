//! One connection between nodes: the task that runs a [`Multiplexer`] on a socket, and the state that it shares with
//! the handles of the streams.
//!
//! One task reads and writes. It never waits for a stream's reader, so a ping is always answered.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::mem::{replace, take};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};

use futures_util::task::AtomicWaker;
use tokio::io::{AsyncReadExt, AsyncWrite};

use super::frame::BODY_BYTES_MAX;
use super::multiplexer::{Limits, Multiplexer};
use super::sockets::ByteStream;
use super::ticks::SILENCE_TICKS;
use crate::lock;

/// The bytes that the task reads, and those that it writes, before other tasks get their turn.
const TURN_BYTES: usize = 112 << 10;

pub(super) struct Connection {
    /// The negotiated protocol version.
    pub version: u16,
    multiplexer: Mutex<Multiplexer>,
    task: AtomicWaker,
    silent_ticks: AtomicU32,
}

impl Connection {
    pub fn new(version: u16, peer: Limits) -> Arc<Self> {
        Arc::new(Self {
            version,
            multiplexer: Mutex::new(Multiplexer::new(peer)),
            task: AtomicWaker::new(),
            silent_ticks: AtomicU32::new(0),
        })
    }

    /// Calls `work` with the multiplexer, and wakes the tasks that can proceed afterwards.
    pub fn with<T>(&self, work: impl FnOnce(&mut Multiplexer) -> T) -> T {
        let mut multiplexer = lock(&self.multiplexer);
        let was_idle = !multiplexer.has_output();
        let result = work(&mut multiplexer);
        let (has_output, woken) = (multiplexer.has_output(), take(&mut multiplexer.woken));
        drop(multiplexer);
        woken.into_iter().for_each(Waker::wake);
        if has_output && was_idle {
            self.task.wake();
        }
        result
    }

    /// Fails all streams, and ends the task.
    pub fn close(&self) {
        self.with(Multiplexer::close);
        self.task.wake();
    }

    pub fn is_open(&self) -> bool {
        !lock(&self.multiplexer).is_closed()
    }

    /// The ticks since bytes last arrived.
    pub fn silent_ticks(&self) -> u32 {
        self.silent_ticks.load(Ordering::Relaxed)
    }

    /// Adds ticks to the silence, and returns it. Closes the connection at the limit.
    pub fn tick(&self, ticks: u32) -> u32 {
        let silence = self.silent_ticks.fetch_add(ticks, Ordering::Relaxed) + ticks;
        if silence >= SILENCE_TICKS {
            self.close();
        }
        silence
    }

    /// Returns the task of the connection. Dropping it closes the connection. `on_open` gets the id and the header of
    /// each stream that the peer opens.
    pub fn run<F: Fn(u64, &[u8])>(
        self: &Arc<Self>,
        socket: Box<dyn ByteStream>,
        on_open: F,
    ) -> impl Future<Output = ()> + use<F> {
        let mut driver = Driver {
            connection: Arc::clone(self),
            socket,
            input: Vec::new(),
            output: Vec::new(),
            written_bytes: 0,
            has_yielded: false,
        };
        poll_fn(move |context| match driver.turn(context, &on_open) {
            Ok(()) => Poll::Pending,
            Err(error) => {
                tracing::debug!(%error, "a connection between nodes has ended");
                Poll::Ready(())
            }
        })
    }
}

struct Driver {
    connection: Arc<Connection>,
    socket: Box<dyn ByteStream>,
    /// An incomplete frame.
    input: Vec<u8>,
    /// Frames that are not flushed yet.
    output: Vec<u8>,
    written_bytes: usize,
    has_yielded: bool,
}

impl Driver {
    fn turn(&mut self, context: &mut Context<'_>, on_open: &dyn Fn(u64, &[u8])) -> io::Result<()> {
        self.connection.task.register(context.waker());
        if !self.connection.is_open() {
            return Err(io::Error::other("this node has closed it"));
        }
        let can_read = self.poll_read(context, on_open)?.is_ready();
        let can_write = self.poll_write(context)?.is_ready();
        if can_read || can_write {
            context.waker().wake_by_ref();
        }
        Ok(())
    }

    /// Ready if there may be more to read in the next turn.
    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        on_open: &dyn Fn(u64, &[u8]),
    ) -> Poll<io::Result<()>> {
        let mut total = 0;
        while total < TURN_BYTES {
            self.input.reserve(BODY_BYTES_MAX);
            match ready!(pin!(self.socket.read_buf(&mut self.input)).poll(context))? {
                0 => return Poll::Ready(Err(ErrorKind::UnexpectedEof.into())),
                bytes => total += bytes,
            }
            self.connection.silent_ticks.store(0, Ordering::Relaxed);
            let mut opened = Vec::new();
            self.connection
                .with(|streams| streams.receive(&mut self.input, &mut opened))?;
            for (id, header) in opened {
                on_open(id, &header);
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Ready if there is more to write in the next turn.
    fn poll_write(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Tokio may run a newly woken task next. New output therefore waits for one turn, in which the tasks that are
        // ready add their messages to the same write. A lone call does not wait.
        if replace(&mut self.has_yielded, false)
            || self.output.is_empty() && lock(&self.connection.multiplexer).has_lone_output()
        {
            self.connection
                .with(|streams| streams.transmit(&mut self.output, TURN_BYTES));
        }
        if !self.output.is_empty() {
            while let rest @ [_, ..] = &self.output[self.written_bytes..] {
                match ready!(Pin::new(&mut self.socket).poll_write(context, rest))? {
                    0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                    bytes => self.written_bytes += bytes,
                }
            }
            ready!(Pin::new(&mut self.socket).poll_flush(context))?;
            self.output.clear();
            self.written_bytes = 0;
        }
        self.has_yielded = lock(&self.connection.multiplexer).has_output();
        if self.has_yielded {
            Poll::Ready(Ok(()))
        } else {
            Poll::Pending
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.connection.close();
    }
}
