//! The attacks of the denial-of-service benchmark. Each connection repeats one at full speed, and reconnects when it is
//! closed.

use std::future::pending;
use std::net::Ipv4Addr;
use std::time::Duration;

use bonsaidb::core::connection::Authentication;
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::internal::request::Request as Operation;
use bonsaidb::core::internal::request::Request::{Get, GetMultiple};
use bonsaidb::core::internal::request::write::Write;
use bonsaidb::core::keyvalue::{Command, KeyOperation, KeyTransaction};
use bonsaidb::core::schema::Collection;
use bonsaidb::core::transaction::Transaction;
use bonsaidb_http::internal::gateway::{Method, Request};
use bonsaidb_wire::{Control, Login, encode};
use tokio::time::sleep;

use self::Attack::{
    AllGroups, AllKeys, AnnounceLongRequest, EmptyCommit, GuessByHttp, GuessBySocket, Listen,
    LongBody, LongFilter, LongName, MalformedFilter, ManyParameters, ManyParametersBySocket,
    RepeatDocument, RepeatKey, Resume, Tickets, UnreadDocuments, UnreadList, UnreadRefusals,
};
use crate::Result;
use crate::clients::{Http, Socket};
use crate::server::{Note, Ready};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attack {
    MalformedFilter,
    ManyParameters,
    ManyParametersBySocket,
    LongBody,
    LongName,
    GuessByHttp,
    GuessBySocket,
    AnnounceLongRequest,
    EmptyCommit,
    UnreadRefusals,
    LongFilter,
    AllKeys,
    AllGroups,
    RepeatDocument,
    RepeatKey,
    Resume,
    Tickets,
    Listen,
    UnreadDocuments,
    UnreadList,
}

pub const ANONYMOUS: &[Attack] = &[
    MalformedFilter,
    ManyParameters,
    ManyParametersBySocket,
    LongBody,
    LongName,
    GuessByHttp,
    GuessBySocket,
    AnnounceLongRequest,
    EmptyCommit,
    UnreadRefusals,
];
pub const READER: &[Attack] = &[
    LongFilter,
    AllKeys,
    AllGroups,
    RepeatDocument,
    RepeatKey,
    Resume,
    Tickets,
    Listen,
    UnreadDocuments,
    UnreadList,
];

impl Attack {
    pub const fn leaves_responses_unread(self) -> bool {
        matches!(self, UnreadDocuments | UnreadList)
    }

    /// The number of connections that the reader uses.
    pub const fn connections(self) -> usize {
        if matches!(self, Listen | UnreadDocuments | UnreadList) {
            32
        } else {
            4
        }
    }

    pub async fn repeat(self, number: usize, from: Ipv4Addr, ready: Ready) {
        loop {
            let _ = match self.by_http(number) {
                Some(request) => self.run_by_http(request, from, &ready).await,
                None => self.run_by_socket(from, &ready).await,
            };
            tokio::task::yield_now().await;
        }
    }

    /// The method, the target and the body.
    fn by_http(self, number: usize) -> Option<(&'static str, String, Vec<u8>)> {
        let get = |target: String| Some(("GET", target, Vec::new()));
        match self {
            MalformedFilter => get("/db/_admin/docs/khonsulabs.user?where=(".to_owned()),
            ManyParameters => get(format!("/db/notes/events?{}", "topics=a&".repeat(6_000))),
            LongBody => Some((
                "POST",
                "/db/notes/docs/notes".to_owned(),
                vec![b'['; 2 << 20],
            )),
            GuessByHttp => Some((
                "POST",
                "/login".to_owned(),
                br#"{"username": "user", "password": "guessed"}"#.to_vec(),
            )),
            LongFilter => get(format!(
                "/db/notes/docs/notes?from=3&where={}number==-1",
                "text==%22y%22%7C%7C".repeat(500)
            )),
            AllKeys => get("/db/notes/kv?values&limit=1000".to_owned()),
            AllGroups => get("/db/notes/views/notes/by-number?group".to_owned()),
            Tickets => Some(("POST", "/login/ticket".to_owned(), Vec::new())),
            Listen => get(format!("/db/notes/docs/notes/{}1", "0".repeat(number))),
            UnreadList => get("/db/notes/docs/notes".to_owned()),
            _ => None,
        }
    }

    async fn run_by_http(
        self,
        (method, target, body): (&str, String, Vec<u8>),
        from: Ipv4Addr,
        ready: &Ready,
    ) -> Result<()> {
        let mut http = Http::connect(
            from,
            ready.port,
            READER.contains(&self).then_some(&*ready.reader),
        )
        .await?;
        if matches!(self, Listen | UnreadList) {
            http.headers += if self == Listen {
                "accept: text/event-stream\r\n"
            } else {
                "accept: application/x-ndjson\r\n"
            };
            http.send(method, &target, &body).await?;
            return pending().await;
        }
        loop {
            let status = http.call(method, &target, &body).await?;
            assert!(
                !READER.contains(&self) || matches!(status, 200 | 429 | 504),
                "{self:?} has got {status}"
            );
        }
    }

    async fn run_by_socket(self, from: Ipv4Addr, ready: &Ready) -> Result<()> {
        let mut socket = Socket::connect(from, ready.port).await?;
        let secret = if READER.contains(&self) {
            socket.log_in(&ready.reader).await?.secret
        } else {
            Default::default()
        };
        let collection = Note::collection_name();
        let operation = match self {
            AnnounceLongRequest => return announce(socket).await,
            ManyParametersBySocket => {
                let request = Request {
                    target: format!("/db/notes/events?{}", "topics=a&".repeat(80_000)),
                    ..Request::new(Method::Get, [])
                };
                encode(&Control::Http(encode(&request)?.into()))?
            }
            // A get from a collection whose name has 16 MiB.
            LongName => [
                &[5, 1, b'a', 0x80, 0x80, 0x80, 8][..],
                &vec![b'a'; 16 << 20],
                &[1, 1],
            ]
            .concat(),
            GuessBySocket => encode(&Control::Login(Login::Authenticate(
                Authentication::password("user", "guessed".into())?,
            )))?,
            EmptyCommit => encode(&Operation::Write(Write::with_keys(
                Transaction::new(),
                KeyTransaction::new(),
            )))?,
            RepeatDocument => encode(&GetMultiple(
                collection,
                vec![DocumentId::from_u64(2); 2_000],
            ))?,
            RepeatKey => {
                let mut transaction = KeyTransaction::new();
                transaction.operations = vec![
                    KeyOperation {
                        namespace: None,
                        key: "0".to_owned(),
                        command: Command::Get { delete: false }
                    };
                    2_000
                ];
                encode(&Operation::write(transaction))?
            }
            Resume => encode(&Control::Login(Login::Resume(secret)))?,
            _ => encode(&Get(collection, DocumentId::from_u64(1)))?,
        };
        let database =
            (!matches!(self, ManyParametersBySocket | GuessBySocket | Resume)).then_some("notes");
        loop {
            let request = socket.request(database, &operation, self == EmptyCommit)?;
            if !matches!(self, UnreadRefusals | UnreadDocuments) {
                socket.call(request).await?;
            } else if socket.enqueue(request).is_err() {
                socket.flush().await?;
                sleep(Duration::from_secs(10)).await;
                return Ok(());
            }
        }
    }
}

/// Begins a request of 64 MiB, and keeps the connection alive by pings.
async fn announce(mut socket: Socket) -> Result<()> {
    socket
        .send_bytes(vec![4, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 4])
        .await?;
    loop {
        sleep(Duration::from_secs(1)).await;
        socket.send_bytes(vec![0, 0, 0, 8, 0, 0, 0, 0]).await?;
    }
}
