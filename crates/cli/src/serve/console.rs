//! The `serve` option for the web admin console, and the startup message with its URL and first-run setup link.

use std::io::{self, IsTerminal};
use std::net::SocketAddr;
use std::str::FromStr;

use bonsaidb_http::HttpExt;
use bonsaidb_local::internal::StorageFiles;
use bonsaidb_server::cli::serve::Serve;
use bonsaidb_server::internal::{default_port, parse_address};
use bonsaidb_server::{Error, Server};

/// The file with the link for the first administrator, in the folder of the storage. No database can have this name.
const LINK_FILE: &str = "first_administrator.txt";

/// The value of `--console`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Console {
    /// Disabled.
    Off,
    /// On the server's HTTP and HTTPS listeners.
    On,
    /// On a separate HTTP listener.
    At(SocketAddr),
}

impl FromStr for Console {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "on" => Ok(Self::On),
            "off" => Ok(Self::Off),
            address => parse_address(address).map(Self::At),
        }
    }
}

impl Console {
    /// Prints the console's URL, or for a new storage the setup link for the first administrator.
    pub(super) async fn announce(self, serve: &Serve, server: &Server) -> Result<(), Error> {
        let folder = StorageFiles(server.as_blocking()).store().folder();
        // The link of an earlier start does not work any more.
        let _ = folder.remove(LINK_FILE);
        let host = match self {
            Console::Off => return Ok(()),
            Console::At(address) => origin(address),
            Console::On => public_origin(serve, server),
        };

        let Some(secret) = server.http().begin_setup().await? else {
            eprintln!("The console is at {host}/admin/");
            return Ok(());
        };
        let link = format!("{host}/admin/#first={secret}");
        // Without a terminal, standard error is a log that others may read.
        if !io::stderr().is_terminal() && !server.as_blocking().is_memory_only() {
            folder.replace_file(LINK_FILE, format!("{link}\n").as_bytes())?;
            eprintln!(
                "To become the first administrator, open the link in the file {}. It works once, \
                 for 30 minutes.",
                folder.locate(LINK_FILE).display()
            );
        } else {
            eprintln!(
                "\nOpen this link to become the first administrator. It works once, for 30 \
                 minutes:\n\n    {link}\n"
            );
        }
        Ok(())
    }
}

/// Returns the URL of the server's main listener.
pub(super) fn public_origin(serve: &Serve, server: &Server) -> String {
    match (serve.domain(), serve.http_port) {
        (Some(domain), _) => match serve.https().map(|address| address.port()) {
            None | Some(443) => format!("https://{domain}"),
            Some(port) => format!("https://{domain}:{port}"),
        },
        (None, Some(address)) => origin(address),
        (None, None) => format!("http://localhost:{}", default_port(server)),
    }
}

/// Returns the URL of a listener for a browser on this machine. Windows cannot connect to `0.0.0.0`.
fn origin(address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        format!("http://localhost:{}", address.port())
    } else {
        format!("http://{address}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_option_takes_on_off_or_an_address() {
        assert_eq!("on".parse(), Ok(Console::On));
        assert_eq!("off".parse(), Ok(Console::Off));
        let send_remote = "127.0.0.1:80".parse::<Console>();
        assert_eq!(send_remote, Ok(Console::At(([127, 0, 0, 1], 80).into())));
        assert!("yes".parse::<Console>().is_err());
    }
}
