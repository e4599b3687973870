//! Lets the n-th call of each kind fail, for every n.
//!
//! - The operation must report the failure, with the path.
//! - After a failed write, the log accepts no further write.
//! - The next start finds everything that was guaranteed, after an exit of the process and after a
//!   power cut.
//! - A failed sync may have lost its data for good. A later successful sync proves nothing.
//!
//! The member tolerates three failures: space for the log that cannot be filled in advance, an
//! obsolete file that cannot be removed, and failures while it stops. Then the run continues, and
//! all other rules hold.

use std::{collections::BTreeMap, panic::AssertUnwindSafe};

use rand::{SeedableRng, rngs::StdRng};

use super::{
    crash::{open, seeds},
    disk::{Disk, Fault, Kind},
    member::{AllowedStates, Member, Tracker},
    power::{DiskModel, Image, Loss},
    reference::References,
    workload::{initial_states, scratch, step},
};

/// The result of a run with a fault.
struct Ended {
    /// The error text, if an operation failed.
    fault: Option<String>,
    names_path: bool,
    faults_injected: usize,
    allowed: AllowedStates,
    /// The files that the next start of the process finds.
    files_at_exit: Image,
    power: DiskModel,
}

fn run(seed: u64, steps: usize, fault: Option<Fault>, count: &mut BTreeMap<Kind, u64>) -> Ended {
    let dir = scratch();
    let base = Image::default();
    let watch = Disk::watch(dir.path(), &base);
    let disk = watch.disk();
    disk.set_fault(fault);
    let mut rng = StdRng::seed_from_u64(seed);
    let tracker = Tracker::new(disk.clone(), initial_states());
    let allowed_now = tracker.allowed_now();
    let mut member = Member::open(dir.path(), tracker);
    for _ in 0..steps {
        member = member.and_then(|member| step(dir.path(), member, &mut rng));
    }
    let injected = disk.faults_injected();
    let fault = member.as_ref().err().cloned();
    let names_path = fault
        .as_ref()
        .is_some_and(|text| text.contains(dir.path().to_str().unwrap()));
    drop(member);
    for kind in Kind::ALL {
        count.insert(kind, disk.count(kind));
    }
    disk.set_fault(None);
    let files_at_exit = Image::read(dir.path());
    let mut power = DiskModel::new(&base);
    disk.events().iter().for_each(|event| power.apply(event));
    let allowed = allowed_now.lock().unwrap().clone();
    Ended {
        fault,
        names_path,
        faults_injected: injected,
        allowed,
        files_at_exit,
        power,
    }
}

/// Whether a failure of this kind must always be reported.
fn must_be_reported(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Write | Kind::Sync | Kind::Read | Kind::Rename | Kind::MakeDir
    )
}

/// Lets each call of these kinds fail, once and permanently. In the permanent case, a write first
/// writes half of its data. Prints how many failures were tested and how many the member tolerated.
fn fail_each(kinds: &[Kind], stride: usize) {
    let steps = 30;
    let stride = if seeds().is_some() { 1 } else { stride };
    let mut tried = BTreeMap::<(Kind, bool), (usize, usize)>::new();
    for seed in seeds().unwrap_or(7..8) {
        let references = References::default();
        let mut counts = BTreeMap::new();
        assert_eq!(run(seed, steps, None, &mut counts).fault, None);
        for &kind in kinds {
            for nth in (0..counts[&kind]).step_by(stride) {
                for (errno, half, lasting) in [
                    (libc::EIO, false, false),
                    (libc::ENOSPC, kind == Kind::Write, true),
                ] {
                    let fault = Fault {
                        kind,
                        nth,
                        errno,
                        half,
                        lasting,
                    };
                    let tolerated = fail(seed, steps, fault, &references);
                    let (all, of_these) = tried.entry((kind, lasting)).or_default();
                    *all += 1;
                    *of_these += usize::from(tolerated);
                }
            }
        }
    }
    println!("failures tested and tolerated, by kind and whether they are permanent: {tried:?}");
}

/// Returns whether the member tolerated the failure.
fn fail(seed: u64, steps: usize, fault: Fault, references: &References) -> bool {
    let what = format!("seed {seed}, {fault:?}");
    let ended = std::panic::catch_unwind(AssertUnwindSafe(|| {
        run(seed, steps, Some(fault), &mut BTreeMap::new())
    }));
    let ended = ended.unwrap_or_else(|_| panic!("{what}: panicked"));
    match &ended.fault {
        Some(text) => {
            assert!(!text.contains("WRONG"), "{what}: {text}");
            assert!(ended.names_path, "{what}: {text} does not name the path");
        }
        None => assert!(
            ended.faults_injected == 0 || !must_be_reported(fault.kind),
            "{what}: the failure was not reported"
        ),
    }
    let mut rng = StdRng::seed_from_u64(seed);
    let images = [Loss::All, Loss::None, Loss::Random].map(|loss| ended.power.cut(loss, &mut rng));
    for (number, image) in [&ended.files_at_exit]
        .into_iter()
        .chain(&images)
        .enumerate()
    {
        if let Err(fault) = open(image, &ended.allowed, references) {
            panic!("{what}: after {:?}, image {number}: {fault}", ended.fault);
        }
    }
    if fault.kind == Kind::Sync {
        // Regression: a restart trusted what a failed sync had left in the cache alone.
        let restart = open(&ended.files_at_exit, &ended.allowed, references).unwrap();
        let on_disk = ended.power.cut(Loss::None, &mut rng);
        let (image, allowed) = restart.cut_at_end(&on_disk, &mut rng);
        if let Err(fault) = open(&image, allowed, references) {
            panic!("{what}: after a restart and then a reboot: {fault}");
        }
    }
    ended.fault.is_none()
}

/// Regression test: one failed read while opening truncated the whole log.
#[test]
fn failed_read_loses_nothing() {
    fail_each(&[Kind::Read], 1);
}

#[test]
fn failed_write_is_reported_and_stops_the_log() {
    fail_each(&[Kind::Write], 4);
}

/// Regression test: a failed sync of the log while the member stopped aborted the process.
#[test]
fn failed_sync_is_reported_and_its_data_counts_as_lost() {
    fail_each(&[Kind::Sync], 1);
}

#[test]
fn other_failed_calls_are_reported_or_harmless() {
    let kinds = [
        Kind::Open,
        Kind::SetLength,
        Kind::Allocate,
        Kind::Rename,
        Kind::Unlink,
        Kind::MakeDir,
    ];
    fail_each(&kinds, 2);
}
