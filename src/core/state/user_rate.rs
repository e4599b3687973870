//! The limits for the request rates of users. They are only stored here: each member applies them
//! to its own clients, before a request reaches the log.
//!
//! They share their table, their command and their message with the
//! [prefix quotas](crate::prefix_quota), so snapshots and backups carry both alike.

use std::{collections::BTreeMap, num::NonZeroU32};

use prost::Message;
use quorate_proto::storage::Quota;
use quorate_storage::backend::{BackendError, DurableRead, Generation, Result, Table};

use crate::refusal::QuotaRefusal;

/// The row of a user is this and its name. No prefix quota may begin with it.
pub(crate) const USER_ROWS: &[u8] = b"\0user\0";
const RATES_MAX: usize = 10_000;
const NAME_BYTES_MAX: usize = 256;

/// Returns the key of a quota in the state file and in a snapshot.
pub fn row_key(quota: &Quota) -> Vec<u8> {
    if quota.user.is_empty() {
        quota.prefix.to_vec()
    } else {
        [USER_ROWS, quota.user.as_bytes()].concat()
    }
}

/// Requests per second, by the name of the user.
#[derive(Default)]
pub struct UserRates(BTreeMap<String, NonZeroU32>);

impl UserRates {
    /// Reads the rates from the disk.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if a row is malformed. Also fails if the state file cannot be read.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let mut rates = BTreeMap::new();
        for row in disk.scan(Table::Quota, &[])? {
            let (key, value) = row?;
            let damaged = || BackendError::damaged(Table::Quota, key);
            let quota = Quota::decode(value).map_err(|_| damaged())?;
            if !quota.user.is_empty() {
                let rate = NonZeroU32::new(quota.rate_max).ok_or_else(damaged)?;
                rates.insert(quota.user, rate);
            }
        }
        Ok(Self(rates))
    }

    /// Returns the requests per second of a user, if they are limited.
    pub fn of(&self, user: &str) -> Option<NonZeroU32> {
        self.0.get(user).copied()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns all rates, in the order of their users.
    pub fn iter(&self) -> impl Iterator<Item = Quota> {
        self.0.iter().map(|(user, rate)| quota_of(user, rate.get()))
    }

    /// Sets the rate of a user, or removes it if it is 0. The user need not exist yet.
    ///
    /// # Errors
    /// [`QuotaRefusal::NoRate`] if there is none to remove. [`QuotaRefusal::InvalidRate`] if the
    /// name is too long, if there are too many rates, or if the quota has other limits too.
    pub fn change(
        &mut self,
        quota: &Quota,
        out: &Generation,
    ) -> std::result::Result<(), QuotaRefusal> {
        let has_only_rate = *quota == quota_of(&quota.user, quota.rate_max);
        if !has_only_rate || !(1..=NAME_BYTES_MAX).contains(&quota.user.len()) {
            return Err(QuotaRefusal::InvalidRate);
        }
        let Some(rate) = NonZeroU32::new(quota.rate_max) else {
            self.0.remove(&quota.user).ok_or(QuotaRefusal::NoRate)?;
            out.delete_small(Table::Quota, &row_key(quota));
            return Ok(());
        };
        if self.0.len() >= RATES_MAX && !self.0.contains_key(&quota.user) {
            return Err(QuotaRefusal::InvalidRate);
        }
        out.put_small(Table::Quota, &row_key(quota), &quota.encode_to_vec());
        self.0.insert(quota.user.clone(), rate);
        Ok(())
    }
}

/// Whether a quota is about a user, and not about a prefix.
pub fn is_rate(quota: &Quota) -> bool {
    !quota.user.is_empty() || quota.rate_max != 0
}

fn quota_of(user: &str, rate_max: u32) -> Quota {
    Quota {
        user: user.to_owned(),
        rate_max,
        ..Quota::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_needs_a_user_and_no_other_limit() {
        let mut rates = UserRates::default();
        let mut change = |quota| rates.change(&quota, &Generation::default());
        let with_keys = Quota {
            keys_max: 1,
            ..quota_of("ann", 5)
        };
        for invalid in [quota_of("", 5), quota_of(&"a".repeat(257), 5), with_keys] {
            assert_eq!(change(invalid), Err(QuotaRefusal::InvalidRate));
        }
        assert_eq!(change(quota_of("ann", 0)), Err(QuotaRefusal::NoRate));
        assert_eq!(change(quota_of("ann", 5)), Ok(()));
        assert_eq!(rates.of("ann"), NonZeroU32::new(5));
    }
}
