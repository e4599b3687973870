//! `get`: reads a key or a range.

use std::ffi::OsString;

use quorate_client::{
    Client, Connection, Error, Retry, call,
    gotext::{flag_int, quote},
    keys::scan::Scan,
};
use quorate_command_line::Personality;
use quorate_proto::{
    etcdserverpb::{
        RangeRequest, RangeResponse, RangeStreamResponse,
        range_request::{SortOrder, SortTarget},
    },
    mvccpb::KeyValue,
};
use tokio::time::timeout_at;
use tonic::{Code, Request, Response, Streaming};

use super::support::{
    context::Context,
    error::{CliError, Kind},
    key,
    output::{Format, Reply, Row, key_row, row},
    point::Point,
};

const NEEDS: &str = "get command needs one argument as key and an optional argument as range_end";

/// Get a key or a range of keys
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate get [options] <key> [range_end]")]
pub(crate) struct Args {
    /// Key, and the end of the range (exclusive)
    #[arg(value_name = "KEY [RANGE_END]", num_args = 0..)]
    args: Vec<OsString>,

    /// Linearizable (l) or serializable (s)
    #[arg(long, value_name = "LEVEL", default_value = "l")]
    consistency: String,

    /// Order of results: ASCEND or DESCEND
    #[arg(
        long,
        value_name = "ORDER",
        default_value = "",
        hide_default_value = true
    )]
    order: String,

    /// What to sort by: CREATE, KEY, MODIFY, VALUE or VERSION
    #[arg(
        long,
        value_name = "TARGET",
        default_value = "",
        hide_default_value = true
    )]
    sort_by: String,

    /// Maximum number of results, 0 for all
    #[arg(long, value_name = "N", default_value = "0", value_parser = flag_int)]
    limit: i64,

    /// Get the keys that begin with the key
    #[arg(long)]
    prefix: bool,

    /// Get the keys that are greater than or equal to the key
    #[arg(long)]
    from_key: bool,

    /// Revision or time to read at, 0 for the newest
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    rev: Point,

    /// Get only the keys
    #[arg(long)]
    keys_only: bool,

    /// Get only the count; etcdctl needs the output format fields for it
    #[arg(long)]
    count_only: bool,

    /// Print only values, for the output format simple
    #[arg(long)]
    print_value_only: bool,

    /// Smallest create revision or time
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    min_create_rev: Point,

    /// Largest create revision or time
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    max_create_rev: Point,

    /// Smallest modification revision or time
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    min_mod_rev: Point,

    /// Largest modification revision or time
    #[arg(long, value_name = "REVISION", default_value = "0", value_parser = Point::of_go_flag)]
    max_mod_rev: Point,

    /// Stream the response in chunks
    #[arg(long)]
    stream: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let count_only = self.count_only;
        let values_only = self.print_value_only;
        let stream = self.stream;
        let request = self.request_without_revisions()?;
        let session = context.session()?;
        let request = self.with_revisions(request, &session.client).await?;
        let output = &session.output;
        if context.global.output.is_some() && values_only {
            return Err(CliError::bad_args(
                "--print-value-only cannot be combined with --output",
            ));
        }

        let is_range = !request.range_end.is_empty();
        let prefers_table = output.is_for_person() && is_range && !values_only;
        let has_rows = context.global.output.is_some() || prefers_table;
        // The other formats print the whole response with its header, so they cannot use pages.
        let omits_header = context.personality == Personality::Quorate
            && (has_rows || output.format() == Some(Format::Simple));
        let keys_only = request.keys_only;
        let mut list = output.list();
        let mut print = |kvs: Vec<KeyValue>| {
            output.remember(|| kvs.first().map(|kv| columns(kv, keys_only, false)));
            if has_rows {
                return kvs
                    .iter()
                    .try_for_each(|kv| list.push(columns(kv, keys_only, output.is_for_person())));
            }
            output.print(Reply::Get {
                reply: &RangeResponse {
                    kvs,
                    ..Default::default()
                },
                values_only,
            })
        };
        if omits_header && !stream && can_be_paged(&request) {
            let mut scan = Scan::start(&session.client, request).await?;
            while let Some(kvs) = scan.page().await? {
                print(kvs)?;
            }
            return list.end();
        }

        let needs_no_header = omits_header || output.format() == Some(Format::Simple);
        if stream && needs_no_header && !count_only {
            let mut parts = Parts::open(&session.client, request).await?;
            while let Some(part) = parts.next().await? {
                print(part.kvs)?;
            }
            return list.end();
        }

        let reply = read_at_once(&session.client, request, stream).await?;
        if omits_header && count_only {
            return output.result(&reply.count.to_string(), row!["count" => reply.count]);
        }
        if omits_header {
            print(reply.kvs)?;
            return list.end();
        }
        if count_only && session.output.format() != Some(Format::Fields) {
            return Err(CliError::bad_args(
                "--count-only is only for `--write-out=fields`",
            ));
        }
        if values_only && session.output.format() != Some(Format::Simple) {
            return Err(CliError::bad_args(
                "print-value-only is only for `--write-out=simple`",
            ));
        }
        session.output.print(Reply::Get {
            reply: &reply,
            values_only,
        })
    }

    /// The request for the arguments, as a part of a transaction.
    ///
    /// # Errors
    /// Wrong arguments: exit code 128. An unknown order, target or consistency: 4.
    pub(crate) fn request(self) -> Result<RangeRequest, CliError> {
        let number = |point: &Point| point.number("a transaction").map(|it| it.max(0));
        Ok(RangeRequest {
            revision: number(&self.rev)?,
            min_mod_revision: number(&self.min_mod_rev)?,
            max_mod_revision: number(&self.max_mod_rev)?,
            min_create_revision: number(&self.min_create_rev)?,
            max_create_revision: number(&self.max_create_rev)?,
            ..self.request_without_revisions()?
        })
    }

    /// Adds the revisions to a request. The cluster converts times.
    async fn with_revisions(
        &self,
        request: RangeRequest,
        client: &Client,
    ) -> Result<RangeRequest, CliError> {
        Ok(RangeRequest {
            revision: self.rev.revision(client).await?.max(0),
            min_mod_revision: self.min_mod_rev.first_revision(client).await?.max(0),
            max_mod_revision: self.max_mod_rev.revision(client).await?.max(0),
            min_create_revision: self.min_create_rev.first_revision(client).await?.max(0),
            max_create_revision: self.max_create_rev.revision(client).await?.max(0),
            ..request
        })
    }

    fn request_without_revisions(&self) -> Result<RangeRequest, CliError> {
        // etcdctl reports these mistakes first. `key::range` finds them below.
        let has_range_mistake = self.args.is_empty() || (self.prefix && self.from_key);
        if self.keys_only && self.count_only && !has_range_mistake {
            let text =
                "`--keys-only` and `--count-only` cannot be set at the same time, choose one";
            return Err(CliError::bad_args(text));
        }
        let (key, range_end) = key::range(
            self.args.clone(),
            usize::MAX,
            self.prefix,
            self.from_key,
            NEEDS,
        )?;
        let order = sort_order(&self.order)?;
        let target = sort_target(&self.sort_by)?;
        let order = match (order, target) {
            // Keys are stored in ascending order, and a request with a sort order cannot be
            // streamed.
            (SortOrder::None | SortOrder::Ascend, SortTarget::Key) => SortOrder::None,
            // Without an order, servers apply the limit before they sort, and etcd 3.7.5 loses keys
            // of a stream.
            (SortOrder::None, _) => SortOrder::Ascend,
            _ => order,
        };
        Ok(RangeRequest {
            key,
            range_end,
            limit: self.limit,
            sort_order: order.into(),
            sort_target: target.into(),
            serializable: serializable(&self.consistency)?,
            keys_only: self.keys_only,
            count_only: self.count_only,
            ..RangeRequest::default()
        })
    }
}

/// Whether reading in pages is cheap. To sort or filter, servers read the whole range for each
/// page.
fn can_be_paged(request: &RangeRequest) -> bool {
    let is_range = !request.range_end.is_empty();
    let is_sorted =
        request.sort_order() != SortOrder::None || request.sort_target() != SortTarget::Key;
    let filters = [
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    ];
    let is_filtered = filters.iter().any(|revision| *revision != 0);
    is_range && !is_sorted && !is_filtered && !request.count_only
}

/// Returns the row of a key. A brief row has only the key, its value and its revision.
fn columns(kv: &KeyValue, keys_only: bool, is_brief: bool) -> Row<'static> {
    let mut row = key_row(kv);
    row.retain(|(name, _)| match *name {
        "key" | "mod_revision" => true,
        "value" => !keys_only,
        _ => !is_brief,
    });
    row
}

/// Whether a consistency level, given by its letter, is serializable.
///
/// # Errors
/// An unknown letter: exit code 4.
pub(crate) fn serializable(level: &str) -> Result<bool, CliError> {
    match level {
        "s" => Ok(true),
        "l" => Ok(false),
        _ => Err(CliError::new(
            Kind::Unsupported,
            format!("unknown consistency flag {}", quote(level.as_bytes())),
        )),
    }
}

fn sort_order(name: &str) -> Result<SortOrder, CliError> {
    match name.to_uppercase().as_str() {
        "" => Ok(SortOrder::None),
        "ASCEND" => Ok(SortOrder::Ascend),
        "DESCEND" => Ok(SortOrder::Descend),
        _ => Err(CliError::new(
            Kind::Unsupported,
            format!("bad sort order {name}"),
        )),
    }
}

fn sort_target(name: &str) -> Result<SortTarget, CliError> {
    match name.to_uppercase().as_str() {
        "" | "KEY" => Ok(SortTarget::Key),
        "CREATE" => Ok(SortTarget::Create),
        "MODIFY" => Ok(SortTarget::Mod),
        "VALUE" => Ok(SortTarget::Value),
        "VERSION" => Ok(SortTarget::Version),
        _ => Err(CliError::new(
            Kind::Unsupported,
            format!("bad sort target {name}"),
        )),
    }
}

/// Reads the whole range with one call, whose response may be a stream.
async fn read_at_once(
    client: &Client,
    request: RangeRequest,
    stream: bool,
) -> Result<RangeResponse, CliError> {
    if !stream {
        return Ok(call!(client, Idempotent, kv.range(request)).await?);
    }
    // The last part has the header, `more` and `count`.
    let mut parts = Parts::open(client, request).await?;
    let mut whole = RangeResponse::default();
    while let Some(part) = parts.next().await? {
        whole.kvs.extend(part.kvs);
        whole.header = part.header.or(whole.header);
        whole.more |= part.more;
        whole.count = whole.count.max(part.count);
    }
    Ok(whole)
}

/// The parts of a streamed response. The request is repeated only until the first has arrived.
struct Parts<'c> {
    client: &'c Client,
    first: Option<RangeStreamResponse>,
    rest: Streaming<RangeStreamResponse>,
}

impl<'c> Parts<'c> {
    async fn open(client: &'c Client, request: RangeRequest) -> Result<Self, CliError> {
        let open = |connection: Connection, request: Request<RangeRequest>| async move {
            let mut rest = connection.kv().range_stream(request).await?.into_inner();
            Ok(Response::new((rest.message().await?, rest)))
        };
        let opened = client.call(Retry::Idempotent, request, open).await;
        let (first, rest) = opened.map_err(|error| match error.code() {
            Code::Unimplemented => CliError::from(error).hint("Leave out --stream"),
            _ => error.into(),
        })?;
        Ok(Self {
            client,
            first,
            rest,
        })
    }

    async fn next(&mut self) -> Result<Option<RangeResponse>, CliError> {
        let part = match self.first.take() {
            Some(first) => Some(first),
            None => {
                let arrived = timeout_at(self.client.deadline(), self.rest.message()).await;
                let late = Error::Deadline {
                    last: None,
                    diagnosis: None,
                };
                arrived
                    .map_err(|_| late)?
                    .map_err(|status| Error::Status(status.into()))?
            }
        };
        Ok(part.map(|part| part.range_response.unwrap_or_default()))
    }
}
