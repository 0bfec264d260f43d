//! Automatic certificate issuance and renewal by ACME (RFC 8555).
//!
//! 1. One listener at a time renews the certificate. When it ends, the next takes over.
//! 2. A certificate is used until its successor is stored.
//! 3. A failure is logged and retried with backoff. It never stops the listener.

mod challenge;
mod https;
mod order;
mod timing;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bonsaidb_local::AsyncDatabase;
pub(crate) use challenge::PROTOCOL;
pub(crate) use order::AcmeAccount;
use rustls::ServerConfig;
use rustls::server::ClientHello;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::certificates::{CertificateSlot, Certificates, Origin, tls_configuration};
use crate::{Error, Result};

/// The directory of Let's Encrypt.
pub const LETS_ENCRYPT_PRODUCTION_DIRECTORY: &str =
    "https://acme-v02.api.letsencrypt.org/directory";
/// The staging directory of Let's Encrypt. Its certificates are untrusted, and its rate limits are higher.
pub const LETS_ENCRYPT_STAGING_DIRECTORY: &str =
    "https://acme-staging-v02.api.letsencrypt.org/directory";

/// The timeout of a whole order.
const ORDER_TIMEOUT: Duration = Duration::from_secs(300);

/// The ACME settings of a server.
///
/// [`listen_for_secure_tcp_on`](crate::CustomServer::listen_for_secure_tcp_on) orders a certificate for
/// [`server_name`](crate::ServerConfiguration::server_name) when there is none. The certificate authority (CA) must
/// reach the listener on port 443 of that host, for the TLS-ALPN-01 challenge. The certificate also serves QUIC. It is
/// kept in the storage, and renewed without downtime when a third of its lifetime is left. Failures are logged and
/// retried, with a backoff from 2 seconds to 6 hours.
///
/// A placeholder that `serve` generated is replaced at once. An installed certificate stays until it expires, or until
/// [`remove_certificate`](crate::CustomServer::remove_certificate) is called.
///
/// Ordering a certificate accepts the CA's terms of service.
///
/// ```no_run
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
///
/// use bonsaidb_local::config::Builder;
/// use bonsaidb_server::{LETS_ENCRYPT_STAGING_DIRECTORY, Server, ServerConfiguration};
///
/// let configuration = ServerConfiguration::new("server-data.bonsaidb")
///     .server_name("db.example.com")
///     .acme_contact_email("mailto:admin@example.com")
///     .acme_directory(LETS_ENCRYPT_STAGING_DIRECTORY); // until it works
/// let server = Server::open(configuration).await?;
///
/// let secure = server.clone();
/// tokio::spawn(async move { secure.listen_for_secure_tcp_on("[::]:443", ()).await });
/// while server.certificate_chain().await.is_err() {
///     tokio::time::sleep(Duration::from_secs(1)).await; // The first one takes a few seconds.
/// }
/// server.listen_on(5645).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct AcmeConfiguration {
    /// The operator's contact address, such as `mailto:admin@example.com`. It is sent when the first order creates the
    /// account. The default is `None`.
    pub contact_email: Option<String>,
    /// The CA's directory URL. The default is [`LETS_ENCRYPT_PRODUCTION_DIRECTORY`]. A change causes a new order at
    /// once.
    pub directory: String,
}

impl Default for AcmeConfiguration {
    fn default() -> Self {
        Self {
            contact_email: None,
            directory: LETS_ENCRYPT_PRODUCTION_DIRECTORY.to_owned(),
        }
    }
}

/// Keeps the certificate of a server up to date.
#[derive(Debug)]
pub(crate) struct Acme {
    configuration: AcmeConfiguration,
    certificates: Arc<Certificates>,
    database: AsyncDatabase,
    challenge: Arc<CertificateSlot>,
    /// The TLS configuration for validation connections.
    tls: Arc<ServerConfig>,
    /// Held by the listener that renews the certificate.
    permit: Mutex<()>,
}

impl Acme {
    pub fn new(
        configuration: AcmeConfiguration,
        certificates: Arc<Certificates>,
        database: AsyncDatabase,
    ) -> Result<Self> {
        let challenge = Arc::<CertificateSlot>::default();
        Ok(Self {
            configuration,
            certificates,
            database,
            tls: tls_configuration(Arc::clone(&challenge), &[PROTOCOL])?,
            challenge,
            permit: Mutex::default(),
        })
    }

    /// Returns the TLS configuration for a validation connection, or `None` for any other client.
    pub fn tls_for(&self, hello: &ClientHello<'_>) -> Option<Arc<ServerConfig>> {
        challenge::is_validation(hello).then(|| Arc::clone(&self.tls))
    }

    /// Renews the certificate whenever it is due, until the future is dropped.
    pub async fn run_renewals(&self) -> Infallible {
        let _permit = self.permit.lock().await;
        let mut failures = 0;
        loop {
            let pause = match self.renew().await {
                Ok(renewal_in) => {
                    failures = 0;
                    timing::next_check(renewal_in)
                }
                Err(error) => {
                    failures += 1;
                    let pause = timing::backoff(failures);
                    let (host, authority) =
                        (self.certificates.host(), &self.configuration.directory);
                    tracing::warn!(
                        %host,
                        %authority,
                        %error,
                        again_in = ?pause,
                        "failed to order a certificate"
                    );
                    pause
                }
            };
            let mut random = [0];
            let _ = getrandom::fill(&mut random); // Without entropy, zero is acceptable.
            tokio::select! {
                () = sleep(timing::jitter(pause, random[0])) => {}
                () = self.certificates.installed.notified() => {}
            }
        }
    }

    /// Orders a certificate if one is due. Returns the time until the next renewal.
    async fn renew(&self) -> Result<Duration> {
        let renewal_in = self.renewal_in().await?;
        if !renewal_in.is_zero() {
            return Ok(renewal_in);
        }
        let (host, directory) = (self.certificates.host(), &self.configuration.directory);
        let order = order::certificate(host, &self.configuration, &self.challenge, &self.database);
        let ordered = timeout(ORDER_TIMEOUT, order).await;
        self.challenge.set(None);
        let late = || Error::AcmeOrder(format!("it takes longer than {ORDER_TIMEOUT:?}"));
        let pair = ordered.map_err(|_| late())??;
        self.certificates
            .replace(pair, Origin::Ordered(directory))
            .await?;
        tracing::info!(%host, authority = %directory, "obtained a new certificate");
        let renewal_in = self.renewal_in().await?;
        if renewal_in.is_zero() {
            let text = "the new one has to be renewed already: is the clock of this machine right?";
            return Err(Error::AcmeOrder(text.to_owned()));
        }
        Ok(renewal_in)
    }

    async fn renewal_in(&self) -> Result<Duration> {
        let info = self.certificates.info().await?;
        let (directory, now) = (&self.configuration.directory, SystemTime::now());
        Ok(timing::renewal_in(info.as_ref(), directory, now))
    }
}
