//! The in-memory network between simulated machines, which behaves like TCP. Each connection keeps its order, and
//! connections overtake each other. A cut link loses nothing: its bytes arrive after the cut, even if their sender has
//! given up by then.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::simulation::runtime::{chance, up_to_ms};

const RETRANSMISSION_MS_MAX: u64 = 400;

/// The indexes of a sending and a receiving machine.
pub(super) type Link = (usize, usize);

/// One end of a connection: the number of its outgoing pipe, and its incoming bytes.
pub(super) type End = (usize, UnboundedReceiver<Vec<u8>>);

/// The time, link and hash of each delivery.
pub(super) type Trace = Vec<(Duration, Link, u64)>;

#[derive(Default)]
pub(super) struct Network {
    pub now: Duration,
    pub cuts: BTreeSet<Link>,
    pub delay_ms_max: u64,
    /// The least delay of a segment.
    pub latency: Duration,
    /// The inverse bandwidth of each connection.
    pub time_per_byte: Duration,
    /// The percentage of segments that need a retransmission.
    pub loss_percent: usize,
    /// The machines without power, which do not even refuse connections.
    pub silent: BTreeSet<usize>,
    pub listeners: BTreeMap<usize, UnboundedSender<(usize, End)>>,
    pub trace: Trace,
    /// The two directions of a connection differ in the lowest bit of their numbers.
    pipes: Vec<Pipe>,
    /// The pipes with segments in flight, by the arrival of their first.
    arrivals: BTreeSet<(Duration, usize)>,
}

/// One direction of a connection.
struct Pipe {
    link: Link,
    in_flight: VecDeque<(Duration, Segment)>,
    is_writable: bool,
    reader: Option<UnboundedSender<Vec<u8>>>,
}

enum Segment {
    Open(End),
    Data(Vec<u8>),
    Close,
}

impl Network {
    /// Begins a connection. An empty chunk arrives once it is established.
    pub fn connect(&mut self, (from, to): Link) -> End {
        let there = self.pipes.len();
        let [far, near] = [(from, to), (to, from)].map(|link| {
            let (reader, received) = unbounded_channel();
            self.pipes.push(Pipe {
                link,
                in_flight: VecDeque::new(),
                is_writable: true,
                reader: Some(reader),
            });
            received
        });
        self.send(there, Segment::Open((there ^ 1, far)));
        (there, near)
    }

    /// Returns false if the pipe is closed.
    pub fn write(&mut self, pipe: usize, bytes: &[u8]) -> bool {
        let is_writable = self.pipes[pipe].is_writable;
        if is_writable {
            self.send(pipe, Segment::Data(bytes.to_vec()));
        }
        is_writable
    }

    pub fn close(&mut self, pipe: usize) {
        if std::mem::take(&mut self.pipes[pipe].is_writable) {
            self.send(pipe, Segment::Close);
        }
    }

    /// Breaks the connections of a machine, which loses the bytes that it has in flight.
    pub fn reset(&mut self, host: usize) {
        for number in 0..self.pipes.len() {
            let pipe = &mut self.pipes[number];
            if pipe.link.0 == host && pipe.reader.is_some() {
                pipe.in_flight.clear();
                pipe.is_writable = false;
                self.send(number, Segment::Close);
            }
        }
    }

    fn send(&mut self, pipe: usize, segment: Segment) {
        let mut arrival = self.now + self.latency + up_to_ms(self.delay_ms_max);
        if chance(self.loss_percent) {
            arrival += up_to_ms(RETRANSMISSION_MS_MAX);
        }
        let in_flight = &mut self.pipes[pipe].in_flight;
        if let Segment::Data(bytes) = &segment
            && !self.time_per_byte.is_zero()
        {
            arrival = in_flight
                .back()
                .map_or(arrival, |(last, _)| arrival.max(*last))
                + self.time_per_byte * bytes.len().try_into().unwrap();
        }
        if in_flight.is_empty() {
            self.arrivals.insert((arrival, pipe));
        }
        in_flight.push_back((arrival, segment));
    }

    pub fn next_arrival(&self) -> Option<Duration> {
        Some(self.arrivals.first()?.0)
    }

    /// Lets time pass, and delivers the segments that are due.
    pub fn advance(&mut self, time: Duration) {
        self.now += time;
        while self
            .next_arrival()
            .is_some_and(|arrival| arrival <= self.now)
        {
            let (_, number) = self.arrivals.pop_first().unwrap();
            let Pipe {
                link, in_flight, ..
            } = &mut self.pipes[number];
            if self.cuts.contains(link)
                || self.silent.contains(&link.0)
                || self.silent.contains(&link.1)
            {
                self.arrivals
                    .insert((self.now + up_to_ms(RETRANSMISSION_MS_MAX), number));
            } else if let Some((_, segment)) = in_flight.pop_front() {
                self.arrivals
                    .extend(in_flight.front().map(|(arrival, _)| (*arrival, number)));
                self.deliver(number, segment);
            }
        }
    }

    fn deliver(&mut self, number: usize, segment: Segment) {
        let pipe = &mut self.pipes[number];
        match segment {
            Segment::Open(end) => {
                let listener = self.listeners.get(&pipe.link.1);
                if listener.is_some_and(|listener| listener.send((pipe.link.0, end)).is_ok()) {
                    self.write(number ^ 1, &[]);
                } else {
                    self.close(number ^ 1);
                }
            }
            Segment::Data(bytes) => {
                let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&bytes);
                self.trace.push((self.now, pipe.link, hash));
                let _ = pipe.reader.as_ref().map(|reader| reader.send(bytes));
            }
            Segment::Close => pipe.reader = None,
        }
    }
}
