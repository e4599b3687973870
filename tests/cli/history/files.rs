//! Single files come back from the past, or a repair would bring the past back.

use std::fs;

use super::layout::{Layout, Site};
use crate::common::remedies::{fault, refusal};

const STATE_FILE: &str = "member/snap/db";

/// The copy has run elsewhere, so its state has the same term and index as the member's log.
#[tokio::test]
async fn state_file_of_a_copy_that_has_run_elsewhere_is_refused() {
    let mut site = Site::start(Layout::new(1, None, false), &[]).await;
    site.terminate(&[0]).await;
    let copy = site.copy(0).await;
    let root = site.at(0).data_dir.clone();
    for (dir, key) in [(&copy, "elsewhere"), (&root, "own")] {
        site.at(0)
            .add_flags(&[&format!("--data-dir={}", dir.display())]);
        site.restart(&[0]).await;
        site.write(0, key).await;
        site.terminate(&[0]).await;
    }
    fs::copy(copy.join(STATE_FILE), root.join(STATE_FILE)).unwrap();
    assert!(
        refusal(site.at(0))
            .await
            .contains("different clusters or histories")
    );
}

#[tokio::test]
async fn automatic_repair_does_not_overwrite_what_the_cluster_has_lost() {
    let mut site = Site::start(Layout::new(3, None, false), &["--auto-repair"]).await;
    site.write(0, "first").await;
    site.terminate(&[0, 1, 2]).await;
    for at in 0..2 {
        site.copy(at).await;
    }
    site.restart(&[0, 1, 2]).await;
    site.write(0, "/newest/write").await;
    site.settle().await;
    site.terminate(&[0, 1, 2]).await;
    (0..2).for_each(|at| site.roll_back(at));
    site.restart(&[0, 1]).await;

    let root = site.at(2).data_dir.clone();
    fs::write(root.join("member/damaged"), "a checksum is wrong").unwrap();
    site.launch(&[2]);
    assert!(
        fault(site.at(2))
            .await
            .contains("the cluster lacks entries")
    );
    assert!(site.salvage(&root).await.contains("/newest/write"));
}
