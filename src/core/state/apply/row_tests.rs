//! Tests of damaged rows in the small tables, from which leases, alarms, members, users, roles and
//! tokens are loaded at startup.

use prost::Message;
use quorate_proto::authpb;
use quorate_storage::backend::{Batch, Durable, Table};
use quorate_testing::MemoryStore;

use super::super::{alarm::Alarms, auth::AuthStore, lease::Lessor, membership::Membership};

/// A row as one byte string, so that its key is mangled like its value: table, length of the key,
/// key, value.
fn encode_row(table: Table, key: &[u8], value: &[u8]) -> Vec<u8> {
    [&[table as u8, key.len() as u8], key, value].concat()
}

fn decode_row(bytes: &[u8]) -> Option<(Table, &[u8], &[u8])> {
    let (&table, rest) = bytes.split_first()?;
    let (&length, rest) = rest.split_first()?;
    let (key, value) = rest.split_at_checked(usize::from(length))?;
    Some((*Table::ALL.get(usize::from(table))?, key, value))
}

#[test]
fn mangled_rows_are_loaded_or_reported_as_damaged() {
    let user = authpb::User {
        name: "alice".into(),
        roles: vec!["reader".into()],
        ..Default::default()
    };
    let role = authpb::Role {
        name: "reader".into(),
        key_permission: vec![authpb::Permission::default()],
    };
    let good = [
        encode_row(
            Table::Lease,
            &7i64.to_be_bytes(),
            &[60i64.to_le_bytes(), 60i64.to_le_bytes()].concat(),
        ),
        encode_row(
            Table::Attach,
            &[
                &7i64.to_be_bytes()[..],
                &[0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0],
            ]
            .concat(),
            b"key",
        ),
        encode_row(Table::Alarm, &[0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9], b""),
        encode_row(Table::Member, &9u64.to_be_bytes(), b"\x08\x09"),
        encode_row(Table::User, b"alice", &user.encode_to_vec()),
        encode_row(Table::Role, b"reader", &role.encode_to_vec()),
        encode_row(Table::Token, &[1; 32], &[&[0; 16][..], b"alice"].concat()),
        encode_row(Table::Meta, b"auth-revision", &3u64.to_le_bytes()),
    ];
    quorate_testing::mangle::never_panics(&good, |bytes| {
        let Some((table, key, value)) = decode_row(bytes) else {
            return;
        };
        let store = MemoryStore::default();
        store
            .commit(&mut |batch: &mut dyn Batch| {
                batch.put(Table::Lease, &7i64.to_be_bytes(), &[0; 16])?;
                batch.put(table, key, value)
            })
            .unwrap();
        let disk = store.read().unwrap();
        let disk = disk.as_ref();
        drop((
            Lessor::load(disk),
            Alarms::load(disk),
            AuthStore::load(disk),
            Membership::load(disk),
        ));
    });
}
