//! Tests of an application's own routes and static files.

use std::fs;
use std::io::{self, Read};

use serde_json::json;

use super::node::{Node, Response};
use super::probe::probe;

fn sign_up(node: &Node, name: &str, query: &str) -> Response {
    let body = json!({ "username": name, "password": "a tree in a pot" }).to_string();
    node.expect(201, &format!("POST /api/sign-up{query}"), &[], &body)
}

#[test]
fn extractors_act_as_the_user() {
    let node = Node::serving(probe());
    let [ada, ben] = ["ada", "ben"].map(|name| sign_up(&node, name, "").bearer());
    let get = |path, headers| node.expect(200, &format!("GET {path}"), headers, "").body;
    let (ada, ben) = (&[&*ada][..], &[&*ben][..]);
    assert_eq!([get("/name", ada), get("/name", &[])], ["ada", ""]);

    for user in [ada, ada, ben] {
        node.expect(200, "POST /notes", user, "");
    }
    assert_eq!(
        [get("/notes", ada), get("/notes", ben), get("/all", &[])],
        ["2", "1", "3"]
    );
    let denied = node.expect(403, "POST /notes", ada, "7").json();
    assert_eq!(denied["type"], "urn:bonsaidb:permission-denied");
    node.expect(403, "GET /notes", &[], "");
    assert_eq!(
        node.expect(401, "POST /notes", &[], "")
            .header("www-authenticate"),
        "Bearer"
    );

    // Invalid credentials matter only where a route asks for the user.
    node.expect(401, "GET /name", &["Authorization: Basic YQ=="], "");
    node.expect(200, "GET /all", &["Authorization: Basic YQ=="], "");
    assert_eq!(node.expect(200, "POST /api/call/half", &[], "8").json(), 4);

    let mut events = node.begin("GET /events", ada, "").unwrap();
    events.read_exact(&mut [0; 1_000]).unwrap();
    node.expect(204, "DELETE /api/login", ada, "");
    let limit = 32 << 20; // More than the buffers of sockets hold.
    assert!(io::copy(&mut events.take(limit), &mut io::sink()).unwrap() < limit);
}

#[test]
fn routes_have_the_protections_of_the_api() {
    let node = Node::serving(probe());
    let login = sign_up(&node, "ada", "?cookie");
    let cookie = format!(
        "Cookie: {}",
        login.header("set-cookie").split(';').next().unwrap()
    );
    for (site, name, write) in [
        ("same-origin", "ada", 200),
        ("none", "ada", 200),
        ("same-site", "", 403),
        ("cross-site", "", 403),
    ] {
        let headers = [&*cookie, &format!("Sec-Fetch-Site: {site}")];
        let page = node.expect(200, "GET /name", &headers, "");
        assert_eq!(
            [&page.body, page.header("cache-control")],
            [name, "no-store"]
        );
        node.expect(write, "POST /notes", &headers, "");
        node.expect(write, "GET /name", &[headers[1], "Upgrade: websocket"], "");
    }
    node.expect(421, "GET /name", &["Host: rebound.example"], "");
    node.expect(413, "POST /notes", &["Content-Length: 17000000"], "");
    assert!(
        !node
            .expect(500, "GET /panic", &[], "")
            .body
            .contains("secret")
    );

    node.expect(404, "GET /api/nothing", &[], "");
    node.expect(401, "GET /metrics", &[], "");
    assert!(
        node.expect(200, "GET /admin/", &[], "")
            .body
            .contains("<html")
    );
    node.run(&format!("ws://{} ping", node.address)).unwrap();
}

#[test]
fn routes_obey_the_options_of_serve() {
    let (mut node, metrics) = (Node::new(probe()), bonsaidb_testkit::ports::free_address());
    node.serve(&format!(
        "--behind-proxy --allow-origin https://a.example --metrics {metrics}"
    ));
    let headers = ["X-Forwarded-For: 192.0.2.7", "Origin: https://a.example"];
    let response = node.expect(200, "GET /address", &headers, "");
    assert_eq!(response.body, "192.0.2.7");
    assert_eq!(
        response.header("access-control-allow-origin"),
        "https://a.example"
    );
    node.expect(
        204,
        "OPTIONS /notes",
        &[headers[1], "Access-Control-Request-Method: POST"],
        "",
    );

    node.address = metrics;
    assert!(
        node.expect(200, "GET /metrics", &[], "")
            .body
            .contains("operation=\"application\"")
    );
    node.expect(404, "GET /address", &[], "");
}

#[test]
fn static_files_are_served_and_no_others() {
    let node = Node::serving(probe());
    fs::create_dir(node.home.path().join("public/sub")).unwrap();
    for name in ["index.html", "sub/index.html", "a b.css", ".env"] {
        fs::write(node.home.path().join("public").join(name), name).unwrap();
    }
    for (path, body, kind) in [
        ("/", "embedded", "text/html"),
        ("/sub/", "sub/index.html", "text/html"),
        ("/a%20b.css", "a b.css", "text/css"),
    ] {
        let file = node.expect(200, &format!("GET {path}"), &[], "");
        assert_eq!(
            [
                &file.body,
                file.header("content-type"),
                file.header("cache-control")
            ],
            [body, kind, "no-cache"]
        );
        let cached = format!("If-None-Match: {}", file.header("etag"));
        node.expect(304, &format!("GET {path}"), &[&cached], "");
    }
    assert_eq!(
        node.expect(206, "GET /a%20b.css", &["Range: bytes=4-"], "")
            .body,
        "css"
    );
    for path in [
        ".env",
        "%2eenv",
        "../log",
        "sub/..%2f..%2flog",
        "/sub",
        "%00",
        "%ff",
        "index.html/a",
        &"a".repeat(300),
    ] {
        assert_eq!(
            node.expect(200, &format!("GET /{path}"), &[], "").body,
            "the fallback"
        );
    }
}

#[test]
fn a_static_folder_must_exist_and_lack_the_storage() {
    let node = Node::new(probe());
    let serve = format!("serve -l {0} --http {0}", node.address);
    let refusal = node.run(&format!("public {serve}")).unwrap_err();
    assert!(refusal.contains("it contains the storage"), "{refusal}");
    fs::remove_dir_all(node.home.path().join("public")).unwrap();
    let refusal = node.run(&serve).unwrap_err();
    assert!(
        refusal.contains("cannot serve the folder public"),
        "{refusal}"
    );
}

#[test]
fn a_new_page_of_the_same_length_and_time_is_sent() {
    let (mut node, mut cached) = (Node::serving(probe()), "If-None-Match: \"\"".to_owned());
    let path = node.home.path().join("public/page.html");
    for text in ["old", "new"] {
        node.kill();
        fs::write(&path, text).unwrap();
        let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(1 << 30);
        fs::File::options()
            .write(true)
            .open(&path)
            .unwrap()
            .set_modified(time)
            .unwrap();
        node.serve("");
        let page = node.expect(200, "GET /page.html", &[&cached], "");
        assert_eq!(page.body, text);
        cached = format!("If-None-Match: {}", page.header("etag"));
    }
}

/// Returns the status of a request for the rest of `data.json`.
fn resume(node: &Node, etag: &str) -> u16 {
    let headers = ["Range: bytes=9-", &format!("If-Range: {etag}")];
    node.send("GET /data.json", &headers, "").status
}

#[test]
fn the_download_of_a_changed_file_is_not_resumed() {
    let node = Node::serving(probe());
    let path = node.home.path().join("public/data.json");
    // A large file is not hashed.
    for bytes in [2_000, 17 << 20] {
        fs::write(&path, vec![b' '; bytes]).unwrap();
        let old = node.expect(200, "HEAD /data.json", &[], "");
        assert_eq!(resume(&node, old.header("etag")), 206);
        let unchanged = format!("If-Match: {}", old.header("etag"));
        node.expect(200, "HEAD /data.json", &[&unchanged], "");

        fs::write(&path, vec![b' '; bytes + 1]).unwrap();
        node.expect(412, "HEAD /data.json", &[&unchanged], "");
        assert_eq!(resume(&node, old.header("etag")), 200);
    }
}

#[test]
fn a_compressed_download_is_cached_but_not_resumed() {
    let node = Node::serving(probe());
    fs::write(node.home.path().join("public/data.json"), [b' '; 2_000]).unwrap();
    let compressed = node.expect(200, "GET /data.json", &["Accept-Encoding: gzip"], "");
    assert_eq!(compressed.header("content-encoding"), "gzip");
    assert_eq!(resume(&node, compressed.header("etag")), 200);
    let cached = format!("If-None-Match: {}", compressed.header("etag"));
    node.expect(304, "GET /data.json", &[&cached], "");
}

#[cfg(unix)]
#[test]
fn sigterm_lets_a_request_finish() {
    use std::io::Write;
    use std::net::TcpStream;

    let node = Node::serving(probe());
    let login = sign_up(&node, "ada", "").bearer();
    let mut request = TcpStream::connect(node.address).unwrap();
    let headers = "Host: localhost\r\nContent-Length: 1\r\nExpect: 100-continue";
    write!(
        request,
        "POST /api/call/half HTTP/1.1\r\n{login}\r\n{headers}\r\n\r\n"
    )
    .unwrap();
    request
        .read_exact(&mut [0; b"HTTP/1.1 100 Continue\r\n\r\n".len()])
        .unwrap();
    let kill = format!("kill -TERM {}", node.server.as_ref().unwrap().id());
    std::process::Command::new("sh")
        .args(["-c", &kill])
        .status()
        .unwrap();
    super::node::wait(|| TcpStream::connect(node.address).err());
    request.write_all(b"8").unwrap();
    assert!(
        io::read_to_string(request)
            .unwrap()
            .starts_with("HTTP/1.1 200")
    );
}
