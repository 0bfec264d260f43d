//! A blocking client for one S3 bucket.

use std::fmt::{self, Debug};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::path::Path;
use object_store::{ClientConfigKey, ObjectStore, ObjectStoreExt, RetryConfig};

use crate::error::is_missing_bucket;
use crate::thread::RequestThread;
use crate::uploads::{Uploads, write};
use crate::{Error, Result};

/// The maximum number of retries after a transient failure.
const RETRIES_MAX: usize = 3;
/// The time after which a request is not retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
/// The idle timeout, and the total timeout of a response, which may be a large object.
const TIMEOUTS: [(ClientConfigKey, &str); 2] = [
    (ClientConfigKey::ReadTimeout, "60 seconds"),
    (ClientConfigKey::Timeout, "1 day"),
];

pub(crate) struct Bucket {
    client: AmazonS3,
    /// The bucket and its endpoint, for error messages.
    name: String,
    thread: RequestThread,
    uploads: Uploads,
}

impl Bucket {
    /// Resolves the credentials. Sends no request to the bucket.
    pub fn connect(client: AmazonS3Builder) -> Result<Self> {
        let value = |key| client.get_config_value(&key);
        let endpoint = value(Key::S3Endpoint).or_else(|| value(Key::Endpoint));
        let name = format!(
            "bucket `{}` at {}",
            value(Key::Bucket).unwrap_or_default(),
            endpoint.as_deref().unwrap_or("Amazon S3")
        );
        // The client would panic on the first request, or name no remedy.
        let allows_http = value(Key::Client(ClientConfigKey::AllowHttp)).is_some_and(|allowed| {
            !["false", "0", "off", "no", "n"].contains(&&*allowed.to_lowercase())
        });
        if let Some(endpoint) = &endpoint {
            let uri = endpoint.parse::<http::Uri>().ok();
            let scheme = uri.as_ref().and_then(http::Uri::scheme_str);
            if !(scheme == Some("https") || (scheme == Some("http") && allows_http)) {
                let text = "the endpoint has to begin with https://, or with http:// if \
                            AWS_ALLOW_HTTP is true";
                return Err(Error::Failed {
                    location: name,
                    cause: text.into(),
                });
            }
        }
        let is_signed = value(Key::SkipSignature).as_deref() != Some("true");
        let mut client = client.with_retry(RetryConfig {
            max_retries: RETRIES_MAX,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        });
        for (key, duration) in TIMEOUTS {
            client = client.with_config(Key::Client(key), duration);
        }
        let client = client.build();
        let client = client.map_err(|error| Error::new(name.clone(), &name, error))?;
        let thread = RequestThread::start().map_err(|error| Error::Failed {
            location: name.clone(),
            cause: Box::new(error),
        })?;
        if is_signed {
            let credentials = client.credentials().clone();
            let found = thread.wait(async move { credentials.get_credential().await });
            found.map_err(|error| Error::NoCredentials {
                bucket: name.clone(),
                cause: Box::new(error),
            })?;
        }
        Ok(Self {
            client,
            name,
            thread,
            uploads: Uploads::new(),
        })
    }

    /// Returns an object, if it exists. An oversized one is not read.
    pub fn read(&self, object: &str, bytes_max: u64) -> Result<Option<Bytes>> {
        self.request(object, move |client, path| async move {
            let object = match client.get(&path).await {
                Err(object_store::Error::NotFound { .. }) => {
                    // Some servers return the same error for a missing bucket. A listing distinguishes the two.
                    return match client.list(Some(&path)).next().await {
                        Some(Err(error)) if is_missing_bucket(&error) => Err(error),
                        _ => Ok(None),
                    };
                }
                object => object?,
            };
            let bytes = object.meta.size;
            if bytes > bytes_max {
                let text = format!("it has {bytes} bytes instead of {bytes_max} at most");
                return Err(object_store::Error::Generic {
                    store: "S3",
                    source: text.into(),
                });
            }
            object.bytes().await.map(Some)
        })
    }

    /// Returns an object, or fails if it is missing.
    pub fn load(&self, object: &str) -> Result<Vec<u8>> {
        let content = self.read(object, u64::MAX)?;
        let content = content.ok_or_else(|| self.missing(object))?;
        Ok(content.into())
    }

    /// Stores or replaces an object durably.
    pub fn write(&self, object: &str, content: Bytes) -> Result<()> {
        self.request(object, |client, path| write(client, path, content))
    }

    /// Starts an upload, with back-pressure. A later call reports any failure.
    pub fn start_upload(&self, object: &str, content: Bytes) -> Result<()> {
        if self.uploads.have_failed() {
            // Drain the other uploads now, so that their failures do not reach the next backup.
            self.flush_uploads()?;
        }
        let uploads = self.uploads.clone();
        let (location, bucket) = (self.location(object), self.name.clone());
        self.request(object, |client, path| async move {
            let permit = uploads.permit(content.len()).await;
            tokio::spawn(async move {
                if let Err(error) = write(client, path, content).await {
                    uploads.fail(Error::new(location, &bucket, error));
                }
                drop(permit);
            });
            Ok(())
        })
    }

    /// Waits for all uploads, and returns the first failure.
    pub fn flush_uploads(&self) -> Result<()> {
        self.wait_for_uploads()?;
        self.uploads.take_failure().map_or(Ok(()), Err)
    }

    /// Waits for all uploads. The next write reports any failure.
    pub fn wait_for_uploads(&self) -> Result<()> {
        let uploads = self.uploads.clone();
        let finished = self.thread.wait(async move {
            uploads.finish().await;
            Ok(())
        });
        finished.map_err(|error| Error::new(self.name.clone(), &self.name, error))
    }

    /// Returns the base names of the objects in a folder. It does not recurse.
    pub fn files(&self, folder: &str) -> Result<Vec<String>> {
        self.request(folder, |client, path| async move {
            let below = path.parts_count() + 1;
            let objects = client
                .list(Some(&path))
                .try_filter_map(|object| async move {
                    let is_here = object.location.parts_count() == below;
                    let name = object.location.filename().filter(|_| is_here);
                    Ok(name.map(str::to_owned))
                });
            objects.try_collect().await
        })
    }

    /// Returns the names of a folder's subfolders.
    pub fn folders(&self, folder: &str) -> Result<Vec<String>> {
        self.request(folder, |client, path| async move {
            let found = client.list_with_delimiter(Some(&path)).await?;
            let names = found.common_prefixes.iter().filter_map(Path::filename);
            Ok(names.map(str::to_owned).collect())
        })
    }

    /// Removes objects, and ignores missing ones.
    pub fn remove(&self, folder: &str, files: Vec<String>) -> Result<()> {
        self.request(folder, |client, path| async move {
            let paths = files.into_iter();
            let paths = paths.map(move |file| Ok(Path::parse(format!("{path}/{file}"))?));
            let removed = client.delete_stream(stream::iter(paths).boxed());
            removed.try_for_each(|_| async { Ok(()) }).await
        })
    }

    /// Returns the error for a missing object or folder.
    pub fn missing(&self, object: &str) -> Error {
        Error::Missing {
            location: self.location(object),
        }
    }

    /// Returns the error for a corrupt object.
    pub fn damaged(
        &self,
        object: &str,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Error {
        Error::Damaged {
            location: self.location(object),
            cause: Box::new(cause),
        }
    }

    fn location(&self, object: &str) -> String {
        format!("`{object}` in {}", self.name)
    }

    fn request<T: Send + 'static, F>(
        &self,
        object: &str,
        request: impl FnOnce(AmazonS3, Path) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<T, object_store::Error>> + Send + 'static,
    {
        let path = Path::parse(object).map_err(object_store::Error::from);
        let response = path.and_then(|path| self.thread.wait(request(self.client.clone(), path)));
        response.map_err(|error| Error::new(self.location(object), &self.name, error))
    }
}

impl Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_credentials_differ_from_a_missing_server() {
        let client = AmazonS3Builder::new().with_bucket_name("keys");
        // The instance metadata service.
        let client = client.with_metadata_endpoint("http://127.0.0.1:1");
        let error = Bucket::connect(client).unwrap_err();
        let text = error.to_string();
        assert!(
            text.contains("no credentials for bucket `keys` at Amazon S3"),
            "{text}"
        );
        assert!(text.contains("AWS_ACCESS_KEY_ID"), "{text}");
    }
}
