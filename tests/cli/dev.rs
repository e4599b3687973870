//! `quorate dev`.

use std::{net::TcpListener, path::Path};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use crate::common::{
    command::{Running, output, quorate, stdout},
    free_ports, wait_until,
};

fn dev(ports: &[u16], temporary: &Path) -> Command {
    let ports: Vec<_> = ports.iter().map(u16::to_string).collect();
    let mut command = quorate(&[], &["dev"]);
    command.arg(format!("--client-ports={}", ports[..3].join(",")));
    command.arg(format!("--peer-ports={}", ports[3..].join(",")));
    command.env("TMPDIR", temporary);
    command
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
async fn cluster_with_tls_serves_restarts_a_member_and_cleans_up() {
    let dir = tempfile::tempdir().unwrap();
    let mut running = Running::start(dev(&free_ports(6), dir.path()).arg("--tls"));
    let mut lines = running.lines(8).await;
    let mut list = quorate(
        &[],
        &[
            "member",
            "list",
            "--command-timeout=1m",
            "--dial-timeout=1m",
        ],
    );
    for line in lines.split_off(4) {
        let words = shlex::split(&line).unwrap();
        list.envs(words[1].split_once('='));
    }
    assert_eq!(stdout(&mut list).await.matches("started").count(), 3);

    let pid_in = |line: &str| line.rsplit(' ').next().unwrap().parse::<i32>().unwrap();
    kill_process(Pid::from_raw(pid_in(&lines[0])).unwrap(), Signal::KILL).unwrap();
    lines[0] = running.lines(2).await.remove(1);
    let runs = |line: &String| Path::new(&format!("/proc/{}", pid_in(line))).exists();
    assert!(lines[..3].iter().all(runs));

    running.signal(Signal::INT);
    assert_eq!(running.finish().await.1, Some(0));
    assert!(!lines[..3].iter().any(runs));
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn last_member_can_be_a_witness() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports(6);
    let mut running = Running::start(dev(&ports, dir.path()).arg("--witness"));
    let lines = running.lines(5).await;
    assert!(lines[2].starts_with("m3  witness"), "{lines:?}");
    assert!(!lines[4].contains(&ports[2].to_string()), "{lines:?}");
    let endpoints = [format!("127.0.0.1:{}", ports[0])];
    wait_until("the status shows the witness", async || {
        let status = output(&mut quorate(&endpoints, &["status"])).await;
        String::from_utf8_lossy(&status.stdout).contains("\twitness\t")
    })
    .await;
    running.signal(Signal::INT);
    assert_eq!(running.finish().await.1, Some(0));
}

#[tokio::test]
async fn taken_port_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports(6);
    let _taken = TcpListener::bind(("127.0.0.1", ports[1])).unwrap();
    let done = output(&mut dev(&ports, dir.path())).await;
    let stderr = String::from_utf8(done.stderr).unwrap();
    assert!(
        stderr.contains("m2 has failed") && stderr.contains("in use"),
        "{stderr}"
    );
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}
