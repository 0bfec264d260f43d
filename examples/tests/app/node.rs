//! The harness: an application in a folder of its own, its server, and HTTP requests to it.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use bonsaidb_testkit::ports::free_address;
use serde_json::Value;
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Retries until `attempt` returns a value.
#[track_caller]
pub fn wait<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = attempt() {
            return value;
        }
        assert!(start.elapsed() < TIMEOUT, "it did not happen");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// A function from arguments to the command that runs an application with them.
type Program = fn(&str) -> Command;

pub struct Node {
    program: Program,
    pub home: TempDir,
    pub address: SocketAddr,
    pub server: Option<Child>,
}

impl Node {
    pub fn new(program: Program) -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("public")).unwrap();
        Self {
            program,
            home,
            address: free_address(),
            server: None,
        }
    }

    pub fn serving(program: Program) -> Self {
        let mut node = Self::new(program);
        node.serve("");
        node
    }

    /// Grows a running server into a quorum, by the commands of the guide.
    pub fn into_cluster(self) -> [Self; 3] {
        self.run(&format!("cluster init {}", free_address()))
            .unwrap();
        let [second, third] = [(); 2].map(|()| {
            let (mut node, printed) = (Self::new(self.program), self.run("cluster add").unwrap());
            let join = printed
                .lines()
                .find(|line| line.contains("cluster join"))
                .unwrap();
            node.run(&format!("{join} --reached-at {}", free_address()))
                .unwrap();
            node.serve("");
            wait(|| self.run("cluster status").ok());
            node
        });
        wait(|| self.run("cluster status").ok()?.find("Mode quorum"));
        [self, second, third]
    }

    /// Returns the output of a command, or its errors if it fails.
    pub fn run(&self, words: &str) -> Result<String, String> {
        let output = (self.program)(words)
            .current_dir(&self.home)
            .output()
            .unwrap();
        let [printed, errors] =
            [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
        output.status.success().then_some(printed).ok_or(errors)
    }

    /// Returns all that a successful command prints, with its warnings.
    pub fn messages(&self, words: &str) -> String {
        let output = (self.program)(words)
            .current_dir(&self.home)
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{text}");
        text
    }

    pub fn serve(&mut self, options: &str) {
        let mut command =
            (self.program)(&format!("serve -l {0} --http {0} {options}", self.address));
        let log = File::create(self.home.path().join("log")).unwrap();
        command
            .current_dir(&self.home)
            .stdout(Stdio::null())
            .stderr(log);
        self.server = Some(command.spawn().unwrap());
        wait(|| {
            assert_eq!(self.server.as_mut().unwrap().try_wait().unwrap(), None);
            let response = self.try_send("GET /api/login", &[], "").ok()?;
            (response.status == 200).then_some(())
        });
    }

    pub fn kill(&mut self) {
        if let Some(mut server) = self.server.take() {
            let _ = server.kill(); // It may have ended.
            server.wait().unwrap();
        }
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.home.path().join("log")).unwrap_or_default()
    }

    /// Sends a request in HTTP/1.0, whose responses have no chunks.
    pub fn begin(&self, line: &str, headers: &[&str], body: &str) -> io::Result<TcpStream> {
        let (length, mut headers) = (format!("Content-Length: {}", body.len()), headers.to_vec());
        for (name, default) in [("Host", "Host: localhost"), ("Content-Length", &length)] {
            if !headers.iter().any(|header| header.starts_with(name)) {
                headers.push(default);
            }
        }
        let mut stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let request = format!("{line} HTTP/1.0\r\n{}\r\n\r\n{body}", headers.join("\r\n"));
        stream.write_all(request.as_bytes())?;
        Ok(stream)
    }

    fn try_send(&self, line: &str, headers: &[&str], body: &str) -> io::Result<Response> {
        let mut bytes = Vec::new();
        self.begin(line, headers, body)?.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let (head, body) = text
            .split_once("\r\n\r\n")
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(Response {
            status: head[9..12].parse().unwrap(),
            head: head.to_owned(),
            body: body.to_owned(),
        })
    }

    pub fn send(&self, line: &str, headers: &[&str], body: &str) -> Response {
        self.try_send(line, headers, body).unwrap()
    }

    /// Sends a request, which must get this status.
    #[track_caller]
    pub fn expect(&self, status: u16, line: &str, headers: &[&str], body: &str) -> Response {
        let response = self.send(line, headers, body);
        assert_eq!(response.status, status, "{line}: {}", response.body);
        response
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!("The log of {}:\n{}", self.address, self.log());
        }
    }
}

/// Another server, which ends with the test.
pub struct Helper(Child);

impl Helper {
    pub fn listening(command: &mut Command, address: SocketAddr) -> Self {
        let mut helper = Self(
            command
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        );
        wait(|| {
            assert_eq!(helper.0.try_wait().unwrap(), None, "{command:?}");
            TcpStream::connect(address).ok()
        });
        helper
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait()); // It may have ended.
    }
}

pub struct Response {
    pub status: u16,
    head: String,
    pub body: String,
}

impl Response {
    pub fn header(&self, name: &str) -> &str {
        let mut lines = self.head.lines();
        lines
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
            .unwrap_or_default()
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// Returns the header that continues the session of this login.
    pub fn bearer(&self) -> String {
        format!(
            "Authorization: Bearer {}",
            self.json()["token"].as_str().unwrap()
        )
    }
}
