//! The Unix domain socket transport.

use std::path::PathBuf;

use async_trait::async_trait;
use percent_encoding::percent_decode_str;
use tokio::net::UnixStream;
use url::Url;

use super::{Connect, Stream};
use crate::{Error, Result};

#[derive(Debug)]
pub(super) struct Unix {
    path: PathBuf,
}

impl Unix {
    pub fn new(url: &Url) -> Result<Self> {
        let path = percent_decode_str(url.path()).decode_utf8_lossy();
        if url.host_str().is_some_and(|host| !host.is_empty()) || path.len() < 2 {
            let text = format!(
                "{url} is not a socket path: use three slashes, as in \
                 bonsaidb+unix:///run/db.socket"
            );
            return Err(Error::InvalidUrl(text));
        }
        Ok(Self {
            path: path.into_owned().into(),
        })
    }
}

#[async_trait]
impl Connect for Unix {
    async fn connect(&self) -> Result<Box<dyn Stream>> {
        let stream = UnixStream::connect(&self.path).await;
        let stream = stream.map_err(|error| {
            Error::transport("unix socket", format!("{}: {error}", self.path.display()))
        })?;
        Ok(Box::new(stream))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_paths() {
        let path = |url: &str| Unix::new(&Url::parse(url).unwrap()).map(|unix| unix.path);
        let found = path("bonsaidb+unix:///run/my%20db.socket").unwrap();
        assert_eq!(found, PathBuf::from("/run/my db.socket"));
        assert!(path("bonsaidb+unix://run/db.socket").is_err());
        assert!(path("bonsaidb+unix:///").is_err());
    }
}
