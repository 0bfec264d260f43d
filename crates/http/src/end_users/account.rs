//! The two documents of an end user in `_admin`, which change in one transaction.

use bonsaidb_core::Result;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::AsyncDatabase;
use bonsaidb_server::internal::fingerprint;

use super::record::{EndUser, Link, Record, State, now};
use crate::problem::Problem;

/// An existing end user. Its writes conflict if either document has changed since it was read.
pub struct Account {
    pub user: CollectionDocument<User>,
    pub record: Record,
}

impl Account {
    pub async fn get(id: u64, admin: &AsyncDatabase) -> Result<Option<Self>> {
        let record = EndUser::get_async(&id, admin).await?;
        let both = User::get_async(&id, admin).await?.zip(record);
        Ok(both.map(|(user, record)| Self { user, record }))
    }

    pub fn password_hash(&self) -> Option<&SensitiveString> {
        let withheld = self.record.contents.withheld_hash.as_ref();
        self.user.contents.argon_hash.as_ref().or(withheld)
    }

    pub fn password_fingerprint(&self) -> u128 {
        self.password_hash()
            .map_or(0, |hash| fingerprint(hash.as_str()))
    }

    /// Whether a link has this secret, and has outlived neither its time nor its password.
    pub fn is_valid(&self, link: &Link, secret: &str) -> bool {
        link.secret_hash == fingerprint(secret)
            && link.password == self.password_fingerprint()
            && now() < link.expires_at
    }

    /// Whether links may change the account. A direct write to `_admin` could have made it a staff account.
    pub const fn accepts_links(&self) -> bool {
        let User { groups, roles, .. } = &self.user.contents;
        self.record.contents.is_signed_up()
            && !self.is_suspended()
            && groups.is_empty()
            && roles.is_empty()
    }

    /// A password that staff set afterwards ends a suspension.
    pub const fn is_suspended(&self) -> bool {
        self.record.contents.is_suspended && self.user.contents.argon_hash.is_none()
    }

    /// Withholds the password, which stops logins and sessions on every transport, or gives it back.
    pub fn set_suspended(&mut self, is_suspended: bool) {
        if self.record.contents.state == State::Unverified
            && self.user.contents.argon_hash.is_some()
        {
            self.activate(); // Staff have admitted the user by setting a password.
        }
        self.record.contents.is_suspended = is_suspended;
        if is_suspended {
            self.record.contents.withheld_hash = self.password_hash().cloned();
            self.user.contents.argon_hash = None;
        } else if self.record.contents.state == State::Active {
            self.activate();
        }
    }

    /// Allows logins.
    pub fn activate(&mut self) {
        self.user.contents.argon_hash = self.password_hash().cloned();
        let record = &mut self.record.contents;
        (record.state, record.withheld_hash, record.due_at) = (State::Active, None, None);
    }

    pub async fn save(self, admin: &AsyncDatabase) -> Result<()> {
        let mut transaction = Transaction::new();
        self.record.update_in_transaction(&mut transaction)?;
        self.user.update_in_transaction(&mut transaction)?;
        transaction.apply_async(admin).await.map(drop)
    }

    /// Deletes the user. The record stays, so that recovery deletes the profile.
    pub async fn delete_user(mut self, admin: &AsyncDatabase) -> Result<()> {
        let mut transaction = Transaction::new();
        self.record.contents.user = None;
        self.record.update_in_transaction(&mut transaction)?;
        self.user.delete_in_transaction(&mut transaction)?;
        transaction.apply_async(admin).await.map(drop)
    }

    /// Deletes both documents of an account that certainly has no profile.
    pub async fn discard(self, admin: &AsyncDatabase) -> Result<()> {
        let mut transaction = Transaction::new();
        self.record.delete_in_transaction(&mut transaction)?;
        self.user.delete_in_transaction(&mut transaction)?;
        transaction.apply_async(admin).await.map(drop)
    }
}

pub fn suspended() -> Problem {
    Problem::new(403, "suspended", "this account is suspended")
}
