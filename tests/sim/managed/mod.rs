//! A search for clusters with `--join`, which begin empty and have no operator.
//!
//! Machines run the server's own newcomer, manager and member. They are started, killed, wiped and
//! partitioned at random, and their lists change. Each run checks:
//!
//! - Only one cluster is founded, since one machine always keeps its data.
//! - A read returns each write that was acknowledged before it began.
//! - With an even seed, a disk is lost only while the cluster is complete. All machines must then
//!   serve at the end. With an odd seed, the quorum may be lost for good.
//!
//! `cluster` cannot do this, because its checks assume given members. Time advances in fixed steps
//! here, and logs are never cut, so there are no snapshots.

mod machine;
mod run;

use self::run::Run;
use crate::tests::{factor, on_all_cores};

#[test]
fn members_form_one_cluster_and_lose_no_write() {
    on_all_cores(0..6 * factor(), |seed| {
        assert_eq!(Run::new(seed, false).finish(), Ok(()), "seed {seed}");
    });
}

#[test]
fn planted_bug_that_takes_silence_for_an_empty_member_is_found() {
    let finding = (0..100).find_map(|seed| Run::new(seed, true).finish().err());
    assert!(
        finding
            .as_ref()
            .is_some_and(|it| it.contains("second cluster")),
        "{finding:?}"
    );
}
