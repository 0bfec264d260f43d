//! The routes with which staff list, search, suspend and delete end users.

use std::time::{Duration, UNIX_EPOCH};

use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSchema, HasSession};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::schema::{NamedCollection, SerializedCollection, SerializedView};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_local::internal::{END_USER_IDS, end_users_resource_name};
use serde_json::{Value, json};

use super::status::rfc3339;
use super::{Problem, Query, RequestContext, Response, Result};
use crate::end_users::account::Account;
use crate::end_users::record::{ByText, EndUser, Record, text_key};
use crate::restriction::unrestricted;

const PAGE_DEFAULT: u16 = 100;
const PAGE_MAX: u16 = 1_000;

/// Returns `_admin` without restrictions: a permission to read it would expose password hashes.
async fn admin(context: &RequestContext<'_>) -> Result<AsyncDatabase> {
    let admin = unrestricted(context.storage).admin().await;
    if !admin.schematic().contains_collection::<EndUser>() {
        return Err(Problem::no_such_path("this program has no end users"));
    }
    Ok(admin)
}

/// Returns a page of end users by name, or by address if the search has an `@`.
pub async fn list(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let admin = admin(&context).await?;
    let (search, after) = (
        query.take("search").unwrap_or_default(),
        query.take("after").unwrap_or_default(),
    );
    let limit = query.take_number("limit")?.unwrap_or(PAGE_DEFAULT);
    if !(1..=PAGE_MAX).contains(&limit) {
        return Err(Problem::invalid(format!("`limit` must be 1 to {PAGE_MAX}")));
    }
    if let Ok(id) = search.parse::<u64>()
        && let Some(record) = EndUser::get_async(&id, &admin).await?
        && record.contents.is_signed_up()
    {
        let item = item(&context, &admin, &record).await?;
        return Ok(Response::json(
            200,
            &json!({ "items": [item], "after": null, "total": 1 }),
        )?);
    }
    let prefix = text_key(&search);
    let matching = || ByText::entries_async(&admin).with_key_prefix(&prefix);
    let total = matching().reduce().await?;
    let page = matching().after(&after).limit(u32::from(limit) + 1);
    let (mut records, mut items) = (page.stream_with_collection_docs().await?, Vec::new());
    while items.len() < limit.into()
        && let Some(found) = records.next().await
    {
        items.push(item(&context, &admin, &found?.1).await?);
    }
    let token = records.token();
    let after = records.next().await.map(|_| token);
    Ok(Response::json(
        200,
        &json!({ "items": items, "after": after, "total": total }),
    )?)
}

/// Returns what a user has stored and may store, or `null` if that is not known here.
pub(super) async fn usage(context: &RequestContext<'_>, user: u64) -> Value {
    let Some(end_users) = context.access.end_users else {
        return Value::Null;
    };
    let Some([bytes, documents]) = end_users.usage(user).await else {
        return Value::Null;
    };
    let limits = end_users.limits();
    json!({
        "bytes": bytes,
        "bytes_max": limits.stored_bytes,
        "documents": documents,
        "documents_max": limits.documents,
    })
}

async fn item(
    context: &RequestContext<'_>,
    admin: &AsyncDatabase,
    Record { header, contents }: &Record,
) -> Result<Value> {
    let is_suspended = contents.is_suspended
        && Account::get(header.id, admin)
            .await?
            .is_some_and(|account| account.is_suspended());
    let created = UNIX_EPOCH.checked_add(Duration::from_secs(contents.created_at));
    Ok(json!({
        "id": header.id,
        "name": contents.name,
        "email": contents.email(),
        "verified": contents.verified_email.is_some(),
        "suspended": is_suspended,
        "usage": usage(context, header.id).await,
        "created": rfc3339(created.unwrap_or(UNIX_EPOCH))?,
    }))
}

/// Returns the account that the path names.
async fn account(context: &RequestContext<'_>, admin: &AsyncDatabase) -> Result<Account> {
    let name = context.param(0);
    let missing = || {
        Problem::new(
            404,
            "user-not-found",
            format!("there is no end user `{name}`"),
        )
    };
    let id = User::load_async(name, admin)
        .await?
        .map(|user| user.header.id);
    let id = id
        .filter(|id| END_USER_IDS.contains(id))
        .ok_or_else(missing)?;
    Account::get(id, admin).await?.ok_or_else(missing)
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Change {
    suspended: bool,
}

/// Suspends an end user, or ends that.
pub async fn change(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    context.storage.check_permission(
        end_users_resource_name(),
        &BonsaiAction::Server(ServerAction::DeleteUser),
    )?;
    let (admin, Change { suspended }) = (admin(&context).await?, context.body()?);
    let mut account = account(&context, &admin).await?;
    if let Some(end_users) = context.access.end_users.filter(|_| account.is_suspended()) {
        end_users.log_out(account.user.header.id).await?;
    }
    account.set_suspended(suspended);
    account.save(&admin).await?;
    Ok(Response::no_content())
}

/// Deletes an end user. A running server deletes the profile at once, and a stopped one when it starts.
pub async fn delete(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let id = account(&context, &admin(&context).await?)
        .await?
        .user
        .header
        .id;
    context.storage.delete_user(id).await?;
    if let Some(end_users) = context.access.end_users
        && let Err(mut problem) = end_users.resolve(id).await
    {
        problem.detail.insert_str(
            0,
            "the user is deleted, and the deletion of the profile will be retried: ",
        );
        return Err(problem);
    }
    Ok(Response::no_content())
}
