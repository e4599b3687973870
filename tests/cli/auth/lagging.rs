//! A follower that has not applied the last change of authentication yet.

use std::time::Duration;

use quorate_proto::etcdserverpb::{AuthDisableRequest, MemberListRequest};

use crate::common::{
    Clients, ServerCommand, auth,
    faults::network::{From, Network, Rule},
};

/// Source: etcd 3.7.5.
#[tokio::test]
async fn member_list_needs_no_login_after_authentication_is_disabled() {
    let mut network = Network::new(3).await;
    let server = ServerCommand::under_test();
    let flags = ["--election-timeout=3000", "--bcrypt-cost=4"];
    let cluster = network.start_cluster(&server, &flags).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    let mut at_leader = Clients::to(&cluster.members[leader].endpoint()).await;
    let mut at_follower = Clients::to(&cluster.members[follower].endpoint()).await;
    auth::enable(&mut at_leader, &[]).await;
    let root = auth::log_in(&mut at_follower, "root").await;
    let delayed = Rule {
        delay: Duration::from_millis(300),
        ..Rule::default()
    };
    network.set(From::Member(leader), follower, delayed);

    let disable = auth::with_token(&root, AuthDisableRequest {});
    at_leader.auth.auth_disable(disable).await.unwrap();

    let list = MemberListRequest { linearizable: true };
    at_follower.cluster.member_list(list).await.unwrap();
}
