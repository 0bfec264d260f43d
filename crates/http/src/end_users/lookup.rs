//! The accounts that a name or an address in a login form stands for.

use bonsaidb_core::Result;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::ReadLevel;
use bonsaidb_core::schema::{NamedCollection, SerializedView};
use bonsaidb_local::AsyncDatabase;

use super::EndUsers;
use super::record::{ByText, ByVerifiedEmail, Record, text_key};

/// The most accounts that are read for one address. Anyone can claim it.
const CLAIMS_MAX: u32 = 3;

impl EndUsers {
    /// Returns the exact name of an account, given that in any case, or its verified address. Other text stays as it is.
    ///
    /// A claimed address would reveal to its claimant whether another account has it.
    pub(crate) async fn login_name(&self, typed: String) -> Result<String> {
        let replica = self.admin.with_read_level(ReadLevel::OwnWrites);
        if User::load_async(&*typed, &replica).await?.is_some() {
            return Ok(typed);
        }
        let first = find(&replica, typed.trim())
            .await?
            .into_iter()
            .find(|record| !typed.contains('@') || record.contents.verified_email.is_some());
        Ok(first.map_or(typed, |record| record.contents.name))
    }
}

/// Returns the account with this name or verified address. Without one, it returns the first that have claimed the address, in that order.
pub(super) async fn find(admin: &AsyncDatabase, text: &str) -> Result<Vec<Record>> {
    let (lower, prefix) = (text.to_ascii_lowercase(), text_key(text) + " ");
    let mut found = ByVerifiedEmail::entries_async(admin)
        .with_key(&lower)
        .query_with_collection_docs()
        .await?
        .documents;
    if found.is_empty() {
        found = ByText::entries_async(admin)
            .with_key_prefix(&prefix)
            .limit(CLAIMS_MAX)
            .query_with_collection_docs()
            .await?
            .documents;
    }
    let mut records: Vec<_> = found.into_values().collect();
    records.sort_by_key(|record| record.contents.claim_time());
    Ok(records)
}
