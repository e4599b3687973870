//! The same clients over mutual TLS, as a user with a password.
//!
//! The client's certificate names no user, so all permissions come from the password.
//!
//! Besides `RESTART`, a program may send two more requests:
//!
//! - `DROP` invalidates all tokens of the user, by turning authentication off and on. A new password
//!   would end the watches too.
//! - `LOGINS` returns the number of logins so far. So the program knows whether the library has
//!   kept its token or logged in again.

use std::{fs, path::PathBuf};

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{AuthDisableRequest, AuthEnableRequest, LeaseGrantRequest, PutRequest},
};
use tokio::process::Command;

use super::run_program;
use crate::{
    common::{
        Clients, Cluster,
        auth::{self, PASSWORD, log_in, put, with_token},
        tls::{Kit, Leaf, dial},
        wait_for,
    },
    programs,
};

const USER: &str = "alice";
/// A lease with a key that the user may not write.
const OTHER_LEASE: i64 = 4711;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn go_client_logs_in_over_mutual_tls() {
    let mut program = programs::go().await;
    program.arg("secured");
    run_secured(program).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn java_client_logs_in_over_mutual_tls() {
    run_secured(programs::java("Secured").await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_client_logs_in_over_mutual_tls() {
    run_secured(programs::python("secured.py").await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_client_logs_in_over_mutual_tls() {
    run_secured(programs::node("secured.js").await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rust_client_logs_in_over_mutual_tls() {
    run_secured(programs::rust().await).await;
}

/// Runs a program as alice. She may read and write keys with the prefixes `app/` and `/locks/app/`,
/// where some libraries store locks.
async fn run_secured(mut program: Command) {
    let kit = Kit::new();
    kit.put(
        "app",
        &Leaf {
            common_name: "no-user",
            names: &[],
            serial: 5,
            ..Leaf::default()
        },
    );
    let mut server = Server::start(kit).await;
    let files = ["ca.pem", "app.pem", "app.key"].map(|file| server.kit.text(file));
    program
        .arg(server.cluster.members[0].endpoint())
        .args(files)
        .args([USER, PASSWORD]);
    run_program(program, async |line| match line {
        "RESTART" => Some(server.restart().await),
        "DROP" => Some(server.drop_tokens().await),
        "LOGINS" => Some(server.logins().await),
        _ => None,
    })
    .await;
}

/// A server with users, and a connection as root.
struct Server {
    kit: Kit,
    cluster: Cluster,
    clients: Clients,
    root: String,
    audit: PathBuf,
    marks: u32,
}

impl Server {
    async fn start(kit: Kit) -> Self {
        let audit = PathBuf::from(kit.text("audit.jsonl"));
        let cluster = kit
            .serve(&[
                "--bcrypt-cost=4".to_owned(),
                format!("--audit-log={}", audit.display()),
            ])
            .await;
        let mut clients = connect(&kit, &cluster).await;
        let own = [
            (Type::Readwrite, "app/", "app0"),
            (Type::Readwrite, "/locks/app/", "/locks/app0"),
        ];
        auth::enable(&mut clients, &own).await;
        let root = log_in(&mut clients, "root").await;
        clients
            .lease
            .lease_grant(with_token(
                &root,
                LeaseGrantRequest {
                    id: OTHER_LEASE,
                    ttl: 600,
                },
            ))
            .await
            .unwrap();
        clients
            .kv
            .put(with_token(
                &root,
                PutRequest {
                    lease: OTHER_LEASE,
                    ..put("other/leased")
                },
            ))
            .await
            .unwrap();
        Self {
            kit,
            cluster,
            clients,
            root,
            audit,
            marks: 0,
        }
    }

    async fn restart(&mut self) -> String {
        self.cluster.members[0].kill();
        self.cluster.members[0].restart().await;
        self.clients = connect(&self.kit, &self.cluster).await;
        String::new()
    }

    async fn drop_tokens(&mut self) -> String {
        let auth = &mut self.clients.auth;
        let disable = with_token(&self.root, AuthDisableRequest {});
        auth.auth_disable(disable).await.unwrap();
        auth.auth_enable(AuthEnableRequest {}).await.unwrap();
        self.root = log_in(&mut self.clients, "root").await;
        String::new()
    }

    /// Returns how often the user has logged in. The audit log is in order, so it is complete when
    /// it contains the marker key.
    async fn logins(&mut self) -> String {
        self.marks += 1;
        let mark = format!("mark/{}", self.marks);
        self.clients
            .kv
            .put(with_token(&self.root, put(&mark)))
            .await
            .unwrap();
        let lines = wait_for("the audit log is written", async || {
            let text = fs::read_to_string(&self.audit).unwrap();
            let lines: Vec<serde_json::Value> =
                text.lines().flat_map(serde_json::from_str).collect();
            lines
                .iter()
                .any(|line| line["ranges"][0]["key"] == *mark)
                .then_some(lines)
        })
        .await;
        let is_login = |line: &&serde_json::Value| {
            line["operation"] == "login" && line["subject"] == USER && line["verdict"] == "ok"
        };
        lines.iter().filter(is_login).count().to_string()
    }
}

async fn connect(kit: &Kit, cluster: &Cluster) -> Clients {
    Clients::over(
        dial(&cluster.members[0].endpoint(), &kit.client())
            .await
            .unwrap(),
    )
}
