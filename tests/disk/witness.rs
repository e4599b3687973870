//! Cuts the power while a witness saves its state.

use std::path::Path;

use quorate_raft::{LogPoint, WitnessState};
use quorate_storage::data_dir::{DataDir, LogOwner};
use rand::{SeedableRng, rngs::StdRng};

use super::{
    disk::{Disk, Event, Fault, Kind},
    power::{DiskModel, Image, Loss},
    workload::scratch,
};

const OWNER: LogOwner = LogOwner {
    cluster_id: 1,
    member_id: 2,
    log_id: 3,
};

/// Returns a state in which each field has this value.
fn state_of(value: u64) -> WitnessState {
    WitnessState {
        term: value,
        vote: value,
        mark: LogPoint {
            index: value,
            term: value,
        },
    }
}

fn create(root: &Path, state: WitnessState) -> DataDir {
    let dir = DataDir::open(root, None).unwrap();
    dir.create_witness(OWNER, "w", state).unwrap();
    dir
}

/// Returns the state with which the witness starts after a power cut.
fn state_after(power: &DiskModel, loss: Loss) -> WitnessState {
    let left = scratch();
    let mut rng = StdRng::seed_from_u64(0);
    power.cut(loss, &mut rng).write(left.path());
    let dir = DataDir::open(left.path(), None).unwrap();
    dir.resume_witness(OWNER).unwrap()
}

/// A second sync would halve the latency of a disk at which elections still end.
#[test]
fn state_is_replaced_atomically_with_one_sync() {
    let (short, long) = (state_of(1), state_of(u64::MAX));
    for (old, new) in [(short, long), (long, short)] {
        let root = scratch();
        let dir = create(root.path(), old);
        let base = Image::read(root.path());
        let watch = Disk::watch(root.path(), &base);
        dir.set_witness_state(OWNER, new).unwrap();
        let events = watch.disk().events();

        let mut power = DiskModel::new(&base);
        for event in &events {
            power.apply(event);
            for loss in [Loss::All, Loss::None, Loss::Random] {
                assert!([old, new].contains(&state_after(&power, loss)), "{event}");
            }
        }
        assert_eq!(state_after(&power, Loss::All), new);
        let is_sync = |event: &&Event| matches!(event, Event::Sync { .. } | Event::SyncDir { .. });
        assert_eq!(events.iter().filter(is_sync).count(), 1);
    }
}

/// After a failed sync, the system's cache can have a vote that the disk does not have.
#[test]
fn state_that_a_start_has_read_survives_a_power_cut() {
    let root = scratch();
    let dir = create(root.path(), state_of(1));
    let base = Image::read(root.path());
    let watch = Disk::watch(root.path(), &base);
    watch.disk().set_fault(Some(Fault {
        kind: Kind::Sync,
        nth: 0,
        errno: libc::EIO,
        half: false,
        lasting: false,
    }));
    dir.set_witness_state(OWNER, state_of(2)).unwrap_err();
    assert_eq!(dir.resume_witness(OWNER).unwrap(), state_of(2));

    let mut power = DiskModel::new(&base);
    for event in &watch.disk().events() {
        power.apply(event);
    }
    assert_eq!(state_after(&power, Loss::All), state_of(2));
}
