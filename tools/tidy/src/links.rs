//! The lint for broken links in the Markdown documentation.
//!
//! 1. A link to a repository file points to an existing file.
//! 2. A fragment names a heading of its page.
//! 3. Every page in `docs/SUMMARY.md` exists, and every page within `docs` that the book links to is listed there.
//! 4. The book links to no Markdown file outside `docs`, because mdBook rewrites such links.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use crate::Finding;
use crate::workspace::Workspace;

const SUMMARY: &str = "docs/SUMMARY.md";

/// Reads the Markdown pages of the root, `docs` and `examples`, by relative path.
pub(crate) fn pages(workspace: &Workspace) -> io::Result<BTreeMap<PathBuf, String>> {
    let mut pages = BTreeMap::new();
    for entry in fs::read_dir(&workspace.root)? {
        let path = entry?.path();
        if is_page(&path) {
            read(&workspace.root, &path, &mut pages)?;
        }
    }
    for folder in ["docs", "examples"] {
        collect(&workspace.root, &workspace.root.join(folder), &mut pages)?;
    }
    Ok(pages)
}

/// Checks the links of all pages.
pub(crate) fn check(workspace: &Workspace) -> io::Result<Vec<Finding>> {
    let pages = pages(workspace)?;
    let mut findings = check_pages(&pages, &|path| workspace.root.join(path).exists());
    let sources = workspace.sources()?;
    for (page, text) in &pages {
        for name in crate::paths::missing(text, &sources) {
            findings.push(Finding::new(
                page.to_string_lossy(),
                format!("there is no file `{name}`"),
            ));
        }
    }
    Ok(findings)
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

fn collect(root: &Path, folder: &Path, pages: &mut BTreeMap<PathBuf, String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(root, &path, pages)?;
        } else if is_page(&path) {
            read(root, &path, pages)?;
        }
    }
    Ok(())
}

fn read(root: &Path, path: &Path, pages: &mut BTreeMap<PathBuf, String>) -> io::Result<()> {
    let name = path.strip_prefix(root).unwrap_or(path).to_owned();
    pages.insert(name, fs::read_to_string(path)?);
    Ok(())
}

/// Checks the links of `pages`. `exists` tests whether a path exists.
fn check_pages(pages: &BTreeMap<PathBuf, String>, exists: &dyn Fn(&Path) -> bool) -> Vec<Finding> {
    let summary = pages.get(Path::new(SUMMARY)).map_or("", String::as_str);
    let listed = links(summary)
        .into_iter()
        .filter_map(|(_, link)| resolve(Path::new(SUMMARY), link))
        .collect::<BTreeSet<_>>();
    let mut findings = Vec::new();
    for (page, text) in pages {
        for (line, link) in links(text) {
            let Some(target) = resolve(page, link) else {
                continue;
            };
            let heading = link.split_once('#').map(|(_, heading)| heading);
            let problem = if !exists(&target) {
                "leads to nothing".to_owned()
            } else if let (Some(heading), Some(text)) = (heading, pages.get(&target))
                && !headings(text).contains(heading)
            {
                format!("leads to a heading that {} does not have", target.display())
            } else if !listed.contains(page) || !is_page(&target) || listed.contains(&target) {
                continue;
            } else if target.starts_with("docs") {
                format!("leads to a page that the book lacks: list it in {SUMMARY}")
            } else {
                "leads out of the book to Markdown, which has another name there: say it in words"
                    .to_owned()
            };
            let problem = format!("line {line}: the link `{link}` {problem}");
            findings.push(Finding::new(page.to_string_lossy(), problem));
        }
    }
    findings
}

/// Returns the links in Markdown with their lines, without those in code.
fn links(text: &str) -> Vec<(usize, &str)> {
    let mut links = Vec::new();
    let mut fence = None;
    for (number, line) in text.lines().enumerate() {
        let start = line.trim_start();
        let ticks = start.len() - start.trim_start_matches('`').len();
        match fence {
            Some(length) if ticks >= length => fence = None,
            Some(_) => {}
            None if ticks >= 3 => fence = Some(ticks),
            None => {
                let prose = line.split('`').step_by(2);
                // A link's text may contain code, so search from `](` on.
                for part in prose.flat_map(|part| part.split("](").skip(1)) {
                    if let Some((link, _)) = part.split_once(')') {
                        links.push((number + 1, link));
                    }
                }
            }
        }
    }
    links
}

/// Resolves a link to a repository path, unless it is external.
fn resolve(page: &Path, link: &str) -> Option<PathBuf> {
    let file = link.split('#').next().unwrap_or_default();
    if file.contains(':') {
        return None;
    }
    if file.is_empty() {
        return Some(page.to_owned());
    }
    let mut target = page.parent().unwrap_or(Path::new("")).to_owned();
    for part in Path::new(file).components() {
        match part {
            Component::ParentDir => {
                target.pop();
            }
            Component::CurDir => {}
            part => target.push(part),
        }
    }
    Some(target)
}

/// Returns the anchors of a page's headings.
fn headings(text: &str) -> BTreeSet<String> {
    let mut headings = BTreeSet::new();
    let mut is_code = false;
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
        }
        let level = line.len() - line.trim_start_matches('#').len();
        if is_code || !(1..=6).contains(&level) || !line[level..].starts_with(' ') {
            continue;
        }
        let name = line[level..].trim().to_lowercase();
        let name = name.chars().filter_map(|character| match character {
            ' ' => Some('-'),
            '-' | '_' => Some(character),
            _ => character.is_alphanumeric().then_some(character),
        });
        let name = name.collect::<String>();
        let again = (1..).map(|number| format!("{name}-{number}"));
        let free = [name.clone()].into_iter().chain(again);
        headings.extend(free.into_iter().find(|name| !headings.contains(name)));
    }
    headings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the link problems of these pages, in a repository that also has `a.rs`.
    fn problems(pages: &[(&str, &str)]) -> Vec<String> {
        let pages = pages
            .iter()
            .map(|(path, text)| (PathBuf::from(path), text.to_string()));
        let pages = pages.collect::<BTreeMap<_, _>>();
        let exists = |path: &Path| path == Path::new("a.rs") || pages.contains_key(path);
        let findings = check_pages(&pages, &exists).into_iter();
        findings.map(|finding| finding.to_string()).collect()
    }

    #[test]
    fn links_lead_to_files_and_headings() {
        let good = "# The `One`, & two\n[a](a.rs) [b](#the-one--two) [c](https://example.com/x)\n\
            `[d](d)`\n```\n[e](e)\n```";
        assert_eq!(problems(&[("a.md", good)]), [""; 0]);
        assert_eq!(
            problems(&[("a.md", "[`a`](b.rs)\n[b](a.md#c)")]),
            [
                "a.md: line 1: the link `b.rs` leads to nothing",
                "a.md: line 2: the link `a.md#c` leads to a heading that a.md does not have",
            ]
        );
    }

    #[test]
    fn linked_pages_must_be_in_the_book() {
        let summary = (SUMMARY, "[a](a.md)");
        let [a, b, c] = [
            "[b](b.md) [c](../c.md) [d](../a.rs)",
            "[a](a.md) [c](../c.md)",
            "",
        ];
        let found = problems(&[summary, ("docs/a.md", a), ("docs/b.md", b), ("c.md", c)]);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].contains("`b.md` leads to a page that the book lacks"));
        assert!(found[1].contains("`../c.md` leads out of the book"));
    }

    #[test]
    fn duplicate_headings_are_numbered() {
        let found = headings("# A b\n## A b\n```\n# C\n```\n#D");
        assert_eq!(found, ["a-b", "a-b-1"].map(str::to_owned).into());
    }
}
