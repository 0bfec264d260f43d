//! A test fixture: an in-process S3 server that stores objects as files.

use std::fs;
use std::path::PathBuf;
use std::thread;

use bonsaidb_keystorage_s3::{S3BackupLocation, S3VaultKeyStorage};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use s3s::auth::SimpleAuth;
use s3s::service::S3ServiceBuilder;
use s3s_fs::FileSystem;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Builder;

const ACCESS_KEY_ID: &str = "gardener";
const SECRET_ACCESS_KEY: &str = "green thumbs";
/// The only existing bucket.
pub const BUCKET: &str = "keys";

pub struct Server {
    pub endpoint: String,
    folder: TempDir,
}

impl Server {
    pub fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join(BUCKET)).unwrap();
        let mut service = S3ServiceBuilder::new(FileSystem::new(folder.path()).unwrap());
        service.set_auth(SimpleAuth::from_single(ACCESS_KEY_ID, SECRET_ACCESS_KEY));
        let service = service.build();

        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let serve = async move {
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let connection = http1::Builder::new();
                let connection = connection.serve_connection(TokioIo::new(stream), service.clone());
                tokio::spawn(connection);
            }
        };
        thread::spawn(move || runtime.block_on(serve));
        Self { endpoint, folder }
    }

    /// Keys on this server, with credentials that it accepts.
    pub fn keys(&self) -> S3VaultKeyStorage {
        S3VaultKeyStorage::new(BUCKET)
            .endpoint(&self.endpoint)
            .credentials(ACCESS_KEY_ID, SECRET_ACCESS_KEY)
    }

    /// Backups on this server, likewise.
    pub fn backups(&self) -> S3BackupLocation {
        S3BackupLocation::new(BUCKET)
            .endpoint(&self.endpoint)
            .credentials(ACCESS_KEY_ID, SECRET_ACCESS_KEY)
    }

    /// The file of an object.
    pub fn file(&self, object: &str) -> PathBuf {
        self.folder.path().join(BUCKET).join(object)
    }
}
