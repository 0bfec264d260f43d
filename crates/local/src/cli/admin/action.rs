//! The spelling check of an action name in a new permission. It only warns, since programs have actions of their own.

use bonsaidb_core::permissions::ActionName;

use crate::accounts::permissions::builtin_actions;

/// Warns if an action is nearly a built-in one.
pub(super) fn check_spelling(action: &ActionName) {
    if let Some(similar) = suggestion(action) {
        eprintln!("warning: `{action}` is not a built-in action: did you mean `{similar}`?");
    }
}

fn suggestion(action: &ActionName) -> Option<String> {
    let prefixes = builtin_actions().map(|mut name| {
        name.0.truncate(action.0.len());
        name.to_string()
    });
    let (known, typed) = (prefixes.collect::<Vec<_>>(), action.to_string());
    if known.contains(&typed) {
        return None;
    }
    let has_extra_prefix = |name| typed.ends_with(&format!(".{name}"));
    known
        .iter()
        .find(|name| is_similar(name, &typed) || has_extra_prefix(*name))
        .cloned()
}

/// Whether two names differ only in case, and in at most two adjacent characters.
fn is_similar(one: &str, other: &str) -> bool {
    let is_equal = |(one, other): &(u8, u8)| one.eq_ignore_ascii_case(other);
    let prefix = one.bytes().zip(other.bytes()).take_while(is_equal);
    let suffix = one
        .bytes()
        .rev()
        .zip(other.bytes().rev())
        .take_while(is_equal);
    prefix.count() + suffix.count() + 2 >= one.len().max(other.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_or_an_extra_prefix_gets_a_suggestion() {
        for (typed, expected) in [
            ("Decrpyt", Some("Decrypt")),
            ("EncryptionKey.Decrypt", Some("Decrypt")),
            ("Decrypt", None),
            ("Shop.Refund", None),
        ] {
            let action = ActionName(typed.split('.').map(Into::into).collect());
            assert_eq!(suggestion(&action).as_deref(), expected);
        }
    }
}
