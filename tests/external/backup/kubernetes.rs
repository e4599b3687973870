//! A namespace comes back under the real API server and controllers of Kubernetes.
//!
//! There is no node, so pods stay pending. The garbage collector and the controllers of deployments
//! and namespaces run.

use std::{collections::BTreeSet, fs, path::Path, process::Stdio};

use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::{
    common::{
        Cluster, backup::Backup, blocking::run, command, free_ports, migration::text, storage::txn,
        wait_for, wait_until,
    },
    programs,
};

const SECRET: &str = "aHVudGVyMg==";

struct ControlPlane {
    port: u16,
    _processes: [Child; 2],
}

impl ControlPlane {
    async fn start(cluster: &Cluster) -> Self {
        ["curl", "openssl"].into_iter().for_each(programs::require);
        let program = programs::kube_apiserver().await;
        let dir = cluster.dir();
        let port = free_ports(1)[0];
        run(
            Path::new("openssl"),
            &["genrsa", "-out", text(&dir.join("key")), "2048"],
        );
        fs::write(dir.join("tokens"), "token,admin,1,system:masters\n").unwrap();
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": format!("https://127.0.0.1:{port}"), "insecure-skip-tls-verify": true}}],
            "users": [{"name": "test", "user": {"token": "token"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        });
        fs::write(dir.join("config"), config.to_string()).unwrap();
        let spawn = |program: &Path, flags: &str| {
            let mut command = Command::new(program);
            command
                .args(flags.split_whitespace())
                .current_dir(dir)
                .stderr(Stdio::null())
                .kill_on_drop(true)
                .spawn()
                .unwrap()
        };
        let server_flags = format!(
            "--cert-dir=. --token-auth-file=tokens --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={port} \
             --endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=test \
             --service-account-key-file=key --service-account-signing-key-file=key --etcd-servers=http://{}",
            cluster.endpoints()[0]
        );
        let server = spawn(&program, &server_flags);
        wait_until("the API server is ready", async || {
            send(port, "GET", "/api/v1/namespaces/default", None).await["kind"] == "Namespace"
        })
        .await;
        let manager_flags = "--kubeconfig=config --secure-port=0 --leader-elect=false --flex-volume-plugin-dir=plugins \
                             --controllers=namespace,serviceaccount,garbagecollector,deployment,replicaset";
        let manager = spawn(
            &program.with_file_name("kube-controller-manager"),
            manager_flags,
        );
        Self {
            port,
            _processes: [server, manager],
        }
    }

    async fn get(&self, path: &str) -> Value {
        send(self.port, "GET", path, None).await
    }

    async fn create(&self, path: &str, object: Value) {
        let answer = send(self.port, "POST", path, Some(object)).await;
        assert_ne!(answer["kind"], "Status", "{answer}");
    }

    /// Creates a namespace with a secret and a deployment, and returns the uids of its two pods.
    async fn install(&self, namespace: &str) -> BTreeSet<String> {
        self.create(
            "/api/v1/namespaces",
            json!({"metadata": {"name": namespace}}),
        )
        .await;
        let secret = json!({"metadata": {"name": "password"}, "data": {"password": SECRET}});
        self.create(&format!("/api/v1/namespaces/{namespace}/secrets"), secret)
            .await;
        let labels = json!({"app": "web"});
        let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}});
        let spec =
            json!({"replicas": 2, "selector": {"matchLabels": labels}, "template": template});
        let deployment = json!({"metadata": {"name": "web"}, "spec": spec});
        self.create(
            &format!("/apis/apps/v1/namespaces/{namespace}/deployments"),
            deployment,
        )
        .await;
        wait_for("two pods exist", async || {
            Some(self.pods(namespace).await).filter(|pods| pods.len() == 2)
        })
        .await
    }

    async fn delete(&self, namespace: &str) {
        let path = format!("/api/v1/namespaces/{namespace}");
        send(self.port, "DELETE", &path, None).await;
        wait_until("the namespace is gone", async || {
            self.get(&path).await["code"] == 404
        })
        .await;
    }

    async fn pods(&self, namespace: &str) -> BTreeSet<String> {
        let list = self
            .get(&format!("/api/v1/namespaces/{namespace}/pods"))
            .await;
        list["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|pod| pod["metadata"]["uid"].to_string())
            .collect()
    }
}

/// Returns the answer of the API server, or null.
async fn send(port: u16, method: &str, path: &str, body: Option<Value>) -> Value {
    let mut curl = Command::new("curl");
    curl.args([
        "-sk",
        "--noproxy",
        "*",
        "-H",
        "Authorization: Bearer token",
        "-H",
        "Content-Type: application/json",
        "-X",
        method,
    ]);
    curl.arg(format!("https://127.0.0.1:{port}{path}"));
    if let Some(body) = body {
        curl.args(["-d", &body.to_string()]);
    }
    serde_json::from_slice(&command::output(&mut curl).await.stdout).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_namespace_comes_back_with_one_command() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let plane = ControlPlane::start(&cluster).await;
    let _process = backup.follow(&cluster.endpoints(), &[]).await;
    let pods = plane.install("shop").await;
    plane.install("shop2").await;
    let bring_back = async || {
        let present = txn(&mut cluster.clients().await, []).await.unwrap();
        wait_until("the backup has the present", async || {
            backup.list().await[0]["last_revision"].as_i64() >= Some(present)
        })
        .await;
        let printed = command::stdout(&mut backup.command(
            &cluster.endpoints(),
            "restore",
            &["--kubernetes-namespace=shop", "--yes"],
        ))
        .await;
        assert!(
            printed.contains("/registry/secrets/shop/password") && !printed.contains(SECRET),
            "{printed}"
        );
        wait_until("exactly the old pods exist", async || {
            plane.pods("shop").await == pods
        })
        .await;
        assert_eq!(
            plane.get("/api/v1/namespaces/shop/secrets/password").await["data"]["password"],
            SECRET
        );
        assert_eq!(
            plane.get("/api/v1/namespaces/shop").await["status"]["phase"],
            "Active"
        );
    };

    plane.delete("shop").await;
    plane.delete("shop2").await;
    bring_back().await;
    assert_eq!(plane.pods("shop2").await, BTreeSet::new());

    // Another program has installed the namespace again. The pods of its replica set must go.
    plane.delete("shop").await;
    plane.install("shop").await;
    bring_back().await;
}
