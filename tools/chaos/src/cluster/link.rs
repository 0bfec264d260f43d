//! The emulation of one direction between two nodes: a FIFO queue that delays and drops packets.

use std::process::Command;
use std::sync::mpsc::{self, SyncSender};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{fs, thread};

use super::command::output;

/// A full queue drops packets, as a router does. This size carries 1 Gbit/s at a delay of 200 ms.
pub const QUEUE_PACKETS: u16 = 16_384;

/// The faults of a link. The default has none.
#[derive(Clone, Copy, Debug, Default)]
pub struct Impairment {
    /// The one-way delay.
    pub delay: Duration,
    /// The limit of a further, random delay. No packet overtakes another.
    pub jitter: Duration,
    pub loss_percent: u8,
}

impl Impairment {
    pub fn round_trip_ms(milliseconds: u64) -> Self {
        Self {
            delay: Duration::from_millis(milliseconds) / 2,
            ..Self::default()
        }
    }
}

#[derive(Clone, Copy, Default)]
pub struct LinkState {
    pub impairment: Impairment,
    pub is_cut: bool,
}

/// Dropping it ends its thread, after the queued packets.
pub struct Link {
    state: Mutex<LinkState>,
    queue: SyncSender<(Instant, Vec<u8>)>,
}

impl Link {
    pub fn new(mut deliver: impl FnMut(&[u8]) + Send + 'static) -> Self {
        let (queue, packets) = mpsc::sync_channel::<(Instant, Vec<u8>)>(QUEUE_PACKETS.into());
        spawn_real_time(move || {
            for (due, packet) in packets {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                deliver(&packet);
            }
        });
        Self {
            state: Mutex::default(),
            queue,
        }
    }

    /// A change applies to the packets that are sent after it.
    pub fn state(&self) -> MutexGuard<'_, LinkState> {
        self.state.lock().expect("no holder of the lock panics")
    }

    pub fn send(&self, packet: &[u8]) {
        let LinkState { impairment, is_cut } = *self.state();
        if !is_cut && fastrand::u8(..100) >= impairment.loss_percent {
            let delay = impairment.delay + impairment.jitter.mul_f64(fastrand::f64());
            let _ = self
                .queue
                .try_send((Instant::now() + delay, packet.to_vec()));
        }
    }
}

/// Starts a thread with real-time priority if that is permitted, so that busy servers do not add to the delay.
pub fn spawn_real_time(run: impl FnOnce() + Send + 'static) {
    thread::spawn(|| {
        if let Ok(task) = fs::read_link("/proc/thread-self") {
            let _ = output(
                Command::new("chrt")
                    .args(["--fifo", "--pid", "1"])
                    .args(task.file_name()),
            );
        }
        run();
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 100 numbered packets in each state. Returns the numbers that arrive, and when.
    fn arrivals(states: &[(Impairment, bool)]) -> Vec<(u8, Duration)> {
        let (begin, (sender, received)) = (Instant::now(), mpsc::channel());
        let link = Link::new(move |packet| sender.send((packet[0], begin.elapsed())).unwrap());
        for (&(impairment, is_cut), first) in states.iter().zip([0, 100]) {
            *link.state() = LinkState { impairment, is_cut };
            (first..first + 100).for_each(|number| link.send(&[number]));
        }
        drop(link);
        received.iter().collect()
    }

    #[test]
    fn packets_keep_their_order_when_the_delay_varies() {
        let slow = Impairment {
            jitter: Duration::from_millis(20),
            ..Impairment::round_trip_ms(400)
        };
        let arrivals = arrivals(&[(slow, false), (Impairment::default(), false)]);
        assert!(arrivals.iter().map(|(number, _)| *number).eq(0..200));
        assert!(arrivals[0].1 >= slow.delay);
        assert!(arrivals[199].1 < slow.delay * 50, "delays must overlap");
    }

    #[test]
    fn a_cut_drops_all_packets_and_loss_drops_some() {
        let lossy = Impairment {
            loss_percent: 50,
            ..Impairment::default()
        };
        let arrivals = arrivals(&[(Impairment::default(), true), (lossy, false)]);
        assert!(arrivals[0].0 >= 100);
        assert!((10..90).contains(&arrivals.len()));
    }
}
