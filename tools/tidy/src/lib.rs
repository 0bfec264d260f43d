//! Repository lints: dependencies between crates, layers within them, vocabulary, links, and rules for each file.
//!
//! Each rule is a pure function that returns [`Finding`]s, so its tests can use synthetic input. `tests/repository.rs`
//! applies all rules to this repository. `cargo run -p bonsaidb-tidy` prints the findings, and the longest files for
//! information.

mod console;
mod dependencies;
mod error_text;
mod imports;
mod layers;
mod lexer;
mod links;
mod modules;
mod paths;
mod platform;
mod rules;
mod vocabulary;
mod width;
mod workspace;

use std::fmt::{self, Display};
use std::io;
use std::path::{Path, PathBuf};

pub use self::layers::report;
use self::vocabulary::Vocabulary;
pub use self::workspace::Workspace;

/// A violation of a rule.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// The file or package it is about.
    pub location: String,
    /// The problem and its remedy.
    pub problem: String,
}

impl Finding {
    fn new(location: impl Into<String>, problem: impl Into<String>) -> Self {
        Self {
            location: location.into(),
            problem: problem.into(),
        }
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.location, self.problem)
    }
}

/// Applies every rule, except where `tools/tidy/exemptions.txt` exempts a path.
///
/// # Errors
///
/// If a file cannot be read.
pub fn check(workspace: &Workspace) -> io::Result<Vec<Finding>> {
    let list = |name| std::fs::read_to_string(workspace.root.join("tools/tidy").join(name));
    let (retired, exemptions) = (list("retired-words.txt")?, list("exemptions.txt")?);
    let vocabulary = Vocabulary::parse(&retired)?;
    let (mut words, mut platform) = (Vec::new(), Vec::new());
    let mut findings = dependencies::check(&workspace.packages);
    findings.extend(rules::manifests(workspace)?);
    for source in workspace.sources()? {
        let text = std::fs::read_to_string(workspace.root.join(&source))?;
        findings.extend(rules::source(&source.to_string_lossy(), &text));
        words.extend(vocabulary.check(&source, &text));
        platform.extend(platform::check(&source.to_string_lossy(), &text));
    }
    for (page, text) in links::pages(workspace)? {
        words.extend(vocabulary.check(&page, &text));
    }
    for (rule, found) in [
        ("words", words),
        ("platform", platform),
        ("layers", layers::check(workspace)),
    ] {
        findings.extend(
            found
                .into_iter()
                .filter(|finding| !is_exempt(&exemptions, rule, &finding.location)),
        );
    }
    findings.extend(modules::check(workspace)?);
    findings.extend(error_text::check(workspace)?);
    findings.extend(links::check(workspace)?);
    findings.extend(console::check(workspace)?);
    findings.sort();
    Ok(findings)
}

/// Returns the number of lines of each source file, the longest first.
///
/// # Errors
///
/// If a file cannot be read.
pub fn sizes(workspace: &Workspace) -> io::Result<Vec<(usize, PathBuf)>> {
    let mut sizes = Vec::new();
    for source in workspace.sources()? {
        let text = std::fs::read_to_string(workspace.root.join(&source))?;
        sizes.push((text.lines().count(), source));
    }
    sizes.sort_by(|a, b| b.cmp(a));
    Ok(sizes)
}

/// Returns the lines of a list that are neither empty nor comments.
fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn is_exempt(exemptions: &str, rule: &str, path: &str) -> bool {
    let mut exemptions = entries(exemptions).filter_map(|line| line.split_once(' '));
    exemptions.any(|(name, folder)| name == rule && Path::new(path).starts_with(folder))
}

#[cfg(test)]
mod tests {
    use super::is_exempt;

    #[test]
    fn an_exemption_covers_one_rule_in_one_folder() {
        let list = "words crates/cli";
        assert!(is_exempt(list, "words", "crates/cli/src/lib.rs"));
        assert!(!is_exempt(list, "words", "crates/client/src/lib.rs"));
        assert!(!is_exempt(list, "layers", "crates/cli/src/lib.rs"));
    }
}
