//! The route that compares a database with the schema of the server. It opens no database, so it works for one that is refused.

use bonsaidb_core::Error;
use bonsaidb_local::internal::release::RecordedDatabase;
use bonsaidb_local::internal::{Databases, run_blocking};

use super::{Query, RequestContext, Response, Result};

/// Returns the changes and the steps. With `recorded`, it adds what another release needs for its own comparison.
pub async fn show(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let wants_records = query.take_flag("recorded")?;
    let (storage, name) = (context.storage.to_blocking(), context.param(0).to_owned());
    let compare = move || {
        let recorded = RecordedDatabase::read(&storage, &name)?;
        let schematic = Databases(&storage).registered_schema(&recorded.schema);
        Ok::<_, bonsaidb_local::Error>((recorded.preview(schematic.as_deref()), recorded))
    };
    let (preview, recorded) = run_blocking(compare).await?;
    let mut body = serde_json::to_value(preview).map_err(Error::internal)?;
    if wants_records {
        body["recorded"] = serde_json::to_value(recorded).map_err(Error::internal)?;
    }
    Ok(Response::json(200, &body)?)
}
