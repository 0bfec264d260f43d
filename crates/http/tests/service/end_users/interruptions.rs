//! Tests of sign-ups that are interrupted after each of their commits.

use bonsaidb_http::internal::SignUpStep::{self, Activated, ProfileStored, Reserved};
use tokio::sync::oneshot;

use super::*;

pub const STEPS: [SignUpStep; 3] = [Reserved, ProfileStored, Activated];

pub struct Breakpoints(mpsc::UnboundedReceiver<(SignUpStep, oneshot::Sender<()>)>);

impl Breakpoints {
    pub fn new(takeover_after: Duration) -> (SignUp, Self) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (
            settings().with_faults(sender, takeover_after),
            Self(receiver),
        )
    }

    /// Runs a sign-up until `step`, and cancels its caller. Dropping the result resumes it.
    pub async fn run_until(
        mut self,
        step: SignUpStep,
        site: &Site,
        name: &str,
    ) -> oneshot::Sender<()> {
        let profile = Profile::default();
        let mut sign_up = site.server.create_end_user(name, PASSWORD, &profile);
        loop {
            tokio::select! {
                ended = &mut sign_up => panic!("{ended:?}"),
                Some((reached, resume)) = self.0.recv() => if reached == step { return resume },
            }
        }
    }
}

pub async fn has_password(site: &Site, name: &str) -> bool {
    use bonsaidb_core::schema::NamedCollection;
    let user = User::load_async(name, &site.server.admin().await).await;
    user.ok()
        .flatten()
        .is_some_and(|user| user.contents.argon_hash.is_some())
}

#[tokio::test]
async fn after_a_restart_both_exist_or_the_name_is_free() {
    for step in STEPS {
        let (faulty, breakpoints) = Breakpoints::new(Duration::MAX);
        let site = Site::new(faulty).await;
        let _stopped = breakpoints.run_until(step, &site, "ada").await;
        assert_eq!(has_password(&site, "ada").await, step == Activated);
        let site = Site::open(site.close().await, settings()).await;
        if step == Reserved {
            assert_eq!(site.counts().await, Some((0, 0)));
            site.sign_up("ada").await.expect(201);
        }
        site.log_in("ada", PASSWORD).await.expect(200);
        assert_eq!(site.counts().await, Some((1, 1)));
    }
}

#[tokio::test]
async fn a_cancelled_sign_up_completes() {
    for step in STEPS {
        let (faulty, breakpoints) = Breakpoints::new(Duration::ZERO);
        let site = Site::new(faulty).await;
        let stopped = breakpoints.run_until(step, &site, "ada").await;
        // Recovery deletes this profile, and leaves the running sign-up alone.
        let before = site.counts().await;
        site.sign_up("ben").await.expect(201);
        site.server.delete_user("ben").await.unwrap();
        eventually(async || site.counts().await == before).await;
        drop(stopped);
        eventually(async || has_password(&site, "ada").await).await;
        assert_eq!(site.counts().await, Some((1, 1)));
    }
}

#[tokio::test]
async fn a_profile_that_arrives_after_the_rollback_is_deleted() {
    let (faulty, breakpoints) = Breakpoints::new(Duration::MAX);
    let site = Site::new(faulty).await;
    let _stopped = breakpoints.run_until(Reserved, &site, "ada").await;
    let id = User::all_async(&site.server.admin().await).await.unwrap()[0]
        .header
        .id;
    let site = Site::open(site.close().await, settings()).await;
    Profile::default()
        .insert_into_async(&id, &site.database().await)
        .await
        .unwrap();
    eventually(async || site.counts().await == Some((0, 0))).await;
}

#[tokio::test]
async fn a_backup_has_addresses_links_and_the_id_counter() {
    let (site, backup) = (Site::new(settings()).await, tempdir().unwrap());
    site.verified_user("ada").await;
    let mail = site.reset_mail().await;
    site.server.backup(backup.path().to_owned()).await.unwrap();

    let folder = tempdir().unwrap();
    let plain = Server::open(configuration(&folder)).await.unwrap();
    let error = plain.restore(backup.path().to_owned()).await.unwrap_err();
    assert!(error.to_string().contains("end-users"), "{error}");

    let site = Site::new(settings()).await;
    site.server.restore(backup.path().to_owned()).await.unwrap();
    site.follow("reset", &mail, NEW_PASSWORD).await.expect(204);
    site.log_in("ada", NEW_PASSWORD).await.expect(200);
    assert_eq!(site.reset_mail().await.username, "ada");
    site.sign_up("Ada").await.expect(409);
    assert_eq!(
        site.get(&site.operator().await, "users").await.expect(200)[0]["name"],
        "Boss"
    );
    assert_eq!(site.counts().await, Some((2, 1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn halves_of_end_users_are_reported_and_kept() {
    let site = Site::new(settings()).await;
    let (database, profile) = (site.database().await, Profile::default());
    let create = |name| site.server.create_end_user(name, PASSWORD, &profile);
    let (ada, _) = (create("ada").await.unwrap(), create("ben").await.unwrap());
    assert_eq!(
        site.server.orphaned_end_users().await.unwrap(),
        bonsaidb_http::Orphans::default()
    );

    // The databases of two moments, with more profiles than one batch has.
    let lost = Profile::get_async(&ada, &database).await.unwrap().unwrap();
    lost.delete_async(&database).await.unwrap();
    let strays: Vec<_> = bonsaidb_local::internal::END_USER_IDS
        .step_by(1 << 30)
        .take(1_001)
        .collect();
    let mut transaction = bonsaidb_core::transaction::Transaction::new();
    for id in &strays {
        profile.insert_in_transaction(id, &mut transaction).unwrap();
    }
    transaction.apply_async(&database).await.unwrap();
    let orphans = site.server.orphaned_end_users().await.unwrap();
    assert_eq!((orphans.accounts, orphans.profiles), (vec![ada], strays));
    assert_eq!(site.counts().await, Some((2, 1_002)));
}
