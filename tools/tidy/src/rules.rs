//! The lints that apply to each Rust source file and each Cargo manifest.

use std::fs;
use std::io;

use crate::Finding;
use crate::lexer::{code_of, is_part_of_name};
use crate::width::{MAX_WIDTH, wide_lines};
use crate::workspace::Workspace;

/// Macros that are for work in progress.
const UNFINISHED: [&str; 3] = ["todo", "unimplemented", "dbg"];

/// The crates whose debug assertions are on in the profiles of `Cargo.toml`.
const ASSERTING: [&str; 4] = [
    "crates/engine/",
    "crates/local/",
    "crates/store/",
    "crates/wire/",
];

/// Checks one Rust file.
pub(crate) fn source(path: &str, text: &str) -> Vec<Finding> {
    let code = code_of(text);
    let mut problems = Vec::new();
    if !text.starts_with("//!") {
        problems.push("does not begin by saying what it is, in a line with `//!`".to_owned());
    }
    for name in UNFINISHED {
        for at in calls(&code, name) {
            problems.push(format!(
                "line {}: `{name}!` is unfinished work",
                line(&code, at)
            ));
        }
    }
    for at in calls(&code, "matches") {
        if is_statement(&code, at) {
            let line = line(&code, at);
            problems.push(format!(
                "line {line}: `matches!` does nothing by itself, assert it"
            ));
        }
    }
    if !path.starts_with("tools/") && !ASSERTING.iter().any(|folder| path.starts_with(folder)) {
        for (at, _) in code.match_indices("debug_assert") {
            let line = line(&code, at);
            problems.push(format!(
                "line {line}: debug assertions are off in this crate; see `ASSERTING`"
            ));
        }
    }
    for at in untyped_errors(path, &code) {
        let line = line(&code, at);
        problems.push(format!(
            "line {line}: use a typed variant instead of `Error::other`"
        ));
    }
    for at in errors_with_sources(path, &code) {
        let line = line(&code, at);
        problems.push(format!(
            "line {line}: an error has its cause in its message, or is `transparent`: a `source` \
             would be printed twice"
        ));
    }
    for line in wide_lines(text) {
        problems.push(format!(
            "line {line}: code extends beyond column {MAX_WIDTH}; break it by hand"
        ));
    }
    let findings = problems.into_iter();
    findings
        .map(|problem| Finding::new(path, problem))
        .collect()
}

/// Returns the offsets of calls of `Error::other` in production code. Only error modules may call it, where the API of 0.5 prescribes it.
fn untyped_errors(path: &str, code: &str) -> Vec<usize> {
    let is_exempt = ["/tests", "/error.rs", "/error/"]
        .iter()
        .any(|part| path.contains(part));
    if is_exempt || !path.starts_with("crates/") {
        return Vec::new();
    }
    let code = code.split("mod tests {").next().unwrap_or(code);
    let calls = code.match_indices("::other(").map(|(at, _)| at);
    calls
        .filter(|&at| !code[..at].ends_with("io::Error"))
        .collect()
}

/// Returns the offsets of the `#[error]` attributes of types and variants that have both a message and a source.
fn errors_with_sources(path: &str, code: &str) -> Vec<usize> {
    const ATTRIBUTE: &str = "#[error(";
    if !path.starts_with("crates/") || path.contains("/tests") {
        return Vec::new();
    }
    let has_source = |at: &usize| {
        let rest = &code[at + ATTRIBUTE.len()..];
        let ends = [ATTRIBUTE, "}", ");"]
            .into_iter()
            .filter_map(|end| rest.find(end));
        let item = &rest[..ends.min().unwrap_or(rest.len())];
        let marks = ["#[from]", "#[source]", " source:"];
        !item.starts_with("transparent") && marks.iter().any(|mark| item.contains(mark))
    };
    code.match_indices(ATTRIBUTE)
        .map(|(at, _)| at)
        .filter(has_source)
        .collect()
}

/// Checks that unsafe code is forbidden in every package.
pub(crate) fn manifests(workspace: &Workspace) -> io::Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for path in &workspace.manifests {
        let manifest = fs::read_to_string(path)?;
        if !has_line(
            &manifest,
            "[workspace.lints.rust]",
            r#"unsafe_code = "forbid""#,
        ) {
            let path = path.strip_prefix(&workspace.root).unwrap_or(path);
            findings.push(Finding::new(
                path.to_string_lossy(),
                r#"lacks `unsafe_code = "forbid"` in the lints"#,
            ));
        }
    }
    for package in &workspace.packages {
        let manifest = fs::read_to_string(&package.manifest)?;
        if !has_line(&manifest, "[lints]", "workspace = true") {
            let problem = "does not take over the lints of the workspace";
            findings.push(Finding::new(&package.name, problem));
        }
    }
    Ok(findings)
}

/// Returns whether a manifest has `line` in `section`.
fn has_line(manifest: &str, section: &str, line: &str) -> bool {
    let mut lines = manifest
        .lines()
        .map(str::trim)
        .skip_while(|found| *found != section)
        .skip(1);
    lines
        .by_ref()
        .take_while(|found| !found.starts_with('['))
        .any(|found| found == line)
}

/// Returns where the macro `name` is called.
fn calls(code: &str, name: &str) -> impl Iterator<Item = usize> {
    let call = format!("{name}!");
    let found = code
        .match_indices(&call)
        .map(|(at, _)| at)
        .collect::<Vec<_>>();
    found.into_iter().filter(|at| {
        let before = code[..*at].chars().next_back();
        !before.is_some_and(is_part_of_name)
    })
}

/// Returns whether the macro call at `at` is a statement that discards its value.
fn is_statement(code: &str, at: usize) -> bool {
    let begins = code[..at].trim_end().ends_with([';', '{', '}']);
    begins && after_arguments(&code[at..]).is_some_and(|rest| rest.trim_start().starts_with(';'))
}

/// Returns what follows the arguments of a macro call.
fn after_arguments(call: &str) -> Option<&str> {
    let mut depth = 0_usize;
    for (at, character) in call.char_indices() {
        match character {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return Some(&call[at + 1..]);
                }
            }
            _ => {}
        }
    }
    None
}

pub(crate) fn line(code: &str, at: usize) -> usize {
    code[..at].matches('\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(text: &str) -> Vec<String> {
        let findings = source("a.rs", &format!("//! A file.\n{text}"));
        findings
            .into_iter()
            .map(|finding| finding.problem)
            .collect()
    }

    #[test]
    fn an_error_with_a_message_has_no_source() {
        for (text, count) in [
            (r#"#[error("{0}")] A(#[from] B), #[error("c")] C }"#, 1),
            (r#"#[error("a: {0}")] struct A(#[source] B);"#, 1),
            (r#"#[error("a")] A { source: B }"#, 1),
            (
                r#"#[error("{0}")] A(B), #[error(transparent)] C(#[from] D) }"#,
                0,
            ),
            (
                r#"#[error("{cause}")] struct A { cause: B } fn a(b: B, source: C) {}"#,
                0,
            ),
        ] {
            let found = source("crates/a/src/b.rs", &format!("//! A file.\n{text}"));
            assert_eq!(found.len(), count, "{text}");
        }
    }

    #[test]
    fn a_file_needs_a_header() {
        assert!(source("a.rs", "//! A file.\nfn a() {}\n").is_empty());
        assert_eq!(source("a.rs", "// A file.\nfn a() {}\n").len(), 1);
        assert_eq!(source("a.rs", "").len(), 1);
    }

    #[test]
    fn unfinished_work_is_found_by_line() {
        let text = format!("fn a() {{\n    {}!()\n}}", "todo");
        assert_eq!(problems(&text), ["line 3: `todo!` is unfinished work"]);
        assert_eq!(problems(&format!("{}!(1);", "dbg")).len(), 1);
        for name in UNFINISHED {
            let text = format!("// {name}!()\nlet a = \"{name}!()\"; my_{name}!();");
            assert!(problems(&text).is_empty(), "{name}");
        }
    }

    #[test]
    fn a_debug_assertion_needs_a_crate_that_runs_it() {
        let text = "//! A file.\nfn a() { debug_assert_eq!(1, 1); }";
        assert!(source("crates/store/src/a.rs", text).is_empty());
        assert_eq!(source("crates/client/src/a.rs", text).len(), 1);
    }

    #[test]
    fn matches_must_be_used() {
        assert_eq!(problems("fn a() { matches!(b, C { .. }); }").len(), 1);
        assert_eq!(
            problems("fn a() { b(); matches!(\n  b,\n  C\n)\n; }").len(),
            1
        );
        assert_eq!(problems("if a {}\nmatches!(b, C);").len(), 1);
        assert!(problems("assert!(matches!(b, C));").is_empty());
        assert!(problems("let a = matches!(b, C);").is_empty());
        assert!(problems("fn a() -> bool { matches!(b, C) }").is_empty());
        assert!(problems("fn a() -> bool { b; matches!(b, C) && c }").is_empty());
    }

    #[test]
    fn a_line_counts_in_its_section_only() {
        let manifest = "[a]\nb = 1\n\n[lints]\nworkspace = true\n[c]\n";
        assert!(has_line(manifest, "[lints]", "workspace = true"));
        assert!(!has_line(manifest, "[a]", "workspace = true"));
        assert!(!has_line(manifest, "[c]", "workspace = true"));
        assert!(!has_line(manifest, "[d]", "workspace = true"));
    }

    #[test]
    fn untyped_errors_are_refused_outside_of_error_modules() {
        let code = "Error::other(a, b); io::Error::other(c); mod tests { Error::other(a, b) }";
        assert_eq!(untyped_errors("crates/a/src/b.rs", code), [5]);
        assert!(untyped_errors("crates/a/src/error.rs", code).is_empty());
    }
}
