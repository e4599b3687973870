//! The busiest paths, clients and calls of an observation.

use bytes::Bytes;
use console::Color;
use quorate_proto::storage::{CallCount, Traffic};
use quorate_tools::activity::traffic::{Busiest, BusyClient, BusyPath};

use super::time::{micros_as_seconds, micros_text};
use crate::cmd::support::output::{Cell, Row, row};

/// Describes a prefix, or with `by_key` a key, and its busiest client.
pub(crate) fn path_row(path: &BusyPath, by_key: bool) -> Row<'static> {
    let mut row = vec![(path_title(by_key), path_cell(&path.traffic.path))];
    row.extend(row!["reads" => path.traffic.reads, "writes" => path.traffic.writes]);
    row.extend(byte_cells(&path.traffic));
    row.extend(row!["mostly_by" => path.client.as_str()]);
    row
}

/// Describes a client, and its busiest prefix or key.
pub(crate) fn client_row(client: &BusyClient) -> Row<'static> {
    let mut row = row!["client" => client.name.as_str(), "calls" => client.calls.calls, "errors" => errors(&client.calls)];
    row.extend(byte_cells(&client.traffic));
    row.extend(row!["mostly_on" => busiest_path(client)]);
    row
}

/// Describes a kind of call.
pub(crate) fn method_row(calls: &CallCount) -> Row<'static> {
    let mean = mean_micros(calls);
    row![
        "call" => calls.method.as_str(),
        "calls" => calls.calls,
        "errors" => errors(calls),
        "in" => size(calls.request_bytes),
        "out" => size(calls.response_bytes),
        "mean" => mean.map(micros_text),
        "slowest" => mean.map(|_| micros_text(calls.micros_max)),
    ]
}

/// Returns up to `limit` paths, clients and calls each, in rows with the same columns.
pub(crate) fn detailed_rows(busiest: &Busiest, by_key: bool, limit: usize) -> Vec<Row<'static>> {
    let paths = busiest.paths.iter().take(limit).map(|path| {
        let name = path_cell(&path.traffic.path);
        detailed_row(
            path_title(by_key),
            name,
            Some(&path.traffic),
            None,
            path.client.as_str().into(),
        )
    });
    let clients = busiest.clients.iter().take(limit).map(|client| {
        let name = client.name.as_str().into();
        detailed_row(
            "client",
            name,
            Some(&client.traffic),
            Some(&client.calls),
            busiest_path(client),
        )
    });
    let methods = busiest.methods.iter().take(limit).map(|method| {
        detailed_row(
            "call",
            method.method.as_str().into(),
            None,
            Some(method),
            Cell::NULL,
        )
    });
    paths.chain(clients).chain(methods).collect()
}

fn detailed_row(
    kind: &str,
    name: Cell,
    traffic: Option<&Traffic>,
    calls: Option<&CallCount>,
    mostly: Cell,
) -> Row<'static> {
    // The calls of a client include some without a duration, so it has no mean.
    let mean = calls.filter(|_| traffic.is_none()).and_then(mean_micros);
    row![
        "kind" => kind,
        "name" => name,
        "reads" => traffic.map(|it| it.reads),
        "writes" => traffic.map(|it| it.writes),
        "read_bytes" => traffic.map(|it| it.read_bytes),
        "written_bytes" => traffic.map(|it| it.written_bytes),
        "watch_bytes" => traffic.map(|it| it.watch_bytes),
        "calls" => calls.map(|it| it.calls),
        "errors" => calls.map(|it| it.errors),
        "last_error" => calls.filter(|it| it.errors > 0).map(|it| it.last_error.as_str()),
        "request_bytes" => calls.map(|it| it.request_bytes),
        "response_bytes" => calls.map(|it| it.response_bytes),
        "mean_seconds" => mean.map(micros_as_seconds),
        "slowest_seconds" => calls.map(|it| micros_as_seconds(it.micros_max)),
        "mostly" => mostly,
    ]
}

/// The bytes that were written, read and sent to watchers.
fn byte_cells(traffic: &Traffic) -> Row<'static> {
    row![
        "in" => size(traffic.written_bytes),
        "out" => size(traffic.read_bytes),
        "watched" => size(traffic.watch_bytes),
    ]
}

fn errors(calls: &CallCount) -> Cell {
    if calls.errors == 0 {
        Cell::NULL
    } else {
        Cell::Coloured(Color::Red, format!("{} {}", calls.errors, calls.last_error))
    }
}

/// Returns `None` for streams and other calls without a duration.
fn mean_micros(calls: &CallCount) -> Option<u64> {
    calls
        .micros
        .checked_div(calls.calls)
        .filter(|_| calls.micros > 0)
}

fn busiest_path(client: &BusyClient) -> Cell {
    if client.traffic == Traffic::default() {
        Cell::NULL
    } else {
        path_cell(&client.traffic.path)
    }
}

fn path_title(by_key: bool) -> &'static str {
    if by_key { "key" } else { "prefix" }
}

fn path_cell(path: &Bytes) -> Cell {
    Cell::Key(if path.is_empty() {
        "(no prefix)".into()
    } else {
        path.clone()
    })
}

fn size(bytes: u64) -> Cell {
    Cell::Size(bytes.cast_signed())
}
