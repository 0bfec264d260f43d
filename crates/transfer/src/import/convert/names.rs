//! The matching of names that differ in case and punctuation, such as `AlbumId`, `Album ID` and `album_id`.

/// The number of [spellings](spelling).
pub(super) const SPELLINGS: usize = 6;

/// Returns the letters and digits of a name, in lower case.
pub(in crate::import) fn folded(name: &str) -> String {
    name.chars()
        .filter(|letter| letter.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// Returns whether a name is made of words. `__v` and `c++` are not `v` and `c`.
pub(super) fn has_spellings(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_alphanumeric() || " _-.".contains(letter);
    name == "_id"
        || (name.trim_start().starts_with(char::is_alphanumeric) && name.chars().all(is_plain))
}

/// Returns a name as it is, or in one of the usual cases. Its words end at spaces, `_`, `-`, and before a capital that begins a word.
pub(super) fn spelling(name: &str, index: usize) -> String {
    if index == 0 || !has_spellings(name) {
        return name.to_owned();
    }
    let (letters, mut spaced) = (name.chars().collect::<Vec<_>>(), String::new());
    for (at, letter) in letters.iter().enumerate() {
        let follows_word = at > 0 && !letters[at - 1].is_uppercase();
        let begins_word = letters.get(at + 1).is_some_and(|next| next.is_lowercase());
        if letter.is_uppercase() && (follows_word || begins_word) {
            spaced.push(' ');
        }
        spaced.extend(letter.to_lowercase());
    }
    let words = spaced
        .split([' ', '_', '-'])
        .filter(|word| !word.is_empty());
    let mut words = words.map(str::to_owned).collect::<Vec<_>>();
    let (separator, lower_words) = match index {
        1 => ("_", usize::MAX),
        2 => ("", 1),
        3 => ("", 0),
        4 => ("-", usize::MAX),
        _ => ("", usize::MAX),
    };
    let initials = words
        .iter_mut()
        .skip(lower_words)
        .filter_map(|word| word.get_mut(..1));
    initials.for_each(str::make_ascii_uppercase);
    words.join(separator)
}
