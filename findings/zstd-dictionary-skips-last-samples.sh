#!/bin/bash
# zstd 1.5.7, through python-zstandard 0.25.0: the trainer's search for parameters builds the dictionary from the
# first three quarters of the samples. It uses the rest only to compare its attempts, and never trains on them.
# So samples in the order of their arrival give a dictionary that lacks the newest kind of records.
# `ZDICT_trainFromBuffer` runs the same search.
# Seen:
#   a new kind in the last fifth of the samples: compressed to more than 90 %
#   the same samples in reverse order: compressed to less than 10 %
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
python3 -m venv env
env/bin/pip install --quiet zstandard==0.25.0
env/bin/python - <<'END'
import random
import zstandard

random.seed(1)
old, new = random.randbytes(900), random.randbytes(900)
samples = [kind + random.randbytes(16) for kind in [old] * 800 + [new] * 200]
record = new + random.randbytes(16)


def percent(samples):
    dictionary = zstandard.train_dictionary(48 * 1024, samples, d=8, steps=4)
    return 100 * len(zstandard.ZstdCompressor(dict_data=dictionary).compress(record)) / len(record)


assert zstandard.ZSTD_VERSION == (1, 5, 7)
assert percent(samples) > 90
print("a new kind in the last fifth of the samples: compressed to more than 90 %")
assert percent(samples[::-1]) < 10
print("the same samples in reverse order: compressed to less than 10 %")
END
