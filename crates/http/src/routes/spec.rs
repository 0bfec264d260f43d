//! The declarations of each HTTP route's parameters, request body and response, for request validation and the
//! [`openapi`](super::openapi) description.

use serde_json::Value;

use super::shape;

/// The inputs and outputs of a route, except its path parameters. JSON is described by [shapes](shape).
#[derive(Clone, Copy, Debug)]
#[allow(clippy::struct_excessive_bools)] // independent facts
pub struct RouteSpec {
    /// The query parameters.
    pub query: &'static [&'static [Parameter]],
    /// The request headers that it evaluates.
    pub headers: &'static [Parameter],
    /// The shape of the request body.
    pub body: &'static str,
    /// Whether the request body may be NDJSON.
    pub accepts_ndjson: bool,
    /// Whether it transfers the bytes of a file: in the response to `GET`, or in the request of `PUT`.
    pub is_file: bool,
    /// The success status. 0 means 200, or 204 without a response body.
    pub status: u16,
    /// The shape of the response body.
    pub response: &'static str,
    /// Whether the response may be NDJSON.
    pub returns_ndjson: bool,
    /// Whether the response has a document's revision as its `ETag`.
    pub returns_etag: bool,
    /// Error statuses beyond the usual ones.
    pub errors: &'static [u16],
}

/// A parameter, or a header.
#[derive(Clone, Copy, Debug)]
pub struct Parameter {
    pub name: &'static str,
    /// The [shape] of its value.
    pub value: &'static str,
    pub description: &'static str,
    pub presence: Presence,
}

/// The degree to which a parameter is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Required,
    /// Optional, but needed for a valid example.
    InExample,
    Optional,
}

/// Builds an array of parameters from rows of `presence name = example, description;`.
macro_rules! parameters {
    ($($presence:ident $name:literal = $value:literal, $description:literal;)+) => {
        [$(Parameter {
            presence: Presence::$presence,
            ..Parameter::optional($name, $value, $description)
        }),+]
    };
}

impl Parameter {
    pub const fn optional(
        name: &'static str,
        value: &'static str,
        description: &'static str,
    ) -> Self {
        Self {
            name,
            value,
            description,
            presence: Presence::Optional,
        }
    }

    pub fn example(&self) -> Value {
        shape::parse(self.value).map_or(Value::Null, |shape| shape::example(&shape))
    }

    /// Whether it may be given several times.
    pub fn is_list(&self) -> bool {
        self.value.starts_with('[')
    }
}

/// The defaults.
pub const DEFAULT_SPEC: RouteSpec = RouteSpec {
    query: &[],
    headers: &[],
    body: "",
    accepts_ndjson: false,
    is_file: false,
    status: 0,
    response: "",
    returns_ndjson: false,
    returns_etag: false,
    errors: &[],
};

pub const BRIEF: &[Parameter] = &parameters! {
    Optional "brief" = "true", "Skip the document counts, which are slow for large collections";
};

pub const RECORDED: &[Parameter] = &parameters! {
    Optional "recorded" = "true", "Add the internal records that `schema check` compares";
};

pub const TYPES: &[Parameter] = &parameters! {
    Optional "database" = r#""notes""#,
        "The database whose collections get typed paths: the caller's first unless set";
};

pub const COLLECTIONS: &[Parameter] = &parameters! {
    Optional "collections" = r#"["notes"]"#, "A collection to include: all unless set";
};

pub const END_USER_SEARCH: &[Parameter] = &parameters! {
    Optional "search" = r#""ad""#,
        "An id, the beginning of a name, or that of an address including its `@`";
    Optional "limit" = "100", "The maximum number of items: 100 unless set, up to 1000";
    Optional "after" = r#""2a.5b1e0c7d9f3a6481.7c01e5d2""#,
        "The field `after` of the previous page";
};
pub const END_USERS: &str = r#"{
    "items": [{
        "id": 1,
        "name": "ada",
        "email": {"..": "ada@example.com"},
        "verified": true,
        "suspended": false,
        "usage": {"..": {"bytes": 9, "bytes_max": 100, "documents": 1, "documents_max": 10}},
        "created": "2031-03-20T04:31:47Z"
    }],
    "after": {"..": null},
    "total": 1
}"#;
pub const LINK_USE: &str = r#"{"secret": "secret", "password": "correct horse"}"#;

pub const CONFIRM: &[Parameter] = &parameters! {
    Required "confirm" = r#""notes""#, "The name of the database, as a confirmation";
};

pub static NAME: Parameter = Parameter::optional(
    "name",
    r#""..""#,
    "The last path segment, if the path has `-` as its placeholder. Clients and proxies rewrite \
     names such as `..` or `a/b` in a path",
);

pub static AS_USER: Parameter = Parameter::optional(
    "as_user",
    r#""ada""#,
    "Read as this user, which needs the permission to assume that identity",
);

/// A range of keys or ids.
pub const RANGE: &[Parameter] = &parameters! {
    Optional "key" = r#""42""#, "Match exactly this key";
    Optional "prefix" = r#""4""#, "The key prefix: text, or whole fields";
    Optional "from" = r#""10""#, "The first key";
    Optional "to" = r#""99""#, "The last key, which is included";
};

/// Pagination.
pub const PAGE: &[Parameter] = &parameters! {
    Optional "desc" = "true", "In descending order";
    Optional "limit" = "100", "The maximum number of items: 100 unless set, up to 1000 in a page";
    Optional "after" = r#""2a.5b1e0c7d9f3a6481.7c01e5d2""#,
        "The field `after` of the previous page";
};

pub const FILTER: &[Parameter] = &parameters! {
    Optional "where" = r#""color == 'green'""#, "A filter that documents have to match";
    Optional "order" = r#""-color,text""#,
        "The fields to sort by; `-` is descending. The id breaks ties";
};

/// A full-text search.
pub const SEARCH: &[Parameter] = &parameters! {
    Optional "search" = r#""water tree""#,
        "The words to find in the full-text index. Without `order`, the best match comes first";
    Optional "as_you_type" = "true", "Treat an unfinished last word of `search` as a prefix";
    Optional "exclusions" = "true", "Let `-` before a word of `search` exclude it";
    Optional "snippets" = "20",
        "Add an excerpt of each searched field, of at most so many words (up to 65535). Its \
         positions count UTF-16 code units";
};

/// The limits on the plan of a query.
pub const PLAN: &[Parameter] = &parameters! {
    Optional "require_index" = "true", "Fail instead of scanning the collection";
    Optional "scan_budget" = "10000",
        "The most documents to read, if that is less than the server's budget";
    Optional "skip_unreadable" = "true", "Succeed although some documents cannot be read";
};

/// The form of the result of a query.
pub const RESULT: &[Parameter] = &parameters! {
    Optional "skip" = "20", "The number of documents to omit before the first page";
    Optional "fields" = r#""text,color""#, "Return these fields instead of the documents";
    Optional "include" = r#""author""#, "Add the targets of these references, or referrers";
    Optional "count" = "true", "Return only the count";
    Optional "reduce" = r#""count,max(text)""#,
        "Return these reductions: `count`, `sum`, `min`, `max`, `average` or `count_distinct`";
    Optional "group" = r#""color""#, "Count or reduce for each value of these fields";
    Optional "having" = r#""count > 1""#, "A filter that groups have to match";
    Optional "explain" = "true", "Run the query, and return its plan";
};

/// The options of a write by filter.
pub const MODIFY: &[Parameter] = &parameters! {
    Optional "all" = "true", "Change all documents. A request needs either this or `where`";
    Optional "limit" = "1000", "The maximum number of documents";
    Optional "dry_run" = "true", "Count the documents, and change nothing";
    Optional "non_atomic" = "true",
        "Use a transaction for every 1,000 documents, as shards and large changes need";
};

pub const VIEW_OPTIONS: &[Parameter] = &parameters! {
    Optional "docs" = "true", "Include the documents";
    Optional "reduce" = "true", "Return the reduced value of all mappings";
    Optional "group" = "true", "Return the reduced value of each key";
    Optional "skip_unreadable" = "true",
        "Succeed although the view lacks documents that could not be read";
    Optional "stale" = "true", "Read the view as it is, although it may lack the latest changes";
};

/// The options of an NDJSON import.
pub const IMPORT: &[Parameter] = &parameters! {
    Optional "existing" = r#"{"|": ["fail", "skip", "replace"]}"#,
        "The policy for existing ids in an NDJSON import";
    Optional "skip_reference_checks" = "true",
        "Store lines whose references have no target yet. It needs the permission to compact the \
         database";
    Optional "atomic" = "true",
        "In a sharded database, store all lines in one transaction on one shard, instead of \
         spreading them";
    Optional "renumber" = "true",
        "Give the documents in the lines new ids, whatever their `id` or `_id` is";
};

pub const NAMESPACE: &[Parameter] = &parameters! {
    Optional "ns" = r#""names""#, "The namespace of the key";
};

pub const TIME_TO_LIVE: &[Parameter] = &parameters! {
    Optional "ttl" = "60", "The time to live, in seconds";
};

pub const KEYS: &[Parameter] = &parameters! {
    Optional "values" = "true", "Include values, and their time to live in seconds";
    Optional "prefix" = r#""gr""#, "The key prefix";
    Optional "limit" = "1000", "The maximum number of items";
    Optional "after" = r#""greeting""#, "The exclusive start key";
};

pub const FEED: &[Parameter] = &parameters! {
    InExample "changes" = r#"["notes"]"#, "A collection whose changes are streamed";
    Optional "topics" = r#"["chat"]"#, "A topic to subscribe to";
    Optional "after" = "7", "The transaction after which changes begin: the last one unless set";
};

pub const PERMISSION_CHECK: &[Parameter] = &parameters! {
    Required "user" = r#""ada""#, "The name of the user";
    Required "action" = r#""Database.Document.Get""#, "The action";
    Required "resource" = r#""bonsaidb.notes.notes""#, "The resource";
};

pub const COOKIE: &[Parameter] = &parameters! {
    Optional "cookie" = "true", "Set a session cookie instead of returning a token";
};

pub const LAST_EVENT: Parameter = Parameter::optional(
    "Last-Event-ID",
    "7",
    "The last transaction that was seen before the connection was lost",
);
pub const IF_MATCH: Parameter = Parameter::optional(
    "If-Match",
    r#""\"3\"""#,
    "Only if the document has this revision; its number is enough",
);
pub const IDEMPOTENCY_KEY: Parameter = Parameter::optional(
    "Idempotency-Key",
    r#""8e03978e-40d5""#,
    "A random text. With it, a repeated request writes only once",
);
pub const PREFER: Parameter = Parameter::optional(
    "Prefer",
    r#""return=minimal""#,
    "Omit `doc` from the response",
);
pub const IF_CHANGED: Parameter = Parameter::optional(
    "If-None-Match",
    r#""\"3-9f0c\"""#,
    "Return 304 if the document still has this revision",
);
pub const IF_NONE_MATCH: Parameter = Parameter::optional(
    "If-None-Match",
    r#"{"|": ["*"]}"#,
    "Only if it does not exist yet",
);

pub const DATABASE: &str = r#"{
    "name": "notes", "schema": "private.notes", "shards?": 4, "files?": true, "bytes": {"|": [65536, null]},
    "collections": [{
        "name": "notes", "id": "u64", "documents": {"|": [1204000, null]}, "version": 0, "references": ["people"],
        "views": [{"name": "by-color", "behind": {"|": [12, null]}, "bytes": {"|": [16384, null]}, "key": "text", "policy": "lazy", "version": 0}],
        "foreign_keys": [{"field": "author", "collection": "people"}],
        "schema?": {"..": {"type": "object"}},
        "scope?": "team", "attachments?": true, "internal?": true,
        "search?": {
            "fields": [{"name": "text", "weight": 1.5}], "language": {"..": "english"}, "within": {"..": null},
            "behind": {"|": [12, null]}, "bytes": {"|": [16384, null]}
        }
    }]
}"#;
/// The comparison of a database with the server's schema.
pub const SCHEMA: &str = r#"{
    "database": "notes", "opens": true,
    "changes": [{
        "consequence": {"|": ["refused", "unreadable", "warning", "rewrite", "build", "drop", "note"]},
        "collection": {"..": "private.notes"}, "field": {"..": "color"}, "message": "documents may lack the field `color`"
    }],
    "steps": [{"name": "move-tags", "state": {"|": ["done", "pending", "failed", "unknown"]}, "documents": 1204, "error": {"..": null}}],
    "elsewhere": ["notes_2of4"], "recorded?": {"..": {}}
}"#;
/// The operations of a transaction.
pub const CHANGES: &str = r#"[{"|": [
    {"insert": "notes", "id?": {"..": 42}, "doc": {"..": {"text": "Water the tree", "color": "green"}}},
    {"update": "notes", "id": {"..": 42}, "rev?": "3-9f0c", "doc": {"..": {}}},
    {"patch": "notes", "id": {"..": 42}, "doc": {"..": {"$increment": {"votes": 1}}}},
    {"overwrite": "notes", "id": {"..": 42}, "doc": {"..": {}}},
    {"upsert": "notes", "id?": {"..": 42}, "by?": "text", "doc": {"..": {}}},
    {"get_or_insert": "notes", "id?": {"..": 42}, "by?": "text", "doc": {"..": {}}},
    {"delete": "notes", "id": {"..": 42}, "rev?": "3-9f0c"},
    {"check": "notes", "id": {"..": 42}, "rev?": "3-9f0c"}
]}]"#;
/// Their results. Only `upsert` and `get_or_insert` have `new`, and `doc` or `error`.
pub const CHANGE_RESULTS: &str = r#"[{"|": [
    {"id": {"..": 42}, "rev": "0-9f0c", "ignored?": ["colour"],
     "new?": true, "doc?": {"..": {}}, "error?": "it is damaged"},
    null
]}]"#;
/// The request for a background task.
pub const TASK_REQUEST: &str = r#"{"|": [
    {"name": {"|": ["compact", "verify"]}, "database?": "notes"},
    {"name": {"|": ["backup"]}, "path?": "/backups/notes"}
]}"#;
/// A subcommand of `backup`.
pub const BACKUP_COMMAND: &str = r#"{"|": [
    {"command": {"|": ["list", "verify", "path"]}, "folder": "/backups/notes"},
    {"command": {"|": ["add"]}, "folder": "/backups/notes", "keep?": 14, "this_node?": false},
    {"command": {"|": ["abandon"]}},
    {
        "command": {"|": ["restore"]}, "folder": "/backups/notes", "backup?": 7, "with?": ["/backups/other"], "only?": "notes", "name?": "notes-before",
        "until?": 1204, "skip_unknown_collections?": false, "replace?": false, "ignore_placement?": false
    }
]}"#;
/// Its result.
pub const BACKUP_REPORT: &str = r#"{
    "backups": [{"number": 7, "age_seconds": 60, "databases": ["notes"], "missing": ["orders"]}],
    "unreadable": ["backup 6: it is damaged"], "notes": ["notes: restored"]
}"#;
/// The status of the storage and its server.
pub const STATUS: &str = r#"{
    "version": "0.6.0", "writing": {"|": ["possible", "read-only", "disk-full", "failed"]},
    "disk": {"free_bytes": {"|": [65536, null]}, "file_bytes": 65536, "log_bytes": 65536}, "memtable_bytes": 65536,
    "commits": {"count": 1204, "seconds": 1.5}, "messages_lost": 0, "last_backup": {"..": "2031-03-20T04:31:47Z"},
    "databases": [{
        "name": "notes", "bytes": 65536, "commits": 1204, "conflicts": 3, "failed": false,
        "views": [{"name": "private.notes.by-color", "behind": 12, "errors": 0}]
    }],
    "uptime_seconds?": 86400, "connections?": {"..": {"http": 3}}, "logins?": {"..": {"ok": 7, "refused": 1}},
    "certificate_expires?": {"..": "2031-03-20T04:31:47Z"},
    "cluster?": {"mode": "quorum", "epoch": 0, "elsewhere": ["orders"], "problem": {"..": "database `notes`: changing voters"}, "nodes": [{
        "node": "3f9ab2b7aede3ce4", "address": "10.0.0.1:5646", "state": "leader, this node", "lag": {"..": 0}, "version": "0.6.0"
    }]},
    "slowest?": [{
        "operation": "GET /db/{database}/docs/{collection}", "transport": "http", "database": {"..": "notes"},
        "collection": {"..": "notes"}, "milliseconds": 812, "ended": "2031-03-20T04:31:47Z"
    }]
}"#;
pub const LOGGED_IN: &str = r#"{"user": "ada", "token?": "secret"}"#;
/// A page of documents, their count, their groups, or a plan.
pub const DOCUMENTS: &str = r##"{"|": [
    {"items": [{"id": {"..": 42}, "rev?": "3-9f0c", "doc?": {"..": {"text": "Water the tree", "color": "green"}},
        "fields?": {"..": {"color": "green"}}, "included?": {"..": {}}, "error?": "it is damaged", "score?": 1.5,
        "snippets?": [{"field": "text", "html": "Water the <mark>tree</mark>", "text": "Water the tree",
            "matches": [{"start": 10, "end": 14}], "element": 0, "cut_before": false, "cut_after": false}]}],
     "next?": "?after=2a", "after?": "2a", "truncated?": true, "snapshot_lost?": true},
    1204000,
    [{"key?": {"..": {"color": "green"}}, "value": {"..": {"count": 1530}}}],
    {"steps": ["scan all documents"], "indexes": ["by-color"], "scan": true, "sort": {"|": ["none", "top-k", "memory", "external"]},
     "entries_read": 0, "documents_read": 1204, "rows": 25, "text": "1. scan all documents", "suggestion?": "#[index(text)]"}
]}"##;

/// A patch, and the result of a write by filter.
pub const FIELDS: &str = r#"{"..": {"color": "red"}}"#;
pub const MODIFIED: &str = r#"{"matched": 12, "dry_run": false}"#;
/// A page of mappings, groups, or the value of all.
pub const MAPPINGS: &str = r#"{"|": [
    {"items": [{"key": {"..": "green"}, "value": {"..": 1}, "id": {"..": 42}, "rev?": "3-9f0c", "doc?": {"..": {}}, "error?": {"..": "it is damaged"}}], "next?": "/db/notes/views/notes/by-color?after=2a", "after?": "2a"},
    [{"key": {"..": "green"}, "value": {"..": 1530}}],
    {"..": 5741}
]}"#;
pub const DOCUMENT: &str = r#"{"..": {"text": "Water the tree", "color": "green"}}"#;
/// The shape of a problem.
pub const PROBLEM: &str = r#"{
    "type": "urn:bonsaidb:document-not-found",
    "status": 404,
    "detail": "there is no such document",
    "revision?": "3-9f0c",
    "line?": 7,
    "field?": "title",
    "parameter?": "where",
    "column?": 9,
    "error?": {"..": {}}
}"#;
/// The result of a document write.
pub const WRITTEN: &str =
    r#"{"id": {"..": 42}, "rev": "0-9f0c", "doc?": {"..": {}}, "ignored?": ["colour"]}"#;

macro_rules! task {
    () => {
        r#"{
            "id": "7",
            "name": {"|": ["backup", "compact", "verify"]},
            "state": {"|": ["running", "done", "failed", "cancelled"]},
            "progress": {"|": [0.74, null]},
            "seconds": 12,
            "database?": "notes",
            "detail?": "notes: 1200 rows read",
            "problems?": [{"..": {}}]
        }"#
    };
}

pub const TASK: &str = task!();
pub const TASKS: &str = concat!("[", task!(), "]");
