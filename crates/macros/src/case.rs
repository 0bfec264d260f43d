//! Conversion from `snake_case` to `CamelCase`, for the names of types that the derive macros generate.

/// `by_status` as `ByStatus`.
pub fn camel_case(name: &str) -> String {
    let words = name.split('_');
    words
        .flat_map(|word| {
            let mut letters = word.chars();
            let first = letters.next().map(|letter| letter.to_ascii_uppercase());
            first.into_iter().chain(letters)
        })
        .collect()
}
