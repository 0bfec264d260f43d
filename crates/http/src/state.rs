//! The server-wide state of the JSON API, such as its live queries and background tasks. It also serves the JSON
//! requests that the command line tunnels through the binary RPC protocol.

use std::any::Any;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use async_trait::async_trait;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::AsyncStorage;
use bonsaidb_server::internal::{
    Admission, Caller, Gateway, HOSTED, Meter, Principal, Protocol, ServerHandle, ServerState,
};
use bonsaidb_wire::HttpResponse;
use bonsaidb_wire::{decode, decode_prefix};

use crate::end_users::EndUsers;
use crate::gateway::{Access, Body, Live, Method, Problem, Response, Tasks, authorize, respond};
use crate::metrics::Labels;
use crate::setup::Setup;
use crate::tickets::Tickets;

/// The maximum number of headers of a tunneled request, checked before they are decoded.
const HEADERS_MAX: usize = 1_024;

#[derive(Debug)]
pub(crate) struct HttpState {
    live: Live,
    pub tasks: Tasks,
    pub tickets: Tickets,
    pub setup: Setup,
    pub end_users: OnceLock<Arc<EndUsers>>,
    pub labels: Mutex<Labels>,
}

impl HttpState {
    /// Returns the state of a server. The first call creates it, and installs it as the server's gateway.
    pub fn of(server: &ServerHandle) -> Arc<Self> {
        let new = |this: &Weak<Self>| Self {
            live: live_queries(&server.state, this.clone()),
            tasks: Tasks::default(),
            tickets: Tickets::default(),
            setup: Setup::default(),
            end_users: OnceLock::new(),
            labels: Mutex::default(),
        };
        let gateway = server.gateway.get_or_init(|| Arc::<Self>::new_cyclic(new));
        let gateway = Arc::clone(gateway) as Arc<dyn Any + Send + Sync>;
        gateway
            .downcast()
            .expect("only this function installs a gateway")
    }

    /// Returns the facilities that every client of the server has.
    pub fn access<'a>(&'a self, server: &'a ServerState) -> Access<'a> {
        Access {
            hidden: &[HOSTED],
            live: Some(&self.live),
            tasks: Some(&self.tasks),
            status: Some(server),
            end_users: self.end_users.get(),
            ..Access::default()
        }
    }
}

/// Creates the live queries of a server. They do not keep it open.
fn live_queries(server: &Arc<ServerState>, http: Weak<HttpState>) -> Live {
    let (for_requests, for_quotas) = (Arc::downgrade(server), Arc::downgrade(server));
    Live::new(
        server.storage.clone(),
        move |storage, request| {
            let states = http.upgrade().zip(for_requests.upgrade());
            Box::pin(async move {
                match states {
                    Some((http, server)) => respond(&storage, http.access(&server), request).await,
                    None => Problem::new(503, "closed", "the storage is closed").into(),
                }
            })
        },
        move |owner, mut task| {
            let meter = for_quotas
                .upgrade()
                .map(|server| Meter::of(&server.quotas.of(Principal::of(owner))))
                .unwrap_or_default();
            tokio::spawn(async move { meter.run(task.as_mut()).await });
        },
    )
}

#[async_trait]
impl Gateway for HttpState {
    fn admit(&self, storage: &AsyncStorage, request: &[u8], is_read: bool) -> Result<Admission> {
        let (method, target, headers) = decode_prefix::<(Method, &str, usize)>(request)?;
        if is_read && method != Method::Get {
            return Err(Error::protocol("this request is not read-only"));
        }
        let refuse = |problem: Problem| Ok(Admission::Refused(split(problem.into())));
        if let Err(problem) = authorize(storage, Access::default(), method, target) {
            return refuse(problem);
        }
        if headers > HEADERS_MAX {
            let detail = format!("a request is limited to {HEADERS_MAX} headers");
            return refuse(Problem::new(431, "headers-too-long", detail));
        }
        let changes_user = target.starts_with("/users") && method != Method::Get;
        Ok(if target.starts_with("/call/") {
            Admission::ApiCall
        } else if changes_user && request.windows(8).any(|part| part == b"password") {
            Admission::WithPassword
        } else {
            Admission::Request
        })
    }

    async fn respond(&self, caller: Caller<'_>, request: &[u8]) -> Result<(HttpResponse, Body)> {
        // Only a Unix socket proves that a client is local: the application supplies the addresses of WebSockets.
        let protocol = Protocol::of(*caller.client.transport(), caller.client.address());
        let access = Access {
            is_local: protocol == Protocol::Socket,
            apis: Some(&caller),
            ..self.access(&caller.server.state)
        };
        let response = respond(caller.storage, access, decode(request)?).await;
        Ok(split(response))
    }
}

fn split(response: Response) -> (HttpResponse, Body) {
    let head = HttpResponse {
        status: response.status,
        headers: response.headers,
        body: Vec::new().into(),
    };
    (head, response.body)
}
