//! The connection over which commands send their JSON API requests: to a data directory opened in this process, or to a
//! remote server after a login.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bonsaidb_client::fabruic::Certificate;
use bonsaidb_client::internal::{Connect, GatewayBody, Stream};
use bonsaidb_client::url::Url;
use bonsaidb_client::{AsyncClient, Builder};
use bonsaidb_core::Error;
use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{AsyncStorageConnection, Authentication, SensitiveString};
use bonsaidb_core::internal::boxed;
use bonsaidb_http::Problem;
use bonsaidb_http::internal::gateway::{
    Access, Body, BodyStream, Method, Request, Response, WARNING, respond,
};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::cli::read_password_from_stdin;
use bonsaidb_local::internal::control::is_guest;
use bonsaidb_server::internal::{HOSTED, admits_clients, connect_to_folder};

use crate::failure::{ApiError, UNREACHABLE, failure};

/// The environment variable with the secret for `--token`.
const TOKEN_SECRET: &str = "BONSAIDB_TOKEN_SECRET";
/// The environment variable with a complete token for remote servers, as `admin token create` prints it.
pub(crate) const TOKEN: &str = "BONSAIDB_TOKEN";

/// Short, because commands are interactive.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// An authentication token.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub id: u64,
    pub secret: SensitiveString,
}

/// The credentials of a command.
#[derive(Debug)]
pub struct Login {
    pub username: Option<String>,
    pub token_id: Option<u64>,
    /// The secret of the token, if it is not in the environment.
    pub secret: Option<String>,
}

impl Login {
    /// Whether a user or a token was given.
    pub const fn is_given(&self) -> bool {
        self.username.is_some() || self.token_id.is_some()
    }

    /// Falls back to the token in the environment.
    pub fn or_from_environment(self) -> Result<Self> {
        if self.is_given() {
            return Ok(self);
        }
        let Ok(text) = std::env::var(TOKEN) else {
            return Ok(self);
        };
        let token = AuthenticationToken::from_text(text.trim());
        let (id, secret) = token.with_context(|| {
            format!(
                "{TOKEN} is not a valid token: one begins with bdb_, as `admin token create` \
                 prints it"
            )
        })?;
        Ok(Self {
            username: None,
            token_id: Some(id),
            secret: Some(secret.as_str().to_owned()),
        })
    }

    /// Logs in, if there are credentials.
    pub async fn apply<C: AsyncStorageConnection<Authenticated = C>>(
        &self,
        connection: C,
    ) -> Result<C> {
        if let Some(username) = self.username.clone() {
            let password = read_password_from_stdin(false)?;
            let authentication = Authentication::password(username, password)?;
            return Ok(connection.authenticate(authentication).await?);
        }
        let Some(Token { id, secret }) = self.token()? else {
            return Ok(connection);
        };
        Ok(connection.authenticate_with_token(id, &secret).await?)
    }

    /// Returns the token with its secret, if one was given.
    fn token(&self) -> Result<Option<Token>> {
        let Some(id) = self.token_id else {
            return Ok(None);
        };
        let secret = self.secret.clone();
        let secret = secret.or_else(|| std::env::var(TOKEN_SECRET).ok());
        let missing = || format!("the secret of the token must be in {TOKEN_SECRET}");
        let secret = SensitiveString::from(secret.with_context(missing)?);
        Ok(Some(Token { id, secret }))
    }
}

/// The location of a server.
#[derive(Clone, Debug)]
pub(crate) enum Address {
    Url {
        url: Url,
        certificate: Option<Certificate>,
    },
    /// The control socket in its folder.
    Folder(PathBuf),
}

/// The connector for [`Address::Folder`].
#[derive(Debug)]
struct ControlSocket(PathBuf);

#[async_trait]
impl Connect for ControlSocket {
    async fn connect(&self) -> Result<Box<dyn Stream>, bonsaidb_client::Error> {
        let stream = connect_to_folder(&self.0).await;
        Ok(Box::new(stream.map_err(|error| {
            bonsaidb_client::Error::transport("control socket", error)
        })?))
    }
}

impl Address {
    /// Returns the control socket of the server that has `folder` open, if it accepts commands.
    pub async fn of_folder(folder: &Path) -> Option<Self> {
        admits_clients(folder)
            .await
            .then(|| Self::Folder(folder.to_owned()))
    }

    pub async fn connect(&self, login: &Login) -> Result<AsyncClient> {
        let client = match self.clone() {
            Self::Url {
                url,
                certificate: Some(pinned),
            } => AsyncClient::build(url).with_certificate(pinned),
            Self::Url { url, .. } => AsyncClient::build(url),
            Self::Folder(folder) => Builder::over(Arc::new(ControlSocket(folder))),
        };
        let client = client.with_connect_timeout(CONNECT_TIMEOUT).build()?;
        let logged_in = login.apply(client.clone()).await;
        logged_in.map_err(|error| match error.downcast::<Error>() {
            Ok(error) => self.classify(&client, error),
            Err(error) => error,
        })
    }

    /// Reports a failed request as an unreachable server if the client is left without a connection.
    ///
    /// The error alone is ambiguous: 0.5's API returns failures of QUIC and WebSockets as [`Error::Other`], which servers send as well.
    pub fn classify(&self, client: &AsyncClient, error: Error) -> anyhow::Error {
        if client.is_connected() {
            return error.into();
        }
        let address = match self {
            Self::Url { url, .. } => url.to_string(),
            Self::Folder(folder) => folder.display().to_string(),
        };
        failure(
            UNREACHABLE,
            format!("no server responds at {address}: {error}"),
        )
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Target {
    Local(AsyncStorage),
    Remote {
        client: AsyncClient,
        address: Address,
        /// The token of the login, if it used one.
        token: Option<Token>,
    },
}

impl Target {
    pub async fn connect(address: Address, login: &Login) -> Result<Self> {
        Ok(Self::Remote {
            token: login.token()?,
            client: address.connect(login).await?,
            address,
        })
    }

    /// Sends a request. An error status becomes an error.
    #[boxed]
    pub async fn request(&self, request: Request) -> Result<Response> {
        let response = match self {
            Self::Local(storage) => {
                let access = Access {
                    hidden: &[HOSTED],
                    is_local: true,
                    ..Access::default()
                };
                respond(storage, access, request).await
            }
            Self::Remote {
                client, address, ..
            } => {
                let result = send_remote(client, request).await;
                result.map_err(|error| address.classify(client, error))?
            }
        };
        if let Some((_, warning)) = response.headers.iter().find(|(name, _)| name == WARNING) {
            eprintln!("warning: {warning}");
        }
        if response.status < 400 {
            return Ok(response);
        }
        let body = collect_body(response.body).await?;
        let problem = serde_json::from_slice::<Problem>(&body);
        let unknown = || failure(1, String::from_utf8_lossy(&body));
        Err(problem.map_or_else(|_| unknown(), |problem| ApiError(problem).into()))
    }

    /// Sends a request, and parses the response.
    pub async fn request_json(&self, request: Request) -> Result<serde_json::Value> {
        let body = collect_body(self.request(request).await?.body).await?;
        match body.as_slice() {
            [] => Ok(serde_json::Value::Null),
            body => Ok(serde_json::from_slice(body)?),
        }
    }

    /// Whether this process has the folder open, so that no other one can change anything.
    pub fn is_local(&self) -> bool {
        matches!(self, Self::Local(storage) if !is_guest(storage.as_blocking()))
    }

    /// Closes a local storage, which makes all writes durable.
    pub async fn close(self) -> Result<()> {
        match self {
            Self::Local(storage) => Ok(storage.close().await?),
            Self::Remote { .. } => Ok(()),
        }
    }
}

async fn send_remote(client: &AsyncClient, request: Request) -> Result<Response, Error> {
    if request.method == Method::Get {
        let (head, body) = client.read_gateway(&request).await?;
        return Ok(Response {
            status: head.status,
            headers: head.headers,
            body: Body::Stream(Box::new(RemoteBody(body))),
        });
    }
    let response = client.send_gateway_request(&request).await?;
    Ok(Response {
        status: response.status,
        headers: response.headers,
        body: Body::Whole(response.body.into_vec()),
    })
}

struct RemoteBody(GatewayBody);

#[async_trait]
impl BodyStream for RemoteBody {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        self.0.next().await
    }
}

/// Builds a `GET` request from path segments.
pub(crate) fn get<'a>(names: impl IntoIterator<Item = &'a str>) -> Request {
    Request::new(Method::Get, names)
}

/// Collects a finite body.
pub(crate) async fn collect_body(body: Body) -> Result<Vec<u8>, Error> {
    match body {
        Body::Whole(body) => Ok(body),
        Body::Stream(mut chunks) => {
            let mut body = Vec::new();
            while let Some(chunk) = chunks.next().await? {
                body.extend_from_slice(&chunk);
            }
            Ok(body)
        }
    }
}

/// Returns the items of a JSON array, or none if it is another value.
pub(crate) fn items(array: &serde_json::Value) -> impl Iterator<Item = &serde_json::Value> {
    array.as_array().into_iter().flatten()
}
