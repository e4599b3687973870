//! Reads a range of any size in pages, all at one revision.

use std::collections::VecDeque;

use bytes::Bytes;
use prost::Message;
use quorate_proto::{
    etcdserverpb::{RangeRequest, RangeResponse},
    mvccpb::KeyValue,
};
use tonic::{Code, Request, Response, Status};

use crate::{
    client::{Client, Retry},
    connection::Connection,
    error::Error,
};

const FIRST_PAGE_KEYS: i64 = 128;
/// The keys in a page after one that was wholly skipped. The next ones are probably skipped too.
const PAGE_KEYS_AFTER_SKIP: i64 = 16;
/// Limit of keys in a page. It is high, because servers count the rest of the range for each page.
const PAGE_KEYS_MAX: i64 = 20_000;
/// The intended size of a page.
const PAGE_BYTES: usize = 4 << 20;
/// A larger page is rejected and requested again with fewer keys.
const PAGE_BYTES_MAX: usize = 64 << 20;
/// After a rejected page, the number of keys is divided by this.
const PAGE_SHRINK_FACTOR: i64 = 16;
/// A page has at most this many times the keys of the previous one.
const PAGE_GROWTH_FACTOR: i64 = 8;

/// A position in a range.
pub struct Scan<'c> {
    client: &'c Client,
    /// Whether each page must arrive within the client's request timeout.
    has_deadline: bool,
    /// The request for the next page.
    request: RangeRequest,
    /// Keys that may still be requested; 0 at the end of the range.
    remaining: i64,
    buffer: VecDeque<KeyValue>,
    /// The keys that the last page had.
    page_keys: usize,
    /// The keys of the range that follow those in `buffer`.
    keys_after_page: i64,
    /// The number of keys in the range.
    pub count: u64,
    /// The cluster that has answered.
    pub cluster_id: u64,
}

impl<'c> Scan<'c> {
    /// Reads the first page. The request must not have a sort order.
    ///
    /// # Errors
    /// [`Error::Deadline`] if no response arrives in time, [`Error::Status`] if the server refuses
    /// the read, or [`Error::Login`] if it refuses the login.
    pub async fn start(client: &'c Client, request: RangeRequest) -> Result<Self, Error> {
        Self::start_with(client, request, true).await
    }

    /// Like [`Self::start`], but each page may take any time. Only connecting has a deadline.
    ///
    /// # Errors
    /// Those of [`Self::start`], but [`Error::Deadline`] only if no connection is made in time.
    pub async fn start_without_deadline(
        client: &'c Client,
        request: RangeRequest,
    ) -> Result<Self, Error> {
        Self::start_with(client, request, false).await
    }

    async fn start_with(
        client: &'c Client,
        request: RangeRequest,
        has_deadline: bool,
    ) -> Result<Self, Error> {
        let remaining = if request.limit > 0 {
            request.limit
        } else {
            i64::MAX
        };
        let request = RangeRequest {
            limit: FIRST_PAGE_KEYS,
            ..request
        };
        let mut scan = Self {
            client,
            has_deadline,
            request,
            remaining,
            buffer: VecDeque::new(),
            page_keys: 0,
            keys_after_page: 0,
            count: 0,
            cluster_id: 0,
        };
        scan.peek().await?;
        Ok(scan)
    }

    /// The revision of all pages.
    pub fn revision(&self) -> i64 {
        self.request.revision
    }

    /// Returns the next key without consuming it.
    ///
    /// # Errors
    /// Those of [`Self::start`], if the next page has to be read. Also [`Error::ScanOvertaken`] if
    /// the scan's revision has been compacted, and [`Error::ClusterChanged`] if another cluster
    /// answers.
    pub async fn peek(&mut self) -> Result<Option<&KeyValue>, Error> {
        while self.needs_request() {
            Box::pin(self.fetch()).await?;
        }
        Ok(self.buffer.front())
    }

    /// Returns the next key, or `None` at the end of the range.
    ///
    /// # Errors
    /// Those of [`Self::peek`].
    pub async fn next(&mut self) -> Result<Option<KeyValue>, Error> {
        self.peek().await?;
        Ok(self.buffer.pop_front())
    }

    /// Returns the next keys, at least one, or `None` at the end of the range.
    ///
    /// # Errors
    /// Those of [`Self::peek`].
    pub async fn page(&mut self) -> Result<Option<Vec<KeyValue>>, Error> {
        let has_keys = self.peek().await?.is_some();
        Ok(has_keys.then(|| self.buffer.drain(..).collect()))
    }

    /// Skips the keys before `end`. Returns a scan of them, which requests only those that have not
    /// arrived yet.
    ///
    /// # Errors
    /// Those of [`Self::peek`].
    pub async fn skip_to(&mut self, end: Bytes) -> Result<Self, Error> {
        let before = self.keys_left();
        let request = RangeRequest {
            range_end: end.clone(),
            ..self.request.clone()
        };
        let page_keys = self.buffer.partition_point(|kv| kv.key < end);
        let buffer = self.buffer.drain(..page_keys).collect();
        if self.needs_request() {
            let used_keys = (self.page_keys - page_keys) as i64;
            let limit = (used_keys * PAGE_GROWTH_FACTOR).max(PAGE_KEYS_AFTER_SKIP);
            self.request.limit = self.request.limit.min(limit);
            self.request.key = end;
            self.peek().await?;
        }
        let count = before - self.keys_left();
        let keys_after_page = count - page_keys as i64;
        Ok(Self {
            request,
            remaining: keys_after_page,
            buffer,
            page_keys,
            keys_after_page,
            count: count as u64,
            ..*self
        })
    }

    fn keys_left(&self) -> i64 {
        self.buffer.len() as i64 + self.keys_after_page
    }

    fn needs_request(&self) -> bool {
        self.buffer.is_empty() && self.remaining > 0
    }

    /// Requests the next page. If it is too large, only the size of the next request changes.
    async fn fetch(&mut self) -> Result<(), Error> {
        let limit = self.request.limit.min(self.remaining);
        let request = RangeRequest {
            limit,
            ..self.request.clone()
        };
        let deadline = self.has_deadline.then(|| self.client.deadline());
        let reply = match self
            .client
            .call_until(deadline, Retry::Idempotent, request, read_page)
            .await
        {
            Err(error) if limit > 1 && is_too_large(&error) => {
                self.request.limit = (limit / PAGE_SHRINK_FACTOR).max(1);
                return Ok(());
            }
            Err(error) if self.count > 0 && error.to_string().ends_with("has been compacted") => {
                return Err(Error::ScanOvertaken);
            }
            reply => reply?,
        };
        let header = reply.header.unwrap_or_default();
        if self.cluster_id != 0 && self.cluster_id != header.cluster_id {
            return Err(Error::ClusterChanged);
        }
        if self.request.revision <= 0 {
            self.request.revision = header.revision;
        }
        self.count = self.count.max(reply.count as u64);
        self.cluster_id = header.cluster_id;
        match reply.kvs.last() {
            Some(last) if reply.more => {
                let fitting = (PAGE_BYTES * reply.kvs.len() / reply.encoded_len()) as i64;
                self.request.limit =
                    fitting.clamp(1, PAGE_KEYS_MAX.min(limit * PAGE_GROWTH_FACTOR));
                self.request.key = after(&last.key);
                self.remaining -= reply.kvs.len() as i64;
            }
            _ => self.remaining = 0,
        }
        self.keys_after_page = reply.count - reply.kvs.len() as i64;
        self.page_keys = reply.kvs.len();
        self.buffer = reply.kvs.into();
        Ok(())
    }
}

/// The smallest key that is greater than `key`.
pub fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Reads a page, with a limit on its size unless it has only one key.
async fn read_page(
    connection: Connection,
    request: Request<RangeRequest>,
) -> Result<Response<RangeResponse>, Status> {
    let mut kv = connection.kv();
    if request.get_ref().limit > 1 {
        kv = kv.max_decoding_message_size(PAGE_BYTES_MAX);
    }
    kv.range(request).await
}

fn is_too_large(error: &Error) -> bool {
    error.code() == Code::ResourceExhausted || error.to_string().contains("too large")
}
