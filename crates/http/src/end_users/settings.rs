//! The public configuration of sign-up.

use std::time::Duration;

use bonsaidb_core::schema::{Collection, CollectionName, Schematic};
use bonsaidb_local::config::StorageConfiguration;
use bonsaidb_local::internal::Limits;
use bonsaidb_server::{Backend, ServerConfiguration};
use tokio::sync::{mpsc, oneshot};

use super::record::EndUser;

/// The settings of sign-up, for [`enable_sign_up`](crate::HttpExt::enable_sign_up). The default has no profiles.
#[derive(Clone, Debug)]
#[must_use]
pub struct SignUp {
    pub(super) profile: Option<CollectionName>,
    pub(super) requires_verification: bool,
    pub(super) password_length_min: usize,
    pub(super) per_address_hourly: u32,
    pub(super) total_hourly: u32,
    pub(super) users_max: u64,
    pub(super) limits: Limits,
    pub(super) reset_lifetime: Duration,
    pub(super) verification_lifetime: Duration,
    /// The age at which other nodes resolve an unfinished sign-up.
    pub(super) takeover_after: Duration,
    pub(super) breakpoints: Option<Breakpoints>,
}

/// A sign-up reports each step here, and waits until the sender is dropped.
type Breakpoints = mpsc::UnboundedSender<(SignUpStep, oneshot::Sender<()>)>;

/// A commit of a sign-up, at which a test injects a fault.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignUpStep {
    Reserved,
    ProfileStored,
    Activated,
}

impl Default for SignUp {
    fn default() -> Self {
        Self {
            profile: None,
            requires_verification: false,
            password_length_min: 8,
            per_address_hourly: 20,
            total_hourly: 1_000,
            users_max: 1_000_000,
            limits: Limits {
                stored_bytes: 100 << 20,
                documents: 100_000,
                document_bytes: 1 << 20,
                writes_per_minute: 1_200,
            },
            reset_lifetime: Duration::from_secs(60 * 60),
            verification_lifetime: Duration::from_secs(3 * 24 * 60 * 60),
            takeover_after: Duration::from_secs(30),
            breakpoints: None,
        }
    }
}

impl SignUp {
    /// Gives each end user a document of `C`, whose id is the user's id. `C` must not have a natural id.
    ///
    /// Its validator runs as the new user. Its `create` rule does not apply.
    pub fn with_profile<C: Collection<PrimaryKey = u64>>() -> Self {
        Self {
            profile: Some(C::collection_name()),
            ..Self::default()
        }
    }

    /// Refuses logins until the email address is verified, and deletes accounts whose first link expires unused.
    pub const fn require_verification(mut self) -> Self {
        self.requires_verification = true;
        self
    }

    /// Sets the least number of characters in a password. The default is 8.
    pub const fn password_length_min(mut self, characters: usize) -> Self {
        self.password_length_min = characters;
        self
    }

    /// Limits the sign-ups that a node accepts from one IP address in an hour, and likewise its requests for mail. The default is 20.
    pub const fn per_address_hourly(mut self, limit: u32) -> Self {
        self.per_address_hourly = limit;
        self
    }

    /// Limits the sign-ups that a node accepts in an hour. The default is 1,000.
    pub const fn total_hourly(mut self, limit: u32) -> Self {
        self.total_hourly = limit;
        self
    }

    /// Limits the number of end users. The default is a million. Zero closes sign-up, and keeps existing accounts working.
    pub const fn users_max(mut self, limit: u64) -> Self {
        self.users_max = limit;
        self
    }

    /// Limits the bytes that one user stores in a database with access rules: ids, contents and attachments, before compression. The
    /// default is 100 MiB.
    ///
    /// A document counts for the last end user who has inserted or enlarged it. An update by a validator leaves it with the same user,
    /// and fails at that user's limit. All anonymous clients count as one user.
    /// Each shard allows its share of each limit but the size of a document.
    pub const fn stored_bytes_max(mut self, bytes: u64) -> Self {
        self.limits.stored_bytes = bytes;
        self
    }

    /// Limits the documents of one user. An attachment is one, and one more for each 64 KiB. The default is 100,000.
    pub const fn documents_max(mut self, limit: u64) -> Self {
        self.limits.documents = limit;
        self
    }

    /// Limits the size to which a user makes a document grow. The default is 1 MiB.
    pub const fn document_bytes_max(mut self, bytes: u64) -> Self {
        self.limits.document_bytes = bytes;
        self
    }

    /// Limits the writes of one user: so many at once, and then as many a minute. The default is 1,200, and the least is 1.
    ///
    /// A transaction is one write, and one more for each 100 documents and each 256 KiB that it stores. Deletions do not count.
    pub const fn writes_per_minute(mut self, limit: u32) -> Self {
        self.limits.writes_per_minute = limit;
        self
    }

    /// Sets how long a link for a new password works. The default is an hour.
    pub const fn reset_lifetime(mut self, lifetime: Duration) -> Self {
        self.reset_lifetime = lifetime;
        self
    }

    /// Sets how long a link that verifies an address works. The default is three days.
    pub const fn verification_lifetime(mut self, lifetime: Duration) -> Self {
        self.verification_lifetime = lifetime;
        self
    }

    #[doc(hidden)] // for fault injection
    pub fn with_faults(self, breakpoints: Breakpoints, takeover_after: Duration) -> Self {
        Self {
            breakpoints: Some(breakpoints),
            takeover_after,
            ..self
        }
    }
}

/// The configuration of a storage with end users.
pub trait EndUsersExt {
    /// Adds the collection of end users to the admin database. Every program that writes to the storage needs it from then on.
    #[must_use]
    fn with_end_users(self) -> Self;
}

impl EndUsersExt for StorageConfiguration {
    fn with_end_users(mut self) -> Self {
        self.extend_admin = Schematic::define_collection::<EndUser>;
        self
    }
}

impl<B: Backend> EndUsersExt for ServerConfiguration<B> {
    fn with_end_users(mut self) -> Self {
        self.storage = self.storage.with_end_users();
        self
    }
}
