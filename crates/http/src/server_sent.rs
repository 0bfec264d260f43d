//! The encoding of server-sent events (SSE), in which live queries and change feeds stream to HTTP clients.

use std::time::Duration;

/// The idle time after which a heartbeat is sent, so that proxies keep the connection open.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// A comment, which clients ignore.
pub const COMMENT: &[u8] = b":\n\n";

/// Writes an event. The data is JSON.
pub fn event(id: Option<&str>, name: Option<&str>, data: &[u8]) -> Vec<u8> {
    let mut event = Vec::with_capacity(data.len() + 64);
    let mut line = |field: &str, value: &[u8]| {
        event.extend_from_slice(field.as_bytes());
        event.extend_from_slice(value);
        event.push(b'\n');
    };
    if let Some(id) = id {
        line("id: ", id.as_bytes());
    }
    if let Some(name) = name {
        line("event: ", name.as_bytes());
    }
    // In JSON, line breaks occur only between tokens.
    for part in data.split(|byte| matches!(byte, b'\n' | b'\r')) {
        line("data: ", part);
    }
    event.push(b'\n');
    event
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_with_several_lines_is_one_event() {
        let written = event(Some("7"), Some("problem"), b"{\n}");
        assert_eq!(written, b"id: 7\nevent: problem\ndata: {\ndata: }\n\n");
    }
}
