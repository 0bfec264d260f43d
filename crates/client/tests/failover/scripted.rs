//! A test fixture: servers that speak the protocol in memory, and whose health and responses a test sets.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Poll;
use std::time::Duration;

use bonsaidb_client::internal::{Connect, Stream};
use bonsaidb_client::{Async, AsyncClient, Builder};
use bonsaidb_core::Error;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::circulate::Message;
use bonsaidb_core::internal::request::{Bookmark, Response};
use bonsaidb_wire::{
    Control, Delivery, Driver, Envelope, Event, Fault, Health, Limits, Side, Stamp, WriteNumber,
    decode, encode,
};
use tokio::time::{Instant, sleep, timeout};

/// A server that answers each request with its number.
#[derive(Clone, Debug)]
pub struct Scripted(u8, Arc<Mutex<Script>>);

#[derive(Debug, Default)]
pub struct Script {
    pub is_down: bool,
    pub is_frozen: bool,
    /// The duration of each request.
    pub delay: Duration,
    pub error: Option<Error>,
    pub requests: Vec<(Instant, Option<WriteNumber>)>,
    health: Health,
    watchers: Vec<(Arc<Driver>, u32)>,
    subscribers: Vec<(Arc<Driver>, u32)>,
}

pub fn cluster<const N: usize>() -> ([Scripted; N], AsyncClient) {
    let servers =
        std::array::from_fn(|number| Scripted(number.try_into().unwrap(), Arc::default()));
    let mut client = Builder::<Async>::over(Arc::new(servers[0].clone()));
    for server in &servers[1..] {
        client = client.with_connector(Arc::new(server.clone()));
    }
    (servers, client.build().unwrap())
}

fn push(streams: &[(Arc<Driver>, u32)], message: &impl serde::Serialize) {
    for (driver, id) in streams {
        let _ = driver.with(|connection| connection.push(*id, encode(message).unwrap()));
    }
}

impl Scripted {
    pub fn script(&self) -> MutexGuard<'_, Script> {
        self.1.lock().unwrap()
    }

    pub fn report(&self, health: Health) {
        self.script().health = health;
        push(&self.script().watchers, &health);
    }

    /// Delivers messages of one publisher, whose payloads are their numbers.
    pub fn deliver(&self, numbers: &[u8], is_late: bool) {
        for &number in numbers {
            let stamp = Some(Stamp {
                publisher: 1,
                number: number.into(),
                is_late,
            });
            let message = Message::raw(encode(&stamp).unwrap(), vec![number]);
            push(&self.script().subscribers, &Delivery { lost: 0, message });
        }
    }

    async fn serve(self, driver: Arc<Driver>, id: u32, body: Vec<u8>) {
        let envelope = decode::<Envelope<'_>>(&body).unwrap();
        let open = || {
            driver.with(|connection| connection.respond(id, Vec::new(), true));
            (Arc::clone(&driver), id)
        };
        match decode(envelope.operation)
            .ok()
            .filter(|_| envelope.database.is_none())
        {
            Some(Control::WatchHealth) => {
                let mut script = self.script();
                script.watchers.push(open());
                return push(&script.watchers, &script.health);
            }
            Some(Control::CreateStampedSubscriber(_)) => {
                return self.script().subscribers.push(open());
            }
            _ => self
                .script()
                .requests
                .push((Instant::now(), envelope.write)),
        }
        let delay = self.script().delay;
        sleep(delay).await;
        let mut response = encode(&Response::from(u64::from(self.0))).unwrap();
        if envelope.cluster.and(envelope.write).is_some() {
            response = encode(&(Bookmark::default(), response)).unwrap();
        }
        driver.with(|connection| match &self.script().error {
            Some(error) => connection.fault(id, encode(&Fault::from(error)).unwrap()),
            None => connection.respond(id, response, false),
        });
    }
}

#[async_trait]
impl Connect for Scripted {
    async fn connect(&self) -> Result<Box<dyn Stream>, bonsaidb_client::Error> {
        if self.script().is_down {
            return Err(bonsaidb_client::Error::transport(
                "pipe",
                "connection refused",
            ));
        }
        let ((near, far), server) = (tokio::io::duplex(1 << 16), self.clone());
        let driver = Arc::new(Driver::new(
            Side::Server,
            [self.0; 16],
            Limits::new(Side::Server),
        ));
        tokio::spawn(async move {
            let mut io = pin!(driver.run(far, |event| {
                if let Event::Request(id, body) = event {
                    tokio::spawn(server.clone().serve(Arc::clone(&driver), id, body));
                }
            }));
            let mut io = poll_fn(|context| {
                if server.script().is_frozen {
                    Poll::Pending
                } else {
                    io.as_mut().poll(context)
                }
            });
            while timeout(Duration::from_millis(50), &mut io).await.is_err() {}
        });
        Ok(Box::new(near))
    }
}
