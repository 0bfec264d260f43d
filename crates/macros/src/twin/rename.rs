//! The renaming rules of `#[twin]`, the macro that generates blocking code from async code: `AsyncFoo` becomes `Foo`,
//! and `get_async` becomes `get`, in code and docs.

use proc_macro2::Ident;

use super::Flavor;

/// The blocking name of an async name, or `None` if the name belongs to both flavors.
pub fn blocking_name(name: &str) -> Option<&str> {
    match name.strip_prefix("Async") {
        Some(rest) if rest.starts_with(char::is_uppercase) => Some(rest),
        _ => name.strip_suffix("_async").filter(|rest| !rest.is_empty()),
    }
}

pub fn blocking_ident(ident: Ident) -> Ident {
    let name = ident.to_string();
    match (blocking_name(&name), name.strip_prefix("r#")) {
        (None, _) => ident,
        (Some(name), None) => Ident::new(name, ident.span()),
        (Some(_), Some(raw)) => match blocking_name(raw) {
            Some(name) => Ident::new_raw(name, ident.span()),
            None => ident,
        },
    }
}

/// Rewrites a doc attribute for `flavor`. Returns `None` if all its lines belong to the other one.
pub fn doc_text(text: &str, flavor: Flavor) -> Option<String> {
    let lines: Vec<String> = text
        .split('\n')
        .filter_map(|line| doc_line(line, flavor))
        .collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

fn doc_line(line: &str, flavor: Flavor) -> Option<String> {
    let text = line.trim_start();
    for (mark, owner) in [("@async", Flavor::Async), ("@blocking", Flavor::Blocking)] {
        if let Some(rest) = text.strip_prefix(mark)
            && (rest.is_empty() || rest.starts_with(' '))
        {
            let indent = &line[..line.len() - text.len()];
            return (owner == flavor)
                .then(|| format!("{indent}{}", rest.strip_prefix(' ').unwrap_or(rest)));
        }
    }
    Some(match flavor {
        Flavor::Async => line.to_owned(),
        Flavor::Blocking => blocking_line(line),
    })
}

fn blocking_line(line: &str) -> String {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut out = String::with_capacity(line.len());
    let mut rest = line;
    while !rest.is_empty() {
        let (word, after) = rest.split_at(rest.find(|c| !is_word(c)).unwrap_or(rest.len()));
        let (gap, after) = after.split_at(after.find(is_word).unwrap_or(after.len()));
        rest = after;
        match word {
            "await" if out.ends_with('.') => {
                out.pop();
                out.push_str(gap);
            }
            "async" if gap == " " && (rest == "fn" || rest.starts_with("fn ")) => {}
            word => {
                out.push_str(blocking_name(word).unwrap_or(word));
                out.push_str(gap);
            }
        }
    }
    out
}
