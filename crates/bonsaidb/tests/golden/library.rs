//! The database `town` and the accounts, with the contents that [`crate::preview::backups`] checks.

use std::time::Duration;

use bonsaidb::core::admin::{AuthenticationToken, PermissionGroup, Role};
use bonsaidb::core::connection::{Connection, IdentityReference, StorageConnection};
use bonsaidb::core::keyvalue::{KeyValue, Timestamp};
use bonsaidb::core::permissions::Statement;
use bonsaidb::core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb::core::schema::SerializedCollection;
use bonsaidb::core::serialization;
use bonsaidb::files::{Attached, BonsaiFiles, FileConfig};
use bonsaidb::local::{Database, Storage};

use crate::preview::schema::{FUTURE, Loan, Member, Shelf, ShelfV1, loan, member};

/// Returns the id and the secret of a token.
pub fn create_accounts(storage: &Storage) -> anyhow::Result<String> {
    let admin = storage.admin();
    let listing = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::ListDatabases));
    let group = PermissionGroup::named("listers").with_group_ids([listing]);
    let group = group.push_into(&admin)?.header.id;
    let role = Role::named("lister").with_group_ids([group]);
    for name in ["mira", "noor", "otto"] {
        storage.create_user(name)?;
    }
    storage.set_user_password("mira", "correct horse".into())?;
    storage.add_permission_group_to_user("mira", group)?;
    storage.add_role_to_user("noor", role.push_into(&admin)?.header.id)?;
    let token = AuthenticationToken::create(&IdentityReference::user("noor")?, &admin)?;
    let secret = token.contents.token.as_str();
    Ok(format!("{} {secret}", token.header.id))
}

pub fn fill(db: &Database) -> anyhow::Result<()> {
    for (name, mailbox, days) in [("ada", "Ada", 1), ("bo", "Bo", 2), ("cy", "Cy", 4)] {
        member(name, mailbox).push_into(db)?;
        loan(name, "Moss", days).push_into(db)?;
    }
    Shelf { books: 300 }.insert_into(&("a\0b".to_owned(), -2), db)?;
    let earlier = serialization::to_vec(&ShelfV1(7))?;
    db.collection::<Shelf>()
        .insert_bytes(&("hall".to_owned(), 1), earlier)?;
    let text = "a line\n".repeat(10_000);
    BonsaiFiles::build("/notes/long.txt")
        .contents(text.as_bytes())
        .create(db)?
        .append(b"the end")?;
    db.set_key("theme", &"light").execute()?;
    Ok(())
}

/// Returns the transaction after which the first loan has 16 days.
pub fn change(db: &Database) -> anyhow::Result<u64> {
    loan("ada", "Moss", 16).overwrite_into(&1, db)?;
    let transaction = db.last_transaction_id()?.unwrap();
    loan("ada", "Moss", 32).overwrite_into(&1, db)?;
    Member::get("cy", db)?.unwrap().delete(db)?;
    for until in [Some(FUTURE), Some(Timestamp::MIN)] {
        Loan {
            until,
            ..loan("bo", "Pruning pines", 8)
        }
        .push_into(db)?;
    }
    loan("ada", "Moss", 128).push_into(db)?.delete(db)?;
    Attached::to::<Loan>(&2, db)?
        .upload("slip.txt", "text/plain", db)?
        .write(b"signed", db)?
        .finish(db)?;
    db.set_key("theme", &"dark").execute()?;
    db.with_key_namespace("counts")
        .set_numeric_key("lent", -7_i64)
        .expire_in(Duration::from_secs(6_000_000_000))
        .execute()?;
    Ok(transaction)
}
