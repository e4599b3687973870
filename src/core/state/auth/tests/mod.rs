//! Tests of permissions, and of changes of users, roles and tokens.

mod permissions;
mod tokens;

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use quorate_proto::{
    authpb::{Permission, UserAddOptions, permission::Type},
    etcdserverpb::{
        AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest,
        AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
        AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGrantRoleRequest,
        AuthUserRevokeRoleRequest, Compare, DeleteRangeRequest, PutRequest, RangeRequest,
        RequestOp, TxnRequest, request_op::Request,
    },
};
use quorate_storage::{
    backend::{Durable, Generation, Table},
    revision::Revision,
};
use quorate_testing::MemoryStore;

use super::{
    super::{lease::Lessor, refusal::AuthRefusal},
    tokens::TOKENS_OF_USER_MAX,
    *,
};
use crate::membership::EtcdMode;

/// A store that tests can access as any user.
struct World {
    store: AuthStore,
    lessor: Lessor,
    out: Generation,
    index: u64,
    etcd_mode: EtcdMode,
}

impl World {
    fn empty() -> Self {
        Self {
            store: AuthStore::default(),
            lessor: Lessor::default(),
            out: Generation::default(),
            index: 0,
            etcd_mode: EtcdMode::default(),
        }
    }

    /// Enables authentication, with the users root and alice. Alice has the role `r` with these
    /// permissions.
    fn with(grants: &[(Type, &str, &str)]) -> Self {
        let mut world = Self::empty();
        for name in ["root", "alice", "bob"] {
            world.done(AuthCommand::UserAdd(add_user(name)));
        }
        world.done(AuthCommand::RoleAdd(AuthRoleAddRequest {
            name: "r".into(),
        }));
        world.grant_role("root", "root").unwrap();
        world.grant_role("alice", "r").unwrap();
        for (kind, key, range_end) in grants {
            world.grant("r", *kind, key, range_end).unwrap();
        }
        world.done(AuthCommand::Enable(AuthEnableRequest {}));
        world
    }

    fn author(&self, user: &str) -> Author {
        Author {
            user: user.into(),
            revision: self.store.revision(),
        }
    }

    fn as_user(&mut self, user: &str, command: AuthCommand) -> Result<(), AuthRefusal> {
        self.index += 1;
        let author = if user.is_empty() {
            Author::default()
        } else {
            self.author(user)
        };
        self.store
            .apply(&command, &author, self.index, self.etcd_mode, &self.out)
    }

    fn done(&mut self, command: AuthCommand) {
        self.as_user("root", command).unwrap();
    }

    fn grant(
        &mut self,
        role: &str,
        kind: Type,
        key: &str,
        range_end: &str,
    ) -> Result<(), AuthRefusal> {
        let key = Bytes::from(key.to_owned());
        let range_end = Bytes::from(range_end.to_owned());
        let perm = Some(Permission {
            perm_type: kind.into(),
            key,
            range_end,
        });
        self.as_user(
            "root",
            AuthCommand::RoleGrantPermission(AuthRoleGrantPermissionRequest {
                name: role.into(),
                perm,
            }),
        )
    }

    fn grant_role(&mut self, user: &str, role: &str) -> Result<(), AuthRefusal> {
        self.as_user(
            "root",
            AuthCommand::UserGrantRole(AuthUserGrantRoleRequest {
                user: user.into(),
                role: role.into(),
            }),
        )
    }

    fn revoke_role(&mut self, user: &str, role: &str) -> Result<(), AuthRefusal> {
        self.as_user(
            "root",
            AuthCommand::UserRevokeRole(AuthUserRevokeRoleRequest {
                name: user.into(),
                role: role.into(),
            }),
        )
    }

    fn reads(&self, key: &str, range_end: &str) -> bool {
        let key = Bytes::from(key.to_owned());
        let range_end = Bytes::from(range_end.to_owned());
        self.store
            .check_range(&self.author("alice"), &key, &range_end)
            .is_ok()
    }

    fn puts(&self, put: &PutRequest) -> bool {
        self.store
            .check_put(&self.author("alice"), put, &self.lessor)
            .is_ok()
    }

    fn runs(&self, txn: &TxnRequest) -> bool {
        self.store
            .check_txn(&self.author("alice"), txn, &self.lessor)
            .is_ok()
    }

    fn login(&mut self, user: &str, letter: u8) -> Result<(), AuthRefusal> {
        let revision = self.store.revision();
        let digest = Bytes::copy_from_slice(&[letter; 32]);
        let issue = TokenIssue {
            user: user.into(),
            digest,
            revision,
            expired: Vec::new(),
        };
        self.as_user("", AuthCommand::TokenIssue(issue))
    }

    /// Returns the store after a restart.
    fn restarted(&self) -> AuthStore {
        let disk = MemoryStore::default();
        disk.commit(&mut |batch| {
            for ((table, key), value) in self.out.small().iter() {
                match value {
                    Some(value) => batch.put(*table, key, value)?,
                    None => batch.delete(*table, key)?,
                }
            }
            Ok(())
        })
        .unwrap();
        AuthStore::load(disk.read().unwrap().as_ref()).unwrap()
    }
}

fn add_user(name: &str) -> AuthUserAddRequest {
    let hashed_password = BASE64_STANDARD.encode(format!("hash of {name}"));
    AuthUserAddRequest {
        name: name.into(),
        hashed_password,
        ..Default::default()
    }
}

fn put(key: &str) -> PutRequest {
    PutRequest {
        key: key.to_owned().into(),
        ..Default::default()
    }
}

fn op(request: Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn nested(depth: usize, inner: Request) -> TxnRequest {
    let mut txn = TxnRequest {
        success: vec![op(inner)],
        ..Default::default()
    };
    for _ in 0..depth {
        txn = TxnRequest {
            failure: vec![op(Request::RequestTxn(txn))],
            ..Default::default()
        };
    }
    txn
}

#[test]
fn everything_is_allowed_to_everyone_while_authentication_is_off() {
    let world = World::empty();
    let anonymous = Author::default();
    assert_eq!(world.store.check_root(&anonymous), Ok(()));
    assert_eq!(world.store.check_authenticated(&anonymous), Ok(()));
    assert_eq!(
        world
            .store
            .check_range(&anonymous, &"a".into(), &"\0".into()),
        Ok(())
    );
    assert_eq!(
        world.store.check_put(&anonymous, &put("a"), &world.lessor),
        Ok(())
    );
    assert_eq!(world.store.revision(), 1);
}

#[test]
fn authentication_needs_root_with_the_role_root() {
    let mut world = World::empty();
    let enable = || AuthCommand::Enable(AuthEnableRequest {});
    assert_eq!(
        world.as_user("", enable()),
        Err(AuthRefusal::RootUserNotExist)
    );
    world
        .as_user("", AuthCommand::UserAdd(add_user("root")))
        .unwrap();
    assert_eq!(
        world.as_user("", enable()),
        Err(AuthRefusal::RootRoleNotExist)
    );
    world.grant_role("root", "root").unwrap();
    let revision = world.store.revision();
    assert_eq!(world.as_user("", enable()), Ok(()));
    assert_eq!(world.as_user("root", enable()), Ok(()), "again");
    assert_eq!(
        world.as_user("", enable()),
        Err(AuthRefusal::UserEmpty),
        "now it takes root"
    );
    assert_eq!(
        world.store.revision(),
        revision,
        "enabling is no change of users"
    );
    world.done(AuthCommand::Disable(AuthDisableRequest {}));
    assert_eq!(world.store.revision(), revision + 1);
    world
        .as_user("", AuthCommand::Disable(AuthDisableRequest {}))
        .unwrap();
    assert_eq!(world.store.revision(), revision + 1, "it was off");
}

#[test]
fn refusals_have_the_order_of_etcd() {
    let world = World::with(&[]);
    let check = |user: &str, revision: u64| {
        let author = Author {
            user: user.into(),
            revision,
        };
        world.store.check_range(&author, &"a".into(), &Bytes::new())
    };
    let now = world.store.revision();
    assert_eq!(check("", 0), Err(AuthRefusal::UserEmpty));
    assert_eq!(check("nosuch", now - 1), Err(AuthRefusal::OldRevision));
    assert_eq!(check("nosuch", now), Err(AuthRefusal::PermissionDenied));
    assert_eq!(check("alice", now), Err(AuthRefusal::PermissionDenied));
    assert_eq!(
        check("root", now - 1),
        Err(AuthRefusal::OldRevision),
        "root too"
    );
    assert_eq!(check("root", now), Ok(()));
    let root = |user: &str| {
        world.store.check_root(&Author {
            user: user.into(),
            revision: 1,
        })
    };
    assert_eq!(root(""), Err(AuthRefusal::UserEmpty));
    assert_eq!(root("nosuch"), Err(AuthRefusal::UserNotFound));
    assert_eq!(root("alice"), Err(AuthRefusal::PermissionDenied));
    assert_eq!(root("root"), Ok(()), "an old revision does not matter here");
}

#[test]
fn users_and_roles_are_visible_to_root_and_their_holders() {
    let world = World::with(&[]);
    let alice = world.author("alice");
    let anonymous = Author::default();
    assert_eq!(world.store.check_user_get(&alice, "alice"), Ok(()));
    assert_eq!(
        world.store.check_user_get(&alice, "bob"),
        Err(AuthRefusal::PermissionDenied)
    );
    assert_eq!(
        world.store.check_user_get(&anonymous, "alice"),
        Err(AuthRefusal::UserEmpty)
    );
    assert_eq!(
        world.store.check_user_get(&anonymous, ""),
        Ok(()),
        "as in etcd: there is no such user, and that is the answer"
    );
    assert_eq!(world.store.check_role_get(&alice, "r"), Ok(()));
    assert_eq!(
        world.store.check_role_get(&alice, "s"),
        Err(AuthRefusal::PermissionDenied)
    );
    assert_eq!(
        world.store.check_role_get(&anonymous, "r"),
        Err(AuthRefusal::UserEmpty)
    );
}

#[test]
fn root_can_not_be_removed_while_authentication_is_enabled() {
    let mut world = World::with(&[]);
    let delete_user = || {
        AuthCommand::UserDelete(AuthUserDeleteRequest {
            name: "root".into(),
        })
    };
    let delete_role = || {
        AuthCommand::RoleDelete(AuthRoleDeleteRequest {
            role: "root".into(),
        })
    };
    assert_eq!(
        world.as_user("root", delete_user()),
        Err(AuthRefusal::InvalidManagement)
    );
    assert_eq!(
        world.as_user("root", delete_role()),
        Err(AuthRefusal::InvalidManagement)
    );
    assert_eq!(
        world.revoke_role("root", "root"),
        Err(AuthRefusal::InvalidManagement)
    );
    world.done(AuthCommand::Disable(AuthDisableRequest {}));
    assert_eq!(world.revoke_role("root", "root"), Ok(()));
    assert_eq!(world.as_user("", delete_user()), Ok(()));
}

#[test]
fn grants_of_empty_ranges_are_refused() {
    let mut world = World::with(&[]);
    for (key, range_end) in [("", ""), ("", "\0"), ("b", "a"), ("b", "b")] {
        assert_eq!(
            world.grant("r", Type::Read, key, range_end),
            Err(AuthRefusal::InvalidManagement),
            "{key} {range_end}"
        );
    }
    let none = AuthRoleGrantPermissionRequest {
        name: "r".into(),
        perm: None,
    };
    assert_eq!(
        world.as_user("root", AuthCommand::RoleGrantPermission(none)),
        Err(AuthRefusal::PermissionNotGiven)
    );
    assert_eq!(
        world.grant("nosuch", Type::Read, "a", ""),
        Err(AuthRefusal::RoleNotFound)
    );
    let revoke = AuthRoleRevokePermissionRequest {
        role: "r".into(),
        key: "a".into(),
        range_end: Bytes::new(),
    };
    assert_eq!(
        world.as_user("root", AuthCommand::RoleRevokePermission(revoke)),
        Err(AuthRefusal::PermissionNotGranted)
    );
}

/// Grants are replaced like in etcd, so that the same commands lead to the same roles.
#[test]
fn grant_replaces_all_grants_of_its_range_except_in_etcd_mode() {
    let mut world = World::with(&[(Type::Read, "a", "")]);
    world.etcd_mode = EtcdMode::at(Some("3.7.0"));
    world.grant("r", Type::Readwrite, "a", "").unwrap();
    world.grant("r", Type::Readwrite, "a", "c").unwrap();
    world.grant("r", Type::Read, "a", "c").unwrap();
    let held = |world: &World| {
        let role = world.store.role("r").unwrap();
        role.key_permission
            .iter()
            .map(|held| (held.perm_type(), held.range_end.clone()))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        held(&world),
        [
            (Type::Readwrite, Bytes::new()),
            (Type::Readwrite, Bytes::from("c")),
            (Type::Read, Bytes::from("c"))
        ]
    );
    world.etcd_mode = EtcdMode::default();
    world.grant("r", Type::Read, "a", "c").unwrap();
    assert_eq!(
        held(&world),
        [
            (Type::Readwrite, Bytes::new()),
            (Type::Read, Bytes::from("c"))
        ]
    );
    assert!(!world.puts(&put("b")));

    world.etcd_mode = EtcdMode::at(Some("3.7.0"));
    world.grant("r", Type::Write, "a", "c").unwrap();
    let revoke = AuthRoleRevokePermissionRequest {
        role: "r".into(),
        key: "a".into(),
        range_end: "c".into(),
    };
    world.done(AuthCommand::RoleRevokePermission(revoke));
    assert_eq!(
        held(&world),
        [(Type::Readwrite, Bytes::new())],
        "all of them"
    );
}

#[test]
fn only_successful_changes_increment_the_revision() {
    let mut world = World::with(&[]);
    let before = world.store.revision();
    assert_eq!(world.grant_role("alice", "r"), Ok(()), "held already");
    assert_eq!(
        world.grant_role("alice", "nosuch"),
        Err(AuthRefusal::RoleNotFound)
    );
    assert_eq!(
        world.revoke_role("bob", "r"),
        Err(AuthRefusal::RoleNotGranted)
    );
    assert_eq!(
        world.as_user("root", AuthCommand::UserAdd(add_user("bob"))),
        Err(AuthRefusal::UserExists)
    );
    assert_eq!(
        world.as_user("alice", AuthCommand::UserAdd(add_user("eve"))),
        Err(AuthRefusal::PermissionDenied)
    );
    assert_eq!(world.store.revision(), before);
    world.grant_role("bob", "r").unwrap();
    assert_eq!(world.store.revision(), before + 1);
}

#[test]
fn a_user_without_password_can_not_get_one() {
    let mut world = World::with(&[]);
    let options = Some(UserAddOptions { no_password: true });
    world.done(AuthCommand::UserAdd(AuthUserAddRequest {
        options,
        ..add_user("cert")
    }));
    let hashed_password = BASE64_STANDARD.encode("hash");
    let change = AuthUserChangePasswordRequest {
        name: "cert".into(),
        hashed_password,
        ..Default::default()
    };
    world.done(AuthCommand::UserChangePassword(change));
    let user = world.store.user("cert").unwrap();
    assert!(user.has_no_password() && user.password_hash().is_empty());
}

#[test]
fn everything_is_there_after_a_restart() {
    let mut world = World::with(&[(Type::Read, "a", "b")]);
    world.login("alice", 1).unwrap();
    world.done(AuthCommand::UserAdd(add_user(&"long".repeat(1000))));
    world.done(AuthCommand::UserDelete(AuthUserDeleteRequest {
        name: "bob".into(),
    }));
    let again = world.restarted();
    assert_eq!(
        format!("{:?}", again.tokens()),
        format!("{:?}", world.store.tokens())
    );
    assert_eq!(
        (again.is_enabled(), again.revision()),
        (true, world.store.revision())
    );
    let names = |store: &AuthStore| {
        store
            .users()
            .map(|user| user.name().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(names(&again), names(&world.store));
    assert_eq!(again.role("r"), world.store.role("r"));
    assert_eq!(
        again.user("alice").unwrap().password_hash(),
        b"hash of alice"
    );
    let small = world.out.small();
    let rows = small
        .iter()
        .filter(|((table, _), value)| *table == Table::User && value.is_some())
        .count();
    assert_eq!(rows, 3);
}
