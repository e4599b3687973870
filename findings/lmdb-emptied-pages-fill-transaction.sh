#!/bin/bash
# LMDB, as in lmdb-master-sys 0.2.6: a transaction may change more pages than its list of dirty pages holds, because
# LMDB writes some of them early. But pages that the transaction has filled and then emptied stay in that list, and changing
# a page that was written early does not reuse them. So deleting many rows of the same transaction, last row first, ends in
# MDB_TXN_FULL. The same deletes succeed in the next transaction, or in ascending order.
# The list has 131,071 places, and 4,095 with heed's feature mdb_idl_logn_11.
# Seen:
#   deleted in the next transaction: Ok(())
#   deleted in the same transaction: Err(Mdb(TxnFull))
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
mkdir src data
cat >Cargo.toml <<'END'
[package]
name = "finding"
edition = "2024"

[dependencies]
heed = { version = "=0.22.1", default-features = false, features = ["mdb_idl_logn_11"] }
lmdb-master-sys = { version = "=0.2.6", default-features = false }
END
cat >src/main.rs <<'END'
use heed::{Database, Env, EnvOpenOptions, types::Bytes};

fn put_and_delete(env: &Env, commits_between: bool) -> heed::Result<()> {
    let keys = || (0..20_000_u32).map(u32::to_be_bytes);
    let mut txn = env.write_txn()?;
    let rows: Database<Bytes, Bytes> = env.create_database(&mut txn, None)?;
    keys().try_for_each(|key| rows.put(&mut txn, &key, &[1; 1900]))?;
    if commits_between {
        txn.commit()?;
        txn = env.write_txn()?;
    }
    keys().rev().try_for_each(|key| rows.delete(&mut txn, &key).map(drop))?;
    txn.commit()
}

fn main() {
    let env = unsafe { EnvOpenOptions::new().map_size(1 << 30).open("data") }.unwrap();
    println!("deleted in the next transaction: {:?}", put_and_delete(&env, true));
    println!("deleted in the same transaction: {:?}", put_and_delete(&env, false));
}
END
cargo run --quiet | tee seen
grep -q 'next transaction: Ok' seen && grep -q 'same transaction: Err(Mdb(TxnFull))' seen
