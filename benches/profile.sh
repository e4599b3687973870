#!/usr/bin/env bash
# Records `.cargo/quorate.profdata` anew: builds a binary that counts its branches, and runs `training.sh`
# with it. It needs `rustup component add llvm-tools`, and about 15 minutes on two cores.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD profdata=$(rustc --print target-libdir)/../bin/llvm-profdata
[ -x "$profdata" ] || { echo "$0: llvm-profdata is missing: run rustup component add llvm-tools" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# Build scripts run some of the instrumented libraries too.
LLVM_PROFILE_FILE=$work/build/%m.profraw RUSTC_WRAPPER=$root/.cargo/rustc-wrapper PGO_FLAG=-Cprofile-generate \
    cargo build --locked --release --bin quorate --target-dir "$work/target"
cd "$work"
LLVM_PROFILE_FILE=$work/%m.profraw "$root/benches/training.sh" "$work/target/release/quorate" 30000

# Rare functions are left out. The file is then small, and the compiler treats them as it would without a profile.
"$profdata" merge --text ./*.profraw | awk -v RS= -v ORS='\n\n' -F '\n' '{
    # The first paragraph also has the header of the file.
    keep = NR == 1
    # Line 5 of a function has the number of its counters, which begin in line 7.
    for (line = 7; !keep && line < 7 + $5; line++) keep = $line >= 1000
} keep' >frequent.txt
"$profdata" merge frequent.txt -o "$root/.cargo/quorate.profdata"
