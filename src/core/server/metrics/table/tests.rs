//! Tests of the names and values in the text for Prometheus.

use super::*;
use crate::metrics::CallKind;

fn metrics(extensive: bool) -> Metrics {
    let method = |service: &str, name: &str, kind| GrpcMethod {
        service: service.to_owned(),
        name: name.to_owned(),
        kind,
    };
    let methods = [
        method("etcdserverpb.KV", "Put", CallKind::Unary),
        method("etcdserverpb.Watch", "Watch", CallKind::BidiStream),
        method(
            "etcdserverpb.Maintenance",
            "Snapshot",
            CallKind::ServerStream,
        ),
    ];
    Metrics::new(&methods, extensive)
}

#[test]
fn metrics_have_etcd_names() {
    let metrics = metrics(false);
    metrics.has_leader.set(1);
    metrics.put.inc();
    metrics.set_member_id(0x8e9e_05c5_2164_694d);
    metrics.set_cluster_version("3.0");
    metrics.set_cluster_version("3.7");
    metrics.wal_fsync_duration.observe(0.003);
    let text = metrics.render();
    for line in [
        "etcd_server_has_leader 1",
        "etcd_mvcc_put_total 1",
        "# TYPE etcd_mvcc_put_total counter",
        "# TYPE etcd_server_proposals_committed_total gauge",
        "etcd_server_id{server_id=\"8e9e05c52164694d\"} 1",
        "etcd_server_version{server_version=\"3.7.5\"} 1",
        "etcd_cluster_version{cluster_version=\"3.7\"} 1",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 0",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 1",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"} 1",
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 1",
        "etcd_disk_wal_fsync_duration_seconds_count 1",
        "etcd_debugging_mvcc_compact_revision -1",
    ] {
        assert!(
            text.lines().any(|found| found == line),
            "{line} is missing in\n{text}"
        );
    }
    assert!(!text.contains("cluster_version=\"3.0\""));
}

#[test]
fn process_metrics_are_present() {
    let text = metrics(false).render();
    let value = |name: &str| -> f64 {
        let line = text
            .lines()
            .find(|line| line.starts_with(&format!("{name} ")))
            .unwrap_or_else(|| panic!("{name} is missing"));
        line.rsplit(' ').next().unwrap().parse().unwrap()
    };
    assert!(value("process_resident_memory_bytes") > 100_000.0);
    assert!(value("process_virtual_memory_bytes") > value("process_resident_memory_bytes"));
    assert!(value("process_open_fds") >= 3.0);
    assert!(value("process_start_time_seconds") > 1_700_000_000.0);
    assert!(value("process_cpu_seconds_total") >= 0.0);
    assert!(value("process_max_fds") >= value("process_open_fds"));
    assert_eq!(value("os_fd_limit"), value("process_max_fds"));
    assert_eq!(value("os_fd_used"), value("process_open_fds"));
}

#[test]
fn grpc_methods_are_present_before_the_first_call() {
    let metrics = metrics(false);
    let put = metrics.grpc.of("/etcdserverpb.KV/Put");
    put.started.inc();
    put.handled(5).inc();
    let text = metrics.render();
    for line in [
        "grpc_server_started_total{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 1",
        "grpc_server_handled_total{grpc_code=\"NotFound\",grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 1",
        "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 0",
        "grpc_server_msg_sent_total{grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\",grpc_type=\"bidi_stream\"} 0",
        "grpc_server_msg_received_total{grpc_method=\"Snapshot\",grpc_service=\"etcdserverpb.Maintenance\",grpc_type=\"server_stream\"} 0",
    ] {
        assert!(
            text.lines().any(|found| found == line),
            "{line} is missing in\n{text}"
        );
    }
    assert!(!text.contains("grpc_server_handling_seconds"));
    assert!(metrics.grpc.find("/etcdserverpb.KV/Nope").is_none());
}

#[test]
fn call_latencies_are_measured_with_extensive_metrics() {
    let metrics = metrics(true);
    metrics
        .grpc
        .of("/etcdserverpb.KV/Put")
        .handling_seconds
        .as_ref()
        .unwrap()
        .observe(0.1);
    assert!(
        metrics
            .render()
            .contains("grpc_server_handling_seconds_count{grpc_method=\"Put\"")
    );
}
