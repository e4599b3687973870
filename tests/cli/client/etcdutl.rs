//!  `etcdutl completion`.

use crate::common::command::{quorate, stdout};

#[tokio::test]
async fn completion_offers_the_commands_of_etcdutl() {
    assert!(
        stdout(&mut quorate(&[], &["etcdutl", "completion", "bash"]))
            .await
            .contains("_etcdutl etcdutl")
    );
    assert_eq!(
        stdout(&mut quorate(
            &[],
            &["etcdutl", "__complete", "etcdutl hashk"]
        ))
        .await,
        "hashkv\n"
    );
}
