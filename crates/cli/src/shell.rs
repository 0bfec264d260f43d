//! The interactive shell: runs commands over one connection, with tab completion.

use std::io::IsTerminal;

use anyhow::Result;
use clap::{FromArgMatches, Subcommand};
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::DefaultHistory;
use rustyline::validate::Validator;
use rustyline::{Context, Editor, Helper};
use serde::de::IgnoredAny;

use crate::command::Command;
use crate::data::{Settings, database};
use crate::failure::{USAGE, failure, format_error};
use crate::platform::BACKSLASH_IS_SEPARATOR;
use crate::target::{Target, get, items};

/// The candidates for tab completion.
struct Completions {
    commands: Vec<String>,
    /// The names of collections and views.
    names: Vec<String>,
}

impl Completer for Completions {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        position: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        let before = &line[..position];
        let start = before.rfind(' ').map_or(0, |space| space + 1);
        let prefix = &before[start..];
        let words = if start == 0 {
            &self.commands
        } else {
            &self.names
        };
        let words = words.iter().filter(|word| word.starts_with(prefix));
        Ok((start, words.map(|word| format!("{word} ")).collect()))
    }
}

impl Hinter for Completions {
    type Hint = String;
}

impl Highlighter for Completions {}

impl Validator for Completions {}

impl Helper for Completions {}

/// Returns the parser of one line.
fn commands() -> clap::Command {
    let all = clap::Command::new("")
        .no_binary_name(true)
        .disable_help_flag(true);
    let all = Command::augment_subcommands(all);
    all.subcommand_required(true)
        .help_template("{subcommands}\n  exit         End")
}

/// Runs commands until the input ends. A script fails with the status of its first failed command.
pub(crate) async fn run(target: &Target, settings: Settings) -> Result<()> {
    let database = database(target, settings.database).await?;
    let words = words(target, &database).await?;
    let mut editor = Editor::<Completions, DefaultHistory>::new()?;
    editor.set_helper(Some(words));
    let prompt = format!("{database}> ");
    let is_script = !std::io::stdin().is_terminal();
    let mut failed = None;
    let end = |failed: Option<anyhow::Error>| failed.map_or(Ok(()), Err);
    loop {
        let line = match tokio::task::block_in_place(|| editor.readline(&prompt)) {
            Ok(line) => line,
            Err(ReadlineError::Eof) => return end(failed),
            Err(ReadlineError::Interrupted) => continue,
            Err(error) => return Err(error.into()),
        };
        let words = split(line.trim_start_matches('\u{feff}'), BACKSLASH_IS_SEPARATOR);
        match words.as_deref() {
            Some([]) => continue,
            Some([first, ..]) if first == "exit" || first == "quit" => return end(failed),
            _ => {}
        }
        let _ = editor.add_history_entry(&line);
        let done = match words {
            // Ctrl+C cancels the command, and not the shell.
            Some(words) => tokio::select! {
                done = execute(target, &database, words) => done,
                _ = tokio::signal::ctrl_c() => Ok(()),
            },
            None => Err(failure(USAGE, "a quotation mark is missing")),
        };
        if let Err(error) = done {
            eprintln!("error: {}", format_error(&error));
            if is_script && failed.is_none() {
                failed = Some(error.context("a command has failed"));
            }
        }
    }
}

/// Splits a line as a POSIX shell does, but takes an unquoted JSON object or array as one word.
fn split(line: &str, keeps_backslashes: bool) -> Option<Vec<String>> {
    let split_words = |text: &str| {
        if keeps_backslashes {
            shlex::split(&escape_backslashes(text))
        } else {
            shlex::split(text)
        }
    };
    let (mut words, mut done) = (Vec::new(), 0);
    for (start, _) in line.match_indices(['{', '[']) {
        let mut values =
            serde_json::Deserializer::from_str(&line[start..]).into_iter::<IgnoredAny>();
        // A placeholder tells whether a word begins here, outside of quotes and comments.
        if let Some(before) = line.get(done..start).filter(|before| before.ends_with(' '))
            && let Some(mut before) = split_words(&format!("{before}json"))
            && before.pop().is_some_and(|last| last == "json")
            && let Some(Ok(_)) = values.next()
        {
            done = start + values.byte_offset();
            words.extend(before);
            words.push(line[start..done].to_owned());
        }
    }
    words.extend(split_words(&line[done..])?);
    Some(words)
}

/// Doubles the backslashes that a POSIX shell would interpret: those outside of single quotes.
fn escape_backslashes(text: &str) -> String {
    let (mut escaped, mut quote) = (String::new(), None);
    for character in text.chars() {
        match (character, quote) {
            ('\\', None | Some('"')) => escaped.push('\\'),
            ('\'' | '"', None) => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => {}
        }
        escaped.push(character);
    }
    escaped
}

async fn execute(target: &Target, database: &str, words: Vec<String>) -> Result<()> {
    let matches = match commands().try_get_matches_from(words) {
        Ok(matches) => matches,
        Err(error) if error.use_stderr() => {
            let text = error.to_string();
            let text = text.trim_start_matches("error: ").trim_end();
            return Err(failure(USAGE, text));
        }
        Err(error) => return Ok(error.print()?), // The help text.
    };
    let mut command = Command::from_arg_matches(&matches)?;
    if let Command::Documents(command) = &mut command {
        command.default_to(database);
    }
    command.execute(target).await
}

async fn words(target: &Target, database: &str) -> Result<Completions> {
    let commands = commands();
    let commands = commands
        .get_subcommands()
        .map(|command| command.get_name().to_owned());
    let commands = commands.collect();
    let mut names = Vec::new();
    let description = target.request_json(get(["db", database])).await?;
    for collection in items(&description["collections"]) {
        let name = collection["name"].as_str().unwrap_or_default();
        names.push(name.to_owned());
        for view in items(&collection["views"]) {
            names.push(format!(
                "{name}/{}",
                view["name"].as_str().unwrap_or_default()
            ));
        }
    }
    Ok(Completions { commands, names })
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn windows_paths_keep_their_backslashes() {
        let line = r#"x C:\new\a.csv "\\host\Ana's files\" 'D:\b c' {"a": "\"\n"}"#;
        let words = [
            "x",
            r"C:\new\a.csv",
            r"\\host\Ana's files\",
            r"D:\b c",
            r#"{"a": "\"\n"}"#,
        ];
        assert_eq!(split(line, true).unwrap(), words);
        assert_eq!(split(r"a\ b", false).unwrap(), ["a b"]);
    }

    #[test]
    fn json_needs_no_quotes() {
        let split = |line: &str| split(line, false);
        let json = r#"{"name": "Ana's", "tags": ["a b"]}"#;
        assert_eq!(
            split(&format!("patch people 1 {json} --rev 3")).unwrap(),
            ["patch", "people", "1", json, "--rev", "3"]
        );
        assert_eq!(
            split("list a --where 'b in [1, 2]' # [3]").unwrap(),
            ["list", "a", "--where", "b in [1, 2]"]
        );
        assert_eq!(split("add a '{}"), None);
    }
}
