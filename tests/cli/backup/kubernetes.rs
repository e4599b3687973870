//! Objects of Kubernetes come back. `tests/external/backup/kubernetes.rs` has its real controllers.

use std::collections::BTreeMap;

use quorate_proto::mvccpb::KeyValue;
use quorate_testing::kubernetes::{compressed, frame, protobuf};
use serde_json::json;

use crate::common::{
    Clients, Cluster,
    backup::Backup,
    command, put, put_all, range_all,
    storage::{delete_op, txn},
};

const NAMESPACE: &str = "/registry/namespaces/shop";
const SECRET: &str = "hunter2";

fn object(uid: &str, owner: Option<&str>) -> String {
    let owners = Vec::from_iter(owner.map(|uid| json!({"uid": uid})));
    json!({"metadata": {"uid": uid, "ownerReferences": owners}, "data": SECRET}).to_string()
}

fn terminating() -> String {
    json!({"metadata": {"uid": "shop", "deletionTimestamp": jiff::Timestamp::now().to_string()}})
        .to_string()
}

async fn all_keys(clients: &mut Clients) -> BTreeMap<String, KeyValue> {
    let kvs = range_all(clients).await.unwrap().kvs;
    kvs.into_iter()
        .map(|kv| (String::from_utf8(kv.key.to_vec()).unwrap(), kv))
        .collect()
}

/// Runs `backup restore` against the cluster. Returns its exit code, and all that it printed.
async fn undo(backup: &Backup, cluster: &Cluster, args: &[&str]) -> (i32, String) {
    let mut command = backup.command(&cluster.endpoints(), "restore", args);
    let output = command::output(command.arg("--yes")).await;
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    )
}

#[tokio::test]
async fn deleted_namespace_comes_back_alone_and_owners_first() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    // The names sort against the order of ownership. Pods fill more than one transaction.
    let pods = (0..200).map(|i| {
        (
            format!("/registry/pods/shop/web-{i}"),
            object(&format!("pod-{i}"), Some("set")),
        )
    });
    let mut own: BTreeMap<_, _> = pods.collect();
    own.extend([
        (NAMESPACE.into(), object("shop", None)),
        (
            "/registry/replicasets/shop/web".into(),
            object("set", Some("site")),
        ),
        (
            "/registry/shops.example/sites/shop/web".into(),
            object("site", None),
        ),
        (
            "/registry/secrets/shop/password".into(),
            "k8s:enc:aescbc:v1:key:bytes".into(),
        ),
        (
            "/registry/services/specs/shop/web".into(),
            object("service", None),
        ),
        (
            "/registry/services/endpoints/shop/web".into(),
            object("endpoints", None),
        ),
    ]);
    let mut foreign: Vec<_> = (0..300)
        .map(|i| format!("/registry/pods/aaa/web-{i}"))
        .collect();
    foreign.extend(
        [
            "pods/shop2/web",
            "pods/shop-2/web",
            "pods/other/shop",
            "namespaces/shop2",
            "minions/shop",
            "shops.example/shop/web",
            "health",
        ]
        .map(|key| format!("/registry/{key}")),
    );
    put_all(&clients, own.clone()).await;
    put_all(
        &clients,
        foreign.iter().map(|key| (key.clone(), object("old", None))),
    )
    .await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    let restore = async |more: &[&str]| {
        undo(
            &backup,
            &cluster,
            &[&["--kubernetes-namespace=shop"], more].concat(),
        )
        .await
    };
    let refused = async |more: &[&str], text: &str| {
        let (code, printed) = restore(more).await;
        assert!(code == 7 && printed.contains(text), "{code}: {printed}");
    };
    backup.reaches(txn(&mut clients, []).await.unwrap()).await;
    refused(&[], "the backup has no deletion of it").await;

    let began = put(&mut clients, NAMESPACE, terminating()).await;
    refused(&[], "still deleting").await;
    for key in own.keys().filter(|key| *key != NAMESPACE) {
        txn(&mut clients, [delete_op(key)]).await.unwrap();
    }
    put(&mut clients, NAMESPACE, terminating()).await;
    txn(&mut clients, [delete_op(NAMESPACE)]).await.unwrap();
    put_all(
        &clients,
        foreign.iter().map(|key| (key.clone(), object("new", None))),
    )
    .await;
    process.stop(&backup).await;
    refused(
        &[&format!("--rev={began}")],
        "had begun before that restore point",
    )
    .await;
    refused(
        &["--kubernetes-prefix=other"],
        "has no key \"/other/namespaces/shop\"",
    )
    .await;
    assert!(
        restore(&["--dry-run", "--show-values"])
            .await
            .1
            .contains(SECRET)
    );
    assert!(
        !restore(&["--dry-run", "--output=json"])
            .await
            .1
            .contains(SECRET)
    );

    let before = all_keys(&mut clients).await;
    let (code, printed) = restore(&["--delete-added"]).await;
    assert!(
        code == 0 && printed.contains(NAMESPACE) && !printed.contains(SECRET),
        "{code}: {printed}"
    );
    let mut after = all_keys(&mut clients).await;
    let restored: BTreeMap<_, _> = after
        .extract_if(.., |key, _| own.contains_key(key))
        .collect();
    assert_eq!(after, before);
    assert!(own.iter().all(|(key, value)| restored[key].value == *value));
    let revisions = |part: &'static str| {
        restored
            .iter()
            .filter(move |(key, _)| key.contains(part))
            .map(|(_, kv)| kv.mod_revision)
    };
    assert!(revisions("/sites/").max() < revisions("/replicasets/").min());
    assert!(revisions("/replicasets/").max() < revisions("/pods/").min());
    assert!(revisions("/pods/").max() < revisions("/secrets/").min());
    assert_eq!(revisions("/namespaces/").max(), revisions("/").max());
    assert!(
        restore(&["--delete-added"])
            .await
            .1
            .contains("0 keys would be written")
    );
}

#[tokio::test]
async fn namespace_comes_back_from_a_backup_that_ends_before_its_deletion() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    // An earlier namespace of this name is not meant.
    put(&mut clients, NAMESPACE, object("earlier", None)).await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    put(&mut clients, NAMESPACE, terminating()).await;
    txn(&mut clients, [delete_op(NAMESPACE)]).await.unwrap();
    put(&mut clients, NAMESPACE, object("shop", None)).await;
    let claim = json!({"metadata": {"uid": "claim"}, "spec": {"volumeName": "disk-1"}}).to_string();
    put(
        &mut clients,
        "/registry/persistentvolumeclaims/shop/data",
        claim,
    )
    .await;
    process.stop(&backup).await;
    let expected = all_keys(&mut clients).await;
    txn(&mut clients, expected.keys().map(delete_op))
        .await
        .unwrap();

    let (code, printed) = undo(&backup, &cluster, &["--kubernetes-namespace=shop"]).await;
    assert!(
        code == 0 && printed.contains("the volume disk-1 of"),
        "{printed}"
    );
    let restored = all_keys(&mut clients).await;
    assert!(
        expected
            .iter()
            .all(|(key, kv)| restored[key].value == kv.value)
    );
}

#[tokio::test]
async fn object_with_another_uid_is_deleted_before_the_old_one_returns() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    // The key, its old and new value, whether it is created again, and its version at the end.
    let cases = [
        (
            "replicasets/shop/recreated",
            object("old", None),
            object("new", None),
            true,
            1,
        ),
        (
            "replicasets/shop/updated",
            object("same", None),
            object("same", Some("owner")),
            false,
            3,
        ),
        (
            "replicasets/shop2/other",
            object("same", None),
            object("same", Some("owner")),
            false,
            3,
        ),
        (
            "replicasets/shop/encrypted",
            "k8s:enc:old".into(),
            "k8s:enc:new".into(),
            true,
            1,
        ),
        (
            "replicasets/shop/encrypted-update",
            "k8s:enc:old".into(),
            "k8s:enc:new".into(),
            false,
            3,
        ),
        (
            "replicasets/shop/no-object",
            "old".into(),
            "new".into(),
            true,
            2,
        ),
    ];
    let claim = "/registry/persistentvolumeclaims/shop/data";
    put(&mut clients, claim, object("old", None)).await;
    put_all(
        &clients,
        cases
            .iter()
            .map(|case| (format!("/registry/{}", case.0), case.1.clone())),
    )
    .await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    for (key, _, new, is_recreated, _) in &cases {
        if *is_recreated {
            txn(&mut clients, [delete_op(format!("/registry/{key}"))])
                .await
                .unwrap();
        }
        put(&mut clients, format!("/registry/{key}"), new.clone()).await;
    }
    put(&mut clients, claim, object("new", None)).await;

    let (code, printed) = undo(
        &backup,
        &cluster,
        &["--into-cluster", "--prefix=/registry/replicasets/shop"],
    )
    .await;
    assert!(
        code == 0 && printed.contains("also matches \"/registry/replicasets/shop2/other\""),
        "{printed}"
    );
    let (code, printed) = undo(
        &backup,
        &cluster,
        &["--into-cluster", "--prefix=/registry/"],
    )
    .await;
    assert!(
        code == 0 && printed.contains("its deletion could delete its volume"),
        "{printed}"
    );
    let restored = all_keys(&mut clients).await;
    for (key, old, _, _, version) in cases {
        let kv = &restored[&format!("/registry/{key}")];
        assert_eq!(
            (&kv.value[..], kv.version),
            (old.as_bytes(), version),
            "{key}"
        );
    }
    assert_eq!(restored[claim].value, object("new", None));

    let (code, printed) = undo(
        &backup,
        &cluster,
        &["--into-cluster", "--prefix=/mistyped/"],
    )
    .await;
    assert!(
        code == 7 && printed.contains("no key of that restore point"),
        "{printed}"
    );
}

#[tokio::test]
async fn volume_and_address_of_newer_objects_are_spared() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let service = |uid: &str, ip: &str, port: u16| {
        json!({"metadata": {"uid": uid}, "spec": {"clusterIPs": [ip], "ports": [{"nodePort": port}]}}).to_string()
    };
    let database = "/registry/shops.example/databases/shop/db";
    let saved = [
        (NAMESPACE, object("shop", None)),
        (database, object("old", None)),
        (
            "/registry/services/specs/shop/address",
            service("a", "10.0.0.7", 0),
        ),
        (
            "/registry/services/specs/shop/port",
            service("b", "10.0.0.8", 30080),
        ),
        (
            "/registry/services/specs/shop/headless",
            service("c", "None", 0),
        ),
    ];
    let point = put_all(
        &clients,
        saved.clone().map(|(key, value)| (key.to_owned(), value)),
    )
    .await;
    backup
        .follow(&cluster.endpoints(), &[])
        .await
        .stop(&backup)
        .await;
    txn(
        &mut clients,
        saved[1..].iter().map(|(key, _)| delete_op(*key)),
    )
    .await
    .unwrap();
    let claim = "/registry/persistentvolumeclaims/shop/data";
    let newer = [
        (database, object("new", None)),
        ("/registry/statefulsets/shop/db", object("set", Some("new"))),
        (claim, object("claim", Some("set"))),
        (
            "/registry/services/specs/other/web",
            service("d", "10.0.0.7", 30080),
        ),
        (
            "/registry/services/specs/other/headless",
            service("e", "None", 0),
        ),
    ];
    put_all(&clients, newer.map(|(key, value)| (key.to_owned(), value))).await;

    let before = all_keys(&mut clients).await;
    let rev = format!("--rev={point}");
    for selection in [
        "--kubernetes-namespace=shop",
        "--prefix=/registry/shops.example/",
    ] {
        let (code, printed) = undo(&backup, &cluster, &["--into-cluster", selection, &rev]).await;
        assert!(
            code == 7 && printed.contains(&format!("could delete \"{claim}\" and its volume")),
            "{printed}"
        );
        assert_eq!(all_keys(&mut clients).await, before);
    }

    put(&mut clients, claim, "k8s:enc:claim").await;
    assert!(
        undo(&backup, &cluster, &["--kubernetes-namespace=shop", &rev])
            .await
            .1
            .contains("and its volume")
    );
    let elsewhere = [
        "--into-cluster",
        "--prefix=/registry/",
        "--kubernetes-prefix=/other",
        &rev,
    ];
    assert!(
        undo(&backup, &cluster, &elsewhere)
            .await
            .1
            .contains("as --kubernetes-prefix")
    );

    // The operator has detached the claim.
    put(&mut clients, claim, object("claim", None)).await;
    let (code, printed) = undo(
        &backup,
        &cluster,
        &["--kubernetes-namespace=shop", &rev, "--delete-added"],
    )
    .await;
    assert!(
        code == 7
            && printed.contains("its address 10.0.0.7")
            && printed.contains("its node port 30080"),
        "{printed}"
    );
    let after = all_keys(&mut clients).await;
    let own: Vec<_> = after.keys().filter(|key| key.contains("/shop/")).collect();
    assert_eq!(
        own,
        [claim, "/registry/services/specs/shop/headless", database]
    );
    assert_eq!(after[database].value, object("old", None));
}

/// Regression: a compressed claim was deleted, and an object of a beta kind came before its owner.
#[tokio::test]
async fn each_format_is_understood_or_left_as_it_is() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let beta = protobuf(
        "resource.k8s.io/v1beta2",
        "ResourceClaim",
        "gpu",
        Some("pod"),
    );
    let unknown = |uid| frame(9, &protobuf("v1", "ConfigMap", uid, None));
    // Each of the first three owns the next one.
    let saved = [
        (
            "shops.example/sites/shop/web",
            compressed(object("site", None).as_bytes()),
        ),
        (
            "pods/shop/web",
            compressed(&protobuf("v1", "Pod", "pod", Some("site"))),
        ),
        ("resourceclaims/shop/gpu", beta),
        ("configmaps/shop/deleted", unknown("deleted")),
    ]
    .map(|(key, value)| (format!("/registry/{key}"), value));
    let mut revision = put(&mut clients, NAMESPACE, object("shop", None)).await;
    for (key, value) in saved.clone() {
        revision = put(&mut clients, key, value).await;
    }
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;

    txn(&mut clients, saved.iter().map(|(key, _)| delete_op(key)))
        .await
        .unwrap();
    let claim = protobuf("v1", "PersistentVolumeClaim", "claim", None);
    let added = [
        (
            "/registry/persistentvolumeclaims/shop/compressed",
            compressed(&claim),
        ),
        (
            "/registry/persistentvolumeclaims/shop/unknown",
            b"any bytes".to_vec(),
        ),
        ("/registry/configmaps/shop/added", unknown("added")),
    ];
    for (key, value) in added.clone() {
        put(&mut clients, key, value).await;
    }
    let point = format!("--rev={revision}");
    let args = ["--kubernetes-namespace=shop", "--delete-added", &point];
    let (code, printed) = undo(&backup, &cluster, &args).await;
    assert!(
        code == 7 && printed.contains("objects that are left out: 2"),
        "{printed}"
    );

    let keys = all_keys(&mut clients).await;
    assert!(
        added.iter().all(|(key, _)| keys.contains_key(*key)),
        "{printed}"
    );
    assert!(!keys.contains_key(&saved[3].0));
    let revisions = saved[..3].iter().map(|(key, _)| keys[key].mod_revision);
    assert!(revisions.is_sorted_by(|owner, dependent| owner < dependent));
}

/// Regression: the owner at the top was deleted, and the garbage collector took the claim with it.
#[tokio::test]
async fn owner_of_a_claim_is_not_deleted_behind_an_unreadable_object() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let revision = put(&mut clients, NAMESPACE, object("shop", None)).await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;

    let top = "/registry/shops.example/databases/shop/main";
    put(&mut clients, top, object("top", None)).await;
    let claim = "/registry/persistentvolumeclaims/shop/data";
    put(&mut clients, claim, object("claim", Some("set"))).await;
    let set = "/registry/statefulsets/shop/main";
    put(&mut clients, set, b"\x1f\x8b any future format".to_vec()).await;
    let point = format!("--rev={revision}");
    for selection in [
        &["--kubernetes-namespace=shop"][..],
        &["--prefix=/registry/", "--into-cluster"],
    ] {
        let args = [selection, &["--delete-added", &point]].concat();
        let (code, printed) = undo(&backup, &cluster, &args).await;
        let keys = all_keys(&mut clients).await;
        assert!(code == 7 && keys.len() == 4, "{printed}");
    }

    // An encrypted claim may have an owner outside of its namespace.
    txn(&mut clients, [top, set].map(delete_op)).await.unwrap();
    put(&mut clients, claim, "k8s:enc:aescbc:v1:key:any").await;
    let tenant = "/registry/shops.example/tenants/first";
    put(&mut clients, tenant, object("tenant", None)).await;
    let args = [
        "--prefix=/registry/",
        "--into-cluster",
        "--delete-added",
        &point,
    ];
    let (code, printed) = undo(&backup, &cluster, &args).await;
    assert!(
        code == 7 && all_keys(&mut clients).await.contains_key(tenant),
        "{printed}"
    );
}

/// Regression: the owner outside of the namespace was not found, so any secret counted as that.
#[tokio::test]
async fn encrypted_secret_is_deleted_beside_a_claim_whose_owners_are_known() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    let mut clients = cluster.clients().await;
    let tenant = "/registry/shops.example/tenants/first";
    put(&mut clients, tenant, object("tenant", None)).await;
    let claim = "/registry/persistentvolumeclaims/shop/data";
    put(&mut clients, claim, object("claim", Some("tenant"))).await;
    let revision = put(&mut clients, NAMESPACE, object("shop", None)).await;
    let process = backup.follow(&cluster.endpoints(), &[]).await;
    process.stop(&backup).await;

    let secret = "/registry/secrets/shop/added";
    put(&mut clients, secret, "k8s:enc:aescbc:v1:key:any").await;
    let point = format!("--rev={revision}");
    let args = ["--kubernetes-namespace=shop", "--delete-added", &point];
    let (code, printed) = undo(&backup, &cluster, &args).await;
    assert_eq!(code, 0, "{printed}");
    assert!(!all_keys(&mut clients).await.contains_key(secret));
}
