//! The lint against branches on the text of an error, or on the name of a type, in production code.
//!
//! Our own errors have variants and fields. `tools/tidy/error-texts.txt` lists the branches on other crates' texts that
//! remain. A branch that is not listed is a finding, and so is an entry without its branch, so the list only shrinks.
//!
//! The lint knows no types. It reports a test for a fixed text if that text has one of [`PHRASES`], or if the condition mentions
//! an error before the test: by one of [`WORDS`], or by a variable of the same function that was bound to an error's text.

use std::collections::BTreeSet;
use std::{fs, io};

use crate::Finding;
use crate::lexer::{Token, code_of, is_part_of_name, tokens, without_tests};
use crate::workspace::Workspace;

const LIST: &str = "tools/tidy/error-texts.txt";
/// The file that owns the origins of `Error::Other`, which the API of 0.5 prescribes in place of variants.
const ORIGINS: &str = "crates/core/src/error/origin.rs";
/// The folders of the scripts that the server sends to browsers.
const SCRIPTS: [&str; 2] = ["crates/http/account", "crates/http/console"];

/// The parts of names that stand for an error, its message, or the name of a type.
const WORDS: [&str; 14] = [
    "cause",
    "detail",
    "error",
    "expected",
    "failure",
    "message",
    "note",
    "problem",
    "reason",
    "refusal",
    "type_name",
    "visitor",
    "warning",
    "origin",
];

/// The parts of serde's messages.
const PHRASES: [&str; 5] = [
    "expected ",
    "invalid type",
    "missing field",
    "unknown field",
    "untagged",
];

/// The methods of `str` that test for a text.
const TESTS: [&str; 11] = [
    "contains",
    "ends_with",
    "find",
    "rfind",
    "rsplit_once",
    "split_once",
    "starts_with",
    "strip_prefix",
    "strip_suffix",
    "trim_end_matches",
    "trim_start_matches",
];

/// Compares the branches in the repository with the list.
pub(crate) fn check(workspace: &Workspace) -> io::Result<Vec<Finding>> {
    let mut found = Vec::new();
    let mut scan = |path: String, branches: fn(&str) -> Vec<String>| {
        let text = fs::read_to_string(workspace.root.join(&path))?;
        found.extend(
            branches(&text)
                .iter()
                .map(|branch| format!("{path} {branch}")),
        );
        io::Result::Ok(())
    };
    for source in workspace.sources()? {
        let path = source.to_string_lossy().replace('\\', "/");
        if is_production(&path) {
            scan(path, in_rust)?;
        }
    }
    for folder in SCRIPTS {
        for entry in fs::read_dir(workspace.root.join(folder))? {
            let file = entry?.path();
            if let Some(name) = file
                .file_name()
                .filter(|_| file.extension() == Some("js".as_ref()))
            {
                scan(format!("{folder}/{}", name.display()), in_script)?;
            }
        }
    }
    let list = fs::read_to_string(workspace.root.join(LIST))?;
    Ok(compare(found, &list))
}

fn is_production(path: &str) -> bool {
    let is_test = ["/tests", "_tests.rs", "/testing.rs", "/simulation/"]
        .iter()
        .any(|part| path.contains(part));
    path.starts_with("crates/") && !is_test && path != ORIGINS
}

/// Reports the branches that the list lacks, and the entries that are left over. Both have the form `PATH BRANCH`.
fn compare(mut found: Vec<String>, list: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for entry in crate::entries(list) {
        match found.iter().position(|branch| branch == entry) {
            Some(at) => drop(found.remove(at)),
            None => findings.push(Finding::new(
                LIST,
                format!("`{entry}` is gone: remove its line"),
            )),
        }
    }
    for (path, branch) in found.iter().filter_map(|found| found.split_once(' ')) {
        let problem = format!(
            "`{branch}` branches on the text of an error: give the error a variant or a field"
        );
        findings.push(Finding::new(path, problem));
    }
    findings
}

fn is_error_word(name: &str) -> bool {
    let name = format!("_{}_", name.to_ascii_lowercase());
    WORDS.iter().any(|word| name.contains(&format!("_{word}_")))
}

/// Returns the branches in a Rust file, such as `contains("missing field")` or `== "io"`.
fn in_rust(text: &str) -> Vec<String> {
    let text = without_tests(text);
    let code = code_of(&text);
    let tokens = tokens(&code);
    let end_of =
        |token: &Token<'_>| token.text.as_ptr().addr() - code.as_ptr().addr() + token.text.len();
    // The variables of this function that may hold an error, and the first token of this statement or condition.
    let (mut variables, mut start) = (BTreeSet::new(), 0);
    let mut branches = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        let before = |count| at.checked_sub(count).map_or("", |at| tokens[at].text);
        let is_error =
            |token: &Token<'_>| is_error_word(token.text) || variables.contains(token.text);
        let statement = &tokens[start..at];
        let rest = &text[end_of(token)..];
        match token.text {
            "fn" => variables.clear(),
            "(" if before(2) == "." && TESTS.contains(&before(1)) => {
                let is_of_error = |fixed: &&str| {
                    statement.iter().any(is_error)
                        || PHRASES.iter().any(|phrase| fixed.contains(phrase))
                };
                let fixed = fixed_text(rest).filter(is_of_error);
                branches.extend(fixed.map(|fixed| format!("{}({fixed})", before(1))));
            }
            // A `kind` is a stable code, such as the type of an HTTP problem.
            "=" if matches!(before(1), "=" | "!")
                && before(2) != "kind"
                && operand(statement).any(is_error) =>
            {
                branches.extend(fixed_text(rest).map(|fixed| format!("{}= {fixed}", before(1))));
            }
            ")" if [before(5), before(4), before(2)] == ["Error", "::", "("]
                && ends_pattern(rest) =>
            {
                variables.insert(before(1));
            }
            "&" if before(1) == "&" => start = at + 1,
            ">" if before(1) == "=" => start = at + 1,
            ";" | "{" | "}" => {
                if let [first, name, value @ ..] = statement
                    && first.text == "let"
                    && is_text_of_error(value, is_error)
                {
                    variables.insert(name.text);
                }
                start = at + 1;
            }
            _ => {}
        }
    }
    branches
}

/// Returns whether `rest` follows a pattern, rather than an expression.
fn ends_pattern(rest: &str) -> bool {
    let rest = rest.trim_start_matches([')', ' ', '\n']);
    rest.starts_with(['=', '|']) || rest.starts_with("if ")
}

/// Returns the chain of names and calls before a comparison, backwards.
fn operand<'t, 'c>(statement: &'t [Token<'c>]) -> impl Iterator<Item = &'t Token<'c>> {
    let is_part = |token: &&Token<'_>| {
        !matches!(token.text, "if" | "let")
            && token
                .text
                .starts_with(|c| is_part_of_name(c) || ".()".contains(c))
    };
    statement.iter().rev().skip(1).take_while(is_part)
}

/// Returns whether an expression converts an error to text.
fn is_text_of_error(value: &[Token<'_>], is_error: impl Fn(&Token<'_>) -> bool) -> bool {
    let converts =
        |token: &Token<'_>| matches!(token.text, "to_string" | "message" | "reason" | "refusal");
    let is_variable = |token: &&Token<'_>| token.text.starts_with(char::is_lowercase);
    value.iter().filter(is_variable).any(is_error) && value.iter().any(converts)
}

/// Returns the string literal, the literal of a `format!`, or the name of a constant that `rest` begins with.
fn fixed_text(rest: &str) -> Option<&str> {
    let rest = rest.trim_start().trim_start_matches('&');
    let rest = rest.strip_prefix("format!(").unwrap_or(rest).trim_start();
    let length = match crate::lexer::not_code(rest, None) {
        0 => rest.find(|c| !is_part_of_name(c)).unwrap_or(rest.len()),
        literal => return rest.starts_with(['"', 'r']).then(|| &rest[..literal]),
    };
    let name = &rest[..length];
    let is_constant = name.starts_with(|c: char| c.is_ascii_uppercase())
        && name.len() > 1
        && name == name.to_ascii_uppercase();
    is_constant.then_some(name)
}

/// Returns the lines of a script that match a message with a pattern, or search it.
fn in_script(text: &str) -> Vec<String> {
    let is_branch = |line: &&str| {
        let after = |call: &str| {
            line.split(call)
                .skip(1)
                .map(|rest| rest.split(')').next().unwrap_or(rest))
                .collect::<Vec<_>>()
        };
        let is_message = |name: &str| {
            ["message", "detail", "expected"]
                .iter()
                .any(|word| name.ends_with(word))
        };
        let is_matched = [".exec(", ".test("]
            .into_iter()
            .flat_map(after)
            .any(is_message);
        let searches = [
            ".includes(",
            ".startsWith(",
            ".endsWith(",
            ".indexOf(",
            ".match(",
            ".replace(/",
            " === \"",
        ];
        is_matched
            || searches.iter().any(|call| {
                line.match_indices(call)
                    .any(|(at, _)| is_message(&line[..at]))
            })
    };
    text.lines()
        .map(str::trim)
        .filter(is_branch)
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_of_an_error_for_a_fixed_text_are_found() {
        for (code, branch) in [
            (r#"first.contains("untagged")"#, r#"contains("untagged")"#),
            (
                r#"if error.to_string().contains("a") {}"#,
                r#"contains("a")"#,
            ),
            ("message\n.starts_with(\nPREFIX)", "starts_with(PREFIX)"),
            (
                r#"last_error.ends_with(&format!("a{b}"))"#,
                r#"ends_with("a{b}")"#,
            ),
            (
                r#"refusal.is_some_and(|text| text.contains("a"))"#,
                r#"contains("a")"#,
            ),
            (
                r#"if let Error::UserCode(text) = e { text.split_once(": "); }"#,
                r#"split_once(": ")"#,
            ),
            (
                r#"let text = cause.to_string(); text.find("a")"#,
                r#"find("a")"#,
            ),
            (
                r#"Other { origin, .. } if origin == "a" => {}"#,
                r#"== "a""#,
            ),
            (
                "matches!(e, E(error) if error != SHUT_DOWN)",
                "!= SHUT_DOWN",
            ),
            (
                r#"type_name::<V>().contains("Visitor")"#,
                r#"contains("Visitor")"#,
            ),
        ] {
            assert_eq!(in_rust(code), [branch], "{code}");
        }
    }

    #[test]
    fn other_tests_of_texts_are_not() {
        for code in [
            r#"path.strip_prefix("a").ok_or(error)"#,
            r#"error.is_io() && path.starts_with("a") || problem.kind == "urn:a""#,
            "fail(Error::Name(name)); name == ADMIN",
            r#"log(error); path.starts_with("a")"#,
            "errors.contains(&id) && message.starts_with('a') && error.kind == Kind::Io",
            r#"// error.contains("a")"#,
            r#"#[cfg(test)] mod tests { fn a() { error.contains("a"); } }"#,
            r#"fn a() { let text = error.to_string(); } fn b() { text.contains("a") }"#,
        ] {
            assert_eq!(in_rust(code), [""; 0], "{code}");
        }
    }

    #[test]
    fn scripts_are_searched_too() {
        let branches = [r#"error.message.includes("a")"#, "/^a/.exec(detail)?.[1]"];
        assert_eq!(in_script(&branches.join("\n  ")), branches);
        assert_eq!(
            in_script("notify(error.message);\n/a/.test(name);"),
            [""; 0]
        );
    }

    #[test]
    fn new_branches_and_stale_entries_are_findings() {
        let locations = |found: &[&str], list| {
            let findings = compare(found.iter().map(ToString::to_string).collect(), list);
            findings
                .into_iter()
                .map(|finding| finding.location)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            locations(&["a.rs find(A)"], "# A list.\na.rs find(A)"),
            [""; 0]
        );
        assert_eq!(locations(&["a.rs find(A)"; 2], "a.rs find(A)"), ["a.rs"]);
        assert_eq!(locations(&[], "a.rs find(A)"), [LIST]);
    }
}
