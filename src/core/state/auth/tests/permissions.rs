//! Tests of what the permissions of a user allow.

use super::*;

#[test]
fn read_and_write_permissions_are_separate_and_roles_add_up() {
    let mut world = World::with(&[
        (Type::Read, "a", "c"),
        (Type::Write, "x", ""),
        (Type::Readwrite, "k", "\0"),
    ]);
    assert!(world.reads("a", "c") && !world.reads("a", "d") && !world.puts(&put("a")));
    assert!(
        world.puts(&put("x")) && world.reads("x", ""),
        "x is behind k"
    );
    assert!(!world.reads("c", ""));
    world.done(AuthCommand::RoleAdd(AuthRoleAddRequest {
        name: "s".into(),
    }));
    world.grant("s", Type::Read, "c", "k").unwrap();
    assert!(!world.reads("a", "\0"));
    world.grant_role("alice", "s").unwrap();
    assert!(world.reads("a", "\0"), "three grants of two roles touch");
    world.grant("s", Type::Write, "c", "k").unwrap();
    assert!(
        !world.reads("c", "k"),
        "the same range has the new kind alone"
    );
    world.done(AuthCommand::RoleDelete(AuthRoleDeleteRequest {
        role: "r".into(),
    }));
    assert!(!world.reads("k", "") && world.puts(&put("c")));
    assert_eq!(world.store.user("alice").unwrap().roles(), ["s"]);
}

#[test]
fn a_previous_value_needs_read_permission() {
    let world = World::with(&[
        (Type::Write, "w", ""),
        (Type::Write, "a", "d"),
        (Type::Read, "a", ""),
    ]);
    assert!(world.puts(&put("w")));
    assert!(!world.puts(&PutRequest {
        prev_kv: true,
        ..put("w")
    }));
    let delete = DeleteRangeRequest {
        key: "w".into(),
        ..Default::default()
    };
    let check =
        |delete: &DeleteRangeRequest| world.store.check_delete(&world.author("alice"), delete);
    assert_eq!(check(&delete), Ok(()));
    assert_eq!(
        check(&DeleteRangeRequest {
            prev_kv: true,
            ..delete
        }),
        Err(AuthRefusal::PermissionDenied)
    );
    let delete = |range_end: &'static str| DeleteRangeRequest {
        key: "a".into(),
        range_end: range_end.into(),
        prev_kv: true,
    };
    assert_eq!(check(&delete("")), Ok(()));
    assert_eq!(
        check(&delete("d")),
        Err(AuthRefusal::PermissionDenied),
        "of the range only the first key may be read"
    );
}

#[test]
fn nested_operations_are_checked_in_both_branches_at_every_depth() {
    let world = World::with(&[(Type::Readwrite, "a", "b"), (Type::Write, "w", "")]);
    for depth in 0..4 {
        assert!(world.runs(&nested(depth, Request::RequestPut(put("a")))));
        assert!(!world.runs(&nested(depth, Request::RequestPut(put("z")))));
        assert!(!world.runs(&nested(
            depth,
            Request::RequestPut(PutRequest {
                prev_kv: true,
                ..put("w")
            })
        )));
        let range = RangeRequest {
            key: "a".into(),
            range_end: "\0".into(),
            ..Default::default()
        };
        assert!(!world.runs(&nested(depth, Request::RequestRange(range))));
        let delete = DeleteRangeRequest {
            key: "w".into(),
            prev_kv: true,
            ..Default::default()
        };
        assert!(!world.runs(&nested(depth, Request::RequestDeleteRange(delete))));
    }
    let compare = Compare {
        key: "a".into(),
        range_end: "\0".into(),
        ..Default::default()
    };
    assert!(
        !world.runs(&TxnRequest {
            compare: vec![compare],
            ..Default::default()
        }),
        "a compare reads its range"
    );
    assert!(world.runs(&TxnRequest::default()));
}

#[test]
fn a_put_with_a_lease_needs_write_permission_for_all_its_keys() {
    let mut world = World::with(&[(Type::Readwrite, "a", "b")]);
    world.lessor.grant(7, 60, &world.out);
    let leased = PutRequest {
        lease: 7,
        ..put("a")
    };
    assert!(world.puts(&leased), "nothing is attached yet");
    world
        .lessor
        .attach(7, &"z".into(), Revision::new(2, 0), &world.out);
    assert!(!world.puts(&leased), "its end would delete z");
    assert!(!world.runs(&nested(2, Request::RequestPut(leased.clone()))));
    let alice = world.author("alice");
    let root = world.author("root");
    assert_eq!(
        world.store.check_lease_write(&alice, 7, &world.lessor),
        Err(AuthRefusal::PermissionDenied)
    );
    assert_eq!(
        world.store.check_lease_read(&alice, 7, &world.lessor),
        Err(AuthRefusal::PermissionDenied)
    );
    assert_eq!(
        world.store.check_lease_write(&root, 7, &world.lessor),
        Ok(())
    );
    assert_eq!(
        world
            .store
            .check_lease_write(&Author::default(), 8, &world.lessor),
        Err(AuthRefusal::UserEmpty)
    );
    assert_eq!(world.store.check_put(&root, &leased, &world.lessor), Ok(()));
}

/// Otherwise a client with a signed token could not renew its lease after another user has added a
/// role.
#[test]
fn for_leases_root_may_have_an_old_revision() {
    let mut world = World::with(&[(Type::Readwrite, "a", "b")]);
    world.lessor.grant(7, 60, &world.out);
    world
        .lessor
        .attach(7, &"a".into(), Revision::new(2, 0), &world.out);
    world.lessor.grant(8, 60, &world.out);
    let now = world.store.revision();
    let check = |user: &str, revision: u64, lease: i64| {
        let author = Author {
            user: user.into(),
            revision,
        };
        let write = world.store.check_lease_write(&author, lease, &world.lessor);
        assert_eq!(
            write,
            world.store.check_lease_read(&author, lease, &world.lessor)
        );
        if lease == 7 {
            assert_eq!(
                write,
                world.store.check_attached_read(&author, &["a".into()])
            );
        }
        write
    };
    for old in [0, now - 1, now + 1] {
        assert_eq!(check("root", old, 7), Ok(()), "{old} of {now}");
    }
    assert_eq!(check("alice", now - 1, 7), Err(AuthRefusal::OldRevision));
    assert_eq!(check("alice", 0, 7), Err(AuthRefusal::UserEmpty));
    assert_eq!(check("alice", now + 1, 7), Ok(()));
    assert_eq!(check("bob", now, 7), Err(AuthRefusal::PermissionDenied));
    assert_eq!(check("nosuch", now - 1, 8), Ok(()), "nothing hangs on it");
    let anonymous = Author::default();
    assert_eq!(world.store.check_attached_read(&anonymous, &[]), Ok(()));
    assert_eq!(
        world.store.check_attached_read(&anonymous, &["a".into()]),
        Err(AuthRefusal::UserEmpty)
    );
}

#[test]
fn permission_for_one_key_does_not_cover_later_keys() {
    let world = World::with(&[(Type::Read, "k", "")]);
    assert!(world.reads("k", "") && !world.reads("k", "\0") && !world.reads("k", "k\0\0"));
}
