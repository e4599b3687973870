//! The methods of [`Client`] for the most common reads and writes.

use bytes::Bytes;
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, PutRequest, TxnRequest, TxnResponse},
    mvccpb::KeyValue,
};

use super::{requests, scan::Scan};
use crate::{call, client::Client, error::Error};

impl Client {
    /// Reads a key. The read is linearizable.
    ///
    /// # Errors
    /// [`Error::Deadline`] if no response arrives in time, [`Error::Status`] if the server refuses
    /// the read, or [`Error::Login`] if it refuses the login.
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<KeyValue>, Error> {
        let (found, _) = requests::get(self, &key.into(), 0).await?;
        Ok(found)
    }

    /// Reads all keys with a prefix, in order and at one revision. [`Scan`] does that without
    /// holding them all in memory.
    ///
    /// # Errors
    /// Those of [`Scan::peek`], for example [`Error::ScanOvertaken`] if the revision is compacted
    /// between two pages.
    pub async fn get_prefix(&self, prefix: impl Into<Bytes>) -> Result<Vec<KeyValue>, Error> {
        let mut scan = Scan::start(self, requests::with_prefix(&prefix.into(), 0)).await?;
        let mut found = Vec::new();
        while let Some(page) = scan.page().await? {
            found.extend(page);
        }
        Ok(found)
    }

    /// Writes a key, and returns the revision of the write.
    ///
    /// # Errors
    /// [`Error::Status`] if the server refuses the request or the connection is lost,
    /// [`Error::Login`] if it refuses the login, or [`Error::Deadline`]. After a timeout or a lost
    /// connection, the write may have been applied.
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<i64, Error> {
        self.put_with_lease(key, value, 0).await
    }

    /// Like [`Client::put`]. The key is deleted when the lease with this id ends; 0 means no lease.
    ///
    /// # Errors
    /// Those of [`Client::put`]. The server refuses the write if the lease does not exist.
    pub async fn put_with_lease(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        lease: i64,
    ) -> Result<i64, Error> {
        let request = PutRequest {
            key: key.into(),
            value: value.into(),
            lease,
            ..PutRequest::default()
        };
        let reply = call!(self, AtMostOnce, kv.put(request)).await?;
        Ok(reply.header.unwrap_or_default().revision)
    }

    /// Deletes a key, and returns whether it existed.
    ///
    /// # Errors
    /// Those of [`Client::put`]. A missing key is no error.
    pub async fn delete(&self, key: impl Into<Bytes>) -> Result<bool, Error> {
        let request = DeleteRangeRequest {
            key: key.into(),
            ..DeleteRangeRequest::default()
        };
        let reply = call!(self, AtMostOnce, kv.delete_range(request)).await?;
        Ok(reply.deleted > 0)
    }

    /// Runs a transaction at most once. [`requests`] has functions that build its parts.
    ///
    /// # Errors
    /// Those of [`Client::put`]. A compare that does not hold is no error.
    pub async fn txn(&self, request: TxnRequest) -> Result<TxnResponse, Error> {
        requests::txn(self, request).await
    }
}
