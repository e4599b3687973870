//! Misc mode: members, status, alarms, maintenance requests, and puts near the size limit.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, DefragmentRequest, DowngradeRequest, MemberListRequest,
    MemberPromoteRequest, MemberRemoveRequest, MemberUpdateRequest, MoveLeaderRequest, PutRequest,
    StatusRequest, alarm_request::AlarmAction,
};
use tonic::Status;

use super::driver::Driver;

/// An id that no member has.
const NO_MEMBER: u64 = 12345;

/// Sends one request of the service `$client`: its name, the method, the request.
macro_rules! send {
    ($driver:expr, $client:ident, $op:literal, $method:ident, $request:expr) => {{
        let request = $request;
        let mut client = $driver.clients.$client.clone();
        let names = [concat!($op, "Request"), concat!($op, "Response")];
        $driver
            .unary($op, names, request.clone(), client.$method(request))
            .await;
    }};
}

impl Driver {
    pub async fn misc_mode(&mut self, steps: usize) {
        self.grant_leases().await;
        for _ in 0..steps {
            self.misc_step().await;
        }
    }

    async fn misc_step(&mut self) {
        let number = self.draw.random.int(12);
        match number {
            0 => {
                let linearizable = self.draw.percent(50);
                send!(
                    self,
                    cluster,
                    "MemberList",
                    member_list,
                    MemberListRequest { linearizable }
                );
            }
            1 => send!(self, maintenance, "Status", status, StatusRequest {}),
            2 => {
                let action = self.draw.random.int(3) as i32;
                let alarm = self.draw.random.int(2) as i32;
                send!(
                    self,
                    maintenance,
                    "Alarm",
                    alarm,
                    AlarmRequest {
                        action,
                        alarm,
                        member_id: 0
                    }
                );
                let action = AlarmAction::Deactivate.into();
                let alarm = AlarmType::Nospace.into();
                send!(
                    self,
                    maintenance,
                    "Alarm",
                    alarm,
                    AlarmRequest {
                        action,
                        alarm,
                        member_id: 0
                    }
                );
            }
            3 => {
                let revision = self.draw.revision();
                self.hash_kv(revision).await;
            }
            4 => send!(
                self,
                maintenance,
                "Defragment",
                defragment,
                DefragmentRequest {}
            ),
            5 => {
                let target_id = self.draw.random.int(2) as u64;
                send!(
                    self,
                    maintenance,
                    "MoveLeader",
                    move_leader,
                    MoveLeaderRequest { target_id }
                );
            }
            6 => {
                let action = self.draw.random.int(2) as i32;
                let version = ["", "x", "3.7.0", "9.9.0"][self.draw.random.int(4) as usize].into();
                send!(
                    self,
                    maintenance,
                    "Downgrade",
                    downgrade,
                    DowngradeRequest { action, version }
                );
            }
            7 => send!(
                self,
                cluster,
                "MemberRemove",
                member_remove,
                MemberRemoveRequest { id: NO_MEMBER }
            ),
            8 => {
                let peer_ur_ls = vec!["http://127.0.0.1:1".into()];
                send!(
                    self,
                    cluster,
                    "MemberUpdate",
                    member_update,
                    MemberUpdateRequest {
                        id: NO_MEMBER,
                        peer_ur_ls
                    }
                );
            }
            9 => send!(
                self,
                cluster,
                "MemberPromote",
                member_promote,
                MemberPromoteRequest { id: NO_MEMBER }
            ),
            10 => self.put_large().await,
            _ => self.kv_step(Duration::ZERO).await,
        }
    }

    /// Puts a value of 1 to 3 MiB. The recording has its size in the place of the lease.
    async fn put_large(&mut self) {
        let size = (1 << 20) + self.draw.random.int(2 << 20);
        let request = PutRequest {
            key: "big".into(),
            value: vec![b'x'; size as usize].into(),
            ..Default::default()
        };
        let recorded = PutRequest {
            key: "big".into(),
            lease: size,
            ..Default::default()
        };
        let mut kv = self.clients.kv.clone();
        let put = async move { kv.put(request).await.map_err(without_sizes) };
        self.unary("Put", ["PutRequest", "PutResponse"], recorded, put)
            .await;
    }
}

/// The text of this error is that of a library.
fn without_sizes(status: Status) -> Status {
    let is_of_library = status.message().contains("larger than max");
    if is_of_library {
        Status::new(status.code(), "grpc: message too large")
    } else {
        status
    }
}
