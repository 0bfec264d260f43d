//! The revocation of pub/sub subscriptions when their session loses a permission or expires.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::permissions::bonsai::PubSubAction;
use bonsaidb_core::request::Needs;

use super::Principal;
use super::proof::has_passed;
use crate::jobs::Jobs;
use crate::sync::lock;

/// The subscribers whose permissions can change.
pub struct Subscriptions {
    listeners: Mutex<Vec<Weak<SessionSubscriber>>>,
    /// Whether a check for expired tokens is scheduled. It changes under the lock of `listeners`.
    is_checking_expiries: AtomicBool,
    jobs: Arc<Jobs>,
}

/// A subscriber that was made for a session.
pub(super) struct SessionSubscriber {
    pub principal: Arc<Principal>,
    pub database: String,
    pub relay: Relay,
    pub subscriber: u64,
}

impl SessionSubscriber {
    /// Cancels the subscriptions that are no longer permitted, and disconnects the subscriber if the session is
    /// revoked.
    fn check(&self) {
        if self.principal.is_revoked() {
            return self.relay.disconnect(self.subscriber);
        }
        let session = self.principal.session();
        self.relay.retain_topics(self.subscriber, |topic| {
            let topic = [topic.to_vec()];
            let needs = Needs::Topics(PubSubAction::SubscribeTo, &topic);
            needs.check(Some(session), &self.database).is_ok()
        });
    }
}

impl Subscriptions {
    pub fn new(jobs: Arc<Jobs>) -> Self {
        Self {
            listeners: Mutex::default(),
            is_checking_expiries: AtomicBool::new(false),
            jobs,
        }
    }

    pub(super) fn add(self: &Arc<Self>, listener: &Arc<SessionSubscriber>) {
        let mut listeners = lock(&self.listeners);
        if listeners.len().is_power_of_two() {
            listeners.retain(|listener| listener.strong_count() > 0);
        }
        listeners.push(Arc::downgrade(listener));
        if listener.principal.expiry().is_some()
            && !self.is_checking_expiries.swap(true, Ordering::Relaxed)
        {
            Arc::clone(self).check_expiries();
        }
    }

    /// Ends the subscriptions of expired tokens each second, for as long as a subscriber has a token that will expire.
    fn check_expiries(self: Arc<Self>) {
        Arc::clone(&self.jobs).spawn_at(Instant::now() + Duration::from_secs(1), move || {
            let listeners = lock(&self.listeners);
            let expiring = listeners
                .iter()
                .filter_map(Weak::upgrade)
                .filter(|listener| listener.principal.expiry().is_some());
            let (expired, waiting) =
                expiring.partition::<Vec<_>, _>(|listener| has_passed(listener.principal.expiry()));
            self.is_checking_expiries
                .store(!waiting.is_empty(), Ordering::Relaxed);
            drop(listeners);
            for listener in expired {
                listener.check();
            }
            if !waiting.is_empty() {
                self.check_expiries();
            }
        });
    }

    /// Rechecks all subscribers in the background, after a change of users, groups or roles.
    pub fn changed(&self) {
        let listeners = lock(&self.listeners);
        if !listeners.is_empty() {
            let listeners = listeners.clone();
            self.jobs.spawn(move || {
                for listener in listeners.iter().filter_map(Weak::upgrade) {
                    listener.check();
                }
            });
        }
    }
}
