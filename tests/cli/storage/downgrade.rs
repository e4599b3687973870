//! A downgrade lowers the cluster version until it is cancelled.

use crate::common::{Cluster, http::get, storage::run};

#[tokio::test]
async fn downgrade_survives_a_restart_and_can_be_cancelled() {
    let mut cluster = Cluster::single().await;
    let endpoint = cluster.members[0].endpoint();
    let version = async || get(&endpoint, "/version").await.1["etcdcluster"].clone();
    crate::common::wait_until("the version is decided", async || {
        version().await == "3.7.0"
    })
    .await;
    assert!(
        run(&cluster, "downgrade enable 3.5")
            .await
            .unwrap_err()
            .contains("invalid downgrade target")
    );
    run(&cluster, "downgrade validate 3.6").await.unwrap();
    assert_eq!(version().await, "3.7.0");
    run(&cluster, "downgrade enable 3.6").await.unwrap();
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    assert_eq!(version().await, "3.6.0");
    assert!(
        cluster
            .clients()
            .await
            .status()
            .await
            .unwrap()
            .downgrade_info
            .unwrap()
            .enabled
    );
    assert!(
        run(&cluster, "downgrade enable 3.5")
            .await
            .unwrap_err()
            .contains("job in progress")
    );
    run(&cluster, "downgrade cancel").await.unwrap();
    assert_eq!(version().await, "3.7.0");
}
