//! Walks the catalog of commands with empty arguments. `walk.py` has the rules.

use std::process::Stdio;

use tokio::process::Command;

use crate::programs::require;

/// The namespaces keep the default port private, and end all processes with the script.
#[tokio::test]
async fn no_empty_argument_changes_a_cluster_or_reaches_another() {
    ["python3", "unshare", "ip"].into_iter().for_each(require);
    let home = tempfile::tempdir().unwrap();
    let output = Command::new("unshare")
        .args(["--map-root-user", "--net", "--pid", "--kill-child"])
        .args(["--mount-proc", "python3"])
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/external/empty_arguments/walk.py"
        ))
        .arg(env!("CARGO_BIN_EXE_quorate"))
        .current_dir(home.path())
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}
