//! Tests of a user's deletion of the own account, and of large cascades.

use bonsaidb_core::schema::Schema;

use super::*;

#[tokio::test]
async fn end_users_delete_their_own_accounts_with_the_password() {
    let site = Site::new(settings()).await;
    let (boss, ada) = (site.operator().await, site.sign_up("ada").await.expect(201));
    site.post("login/delete", json!({"password": PASSWORD}))
        .await
        .expect(401);
    for (login, password, status) in [
        (&boss, PASSWORD, 400),
        (&ada, "a guess", 401),
        (&ada, PASSWORD, 204),
    ] {
        let body = json!({"password": password});
        site.send(login, Method::POST, "login/delete", body)
            .await
            .expect(status);
    }
    site.get(&ada, "login").await.expect(401);
    eventually(async || site.counts().await == Some((1, 0))).await;
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
struct Post {
    #[references(Profile, on_delete = cascade)]
    author: Option<u64>,
    #[references(Profile, on_delete = clear)]
    editor: Option<u64>,
    #[references(Post, on_delete = cascade)]
    parent: Option<u64>,
    #[references(Profile)]
    reviewer: Option<u64>,
}

/// A post with a field that has been removed since.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
struct OldPost {
    editor: Option<u64>,
    mood: u8,
}

#[derive(Schema)]
#[schema(name = "forum", collections = [Profile, Post])]
struct Forum;

/// Regression: the deletion of the profile failed with `LimitExceeded`, every hour.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: deletes many documents"]
async fn a_cascade_may_be_too_large_for_one_transaction() {
    let folder = tempdir().unwrap();
    let configuration = configuration(&folder)
        .memory_bytes(8 << 20)
        .with_end_users();
    let server = Server::open(configuration.with_schema::<Forum>().unwrap())
        .await
        .unwrap();
    let forum = server
        .create_database::<Forum>("forum", true)
        .await
        .unwrap();
    server.enable_sign_up("forum", settings()).await.unwrap();
    let id = server.create_end_user("ada", PASSWORD, &()).await.unwrap();
    for (author, editor, parent) in [
        (Some(id), None, None),
        (None, Some(id), None),
        (None, None, Some(1)),
    ] {
        let posts = vec![
            Post {
                author,
                editor,
                parent,
                reviewer: author
            };
            3_000
        ];
        let mut posts = Post::push_all_async(posts, &forum).await.unwrap();
        // The other indexes must have the new revision too.
        posts[1].contents.parent = Some(posts[0].header.id);
        posts[1].update_async(&forum).await.unwrap();
    }
    OldPost::push_all_async(
        vec![
            OldPost {
                editor: Some(id),
                mood: 1
            };
            3_000
        ],
        &forum,
    )
    .await
    .unwrap();
    let profile = async || Profile::get_async(&id, &forum).await.unwrap();
    let atomic = profile().await.unwrap().delete_async(&forum).await;
    assert!(matches!(atomic, Err(Error::LimitExceeded(_))), "{atomic:?}");

    server.delete_user(id).await.unwrap();
    eventually(async || profile().await.is_none()).await;
    let posts = Post::all_async(&forum).await.unwrap();
    assert_eq!(posts.len(), 6_000);
    assert!(posts.iter().all(|post| post.contents.editor.is_none()));
}
