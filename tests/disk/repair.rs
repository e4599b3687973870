//! Cuts the power after every event of a repair. Either the repair is complete, or it can be
//! repeated.

use std::{path::Path, sync::Arc};

use quorate_core::internals::{NewStateFile, open_member, replace_state_and_log};
use quorate_raft::LogStore;
use quorate_storage::{
    data_dir::{DataDir, notes},
    wal::LogSettings,
};
use rand::{SeedableRng, rngs::StdRng};

use super::{
    disk::Disk,
    member::{config, copy_rows},
    power::{DiskModel, Image, Loss},
    reference::{Machine, digest, machine},
    workload::{run, scratch},
};

/// Does what a start does, with `source` in the place of the network.
fn repair_if_damaged(root: &Path, source: &Machine) {
    let path = config(root).data_dir;
    if notes::damage(&path).unwrap().is_some() {
        let dir = Arc::new(DataDir::open(&path, None).unwrap());
        let owner = dir.identity().unwrap().unwrap().log_owner();
        let (file, state) = NewStateFile::create(Arc::clone(&dir) as _).unwrap();
        copy_rows(&*source.backend.state().durable, &*state).unwrap();
        replace_state_and_log(&dir, file, &*state, owner).unwrap();
        notes::mark_repaired(&path).unwrap();
    }
}

#[test]
fn repair_survives_a_power_cut() {
    let dir = scratch();
    let model = run(
        dir.path(),
        Disk::watch(dir.path(), &Image::default()).disk(),
        5,
        60,
    )
    .model
    .clone();
    let source = machine(&model.history, model.state.last.index);
    notes::mark_damaged(&config(dir.path()).data_dir, "a test").unwrap();
    let base = Image::read(dir.path());
    let watch = Disk::watch(dir.path(), &base);
    repair_if_damaged(dir.path(), &source);
    let events = watch.disk().events();
    assert!(!events.is_empty());

    let mut power = DiskModel::new(&base);
    let mut rng = StdRng::seed_from_u64(0);
    for event in &events {
        power.apply(event);
        for loss in [Loss::All, Loss::None, Loss::Random, Loss::Random] {
            let left = scratch();
            power.cut(loss, &mut rng).write(left.path());
            repair_if_damaged(left.path(), &source);
            let opened = open_member(&config(left.path()), LogSettings::default()).unwrap();
            let log = opened.log.state().unwrap();
            assert_eq!(
                (log.start, log.last, log.hard_state.vote),
                (
                    source.applied(),
                    source.applied(),
                    opened.identity.member_id
                ),
                "{event}"
            );
            assert_eq!(
                digest(&*opened.state.store.backend().state().durable),
                source.digest(),
                "{event}"
            );
        }
    }
}
