//! Conformance tests of authentication.

use bonsaidb_core::Error;
use bonsaidb_core::admin::{AuthenticationToken, PermissionGroup, Role, User};
use bonsaidb_core::connection::{
    Authentication, HasSession, Identity, IdentityReference, Session, SessionAuthentication,
};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

behaviours! { $ logins:
    a_password_authenticates_a_user,
    a_password_can_be_changed,
    a_token_authenticates_its_identity,
    a_challenge_can_be_answered_once,
    a_failed_login_does_not_reveal_its_reason,
    session_ids_are_unique,
}

const LIST: BonsaiAction = BonsaiAction::Server(ServerAction::ListDatabases);

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::AsyncStorageConnection;

    use super::*;
    use crate::suite::{AsyncFixture, Schemas};

    /// Creates the user `ada` with a password, who may list databases.
    async fn ada_async<S: AsyncStorageConnection>(storage: &S) -> u64 {
        let statements = vec![Statement::for_resource(bonsaidb_resource_name()).allowing(&LIST)];
        let group = PermissionGroup::named("lists").with_group_ids(statements);
        group.push_into_async(&storage.admin().await).await.unwrap();
        let ada = storage.create_user("ada").await.unwrap();
        storage
            .add_permission_group_to_user(ada, "lists")
            .await
            .unwrap();
        storage
            .set_user_password("ada", "secret".into())
            .await
            .unwrap();
        ada
    }

    pub async fn a_password_authenticates_a_user<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let ada = ada_async(&storage).await;
        for login in [
            storage
                .authenticate_with_password("ada", "secret".into())
                .await,
            storage
                .authenticate_with_password(ada, "secret".into())
                .await,
        ] {
            let login = login.unwrap();
            let username = String::from("ada");
            let identity = login.session().unwrap().identity();
            assert_eq!(identity, Some(&Identity::User { id: ada, username }));
            login.list_databases().await.unwrap();
            assert_error!(login.create_user("bo").await, Error::PermissionDenied(_));
        }
        for wrong in ["", "Secret", "secret ", "secre"] {
            let login = storage
                .authenticate_with_password("ada", wrong.into())
                .await;
            assert_error!(login, Error::InvalidCredentials);
        }
        assert!(storage.session().and_then(Session::identity).is_none());
    }

    pub async fn a_password_can_be_changed<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let ada = ada_async(&storage).await;
        storage
            .set_user_password(ada, "other".into())
            .await
            .unwrap();
        let former = storage
            .authenticate_with_password(ada, "secret".into())
            .await;
        assert_error!(former, Error::InvalidCredentials);
        storage
            .authenticate_with_password(ada, "other".into())
            .await
            .unwrap();
        let unknown = storage.set_user_password("bo", "secret".into()).await;
        assert_error!(unknown, Error::UserNotFound);
    }

    async fn create_token_async<S: AsyncStorageConnection>(
        storage: &S,
        identity: IdentityReference<'_>,
    ) -> Result<(u64, AuthenticationToken), Error> {
        let admin = storage.admin().await;
        #[only(async)]
        let token = AuthenticationToken::create_async(identity, &admin).await?;
        #[only(blocking)]
        let token = AuthenticationToken::create(&identity, &admin)?;
        Ok((token.header.id, token.contents.clone()))
    }

    pub async fn a_token_authenticates_its_identity<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        let admin = storage.admin().await;
        let ada = ada_async(&storage).await;
        let role = Role::named("role").push_into_async(&admin).await.unwrap();
        let user = IdentityReference::user("ada").unwrap();
        let (id, token) = create_token_async(&storage, user).await.unwrap();
        assert_eq!(token.token.len(), 32);
        let login = storage
            .authenticate_with_token(id, &token.token)
            .await
            .unwrap();
        let username = String::from("ada");
        let identity = login.session().unwrap().identity();
        assert_eq!(identity, Some(&Identity::User { id: ada, username }));
        login.list_databases().await.unwrap();

        let wrong = storage.authenticate_with_token(id, &"wrong".into()).await;
        assert_error!(wrong, Error::InvalidCredentials);
        let reference = IdentityReference::role("role").unwrap();
        let (other, other_token) = create_token_async(&storage, reference).await.unwrap();
        let login = storage
            .authenticate_with_token(other, &other_token.token)
            .await;
        let name = String::from("role");
        let id_of_role = role.header.id;
        assert_eq!(
            login.unwrap().session().unwrap().identity(),
            Some(&Identity::Role {
                id: id_of_role,
                name
            })
        );
        let mixed = storage.authenticate_with_token(other, &token.token).await;
        assert_error!(mixed, Error::InvalidCredentials);
        let document = AuthenticationToken::get_async(&id, &admin).await.unwrap();
        document.unwrap().delete_async(&admin).await.unwrap();
        let deleted = storage.authenticate_with_token(id, &token.token).await;
        assert_error!(deleted, Error::InvalidCredentials);
        let unknown = IdentityReference::user("bo").unwrap();
        let unknown = create_token_async(&storage, unknown).await;
        assert_error!(unknown, Error::InvalidCredentials);
    }

    pub async fn a_challenge_can_be_answered_once<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        ada_async(&storage).await;
        let user = IdentityReference::user("ada").unwrap();
        let (id, AuthenticationToken { token, .. }) =
            create_token_async(&storage, user).await.unwrap();
        let begin = Authentication::token(id, &token).unwrap();
        let challenged = storage.authenticate(begin).await.unwrap();
        assert_error!(
            challenged.list_databases().await,
            Error::PermissionDenied(_)
        );
        let answer = |session: &SessionAuthentication| match session {
            SessionAuthentication::TokenChallenge {
                nonce,
                server_timestamp,
                ..
            } => AuthenticationToken::compute_challenge_response_blake3(
                &token,
                nonce,
                *server_timestamp,
            ),
            other => panic!("no challenge: {other:?}"),
        };
        let right = answer(&challenged.session().unwrap().authentication);
        let right = || Authentication::TokenChallengeResponse(right.as_bytes()[..].into());
        let wrong = Authentication::TokenChallengeResponse(vec![0; 32].into());
        assert_error!(
            challenged.authenticate(wrong).await,
            Error::InvalidCredentials
        );
        assert_error!(
            challenged.authenticate(right()).await,
            Error::InvalidCredentials
        );
        // A response is valid for only one challenge.
        let begin = Authentication::token(id, &token).unwrap();
        let other = storage.authenticate(begin).await.unwrap();
        assert_error!(other.authenticate(right()).await, Error::InvalidCredentials);
        assert_error!(
            storage.authenticate(right()).await,
            Error::InvalidCredentials
        );
    }

    pub async fn a_failed_login_does_not_reveal_its_reason<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        ada_async(&storage).await;
        storage.create_user("without-password").await.unwrap();
        for name in ["ada", "bo", "without-password"] {
            let login = storage
                .authenticate_with_password(name, "wrong".into())
                .await;
            assert_error!(login, Error::InvalidCredentials);
        }
        // A session that may not authenticate others cannot enumerate users.
        let limited = fixture.restricted(&storage, Permissions::default()).await;
        for name in ["ada", "bo"] {
            let login = limited
                .authenticate_with_password(name, "secret".into())
                .await;
            assert_error!(login, Error::PermissionDenied(_));
            assert_error!(limited.delete_user(name).await, Error::PermissionDenied(_));
            let assumed = User::assume_identity_async(name, &limited).await;
            assert_error!(assumed, Error::PermissionDenied(_));
        }
    }

    pub async fn session_ids_are_unique<F: AsyncFixture>(fixture: &F) {
        let storage = fixture.open(Schemas::Current).await;
        ada_async(&storage).await;
        let mut ids = Vec::new();
        for _ in 0..4 {
            let login = storage
                .authenticate_with_password("ada", "secret".into())
                .await;
            ids.push(login.unwrap().session().unwrap().id.unwrap().0);
        }
        ids.sort_unstable();
        // Session ids are not sequential.
        assert!(ids.windows(2).all(|pair| pair[1] - pair[0] > 1 << 20));
    }
}
