//! Tests of accounts: the first administrator, and logins concurrent with account changes.
#![cfg(feature = "password-hashing")]

use std::time::{Duration, Instant};

use bonsaidb_core::Error;
use bonsaidb_core::admin::{PermissionGroup, Role, User};
use bonsaidb_core::connection::{IdentityReference, StorageConnection};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_local::Storage;
use bonsaidb_local::argon2::ParamsBuilder;
use bonsaidb_local::config::{ArgonParams, Builder, StorageConfiguration};

/// Opens a storage with the cheapest password hashing.
fn open(folder: &tempfile::TempDir) -> Storage {
    let mut configuration = StorageConfiguration::new(folder.path());
    let mut params = ParamsBuilder::new();
    params.m_cost(8).t_cost(1).p_cost(1);
    configuration.argon.params = ArgonParams::Params(params);
    Storage::open(configuration.with_schema::<()>().unwrap()).unwrap()
}

/// A login reads the hash when it starts, which may be long before it completes.
#[test]
fn a_pending_login_fails_after_a_password_change() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    storage.create_user("ada").unwrap();
    let refusal = (0..10).find_map(|_| {
        storage.set_user_password("ada", "former".into()).unwrap();
        let begun = Instant::now();
        for _ in 0..5 {
            let wrong = storage.authenticate_with_password("ada", "wrong".into());
            assert!(matches!(wrong, Err(Error::InvalidCredentials)));
        }
        std::thread::scope(|scope| {
            // The sixth attempt is throttled for 250 ms. It may succeed only if the change takes longer.
            let login = scope.spawn(|| storage.authenticate_with_password("ada", "former".into()));
            std::thread::sleep(Duration::from_millis(50));
            storage.set_user_password("ada", "new".into()).unwrap();
            let is_late = begun.elapsed() >= Duration::from_millis(250);
            let refusal = login.join().unwrap().err();
            assert!(refusal.is_some() || is_late);
            refusal
        })
    });
    assert!(matches!(refusal, Some(Error::InvalidCredentials)));
    let new = storage.authenticate_with_password("ada", "new".into());
    assert!(new.is_ok());
}

/// The resource of the database `user` would be that of all users.
#[test]
fn restricted_handles_cannot_create_databases_with_reserved_resource_names() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let limited = storage.with_effective_permissions(Permissions::allow_all());
    let refused = limited.unwrap().create_database::<()>("user", false);
    assert!(matches!(refused, Err(Error::InvalidDatabaseName(_))));
    storage.create_database::<()>("user", false).unwrap();
}

#[test]
fn there_is_one_first_administrator() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let limited = storage.with_effective_permissions(Permissions::allow_all());
    let limited = limited.unwrap();
    let refused = limited.create_first_administrator("eve", "secret".into());
    let refused = refused.map_err(Error::from);
    assert!(matches!(refused, Err(Error::PermissionDenied(_))));

    let created = std::thread::scope(|scope| {
        let create = |name: &'static str| {
            let storage = &storage;
            scope.spawn(move || storage.create_first_administrator(name, "secret".into()))
        };
        let created = ["a", "b", "c", "d"].map(create);
        created.map(|created| created.join().unwrap().unwrap())
    });
    assert_eq!(created.iter().flatten().count(), 1);
    let users = User::all(&storage.admin()).query().unwrap();
    let name = &users[0].contents.username;
    let login = storage.authenticate_with_password(name, "secret".into());
    login.unwrap().create_user("ana").unwrap();
    assert_eq!(users.len(), 1);
}

/// Regression: a session with a stolen password survived the password change.
#[test]
fn a_new_password_ends_all_sessions_but_the_one_that_sets_it() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let created = storage.create_first_administrator("ada", "former".into());
    assert!(created.unwrap().is_some());
    let log_in = || storage.authenticate_with_password("ada", "former".into());
    let (own, other) = (log_in().unwrap(), log_in().unwrap());
    let assumed = other.assume_identity(IdentityReference::user("ada").unwrap());
    own.set_user_password("ada", "new".into()).unwrap();
    own.list_databases().unwrap();
    for ended in [other, assumed.unwrap()] {
        let denied = ended.list_databases();
        assert!(matches!(denied, Err(Error::PermissionDenied(_))));
    }
    storage.set_user_password("ada", "third".into()).unwrap();
    assert!(own.list_databases().is_err());
}

#[test]
fn a_password_has_at_most_4096_bytes() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    storage.create_user("ada").unwrap();
    let set = |bytes| storage.set_user_password("ada", "p".repeat(bytes).into());
    let log_in = |bytes| storage.authenticate_with_password("ada", "p".repeat(bytes).into());
    set(4_096).unwrap();
    assert!(set(4_097).is_err());
    assert!(log_in(4_096).is_ok());
    assert!(matches!(log_in(4_097), Err(Error::InvalidCredentials)));
}

/// Regression: after a restore, a new user got the id, and the old token authenticated as that user.
#[cfg(feature = "token-authentication")]
#[test]
fn tokens_are_deleted_with_their_user_or_role() {
    use bonsaidb_core::admin::AuthenticationToken;

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let admin = storage.admin();
    storage.create_user("ada").unwrap();
    let role = Role::named("mate").push_into(&admin).unwrap();
    for identity in [
        IdentityReference::user("ada"),
        IdentityReference::role("mate"),
    ] {
        AuthenticationToken::create(&identity.unwrap(), &admin).unwrap();
    }
    let tokens = || AuthenticationToken::all(&admin).count().unwrap();
    storage.delete_user("ada").unwrap();
    assert_eq!(tokens(), 1);
    bonsaidb_local::internal::delete_with_references(&role, &admin).unwrap();
    assert_eq!(tokens(), 0);
}

#[test]
fn memberships_are_deleted_with_their_group_or_role() {
    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    let admin = storage.admin();
    let ada = storage.create_user("ada").unwrap();
    let group = PermissionGroup::named("crew").push_into(&admin).unwrap();
    let role = Role::named("mate").with_group_ids([group.header.id]);
    let role = role.push_into(&admin).unwrap().header.id;
    storage.add_permission_group_to_user(ada, "crew").unwrap();
    storage.add_role_to_user(ada, "mate").unwrap();
    let user = || User::get(&ada, &admin).unwrap().unwrap().contents;
    bonsaidb_local::internal::delete_with_references(&group, &admin).unwrap();
    assert_eq!((user().groups, user().roles), (vec![], vec![role]));
    let role = Role::get(&role, &admin).unwrap().unwrap();
    assert!(role.contents.groups.is_empty());
    bonsaidb_local::internal::delete_with_references(&role, &admin).unwrap();
    assert!(user().roles.is_empty());
}

#[test]
fn an_assumed_identity_ends_with_the_right_to_assume_it() {
    use bonsaidb_core::permissions::Statement;
    use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    storage
        .create_first_administrator("root", "secret".into())
        .unwrap();
    let assume = Statement::for_any().allowing(&BonsaiAction::Server(ServerAction::AssumeIdentity));
    let group = PermissionGroup::named("sudo")
        .with_group_ids([assume])
        .push_into(&storage.admin())
        .unwrap();
    storage.create_user("ada").unwrap();
    storage.add_permission_group_to_user("ada", &group).unwrap();
    let root =
        User::assume_identity("root", &User::assume_identity("ada", &storage).unwrap()).unwrap();
    let again = User::assume_identity("root", &root).unwrap();
    again.create_user("ben").unwrap();
    storage
        .remove_permission_group_from_user("ada", &group)
        .unwrap();
    for session in [root, again] {
        assert!(matches!(
            session.create_user("eve"),
            Err(Error::PermissionDenied(_))
        ));
    }
}

#[cfg(feature = "token-authentication")]
#[test]
fn a_subscription_ends_with_its_token() {
    use bonsaidb_core::admin::AuthenticationToken;
    use bonsaidb_core::pubsub::{PubSub, Subscriber};

    let folder = tempfile::tempdir().unwrap();
    let storage = open(&folder);
    storage
        .create_first_administrator("ada", "secret".into())
        .unwrap();
    let chat = storage.create_database::<()>("chat", false).unwrap();
    let ada = IdentityReference::user("ada").unwrap();
    let mut lifetime = Duration::from_secs(2);
    let (session, subscriber) = loop {
        let begun = Instant::now();
        let token =
            AuthenticationToken::create_expiring(&ada, Some(lifetime), &storage.admin()).unwrap();
        let login = storage.authenticate_with_token(token.header.id, &token.contents.token);
        let listening = login.and_then(|session| {
            let subscriber = session.database::<()>("chat")?.create_subscriber()?;
            subscriber.subscribe_to(&"news")?;
            Ok((session, subscriber))
        });
        chat.publish(&"news", &0).unwrap();
        let has_received = listening
            .as_ref()
            .is_ok_and(|(_, subscriber)| subscriber.receiver().try_receive().is_ok());
        if begun.elapsed() < lifetime {
            assert!(has_received, "{:?}", listening.err());
            break listening.unwrap();
        }
        lifetime *= 2; // It may have expired before its first message.
    };
    for round in 1.. {
        chat.publish(&"news", &round).unwrap();
        if subscriber.receiver().try_receive().is_err() {
            break;
        }
        assert!(round < 300, "the subscription has outlived its token");
        std::thread::sleep(Duration::from_millis(100));
    }
    assert!(matches!(
        session.list_databases(),
        Err(Error::PermissionDenied(_))
    ));
}
