//! A build script that prepares documentation pages for doctests, where their programs have no hidden setup lines.
//!
//! Readers copy these programs from the Markdown source. In the test copy, each `main` first enters a temporary folder, so that
//! it leaves no database behind.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

/// The path of each page in the repository, and the name of its copy.
const PAGES: [(&str, &str); 4] = [
    ("README.md", "readme.md"),
    ("docs/README.md", "introduction.md"),
    ("docs/guide/first-steps.md", "first-steps.md"),
    ("docs/guide/search.md", "search.md"),
];

fn main() -> Result<(), Box<dyn Error>> {
    let copies = PathBuf::from(env::var("OUT_DIR")?);
    for (page, name) in PAGES {
        let page = format!("../../{page}");
        println!("cargo::rerun-if-changed={page}");
        let mut copy = String::new();
        for line in fs::read_to_string(&page)?.lines() {
            if line.starts_with("# use ") || line.contains("bonsaidb_guide::") {
                return Err(format!("{page} must have no hidden lines: {line}").into());
            }
            copy.push_str(line);
            // The same line, so that the name of a test has the line number of the page.
            if line.starts_with("fn main(") {
                copy.push_str(" let _folder = bonsaidb_guide::new_folder();");
            }
            copy.push('\n');
        }
        fs::write(copies.join(name), copy)?;
    }
    Ok(())
}
