//! The revocation of pub/sub subscriptions when their session loses a permission or expires.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core::circulate::Relay;
use bonsaidb_core::internal::request::Needs;
use bonsaidb_core::permissions::bonsai::PubSubAction;

use super::Principal;
use super::proof::has_expired;
use crate::jobs::Jobs;
use crate::sync::lock;

/// The subscribers whose permissions can change.
pub struct Subscriptions {
    subscribers: Mutex<Vec<Weak<SessionSubscriber>>>,
    /// Whether a check for expired tokens is scheduled. It changes under the lock of `subscribers`.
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
            subscribers: Mutex::default(),
            is_checking_expiries: AtomicBool::new(false),
            jobs,
        }
    }

    pub(super) fn add(self: &Arc<Self>, entry: &Arc<SessionSubscriber>) {
        let mut subscribers = lock(&self.subscribers);
        if subscribers.len().is_power_of_two() {
            subscribers.retain(|entry| entry.strong_count() > 0);
        }
        subscribers.push(Arc::downgrade(entry));
        if entry.principal.expiry().is_some()
            && !self.is_checking_expiries.swap(true, Ordering::Relaxed)
        {
            Arc::clone(self).check_expiries();
        }
    }

    /// Ends the subscriptions of expired tokens each second, for as long as a subscriber has a token that will expire.
    fn check_expiries(self: Arc<Self>) {
        let (this, due) = (Arc::clone(&self), Instant::now() + Duration::from_secs(1));
        let is_queued = this.jobs.spawn_at(due, move || {
            let subscribers = lock(&self.subscribers);
            let expiring = subscribers
                .iter()
                .filter_map(Weak::upgrade)
                .filter(|entry| entry.principal.expiry().is_some());
            let (expired, waiting) =
                expiring.partition::<Vec<_>, _>(|entry| has_expired(entry.principal.expiry()));
            self.is_checking_expiries
                .store(!waiting.is_empty(), Ordering::Relaxed);
            drop(subscribers);
            for entry in expired {
                entry.check();
            }
            if !waiting.is_empty() {
                self.check_expiries();
            }
        });
        if !is_queued {
            this.is_checking_expiries.store(false, Ordering::Relaxed);
        }
    }

    /// Rechecks all subscribers in the background, after a change of users, groups or roles.
    pub fn changed(self: &Arc<Self>) {
        if !lock(&self.subscribers).is_empty() {
            let this = Arc::clone(self);
            self.jobs.spawn(move || this.check_all());
        }
    }

    /// Rechecks all subscribers.
    pub fn check_all(&self) {
        let subscribers = lock(&self.subscribers).clone();
        for entry in subscribers.iter().filter_map(Weak::upgrade) {
            entry.check();
        }
    }
}
