//! Token-level removal of a trait bound, for the blocking code that `#[twin]` generates from async code.

use proc_macro2::{Delimiter, TokenTree};

use super::{Tokens, is, next_is};

/// Removes the bound between `out` and `source`, with its path and one adjacent `+`. If it was the only bound, also
/// removes the `:`, or the whole `T: Bound,` of a where clause.
///
/// Returns false if there is no bound at this position.
pub fn drop_bound(out: &mut Vec<TokenTree>, source: &mut Tokens) -> bool {
    while ends_with_path(out) {
        out.truncate(out.len() - 2);
        if matches!(out.last(), Some(TokenTree::Ident(_))) {
            out.pop();
        }
    }
    match out.last() {
        Some(last) if is(last, "+") => {
            out.pop();
            true
        }
        Some(last) if is(last, ":") && next_is(source, "+") => {
            source.next();
            true
        }
        Some(last) if is(last, ":") => {
            drop_last_bound(out, source);
            true
        }
        _ => false,
    }
}

fn ends_with_path(out: &[TokenTree]) -> bool {
    matches!(out, [.., first, second] if is(first, ":") && is(second, ":"))
}

fn drop_last_bound(out: &mut Vec<TokenTree>, source: &mut Tokens) {
    if let Some(start) = predicate_start(out) {
        out.truncate(start);
        if next_is(source, ",") {
            source.next();
        }
    } else {
        out.pop();
    }
}

/// Returns the start of the where-predicate whose `:` ends `out`, or `None` for supertraits and generic parameters.
fn predicate_start(out: &[TokenTree]) -> Option<usize> {
    let mut start = None;
    let mut angles = 0_usize;
    for (at, token) in out.iter().enumerate().rev() {
        if ends_item(token) {
            return None;
        }
        let is_arrow = at > 0 && (is(&out[at - 1], "-") || is(&out[at - 1], "="));
        if is(token, ">") && !is_arrow {
            angles += 1;
        } else if is(token, "<") {
            angles = angles.checked_sub(1)?;
        } else if angles == 0 && is(token, "where") {
            return Some(start.unwrap_or(at + 1));
        } else if angles == 0 && is(token, ",") {
            start = start.or(Some(at + 1));
        }
    }
    None
}

fn ends_item(token: &TokenTree) -> bool {
    is(token, ";")
        || matches!(token, TokenTree::Group(group) if group.delimiter() == Delimiter::Brace)
}
