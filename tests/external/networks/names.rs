//! Clusters whose members address each other by host name, with a name server that does not
//! respond.

use std::{collections::BTreeMap, fs, net::IpAddr, sync::Arc};

use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{RData, Record},
};
use parking_lot::Mutex;
use tokio::{net::UdpSocket, task::JoinHandle};

use super::{
    lab::{TestNetwork, address, dead_name_server, endpoint, name_server, set_addresses},
    scenario::Scenario,
};
use crate::common::{Member, wait_for, wait_until_writable};

/// Addresses by host name.
type Hosts = Arc<Mutex<BTreeMap<String, IpAddr>>>;

fn names() -> Vec<String> {
    (1..=3).map(|i| format!("m{i}.test")).collect()
}

fn hosts() -> Hosts {
    Arc::new(Mutex::new(
        names()
            .into_iter()
            .zip((0..3).map(|i| address(i, 0)))
            .collect(),
    ))
}

/// Runs a name server with the addresses of these hosts.
async fn serve_names(hosts: Hosts) -> JoinHandle<()> {
    let socket = UdpSocket::bind((name_server(), 53)).await.unwrap();
    tokio::spawn(async move {
        let mut buffer = vec![0; 4096];
        while let Ok((len, from)) = socket.recv_from(&mut buffer).await {
            let Ok(question) = Message::from_vec(&buffer[..len]) else {
                continue;
            };
            let query = question.queries[0].clone();
            let mut answer = question.into_response();
            match hosts
                .lock()
                .get(query.name().to_ascii().trim_end_matches('.'))
            {
                Some(&address) if query.query_type() == RData::from(address).record_type() => {
                    answer.add_answer(Record::from_rdata(query.name().clone(), 60, address.into()));
                }
                Some(_) => {}
                None => answer.metadata.response_code = ResponseCode::NXDomain,
            }
            socket
                .send_to(&answer.to_vec().unwrap(), from)
                .await
                .unwrap();
        }
    })
}

/// The first name server does not respond, which delays each lookup by five seconds.
///
/// Regression: connections and their lookups were abandoned after one second. So the members that
/// knew a restarting member were not asked, and it could start again without its data.
#[test]
fn unresponsive_name_server_only_delays_members() {
    unresponsive_name_server(&TestNetwork::new(3));
}

/// The third member must run Quorate. Members of etcd keep a name server that responds, because
/// they cannot connect otherwise.
pub fn unresponsive_name_server(network: &TestNetwork) {
    let delay_lookups = || {
        network
            .set_name_servers(&[dead_name_server(), name_server()])
            .unwrap();
    };
    if network.mix.is_none() {
        delay_lookups();
    }
    network.run(async || {
        let names = names();
        let _names = serve_names(hosts()).await;
        // This socket receives queries and never responds. Without it, clients would get an error
        // immediately.
        let _dead = UdpSocket::bind((dead_name_server(), 53)).await.unwrap();
        let mut cluster = network.cluster(&[]);
        for (i, member) in cluster.members.iter_mut().enumerate() {
            set_addresses(member, i, 0, &names);
            member.start();
        }
        cluster
            .all_ready()
            .await
            .unwrap_or_else(|text| panic!("{text}"));
        delay_lookups();
        network.replace_members(&mut cluster).await;
        cluster
            .members
            .iter_mut()
            .filter(|member| member.runs_quorate())
            .for_each(Member::kill);
        cluster
            .members
            .iter_mut()
            .filter(|member| member.runs_quorate())
            .for_each(Member::start);
        wait_until_writable(&endpoint(2)).await;

        let lost = &mut cluster.members[2];
        lost.kill();
        fs::remove_dir_all(&lost.data_dir).unwrap();
        lost.start();
        wait_for("the member is refused", async || lost.exited()).await;
        let log = lost.log_text();
        assert!(
            log.lines()
                .last()
                .unwrap_or_default()
                .contains("(m3) has already been bootstrapped"),
            "{log}"
        );
    });
}

/// The members are only known by name, so no URL changes.
#[test]
fn members_follow_changed_dns_answers() {
    changed_dns_answers(&TestNetwork::new(3));
}

pub fn changed_dns_answers(network: &TestNetwork) {
    network.run(async || {
        let names = names();
        let hosts = hosts();
        let server = serve_names(hosts.clone()).await;
        let mut scenario = Scenario::start(network, &[], &names).await;
        for i in 0..3 {
            scenario.cluster.members[i].kill();
            network.change_address(i, 1);
            hosts.lock().insert(names[i].clone(), address(i, 1));
            set_addresses(&mut scenario.cluster.members[i], i, 1, &names);
            scenario.restart(i);
            scenario
                .step(&format!("m{} has moved", i + 1), &[0, 1, 2])
                .await;
        }
        server.abort();
        let _dead = server.await;
        scenario.step("the name server is down", &[0, 1, 2]).await;
        scenario.cluster.members[1].kill();
        scenario.restart(1);
        if network.mix.is_some() {
            // etcd does not remember the addresses of names, so it has no connection with m2.
            scenario
                .step_with_majority("m2 restarted without a name server")
                .await;
        } else {
            scenario
                .step("m2 restarted without a name server", &[0, 1, 2])
                .await;
        }
        let _server = serve_names(hosts).await;
        scenario.finish().await;
    });
}
