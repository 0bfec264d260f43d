//! The commands for logins, users, groups and permissions.

use super::*;

#[test]
fn a_link_makes_the_first_administrator_once() {
    let folder = Folder::new();
    let port = bonsaidb_testkit::ports::free_address().to_string();
    let serve = ["serve", "-l", "127.0.0.1:0", "--http", &port];
    let mut process = folder.command(&serve).spawn().unwrap();
    let errors = BufReader::new(process.stderr.take().unwrap());
    let server = Server {
        process,
        quic: String::new(),
    };
    let mut lines = errors.lines().map(Result::unwrap);
    // Standard error is a log here, so the link is in a file that others cannot read.
    let announcement = lines
        .find(|line| line.contains("first administrator"))
        .unwrap();
    assert!(
        announcement.contains("first_administrator.txt") && !announcement.contains("#first="),
        "{announcement}"
    );
    let file = folder
        .0
        .path()
        .join("notes.bonsaidb/first_administrator.txt");
    #[cfg(unix)]
    assert_eq!(
        std::os::unix::fs::MetadataExt::mode(&file.metadata().unwrap()) & 0o777,
        0o600
    );
    let link = std::fs::read_to_string(file).unwrap();
    let (page, secret) = link.trim().split_once("#first=").unwrap();
    assert_eq!(page, format!("http://{port}/admin/"));
    assert!(lines.any(|line| line.contains("serving over HTTP")));
    std::thread::spawn(move || lines.for_each(drop));
    while TcpStream::connect(&port).is_err() {
        std::thread::yield_now();
    }
    let body = json!({"secret": secret, "username": "ada", "password": "secret"}).to_string();
    let first = || request(&port, "POST /api/login/first", &body);
    let (made, again) = (first(), first());
    assert!(
        made.starts_with("HTTP/1.1 200") && made.contains("HttpOnly"),
        "{made}"
    );
    assert!(
        again.starts_with("HTTP/1.1 403") && again.contains("link-expired"),
        "{again}"
    );
    drop(server);
}

#[test]
fn a_permission_on_a_misspelt_name_warns() {
    let folder = Folder::new();
    folder.text(&["add", "notes", WATER]);
    for (resource, expected) in [
        ("bonsaidb.notes.ntoes", "no collection `private.ntoes`"),
        ("bonsaidb.ntoes.notes", "no database `ntoes`"),
        ("bonsaidb.notes.notes.view.by-colour", "`by-color`"),
        ("bonsaidb.*.notes.document.1", ""),
        ("bonsaidb.notes.keyvalue", ""),
        ("bonsaidb.vault.key", ""),
    ] {
        let output = folder.run(
            &[
                "admin",
                "group",
                "create",
                resource,
                "--allow-all",
                "--on",
                resource,
            ],
            "",
        );
        let warning = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.success()
                && warning.contains(expected)
                && warning.is_empty() == expected.is_empty(),
            "{resource}: {warning}"
        );
    }
}

#[test]
#[ignore = "slow: hashes passwords at their real cost"]
fn a_login_to_a_remote_server_is_saved() {
    let folder = Folder::new();
    let create = folder.text_of(
        &["admin", "user", "create", "ada", "--password"],
        "secret\n",
    );
    assert!(create.contains("ada"));
    folder.text(&["admin", "group", "create", "administrators", "--allow-all"]);
    folder.text(&["admin", "user", "add-group", "ada", "administrators"]);
    folder.text(&["add", "notes", WATER]);
    folder.fails(&["login", "home"], 2, "--url");
    folder.fails(
        &["--url", "ws://localhost:1", "info"],
        6,
        "no server responds",
    );
    folder.fails(&["home", "list", "notes"], 3, "`home` is not a folder");
    // An unrelated folder with the name of a saved login.
    fs::create_dir(folder.path().join("home")).unwrap();
    folder.fails(
        &["--url", "bonsaidb://localhost", "-t", "1", "info"],
        1,
        "BONSAIDB_TOKEN_SECRET",
    );

    let server = Server::start(&folder);
    let certificate = "notes.bonsaidb/pinned-certificate.der";
    let address = format!("bonsaidb://{}", server.quic);
    let elsewhere = [&*address, "-c", certificate];
    folder.fails(
        &[&elsewhere[..], &["list", "notes"]].concat(),
        5,
        "name one by `--database`",
    );
    let login = [&elsewhere[..], &["-u", "ada", "login", "home"]].concat();
    folder.text_of(&login, "secret\n");
    assert_eq!(
        folder.text(&["home", "get", "notes", "1"]).trim_end(),
        WATER
    );
    assert!(
        fs::read_dir(folder.path().join("home"))
            .unwrap()
            .next()
            .is_none()
    );
    // A user who may not create tokens keeps one that was made for them.
    let ben = "admin user create ben --password";
    folder.text_of(&ben.split(' ').collect::<Vec<_>>(), "other\n");
    let login = [&elsewhere[..], &["-u", "ben", "login", "ben"]].concat();
    let (status, error) = folder.error(&login, "other\n");
    assert!(
        status == 5 && error.contains("admin token create ben"),
        "{error}"
    );
    let token = folder.text(&["admin", "token", "create", "ben"]);
    let login = [&elsewhere[..], &["login", "ben"]].concat();
    let output = folder.command(&login).env("BONSAIDB_TOKEN", token).output();
    assert!(output.unwrap().status.success());
    folder.fails(
        &["ben", "get", "notes", "1", "-d", "notes"],
        5,
        "not allowed",
    );

    let token = folder.text(&["admin", "token", "create", "ada"]);
    let get = [&elsewhere[..], &["get", "notes", "1"]].concat();
    let output = folder.command(&get).env("BONSAIDB_TOKEN", token).output();
    assert_eq!(
        String::from_utf8(output.unwrap().stdout)
            .unwrap()
            .trim_end(),
        WATER
    );
}

#[test]
fn groups_grant_permissions_to_users() {
    let folder = Folder::new();
    let admin = |words: &str| {
        let words = words.split(' ');
        folder.text(&["admin"].into_iter().chain(words).collect::<Vec<_>>())
    };
    admin("user create ada");
    admin("group create readers --allow Database.Document.Get --on bonsaidb.notes.notes");
    admin("role create reporter");
    admin("role add-group reporter readers");
    admin("user add-role ada reporter");
    assert_eq!(admin("user list"), "ada  groups:   roles: reporter\n");
    assert_eq!(admin("role list"), "reporter  groups: readers\n");
    let can = admin("can ada Database.Document.Get bonsaidb.notes.notes.document.1");
    let expected = "yes\n  the group `readers` allows Database.Document.Get on \
                    bonsaidb.notes.private.notes, by the role `reporter`\n";
    assert_eq!(can, expected);
    let delete = ["admin", "can", "ada", "Database.Document.Delete"];
    folder.fails(
        &[&delete[..], &["bonsaidb.notes.notes"]].concat(),
        5,
        "not allowed",
    );
    folder.fails(
        &["admin", "can", "ada", "Database.Gt", "*"],
        2,
        "Database.Document",
    );
    admin("group allow readers Database.Document.Delete *");
    assert!(admin("can ada Database.Document.Delete bonsaidb.notes.notes").starts_with("yes"));

    let token = admin("token create ada");
    let id = token
        .strip_prefix("bdb_")
        .unwrap()
        .split('_')
        .next()
        .unwrap();
    assert!(admin("token list").starts_with(&format!("{id}  user `ada`")));
    admin(&format!("token delete {id}"));
    assert_eq!(admin("token list"), "");
    folder.fails(&["admin", "token", "create", "eve"], 3, "no user `eve`");
    admin("group delete readers");
    admin("role delete reporter");
    admin("user delete ada");
    assert_eq!(admin("user list") + &admin("group list"), "");
}

#[test]
fn a_new_group_needs_its_permissions_named() {
    Folder::new().fails(&["admin", "group", "create", "readers"], 2, "--allow-all");
}
