//! Tests with the programs of etcd 3.5.1: the server, `etcdctl` and `etcdutl`. `requests` uses the
//! newest etcd.

mod answers;
mod apply;
mod certificates;
mod commands;
mod differential;
mod etcdctl;
mod harmless;
mod installers;
mod kubernetes;
mod migration;
mod mixed;
mod old_releases;
mod patroni;
mod remedies;
mod requests;
mod revert;
mod runbooks;
mod settings;
mod ttls;
mod way_back;

use crate::{
    common::{Cluster, ServerCommand, migration::text},
    programs,
};

/// Returns the server of etcd 3.5.1, without its periodic commits.
///
/// Such a commit can record an entry as applied before it is. After a kill, etcd then skips that
/// entry, and a confirmed write is lost. Source: etcd's issue 13766, which 3.5.3 has fixed.
async fn old_etcd() -> ServerCommand {
    ServerCommand::from_line(text(&programs::etcd().await.join("etcd")))
        .and(&["--backend-batch-interval=1h"])
}

async fn real_etcd() -> Cluster {
    Cluster::start_with(&old_etcd().await, 1, &[]).await
}
