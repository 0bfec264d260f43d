//! The lint for dependencies between workspace packages.
//!
//! 1. A package depends only on packages of a lower rank. Dev-dependencies are exempt.
//! 2. Some dependencies are forbidden regardless of rank.
//! 3. Tools and test packages may only be dev-dependencies.
//! 4. Every package has a rank.

use crate::Finding;
use crate::workspace::Package;

/// (package, rank, forbidden dependencies of a lower rank)
const RANKS: [(&str, u8, &[&str]); 31] = [
    ("bonsaidb-collections", 0, &[]),
    ("bonsaidb-macros", 1, &[]),
    ("bonsaidb-pot", 1, &[]),
    ("bonsaidb-store", 1, &[]),
    ("bonsaidb-core", 2, &["bonsaidb-store"]),
    ("bonsaidb-search", 2, &[]),
    ("bonsaidb-engine", 3, &[]),
    ("bonsaidb-shard", 4, &["bonsaidb-store"]),
    ("bonsaidb-local", 5, &[]),
    ("bonsaidb-wire", 4, &["bonsaidb-engine", "bonsaidb-store"]),
    (
        "bonsaidb-transfer",
        5,
        &["bonsaidb-engine", "bonsaidb-store"],
    ),
    ("bonsaidb-files", 5, &["bonsaidb-engine", "bonsaidb-store"]),
    (
        "bonsaidb-client",
        6,
        &["bonsaidb-engine", "bonsaidb-local", "bonsaidb-store"],
    ),
    ("bonsaidb-cluster", 6, &[]),
    ("bonsaidb-server", 7, &["bonsaidb-store"]),
    ("bonsaidb-http", 8, &["bonsaidb-store"]),
    ("bonsaidb-maintenance", 6, &["bonsaidb-wire"]),
    ("bonsaidb-keystorage-s3", 6, &["bonsaidb-store"]),
    ("bonsaidb-cli", 9, &["bonsaidb-store"]),
    ("bonsaidb", 10, &["bonsaidb-store"]),
    ("bonsaidb-examples", EXAMPLES, &[]),
    ("small-examples", EXAMPLES, &["bonsaidb-store"]),
    ("bonsaidb-todo", EXAMPLES, &["bonsaidb-store"]),
    ("bonsaidb-bindgen", TOOLS, &[]),
    ("bonsaidb-testkit", TOOLS, &[]),
    ("bonsaidb-browser", PEERS, &["bonsaidb-store"]),
    ("bonsaidb-bench", TOOLS, &["bonsaidb-store"]),
    ("bonsaidb-bench-peers", PEERS, &["bonsaidb-store"]),
    ("bonsaidb-bench-processes", TOOLS, &[]),
    ("bonsaidb-bench-search", TOOLS, &["bonsaidb-store"]),
    ("bonsaidb-fuzz", TOOLS, &[]),
];

const EXAMPLES: u8 = 11;
const TOOLS: u8 = 12;
/// The rank of packages that depend on a tool.
const PEERS: u8 = 13;

/// Checks the dependencies of all packages.
pub(crate) fn check(packages: &[Package]) -> Vec<Finding> {
    packages.iter().flat_map(package).collect()
}

fn package(package: &Package) -> Vec<Finding> {
    let Some((rank, unknown)) = rank(package) else {
        let problem = "has no rank; give it one in `tools/tidy/src/dependencies.rs`";
        return vec![Finding::new(&package.name, problem)];
    };
    let dependencies = package.dependencies.iter();
    dependencies
        .filter(|dependency| !dependency.only_for_development)
        .filter_map(|dependency| {
            let name = &dependency.name;
            let problem = match rank_by_name(name) {
                _ if unknown.contains(&name.as_str()) => format!("must never depend on {name}"),
                Some((below, _)) if below < rank => return None,
                Some(_) => format!("must not depend on {name}, which is not of a lower rank"),
                None => format!("must not depend on {name}, which is for development only"),
            };
            Some(Finding::new(&package.name, problem))
        })
        .collect()
}

fn rank(package: &Package) -> Option<(u8, &'static [&'static str])> {
    let folder = package.manifest.iter().rev().nth(2);
    let is_for_development = folder.is_some_and(|folder| folder == "tools" || folder == "tests");
    rank_by_name(&package.name).or(is_for_development.then_some((TOOLS, &[])))
}

fn rank_by_name(name: &str) -> Option<(u8, &'static [&'static str])> {
    let row = RANKS.iter().find(|(package, ..)| *package == name);
    row.map(|(_, rank, unknown)| (*rank, *unknown))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Dependency;

    fn problems(name: &str, folder: &str, on: &str, only_for_development: bool) -> Vec<String> {
        let package = Package {
            name: name.to_owned(),
            manifest: format!("/repository/{folder}/{name}/Cargo.toml").into(),
            targets: Vec::new(),
            layers: Vec::new(),
            dependencies: vec![Dependency {
                name: on.to_owned(),
                only_for_development,
            }],
        };
        let findings = check(&[package]);
        findings
            .into_iter()
            .map(|finding| finding.to_string())
            .collect()
    }

    fn is_allowed(name: &str, on: &str) -> bool {
        problems(name, "crates", on, false).is_empty()
    }

    #[test]
    fn dependencies_point_to_lower_ranks() {
        assert!(is_allowed("bonsaidb-core", "bonsaidb-macros"));
        assert!(is_allowed("bonsaidb-local", "bonsaidb-store"));
        assert!(is_allowed("bonsaidb", "bonsaidb-local"));
        assert!(!is_allowed("bonsaidb-core", "bonsaidb-local"));
        assert!(
            !is_allowed("bonsaidb-store", "bonsaidb-macros"),
            "same rank"
        );
        assert!(!is_allowed("bonsaidb-core", "bonsaidb-examples"));
    }

    #[test]
    fn forbidden_dependencies_are_rejected() {
        let findings = problems("bonsaidb-client", "crates", "bonsaidb-local", false);
        assert_eq!(
            findings,
            ["bonsaidb-client: must never depend on bonsaidb-local"]
        );
        assert!(!is_allowed("bonsaidb-core", "bonsaidb-store"));
    }

    #[test]
    fn dev_dependencies_are_exempt() {
        assert!(problems("bonsaidb-store", "crates", "bonsaidb-testkit", true).is_empty());
        assert!(problems("bonsaidb-core", "crates", "bonsaidb-local", true).is_empty());
    }

    #[test]
    fn tools_are_only_dev_dependencies() {
        assert!(!is_allowed("bonsaidb-local", "bonsaidb-testkit"));
        assert!(problems("bonsaidb-testkit", "tools", "bonsaidb-core", false).is_empty());
        assert!(problems("renamed", "crates/core/tests", "bonsaidb-core", false).is_empty());
        assert!(!is_allowed("bonsaidb-local", "renamed"));
        assert!(!problems("bonsaidb-bench", "tools", "bonsaidb-testkit", false).is_empty());
        assert!(problems("bonsaidb-bench-peers", "tools", "bonsaidb-bench", false).is_empty());
        assert!(!problems("bonsaidb-testkit", "tools", "bonsaidb-bench", false).is_empty());
        assert!(!is_allowed("bonsaidb", "bonsaidb-bench"));
    }

    #[test]
    fn every_package_has_a_rank() {
        let findings = problems("bonsaidb-new", "crates", "bonsaidb-core", false);
        assert_eq!(findings.len(), 1);
        assert!(findings[0].contains("has no rank"));
    }
}
