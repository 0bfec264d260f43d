//! The file names that all supported systems accept, after Microsoft's "Naming Files, Paths, and Namespaces".

/// Returns whether Linux, macOS and Windows all store a file or folder under exactly this name.
///
/// It has 1 to 255 bytes, no control character and none of `/\:*?"<>|`, does not end in a dot or a blank, and does not
/// name a device, as `nul` and `COM1.txt` do. Two portable names may still refer to one file, if they differ only in case
/// or in Unicode normalization.
pub fn is_portable_name(name: &str) -> bool {
    name.len() <= 255 && is_windows_name(name)
}

pub(super) fn is_windows_name(name: &str) -> bool {
    let is_forbidden = |byte: u8| byte.is_ascii_control() || br#"/\:*?"<>|"#.contains(&byte);
    !matches!(name.as_bytes(), [] | [.., b'.' | b' '])
        && !name.bytes().any(is_forbidden)
        && !is_device(name)
}

fn is_device(name: &str) -> bool {
    let stem = name
        .split('.')
        .next()
        .unwrap_or(name)
        .trim_ascii_end()
        .to_ascii_lowercase();
    match stem.split_at_checked(3) {
        Some(
            ("com" | "lpt", "¹" | "²" | "³")
            | ("con", "" | "in$" | "out$")
            | ("prn" | "aux" | "nul", ""),
        ) => true,
        Some(("com" | "lpt", port)) => matches!(port.as_bytes(), [b'0'..=b'9']),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_portable_name_means_the_same_on_all_systems() {
        for name in "a,Bob,.git,a b,null,com,com10,a.nul,console,ééé".split(',') {
            assert!(is_portable_name(name), "{name}");
        }
        for name in ",.,..,a.,a ,a/b,a\\b,c:,a?,\0,NUL,aux .tar.gz,Com1,lpt²,CONIN$".split(',') {
            assert!(!is_portable_name(name), "{name}");
        }
        assert!(is_portable_name(&"a".repeat(255)));
        assert!(!is_portable_name(&"é".repeat(128)));
    }
}
