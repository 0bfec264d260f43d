//! Tests of the session store: resumption, logout and revocation.

use bonsaidb_core::connection::{Authentication, SensitiveString};
use bonsaidb_local::config::{Builder, StorageConfiguration};

use super::*;
use crate::hosted::{HOSTED, Hosted};

/// Returns a store, and a handle from a password login.
async fn open() -> (SessionStore, AsyncStorage) {
    let mut configuration = StorageConfiguration::default()
        .memory_only()
        .authenticated_permissions(bonsaidb_core::permissions::Permissions::allow_all());
    // Without the seconds of calibration.
    configuration.argon.params =
        bonsaidb_local::config::ArgonParams::Params(bonsaidb_local::argon2::ParamsBuilder::new());
    let storage = AsyncStorage::open(configuration.with_schema::<Hosted>().unwrap())
        .await
        .unwrap();
    let records = storage
        .create_database::<Hosted>(HOSTED, true)
        .await
        .unwrap();
    storage.create_user("ada").await.unwrap();
    set_password(&storage, "first").await;
    let password = Authentication::password("ada", SensitiveString::from("first")).unwrap();
    let login = storage.authenticate(password).await.unwrap();
    (
        SessionStore::open(&storage, &records, None).await.unwrap(),
        login,
    )
}

async fn set_password(storage: &AsyncStorage, password: &str) {
    storage
        .set_user_password("ada", SensitiveString::from(password))
        .await
        .unwrap();
}

async fn restart(store: &SessionStore) -> SessionStore {
    SessionStore::open(&store.storage, &store.records, None)
        .await
        .unwrap()
}

async fn find(store: &SessionStore, secret: &str) -> Option<BearerSession> {
    store.find_bearer(&store.storage, secret).await.unwrap()
}

#[tokio::test]
async fn a_secret_resumes_its_session_until_logout() {
    let (store, login) = open().await;
    let secret = store.attach(None, 1, &login).await.unwrap();
    assert!(store.resume(None, 2, &[1; 16]).await.is_err());
    let resumed = store.resume(None, 2, &secret).await.unwrap();
    assert_eq!(
        resumed.session().unwrap().identity(),
        login.session().unwrap().identity()
    );
    // The first connection ends after the second one began.
    let state = || lock(&store.resumable)[&fingerprint(secret)].state;
    store.detach(1, &secret);
    assert_eq!(state(), Attachment::Connection(2));
    store.detach(2, &secret);
    assert!(matches!(state(), Attachment::DetachedAt(_)));

    let next = restart(&store).await;
    assert!(next.resume(None, 1, &secret).await.is_ok());
    next.log_out(&secret).await;
    assert!(next.resume(None, 3, &secret).await.is_err());
    assert!(
        restart(&store)
            .await
            .resume(None, 3, &secret)
            .await
            .is_err()
    );
    assert_eq!(next.attach(None, 1, &next.storage).await.unwrap(), [0; 16]);
}

#[tokio::test]
async fn a_request_that_races_with_a_logout_does_not_revive_the_session() {
    let (store, login) = open().await;
    let secret = store.create_bearer(&login, "random").await.unwrap();
    let session = find(&store, &secret).await.unwrap();
    store.log_out_bearer(&session).await.unwrap();
    lock(&store.bearers).insert(fingerprint(&secret), session);
    assert!(find(&store, &secret).await.is_none());
}

#[tokio::test]
async fn a_login_that_races_with_a_password_change_gets_no_session() {
    let (store, login) = open().await;
    set_password(&store.storage, "second").await;
    let created = store.create_bearer(&login, "random").await;
    assert!(matches!(created, Err(Error::InvalidCredentials)));
}

#[tokio::test]
async fn a_password_change_ends_all_sessions_including_the_http_session_that_made_it() {
    let (store, login) = open().await;
    let resumable = store.attach(None, 1, &login).await.unwrap();
    let own = store.create_bearer(&login, "own").await.unwrap();
    let other = store.create_bearer(&login, "other").await.unwrap();
    assert!(find(&store, &other).await.is_some());
    set_password(&find(&store, &own).await.unwrap().storage, "second").await;
    for store in [restart(&store).await, store] {
        assert!(find(&store, &own).await.is_none() && find(&store, &other).await.is_none());
        assert!(store.resume(None, 2, &resumable).await.is_err());
    }
}

#[tokio::test]
async fn a_stored_http_session_is_valid_until_it_expires() {
    let (store, _) = open().await;
    let user = User::load_async("ada", &store.storage.admin().await)
        .await
        .unwrap()
        .unwrap();
    let password = fingerprint(user.contents.argon_hash.as_ref().unwrap().as_bytes());
    for (secret, expires_at) in [("bdb_session_old", 1), ("bdb_session_new", u64::MAX)] {
        let record = WebSession {
            secret_hash: fingerprint(secret),
            user: user.header.id,
            password_fingerprint: password,
            expires_at,
        };
        record.push_into_async(&store.records).await.unwrap();
        assert_eq!(find(&store, secret).await.is_some(), expires_at > 1);
    }
}

#[tokio::test]
async fn a_request_extends_an_http_session() {
    let (store, _) = open().await;
    let user = User::load_async("ada", &store.storage.admin().await)
        .await
        .unwrap()
        .unwrap();
    let (secret, expires_at) = ("bdb_session_aged", records::now() + 3_600);
    let record = WebSession {
        secret_hash: fingerprint(secret),
        user: user.header.id,
        password_fingerprint: fingerprint(user.contents.argon_hash.unwrap().as_bytes()),
        expires_at,
    };
    let mut record = record.push_into_async(&store.records).await.unwrap();
    store
        .find_cached_bearer(&LastBearer::default(), &store.storage, secret)
        .await
        .unwrap()
        .unwrap();
    let extended = async {
        while record.contents.expires_at < expires_at + 13 * 24 * 3_600 {
            tokio::time::sleep(Duration::from_millis(5)).await;
            record.refresh_async(&store.records).await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(60), extended)
        .await
        .unwrap();
}
