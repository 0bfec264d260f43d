//! The route that calls custom APIs.

use super::{Asked, Problem, Query, Response};

/// Calls a custom API.
pub async fn call(asked: Asked<'_>, _: &mut Query) -> Result<Response, Problem> {
    let Some(apis) = asked.access.apis else {
        let detail = "custom APIs are answered by a server: run `serve` before, and then this";
        return Err(Problem::new(404, "api-not-found", detail));
    };
    let response = apis.call(asked.name(0), asked.request.body.clone()).await?;
    Ok(Response::new(200, response))
}
