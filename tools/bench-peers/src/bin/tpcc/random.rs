//! The random numbers and texts of TPC-C (clauses 2.1.6 and 4.3.2).

const LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const SYLLABLES: [&str; 10] = [
    "BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING",
];

/// The generator `SplitMix64`, with its seed.
pub struct Random(pub u64);

impl Random {
    /// Returns a uniform number. Both bounds are included.
    pub fn between(&mut self, low: u32, high: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let offset = ((mixed >> 32) * u64::from(high - low + 1)) >> 32;
        low + u32::try_from(offset).unwrap_or_default()
    }

    /// Returns `true` in so many of a hundred cases.
    pub fn percent(&mut self, cases: u32) -> bool {
        self.between(1, 100) <= cases
    }

    /// Returns `NURand(mask, low, high)`, with `constant` as its `C`.
    pub fn non_uniform(&mut self, mask: u32, constant: u32, low: u32, high: u32) -> u32 {
        let skewed = self.between(0, mask) | self.between(low, high);
        (skewed + constant) % (high - low + 1) + low
    }

    pub fn text(&mut self, shortest: u32, longest: u32) -> String {
        (0..self.between(shortest, longest))
            .map(|_| char::from(LETTERS[self.between(0, 61) as usize]))
            .collect()
    }

    pub fn digits(&mut self, count: u32) -> String {
        (0..count)
            .map(|_| char::from(b"0123456789"[self.between(0, 9) as usize]))
            .collect()
    }
}

/// Returns the last name for a number below 1,000.
pub fn last_name(number: u32) -> String {
    [number / 100, number / 10 % 10, number % 10]
        .map(|digit| SYLLABLES[digit as usize])
        .concat()
}
