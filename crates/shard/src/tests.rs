//! Tests that count the round trips of reads, on empty shards that respond in the poll after their request.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use std::{mem, thread};

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::admin::{Admin, Database, database::ByName};
use bonsaidb_core::connection::{AccessPolicy, Range, Sort};
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::find::Explanation;
use bonsaidb_core::internal::request::page::{AsyncPages, Page, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::query::{Aggregate, Group, GroupLevel, Projection, Query};
use bonsaidb_core::internal::request::query::{SearchQuery, SearchStatistics};
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{AsyncService, Request, Response, block_on};
use bonsaidb_core::schema::{Collection, Schema, Schematic, View};

use crate::combine::Partial;
use crate::{Sharded, Shards};

#[derive(Clone)]
struct Remote {
    count: u16,
    concurrency: u16,
    schematic: Arc<Schematic>,
    in_flight: Arc<Mutex<Vec<Waker>>>,
}

impl Remote {
    async fn round_trip(&self) {
        let mut is_sent = false;
        poll_fn(|context| {
            if mem::replace(&mut is_sent, true) {
                return Poll::Ready(());
            }
            self.in_flight.lock().unwrap().push(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

#[async_trait]
impl Shards for Remote {
    fn name(&self) -> &'static str {
        "remote"
    }

    fn count(&self) -> u16 {
        self.count
    }

    fn concurrency(&self) -> u16 {
        self.concurrency
    }

    fn schematic(&self) -> &Arc<Schematic> {
        &self.schematic
    }

    fn token(&self) -> Option<WriteToken> {
        None
    }

    async fn open(&self, _: u16) -> Result<Box<dyn AsyncService>> {
        Ok(Box::new(self.clone()))
    }

    async fn offload(&self, work: Box<dyn FnOnce() + Send>) -> Result<()> {
        work();
        Ok(())
    }
}

#[async_trait]
impl AsyncService for Remote {
    async fn call(&self, request: Request) -> Result<Response> {
        self.round_trip().await;
        Ok(match request {
            Request::GetMultiple(..) => Vec::<OwnedDocument>::new().into(),
            Request::Select(_) => Page::default().into(),
            Request::Aggregate(..) => Vec::<Group>::new().into(),
            Request::Explain(..) => Explanation::default().into(),
            Request::Reduce(..) => Vec::<Partial>::new().into(),
            Request::IdCounter(_) => Response::Id(None),
            Request::PinSearch(..) => SearchStatistics::default().into(),
            _ => Response::Number(0),
        })
    }

    async fn scan(&self, _: Selection, _: usize) -> Result<Box<dyn AsyncPages>> {
        self.round_trip().await;
        Ok(Box::new(self.clone()))
    }
}

#[async_trait]
impl AsyncPages for Remote {
    async fn next_page(&mut self) -> Result<Option<Page>> {
        Ok(None)
    }
}

/// Returns the number of requests in each round trip.
fn round_trips(count: u16, concurrency: u16, request: Request) -> Vec<usize> {
    let remote = Remote {
        count,
        concurrency,
        schematic: Arc::new(Admin::schematic().unwrap()),
        in_flight: Arc::default(),
    };
    let (sharded, mut rounds) = (Sharded(&remote), Vec::new());
    let mut call = pin!(sharded.call(request));
    while call
        .as_mut()
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_pending()
    {
        let sent = mem::take(&mut *remote.in_flight.lock().unwrap());
        rounds.push(sent.len());
        sent.into_iter().for_each(Waker::wake);
    }
    rounds
}

fn view() -> ViewQuery {
    ViewQuery::new(&ByName.view_name(), None, AccessPolicy::UpdateBefore)
}

#[test]
fn a_read_takes_one_round_trip_within_the_limit_of_concurrency() {
    let (name, query) = (Database::collection_name, || {
        Query::new(Database::collection_name())
    });
    for request in [
        Request::GetMultiple(name(), (0..1_000).map(DocumentId::from_u64).collect()),
        Request::count(&name(), &Range::default()),
        Request::IdCounter(name()),
        Request::Select(view().select(Sort::Ascending, None, false)),
        Request::Select(query().select(Projection::Documents)),
        Request::Aggregate(Box::new(query()), Aggregate::Count.into()),
        Request::Explain(Box::new(query()), None),
    ] {
        assert_eq!(round_trips(64, 64, request.clone()), [64], "{request:?}");
        assert_eq!(round_trips(10, 4, request), [4, 4, 2]);
    }
    assert_eq!(
        round_trips(64, 64, Request::Reduce(view(), GroupLevel::None)),
        [128]
    );
    assert_eq!(
        round_trips(33, 64, Request::Reduce(view(), GroupLevel::Key)),
        [16, 16, 1]
    );
}

#[test]
fn only_the_first_page_of_a_search_takes_two_round_trips() {
    let mut query = Query::new(Database::collection_name());
    query.search = Some(Box::new(SearchQuery::new("word")));
    let rows = |query: &Query| Request::Select(query.clone().select(Projection::Documents));
    assert_eq!(round_trips(8, 8, rows(&query)), [8, 8]);
    let count = Request::Aggregate(Box::new(query.clone()), Aggregate::Count.into());
    assert_eq!(round_trips(8, 8, count), [8]);
    query.after = Page::default().token(&[]).to_string();
    assert_eq!(round_trips(8, 8, rows(&query)), [8]);
}

/// One shard responds while the opening of another one parks the thread of a blocking caller.
#[test]
fn a_blocking_caller_loses_no_wake_up() {
    let (done, finished) = std::sync::mpsc::channel();
    let mut is_polled = false;
    let call = poll_fn(move |context| {
        if mem::replace(&mut is_polled, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        thread::park_timeout(Duration::ZERO);
        Poll::Pending
    });
    thread::spawn(move || {
        block_on(call);
        done.send(())
    });
    finished.recv_timeout(Duration::from_secs(30)).unwrap();
}
