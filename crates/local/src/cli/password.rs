//! The password prompt.

use std::io::{self, BufRead, IsTerminal};

use bonsaidb_core::connection::SensitiveString;
pub use bonsaidb_engine::ReadPasswordError;
use console::{Key, Term};

/// Prompts for a password, and echoes stars. Enter submits it; Escape and Ctrl+C cancel. With `confirm`, it must be
/// typed twice.
///
/// If standard input is not a terminal, its next line is the password.
///
/// # Errors
///
/// See [`ReadPasswordError`].
pub fn read_password_from_stdin(confirm: bool) -> Result<SensitiveString, ReadPasswordError> {
    let stdin = io::stdin();
    if !stdin.is_terminal() {
        return read_line(&mut stdin.lock());
    }
    let terminal = Term::stderr();
    let read = |prompt| {
        terminal.write_str(prompt)?;
        let password = read_keys(
            || terminal.read_key_raw(),
            |echoed| terminal.write_str(echoed),
        );
        terminal.write_line("")?;
        password
    };
    let password = read("Password: ")?;
    if confirm && read("Confirm password: ")? != password {
        return Err(ReadPasswordError::PasswordConfirmationFailed);
    }
    Ok(password)
}

fn read_line(input: &mut impl BufRead) -> Result<SensitiveString, ReadPasswordError> {
    let mut line = SensitiveString::default();
    if input.read_line(&mut line)? == 0 {
        return Err(ReadPasswordError::Cancelled);
    }
    let length = line.trim_end_matches(['\r', '\n']).len();
    line.truncate(length);
    Ok(line)
}

/// Collects the keys of a password, and shows a star for each.
fn read_keys(
    mut next: impl FnMut() -> io::Result<Key>,
    mut show: impl FnMut(&str) -> io::Result<()>,
) -> Result<SensitiveString, ReadPasswordError> {
    let mut password = SensitiveString::default();
    loop {
        match next()? {
            Key::Enter => return Ok(password),
            Key::Escape | Key::CtrlC => return Err(ReadPasswordError::Cancelled),
            Key::Char(character) if !character.is_control() => {
                password.push(character);
                show("*")?;
            }
            Key::Backspace if !password.is_empty() => {
                password.pop();
                show("\u{8} \u{8}")?;
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the password and the echoed output for a sequence of key presses.
    fn typed(keys: &[Key]) -> (Result<SensitiveString, ReadPasswordError>, String) {
        let mut keys = keys.iter().cloned();
        let mut echoed = String::new();
        let password = read_keys(
            || {
                keys.next()
                    .ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
            },
            |text| {
                echoed.push_str(text);
                Ok(())
            },
        );
        (password, echoed)
    }

    #[test]
    fn input_is_masked_and_backspace_deletes() {
        let keys = [
            Key::Char('a'),
            Key::Char('ü'),
            Key::Backspace,
            Key::ArrowLeft,
            Key::Char('b'),
            Key::Enter,
        ];
        let (password, echoed) = typed(&keys);
        assert_eq!(*password.unwrap(), "ab");
        assert_eq!(echoed, "**\u{8} \u{8}*");
    }

    #[test]
    fn the_prompt_can_be_cancelled() {
        for key in [Key::Escape, Key::CtrlC] {
            let (password, _) = typed(&[Key::Char('a'), key]);
            assert!(matches!(password, Err(ReadPasswordError::Cancelled)));
        }
        let (password, _) = typed(&[Key::Char('a')]);
        assert!(matches!(password, Err(ReadPasswordError::Io(_))));
    }

    #[test]
    fn a_piped_line_is_a_password() {
        let read = |mut input: &[u8]| read_line(&mut input);
        assert_eq!(*read(b" secret \r\nrest").unwrap(), " secret ");
        assert_eq!(*read(b"secret").unwrap(), "secret");
        assert!(matches!(read(b""), Err(ReadPasswordError::Cancelled)));
    }
}
