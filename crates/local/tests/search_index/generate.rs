//! Random documents and queries. A few words are frequent, so that postings have several blocks, phrases overlap and scores tie.

use bonsaidb_testkit::disk::Random;

use super::schema::Issue;

const TEAMS: [&str; 4] = ["a", "", "ab", "b"];

/// By falling frequency. Among them are forms of one stem, stems that are no prefix of their form, and texts of several words.
const WORDS: &[&str] = &[
    "the",
    "report",
    "saving",
    "crash",
    "saved",
    "a",
    "Reports",
    "happy",
    "save",
    "happiness",
    "dying",
    "die",
    "Café",
    "cafe",
    "e-mail",
    "mail",
    "skies",
    "sky",
    "savings",
    "Straße",
    "STRASSE",
    "generate",
    "general",
    "東京都",
    "京都",
    "C++",
    "1.2",
    "🦀",
    "email",
    "re-saving",
    "report's",
    "cafés",
    "savéd",
    "v1.2",
    "소나무",
    "손",
];

/// A search with its filter and its order.
#[derive(Clone, Debug, Default)]
pub struct Query {
    pub text: String,
    pub as_you_type: bool,
    pub teams: Teams,
    pub rank_below: Option<u8>,
    pub is_by_rank: bool,
}

/// A condition on the team.
#[derive(Clone, Copy, Debug, Default)]
pub enum Teams {
    #[default]
    All,
    One(&'static str),
    Two([&'static str; 2]),
    After(&'static str),
    /// This one is no conjunct, so it selects no partitions.
    OneOrRankZero(&'static str),
}

impl From<&str> for Query {
    fn from(text: &str) -> Self {
        Self {
            text: text.to_owned(),
            ..Self::default()
        }
    }
}

pub fn issue(random: &mut Random) -> Issue {
    let body_words_max = if random.chance(1) { 400 } else { 12 };
    Issue {
        title: text(random, 4),
        body: random.chance(80).then(|| text(random, body_words_max)),
        labels: (0..random.below(4)).map(|_| text(random, 2)).collect(),
        team: team(random).to_owned(),
        rank: rank(random),
    }
}

pub fn query(random: &mut Random) -> Query {
    let mut text = phrase(random);
    for _ in 0..skewed(random, 5) {
        text += [" ", " ", " OR ", " OR ", " -"][random.below(5)];
        text += &phrase(random);
    }
    let teams = match random.below(7) {
        0 | 1 => Teams::One(team(random)),
        2 => Teams::Two([team(random), team(random)]),
        3 => Teams::After(team(random)),
        4 => Teams::OneOrRankZero(team(random)),
        _ => Teams::All,
    };
    Query {
        text,
        as_you_type: random.chance(15),
        teams,
        rank_below: random.chance(25).then(|| rank(random)),
        is_by_rank: random.chance(20),
    }
}

pub fn team(random: &mut Random) -> &'static str {
    TEAMS[skewed(random, TEAMS.len())]
}

pub fn rank(random: &mut Random) -> u8 {
    random.below(8).try_into().unwrap()
}

fn phrase(random: &mut Random) -> String {
    let field = ["title:", "body:", "labels:"]
        .get(random.below(12))
        .unwrap_or(&"");
    let (mut last, mut star) = (word(random), "");
    if random.chance(30) {
        (last, star) = (last.chars().take(1 + random.below(7)).collect(), "*");
    }
    if random.chance(35) {
        format!("{field}\"{}{last}\"{star}", text(random, 2))
    } else {
        format!("{field}{last}{star}")
    }
}

fn text(random: &mut Random, words_max: usize) -> String {
    (0..random.below(words_max + 1))
        .map(|_| word(random) + [" ", " ", ", "][random.below(3)])
        .collect()
}

fn word(random: &mut Random) -> String {
    match random.below(200) {
        0 => format!("{}{}", "long".repeat(70), random.below(2)),
        1..25 => format!("w{}", skewed(random, 2_000)),
        25..80 => WORDS[skewed(random, 3)].to_owned(),
        _ => WORDS[skewed(random, WORDS.len())].to_owned(),
    }
}

/// Returns a number below `end`, and more often a small one.
fn skewed(random: &mut Random, end: usize) -> usize {
    let end = 1 + random.below(end);
    random.below(end)
}
