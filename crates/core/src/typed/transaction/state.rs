//! [`TxState`]: the state of a transaction that its handle and those of nested transactions have in common.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::workspace::Workspace;

#[derive(Default)]
pub(super) struct TxState {
    workspace: Mutex<Workspace>,
    /// Held during each call, so that the calls of a closure run one after another.
    turn: Mutex<()>,
    /// The same for async calls, as a channel with one token.
    #[cfg(feature = "async")]
    async_turn: std::sync::OnceLock<(flume::Sender<()>, flume::Receiver<()>)>,
}

impl TxState {
    pub fn workspace(&self) -> MutexGuard<'_, Workspace> {
        (self.workspace.lock()).unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the earlier calls.
    pub fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the earlier calls.
    #[cfg(feature = "async")]
    pub async fn turn_async(&self) -> AsyncTurn<'_> {
        let (sender, receiver) = self.async_turn.get_or_init(|| {
            let channel = flume::unbounded();
            drop(AsyncTurn(&channel.0));
            channel
        });
        let _ = receiver.recv_async().await; // The channel has its sender.
        AsyncTurn(sender)
    }
}

/// The turn of an async call, which ends when this is dropped.
#[cfg(feature = "async")]
pub(super) struct AsyncTurn<'a>(&'a flume::Sender<()>);

#[cfg(feature = "async")]
impl Drop for AsyncTurn<'_> {
    fn drop(&mut self) {
        let _ = self.0.send(());
    }
}

/// A guard that undoes the writes since its creation, unless it is [released](Self::release). So a cancelled call leaves nothing.
pub(super) struct Savepoint<'a> {
    state: &'a TxState,
    place: usize,
    /// The depth of nesting before it.
    depth: usize,
    keeps: bool,
}

impl<'a> Savepoint<'a> {
    pub fn new(state: &'a TxState) -> Self {
        let mut workspace = state.workspace();
        Self {
            state,
            place: workspace.open_savepoint(),
            depth: workspace.depth,
            keeps: false,
        }
    }

    /// Keeps the writes.
    pub fn release(mut self) {
        self.keeps = true;
    }
}

impl Drop for Savepoint<'_> {
    fn drop(&mut self) {
        let mut workspace = self.state.workspace();
        workspace.close_savepoint(self.place, self.keeps);
        workspace.depth = self.depth;
    }
}
