//! The file `pinned-certificate.der`, to which a server exports its self-signed certificate for clients.

use std::io;
use std::path::PathBuf;

use bonsaidb_local::internal::vfs::{Folder, OpenMode};
use bonsaidb_local::internal::{StorageFiles, run_blocking};
use bonsaidb_local::{Storage, StorageNonBlocking};

use crate::Result;

const FILE_NAME: &str = "pinned-certificate.der";

#[derive(Debug)]
pub(crate) struct PinnedFile(pub Storage);

impl PinnedFile {
    pub fn path(&self) -> PathBuf {
        self.0.path().join(FILE_NAME)
    }

    pub async fn read(&self) -> Result<Option<Vec<u8>>> {
        self.in_folder(|folder| folder.read_file(FILE_NAME)).await
    }

    /// Replaces the file atomically. It is not private, since clients may run as other users.
    pub async fn write(&self, certificate: Vec<u8>) -> Result<()> {
        self.in_folder(move |folder| {
            let new = format!("{FILE_NAME}.new");
            let file = folder.open(&new, OpenMode::Create)?;
            file.write(0, &certificate)?;
            file.sync()?;
            drop(file);
            folder.rename(&new, FILE_NAME)?;
            folder.sync("")
        })
        .await
    }

    pub async fn remove(&self) -> Result<()> {
        self.in_folder(|folder| match folder.remove(FILE_NAME) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        })
        .await
    }

    async fn in_folder<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Folder) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let storage = self.0.clone();
        run_blocking(move || Ok(work(StorageFiles(&storage).store().folder())?)).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_local::config::Builder;
    use bonsaidb_testkit::disk::FaultyFolder;
    use bonsaidb_testkit::strict::StrictFolder;

    use super::*;
    use crate::{Server, ServerConfiguration};

    #[tokio::test]
    async fn the_file_follows_the_certificate_on_the_strict_file_system() {
        let path = tempfile::tempdir().unwrap();
        let folder: Arc<dyn Folder> =
            Arc::new(StrictFolder::new(FaultyFolder::new(0)).with_scanner(1));
        let mut configuration = ServerConfiguration::new(&path);
        configuration.storage = configuration.storage.on_folder(Arc::clone(&folder));
        let server = Server::open(configuration).await.unwrap();
        for _ in 0..10 {
            server.install_self_signed_certificate(true).await.unwrap();
            let chain = server.certificate_chain().await.unwrap();
            assert_eq!(
                folder.read_file(FILE_NAME).unwrap().unwrap(),
                chain.end_entity_certificate().as_ref()
            );
        }
        assert!(!path.path().join(FILE_NAME).exists());
    }
}
