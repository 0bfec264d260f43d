//! Tasks and timers on a browser's event loop, with Tokio's API.
//!
//! Browser objects are not `Send`, but the connection traits need `Send` futures. So each timer lives in its own task,
//! and signals through a channel.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use js_sys::futures::spawn_local;
use js_sys::{Function, Reflect};
use tokio::sync::oneshot;
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
pub use web_time::Instant;

/// The longest delay of `setTimeout`. A longer sleep sets several timers.
const TIMEOUT_MS_MAX: i32 = i32::MAX;

/// Replaces a duration that overflows the clock.
const DURATION_MAX: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);

/// The event loop.
#[derive(Clone, Copy, Debug)]
pub struct Handle;

impl Handle {
    /// Spawns a task.
    #[allow(clippy::unused_self)] // mirrors Tokio's runtime handle
    pub fn spawn(&self, task: impl Future + 'static) {
        spawn_local(async move {
            task.await;
        });
    }

    /// Does nothing: timers need no runtime context.
    #[allow(clippy::unused_self)]
    pub const fn enter(&self) -> Self {
        Self
    }
}

/// A future that completes at a deadline.
#[derive(Debug)]
pub struct Sleep {
    deadline: Instant,
    /// The signal of the timer, which the first poll sets.
    fired: Option<oneshot::Receiver<()>>,
}

/// Waits for some time.
#[must_use]
pub fn sleep(time: Duration) -> Sleep {
    let now = Instant::now();
    sleep_until(now.checked_add(time).unwrap_or_else(|| now + DURATION_MAX))
}

/// Waits until `deadline`.
#[must_use]
pub const fn sleep_until(deadline: Instant) -> Sleep {
    Sleep {
        deadline,
        fired: None,
    }
}

impl Sleep {
    /// Returns the deadline.
    #[must_use]
    pub const fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Returns whether the deadline has passed.
    #[must_use]
    pub fn is_elapsed(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Changes the deadline.
    pub fn reset(mut self: Pin<&mut Self>, deadline: Instant) {
        *self = sleep_until(deadline);
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        // It may fire early: browsers round delays, and limit them to 24 days.
        while !self.is_elapsed() {
            let left = self.deadline - Instant::now();
            let fired = self.fired.get_or_insert_with(|| fire_after(left));
            let _ = ready!(Pin::new(fired).poll(context));
            self.fired = None;
        }
        Poll::Ready(())
    }
}

/// Sets a timer. Dropping the receiver cancels it.
fn fire_after(time: Duration) -> oneshot::Receiver<()> {
    let (mut sender, receiver) = oneshot::channel();
    spawn_local(async move {
        let (fire, fired) = oneshot::channel();
        let _timer = Timer::set(time, fire);
        let has_fired = tokio::select! {
            _ = fired => true,
            () = sender.closed() => false,
        };
        if has_fired {
            let _ = sender.send(()); // The receiver may have been dropped.
        }
    });
    receiver
}

/// A browser timer. Dropping it cancels it.
struct Timer {
    id: JsValue,
    /// The callback.
    _callback: Closure<dyn FnMut()>,
}

impl Timer {
    fn set(time: Duration, fire: oneshot::Sender<()>) -> Self {
        // Rounded up, so that it does not fire just before the deadline.
        let milliseconds = time.as_nanos().div_ceil(1_000_000);
        let milliseconds = i32::try_from(milliseconds).unwrap_or(TIMEOUT_MS_MAX);
        let fire = Closure::once(move || _ = fire.send(()));
        let id = call("setTimeout", fire.as_ref(), &milliseconds.into());
        Self {
            id,
            _callback: fire,
        }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        call("clearTimeout", &self.id, &JsValue::UNDEFINED);
    }
}

/// Calls a global function that exists in both windows and workers.
fn call(name: &str, first: &JsValue, second: &JsValue) -> JsValue {
    let global = js_sys::global();
    let function = Reflect::get(&global, &name.into()).and_then(JsCast::dyn_into::<Function>);
    let result = function.and_then(|function| function.call2(&global, first, second));
    result.expect("every browser has timers")
}
