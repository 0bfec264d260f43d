//! Live queries: a GET response as server-sent events, sent again whenever it changes.
//!
//! Clients with the same target and permissions form a [group], which is evaluated once for all of them. A [listener]
//! sends only the newest result when its client is ready, so a slow client queues nothing and blocks no other.
//! Under access rules the result depends on the user, so a group has only the listeners of one session.

mod budget;
mod group;
mod listener;
mod patch;
mod source;
mod subscriptions;

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, Session, SessionId};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::lock;
use tokio::sync::{Semaphore, watch};

use self::budget::{Budget, Limits};
use self::group::{Group, Latest};
pub use self::listener::listen;
pub use self::patch::PATCHES;
use self::source::Source;
pub use self::source::is_live;
pub use self::subscriptions::{DEPENDENCIES, Dependencies};
use crate::message::{Request, Response};
use crate::problem::Result;

/// The minimum interval between evaluations of a group.
const INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of concurrent evaluations of one identity.
const OWNER_EVALUATIONS_MAX: usize = EVALUATIONS_MAX / 8;
/// The maximum number of concurrent evaluations, which leaves threads for other requests.
const EVALUATIONS_MAX: usize = 32;

/// The live queries of a server. Clones share them.
#[derive(Clone)]
pub struct Live(Arc<Registry>);

/// The future of one evaluation.
pub type ResponseFuture = Pin<Box<dyn Future<Output = Response> + Send>>;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;
type Spawner = dyn Fn(Option<&Identity>, Task) + Send + Sync;
type Responder = dyn Fn(AsyncStorage, Request) -> ResponseFuture + Send + Sync;

struct Registry {
    /// The unrestricted storage handle.
    storage: AsyncStorage,
    respond: Box<Responder>,
    spawn: Box<Spawner>,
    groups: Mutex<Groups>,
    budget: Mutex<Budget>,
    permits: Semaphore,
    evaluations: AtomicU64,
}

type Groups = HashMap<QueryKey, Arc<watch::Sender<Latest>>>;

/// The key of a group: a request target and the permissions for evaluating it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct QueryKey {
    target: Arc<str>,
    /// `None` means unrestricted.
    permissions: Option<Permissions>,
    /// Set if the result depends on the identity. Each session has its own groups, since it is revoked by itself.
    session: Option<(Identity, Option<SessionId>)>,
}

impl QueryKey {
    /// Returns the owner's limits on groups and on bytes.
    const fn limits(&self) -> Limits {
        match self.session {
            Some(_) => Limits::USER,
            None => Limits::OWNER,
        }
    }
}

impl Live {
    /// Creates the registry. `storage` must be unrestricted, and is used to watch for changes. `respond` evaluates a
    /// request with a restricted handle, usually by [`respond`](crate::gateway::respond).
    ///
    /// `spawn` runs the task of a group. It gets the identity of the first listener, which is charged for the work.
    #[must_use]
    pub fn new(
        storage: AsyncStorage,
        respond: impl Fn(AsyncStorage, Request) -> ResponseFuture + Send + Sync + 'static,
        spawn: impl Fn(Option<&Identity>, Task) + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(Registry {
            storage,
            respond: Box::new(respond),
            spawn: Box::new(spawn),
            groups: Mutex::default(),
            budget: Mutex::default(),
            permits: Semaphore::new(EVALUATIONS_MAX),
            evaluations: AtomicU64::new(0),
        }))
    }

    /// Returns the number of evaluations so far.
    pub fn evaluations(&self) -> u64 {
        self.0.evaluations.load(Ordering::Relaxed)
    }

    /// Returns the number of groups.
    pub fn groups(&self) -> usize {
        lock(&self.0.groups).len()
    }

    /// Subscribes to the results of a query. Also returns whether this created the group.
    fn join(
        &self,
        key: &QueryKey,
        source: &Source,
        client: &AsyncStorage,
    ) -> Result<(watch::Receiver<Latest>, bool)> {
        let owner = client.session().and_then(Session::identity);
        let client = match (&key.permissions, &key.session) {
            (Some(permissions), None) => self
                .0
                .storage
                .with_effective_permissions(permissions.clone())
                .ok_or(Error::InvalidCredentials)?,
            _ => client.clone(),
        };
        let mut groups = lock(&self.0.groups);
        if let Some(latest) = groups.get(key) {
            let listener = latest.subscribe();
            // An error may be stale, and a client that receives one does not reconnect.
            let has_problem = listener
                .borrow()
                .as_ref()
                .is_some_and(|latest| latest.problem.is_some());
            if !has_problem {
                return Ok((listener, false));
            }
        }
        let reservation = lock(&self.0.budget).reserve(owner.cloned(), key.limits())?;
        let (latest, listener) = watch::channel(None);
        let latest = Arc::new(latest);
        groups.insert(key.clone(), Arc::clone(&latest));
        drop(groups);
        let group = Group {
            live: self.clone(),
            key: key.clone(),
            source: source.clone(),
            client,
            reservation,
            latest,
        };
        (self.0.spawn)(owner, Box::pin(group.run()));
        Ok((listener, true))
    }

    /// Removes a group without listeners. The lock keeps new ones from joining.
    fn remove_unused(&self, group: &Group) -> bool {
        let mut groups = lock(&self.0.groups);
        let is_unused = group.latest.receiver_count() == 0;
        if is_unused {
            remove(&mut groups, group);
        }
        is_unused
    }

    fn remove(&self, group: &Group) {
        remove(&mut lock(&self.0.groups), group);
    }
}

/// Removes a group, unless another has replaced it.
fn remove(groups: &mut Groups, group: &Group) {
    if let Some(latest) = groups.get(&group.key)
        && Arc::ptr_eq(latest, &group.latest)
    {
        groups.remove(&group.key);
    }
}

bonsaidb_core::internal::debug_fields!(self => Live { groups: self.groups() });
