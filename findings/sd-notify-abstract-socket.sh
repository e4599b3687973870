#!/bin/bash
# The crate sd-notify 0.5.0 takes a NOTIFY_SOCKET that begins with "@" for the path of a file.
# In systemd's protocol that is a socket in the abstract namespace, so the service never becomes ready.
# Seen:
#   path: Ok(())
#   abstract: Err(NotFound)
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'rm -rf "$dir"' EXIT
cargo init --quiet --name finding --vcs none --edition 2021
cargo add --quiet sd-notify@=0.5.0
cat >src/main.rs <<'RUST'
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

fn notify(kind: &str, socket: &str) {
    std::env::set_var("NOTIFY_SOCKET", socket);
    let sent = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
    println!("{kind}: {:?}", sent.map_err(|error| error.kind()));
}

fn main() -> std::io::Result<()> {
    let path = std::path::absolute("socket")?.display().to_string();
    let _by_path = UnixDatagram::bind(&path)?;
    let _by_name = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&path)?)?;
    notify("path", &path);
    notify("abstract", &format!("@{path}"));
    Ok(())
}
RUST
seen=$(cargo run --quiet)
echo "$seen"
[[ $seen == $'path: Ok(())\nabstract: Err(NotFound)' ]]
