//! What an operator can do with a directory of an older layout.

/// Returns the end of the error's text. A layout that a start does not convert has a commit that
/// reads it.
pub(super) fn remedy(layout: u32) -> String {
    // The builds of the layouts up to 3 left quotas out of their snapshots, and saved the directories
    // of the HTTP keys API as plain keys. A later build converts those when it raises the format.
    let (commit, wait) = match layout {
        1..=3 => ("53c63525", " wait until one logs \"raised the format\","),
        4..=6 => ("53c63525", ""),
        7 => ("af4e4de6", ""),
        _ => {
            return "start its member once, which converts it even without a quorum, and repeat \
                this command"
                .into();
        }
    };
    // A write after the snapshot would be lost. Without one, the revision and the history can stay.
    format!(
        "nothing was changed. In Quorate's source, run `git checkout {commit} && cargo build \
         --release`. Stop all clients. Start all members with that build,{wait} run \
         `target/release/quorate snapshot save old.db`, and stop them. For each member, move its \
         data directory and --wal-dir away, and run this program's `quorate snapshot restore old.db \
         --keep-revision` with the member's --data-dir, --name, --initial-cluster and \
         --initial-advertise-peer-urls"
    )
}
