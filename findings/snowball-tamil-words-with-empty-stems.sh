#!/usr/bin/env bash
# Snowball's Tamil stemmer (PyStemmer 3.1.0) removes all of a word that looks like a suffix. 23 of the 5,000 most frequent words of
# wordfreq 3.1.1 get an empty stem, such as those for "your", "our", "about" and "silk". An index of stems makes them one word.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv venv
venv/bin/pip --quiet install PyStemmer==3.1.0 wordfreq==3.1.1
PYTHONUTF8=1 venv/bin/python - <<'PYTHON' | tee seen
import Stemmer
import wordfreq

stem = Stemmer.Stemmer("tamil").stemWord
print([stem(word) for word in ["உங்கள்", "எங்கள்", "பற்றி", "பட்டு"]])
print(sum(not stem(word) for word in wordfreq.top_n_list("ta", 5000)))
PYTHON
diff - seen <<'SEEN'
['', '', '', '']
23
SEEN
