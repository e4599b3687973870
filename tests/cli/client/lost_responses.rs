//! A write whose response is lost may have taken effect. So no command sends it again.

use std::{convert::Infallible, future::pending, process::Stdio, sync::Arc};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use prost::Message;
use quorate_proto::etcdserverpb::{AlarmMember, AlarmResponse};
use tokio::{io::AsyncWriteExt, net::TcpListener, sync::Notify, time::timeout};

use crate::common::{
    DEADLINE,
    command::{etcdctl, quorate},
};

/// Commands that write, with their standard input and the method that they call.
const COMMANDS: [(&str, &str, &str); 28] = [
    ("put k v", "", "KV/Put"),
    ("put k v --ttl=60", "", "Lease/LeaseGrant"),
    ("del k", "", "KV/DeleteRange"),
    ("txn", "\n\n\n", "KV/Txn"),
    ("compaction 5", "", "KV/Compact"),
    ("lease grant 60", "", "Lease/LeaseGrant"),
    ("lease revoke 1f", "", "Lease/LeaseRevoke"),
    ("member add m --peer-urls=http://a:1", "", "Cluster/MemberAdd"),
    ("member remove 1f", "", "Cluster/MemberRemove"),
    ("member update 1f --peer-urls=http://a:1", "", "Cluster/MemberUpdate"),
    ("member promote 1f", "", "Cluster/MemberPromote"),
    ("auth enable", "", "Auth/AuthEnable"),
    ("auth disable", "", "Auth/AuthDisable"),
    ("user add u:p", "", "Auth/UserAdd"),
    ("user delete u", "", "Auth/UserDelete"),
    ("user passwd u --interactive=false", "p\n", "Auth/UserChangePassword"),
    ("user grant-role u r", "", "Auth/UserGrantRole"),
    ("user revoke-role u r", "", "Auth/UserRevokeRole"),
    ("role add r", "", "Auth/RoleAdd"),
    ("role delete r", "", "Auth/RoleDelete"),
    ("role grant-permission r read k", "", "Auth/RoleGrantPermission"),
    ("role revoke-permission r k", "", "Auth/RoleRevokePermission"),
    ("alarm disarm", "", "Maintenance/Alarm"),
    ("defrag", "", "Maintenance/Defragment"),
    ("move-leader 1f", "", "Maintenance/MoveLeader"),
    ("lock l", "", "Lease/LeaseGrant"),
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
        let is_extension = line.starts_with("discovery") || line.contains("--ttl");
        let mut command = if is_extension { quorate(&endpoint, &words) } else { etcdctl(&endpoint, &words) };
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();
        let output = timeout(DEADLINE, child.wait_with_output()).await.expect("the command ends in time").unwrap();
        assert_eq!(std::mem::take(&mut *writes.lock()), [method], "{line}: {output:?}");
        assert!(!output.status.success(), "{line} succeeded without a response");
    }
}

/// Responds to reads. When a write has arrived, records it and closes the connection.
async fn serve(listener: TcpListener, writes: Writes) {
    loop {
        let (socket, _) = listener.accept().await.unwrap();
        let writes = Arc::clone(&writes);
        tokio::spawn(async move {
            let written = Arc::new(Notify::new());
            let service = service_fn(|request: http::Request<Incoming>| {
                let (writes, written) = (Arc::clone(&writes), Arc::clone(&written));
                async move {
                    let method = request.uri().path().trim_start_matches("/etcdserverpb.").to_owned();
                    let body = request.into_body().collect().await.unwrap().to_bytes();
                    if let Some(response) = response_to_read(&method, &body) {
                        return Ok::<_, Infallible>(response);
                    }
                    writes.lock().push(method);
                    written.notify_one();
                    pending().await
                }
            });
            let serving = http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(socket), service);
            tokio::select! {
                _ = serving => {}
                () = written.notified() => {}
            }
        });
    }
}

/// Responds to the reads that some commands need before they write: one alarm, and a member that
/// leads. `None` for a write.
fn response_to_read(method: &str, body: &[u8]) -> Option<http::Response<Full<Bytes>>> {
    const PREFIX_BYTES: usize = 5;
    let message = match method {
        "Maintenance/Status" => Vec::new(),
        // The request for all alarms is an empty message.
        "Maintenance/Alarm" if body.len() == PREFIX_BYTES => {
            AlarmResponse { alarms: vec![AlarmMember { member_id: 1, alarm: 1 }], header: None }.encode_to_vec()
        }
        _ => return None,
    };
    let length = u32::try_from(message.len()).unwrap().to_be_bytes();
    let framed = [&[0][..], &length, &message].concat();
    let response = http::Response::builder().header("content-type", "application/grpc").header("grpc-status", "0");
    Some(response.body(Full::new(framed.into())).unwrap())
}
