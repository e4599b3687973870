//! Clients that send something other than a host name as the authority of their calls.

use tokio::process::Command;

use super::run_program;
use crate::{
    common::{
        Cluster, ServerCommand,
        proxy::{self, Proxy},
    },
    programs,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn go_client_3_5_0_works() {
    let program = programs::go_module("go-3.5.0", "session").await;
    let cluster = Cluster::stable(3, &[]).await;
    let proxy = Proxy::start(&mut proxy::command("grpc-proxy", &cluster.endpoints(), &[])).await;
    for endpoints in [cluster.endpoints(), proxy.endpoints()] {
        let mut program = Command::new(&program);
        program.args(endpoints);
        run_program(program, async |_| None).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_client_works_with_three_addresses() {
    let mut program = programs::python("addresses.py").await;
    let cluster = Cluster::stable(3, &[]).await;
    let proxy = Proxy::start(&mut proxy::command("grpc-proxy", &cluster.endpoints(), &[])).await;
    program.args(
        [cluster.endpoints(), vec![proxy.address.clone(); 3]]
            .map(|addresses| format!("ipv4:{}", addresses.join(","))),
    );
    run_program(program, async |_| None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_client_works_with_a_socket_path() {
    let mut program = programs::python("addresses.py").await;
    let mut cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
    let url = format!("unix://{}", cluster.dir().join("client.sock").display());
    cluster.members[0].add_flags(&[&format!("--listen-client-urls={url}")]);
    cluster.members[0].restart().await;
    program.arg(url);
    run_program(program, async |_| None).await;
}
