//! Live answers: the one of now, and another one whenever it changes.
//!
//! Those who ask the same and may do the same are one [group], whose answer is made once, however many they are. A
//! [listener] takes the newest one when its client has room for it, so a slow one keeps nothing and holds up nothing.

mod followers;
mod group;
mod listener;
mod source;

use std::collections::HashMap;
use std::fmt::{self, Debug};
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bonsaidb_core::connection::Identity;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::AsyncStorage;
use tokio::sync::{Semaphore, watch};

use self::followers::Followers;
use self::group::{Group, Latest};
pub use self::listener::listen;
use self::source::Source;
pub use self::source::is_live;
use crate::message::{Request, Response};
use crate::problem::Problem;

/// How long it takes at least from one answer to the next.
const INTERVAL: Duration = Duration::from_millis(100);
/// How many different questions there may be.
const GROUPS_MAX: usize = 10_000;
/// How much memory answers may take when another question comes.
const BYTES_MAX: usize = 256 << 20;
/// The share of one identity, and of all clients without a login, in the memory and in the answers made at once.
const SHARE_BYTES: usize = BYTES_MAX / 4;
const SHARE_EVALUATIONS: usize = EVALUATIONS_MAX / 8;
const SHARE_GROUPS: usize = GROUPS_MAX / 2;
/// How many answers are made at once. Other requests need threads, too.
const EVALUATIONS_MAX: usize = 32;

/// Makes the answers that clients listen to. A server has one for all of them; clones are the same.
#[derive(Clone)]
pub struct Live(Arc<Shared>);

/// An answer in the making.
pub type Answering = Pin<Box<dyn Future<Output = Response> + Send>>;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;
type Spawner = dyn Fn(Option<&Identity>, Task) + Send + Sync;
type Answerer = dyn Fn(AsyncStorage, Request) -> Answering + Send + Sync;

struct Shared {
    /// It may do everything.
    storage: AsyncStorage,
    answer: Box<Answerer>,
    spawn: Box<Spawner>,
    groups: Mutex<Groups>,
    shares: Mutex<HashMap<Owner, Weak<Share>>>,
    followers: Followers,
    /// What the newest answers take.
    bytes: AtomicUsize,
    turns: Semaphore,
    evaluations: AtomicU64,
}

type Groups = HashMap<Question, Arc<watch::Sender<Latest>>>;

/// The identity that has begun a group.
type Owner = Option<Identity>;

/// What the groups of one owner take. Each of them holds a reference.
pub struct Share {
    bytes: AtomicUsize,
    turns: Semaphore,
}

fn too_many() -> Problem {
    Problem::new(
        503,
        "too-many-live-answers",
        "too many different live answers are listened to: try again later",
    )
}

/// What is asked, and what it is answered with.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Question {
    target: Arc<str>,
    /// Everything is allowed without.
    permissions: Option<Permissions>,
}

impl Live {
    /// Has changes heard of by a `storage` that may do everything. `answer` is called with one that may do what the clients
    /// may, and has [`answer`](crate::answer) do the rest, with what the server gives to all of them.
    ///
    /// `spawn` runs the task that makes one answer again and again. It gets the identity that asked first, to charge the work to.
    #[must_use]
    pub fn new(
        storage: AsyncStorage,
        answer: impl Fn(AsyncStorage, Request) -> Answering + Send + Sync + 'static,
        spawn: impl Fn(Option<&Identity>, Task) + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(Shared {
            storage,
            answer: Box::new(answer),
            spawn: Box::new(spawn),
            groups: Mutex::default(),
            shares: Mutex::default(),
            followers: Followers::default(),
            bytes: AtomicUsize::new(0),
            turns: Semaphore::new(EVALUATIONS_MAX),
            evaluations: AtomicU64::new(0),
        }))
    }

    /// Returns how many answers were made until now, each for all who listen to it.
    #[must_use]
    pub fn evaluations(&self) -> u64 {
        self.0.evaluations.load(Ordering::Relaxed)
    }

    /// Returns how many different answers are listened to.
    #[must_use]
    pub fn groups(&self) -> usize {
        self.lock().len()
    }

    fn lock(&self) -> MutexGuard<'_, Groups> {
        let groups = self.0.groups.lock();
        groups.unwrap_or_else(PoisonError::into_inner)
    }

    /// Has a listener hear the answers to a question. Returns whether the first one is yet to be begun.
    fn join(
        &self,
        question: &Question,
        source: &Source,
        owner: Option<&Identity>,
    ) -> Result<(watch::Receiver<Latest>, bool), Problem> {
        let mut groups = self.lock();
        if let Some(latest) = groups.get(question) {
            let listener = latest.subscribe();
            // A problem may be over by now, and a client that is told of one does not come back.
            let has_problem = listener
                .borrow()
                .as_ref()
                .is_some_and(|latest| latest.problem.is_some());
            if !has_problem {
                return Ok((listener, false));
            }
        }
        let share = self.share(owner.cloned());
        if groups.len() >= GROUPS_MAX
            || Arc::strong_count(&share) > SHARE_GROUPS
            || self.0.bytes.load(Ordering::Relaxed) > BYTES_MAX
        {
            return Err(too_many());
        }
        let (latest, listener) = watch::channel(None);
        let latest = Arc::new(latest);
        groups.insert(question.clone(), Arc::clone(&latest));
        drop(groups);
        let group = Group {
            live: self.clone(),
            question: question.clone(),
            source: source.clone(),
            share,
            latest,
        };
        (self.0.spawn)(owner, Box::pin(group.run()));
        Ok((listener, true))
    }

    fn share(&self, owner: Owner) -> Arc<Share> {
        let mut shares = self.0.shares.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(share) = shares.get(&owner).and_then(Weak::upgrade) {
            return share;
        }
        if shares.len().is_power_of_two() {
            shares.retain(|_, share| share.strong_count() > 0);
        }
        let share = Arc::new(Share {
            bytes: AtomicUsize::new(0),
            turns: Semaphore::new(SHARE_EVALUATIONS),
        });
        shares.insert(owner, Arc::downgrade(&share));
        share
    }

    /// Ends a group if no listener is left. None can join it meanwhile.
    fn remove_unused(&self, group: &Group) -> bool {
        let mut groups = self.lock();
        let is_unused = group.latest.receiver_count() == 0;
        if is_unused {
            remove(&mut groups, group);
        }
        is_unused
    }

    fn remove(&self, group: &Group) {
        remove(&mut self.lock(), group);
    }
}

/// Removes a group, unless another one has taken its place.
fn remove(groups: &mut Groups, group: &Group) {
    if let Some(latest) = groups.get(&group.question)
        && Arc::ptr_eq(latest, &group.latest)
    {
        groups.remove(&group.question);
    }
}

impl Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Live")
            .field("groups", &self.groups())
            .finish_non_exhaustive()
    }
}
