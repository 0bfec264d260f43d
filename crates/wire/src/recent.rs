//! A bounded map of recently used keys, for the deduplication of pub/sub messages.

use std::collections::HashMap;
use std::hash::Hash;

const GENERATION_KEYS: usize = 50_000;

/// A map that keeps the 50,000 keys that were used last, and at most as many others.
#[derive(Debug)]
pub struct Recent<K, V> {
    young: HashMap<K, V>,
    old: HashMap<K, V>,
}

impl<K, V> Default for Recent<K, V> {
    fn default() -> Self {
        Self {
            young: HashMap::new(),
            old: HashMap::new(),
        }
    }
}

impl<K: Hash + Eq, V: Default> Recent<K, V> {
    /// Returns the value of a key, which is the default if the key is new or was evicted.
    pub fn entry(&mut self, key: K) -> &mut V {
        let old = self.old.remove(&key);
        if self.young.len() >= GENERATION_KEYS && !self.young.contains_key(&key) {
            self.old = std::mem::take(&mut self.young);
        }
        self.young
            .entry(key)
            .or_insert_with(|| old.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_in_use_stay_and_others_are_evicted() {
        let mut recent = Recent::<usize, usize>::default();
        for key in 1..=GENERATION_KEYS * 3 {
            *recent.entry(key) = 1;
            if key % GENERATION_KEYS == 0 {
                *recent.entry(0) += 1;
            }
        }
        assert_eq!((*recent.entry(0), *recent.entry(1)), (3, 0));
    }
}
