//! A test of the guide's shell commands against their documented output.
//!
//! Each page gets its own folder and shell. In expected output, `..` is a wildcard.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// The separator between the outputs of commands.
const END: &str = "-- the end of a command --";

/// A command, and what it prints according to the page.
struct Step<'a> {
    command: String,
    printed: Vec<&'a str>,
}

/// Returns the commands in the blocks `console` of a page.
fn steps(page: &str) -> Vec<Step<'_>> {
    let mut steps = Vec::<Step>::new();
    let mut is_console = false;
    for line in page.lines() {
        if line.starts_with("```") {
            is_console = line == "```console";
        } else if !is_console {
        } else if let Some(command) = line.strip_prefix("$ ") {
            steps.push(Step {
                command: command.to_owned(),
                printed: Vec::new(),
            });
        } else if let Some(step) = steps.last_mut() {
            if step.command.ends_with('\\') {
                step.command += "\n";
                step.command += line;
            } else {
                step.printed.push(line);
            }
        }
    }
    steps
}

/// Returns the commands as a script. Servers run in the background, on free addresses.
fn script(steps: &[Step]) -> String {
    let free = || bonsaidb_testkit::ports::free_address().to_string();
    let (http, quic) = (free(), free());
    let port = http.replace(':', "/");
    let begin = format!(
        "exec 2>&1
        export BONSAIDB_HTTP={http} BONSAIDB_LISTEN_ON={quic}
        trap 'kill $(jobs -p) 2>/dev/null' EXIT"
    );
    let commands = steps.iter().flat_map(|step| {
        let command = step.command.replace("localhost:5645", &http);
        let command = if command.starts_with("notes serve") {
            let is_there = format!("(: >/dev/tcp/{port}) 2>/dev/null");
            format!("{command} >serve.log 2>&1 &\nuntil {is_there}; do sleep 0.02; done")
        } else {
            command
        };
        [command, format!("echo; echo '{END}'")]
    });
    [begin]
        .into_iter()
        .chain(commands)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Whether a line is what was expected.
fn matches_pattern(printed: &str, expected: &str) -> bool {
    let Some((first, rest)) = expected.split_once("..") else {
        return printed == expected;
    };
    let Some(mut printed) = printed.strip_prefix(first) else {
        return false;
    };
    let mut parts = rest.split("..").collect::<Vec<_>>();
    let last = parts.pop().unwrap_or_default();
    for part in parts {
        let Some((_, behind)) = printed.split_once(part) else {
            return false;
        };
        printed = behind;
    }
    printed.ends_with(last)
}

fn check(name: &str, page: &str) {
    let steps = steps(page);
    if steps.is_empty() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let programs = Path::new(env!("CARGO_BIN_EXE_notes")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let output = Command::new("bash")
        .args(["-c", &script(&steps)])
        .current_dir(folder.path())
        .env("PATH", path)
        .env("XDG_CONFIG_HOME", folder.path())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    let mut outputs = output.split(END);
    for step in steps {
        let output = outputs.next().unwrap_or_default();
        let printed = output
            .lines()
            .map(str::trim_end)
            .filter(|line| !line.is_empty());
        let printed = printed.collect::<Vec<_>>();
        let expected = step
            .printed
            .iter()
            .map(|line| line.trim_end())
            .filter(|line| !line.is_empty());
        let expected = expected.collect::<Vec<_>>();
        let is_right = printed.len() == expected.len()
            && printed
                .iter()
                .zip(&expected)
                .all(|(printed, expected)| matches_pattern(printed, expected));
        assert!(is_right, "{name}: `{}` prints\n{output}", step.command);
    }
}

#[test]
#[ignore = "needs curl and bash"]
fn command_output_matches_the_guide() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/guide");
    let mut pages = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect::<Vec<_>>();
    pages.sort();
    for path in pages
        .iter()
        .filter(|path| path.extension().is_some_and(|end| end == "md"))
    {
        check(
            &path.display().to_string(),
            &fs::read_to_string(path).unwrap(),
        );
    }
}
