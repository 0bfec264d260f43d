//! The import graph of a crate's top-level modules, parsed from its sources.
//!
//! An import is any path that starts with `crate::`, `$crate::` or `super::`, in a `use` or in an expression. A folder can be
//! *split*: its children, named `folder/child`, then count as the top-level modules. A name that the root or a split folder
//! re-exports counts for the module that it comes from. Test code, comments and items defined in those files do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::lexer::{Token, code_of, tokens, without_tests};
use crate::modules::modules;

/// One use of a top-level module by another.
#[derive(Debug)]
pub(crate) struct Import {
    pub from: String,
    pub to: String,
    /// The imported path, below the crate root.
    pub path: String,
    pub file: PathBuf,
    pub line: usize,
}

/// The top-level modules of a crate and the imports between them.
#[derive(Debug, Default)]
pub(crate) struct ModuleGraph {
    /// Lines of code per module, without comments, blank lines and tests.
    pub lines: BTreeMap<String, usize>,
    pub imports: Vec<Import>,
}

impl ModuleGraph {
    /// Parses the crate whose root file is `root`. `read` returns the text of a file that exists.
    pub fn parse(root: &Path, split: &[&str], read: &dyn Fn(&Path) -> Option<String>) -> Self {
        let module_of = |path: &[&str]| match path {
            [folder, child, ..] if split.contains(folder) => format!("{folder}/{child}"),
            [module, ..] => (*module).to_owned(),
            [] => String::new(),
        };
        let mut graph = Self::default();
        let mut reexports = BTreeMap::new();
        let mut files = vec![(root.to_owned(), true, Vec::<String>::new())];
        while let Some((file, owns_folder, module_path)) = files.pop() {
            let Some(text) = read(&file) else { continue };
            let text = without_tests(&text);
            for module in modules(&text) {
                let mut path = [&module_path[..], &module.within].concat();
                path.push(module.name.clone());
                for (child, owns_folder) in module.candidates(&file, owns_folder) {
                    files.push((child, owns_folder, path.clone()));
                }
            }
            let code = code_of(&text);
            let here: Vec<_> = module_path.iter().map(String::as_str).collect();
            let from = module_of(&here);
            if here.is_empty() || split.contains(&&*from) {
                for (name, origin) in reexports_of(&tokens(&code)) {
                    let within = |path: &[&str]| module_of(&[&here, path].concat());
                    reexports.insert(within(&[name]), within(&origin));
                }
                continue;
            }
            let lines = code.lines().filter(|line| !line.trim().is_empty());
            *graph.lines.entry(from.clone()).or_default() += lines.count();
            for path in paths_from_root(&tokens(&code), &here) {
                graph.imports.push(Import {
                    from: from.clone(),
                    to: module_of(&path.segments),
                    path: path.segments.join("::"),
                    file: file.clone(),
                    line: path.line,
                });
            }
        }
        graph.imports.retain_mut(|import| {
            if !graph.lines.contains_key(&import.to) {
                import.to = reexports.get(&import.to).cloned().unwrap_or_default();
            }
            import.to != import.from && graph.lines.contains_key(&import.to)
        });
        graph
    }

    /// Returns the modules that `module` imports directly.
    pub fn imported_by(&self, module: &str) -> BTreeSet<&str> {
        let imports = self.imports.iter().filter(|import| import.from == module);
        imports.map(|import| &*import.to).collect()
    }

    /// Returns the strongly connected components, each after all that it imports.
    pub fn components(&self) -> Vec<Vec<&str>> {
        // Two modules are in one component exactly if they reach the same modules.
        let mut components = BTreeMap::<_, Vec<_>>::new();
        for module in self.lines.keys().map(String::as_str) {
            let (mut reached, mut next) = (BTreeSet::new(), vec![module]);
            while let Some(module) = next.pop() {
                if reached.insert(module) {
                    next.extend(self.imported_by(module));
                }
            }
            components
                .entry((reached.len(), reached))
                .or_default()
                .push(module);
        }
        components.into_values().collect()
    }

    /// Returns the lines and the modules of the cycle with the most lines.
    pub fn largest_cycle(&self) -> Option<(usize, Vec<&str>)> {
        let cycles = self
            .components()
            .into_iter()
            .filter(|cycle| cycle.len() > 1);
        cycles
            .map(|cycle| (cycle.iter().map(|name| self.lines[*name]).sum(), cycle))
            .max()
    }
}

/// A path, or one leaf of a grouped import.
struct UsePath<'a> {
    segments: Vec<&'a str>,
    alias: Option<&'a str>,
    line: usize,
}

/// Returns each name that a file imports, with its path below that file.
fn reexports_of<'a>(mut tokens: &[Token<'a>]) -> Vec<(&'a str, Vec<&'a str>)> {
    let (mut paths, mut depth) = (Vec::new(), 0);
    while let Some(token) = tokens.split_off_first() {
        match token.text {
            "{" => depth += 1,
            "}" => depth -= 1,
            "use" if depth == 0 => use_tree(&mut tokens, Vec::new(), &mut paths),
            _ => {}
        }
    }
    let entry = |mut path: UsePath<'a>| {
        path.segments.retain(|name| *name != "crate");
        Some((path.alias.or(path.segments.last().copied())?, path.segments))
    };
    paths.into_iter().filter_map(entry).collect()
}

/// Returns the paths that start with `crate` or `super` in the file of `module`, as seen from the crate root.
fn paths_from_root<'a>(mut tokens: &[Token<'a>], module: &[&'a str]) -> Vec<UsePath<'a>> {
    let mut found = Vec::new();
    // For each open brace, whether it opens an inline module.
    let mut braces = Vec::new();
    let mut previous = ["", ""];
    while let Some(token) = tokens.first() {
        match token.text {
            "{" => braces.push(previous[0] == "mod"),
            "}" => drop(braces.pop()),
            "crate" | "super" => {
                let inline = braces.iter().filter(|is_module| **is_module).count();
                let is_absolute = token.text == "crate";
                let mut paths = Vec::new();
                use_tree(&mut tokens, Vec::new(), &mut paths);
                for mut path in paths {
                    let is_prefix = |name: &&&str| matches!(**name, "crate" | "super");
                    let prefix = path.segments.iter().take_while(is_prefix).count();
                    let up = prefix.saturating_sub(inline);
                    let kept = if is_absolute {
                        0
                    } else {
                        module.len().saturating_sub(up)
                    };
                    path.segments
                        .splice(..prefix, module[..kept].iter().copied());
                    found.push(path);
                }
                continue;
            }
            _ => {}
        }
        previous = [previous[1], token.text];
        tokens = &tokens[1..];
    }
    found
}

/// Consumes a path with its groups, and adds every leaf to `paths`.
fn use_tree<'a>(
    tokens: &mut &[Token<'a>],
    mut segments: Vec<&'a str>,
    paths: &mut Vec<UsePath<'a>>,
) {
    let Some(token) = tokens.split_off_first() else {
        return;
    };
    if token.text == "{" {
        while !tokens.is_empty() && !eat(tokens, "}") {
            use_tree(tokens, segments.clone(), paths);
            eat(tokens, ",");
        }
        return;
    }
    if token.text != "self" {
        segments.push(token.text);
    }
    if eat(tokens, "::") {
        return use_tree(tokens, segments, paths);
    }
    let alias = eat(tokens, "as")
        .then(|| tokens.split_off_first())
        .flatten();
    paths.push(UsePath {
        segments,
        alias: alias.map(|alias| alias.text),
        line: token.line,
    });
}

/// Consumes the next token if it is `text`.
fn eat(tokens: &mut &[Token<'_>], text: &str) -> bool {
    tokens.first().is_some_and(|token| token.text == text) && tokens.split_off_first().is_some()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn graph(files: &[(&str, &str)]) -> ModuleGraph {
        ModuleGraph::parse(Path::new("lib.rs"), &["split"], &|path| {
            let file = files.iter().find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| (*text).to_owned())
        })
    }

    /// Returns the modules that `a` imports, given the texts of `a.rs` and `a/inner.rs`.
    fn imports(outer: &str, inner: &str) -> String {
        let root = "mod a; mod b; mod c; pub use self::b::{B, deep::{Old as New}}; use c::C; pub \
                    use std::fmt;";
        let graph = graph(&[
            ("lib.rs", root),
            ("a.rs", outer),
            ("a/inner.rs", inner),
            ("b.rs", ""),
            ("c/mod.rs", ""),
        ]);
        graph.imported_by("a").into_iter().collect()
    }

    #[test]
    fn groups_and_expressions_are_imports() {
        assert_eq!(imports("use crate::{a::X, b::{self, c}};", ""), "b");
        assert_eq!(imports("use crate::{b::*, c as d,};", ""), "bc");
        assert_eq!(
            imports("pub(crate) fn f() { crate::b::g::<$crate::c::T>() }", ""),
            "bc"
        );
    }

    #[test]
    fn reexports_resolve_to_their_module() {
        assert_eq!(imports("use crate::{B, fmt};", ""), "b");
        assert_eq!(imports("use crate::{C, New};", ""), "bc");
    }

    #[test]
    fn super_counts_only_if_it_reaches_the_root() {
        assert_eq!(imports("mod m { use super::c; } use super::B;", ""), "b");
        assert_eq!(
            imports("mod inner;", "use super::b; use super::super::c;"),
            "c"
        );
    }

    #[test]
    fn the_children_of_a_split_folder_are_modules() {
        let graph = graph(&[
            ("lib.rs", "mod split; pub use split::c;"),
            ("split/mod.rs", "mod a; mod b; mod c; mod d; pub use d::D;"),
            (
                "split/a.rs",
                "use super::b::B; use crate::{c::C, split::D};",
            ),
            ("split/b.rs", ""),
            ("split/c.rs", ""),
            ("split/d.rs", ""),
        ]);
        let imported = Vec::from_iter(graph.imported_by("split/a"));
        assert_eq!(imported, ["split/b", "split/c", "split/d"]);
    }

    #[test]
    fn tests_and_comments_do_not_count() {
        assert_eq!(
            imports("/// [`crate::B`]\n#[cfg(test)] mod inner;", "use crate::c;"),
            ""
        );
        assert_eq!(
            imports(
                "#[cfg(all(test, unix))] fn f<X, Y>() { crate::B; } use crate::C;",
                ""
            ),
            "c"
        );
        assert_eq!(
            imports("struct S { #[cfg(test)] b: crate::B, c: crate::C }", ""),
            "c"
        );
        assert_eq!(imports("#[cfg(any(test, unix))] use crate::B;", ""), "b");
    }
}
