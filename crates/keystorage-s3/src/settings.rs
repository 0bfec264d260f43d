//! The connection settings that key storage and backups share: bucket, prefix, endpoint and credentials.

use std::fmt::{self, Debug};
use std::sync::Arc;

use object_store::StaticCredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential};

use crate::Error;
use crate::aws_sdk_s3::config::Region;
use crate::bucket::Bucket;
use crate::environment::Environment;

#[derive(Clone)]
pub(crate) struct Credentials {
    pub access_key_id: String,
    pub secret_access_key: String,
}

impl Credentials {
    /// Makes a client use only these credentials. A session token in the environment belongs to other credentials.
    fn apply_to(&self, client: AmazonS3Builder) -> AmazonS3Builder {
        client.with_credentials(Arc::new(StaticCredentialProvider::new(AwsCredential {
            key_id: self.access_key_id.clone(),
            secret_key: self.secret_access_key.clone(),
            token: None,
        })))
    }
}

impl Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Credentials")
            .field(&self.access_key_id)
            .finish_non_exhaustive()
    }
}

/// Connects to a bucket. Unset settings come from the environment.
pub(crate) fn connect(
    bucket: &str,
    credentials: Option<&Credentials>,
    endpoint: Option<&str>,
    region: Option<&Region>,
) -> Result<Bucket, Error> {
    let mut client = Environment::of_process().client();
    if !bucket.is_empty() {
        client = client.with_bucket_name(bucket);
    }
    if let Some(endpoint) = endpoint {
        client = client
            .with_config(Key::S3Endpoint, endpoint)
            .with_allow_http(endpoint.starts_with("http://"));
    }
    if let Some(region) = region {
        client = client.with_region(region.as_ref());
    }
    if let Some(credentials) = credentials {
        client = credentials.apply_to(client);
    }
    Bucket::connect(client)
}

/// Returns the name of an object below a prefix, which may be empty.
pub(crate) fn object_key(prefix: &str, name: &str) -> String {
    match prefix.trim_matches('/') {
        "" => name.to_owned(),
        prefix => format!("{prefix}/{name}"),
    }
}

/// Defines the builder methods for a type with these settings as fields.
macro_rules! settings {
    () => {
        /// Uses `bucket`, which must exist.
        pub fn new(bucket: impl std::fmt::Display) -> Self {
            Self {
                bucket: bucket.to_string(),
                ..Self::default()
            }
        }

        /// Prefixes all object keys with `prefix` and a slash.
        pub fn path(mut self, prefix: impl std::fmt::Display) -> Self {
            self.path = prefix.to_string();
            self
        }

        /// Sets the endpoint of an S3-compatible service, such as `https://s3.example.com`.
        pub fn endpoint(mut self, endpoint: impl Into<String>) -> Self {
            self.endpoint = Some(endpoint.into());
            self
        }

        /// Uses these credentials instead of those of the environment.
        pub fn credentials(
            mut self,
            access_key_id: impl Into<String>,
            secret_access_key: impl Into<String>,
        ) -> Self {
            self.credentials = Some(crate::settings::Credentials {
                access_key_id: access_key_id.into(),
                secret_access_key: secret_access_key.into(),
            });
            self
        }

        fn connect(&self) -> Result<crate::bucket::Bucket, crate::Error> {
            crate::settings::connect(
                &self.bucket,
                self.credentials.as_ref(),
                self.endpoint.as_deref(),
                self.region.as_ref(),
            )
        }
    };
}
pub(crate) use settings;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::thread::RequestThread;

    #[test]
    fn given_credentials_are_sent_without_the_session_token_of_the_environment() {
        let of_environment = AmazonS3Builder::new()
            .with_bucket_name("keys")
            .with_access_key_id("found")
            .with_secret_access_key("found secret")
            .with_token("found token");
        let given = Credentials {
            access_key_id: "given".to_owned(),
            secret_access_key: "given secret".to_owned(),
        };
        let client = given.apply_to(of_environment).build().unwrap();
        let credentials = Arc::clone(client.credentials());
        let thread = RequestThread::start().unwrap();
        let sent = thread.wait(async move { credentials.get_credential().await });
        let sent = sent.unwrap();
        assert_eq!(sent.key_id, "given");
        assert_eq!(sent.secret_key, "given secret");
        assert_eq!(sent.token, None);
    }
}
