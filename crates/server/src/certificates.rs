//! The certificate of the server and its private key, kept in a database of the server's own.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::SystemTime;

use bonsaidb_core::boxed;
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::schema::upgrade::{Upgrade, Upgraded};
use bonsaidb_core::schema::{Collection, CollectionName, Qualified, SerializedCollection};
use bonsaidb_local::{AsyncDatabase, AsyncStorage, StorageNonBlocking};
use bonsaidb_wire::tls::{Certificate, CertificateChain, KeyPair, PrivateKey};
use rustls::crypto::aws_lc_rs::default_provider;
#[cfg(feature = "pem")]
use rustls::pki_types::{CertificateDer, pem, pem::PemObject};
use rustls::server::{ClientHello, ResolvesServerCert, ServerConfig};
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use zeroize::Zeroizing;

use crate::Error;

/// The certificate of a host. It is not `Debug`, since it has a private key.
#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tls-certificates", authority = "bonsaidb", primary_key = String)]
pub struct TlsCertificate {
    #[natural_id]
    host: String,
    certificates: CertificateChain,
    private_key: Vec<u8>,
    /// The address of the authority that it was ordered from, if it was not installed.
    #[serde(default)]
    authority: Option<String>,
    /// See [`Certificates::secret`].
    #[serde(default)]
    secret: [u8; 32],
    /// Whether `serve` has made it because there was none. It gives way to an ordered one.
    #[serde(default)]
    is_provisional: bool,
}

/// The certificates in a backup of a server of BonsaiDb 0.5.
pub struct V05Certificates;

impl Upgrade for V05Certificates {
    fn sources(&self) -> Vec<CollectionName> {
        vec![CollectionName::new("khonsulabs", "tls-certificates")]
    }

    fn document(
        &mut self,
        _: &CollectionName,
        _: DocumentId,
        contents: Vec<u8>,
    ) -> Result<Vec<Upgraded>, bonsaidb_core::Error> {
        #[derive(Deserialize)]
        struct Former {
            domains: Vec<String>,
            private_key: Vec<u8>,
            certificate_chain: CertificateChain,
        }

        let former = bonsaidb_core::serialization::from_slice::<Former>(&contents)?;
        let of_host = |host: &String| {
            let certificate = TlsCertificate {
                host: host.clone(),
                certificates: former.certificate_chain.clone(),
                private_key: former.private_key.clone(),
                authority: None,
                secret: [0; 32],
                is_provisional: false,
            };
            Ok((
                TlsCertificate::collection_name(),
                DocumentId::new::<String, _>(host)?,
                <TlsCertificate as SerializedCollection>::serialize(&certificate)?,
            ))
        };
        former.domains.iter().map(of_host).collect()
    }
}

/// What is known of a certificate.
#[cfg(feature = "acme")]
#[derive(Clone, Debug)]
pub struct CertificateInfo {
    pub validity: std::ops::Range<SystemTime>,
    /// The address of the authority that it was ordered from, unless the program has installed it.
    pub authority: Option<String>,
}

/// Where a certificate comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin<'a> {
    /// The program or an administrator.
    Installed,
    /// `serve`, because there was none.
    Provisional,
    /// The authority of this address.
    Ordered(&'a str),
}

/// The certificate of one host. Each TLS handshake uses the newest one.
#[derive(Debug)]
pub struct Certificates {
    database: AsyncDatabase,
    /// That of the configuration.
    configured_host: String,
    /// Another one, which was named when the server began to serve.
    named_host: OnceLock<String>,
    /// Where clients on this machine find a self-signed certificate.
    pinned: PathBuf,
    is_read_only: bool,
    is_memory_only: bool,
    present: RwLock<Option<Arc<CertifiedKey>>>,
    /// Told when the program has installed or removed a certificate.
    pub installed: Notify,
}

impl Certificates {
    #[boxed]
    pub async fn open(
        database: AsyncDatabase,
        storage: &AsyncStorage,
        host: &str,
    ) -> Result<Self, Error> {
        let certificates = Self {
            database,
            configured_host: host.to_owned(),
            named_host: OnceLock::new(),
            pinned: storage.path().join("pinned-certificate.der"),
            is_read_only: storage.as_blocking().is_read_only(),
            is_memory_only: storage.as_blocking().is_memory_only(),
            present: RwLock::default(),
            installed: Notify::new(),
        };
        certificates.load_and_pin().await?;
        Ok(certificates)
    }

    /// Uses the certificate that is stored, and writes it for clients if that file is missing.
    #[boxed]
    pub async fn load_and_pin(&self) -> Result<(), Error> {
        self.load().await?;
        if !self.pinned.exists() {
            self.pin_stored().await?;
        }
        Ok(())
    }

    /// Returns the host that the certificate is for.
    pub fn host(&self) -> &str {
        self.named_host.get().unwrap_or(&self.configured_host)
    }

    /// Uses the certificate of another host from now on, if there is one. Fails if another one was named before.
    #[boxed]
    pub async fn name_host(&self, host: &str) -> Result<(), Error> {
        if self.named_host.get_or_init(|| host.to_owned()) != host {
            let text = format!("this server is `{}` already", self.host());
            return Err(Error::configuration(text));
        }
        self.load().await?;
        self.pin_stored().await
    }

    /// Uses the certificate that is stored.
    #[boxed]
    pub async fn load(&self) -> Result<(), Error> {
        match self.stored().await? {
            Some(stored) => self.present(&stored.into_pair())?,
            None => self.set(None),
        }
        Ok(())
    }

    pub fn pinned_path(&self) -> &Path {
        &self.pinned
    }

    #[boxed]
    pub async fn stored(&self) -> Result<Option<TlsCertificate>, Error> {
        let found = TlsCertificate::get_async(&self.host().to_owned(), &self.database).await?;
        Ok(found.map(|found| found.contents))
    }

    /// Returns the certificate that is used now.
    #[boxed]
    pub async fn chain(&self) -> Result<CertificateChain, Error> {
        let stored = self.stored().await?;
        let stored = stored.ok_or_else(|| {
            Error::configuration(format!(
                "there is no certificate for `{}`: install one, for example by `install_self_signed_certificate`",
                self.host()
            ))
        })?;
        Ok(stored.certificates)
    }

    /// Returns a secret of this server, which stays the same when its certificate is replaced.
    #[boxed]
    pub async fn secret(&self) -> Result<Zeroizing<[u8; 32]>, Error> {
        let stored = self.stored().await?;
        let mut secret = Zeroizing::new(stored.map_or([0; 32], |stored| stored.secret));
        if *secret == [0; 32] {
            let filled = getrandom::fill(&mut *secret);
            filled.map_err(bonsaidb_core::Error::no_entropy)?;
        }
        Ok(secret)
    }

    /// Returns what is known of the certificate that is used now.
    #[cfg(feature = "acme")]
    #[boxed]
    pub async fn info(&self) -> Result<Option<CertificateInfo>, Error> {
        let stored = self.stored().await?;
        // No authority certifies a name that others cannot look up.
        let can_order = self.named_host.get().is_some() || self.host().contains('.');
        let stored = stored.filter(|stored| !(stored.is_provisional && can_order));
        Ok(stored.and_then(|stored| {
            let certificate = stored.certificates.end_entity_certificate();
            let validity = certificate.validity()?;
            let authority = stored.authority;
            Some(CertificateInfo {
                validity,
                authority,
            })
        }))
    }

    /// Returns when the certificate expires that is used now.
    pub fn expires_at(&self) -> Option<SystemTime> {
        let present = self.present.read();
        let present = present.unwrap_or_else(PoisonError::into_inner);
        let certificate = present.as_ref()?.cert.first()?;
        let validity = Certificate::unchecked_from_der(&certificate[..]).validity();
        validity.map(|validity| validity.end)
    }

    /// Has new handshakes use a certificate.
    fn present(&self, pair: &KeyPair) -> Result<(), Error> {
        let certified = pair.certified().map_err(|_| Error::TlsSigningError)?;
        self.set(Some(Arc::new(certified)));
        Ok(())
    }

    fn set(&self, certified: Option<Arc<CertifiedKey>>) {
        let present = self.present.write();
        *present.unwrap_or_else(PoisonError::into_inner) = certified;
    }

    /// Keeps and uses a certificate of the program.
    #[boxed]
    pub async fn install(&self, pair: KeyPair) -> Result<(), Error> {
        self.replace(pair, Origin::Installed).await?;
        self.installed.notify_one();
        Ok(())
    }

    /// Forgets the certificate. There are no handshakes until there is another one.
    #[boxed]
    pub async fn remove(&self) -> Result<(), Error> {
        let certificates = self.database.collection::<TlsCertificate>();
        if let Some(stored) = certificates.get(&self.host().to_owned()).await? {
            certificates.delete(&stored).await?;
        }
        self.set(None);
        self.remove_pinned().await?;
        self.installed.notify_one();
        Ok(())
    }

    async fn remove_pinned(&self) -> Result<(), Error> {
        if self.is_memory_only {
            return Ok(());
        }

        match tokio::fs::remove_file(&self.pinned).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Keeps and uses a certificate.
    #[boxed]
    pub async fn replace(&self, pair: KeyPair, origin: Origin<'_>) -> Result<(), Error> {
        pair.certified().map_err(|_| Error::TlsSigningError)?;
        let certificate = TlsCertificate {
            host: self.host().to_owned(),
            certificates: pair.certificate_chain().clone(),
            private_key: pair.private_key().secret_der().to_vec(),
            authority: match origin {
                Origin::Ordered(authority) => Some(authority.to_owned()),
                _ => None,
            },
            is_provisional: origin == Origin::Provisional,
            secret: *self.secret().await?,
        };
        certificate
            .overwrite_into_async(&self.host().to_owned(), &self.database)
            .await?;
        self.present(&pair)?;
        self.remove_pinned().await
    }

    /// Makes a self-signed certificate, and writes it to where clients on this machine find it.
    #[boxed]
    pub async fn install_self_signed(
        &self,
        overwrite: bool,
        origin: Origin<'_>,
    ) -> Result<(), Error> {
        if !overwrite && self.stored().await?.is_some() {
            let text = format!("there is a certificate for `{}` already", self.host());
            return Err(Error::configuration(text));
        }
        let pair = KeyPair::try_self_signed(self.host()).map_err(Error::configuration)?;
        let certificate: Certificate = pair.end_entity_certificate().clone();
        self.replace(pair, origin).await?;
        self.installed.notify_one();
        self.pin(&certificate).await
    }

    /// Writes the stored certificate for clients, if it is self-signed: a backup has the certificate, but not the file.
    #[boxed]
    async fn pin_stored(&self) -> Result<(), Error> {
        let Some(stored) = self.stored().await? else {
            return Ok(());
        };
        let certificate = stored.certificates.end_entity_certificate();
        if self.is_read_only || !certificate.is_self_issued() {
            return Ok(());
        }
        // The server works without the file, also on a full disk.
        if let Err(error) = self.pin(certificate).await {
            tracing::warn!(%error, path = %self.pinned.display(), "cannot write the certificate for clients");
        }
        Ok(())
    }

    async fn pin(&self, certificate: &Certificate) -> Result<(), Error> {
        if self.is_memory_only {
            return Ok(());
        }
        // A program may read it at any time.
        let new = self.pinned.with_extension("der.new");
        tokio::fs::write(&new, certificate).await?;
        Ok(tokio::fs::rename(&new, &self.pinned).await?)
    }
}

/// Reads the certificates of a file in the format PEM.
#[cfg(feature = "pem")]
pub(crate) fn chain_from_pem(text: &[u8]) -> Result<CertificateChain, Error> {
    let certificates = CertificateDer::pem_slice_iter(text);
    let certificates = certificates.map(|one| Ok(Certificate::unchecked_from_der(&one?[..])));
    let certificates = certificates.collect::<Result<Vec<_>, pem::Error>>();
    let certificates = certificates.map_err(|error| Error::Pem(error.to_string()))?;
    let Some(first) = certificates.first() else {
        return Err(Error::Pem("there is no certificate".to_owned()));
    };
    Certificate::from_der(first.as_ref())?; // Those behind it are of authorities, and name no host.
    Ok(CertificateChain::unchecked_from_certificates(certificates))
}

/// Returns a configuration for TLS over TCP that offers the non-empty `alpn_names`.
pub(crate) fn tls_configuration(
    resolver: Arc<dyn ResolvesServerCert>,
    alpn_names: &[&[u8]],
) -> Result<Arc<ServerConfig>, Error> {
    let mut tls = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(Error::configuration)?
        .with_no_client_auth()
        .with_cert_resolver(resolver);
    let names = alpn_names.iter().filter(|name| !name.is_empty());
    tls.alpn_protocols = names.map(|name| name.to_vec()).collect();
    Ok(Arc::new(tls))
}

impl TlsCertificate {
    fn into_pair(self) -> KeyPair {
        let key = PrivateKey::unchecked_from_der(self.private_key);
        KeyPair::unchecked_from_parts(self.certificates, key)
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let present = self.present.read();
        present.unwrap_or_else(PoisonError::into_inner).clone()
    }
}
