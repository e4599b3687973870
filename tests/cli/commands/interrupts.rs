//! Long commands that are interrupted and resumed, and commands that wait for other clients.

use super::{WITHIN, bash, run, terminal::Terminal};
use crate::common::{Cluster, wait_until};

const WRITE_INPUT: &str = r#"printf '{"key":"k%s","value":"v"}\n' {100..399} >in"#;

#[tokio::test]
async fn export_resumes_at_its_revision() {
    let cluster = Cluster::single().await;
    run(&cluster, &format!("{WRITE_INPUT}; quorate import in")).await;
    let mut terminal = Terminal::start(&cluster, 80, "exec quorate export --file out --rate 1");
    terminal.expect("/300 keys").await;
    terminal.press("\x03").await;
    terminal.expect("Continue with --resume.").await;
    assert_eq!(terminal.exit_code().await, Some(130));
    assert_eq!(run(&cluster, "ls out*; quorate del k399; printf torn >>out.partial").await, "out.partial\nout.resume\n1\n");
    let public = "chmod 644 out.partial; quorate export --file out --resume 2>&1; chmod 600 out.partial";
    assert!(run(&cluster, public).await.contains("not a private file"));
    assert!(run(&cluster, "quorate export k1 --file out --resume").await.contains("another cluster, prefix or revision"));
    let resumed = run(&cluster, "quorate export --file out --resume; cmp in out; ls out*").await;
    assert_eq!(resumed, "Exported 300 keys at revision 6\nout\n");
}

#[tokio::test]
async fn killed_import_resumes_and_writes_no_key_twice() {
    let cluster = Cluster::single().await;
    let mut import = bash(&cluster, &format!("{WRITE_INPUT}; exec quorate import in --rate 1")).spawn().unwrap();
    assert_eq!(run(&cluster, "quorate wait k100").await, "");
    import.kill().await.unwrap();
    assert_eq!(run(&cluster, "quorate get k399").await, "");
    // The last write of the killed process may still arrive and cause a conflict.
    wait_until(WITHIN, "the import ends", async || run(&cluster, "quorate import in").await.starts_with("Wrote")).await;
    let versions = run(&cluster, "quorate export | cmp - in; quorate get k --prefix -o plain | cut -f3 | uniq").await;
    assert_eq!(versions, "1\n");
}

#[tokio::test]
async fn diff_compares_two_clusters() {
    let (old, new) = tokio::join!(Cluster::single(), Cluster::single());
    run(&old, "quorate put a 1; quorate put same 1").await;
    run(&new, "quorate put same 1; quorate put z 1").await;
    let line = format!("quorate diff --from-endpoints {} --exit-code", old.endpoints()[0]);
    assert_eq!(run(&new, &line).await, "removed a\n-1\nadded z\n+1\n? 7\n");
}
