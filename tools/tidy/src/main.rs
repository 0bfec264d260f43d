//! The `tidy` program: prints all violations and the longest files, or with `graph CRATE` a crate's module graph.

use std::error::Error;
use std::process::ExitCode;

use bonsaidb_tidy::Workspace;

const LONGEST: usize = 10;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let workspace = Workspace::load()?;
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [] => {}
        [command, name] if command == "graph" => {
            let report = bonsaidb_tidy::report(&workspace, name);
            println!("{}", report.ok_or("no such folder in crates/")?);
            return Ok(ExitCode::SUCCESS);
        }
        _ => return Err("usage: bonsaidb-tidy [graph CRATE]".into()),
    }
    let findings = bonsaidb_tidy::check(&workspace)?;
    for finding in &findings {
        println!("{finding}");
    }
    println!("The longest files, in lines:");
    for (lines, path) in bonsaidb_tidy::sizes(&workspace)?.into_iter().take(LONGEST) {
        println!("{lines:6}  {}", path.display());
    }
    Ok(if findings.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
