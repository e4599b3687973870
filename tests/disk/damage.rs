//! Damages files while no member is running: flips bits, zeroes or swaps pages, truncates and
//! removes files.
//!
//! The next start must either find everything that was guaranteed, or refuse with a message
//! that names the place of the damage and a remedy. It must not panic, return wrong data or
//! lose data silently.

use std::{collections::BTreeMap, panic::AssertUnwindSafe, sync::Arc};

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    crash::{factor, open, seeds},
    disk::Disk,
    member::AllowedStates,
    power::Image,
    reference::References,
    workload::{run, scratch},
};

const PAGE_BYTES: usize = 4096;

/// A member's directory after a run.
struct StoppedMember {
    image: Image,
    allowed: AllowedStates,
    references: References,
}

fn stopped_member(seed: u64, stopped: bool) -> StoppedMember {
    let dir = scratch();
    let watch = Disk::watch(dir.path(), &Image::default());
    let mut member = run(dir.path(), watch.disk(), seed, 120);
    while member.flush().unwrap() {}
    let mut allowed = member.tracker.allowed_now().lock().unwrap().clone();
    allowed.is_damaged = true;
    let killed = Image::read(dir.path());
    drop(member);
    let image = if stopped {
        Image::read(dir.path())
    } else {
        killed
    };
    StoppedMember {
        image,
        allowed,
        references: References::default(),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Intact,
    Refused,
}

impl StoppedMember {
    /// Starts with one file changed or removed.
    fn start(&self, path: &str, bytes: Option<Vec<u8>>) -> Result<Verdict, String> {
        let mut image = self.image.clone();
        match bytes {
            Some(bytes) => _ = image.files.insert(path.to_owned(), Arc::new(bytes)),
            None => _ = image.files.remove(path),
        }
        let opened = std::panic::catch_unwind(AssertUnwindSafe(|| {
            open(&image, &self.allowed, &self.references)
        }));
        match opened {
            Ok(Ok(_)) => Ok(Verdict::Intact),
            Ok(Err(text)) if text.contains("WRONG") => Err(text),
            Ok(Err(text)) => {
                let names_location = text.contains("/data/")
                    || text.contains("in table")
                    || text.contains("record of revision");
                let remedy = text.contains("restore") || text.contains("newer quorate");
                if names_location && remedy {
                    Ok(Verdict::Refused)
                } else {
                    Err(format!("the error names no location or no remedy: {text}"))
                }
            }
            Err(_) => Err("panicked".into()),
        }
    }

    fn files(&self, part: &str) -> Vec<(String, Vec<u8>)> {
        let of_part = |(path, bytes): (&String, &Arc<Vec<u8>>)| {
            (path.contains(part) && !path.ends_with("-lock"))
                .then(|| (path.clone(), (**bytes).clone()))
        };
        self.image.files.iter().filter_map(of_part).collect()
    }
}

/// How often each kind of damage led to each verdict.
#[derive(Default)]
struct Tally(BTreeMap<(String, Verdict), usize>);

impl Tally {
    fn add(&mut self, what: &str, detail: &str, verdict: Result<Verdict, String>) {
        let verdict = verdict.unwrap_or_else(|text| panic!("{what}, {detail}: {text}"));
        *self.0.entry((what.to_owned(), verdict)).or_default() += 1;
    }

    fn refused(&self, what: &str) -> usize {
        self.0
            .get(&(what.to_owned(), Verdict::Refused))
            .copied()
            .unwrap_or(0)
    }
}

fn tries(ordinary: usize) -> usize {
    ordinary
        * if seeds().is_some() {
            80
        } else {
            factor() as usize
        }
}

/// Page headers, row tables and branch pages have no checksum. The scan when the file is opened
/// must find such damage.
#[test]
fn damaged_state_pages_are_refused_or_harmless() {
    for seed in seeds().unwrap_or(3..4) {
        let member = stopped_member(seed, true);
        let mut rng = StdRng::seed_from_u64(seed);
        let mut tally = Tally::default();
        let [(path, good)] = member.files("/snap/db").try_into().expect("one state file");
        let pages = good.len() / PAGE_BYTES;
        let word = |at: usize| usize::from(u16::from_le_bytes([good[at], good[at + 1]]));
        for _ in 0..tries(125) {
            let page = rng.random_range(0..pages) * PAGE_BYTES;
            let links = if page < 2 * PAGE_BYTES {
                152
            } else {
                word(page + 12).clamp(16, PAGE_BYTES)
            };
            let at = page
                + if rng.random_bool(0.7) {
                    rng.random_range(0..links)
                } else {
                    rng.random_range(0..PAGE_BYTES)
                };
            let mut bytes = good.clone();
            bytes[at] ^= 1 << rng.random_range(0..8);
            tally.add(
                "a flipped bit",
                &format!(
                    "seed {seed}, byte {} of page {}",
                    at % PAGE_BYTES,
                    at / PAGE_BYTES
                ),
                member.start(&path, Some(bytes)),
            );
        }
        for page in 0..pages {
            let range = page * PAGE_BYTES..(page + 1) * PAGE_BYTES;
            let mut zeroed = good.clone();
            zeroed[range.clone()].fill(0);
            tally.add(
                "a zeroed page",
                &format!("seed {seed}, page {page}"),
                member.start(&path, Some(zeroed)),
            );
            let other = rng.random_range(0..pages) * PAGE_BYTES;
            let mut exchanged = good.clone();
            exchanged[range].copy_from_slice(&good[other..other + PAGE_BYTES]);
            let detail = format!("seed {seed}, page {page} holds page {}", other / PAGE_BYTES);
            tally.add(
                "a page with the contents of another",
                &detail,
                member.start(&path, Some(exchanged)),
            );
        }
        for length in (0..good.len()).step_by(PAGE_BYTES / 2 * 3) {
            tally.add(
                "a shorter file",
                &format!("seed {seed}, {length} bytes"),
                member.start(&path, Some(good[..length].to_vec())),
            );
        }
        println!("seed {seed}: {pages} pages, {:?}", tally.0);
        for what in [
            "a flipped bit",
            "a zeroed page",
            "a page with the contents of another",
            "a shorter file",
        ] {
            assert!(tally.refused(what) > 0, "{what} was never detected");
        }
    }
}

/// Regression: the loss of a meta page that nothing needed stopped the member.
#[test]
fn loss_of_either_meta_page_is_repaired_where_the_log_allows_it() {
    let mut repaired = [0; 2];
    for seed in seeds().unwrap_or(3..7) {
        let member = stopped_member(seed, true);
        let [(path, good)] = member.files("/snap/db").try_into().expect("one state file");
        let transaction = |page: usize| {
            u64::from_le_bytes(*good[page * PAGE_BYTES + 144..].first_chunk().unwrap())
        };
        for page in 0..2 {
            let is_last = transaction(page) > transaction(1 - page);
            let mut zeroed = good.clone();
            zeroed[page * PAGE_BYTES..][..PAGE_BYTES].fill(0);
            let verdict = member.start(&path, Some(zeroed)).unwrap();
            assert!(is_last || verdict == Verdict::Intact, "seed {seed}");
            repaired[usize::from(is_last)] += usize::from(verdict == Verdict::Intact);
        }
    }
    assert!(repaired.iter().all(|count| *count > 0), "{repaired:?}");
}

/// A copy is filled in several commits, and only the last one has all tables.
#[test]
fn loss_of_a_meta_page_after_a_defragmentation_loses_no_row() {
    let dir = scratch();
    let watch = Disk::watch(dir.path(), &Image::default());
    let mut member = run(dir.path(), watch.disk(), 3, 120);
    while member.flush().unwrap() {}
    member.defragment().unwrap();
    let allowed = member.tracker.allowed_now().lock().unwrap().clone();
    drop(member);
    let member = StoppedMember {
        image: Image::read(dir.path()),
        allowed,
        references: References::default(),
    };
    let [(path, good)] = member.files("/snap/db").try_into().expect("one state file");
    for page in 0..2 {
        let mut zeroed = good.clone();
        zeroed[page * PAGE_BYTES..][..PAGE_BYTES].fill(0);
        assert_eq!(member.start(&path, Some(zeroed)), Ok(Verdict::Intact));
    }
}

#[test]
fn damaged_log_is_refused_or_harmless() {
    for seed in seeds().unwrap_or(3..5) {
        for stopped in [false, true] {
            let member = stopped_member(seed, stopped);
            let mut rng = StdRng::seed_from_u64(seed);
            let mut tally = Tally::default();
            let files = member.files("/wal/0");
            for _ in 0..tries(20) {
                let (path, good) = &files[rng.random_range(0..files.len())];
                let used = good
                    .iter()
                    .rposition(|&byte| byte != 0)
                    .map_or(0, |at| at + 1);
                // Often near the end, where a torn record would be.
                let at = if rng.random() {
                    rng.random_range(0..used)
                } else {
                    rng.random_range(used.saturating_sub(300)..used)
                };
                let mut bytes = good.clone();
                bytes[at] ^= 1 << rng.random_range(0..8);
                tally.add(
                    "a flipped bit",
                    &format!("seed {seed}, byte {at} of {used} of {path}"),
                    member.start(path, Some(bytes)),
                );
                let mut zeroed = good.clone();
                let end = used.min(at + 512);
                zeroed[at..end].fill(0);
                tally.add(
                    "zeros",
                    &format!("seed {seed}, bytes {at} to {end} of {used} of {path}"),
                    member.start(path, Some(zeroed)),
                );
                tally.add(
                    "a shorter file",
                    &format!("seed {seed}, {at} of {used} bytes of {path}"),
                    member.start(path, Some(good[..at].to_vec())),
                );
            }
            for (path, _) in &files {
                tally.add("a missing file", path, member.start(path, None));
            }
            println!(
                "seed {seed}, stopped {stopped}: {} files, {:?}",
                files.len(),
                tally.0
            );
        }
    }
}

#[test]
fn other_damaged_or_missing_files_are_refused_or_harmless() {
    let member = stopped_member(5, true);
    let mut tally = Tally::default();
    for (path, good) in member.files("data/") {
        if path.contains("/wal/0") || path.contains("/snap/db") {
            continue;
        }
        tally.add("a missing file", &path, member.start(&path, None));
        tally.add(
            "an empty file",
            &path,
            member.start(&path, Some(Vec::new())),
        );
        for at in 0..good.len().min(80) {
            let mut bytes = good.clone();
            bytes[at] ^= 4;
            tally.add(
                "a flipped bit",
                &format!("{path}, byte {at}"),
                member.start(&path, Some(bytes)),
            );
            tally.add(
                "a shorter file",
                &format!("{path}, {at} bytes"),
                member.start(&path, Some(good[..at].to_vec())),
            );
        }
    }
    println!("{:?}", tally.0);
    let state = member.files("/snap/db")[0].0.clone();
    assert_eq!(member.start(&state, None), Ok(Verdict::Refused));
}
