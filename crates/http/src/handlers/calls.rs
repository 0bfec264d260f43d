//! The HTTP route `/call/{api}`, which invokes an application-defined RPC (a custom API).

use super::{Problem, Query, RequestContext, Response, Result};

/// Calls a custom API.
pub async fn call(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let Some(apis) = context.access.apis else {
        let detail = "custom APIs need a server: start `serve` first, then repeat this command";
        return Err(Problem::new(404, "api-not-found", detail));
    };
    let response = apis
        .call(context.param(0), context.request.body.clone())
        .await?;
    Ok(Response::new(200, response))
}
