//! The fence that orders transactions around an expiry.
//!
//! An expiry writes no row, so it causes no conflict. A plan that saw a document alive could thus commit after a transaction that
//! relied on its absence, and even extend its life. So the first guards the fence, and the second writes it (a materialized
//! conflict). The first is then planned again, and reads the clock again.

use bonsaidb_core::internal::request::write::{Target, Write};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::Command;
use bonsaidb_store::Plan;

use crate::Result;
use crate::context::Context;
use crate::documents::Collection;
use crate::views::Expired;

/// The key in the meta table. It is only ever deleted, so no file has such a row.
const KEY: &[u8] = b"expiry-fence";

/// Records that the plan relies on documents of the collection not having expired.
pub(super) fn guard(plan: &mut Plan<'_>, collection: &Collection) {
    plan.guard(collection.meta, KEY);
}

/// Records that the plan relies on the expiry of a document that it does not delete.
pub(super) fn write(plan: &mut Plan<'_>, collection: &Collection) {
    plan.delete(collection.meta, KEY.to_vec());
}

/// Fences the read sets and the filters of a write, after they were evaluated.
pub(super) fn fence_reads<'a>(
    plan: &mut Plan<'_>,
    context: &Context,
    request: &'a Write,
    read: impl Iterator<Item = &'a CollectionName>,
) -> Result<()> {
    let filters = request.operations.iter().filter(|one| match &one.command {
        Command::Modify(modification) => match &modification.target {
            Target::Id(_) => false,
            Target::Ids(ids, _) => !ids.is_empty(),
            Target::Query(_) => true,
        },
        _ => false,
    });
    for name in read.chain(filters.map(|one| &one.collection)) {
        fence_read(plan, context.collection(name)?)?;
    }
    Ok(())
}

/// Fences a collection after the plan has read it.
pub(super) fn fence_read(plan: &mut Plan<'_>, collection: &Collection) -> Result<()> {
    if collection.expiry.get().is_some() {
        guard(plan, collection);
    }
    if Expired::find(collection, plan)?.is_some() {
        write(plan, collection);
    }
    Ok(())
}
