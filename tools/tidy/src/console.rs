//! Lints for the web console's files: a size limit, no external resources, and no markup built from data.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::process::{Command, Stdio};

use crate::Finding;
use crate::workspace::Workspace;

const FOLDER: &str = "crates/http/console";
const BYTES_MAX: usize = 220_000;
const COMPRESSED_BYTES_MAX: usize = 66_000;

/// The forbidden patterns, each with its reason.
const FORBIDDEN: [(&str, &str); 8] = [
    ("innerHTML", MARKUP),
    ("outerHTML", MARKUP),
    ("insertAdjacentHTML", MARKUP),
    ("document.write", MARKUP),
    ("eval(", "is refused by the content security policy"),
    (
        " style=",
        "is refused by the content security policy: give it a class",
    ),
    (
        "setAttribute(\"style\"",
        "is refused by the content security policy: give it a class",
    ),
    ("://", "is an address elsewhere"),
];
const MARKUP: &str = "makes markup of text: use `h` of dom.js";
/// An XML namespace, which is never fetched.
const NAMESPACE: &str = "http://www.w3.org/2000/svg";

/// Checks the files together.
pub(crate) fn check(workspace: &Workspace) -> io::Result<Vec<Finding>> {
    let mut files = BTreeMap::new();
    let Ok(entries) = fs::read_dir(workspace.root.join(FOLDER)) else {
        return Ok(vec![Finding::new(
            "console",
            format!("cannot list {FOLDER}"),
        )]);
    };
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        files.insert(name, fs::read_to_string(entry.path())?);
    }
    let mut findings = Vec::new();
    for (name, text) in &files {
        let location = format!("{FOLDER}/{name}");
        let problems = problems(text).into_iter();
        findings.extend(problems.map(|problem| Finding::new(&*location, problem)));
    }
    let all = files.into_values().collect::<String>();
    let sizes = [
        ("", all.len(), BYTES_MAX),
        (
            " when compressed",
            compressed_bytes(&all)?,
            COMPRESSED_BYTES_MAX,
        ),
    ];
    for (when, bytes, most) in sizes {
        if bytes > most {
            let problem = format!("has {bytes} bytes{when}, and may have {most}");
            findings.push(Finding::new(FOLDER, problem));
        }
    }
    Ok(findings)
}

fn problems(text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let line = line.replace(NAMESPACE, "");
        let found = FORBIDDEN.iter().filter(|(part, _)| line.contains(part));
        let problem = |(part, why): &(&str, &str)| format!("line {}: `{part}` {why}", number + 1);
        problems.extend(found.map(problem));
    }
    problems
}

/// Returns the size of a text after `gzip`.
fn compressed_bytes(text: &str) -> io::Result<usize> {
    let mut gzip = Command::new("gzip")
        .args(["--best", "--stdout"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut input = gzip.stdin.take().expect("it is piped");
    let text = text.to_owned();
    // It may write before it has read everything.
    let writing = std::thread::spawn(move || input.write_all(text.as_bytes()));
    let output = gzip.wait_with_output()?;
    writing.join().expect("writing does not panic")?;
    Ok(output.stdout.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_must_not_become_markup() {
        assert!(problems("element.append(text);\nbar.style.inlineSize = size;").is_empty());
        assert_eq!(problems("a;\nelement.innerHTML = text;").len(), 1);
        assert_eq!(problems("<p style=\"color: red\">").len(), 1);
    }

    #[test]
    fn external_resources_are_rejected() {
        assert!(problems("<svg xmlns=\"http://www.w3.org/2000/svg\">").is_empty());
        assert_eq!(
            problems("@import \"https://example.com/font.css\";").len(),
            1
        );
    }

    #[test]
    fn repeated_text_compresses() {
        let bytes = compressed_bytes(&"the same ".repeat(100_000)).unwrap();
        assert!((100..10_000).contains(&bytes), "{bytes}");
    }
}
