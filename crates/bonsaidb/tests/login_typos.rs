//! Regression: the typos of users at one address added up, until their right passwords were refused.

use bonsaidb::client::AsyncClient;
use bonsaidb::core::Error;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::local::argon2::ParamsBuilder;
use bonsaidb::local::config::ArgonParams;
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};

#[tokio::test(flavor = "multi_thread")]
async fn typos_do_not_block_colleagues() {
    let folder = tempfile::tempdir().unwrap();
    let mut configuration =
        ServerConfiguration::new(folder.path()).default_permissions(Permissions::allow_all());
    let mut params = ParamsBuilder::new();
    params.m_cost(8).t_cost(1).p_cost(1);
    configuration.storage.argon.params = ArgonParams::Params(params);
    let server = Server::open(configuration).await.unwrap();
    let url = crate::any_server::listen(&server).await;
    for number in 1..=15 {
        let id = server.create_user(&format!("user{number}")).await.unwrap();
        server.set_user_password(id, "teapot".into()).await.unwrap();
        let client = AsyncClient::new(url.parse().unwrap()).unwrap();
        let typo = client.authenticate_with_password(id, "taepot".into()).await;
        assert!(matches!(typo, Err(Error::InvalidCredentials)), "{typo:?}");
        let _session = client
            .authenticate_with_password(id, "teapot".into())
            .await
            .unwrap();
    }
}
