//! Directories that the command `migrate live` of earlier builds has filled.

use quorate_storage::backend::{Durable, Lmdb, Table, table::meta};

use crate::common::{Cluster, put, range_all};

/// The row that the command has left. Its field 3 is set when the copy is complete.
const UNFINISHED: &[u8] = &[0x08, 0x07];
const FINISHED: &[u8] = &[0x08, 0x07, 0x18, 0x01];

#[tokio::test]
async fn finished_copy_opens_and_an_unfinished_one_is_refused() {
    let mut cluster = Cluster::single().await;
    put(&mut cluster.clients().await, "copied", "1").await;
    cluster.members[0].terminate().await;
    for (row, opens) in [(UNFINISHED, false), (FINISHED, true)] {
        let member = &mut cluster.members[0];
        let state = Lmdb::open(&member.data_dir.join("member/snap/db")).unwrap();
        state
            .commit(&mut |batch| batch.put(Table::Meta, meta::MIGRATION, row))
            .unwrap();
        drop(state);
        member.start();
        let started = member
            .ready()
            .await
            .map_err(|log| log.contains("`quorate migrate live` has not finished"));
        assert_eq!(started, if opens { Ok(()) } else { Err(true) });
    }
    assert_eq!(
        range_all(&mut cluster.clients().await).await.unwrap().count,
        1
    );
}
