//! Tests of the SMTP mailer against aiosmtpd, with and without TLS.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use bonsaidb_http::Smtp;
use bonsaidb_testkit::process;

use super::*;

const FROM: &str = "Site <site@example.org>";

struct MailServer(Child, BufReader<ChildStdout>);

impl MailServer {
    fn start(mode: &str) -> Self {
        let mut python = Command::new("/usr/bin/python3");
        python.args([
            "-c",
            include_str!("mail_server.py"),
            mode,
            "certificate.pem",
            "key.pem",
        ]);
        let mut child = python.stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        Self(child, output)
    }

    fn read(&mut self) -> Value {
        serde_json::from_str(&(&mut self.1).lines().next().unwrap().unwrap()).unwrap()
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

#[tokio::test]
#[ignore = "needs aiosmtpd and openssl"]
async fn a_mail_server_receives_the_link() {
    // The trusted roots come from the environment.
    if !process::is_child() {
        let folder = tempdir().unwrap();
        let request = "req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out certificate.pem \
                       -subj /CN=localhost -addext subjectAltName=DNS:localhost -addext \
                       basicConstraints=CA:FALSE";
        let made = Command::new("openssl")
            .args(request.split(' '))
            .current_dir(&folder)
            .output()
            .unwrap();
        assert!(made.status.success(), "{made:?}");
        return process::run(
            process::this_test()
                .current_dir(&folder)
                .env("SSL_CERT_FILE", "certificate.pem"),
        )
        .unwrap();
    }
    let site = Site::new(settings()).await;
    site.sign_up("ada").await.expect(201);
    let mail = site.mail().await;
    for (mode, url, failure) in [
        ("plain", "smtp://localhost:PORT", None),
        (
            "starttls",
            "smtp://site:p%40ss@localhost:PORT?tls=required",
            None,
        ),
        ("tls", "smtps://site:p%40ss@localhost:PORT", None),
        (
            "plain",
            "smtp://localhost:PORT?tls=required",
            Some("STARTTLS"),
        ),
        ("tls", "smtps://127.0.0.1:PORT", Some("certificate")),
        ("tls", "smtps://site:wrong@localhost:PORT", Some("535")),
    ] {
        let mut server = MailServer::start(mode);
        let smtp = Smtp::new(&url.replace("PORT", &server.read().to_string()), FROM).unwrap();
        let sent = smtp.send(&mail).await.map_err(|error| error.to_string());
        if let Some(failure) = failure {
            assert!(
                sent.as_ref().is_err_and(|error| error.contains(failure)),
                "{url}: {sent:?}"
            );
            continue;
        }
        sent.unwrap();
        let received = server.read();
        assert!(
            received["text"]
                .as_str()
                .unwrap()
                .lines()
                .any(|line| line == mail.link.as_str()),
            "{received}"
        );
        assert_eq!(
            (&received["to"], &received["from"]),
            (&json!(["ada@example.com"]), &json!(FROM))
        );
        assert_eq!(
            [&received["encrypted"], &received["authenticated"]],
            [mode != "plain"; 2]
        );
    }
}

#[test]
fn a_refused_url_does_not_reveal_its_password() {
    for url in [
        "smtp://site:hunter2@mail.example.org",
        "https://site:hunter2@localhost",
        "site:hunter2",
    ] {
        assert!(
            !Smtp::new(url, FROM)
                .unwrap_err()
                .to_string()
                .contains("hunter2")
        );
    }
}
