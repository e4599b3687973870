//! Tests with the programs of etcd 3.5.1: the server, `etcdctl` and `etcdutl`. `requests` uses the
//! newest etcd.

mod answers;
mod certificates;
mod commands;
mod differential;
mod etcdctl;
mod harmless;
mod kubernetes;
mod migration;
mod mixed;
mod old_releases;
mod patroni;
mod remedies;
mod requests;
mod runbooks;
mod settings;
mod ttls;
mod way_back;

use crate::{
    common::{Cluster, ServerCommand},
    programs,
};

async fn real_etcd() -> Cluster {
    Cluster::start_with(
        &ServerCommand::from_line(programs::etcd().await.join("etcd").to_str().unwrap()),
        1,
        &[],
    )
    .await
}
