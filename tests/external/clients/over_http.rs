//! Python clients that speak only HTTP, over mutual TLS and as a user with a password.

use quorate_proto::authpb::permission::Type;

use super::run_program;
use crate::{
    common::{
        Clients,
        auth::{self, PASSWORD},
        tls::{Kit, Leaf, dial},
    },
    programs,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_clients_work_over_http() {
    let mut program = programs::python("over_http.py").await;
    let kit = Kit::new();
    // The gateway refuses certificates with a common name.
    kit.put(
        "app",
        &Leaf {
            common_name: "",
            names: &["app.example"],
            serial: 5,
            ..Leaf::default()
        },
    );
    let cluster = kit.serve(&["--bcrypt-cost=4".to_owned()]).await;
    let endpoint = cluster.members[0].endpoint();
    let mut clients = Clients::over(dial(&endpoint, &kit.client()).await.unwrap());
    let prefixes = [
        ("/app/", "/app0"),
        ("/_locks/app/", "/_locks/app0"),
        ("/pg/v2/", "/pg/v20"),
        ("/pg/v3/", "/pg/v30"),
    ];
    auth::enable(
        &mut clients,
        &prefixes.map(|(key, end)| (Type::Readwrite, key, end)),
    )
    .await;
    program
        .arg(endpoint)
        .args(["ca.pem", "app.pem", "app.key"].map(|file| kit.text(file)))
        .args(["alice", PASSWORD]);
    run_program(program, async |_| None).await;
}
