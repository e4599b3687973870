//! `defrag`: returns unused space of the database file to the file system, member by member.

use super::{
    args::unused_args::UnusedArgs,
    client::{Client, Retry},
    context::Context,
    endpoint::endpoints,
    error::{CliError, Kind, note},
    gotext::{format_duration, human_bytes},
    output,
};
use crate::core::offline::defragment::defragment;
use quorate_proto::etcdserverpb::DefragmentRequest;
use std::{path::PathBuf, time::Instant};

/// Defragment the storage of the members at the endpoints
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate defrag [options]")]
pub struct Args {
    /// Defragment all members of the cluster
    #[arg(long)]
    cluster: bool,
    /// Defragment the data directory of a stopped member instead
    #[arg(long, value_name = "DIR", conflicts_with = "cluster")]
    data_dir: Option<PathBuf>,

    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub async fn run(self, context: &Context) -> Result<(), CliError> {
        context.output()?;
        if let Some(data_dir) = self.data_dir {
            return Offline { data_dir }.run();
        }
        let mut failed = false;
        for endpoint in endpoints(context, self.cluster).await? {
            let client = Client::for_endpoint(&context.global, &endpoint)?;
            let start = Instant::now();
            let result = client
                .call(Retry::AtMostOnce, DefragmentRequest {}, async |connection, request| {
                    connection.maintenance().defragment(request).await
                })
                .await;
            let took = format_duration(start.elapsed());
            match result {
                Ok(_) => output::line(&format!("Finished defragmenting etcd member[{endpoint}]. took {took}"))?,
                Err(error) => {
                    note(format_args!("Failed to defragment etcd member[{endpoint}]. took {took}. ({error})"));
                    failed = true;
                }
            }
        }
        if failed { Err(CliError::already_reported(Kind::General)) } else { Ok(()) }
    }
}

/// Defragment the data directory of a stopped member
#[derive(Debug, clap::Args)]
pub struct Offline {
    /// Data directory of the member
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
}

impl Offline {
    pub fn run(self) -> Result<(), CliError> {
        let path = self.data_dir.display();
        let (before, after) = defragment(&self.data_dir)
            .map_err(|error| CliError::new(Kind::General, format!("Failed to defragment etcd data[{path}] ({error})")))?;
        note(format_args!("Defragmented {path}: {} before, {} now", human_bytes(before), human_bytes(after)));
        Ok(())
    }
}
