//! What `quorate serve` shows at its first start on a terminal.

use super::Terminal;
use crate::common::{Cluster, ServerCommand, shell::run};

const CERTIFICATE: &str = "--cert-file='my certs/member-localhost.pem' \
    --key-file='my certs/member-localhost.key'";

#[tokio::test]
async fn suggested_command_works() {
    let mutual = format!("{CERTIFICATE} --trusted-ca-file='my certs/ca.pem'");
    for (scheme, flags) in [
        ("http", ""),
        ("https", "--auto-tls"),
        ("https", CERTIFICATE),
        ("https", mutual.as_str()),
    ] {
        let cluster = Cluster::prepare(&ServerCommand::under_test(), 1, &[]);
        run(&cluster, "quorate cert init localhost --dir 'my certs'").await;
        let url = format!("{scheme}://{}", cluster.members[0].endpoint());
        let line = format!(
            "exec quorate serve --listen-client-urls={url} --advertise-client-urls={url} \
             --listen-peer-urls=http://127.0.0.1:0 {flags}"
        );
        let mut terminal = Terminal::start(&cluster, 80, &line);
        let log = terminal.expect("Quorate is ready").await;
        assert!(log.contains("ready to serve client requests"), "{log}");
        assert!(!log.contains("cannot campaign"), "{log}");
        terminal.expect(&url).await;
        terminal.expect("/default.etcd\n").await;
        terminal.expect("another terminal:\n").await;
        let command = terminal.expect("\n").await;
        let elsewhere = format!("unset ETCDCTL_ENDPOINTS; cd /; {command}");
        assert_eq!(run(&cluster, &elsewhere).await, "OK\n", "{command}");
        terminal.press("\x03").await;
        assert_eq!(terminal.exit_code().await, Some(0));
    }
}
