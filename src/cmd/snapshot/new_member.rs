//! The flags of commands that make the data directory of a new cluster's member.

use std::{ffi::OsString, path::PathBuf};

use quorate_core::offline::new_cluster::NewCluster;
use quorate_serve::{initial_cluster, urls};

use crate::cmd::support::error::{CliError, Kind};

/// Names and defaults are those of etcdutl.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct NewMemberArgs {
    /// Data directory to write, absent or empty; by default the member's name with ".etcd"
    #[arg(
        long,
        value_name = "DIR",
        default_value = "",
        hide_default_value = true
    )]
    data_dir: OsString,

    /// Set the name of the member that the directory is for
    #[arg(long, value_name = "NAME", default_value = "default")]
    name: String,

    /// Advertise these URLs to the other members
    #[arg(long, value_name = "URLS", default_value = "http://localhost:2380")]
    initial_advertise_peer_urls: String,

    /// Name the members of the new cluster as a list of NAME=URL
    #[arg(
        long,
        value_name = "LIST",
        default_value = "default=http://localhost:2380"
    )]
    initial_cluster: String,

    /// Set a token that distinguishes this cluster from others
    #[arg(long, value_name = "TEXT", default_value = "etcd-cluster")]
    initial_cluster_token: String,
}

impl NewMemberArgs {
    pub(crate) fn data_dir(&self) -> PathBuf {
        if self.data_dir.is_empty() {
            format!("{}.etcd", self.name).into()
        } else {
            self.data_dir.clone().into()
        }
    }

    /// Returns the new cluster.
    ///
    /// # Errors
    /// If the flags are malformed or contradict each other.
    pub(crate) fn cluster(&self) -> Result<NewCluster, CliError> {
        let bad = |flag: &str, error: &dyn std::fmt::Display| {
            CliError::new(Kind::BadArgs, format!("--{flag}: {error}"))
        };
        let own = urls::parse_list(&self.initial_advertise_peer_urls);
        let own = own.map_err(|error| bad("initial-advertise-peer-urls", &error))?;
        let members = initial_cluster(&self.initial_cluster)
            .map_err(|error| bad("initial-cluster", &error))?;
        NewCluster::of(&self.name, &own, &members, &self.initial_cluster_token)
            .map_err(|error| CliError::caused(Kind::BadArgs, error))
    }
}
