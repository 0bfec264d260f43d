//! Tests of end users on three nodes.

use bonsaidb_http::internal::SignUpStep;
use bonsaidb_local::{RestoreOptions, Storage};
use bonsaidb_server::cluster::{Mode, Node};
use bonsaidb_testkit::ports::free_address;

use super::interruptions::{Breakpoints, STEPS, has_password};
use super::*;

/// Returns the leader, and two followers.
async fn cluster(of_leader: SignUp, of_followers: SignUp) -> (Site, Site, Site) {
    let leader = Site::new(of_leader).await;
    let host = leader
        .server
        .init_cluster(&free_address().to_string())
        .await
        .unwrap();
    let join = async || {
        let folder = tempdir().unwrap();
        let storage = Storage::open(configuration(&folder).with_end_users().storage).unwrap();
        let node = Node::join(
            &storage,
            &free_address().to_string(),
            &host.address(),
            &host.invite().unwrap(),
        )
        .await;
        node.unwrap().stop().await;
        storage.close().unwrap();
        Site::open(folder, of_followers.clone()).await
    };
    let (second, third) = (join().await, join().await);
    eventually(async || host.set_mode(Mode::Quorum).await.is_ok()).await;
    eventually(async || host.status().await.unwrap().problem().is_none()).await;
    (leader, second, third)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_may_go_to_another_node() {
    let (leader, second, third) = cluster(settings(), settings()).await;
    let login = second.sign_up("ada").await.expect(201);
    third.sign_up("ADA").await.expect(409);
    third
        .follow("verify", &second.mail().await, PASSWORD)
        .await
        .expect(204);
    let profiles = Profile::all_async(&third.database().await).await.unwrap();
    assert_eq!(
        profiles[0].contents.writer,
        format!("{} false", login["id"])
    );

    // Replacing the accounts deletes and inserts each user, which must not delete the profile.
    let backup = tempdir().unwrap();
    leader
        .server
        .backup(backup.path().to_owned())
        .await
        .unwrap();
    leader
        .server
        .restore_with(
            backup.path().to_owned(),
            RestoreOptions::default().only("_admin").replace(),
        )
        .await
        .unwrap();

    let mail = third.reset_mail().await;
    third.get(&login, "login").await.expect(200);
    second
        .follow("reset", &mail, NEW_PASSWORD)
        .await
        .expect(204);
    leader.follow("reset", &mail, PASSWORD).await.expect(403);
    third.get(&login, "login").await.expect(401);
    third.log_in("ada", NEW_PASSWORD).await.expect(200);
    assert_eq!(leader.counts().await, Some((1, 1)));
    third.server.delete_user("ada").await.unwrap();
    eventually(async || leader.counts().await == Some((0, 0))).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for the timeouts of a real cluster"]
async fn the_followers_resolve_the_sign_up_of_a_lost_leader() {
    for step in STEPS {
        let (faulty, breakpoints) = Breakpoints::new(Duration::MAX);
        let (patient, _) = Breakpoints::new(Duration::MAX);
        let (leader, second, third) = cluster(faulty, patient).await;
        let _stopped = breakpoints.run_until(step, &leader, "ada").await;
        leader.close().await;
        let (eager, _) = Breakpoints::new(Duration::ZERO);
        let third = Site::open(third.close().await, eager).await;
        if step == SignUpStep::Reserved {
            eventually(async || second.counts().await == Some((0, 0))).await;
            third.sign_up("ada").await.expect(201);
        }
        eventually(async || has_password(&second, "ada").await).await;
        eventually(async || second.counts().await == Some((1, 1))).await;
        second.log_in("ada", PASSWORD).await.expect(200);
    }
}
