//! A wrapper around wasm-bindgen, which generates `NAME.js` and `NAME_bg.wasm` from each `NAME.wasm`.
//! `tools/browser/build` calls it.

use std::path::PathBuf;

use anyhow::Context;
use wasm_bindgen_cli_support::Bindgen;

fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let folder = arguments
        .next()
        .context("usage: bonsaidb-bindgen FOLDER PROGRAM.wasm...")?;
    for program in arguments {
        let made = Bindgen::new()
            .input_path(&program)
            .web(true)
            .and_then(|bindgen| {
                bindgen
                    .typescript(false)
                    .omit_default_module_path(false)
                    .remove_name_section(true)
                    .remove_producers_section(true)
                    .generate(&folder)
            });
        made.with_context(|| format!("{} cannot be made a module", program.display()))?;
    }
    Ok(())
}
