//! Saved logins: named pairs of a server address and a token, used as `bonsaidb NAME COMMAND`.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use bonsaidb_client::AsyncClient;
use bonsaidb_core::Error;
use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::connection::{AsyncStorageConnection, HasSession, Identity, IdentityReference};
use bonsaidb_local::internal::vfs::{DiskFolder, Folder};
use clap::Args;
use serde::{Deserialize, Serialize};

use crate::failure::{FORBIDDEN, NOT_FOUND, USAGE, failure};
use crate::target::{Address, TOKEN, Target, Token};

/// Saves the login of `--url` and `--username`.
#[derive(Args, Clone, Debug)]
pub(crate) struct LoginCommand {
    /// The name of the login
    name: String,
}

/// An entry of `logins.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SavedLogin {
    pub url: String,
    /// The pinned certificate, in DER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Vec<u8>>,
    pub token: u64,
    pub secret: String,
}

/// The file, which only its owner may read.
const FILE_NAME: &str = "logins.json";

fn folder() -> Result<Box<dyn Folder>> {
    let folder = crate::platform::settings_folder().context(
        "cannot locate saved logins: this user has no home folder, and XDG_CONFIG_HOME is not set",
    )?;
    Ok(Box::new(DiskFolder::new(folder.join("bonsaidb"))))
}

fn read() -> Result<BTreeMap<String, SavedLogin>> {
    let folder = folder()?;
    let path = folder.locate(FILE_NAME);
    match folder.read_start(FILE_NAME, u64::MAX) {
        Ok(Some(logins)) => {
            let logins = serde_json::from_slice(&logins);
            logins.with_context(|| format!("{} is not a valid login file", path.display()))
        }
        Ok(None) => Ok(BTreeMap::new()),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Returns the login of this name, if there is one.
pub(crate) fn find(name: &str) -> Result<Option<SavedLogin>> {
    Ok(read()?.remove(name))
}

impl LoginCommand {
    pub async fn execute(self, target: &Target) -> Result<()> {
        let Target::Remote {
            client,
            address: Address::Url { url, certificate },
            token,
        } = target
        else {
            let text = "a login needs a remote server: specify it with `--url`, and the user with \
                        `--username`";
            return Err(failure(USAGE, text));
        };
        let token = match token {
            Some(token) => token.clone(),
            None => create_token(client).await?,
        };
        let saved = SavedLogin {
            url: url.to_string(),
            certificate: certificate.as_ref().map(|der| der.as_ref().to_vec()),
            token: token.id,
            secret: token.secret.as_str().to_owned(),
        };
        let mut logins = read()?;
        logins.insert(self.name.clone(), saved);
        write(&logins)?;
        eprintln!("the login is saved as `{}`", self.name);
        Ok(())
    }
}

/// Creates a token for the user of a connection.
async fn create_token(client: &AsyncClient) -> Result<Token> {
    let identity = client
        .session()
        .and_then(|session| session.identity().cloned());
    let Some(identity) = identity else {
        return Err(failure(USAGE, "specify the user with `--username`"));
    };
    let (reference, create) = match &identity {
        Identity::User { id, username } => (IdentityReference::user(*id)?, username.clone()),
        Identity::Role { id, name } => (IdentityReference::role(*id)?, format!("--role {name}")),
        _ => anyhow::bail!("this identity has no tokens"),
    };
    match AuthenticationToken::create_async(reference, &client.admin().await).await {
        Ok(token) => Ok(Token {
            id: token.header.id,
            secret: token.contents.token,
        }),
        Err(Error::PermissionDenied(_)) => {
            let text = format!(
                "a login is kept as a token, which this user may not create: ask an administrator \
                 for one, made by `admin token create {create}`, and run this again with it in \
                 {TOKEN} and without `--username`"
            );
            Err(failure(FORBIDDEN, text))
        }
        Err(error) => Err(error.into()),
    }
}

fn write(logins: &BTreeMap<String, SavedLogin>) -> Result<()> {
    let (folder, json) = (folder()?, serde_json::to_vec_pretty(logins)?);
    folder
        .create_folder("")
        .and_then(|()| folder.replace_file(FILE_NAME, &json))
        .with_context(|| format!("cannot write {}", folder.locate(FILE_NAME).display()))
}

/// The login that a name stands for, or an error.
pub(crate) fn expect(name: &str) -> Result<SavedLogin> {
    let found = find(name)?;
    found.ok_or_else(|| {
        let text = format!(
            "`{name}` is not a folder, an address or a login saved by `login`. For a new storage, \
             create its folder first"
        );
        failure(NOT_FOUND, text)
    })
}
