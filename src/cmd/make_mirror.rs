//! `make-mirror`: copies keys to another cluster, and then every change of them.

use std::{ffi::OsString, num::NonZeroUsize, time::Duration};

use clap::ArgAction;
use quorate_client::gotext::parse_bool;
use quorate_command_line::Personality;
use quorate_tools::mirror::{Mirror, MirrorOptions};

use super::support::{
    args::global::Global, context::Context, error::CliError, key, output, point::Point,
};

/// Time between two reports of the number of copied changes.
/// Source: etcd 3.7, `etcdctl/ctlv3/command/make_mirror_command.go`.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

/// Copy keys to another cluster, and keep copying their changes
///
/// Directories and TTLs of the HTTP keys API are copied too. Leases and revisions are not. The
/// number of copied changes is printed every 30 seconds.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate make-mirror [options] <destination>")]
pub(crate) struct Args {
    /// Endpoint of the other cluster
    #[arg(value_name = "DESTINATION", num_args = 0..)]
    args: Vec<OsString>,

    /// Copy only keys with this prefix
    #[arg(
        long,
        value_name = "PREFIX",
        default_value = "",
        hide_default_value = true
    )]
    prefix: OsString,

    /// Skip the first copy, and begin with the changes of this revision or time
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    rev: Point,

    /// Most operations in a transaction at the destination; 0 for no limit
    #[arg(long, value_name = "COUNT", default_value = "128")]
    max_txn_ops: usize,

    /// Replace the prefix by this one
    #[arg(
        long,
        value_name = "PREFIX",
        default_value = "",
        hide_default_value = true
    )]
    dest_prefix: OsString,

    /// Remove the prefix
    #[arg(long)]
    no_dest_prefix: bool,

    /// Certificate file that identifies this client to the destination
    #[arg(long, value_name = "FILE")]
    dest_cert: Option<String>,

    /// Key file of that certificate
    #[arg(long, value_name = "FILE")]
    dest_key: Option<String>,

    /// CA bundle that verifies the destination's certificate
    #[arg(long, value_name = "FILE")]
    dest_cacert: Option<String>,

    /// Connect to the destination without TLS
    #[arg(long, value_name = "BOOL", action = ArgAction::Set, num_args = 0..=1,
          require_equals = true, default_value = "true", default_missing_value = "true",
          value_parser = parse_bool)]
    dest_insecure_transport: bool,

    /// User at the destination, with or without the password: name[:password]
    #[expect(
        rustdoc::broken_intra_doc_links,
        reason = "the brackets are part of the help text"
    )]
    #[arg(long, value_name = "NAME")]
    dest_user: Option<String>,

    /// Password of that user
    #[arg(long, value_name = "TEXT")]
    dest_password: Option<String>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [endpoint] = &self.args[..] else {
            return Err(CliError::bad_args(
                "make-mirror takes one destination argument",
            ));
        };
        if self.no_dest_prefix && !self.dest_prefix.is_empty() {
            return Err(CliError::bad_args(
                "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
            ));
        }
        // The credentials for the source must not reach the destination.
        let destination = Global {
            endpoints: vec![key::text(endpoint)],
            cert: self.dest_cert.unwrap_or_default(),
            key: self.dest_key.unwrap_or_default(),
            cacert: self.dest_cacert.unwrap_or_default(),
            insecure_transport: self.dest_insecure_transport,
            insecure_skip_tls_verify: false,
            user: self.dest_user.unwrap_or_default(),
            password: self.dest_password.unwrap_or_default(),
            auth_jwt_token: String::new(),
            discovery_srv: String::new(),
            // A short restart of the destination must not end the mirror.
            fails_fast: false,
            // The destination refuses what is too large, and the mirror then splits it.
            max_request_bytes: i32::MAX.into(),
            ..context.global.clone()
        };
        let destination = destination
            .with_password("Destination Password: ")?
            .client()?;

        let keeps_prefix = !self.no_dest_prefix && self.dest_prefix.is_empty();
        let new_prefix = if keeps_prefix {
            self.prefix.clone()
        } else {
            self.dest_prefix
        };
        let options = MirrorOptions {
            prefix: key::bytes(self.prefix),
            new_prefix: key::bytes(new_prefix),
            operations_max: NonZeroUsize::new(self.max_txn_ops),
        };
        let source = context.session()?.client;
        if context.personality == Personality::Etcdctl {
            // etcdctl waits for clusters that are still starting.
            for client in [&source, &destination] {
                client.check_reachable().await?;
                client.connection_without_deadline().await;
            }
        }
        let revision = self.rev.first_revision(&source).await?;
        let mirror = Mirror::new(source, destination, options);
        // Revision 1 is the empty store, so it asks for the first copy too.
        let start_revision = (revision > 1).then_some(revision);
        tokio::select! {
            Err(error) = Box::pin(mirror.run(start_revision)) => Err(error.into()),
            failure = report(&mirror) => failure,
        }
    }
}

/// Prints the number of copied changes periodically, until the output fails.
async fn report(mirror: &Mirror) -> Result<(), CliError> {
    loop {
        tokio::time::sleep(REPORT_INTERVAL).await;
        output::line(&mirror.copied().to_string())?;
    }
}
