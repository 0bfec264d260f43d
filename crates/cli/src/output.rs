//! The writer for a command's standard output, which detects a closed pipe.

use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;

use anyhow::Result;
use serde_json::Value;

/// Prints JSON: indented on a terminal, and otherwise one value per line.
#[derive(Debug)]
pub(crate) struct Output {
    pub is_machine_readable: bool,
    is_terminal: bool,
    failure: OnceLock<io::Error>,
}

impl Output {
    pub fn new(json: bool) -> Self {
        let is_terminal = io::stdout().is_terminal();
        Self {
            is_machine_readable: json || !is_terminal,
            is_terminal,
            failure: OnceLock::new(),
        }
    }

    /// Returns the width of the terminal in cells. In a pipe it is `COLUMNS`, or else unlimited.
    pub fn width() -> usize {
        let terminal = console::Term::stdout()
            .size_checked()
            .map(|(_, columns)| columns.into());
        let width = terminal.or_else(|| std::env::var("COLUMNS").ok()?.parse().ok());
        width.filter(|width| *width > 0).unwrap_or(usize::MAX)
    }

    /// Whether nothing more can be printed.
    pub fn is_closed(&self) -> bool {
        self.failure.get().is_some()
    }

    /// Returns the first write error, except for a broken pipe.
    pub fn finish(self) -> Result<()> {
        match self.failure.into_inner() {
            Some(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(anyhow::Error::from(error).context("the output cannot be written"))
            }
            _ => Ok(()),
        }
    }

    pub fn print(&self, value: &Value) {
        let text = if self.is_machine_readable {
            value.to_string()
        } else {
            format!("{value:#}")
        };
        self.line(&text);
    }

    pub fn line(&self, text: &str) {
        self.write(format!("{text}\n").as_bytes());
    }

    /// Prints JSON lines.
    pub fn print_lines(&self, lines: &[u8]) {
        // An empty line is a heartbeat.
        let lines = lines.trim_ascii_start();
        if self.is_machine_readable {
            self.write(lines);
            if !lines.is_empty() && !lines.ends_with(b"\n") {
                self.write(b"\n");
            }
            return;
        }
        for line in lines.split(|byte| *byte == b'\n') {
            match serde_json::from_slice::<Value>(line) {
                Ok(value) => self.print(&value),
                Err(_) if line.is_empty() => {}
                Err(_) => self.write(line),
            }
        }
    }

    fn write(&self, bytes: &[u8]) {
        let mut stdout = io::stdout().lock();
        let escaped = self.is_terminal.then(|| escape_c1(bytes));
        let bytes = escaped.as_deref().unwrap_or(bytes);
        if let Err(error) = stdout.write_all(bytes).and_then(|()| stdout.flush()) {
            let _ = self.failure.set(error); // Only the first error is reported.
        }
    }
}

/// Escapes the C1 control characters in UTF-8. JSON allows them in strings, and terminals execute them.
fn escape_c1(text: &[u8]) -> Vec<u8> {
    let mut escaped = Vec::with_capacity(text.len());
    for &byte in text {
        if matches!((escaped.last(), byte), (Some(0xc2), 0x80..=0x9f)) {
            escaped.pop();
            escaped.extend(format!("\\u{byte:04x}").bytes());
        } else {
            escaped.push(byte);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_c1_controls_are_escaped() {
        let escaped = super::escape_c1("\u{9b}2J £ ě\n".as_bytes());
        assert_eq!(escaped, "\\u009b2J £ ě\n".as_bytes());
    }
}
