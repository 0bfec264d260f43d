//! The `certificate` commands, which install, generate and remove the server's TLS certificate.

use std::path::{Path, PathBuf};

use clap::Subcommand;

use crate::backend::BackendResult;
use crate::{Backend, CustomServer, Error, Result};

/// Commands for the certificate of a server.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Create a self-signed certificate, which clients must pin
    InstallSelfSigned {
        /// Replace the existing certificate
        #[arg(short, long)]
        overwrite: bool,
    },
    /// Install a certificate from files
    Install {
        /// The private key, in PEM or DER
        private_key: PathBuf,
        /// The certificate chain in PEM, starting with the server's
        certificate_chain: PathBuf,
    },
    /// Remove the certificate, so that the next `serve` orders or generates one
    Remove,
}

impl Command {
    /// Runs the command.
    ///
    /// # Errors
    ///
    /// Those of [`CustomServer::install_self_signed_certificate`] and [`CustomServer::install_pem_certificate`], and
    /// [`Error::Io`] for files that cannot be read.
    pub async fn execute<B: Backend>(&self, server: &CustomServer<B>) -> BackendResult<B> {
        match self {
            Self::InstallSelfSigned { overwrite } => {
                server.install_self_signed_certificate(*overwrite).await?;
                let path = server.pinned_certificate_path();
                println!("clients need {}", path.display());
            }
            Self::Install {
                private_key,
                certificate_chain,
            } => {
                let (key, chain) = (read(private_key).await?, read(certificate_chain).await?);
                server.install_pem_certificate(&chain, &key).await?;
                println!("the certificate is installed");
            }
            Self::Remove => {
                server.remove_certificate().await?;
                println!("the certificate is removed");
            }
        }
        Ok(())
    }
}

async fn read(path: &Path) -> Result<Vec<u8>> {
    let read = tokio::fs::read(path).await;
    read.map_err(|error| {
        let named = format!("{}: {error}", path.display());
        Error::Io(std::io::Error::new(error.kind(), named))
    })
}
