//! Cuts the power after every recorded event and opens what is left.

use std::path::Path;

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{
    disk::{Disk, Event},
    member::{AllowedStates, Member, Tracker},
    power::{DiskModel, Image, Loss},
    reference::References,
    workload::{run, scratch},
};

/// The events on a disk, and the states that were allowed after them.
pub struct Record {
    base: Image,
    events: Vec<Event>,
    allowed: Vec<AllowedStates>,
}

impl Record {
    /// Returns what a power cut leaves after all events, and the states that are allowed then.
    /// Where `on_disk` has a file, it was that content and not the one that the process could read.
    pub fn cut_at_end(&self, on_disk: &Image, rng: &mut StdRng) -> (Image, &AllowedStates) {
        let mut base = self.base.clone();
        for (path, bytes) in &mut base.files {
            if let Some(written) = on_disk.files.get(path) {
                bytes.clone_from(written);
            }
        }
        let mut power = DiskModel::new(&base);
        self.events.iter().for_each(|event| power.apply(event));
        (power.cut(Loss::None, rng), self.allowed.last().unwrap())
    }
}

/// How much was tested.
#[derive(Debug, Default)]
pub struct Tally {
    pub points: usize,
    pub images: usize,
    pub nested: usize,
}

fn record(seed: u64, steps: usize) -> Record {
    let dir = scratch();
    let base = Image::default();
    let watch = Disk::watch(dir.path(), &base);
    let member = run(dir.path(), watch.disk(), seed, steps);
    let allowed = member.tracker.allowed.clone();
    drop(member);
    Record {
        base,
        events: watch.disk().events(),
        allowed,
    }
}

/// Opens what a power cut left, replays the log and compares the state. Returns the
/// record of doing so.
pub fn open(
    image: &Image,
    allowed: &AllowedStates,
    references: &References,
) -> Result<Record, String> {
    let dir = scratch();
    image.write(dir.path());
    let watch = Disk::watch(dir.path(), image);
    let opened = Member::open(
        dir.path(),
        Tracker::new(watch.disk().clone(), allowed.clone()),
    );
    let mut member = opened?;
    member.finish(references)?;
    let allowed = member.tracker.allowed.clone();
    drop(member);
    Ok(Record {
        base: image.clone(),
        events: watch.disk().events(),
        allowed,
    })
}

/// How thoroughly a record is tested.
#[derive(Clone, Copy)]
struct Depth {
    /// Only every n-th event is tested.
    stride: usize,
    /// Random images for each event, besides the two extreme ones.
    random_images: usize,
    /// For one of this many images, opening it is interrupted by another power cut.
    nested: usize,
    levels: usize,
}

fn cut_everywhere(
    record: &Record,
    depth: Depth,
    seed: u64,
    references: &References,
    tally: &mut Tally,
) {
    let mut power = DiskModel::new(&record.base);
    let mut rng = StdRng::seed_from_u64(seed);
    let mut allowed = None;
    for (at, event) in record.events.iter().enumerate() {
        power.apply(event);
        if let Event::Mark(mark) = event {
            allowed = Some(&record.allowed[*mark]);
        }
        let Some(allowed) = allowed else { continue };
        if !(at + seed as usize).is_multiple_of(depth.stride) {
            continue;
        }
        tally.points += 1;
        let losses = [Loss::All, Loss::None]
            .into_iter()
            .chain(std::iter::repeat_n(Loss::Random, depth.random_images));
        for (number, loss) in losses.enumerate() {
            let image = power.cut(loss, &mut rng);
            tally.images += 1;
            let opened = open(&image, allowed, references);
            let nested = opened.unwrap_or_else(|fault| {
                keep(&image);
                panic!(
                    "seed {seed}, event {at} ({event}), loss {loss:?} {number}, level {}: {fault}",
                    depth.levels
                );
            });
            if depth.levels > 0 && rng.random_range(0..depth.nested) == 0 {
                tally.nested += 1;
                let next = Depth {
                    stride: 1,
                    random_images: 1,
                    nested: depth.nested * 20,
                    levels: depth.levels - 1,
                };
                cut_everywhere(&nested, next, seed, references, tally);
            }
        }
    }
}

/// Returns the seeds from `QUORATE_DISK_SEEDS`.
pub fn seeds() -> Option<std::ops::Range<u64>> {
    let asked = std::env::var("QUORATE_DISK_SEEDS").ok()?;
    let (from, to) = asked.split_once("..").expect("seeds are given as a..b");
    Some(from.parse().unwrap()..to.parse().unwrap())
}

/// Returns `QUORATE_TEST_FACTOR`, which multiplies the size of the searches.
pub fn factor() -> u64 {
    std::env::var("QUORATE_TEST_FACTOR").map_or(1, |text| text.parse().unwrap())
}

/// Keeps the image of a failed test in `QUORATE_DISK_KEEP`.
fn keep(image: &Image) {
    if let Some(dir) = std::env::var_os("QUORATE_DISK_KEEP") {
        image.write(Path::new(&dir));
    }
}

/// Detects file functions that are missing in `interpose`. Their effects would be missing
/// in the record.
#[test]
fn record_matches_the_files() {
    let dir = scratch();
    let base = Image::default();
    let watch = Disk::watch(dir.path(), &base);
    drop(run(dir.path(), watch.disk(), 1, 150));
    let mut power = DiskModel::new(&base);
    watch
        .disk()
        .events()
        .iter()
        .for_each(|event| power.apply(event));
    drop(watch);
    let without_locks = |mut image: Image| {
        image.files.retain(|path, _| !path.ends_with("-lock"));
        image
    };
    let recorded = without_locks(power.cut(Loss::None, &mut StdRng::seed_from_u64(0)));
    let held = without_locks(Image::read(dir.path()));
    assert_eq!(recorded.dirs, held.dirs);
    assert_eq!(
        recorded.files.keys().collect::<Vec<_>>(),
        held.files.keys().collect::<Vec<_>>()
    );
    for (path, bytes) in &recorded.files {
        assert!(bytes == &held.files[path], "{path} has other contents");
    }
}

/// Records what a member does in a directory that an earlier run has left.
fn record_after(
    seed: u64,
    steps: usize,
    act: impl FnOnce(&mut Member) -> Result<(), String>,
) -> Record {
    let dir = scratch();
    let watch = Disk::watch(dir.path(), &Image::default());
    let member = run(dir.path(), watch.disk(), seed, steps);
    let allowed = member.tracker.allowed_now();
    drop(member);
    drop(watch);
    let base = Image::read(dir.path());
    let watch = Disk::watch(dir.path(), &base);
    let allowed = allowed.lock().unwrap().clone();
    let mut member = Member::open(dir.path(), Tracker::new(watch.disk().clone(), allowed)).unwrap();
    act(&mut member).unwrap();
    let allowed = member.tracker.allowed.clone();
    drop(member);
    Record {
        base,
        events: watch.disk().events(),
        allowed,
    }
}

#[test]
fn power_cut_loses_nothing_that_was_synced() {
    let mut tally = Tally::default();
    let (asked, depth) = match seeds() {
        None => (
            0..factor(),
            Depth {
                stride: 5,
                random_images: 1,
                nested: 60,
                levels: 2,
            },
        ),
        Some(asked) => (
            asked,
            Depth {
                stride: 1,
                random_images: 3,
                nested: 40,
                levels: 2,
            },
        ),
    };
    for seed in asked {
        let record = record(seed, 60);
        cut_everywhere(&record, depth, seed, &References::default(), &mut tally);
        println!(
            "seed {seed}: {} events, so far {tally:?}",
            record.events.len()
        );
    }
}

/// Regression test for two bugs of the first start. The new directory was not synced into
/// its parent, so all of it could disappear. And the first state file got its name before it
/// was on the disk.
#[test]
fn first_start_survives_a_power_cut() {
    let mut tally = Tally::default();
    for seed in seeds().unwrap_or(0..1) {
        let depth = Depth {
            stride: 1,
            random_images: 3,
            nested: 40,
            levels: 1,
        };
        cut_everywhere(
            &record(seed, 1),
            depth,
            seed,
            &References::default(),
            &mut tally,
        );
    }
    println!("{tally:?}");
}

/// In etcd issue 14685, a crash during a defragmentation left a state and a log that did not
/// match. Here the copy gets its name when it is complete and on the disk. Until then, nothing
/// else has changed.
#[test]
#[ignore = "a long search, which `.ci/run --full` runs"]
fn crash_during_defragmentation_leaves_one_intact_state() {
    let mut tally = Tally::default();
    for seed in seeds().unwrap_or(40..40 + factor()) {
        let record = record_after(seed, 60, |member| {
            // Apply entries that are not in the state file yet.
            member.apply(member.model.state.last.index)?;
            member.defragment()?;
            member.flush()?;
            member.defragment()
        });
        let depth = Depth {
            stride: 1,
            random_images: 2,
            nested: 40,
            levels: 1,
        };
        cut_everywhere(&record, depth, seed, &References::default(), &mut tally);
    }
    println!("{tally:?}");
}

/// Without this, the tests above would prove nothing.
#[test]
fn disk_that_ignores_syncs_is_detected() {
    let mut record = record(0, 30);
    record
        .events
        .retain(|event| !matches!(event, Event::Sync { .. }));
    let depth = Depth {
        stride: 1,
        random_images: 0,
        nested: 1,
        levels: 0,
    };
    let found = std::panic::catch_unwind(|| {
        cut_everywhere(
            &record,
            depth,
            0,
            &References::default(),
            &mut Tally::default(),
        );
    });
    let text = found
        .expect_err("the loss is detected")
        .downcast::<String>()
        .unwrap();
    assert!(
        text.contains("WRONG") || text.contains("damaged") || text.contains("restore"),
        "{text}"
    );
}
