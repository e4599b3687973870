//! Members of both kinds have the same data, and a difference is found.

use std::process::Output;

use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{
        CompactionRequest, DeleteRangeRequest, RangeRequest, RequestOp, TxnRequest,
        request_op::Request,
    },
};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::{etcd, hashes, migrate, one_beside_two, quorate};
use crate::etcd::runbooks::as_root;
use crate::{
    common::{
        Clients, Cluster, Member,
        auth::{self, with_token},
        command, header_revision, http,
        http_1_proxy::cluster_behind_proxies,
        migration::write_randomly,
        put,
        storage::put_op,
        tls::{self},
        wait_until,
    },
    conformance::{driver::Driver, modes::Mode},
    programs::ETCD_RELEASES,
};

/// Regression: etcd answered with the hash from before the compaction, so nothing was compared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hashes_are_compared_after_a_compaction_at_the_last_revision() {
    let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    clients.kv.put(auth::put("k")).await.unwrap();
    clients
        .kv
        .compact(CompactionRequest {
            revision: 2,
            physical: true,
        })
        .await
        .unwrap();
    hashes(&cluster.members, 0).await;
    cluster.members[0].terminate().await;
    cluster.members[0].restart().await;
    let (_, report) = migrate(&cluster.members[0], &["check"]).await;
    assert!(report.contains("3 voters agree at revision 2"), "{report}");
}

/// Regression: the hashes were compared at the lowest revision. The difference is etcd's
/// issue 18667.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_a_member_that_lacks_the_last_revision() {
    let cluster = Cluster::start_with(&etcd(ETCD_RELEASES[1]).await, 3, &[]).await;
    let mut clients = cluster.clients().await;
    write_randomly(&mut clients, 1, 300).await;
    let compacted = Request::RequestRange(RangeRequest {
        revision: 2,
        ..auth::range("k", "")
    });
    clients
        .kv
        .txn(txn(vec![op(put_op("z", "v")), op(compacted)]))
        .await
        .unwrap_err();
    hashes(&cluster.members, 0).await;
    let Output { status, stdout, .. } = command::output(&mut command::quorate(
        &cluster.endpoints(),
        &["migrate", "check"],
    ))
    .await;
    assert!(
        status.code() == Some(2)
            && String::from_utf8(stdout)
                .unwrap()
                .contains("m1 lacks a revision")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_v2_keys() {
    let cluster = Cluster::start_with(&etcd(ETCD_RELEASES[0]).await, 1, &["--enable-v2"]).await;
    let endpoint = cluster.members[0].endpoint();
    let check = async || {
        command::output(&mut tls::quorate(&[
            "migrate",
            "check",
            "--endpoints",
            &endpoint,
        ]))
        .await
    };
    assert_eq!(check().await.status.code(), Some(1));
    let request = ::http::Request::put("/v2/keys/old?value=1")
        .header("host", "localhost")
        .body(String::new())
        .unwrap();
    assert!(http::send(&endpoint, request).await.status().is_success());
    let Output { status, stdout, .. } = check().await;
    assert!(
        status.code() == Some(2) && String::from_utf8(stdout).unwrap().contains("such as /old")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generated_requests_have_the_same_effect_on_both_kinds() {
    for (seed, release) in (1..).zip(ETCD_RELEASES) {
        for (mode, via) in [Mode::Kv, Mode::Txn, Mode::Lease, Mode::Auth]
            .into_iter()
            .flat_map(|mode| [(mode, 0), (mode, 1)])
        {
            let cluster = one_beside_two(release).await;
            let mut driver = Driver::new(seed, &cluster.members[via], None).await;
            driver.draw.has_unknown_sorts = release != ETCD_RELEASES[0];
            driver.run(mode, 200).await;
            // Up to 3.6, the member of etcd that was asked may differ from all others (etcd's issue
            // 18667).
            let compared = [0, 2, 1]
                .into_iter()
                .take(if via == 1 && release != ETCD_RELEASES[2] {
                    2
                } else {
                    3
                });
            let hashes = hashes(compared.map(|i| &cluster.members[i]), 0).await;
            assert!(
                hashes.iter().all(|hash| *hash == hashes[0]),
                "{mode:?} through member {via}: {hashes:?}"
            );
        }
    }
}

fn op(request: Request) -> RequestOp {
    RequestOp {
        request: Some(request),
    }
}

fn txn(success: Vec<RequestOp>) -> TxnRequest {
    TxnRequest {
        success,
        ..TxnRequest::default()
    }
}

fn delete(key: &str, range_end: &str) -> DeleteRangeRequest {
    DeleteRangeRequest {
        key: key.to_owned().into(),
        range_end: range_end.to_owned().into(),
        prev_kv: false,
    }
}

/// Regression: each of these requests made the member differ, or stop.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unusual_requests_have_the_same_effect_on_both_kinds() {
    for (seed, release) in (1..).zip(ETCD_RELEASES) {
        let cluster = one_beside_two(release).await;
        let agree = async |revision| {
            hashes(&cluster.members, revision)
                .await
                .windows(2)
                .all(|pair| pair[0] == pair[1])
        };
        let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
        let deep = (0..100).fold(txn(vec![op(put_op("deep", "v"))]), |inner, _| {
            txn(vec![op(Request::RequestTxn(inner))])
        });
        // The response is too deep for our client.
        drop(clients.kv.txn(deep).await);
        assert_eq!(
            cluster
                .clients()
                .await
                .kv
                .range(auth::range("deep", ""))
                .await
                .unwrap()
                .into_inner()
                .count,
            1
        );

        clients
            .kv
            .compact(CompactionRequest {
                revision: 2,
                physical: true,
            })
            .await
            .unwrap();
        clients.kv.delete_range(delete("a", "z")).await.unwrap();
        clients
            .kv
            .compact(CompactionRequest {
                revision: 3,
                physical: true,
            })
            .await
            .unwrap();
        clients.kv.put(auth::put("k")).await.unwrap();
        wait_until("all have the same hash of the compaction", async || {
            agree(3).await
        })
        .await;

        // Reversed ranges, with grants that give etcd's tree many shapes.
        let mut random = StdRng::seed_from_u64(seed);
        let letters = ('b'..='z').map(String::from).collect::<Vec<_>>();
        auth::enable(&mut clients, &[(Type::Write, "a", "")]).await;
        let root = auth::log_in(&mut clients, "root").await;
        let mut outcomes = std::collections::BTreeSet::new();
        for _ in 0..11 {
            let start = random.random_range(0..22);
            let grant = auth::grant(
                "r",
                Type::Write,
                &letters[start],
                &letters[start + random.random_range(1..4)],
            );
            clients
                .auth
                .role_grant_permission(with_token(&root, grant))
                .await
                .unwrap();
            let alice = auth::log_in(&mut clients, "alice").await;
            for _ in 0..25 {
                let start = random.random_range(1..25);
                let reversed = op(Request::RequestDeleteRange(delete(
                    &letters[start],
                    &letters[random.random_range(0..start)],
                )));
                outcomes.insert(
                    clients
                        .kv
                        .txn(with_token(
                            &alice,
                            txn(vec![op(put_op("a", "v")), reversed]),
                        ))
                        .await
                        .is_ok(),
                );
            }
        }
        assert!(outcomes.len() == 2 && agree(0).await);
    }
}

/// Regression: etcd never had the member's revision, so no hash was compared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_that_is_ahead_stops_itself_without_an_alarm() {
    let mut cluster = one_beside_two(ETCD_RELEASES[2]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    auth::enable(&mut clients, &[(Type::Write, "right-key", "")]).await;
    // The member's copy of the grant is falsified while the data is in etcd's file, which has no
    // checksums.
    let member = &mut cluster.members[0];
    as_root(member).await;
    member.terminate().await;
    let etcd = etcd(ETCD_RELEASES[2]).await;
    let path = member.data_dir.join("member/snap/db");
    member.swap(&etcd, &quorate());
    let database = std::fs::read(&path).unwrap();
    std::fs::write(
        path,
        regex::bytes::Regex::new("right-key")
            .unwrap()
            .replace_all(&database, b"wrong-key"),
    )
    .unwrap();
    member.set_command(quorate().and(&["--compact-hash-check-time=1s"]));
    member.restart().await;
    let (code, report) = migrate(member, &["status"]).await;
    assert!(
        code == 2 && report.contains(r#"role "r" differs between m2, m3 and m1"#),
        "{report}"
    );
    let alice = auth::log_in(&mut clients, "alice").await;
    let root = auth::log_in(&mut clients, "root").await;
    assert_eq!(
        auth::refused(
            clients
                .kv
                .put(with_token(&alice, auth::put("wrong-key")))
                .await
        ),
        auth::DENIED
    );
    clients
        .kv
        .put(with_token(&root, auth::put("k")))
        .await
        .unwrap();
    wait_until("the member stops serving", async || {
        member.log_text().contains("this member is damaged")
    })
    .await;
    wait_until("etcd accepts writes", async || {
        clients
            .kv
            .put(with_token(&root, auth::put("k")))
            .await
            .is_ok()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_finds_a_proxy_before_the_peer_ports() {
    for release in ETCD_RELEASES {
        let mut cluster = cluster_behind_proxies(&etcd(release).await).await;
        cluster.members.iter_mut().for_each(Member::start);
        cluster.all_ready().await.unwrap();
        let (code, report) = migrate(&cluster.members[0], &["check"]).await;
        assert!(
            code == 2 && report.contains("leads through a proxy for HTTP"),
            "{report}"
        );
    }
}

/// etcd's hash of a store without keys includes the records that it has not deleted yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_without_keys_is_no_damage() {
    let slow = [
        "--compaction-batch-limit=10",
        "--compaction-sleep-interval=200s",
    ];
    let mut cluster = Cluster::start_with(&etcd(ETCD_RELEASES[2]).await.and(&slow), 3, &[]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    for i in 0..50 {
        put(&mut clients, format!("k{i}"), "v").await;
    }
    let delete = DeleteRangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        prev_kv: false,
    };
    let revision = header_revision(
        &clients
            .kv
            .delete_range(delete)
            .await
            .unwrap()
            .get_ref()
            .header,
    );
    clients
        .kv
        .compact(CompactionRequest {
            revision,
            physical: false,
        })
        .await
        .unwrap();

    // A member compares its data before it serves clients.
    cluster.members[0].kill();
    cluster.members[0].set_command(quorate().and(&["--feature-gates=InitialCorruptCheck=true"]));
    cluster.members[0].restart().await;
    let (_, report) = migrate(&cluster.members[0], &["status"]).await;
    assert!(
        report.contains("until its compaction has ended"),
        "{report}"
    );
}

/// etcd hashes such a store as if it had no keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn store_whose_keys_were_all_just_replaced_is_no_damage() {
    let mut cluster = Cluster::start_with(&etcd(ETCD_RELEASES[2]).await, 3, &[]).await;
    let mut clients = Clients::to(&cluster.members[1].endpoint()).await;
    let revision = put(&mut clients, "k", "old").await;
    let compaction = CompactionRequest {
        revision,
        physical: true,
    };
    clients.kv.compact(compaction).await.unwrap();
    let delete_all = Request::RequestDeleteRange(delete("k", "\0"));
    let replacement = txn(vec![op(delete_all), op(put_op("k", "new"))]);
    clients.kv.txn(replacement).await.unwrap();

    // A member that finds a difference does not become ready.
    cluster.members[0].kill();
    cluster.members[0].set_command(quorate().and(&["--feature-gates=InitialCorruptCheck=true"]));
    cluster.members[0].restart().await;
}
