//! Tests of the separation of end users from staff, and of their administration.

use super::*;

fn names(users: &Value) -> Vec<&str> {
    users
        .as_array()
        .unwrap()
        .iter()
        .map(|user| user["name"].as_str().unwrap())
        .collect()
}

#[tokio::test]
async fn end_users_neither_prevent_nor_use_up_the_first_administrator() {
    let site = Site::new(settings()).await;
    site.sign_up("ada").await.expect(201);
    let secret = site.server.http().begin_setup().await.unwrap().unwrap();
    let ben = site.sign_up("ben").await.expect(201);
    assert_eq!(site.get(&ben, "login").await.expect(200)["first"], true);
    for (name, status) in [("ada", 400), ("admin", 200), ("other", 403)] {
        site.post(
            "login/first",
            json!({"secret": secret, "username": name, "password": PASSWORD}),
        )
        .await
        .expect(status);
    }
    assert_eq!(site.server.http().begin_setup().await.unwrap(), None);
}

#[tokio::test]
async fn end_users_have_their_own_list_with_search_and_pages() {
    let site = Site::new(settings()).await;
    let boss = site.operator().await;
    let ben = site.sign_up("ben").await.expect(201);
    for name in ["Adele", "ada", "adam"] {
        site.sign_up(name).await.expect(201);
    }
    site.server.create_user("clerk").await.unwrap();
    assert_eq!(
        names(&site.get(&boss, "users").await.expect(200)),
        ["Boss", "clerk"]
    );

    let list = async |query: &str| {
        site.get(&boss, &format!("end-users?{}", query.replace(' ', "%20")))
            .await
            .expect(200)
    };
    assert_eq!(
        names(&list("").await["items"]),
        ["ada", "adam", "Adele", "ben"]
    );
    let first = list("search=AD&limit=2").await;
    assert_eq!(
        (names(&first["items"]), &first["total"]),
        (vec!["ada", "adam"], &json!(3))
    );
    let second = list(&format!(
        "search=AD&after={}",
        first["after"].as_str().unwrap()
    ))
    .await;
    assert_eq!(
        (names(&second["items"]), &second["after"]),
        (vec!["Adele"], &Value::Null)
    );
    let token = first["after"].as_str().unwrap();
    let other_search = format!("end-users?search=b&after={token}");
    site.get(&boss, &other_search).await.expect(400);
    assert_eq!(names(&list("search=ada@ex").await["items"]), ["ada"]);
    assert_eq!(
        names(&list(&format!("search={}", ben["id"])).await["items"]),
        ["ben"]
    );

    site.get(&ben, "end-users").await.expect(403);
    for change in [
        json!({"groups": ["administrators"]}),
        json!({"name": "Ada"}),
    ] {
        site.send(&boss, Method::PATCH, "users/ben", change)
            .await
            .expect(400);
    }
}

#[tokio::test]
async fn a_deletion_removes_the_profile_and_frees_the_name_and_the_address() {
    let site = Site::new(settings()).await;
    let (boss, ada) = (site.operator().await, site.verified_user("ada").await);
    let delete = async |login, name| {
        site.send(
            login,
            Method::DELETE,
            &format!("end-users/{name}"),
            Value::Null,
        )
        .await
    };
    delete(&ada, "ada").await.expect(403);
    delete(&boss, "Boss").await.expect(404);
    delete(&boss, "ada").await.expect(204);
    assert_eq!(site.counts().await, Some((1, 0)));
    site.get(&ada, "login").await.expect(401);
    let stored = site
        .get(&boss, "db/_admin/docs/bonsaidb.end-users")
        .await
        .expect(200)
        .to_string();
    assert!(
        stored.contains(&ada["id"].to_string()) && !stored.contains("example.com"),
        "{stored}"
    );

    let mentor = site.verified_user("ada").await["id"].as_u64();
    assert_ne!(mentor, ada["id"].as_u64());
    Profile {
        mentor,
        ..Profile::default()
    }
    .insert_into_async(&1, &site.database().await)
    .await
    .unwrap();
    assert_eq!(delete(&boss, "ada").await.kind(), "document-referenced");
    assert_eq!(site.counts().await, Some((1, 2)));
}

#[tokio::test]
async fn permissions_on_end_users_reach_neither_staff_nor_hashes() {
    let site = Site::new(settings()).await;
    let (http, boss) = (site.server.http(), site.operator().await);
    site.sign_up("ada").await.expect(201);
    let staff = async |name, resource, actions| {
        let boss = boss["token"].as_str().unwrap();
        json!({"token": super::super::user_with(&http, boss, name, resource, actions).await})
    };
    let reader = staff("reader", "*", &["Database"][..]).await;
    site.get(&reader, "end-users").await.expect(403);
    let denial = site.get(&reader, "db/site?as_user=ada").await.expect(403);
    assert!(
        denial.to_string().contains("bonsaidb.end_users"),
        "{denial}"
    );

    let support = staff("helper", "bonsaidb.end_users", &["EndUsers.List", "Server"]).await;
    assert_eq!(
        site.get(&support, "end-users").await.expect(200)["total"],
        1
    );
    site.get(&support, "db/_admin/docs/khonsulabs.user")
        .await
        .expect(403);
    for (method, path, status) in [
        (Method::PATCH, "users/Boss", 403),
        (Method::DELETE, "users/Boss", 403),
        (Method::PATCH, "users/ada", 204),
        (Method::DELETE, "end-users/ada", 204),
    ] {
        let body = json!({"password": NEW_PASSWORD});
        site.send(&support, method, path, body).await.expect(status);
    }
}
