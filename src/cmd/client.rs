//! `client`: lists the connections, watchers, leases and locks of all members, and closes
//! connections.

use std::{
    ffi::OsString,
    net::{IpAddr, SocketAddr},
};

use quorate_net::clock;
use quorate_proto::storage::{ClientSelection, ListLeasesRequest};
use quorate_tools::activity::{
    Listing,
    clients::{self, Clients},
    leases,
    locks::locks,
};
use quorate_tools::reason::Reason;

use super::support::{
    client::{each_member, own_call_error},
    context::Context,
    error::{CliError, Kind, note},
    key,
    output::{Output, Row, row},
    rows::{
        clients::{connection_row, connections_summary, refused_row, refused_summary, watcher_row},
        leases::{contender_row, lease_row, summary},
    },
};

/// See who is connected, watches and holds what, and close connections
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List the connections of all members; first those with unread responses, then the busiest
    ///
    /// The user of a connection is that of its last call. A note names the clients that were refused
    /// in the last 10 minutes. The exit code is 1 if a member does not answer.
    List(ConnectionArgs),
    /// List the watchers of all members, those with the largest lag first
    ///
    /// The lag counts the revisions of the store that a watcher has not passed yet. The exit code
    /// is 1 if a member does not answer.
    Watches(ListArgs),
    /// List leases with their times, keys and last renewers; first those of the client with the most
    ///
    /// A member forgets its renewers when it restarts, and etcd reports none. Of more than 10,000
    /// leases, those with the lowest ids are examined. The exit code is 1 if a member does not answer.
    Leases(LeaseArgs),
    /// List who holds and who waits for each lock and election, the longest queue first
    ///
    /// It finds the locks of `quorate lock` and `quorate elect`, of etcdctl, and of etcd's clients. A
    /// key that "blocks" is no contender, but the oldest key below the name of the lock. To release a
    /// lock, revoke the lease of its holder. The exit code is 1 if a member does not answer.
    Locks(LockArgs),
    /// Close connections at all members, with their watches and requests
    ///
    /// A write in progress may still be applied. Most clients connect again at once. To keep one
    /// out, revoke the roles of its user first. The exit code is 7 if no connection matches.
    Close(Selection),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Selection {
    /// Only connections from this IP address, or from this address and port; or "unix"
    #[arg(long, value_name = "ADDRESS", value_parser = parse_address)]
    from: Option<String>,
    /// Only connections of this user, or with this common name in their certificate, as `top` names it
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    selection: Selection,
    /// Rows to show; each member reports at most 10,000 connections and 1,000 watchers
    #[arg(long, value_name = "COUNT", default_value = "50")]
    limit: usize,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ConnectionArgs {
    #[command(flatten)]
    list: ListArgs,
    /// List refused TLS handshakes and logins instead, the latest first
    ///
    /// Each member keeps 256 rows until it restarts. The name in a refused certificate is not
    /// verified. The name of an unknown user is not kept, because it may be a password. `doctor`
    /// causes refusals when it tests the ports.
    #[arg(long)]
    refused: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LeaseArgs {
    /// Only leases with a key that has this prefix
    prefix: Option<OsString>,
    /// Only leases that this user, certificate or host has last granted or renewed
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Rows to show
    #[arg(long, value_name = "COUNT", default_value = "50")]
    limit: usize,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LockArgs {
    /// Only locks whose names have this prefix
    prefix: Option<OsString>,
    /// Rows to show
    #[arg(long, value_name = "COUNT", default_value = "50")]
    limit: usize,
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        match self {
            Self::List(args) => args.list(context, &output).await,
            Self::Watches(args) => args.list_watchers(context, &output).await,
            Self::Leases(args) => args.list(context, &output).await,
            Self::Locks(args) => args.list(context, &output).await,
            Self::Close(selection) => selection.close(context, &output).await,
        }
    }
}

impl Selection {
    fn request(&self) -> Result<ClientSelection, CliError> {
        // An empty variable in a script must not widen the selection.
        if self.name.as_deref() == Some("") {
            return Err(CliError::bad_args("--name must not be empty"));
        }
        Ok(ClientSelection {
            address: self.from.clone().unwrap_or_default(),
            user: self.name.clone().unwrap_or_default(),
        })
    }

    async fn close(&self, context: &Context, output: &Output) -> Result<(), CliError> {
        let request = self.request()?;
        if request == ClientSelection::default() {
            return Err(CliError::bad_args("no connections are selected")
                .hint("Give --from or --name. `quorate client list` shows what they select."));
        }
        let members = each_member::find(context).await?;
        let (closed, problems) = clients::close(&members, &request)
            .await
            .map_err(own_call_error)?;
        let plural = if closed == 1 { "" } else { "s" };
        output.result(
            &format!("Closed {closed} connection{plural}"),
            row!["closed" => closed],
        )?;
        each_member::report(&problems)?;
        if closed == 0 {
            return Err(CliError::already_reported(Kind::Unmet).because(Reason::NotFound));
        }
        Ok(())
    }
}

impl ConnectionArgs {
    async fn list(&self, context: &Context, output: &Output) -> Result<(), CliError> {
        let ListArgs { selection, limit } = &self.list;
        let request = selection.request()?;
        let members = each_member::find(context).await?;
        let Clients {
            connections,
            refused,
        } = clients::list(&members, &request)
            .await
            .map_err(own_call_error)?;
        let now = clock::unix_millis();
        let with_details = output.has_layout();
        if self.refused {
            return print(output, &refused, *limit, "refusals", |(member, one)| {
                refused_row(member, one, now, with_details)
            });
        }
        if !with_details {
            let summaries = [
                connections_summary(&connections.items),
                refused_summary(&refused.items, now),
            ];
            summaries.into_iter().flatten().for_each(note);
        }
        print(
            output,
            &connections,
            *limit,
            "connections",
            |(member, one)| connection_row(member, one, now, with_details),
        )
    }
}

impl ListArgs {
    async fn list_watchers(&self, context: &Context, output: &Output) -> Result<(), CliError> {
        let request = self.selection.request()?;
        let members = each_member::find(context).await?;
        let listing = clients::watchers(&members, &request)
            .await
            .map_err(own_call_error)?;
        print(output, &listing, self.limit, "watchers", |(member, one)| {
            watcher_row(member, one, output.has_layout())
        })
    }
}

impl LeaseArgs {
    async fn list(self, context: &Context, output: &Output) -> Result<(), CliError> {
        if self.name.as_deref() == Some("") {
            return Err(CliError::bad_args("--name must not be empty"));
        }
        let request = ListLeasesRequest {
            prefix: key::bytes(self.prefix.unwrap_or_default()),
            of_locks: false,
        };
        let members = each_member::find(context).await?;
        let mut listing = leases::leases(&members, &request).await?;
        if let Some(name) = &self.name {
            leases::keep_those_of(&mut listing, name);
        } else if let Some(summary) = summary(&listing.items).filter(|_| !output.has_layout()) {
            note(summary);
        }
        let now = clock::unix_millis();
        print(output, &listing, self.limit, "leases", |lease| {
            lease_row(lease, now, output.has_layout())
        })
    }
}

impl LockArgs {
    async fn list(self, context: &Context, output: &Output) -> Result<(), CliError> {
        let members = each_member::find(context).await?;
        let listing = locks(&members, key::bytes(self.prefix.unwrap_or_default())).await?;
        let now = clock::unix_millis();
        print(
            output,
            &listing,
            self.limit,
            "holders and waiters",
            |contender| contender_row(contender, now, output.has_layout()),
        )
    }
}

/// Checks an address, and returns it in the form that members report.
fn parse_address(text: &str) -> Result<String, String> {
    if let Ok(address) = text.parse::<SocketAddr>() {
        Ok(address.to_string())
    } else if text == "unix" || text.parse::<IpAddr>().is_ok() {
        Ok(text.to_owned())
    } else {
        Err("expected an IP address such as 10.0.0.7, with or without a port".to_owned())
    }
}

/// Prints the first `limit` items, and says so if they are not all.
fn print<T>(
    output: &Output,
    listing: &Listing<T>,
    limit: usize,
    what: &str,
    row_of: impl Fn(&T) -> Row<'static>,
) -> Result<(), CliError> {
    let rows: Vec<_> = listing.items.iter().take(limit).map(row_of).collect();
    output.rows(&rows)?;
    let count = listing.count;
    if (rows.len() as u64) < count {
        note(format_args!("{} of {count} {what} are shown.", rows.len()));
    } else if count == 0 && !output.has_layout() {
        note(format_args!("No {what}"));
    }
    each_member::report(&listing.problems)
}
