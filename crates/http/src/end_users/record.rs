//! The stored record of an end user, and its indexes. Times are seconds since the Unix epoch.

use std::time::{Duration, UNIX_EPOCH};

use bonsaidb_core::admin::User;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::document::{CollectionDocument, Emit, KeyId};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, ReduceResult, View, ViewMapResult, ViewMappedValue, ViewSchema,
};
use serde::{Deserialize, Serialize};

use super::policy::skeleton;

pub type Record = CollectionDocument<EndUser>;

/// The part of an account that `User` lacks. It has the same id.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "end-users", authority = "bonsaidb")]
#[collection(views = [BySkeleton, ByVerifiedEmail, ByIdentity, ByText, ByDueTime])]
#[collection(encryption_key = Some(KeyId::Master), encryption_optional)]
pub struct EndUser {
    /// Any deletion of the user clears this, which frees the name and the address, and makes the record due.
    #[references(User, on_delete = clear)]
    pub user: Option<u64>,
    pub state: State,
    pub name: String,
    pub created_at: u64,
    /// The time at which recovery next examines the record.
    pub due_at: Option<u64>,
    /// The password hash, until the user may log in.
    pub withheld_hash: Option<SensitiveString>,
    pub verified_email: Option<String>,
    /// An address that awaits verification. Several users may claim the same one.
    pub claimed_email: Option<String>,
    /// The time of that claim, rounded up, if it came after the sign-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claimed_at: Option<u64>,
    pub verification: Option<Link>,
    pub reset: Option<Link>,
    /// Whether staff have withheld the password.
    #[serde(default)]
    pub is_suspended: bool,
    /// The issuer and the subject of each account at a provider that logs in as this user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<(String, String)>,
    /// The permission to add one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub linking: Option<Link>,
    /// The issuer whose address the account follows, until the user verifies another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_issuer: Option<String>,
    /// The fingerprint of the last session that a provider has begun, and its time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider_login: Option<(u128, u64)>,
    /// The documents that an unverified user paid for after the sign-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initial_documents: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// This node has reserved the name, and may have stored the profile.
    Reserved {
        node: Option<u64>,
    },
    /// The user may log in after verifying an address.
    Unverified,
    Active,
    /// The sign-up was rolled back, but the insert of its profile may still arrive.
    Aborted,
    /// A tombstone, which prevents the reuse of the id.
    #[default]
    Deleted,
}

/// A link that was sent by mail.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Link {
    /// The fingerprint of its secret.
    pub secret_hash: u128,
    /// The fingerprint of the password hash at its issue. A new password invalidates the link.
    pub password: u128,
    pub expires_at: u64,
}

impl EndUser {
    /// Returns the verified address, or else the claimed one.
    pub fn email(&self) -> Option<&str> {
        self.verified_email
            .as_deref()
            .or(self.claimed_email.as_deref())
    }

    pub fn claim_time(&self) -> u64 {
        self.claimed_at.unwrap_or(self.created_at)
    }

    pub const fn is_signed_up(&self) -> bool {
        self.user.is_some() && matches!(self.state, State::Unverified | State::Active)
    }

    pub const fn due_time(&self) -> Option<u64> {
        match (self.state, self.user) {
            (State::Reserved { .. }, _) | (State::Unverified | State::Active, None) => Some(0),
            _ => self.due_at,
        }
    }
}

/// The names that are in use or reserved, and their count.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EndUser, name = "by-skeleton", key = String, value = u64)]
#[view_schema(policy = Unique)]
pub struct BySkeleton;

impl CollectionMapReduce for BySkeleton {
    fn map<'doc>(&self, Record { header, contents }: Record) -> ViewMapResult<'doc, Self> {
        let keys = contents.user.iter().map(|_| skeleton(&contents.name));
        keys.map(|key| header.emit_key_and_value(key, 1)).collect()
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

/// The verified addresses, in lower case.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EndUser, name = "by-verified-email", key = String)]
#[view_schema(policy = Unique)]
pub struct ByVerifiedEmail;

impl CollectionMapReduce for ByVerifiedEmail {
    fn map<'doc>(&self, Record { header, contents }: Record) -> ViewMapResult<'doc, Self> {
        let emails = contents.user.and(contents.verified_email).into_iter();
        emails
            .map(|email| header.emit_key(email.to_ascii_lowercase()))
            .collect()
    }
}

/// The accounts at providers.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EndUser, name = "by-identity", key = (String, String))]
#[view_schema(policy = Unique)]
pub struct ByIdentity;

impl CollectionMapReduce for ByIdentity {
    fn map<'doc>(&self, Record { header, contents }: Record) -> ViewMapResult<'doc, Self> {
        let identities = contents
            .identities
            .into_iter()
            .filter(|_| contents.user.is_some());
        identities
            .map(|identity| header.emit_key(identity))
            .collect()
    }
}

/// Names and addresses for prefix searches, and their count. Equal addresses sort by the time of their claim.
/// The id makes each key distinct, so that it can begin a page.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EndUser, name = "by-text", key = String, value = u64)]
#[view_schema(version = 1)]
pub struct ByText;

impl CollectionMapReduce for ByText {
    fn map<'doc>(&self, Record { header, contents }: Record) -> ViewMapResult<'doc, Self> {
        let texts = contents.email().into_iter().chain([&*contents.name]);
        let time = contents.claim_time();
        texts
            .filter(|_| contents.is_signed_up())
            .map(|text| {
                header.emit_key_and_value(format!("{} {time:020} {}", text_key(text), header.id), 1)
            })
            .collect()
    }

    fn reduce(&self, counts: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(counts.iter().map(|count| count.value).sum())
    }
}

/// The work queue of recovery.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = EndUser, name = "by-due-time", key = u64)]
pub struct ByDueTime;

impl CollectionMapReduce for ByDueTime {
    fn map<'doc>(&self, Record { header, contents }: Record) -> ViewMapResult<'doc, Self> {
        let times = contents.due_time().into_iter();
        times.map(|time| header.emit_key(time)).collect()
    }
}

/// Returns the key prefix in [`ByText`] of a name or an address.
pub fn text_key(text: &str) -> String {
    let kind = if text.contains('@') { "email" } else { "name" };
    format!("{kind}:{}", text.to_ascii_lowercase())
}

pub fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

pub fn from_now(duration: Duration) -> u64 {
    now().saturating_add(duration.as_secs())
}
