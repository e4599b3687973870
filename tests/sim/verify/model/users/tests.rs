//! Tests of the model of users.

use quorate_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest,
    AuthUserDeleteRequest, AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest,
};

use super::{
    super::super::check::testing::{bytes, delete, get, grant, leased, put, put_all, revoke},
    *,
};

fn none(_: i64) -> Vec<Bytes> {
    Vec::new()
}

fn add(name: &str) -> AuthCall {
    AuthCall::UserAdd(AuthUserAddRequest {
        name: name.into(),
        password: "p".into(),
        ..Default::default()
    })
}

fn grant_role(user: &str, role: &str) -> AuthCall {
    AuthCall::UserGrantRole(AuthUserGrantRoleRequest {
        user: user.into(),
        role: role.into(),
    })
}

fn grant_permission(kind: Type, key: &str, end: &str) -> AuthCall {
    let perm = Some(Permission {
        perm_type: kind.into(),
        key: bytes(key),
        range_end: bytes(end),
    });
    AuthCall::RoleGrantPermission(AuthRoleGrantPermissionRequest {
        name: "r".into(),
        perm,
    })
}

/// Root, and user u with role r and these grants. Authentication is enabled.
fn users(grants: &[(Type, &str, &str)]) -> Users {
    let mut users = Users::default();
    let role = AuthCall::RoleAdd(AuthRoleAddRequest { name: "r".into() });
    let calls = [
        add("root"),
        grant_role("root", "root"),
        add("u"),
        role,
        grant_role("u", "r"),
        AuthCall::Enable,
    ];
    calls
        .iter()
        .for_each(|call| users.change(&EntryAuthor::default(), call).unwrap());
    let root = users.by(Some("root"));
    grants.iter().for_each(|(kind, key, end)| {
        users
            .change(&root, &grant_permission(*kind, key, end))
            .unwrap();
    });
    users
}

fn verdict(users: &Users, call: &Call) -> Verdict {
    users.may(&users.by(Some("u")), call, &none)
}

#[test]
fn adjacent_grants_cover_a_range() {
    let users = users(&[
        (Type::Read, "c", "e"),
        (Type::Readwrite, "a", "c"),
        (Type::Read, "e", ""),
    ]);
    assert_eq!(verdict(&users, &get("a", "e\0")), Ok(()));
    assert_eq!(verdict(&users, &get("a", "e\0\0")), Err(PERMISSION_DENIED));
    assert_eq!(verdict(&users, &get("e", "")), Ok(()));
    assert_eq!(verdict(&users, &get("a", "\0")), Err(PERMISSION_DENIED));
    assert_eq!(
        verdict(&users, &get("d", "b")),
        Ok(()),
        "of a range without keys its start counts"
    );
    assert_eq!(verdict(&users, &put("b", "1")), Ok(()));
    assert_eq!(verdict(&users, &put("c", "1")), Err(PERMISSION_DENIED));
    assert_eq!(verdict(&users, &delete("a", "d")), Err(PERMISSION_DENIED));
}

#[test]
fn grant_without_an_end_covers_all_later_keys() {
    let users = users(&[(Type::Write, "b", "\0"), (Type::Write, "a", "b")]);
    assert_eq!(verdict(&users, &delete("a", "\0")), Ok(()));
    assert_eq!(verdict(&users, &delete("\0", "\0")), Err(PERMISSION_DENIED));
    assert_eq!(verdict(&users, &get("b", "")), Err(PERMISSION_DENIED));
}

#[test]
fn transaction_and_lease_need_permission_for_each_key() {
    let users = users(&[(Type::Readwrite, "a", "c")]);
    assert_eq!(verdict(&users, &put_all(&[("a", "1"), ("b", "1")])), Ok(()));
    assert_eq!(
        verdict(&users, &put_all(&[("a", "1"), ("c", "1")])),
        Err(PERMISSION_DENIED)
    );
    let by = users.by(Some("u"));
    let foreign = |_| vec![bytes("z")];
    assert_eq!(users.may(&by, &leased("a", "1", 7), &none), Ok(()));
    assert_eq!(
        users.may(&by, &leased("a", "1", 7), &foreign),
        Err(PERMISSION_DENIED)
    );
    assert_eq!(users.may(&by, &revoke(7), &foreign), Err(PERMISSION_DENIED));
    assert_eq!(users.may(&by, &grant(8, 60), &none), Ok(()));
    let old = |user: &str| EntryAuthor {
        user: user.into(),
        revision: users.revision - 1,
    };
    assert_eq!(
        users.may(&old("u"), &revoke(7), &foreign),
        Err(OLD_REVISION)
    );
    assert_eq!(
        users.may(&old("root"), &revoke(7), &foreign),
        Ok(()),
        "root is asked for first"
    );
}

#[test]
fn missing_user_is_refused_before_old_revision_and_permission() {
    let users = users(&[]);
    assert_eq!(
        users.may(&EntryAuthor::default(), &put("a", "1"), &none),
        Err(USER_EMPTY)
    );
    let old = EntryAuthor {
        user: "u".into(),
        revision: users.revision - 1,
    };
    assert_eq!(users.may(&old, &put("a", "1"), &none), Err(OLD_REVISION));
    assert_eq!(verdict(&users, &put("a", "1")), Err(PERMISSION_DENIED));
    assert_eq!(
        users.may(&EntryAuthor::default(), &put_all(&[]), &none),
        Ok(()),
        "of one that asks for nothing"
    );
}

#[test]
fn only_changes_raise_the_revision() {
    let mut users = users(&[]);
    let root = users.by(Some("root"));
    let before = users.revision;
    let role = |user: &str, role: &str| AuthUserRevokeRoleRequest {
        name: user.into(),
        role: role.into(),
    };
    for (call, due) in [
        (add("u"), Err(USER_EXISTS)),
        (grant_role("u", "r"), Ok(())),
        (grant_role("u", "x"), Err(ROLE_NOT_FOUND)),
        (grant_role("x", "r"), Err(USER_NOT_FOUND)),
        (AuthCall::Enable, Ok(())),
        (
            AuthCall::UserRevokeRole(role("root", "r")),
            Err(ROLE_NOT_GRANTED),
        ),
        (
            AuthCall::UserRevokeRole(role("root", "root")),
            Err(INVALID_MANAGEMENT),
        ),
        (
            AuthCall::UserDelete(AuthUserDeleteRequest {
                name: "root".into(),
            }),
            Err(INVALID_MANAGEMENT),
        ),
        (
            grant_permission(Type::Read, "b", "a"),
            Err(INVALID_MANAGEMENT),
        ),
    ] {
        assert_eq!(users.change(&root, &call), due, "{call:?}");
        assert_eq!(users.revision, before, "{call:?}");
    }
    users
        .change(
            &root,
            &AuthCall::RoleDelete(AuthRoleDeleteRequest { role: "r".into() }),
        )
        .unwrap();
    assert!(users.revision == before + 1 && users.users["u"].roles.is_empty());
    assert_eq!(
        users.change(&users.by(Some("u")), &add("v")),
        Err(PERMISSION_DENIED)
    );
}

#[test]
fn tokens_end_with_their_user_password_or_authentication() {
    let mut users = users(&[]);
    let revision = users.revision;
    assert_eq!(users.login(7, "u", revision - 1, &[]), Err(OLD_REVISION));
    users.login(7, "u", revision, &[]).unwrap();
    users.login(8, "u", revision, &[]).unwrap();
    users.renew(10, &[8, 99]);
    let kept = |users: &Users| {
        users
            .tokens
            .iter()
            .map(|(index, token)| (*index, token.renewed))
            .collect::<Vec<_>>()
    };
    assert_eq!(kept(&users), [(7, 7), (8, 10)]);
    let forgotten = users
        .login(11, "root", revision, &[(7, 7), (8, 8), (99, 99)])
        .unwrap();
    assert_eq!(
        forgotten,
        BTreeMap::from([(
            7,
            Token {
                user: "u".into(),
                renewed: 7
            }
        )])
    );
    assert_eq!(kept(&users), [(8, 10), (11, 11)], "one was over");
    let root = users.by(Some("root"));
    users
        .change(
            &root,
            &AuthCall::UserDelete(AuthUserDeleteRequest { name: "u".into() }),
        )
        .unwrap();
    assert_eq!(kept(&users), [(11, 11)]);
    users.change(&root, &AuthCall::Disable).unwrap();
    assert!(users.tokens.is_empty());
    assert_eq!(
        users.login(12, "root", users.revision, &[]),
        Err(NOT_ENABLED)
    );
}
