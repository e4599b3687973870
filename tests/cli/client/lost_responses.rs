//! A write whose response is lost may have taken effect. So no command sends it again,
//! except for the harmless ones in [`retries`](super::retries).

use std::{future::pending, process::Stdio, sync::Arc};

use http_body_util::BodyExt;
use hyper::{body::Incoming, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use tokio::{io::AsyncWriteExt, net::TcpListener, sync::Notify, time::timeout};

use crate::common::{
    DEADLINE,
    command::{etcdctl, quorate},
};

/// Commands that write, with their standard input and the method that they call.
const COMMANDS: [(&str, &str, &str); 22] = [
    ("put k v", "", "KV/Put"),
    ("del k", "", "KV/DeleteRange"),
    ("txn", "\n\n\n", "KV/Txn"),
    ("compaction 5", "", "KV/Compact"),
    (
        "member add m --peer-urls=http://a:1",
        "",
        "Cluster/MemberAdd",
    ),
    ("member remove 1f", "", "Cluster/MemberRemove"),
    (
        "member update 1f --peer-urls=http://a:1",
        "",
        "Cluster/MemberUpdate",
    ),
    ("member promote 1f", "", "Cluster/MemberPromote"),
    ("auth enable", "", "Auth/AuthEnable"),
    ("auth disable", "", "Auth/AuthDisable"),
    ("user add u:p", "", "Auth/UserAdd"),
    ("user delete u", "", "Auth/UserDelete"),
    (
        "user passwd u --interactive=false",
        "p\n",
        "Auth/UserChangePassword",
    ),
    ("user grant-role u r", "", "Auth/UserGrantRole"),
    ("user revoke-role u r", "", "Auth/UserRevokeRole"),
    ("role add r", "", "Auth/RoleAdd"),
    ("role delete r", "", "Auth/RoleDelete"),
    (
        "role grant-permission r read k",
        "",
        "Auth/RoleGrantPermission",
    ),
    (
        "role revoke-permission r k",
        "",
        "Auth/RoleRevokePermission",
    ),
    ("defrag", "", "Maintenance/Defragment"),
    ("discovery new --size=1", "", "KV/Txn"),
    ("discovery delete t", "", "KV/Txn"),
];

/// Methods of the writes that have arrived.
type Writes = Arc<Mutex<Vec<String>>>;

#[tokio::test]
async fn writes_are_not_sent_again_after_a_lost_response() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = [listener.local_addr().unwrap().to_string()];
    let writes = Writes::default();
    tokio::spawn(serve(listener, Arc::clone(&writes)));
    for (line, input, method) in COMMANDS {
        let words: Vec<&str> = line.split(' ').collect();
        // Extensions, which etcdctl does not have.
        let is_extension = line.starts_with("discovery");
        let mut command = if is_extension {
            quorate(&endpoint, &words)
        } else {
            etcdctl(&endpoint, &words)
        };
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child
            .stdin
            .take()
            .unwrap()
            .write_all(input.as_bytes())
            .await
            .unwrap();
        let output = timeout(DEADLINE, child.wait_with_output())
            .await
            .expect("the command ends in time")
            .unwrap();
        assert_eq!(
            std::mem::take(&mut *writes.lock()),
            [method],
            "{line}: {output:?}"
        );
        assert!(
            !output.status.success(),
            "{line} succeeded without a response"
        );
    }
}

/// When a request has arrived, records it and closes the connection.
async fn serve(listener: TcpListener, writes: Writes) {
    loop {
        let (socket, _) = listener.accept().await.unwrap();
        let writes = Arc::clone(&writes);
        tokio::spawn(async move {
            let written = Arc::new(Notify::new());
            let service = service_fn(|request: http::Request<Incoming>| {
                let writes = Arc::clone(&writes);
                let written = Arc::clone(&written);
                async move {
                    let method = request
                        .uri()
                        .path()
                        .trim_start_matches("/etcdserverpb.")
                        .to_owned();
                    request.into_body().collect().await.unwrap();
                    writes.lock().push(method);
                    written.notify_one();
                    pending::<Result<http::Response<String>, !>>().await
                }
            });
            let serving = http2::Builder::new(TokioExecutor::new())
                .serve_connection(TokioIo::new(socket), service);
            tokio::select! {
                _ = serving => {}
                () = written.notified() => {}
            }
        });
    }
}
