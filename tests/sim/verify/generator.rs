//! Draws random requests about keys, leases, users and roles.
//!
//! There are few keys, so ranges overlap, and a role has many grants with the same start.
//! Transactions nest up to [`DEPTH_MAX`] levels. Some of them write a key twice.

use bytes::Bytes;
use quorate_proto::{
    authpb::Permission,
    etcdserverpb::{
        self as wire, Compare, RequestOp, TxnRequest, compare::TargetUnion, request_op::Request,
    },
};

use crate::{history::Call, users::AuthCall};

/// The users that requests change. `root` is not among them, so that it can always log in.
pub const USERS: [&str; 3] = ["alice", "bob", "carol"];
/// The password of all users.
pub const PASSWORD: &str = "a-password-that-is-nowhere";
/// The ids of all leases.
pub const LEASES: [i64; 5] = [1, 2, 3, 4, -5];

const ROLES: [&str; 3] = ["r", "s", "t"];
const DEPTH_MAX: u32 = 8;
const KEYS: i32 = 16;
/// No lease expires during a run.
const TTL_SECS: i64 = 100_000;

/// A source of requests. The same seed gives the same requests.
pub struct Generator {
    /// The state of a linear congruential generator.
    random: u64,
    /// The newest revision of the store that the caller has seen. Requests name revisions near it.
    pub revision: i64,
    /// Whether it draws only what all releases of etcd can apply. That leaves out some options.
    pub is_narrowed: bool,
    values: u64,
}

impl Generator {
    pub fn new(seed: u64) -> Self {
        Self {
            random: seed,
            revision: 1,
            is_narrowed: false,
            values: 0,
        }
    }

    /// Draws a put, a delete, a transaction, or the grant or revocation of a lease.
    pub fn write(&mut self) -> Call {
        let id = self.pick(&LEASES);
        match self.below(20) {
            0..=6 => Call::Put(self.put()),
            7 => Call::DeleteRange(self.delete()),
            8..=16 => Call::Txn(self.txn(DEPTH_MAX)),
            17..=18 => Call::LeaseGrant(wire::LeaseGrantRequest { id, ttl: TTL_SECS }),
            _ => Call::LeaseRevoke(wire::LeaseRevokeRequest { id }),
        }
    }

    /// Draws any request about keys or leases.
    pub fn call(&mut self) -> Call {
        let id = self.pick(&LEASES);
        match self.below(40) {
            0..=4 => Call::Range(self.range()),
            5..=7 => Call::LeaseKeepAlive(wire::LeaseKeepAliveRequest { id }),
            8..=9 => Call::LeaseTimeToLive(wire::LeaseTimeToLiveRequest { id, keys: true }),
            10 => Call::Compact(wire::CompactionRequest {
                revision: self.near_revision(),
                physical: false,
            }),
            _ => self.write(),
        }
    }

    /// Draws a change of users or roles. Roles grow to about 60 grants before they are deleted.
    pub fn change_of_users(&mut self) -> AuthCall {
        let user = self.pick(&USERS).to_owned();
        let role = self.pick(&ROLES).to_owned();
        let password = PASSWORD.to_owned();
        // Half of the grants have one of two starts.
        let key = if self.percent(50) {
            self.pick(&["k/b", "k/f"]).into()
        } else {
            self.key()
        };
        let range_end = self.range_end(20);
        match self.below(200) {
            0 => AuthCall::Disable,
            1..=6 => AuthCall::Enable,
            7 => AuthCall::UserDelete(wire::AuthUserDeleteRequest { name: user }),
            8..=13 => AuthCall::UserAdd(wire::AuthUserAddRequest {
                name: user,
                password,
                ..Default::default()
            }),
            14 => AuthCall::UserChangePassword(wire::AuthUserChangePasswordRequest {
                name: user,
                password,
                ..Default::default()
            }),
            15..=22 => AuthCall::UserGrantRole(wire::AuthUserGrantRoleRequest { user, role }),
            23..=30 => {
                AuthCall::UserRevokeRole(wire::AuthUserRevokeRoleRequest { name: user, role })
            }
            31 => AuthCall::RoleDelete(wire::AuthRoleDeleteRequest { role }),
            32..=39 => AuthCall::RoleAdd(wire::AuthRoleAddRequest { name: role }),
            40..=69 => AuthCall::RoleRevokePermission(wire::AuthRoleRevokePermissionRequest {
                role,
                key,
                range_end,
            }),
            _ => AuthCall::RoleGrantPermission(wire::AuthRoleGrantPermissionRequest {
                name: role,
                perm: Some(Permission {
                    perm_type: self.below(3),
                    key,
                    range_end,
                }),
            }),
        }
    }

    /// Returns a number from 0 to `bound - 1`.
    pub fn below(&mut self, bound: i32) -> i32 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as i32 % bound
    }

    /// Returns one of the choices, of which there must be any.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as i32) as usize]
    }

    fn percent(&mut self, percent: i32) -> bool {
        self.below(100) < percent
    }

    fn key(&mut self) -> Bytes {
        vec![b'k', b'/', b'a' + self.below(KEYS) as u8].into()
    }

    /// The end may also be open, or lie below the start.
    fn range_end(&mut self, single_key_percent: i32) -> Bytes {
        if self.percent(single_key_percent) {
            Bytes::new()
        } else if self.percent(25) {
            Bytes::from_static(b"\0")
        } else {
            self.key()
        }
    }

    fn near_revision(&mut self) -> i64 {
        (self.revision + 2 - i64::from(self.below(40))).max(0)
    }

    fn put(&mut self) -> wire::PutRequest {
        self.values += 1;
        let ignore_value = self.percent(10);
        let ignore_lease = self.percent(10);
        let value = if ignore_value {
            String::new()
        } else {
            self.values.to_string()
        };
        let has_lease = !ignore_lease && self.percent(20);
        wire::PutRequest {
            key: self.key(),
            value: value.into(),
            lease: if has_lease { self.pick(&LEASES) } else { 0 },
            prev_kv: self.percent(20),
            ignore_value,
            ignore_lease,
        }
    }

    fn delete(&mut self) -> wire::DeleteRangeRequest {
        wire::DeleteRangeRequest {
            key: self.key(),
            range_end: self.range_end(50),
            prev_kv: self.percent(20),
        }
    }

    fn range(&mut self) -> wire::RangeRequest {
        wire::RangeRequest {
            key: self.key(),
            range_end: self.range_end(50),
            limit: self.below(4).into(),
            revision: if self.percent(15) {
                self.near_revision()
            } else {
                0
            },
            ..Default::default()
        }
    }

    fn txn(&mut self, depth: u32) -> TxnRequest {
        TxnRequest {
            compare: (0..self.below(2)).map(|_| self.compare()).collect(),
            success: (0..self.below(5)).map(|_| self.operation(depth)).collect(),
            failure: (0..self.below(2)).map(|_| self.operation(depth)).collect(),
        }
    }

    fn operation(&mut self, depth: u32) -> RequestOp {
        let request = match self.below(10) {
            0..=2 if depth > 1 => Request::RequestTxn(self.txn(depth - 1)),
            3 => Request::RequestRange(self.range()),
            4..=5 if self.is_narrowed => Request::RequestDeleteRange(wire::DeleteRangeRequest {
                range_end: if self.percent(50) {
                    Bytes::new()
                } else {
                    self.key()
                },
                ..self.delete()
            }),
            4..=5 => Request::RequestDeleteRange(self.delete()),
            _ if self.is_narrowed => Request::RequestPut(wire::PutRequest {
                ignore_value: false,
                ignore_lease: false,
                ..self.put()
            }),
            _ => Request::RequestPut(self.put()),
        };
        RequestOp {
            request: Some(request),
        }
    }

    fn compare(&mut self) -> Compare {
        let targets = [
            TargetUnion::Version(self.below(3).into()),
            TargetUnion::CreateRevision(self.near_revision()),
            TargetUnion::ModRevision(self.near_revision()),
            TargetUnion::Value(self.values.to_string().into()),
            TargetUnion::Lease(self.pick(&LEASES)),
        ];
        // The targets are listed in the order of their numbers.
        let target = self.below(5);
        Compare {
            result: self.below(4),
            target,
            key: self.key(),
            range_end: self.range_end(70),
            target_union: targets.into_iter().nth(target as usize),
        }
    }
}
