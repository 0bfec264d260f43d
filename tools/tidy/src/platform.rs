//! The lint that confines file access and conditions on the operating system to the `platform` modules.

use crate::Finding;
use crate::lexer::code_of;

/// Checks one Rust file. Tests and tools are free.
pub(crate) fn check(path: &str, text: &str) -> Vec<Finding> {
    if !path.starts_with("crates/") || path.contains("/tests") || path.contains("/platform") {
        return Vec::new();
    }
    let code = code_of(text);
    let lines = code
        .lines()
        .take_while(|line| !line.starts_with("mod tests {"));
    let finding = |(line, number)| {
        Some(Finding::new(
            path,
            format!("line {number}: {}", problem(line)?),
        ))
    };
    lines.zip(1..).filter_map(finding).collect()
}

fn problem(line: &str) -> Option<&'static str> {
    let words = line
        .split(|c: char| !c.is_alphanumeric() && c != '_')
        .collect::<Vec<_>>();
    let has = |wanted: &[&str]| wanted.iter().any(|word| words.contains(word));
    let path_methods = [
        ".try_exists()",
        ".is_dir()",
        ".is_file()",
        ".canonicalize()",
        ".read_dir()",
    ];
    if (has(&["fs"]) && has(&["std", "tokio"]))
        || path_methods.iter().any(|call| line.contains(call))
    {
        Some("access files through `Folder`")
    } else if has(&["cfg", "cfg_attr"])
        && has(&["unix", "windows", "target_os", "target_vendor"])
        && !has(&["test"])
    {
        Some("move the condition on the operating system to a `platform` module")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::check;

    #[test]
    fn only_platform_modules_and_tests_may_know_the_system() {
        for line in [
            "use std::{fs, io};",
            "tokio::fs::read(path)",
            "path.is_dir()",
            "#[cfg(not(unix))]",
            "cfg!(windows)",
        ] {
            assert_eq!(check("crates/a/src/b.rs", line).len(), 1, "{line}");
            assert_eq!(check("crates/a/src/platform/b.rs", line), []);
            assert_eq!(
                check(
                    "crates/a/src/b.rs",
                    &format!("// {line}\nmod tests {{\n{line}")
                ),
                []
            );
        }
        assert_eq!(
            check(
                "crates/a/src/b.rs",
                "use crate::fs::Folder;\nkeys.windows(2)"
            ),
            []
        );
    }
}
