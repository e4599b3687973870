//! Splits a batch that is too large for the server.
//!
//! A client cannot ask for the server's `--max-txn-ops` and `--max-request-bytes`. But a request
//! above them changes nothing, so its items can be sent again in smaller requests.

use quorate_client::{Error, rpc_error};

/// The items of a batch that the server has not accepted yet.
pub struct Parts<'a, T> {
    rest: &'a [T],
    items_max: usize,
    bytes_max: usize,
    size_of: fn(&T) -> usize,
}

impl<'a, T> Parts<'a, T> {
    /// Begins with parts of `items_max` items, and at least one.
    pub fn new(items: &'a [T], items_max: usize) -> Self {
        Self {
            rest: items,
            items_max: items_max.max(1),
            bytes_max: usize::MAX,
            size_of: |_| 0,
        }
    }

    /// Also limits each part to `bytes_max`. A larger item is a part of its own.
    pub fn with_bytes_max(self, bytes_max: usize, size_of: fn(&T) -> usize) -> Self {
        Self {
            bytes_max,
            size_of,
            ..self
        }
    }

    /// Returns the items for the next request, or `None` if all were accepted.
    pub fn current(&self) -> Option<&'a [T]> {
        let items = self.rest.chunks(self.items_max).next()?;
        let mut bytes = 0;
        let fitting = items.iter().take_while(|item| {
            bytes += (self.size_of)(item);
            bytes <= self.bytes_max
        });
        Some(&items[..fitting.count().max(1)])
    }

    /// Returns all items that were not accepted yet.
    pub fn rest(&self) -> &'a [T] {
        self.rest
    }

    /// Takes the result of the request for [`Self::current`], and returns its response. If the
    /// request was too large, it halves the parts and returns `None`.
    ///
    /// # Errors
    /// Any other error of the request, or the refusal of a single item.
    pub fn record<R>(&mut self, result: Result<R, Error>) -> Result<Option<R>, Error> {
        let sent = self.current().map_or(0, <[T]>::len);
        match result {
            Ok(response) => {
                self.rest = &self.rest[sent..];
                Ok(Some(response))
            }
            Err(Error::Status(status)) if sent > 1 && rpc_error::is_too_large(&status) => {
                self.items_max = sent / 2;
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Status;

    use super::*;

    /// Sends five items to a server that answers more than `limit` of them with `refusal`.
    fn accepted(limit: usize, refusal: &str) -> Result<Vec<Vec<u8>>, Error> {
        let mut parts = Parts::new(&[1_u8, 2, 3, 4, 5], 64);
        let mut responses = Vec::new();
        while let Some(part) = parts.current() {
            let result = if part.len() > limit {
                Err(Error::Status(Box::new(Status::unknown(refusal))))
            } else {
                Ok(part.to_vec())
            };
            responses.extend(parts.record(result)?);
        }
        Ok(responses)
    }

    #[test]
    fn parts_are_halved_down_to_one_item() {
        let refusal = "grpc: received message larger than max (5 vs. 2)";
        assert_eq!(accepted(5, refusal).unwrap(), [vec![1, 2, 3, 4, 5]]);
        assert_eq!(
            accepted(2, refusal).unwrap(),
            [vec![1, 2], vec![3, 4], vec![5]]
        );
        assert!(accepted(0, refusal).is_err());
    }

    #[test]
    fn parts_end_before_the_limit_in_bytes() {
        let sizes = [4_usize, 6, 1, 30, 2];
        let mut parts = Parts::new(&sizes, 64).with_bytes_max(10, |size| *size);
        let mut sent = Vec::new();
        while let Some(part) = parts.current() {
            sent.extend(parts.record(Ok(part)).unwrap());
        }
        assert_eq!(sent, [&[4, 6][..], &[1], &[30], &[2]]);
    }

    #[test]
    fn request_that_may_have_been_applied_is_not_repeated() {
        assert!(accepted(2, "etcdserver: request timed out").is_err());
        assert!(accepted(2, "grpc: trying to send message larger than max (5 vs. 2)").is_err());
    }
}
