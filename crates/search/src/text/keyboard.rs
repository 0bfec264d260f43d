//! The characters that further keystrokes still change: Korean syllables, and kana before their voicing mark.
//!
//! Unicode orders syllables by initial, vowel and final, so all that one can become is a range.

use unicode_normalization::UnicodeNormalization;

const INITIALS: &str = "ㄱㄲㄴㄷㄸㄹㅁㅂㅃㅅㅆㅇㅈㅉㅊㅋㅌㅍㅎ";
/// The keystrokes of each vowel and each final.
const VOWELS: &str = "ㅏ ㅐ ㅑ ㅒ ㅓ ㅔ ㅕ ㅖ ㅗ ㅗㅏ ㅗㅐ ㅗㅣ ㅛ ㅜ ㅜㅓ ㅜㅔ ㅜㅣ ㅠ ㅡ ㅡㅣ ㅣ";
const FINALS: &str = " ㄱ ㄲ ㄱㅅ ㄴ ㄴㅈ ㄴㅎ ㄷ ㄹ ㄹㄱ ㄹㅁ ㄹㅂ ㄹㅅ ㄹㅌ ㄹㅍ ㄹㅎ \
                      ㅁ ㅂ ㅂㅅ ㅅ ㅆ ㅇ ㅈ ㅊ ㅋ ㅌ ㅍ ㅎ";

/// Returns what a text may become. Each is a text, and the greatest character that can take the place of its last.
pub(super) fn completions(text: &str) -> Vec<(String, char)> {
    let mut codes = text.chars();
    let (Some(last), head) = (codes.next_back(), codes.as_str()) else {
        return Vec::new();
    };
    let all = match last {
        '가'..='힣' => of_syllable(head, last),
        'う' => [Some((format!("{head}ゔ"), 'ゔ')), None],
        'ウ' | 'ｳ' => [Some((format!("{head}ヴ"), 'ヴ')), None],
        'ぁ'..='ヺ' | 'ｦ'..='ﾝ' => {
            let last = last.nfkc().next().unwrap_or(last);
            let voiced = (last..)
                .skip(1)
                .take_while(|next| next.nfd().next() == last.nfd().next());
            [voiced.last().map(|voiced| (text.to_owned(), voiced)), None]
        }
        _ => [of_initial(head, last), None],
    };
    all.into_iter().flatten().collect()
}

fn of_initial(head: &str, key: char) -> Option<(String, char)> {
    let initial = INITIALS.chars().position(|one| one == key)?;
    Some((
        format!("{head}{}", syllable(initial, 0, 0)?),
        syllable(initial, 20, 27)?,
    ))
}

/// The syllable may grow, or its last consonant may begin the next one.
fn of_syllable(head: &str, last: char) -> [Option<(String, char)>; 2] {
    let number = last as usize - '가' as usize;
    let (initial, vowel, end) = (number / 28 / 21, number / 28 % 21, number % 28);
    let grown = || {
        let vowel = if end == 0 {
            last_extension(VOWELS, vowel)?
        } else {
            vowel
        };
        Some((
            format!("{head}{last}"),
            syllable(initial, vowel, last_extension(FINALS, end)?)?,
        ))
    };
    let moved = || {
        let mut keys = FINALS.split(' ').nth(end)?.chars();
        let key = keys.next_back()?;
        let left = FINALS.split(' ').position(|one| one == keys.as_str())?;
        of_initial(&format!("{head}{}", syllable(initial, vowel, left)?), key)
    };
    [grown(), moved()]
}

/// Returns the last letter of a list that begins with the keystrokes of the one at `index`.
fn last_extension(list: &str, index: usize) -> Option<usize> {
    let all = list.split(' ').collect::<Vec<_>>();
    all.iter().rposition(|keys| keys.starts_with(all[index]))
}

fn syllable(initial: usize, vowel: usize, end: usize) -> Option<char> {
    ('가'..='힣').nth((initial * 21 + vowel) * 28 + end)
}
