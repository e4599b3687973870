//! `client`: lists the connections and watchers of all members, and closes connections.

use std::{
    cmp::Reverse,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use quorate_client::{call, gotext::format_duration};
use quorate_net::clock;
use quorate_proto::storage::{
    ClientConnection, ClientSelection, ClientWatcher, ListClientsResponse,
};

use super::support::{
    client::each_member::{Replies, ask_each_member},
    context::Context,
    error::{CliError, Kind, note},
    output::{Cell, Output, Row, row},
};

/// See who is connected and watches what, and close connections
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// List the connections of all members; first those with unread responses, then the busiest
    ///
    /// The user of a connection is that of its last call. The exit code is 1 if a member does not
    /// answer.
    List(ListArgs),
    /// List the watchers of all members, those with the largest lag first
    ///
    /// The lag counts the revisions of the store that a watcher has not passed yet. The exit code
    /// is 1 if a member does not answer.
    Watches(ListArgs),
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
    /// Only connections of this user, or with this common name in their certificate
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

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        match self {
            Self::List(args) => args.list_connections(context, &output).await,
            Self::Watches(args) => args.list_watchers(context, &output).await,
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
        let replies = ask_each_member(context, |client| {
            let request = request.clone();
            Box::pin(async move { call!(client, AtMostOnce, storage.close_clients(request)).await })
        })
        .await?;
        let closed: u64 = replies.received.iter().map(|(_, reply)| reply.closed).sum();
        let plural = if closed == 1 { "" } else { "s" };
        output.result(
            &format!("Closed {closed} connection{plural}"),
            row!["closed" => closed],
        )?;
        replies.finish()?;
        if closed == 0 {
            return Err(CliError::already_reported(Kind::Unmet));
        }
        Ok(())
    }
}

impl ListArgs {
    async fn ask(&self, context: &Context) -> Result<Replies<ListClientsResponse>, CliError> {
        let request = self.selection.request()?;
        ask_each_member(context, |client| {
            let request = request.clone();
            Box::pin(async move { call!(client, Idempotent, storage.list_clients(request)).await })
        })
        .await
    }

    async fn list_connections(&self, context: &Context, output: &Output) -> Result<(), CliError> {
        let replies = self.ask(context).await?;
        let mut all = Vec::new();
        let mut count = 0;
        for (member, reply) in &replies.received {
            all.extend(reply.connections.iter().map(|one| (member, one)));
            count += reply.connection_count;
        }
        all.sort_by_key(|(_, one)| Reverse((one.unread_bytes, one.calls)));
        let rows = all
            .into_iter()
            .map(|(member, one)| connection_row(member, one, output.has_layout()));
        print(
            output,
            rows.take(self.limit).collect(),
            count,
            "connections",
        )?;
        replies.finish()
    }

    async fn list_watchers(&self, context: &Context, output: &Output) -> Result<(), CliError> {
        let replies = self.ask(context).await?;
        let mut all = Vec::new();
        let mut count = 0;
        for (member, reply) in &replies.received {
            all.extend(reply.watchers.iter().map(|one| (member, one)));
            count += reply.watcher_count;
        }
        all.sort_by_key(|(_, one)| Reverse(one.lag));
        let rows = all
            .into_iter()
            .map(|(member, one)| watcher_row(member, one, output.has_layout()));
        print(output, rows.take(self.limit).collect(), count, "watchers")?;
        replies.finish()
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

/// Prints rows, and says so if they are not all of the `count` that exist.
fn print(output: &Output, rows: Vec<Row<'_>>, count: u64, what: &str) -> Result<(), CliError> {
    output.rows(&rows)?;
    if (rows.len() as u64) < count {
        note(format_args!("{} of {count} {what} are shown.", rows.len()));
    } else if count == 0 && !output.has_layout() {
        note(format_args!("No {what}"));
    }
    Ok(())
}

fn connection_row(member: &str, connection: &ClientConnection, with_details: bool) -> Row<'static> {
    let mut row = row!["member" => member, "address" => connection.address.as_str()];
    row.extend(name_cells(
        &connection.user,
        &connection.certificate,
        with_details,
    ));
    let age_seconds = clock::unix_millis().saturating_sub(connection.opened_millis) / 1000;
    row.extend(if with_details {
        row!["age_seconds" => age_seconds]
    } else {
        row!["age" => format_duration(Duration::from_secs(age_seconds))]
    });
    row.extend(row![
        "calls" => connection.calls,
        "watchers" => connection.watchers,
        "unread" => Cell::Size(connection.unread_bytes.cast_signed()),
    ]);
    row
}

fn watcher_row(member: &str, watcher: &ClientWatcher, with_details: bool) -> Row<'static> {
    let mut row = row!["member" => member, "address" => watcher.address.as_str()];
    row.extend(name_cells(
        &watcher.user,
        &watcher.certificate,
        with_details,
    ));
    row.extend(row![
        "key" => Cell::Key(watcher.key.clone()),
        "lag" => watcher.lag,
        "state" => watcher.state.as_str(),
    ]);
    if with_details {
        row.extend(row![
            "range_end" => Cell::Key(watcher.range_end.clone()),
            "watch_id" => watcher.watch_id,
        ]);
    }
    row
}

/// Names a client. Without details, one cell has its user, or else its certificate.
fn name_cells(user: &str, certificate: &str, with_details: bool) -> Row<'static> {
    if with_details {
        row!["user" => user, "certificate" => certificate]
    } else {
        row!["name" => if user.is_empty() { certificate } else { user }]
    }
}
