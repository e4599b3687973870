//! Long commands that are interrupted and resumed, and commands that wait for other clients.

use crate::common::{
    Cluster,
    shell::{WRITE_INPUT, bash, run},
    wait_until,
};

#[tokio::test]
async fn killed_import_resumes_and_writes_no_key_twice() {
    let cluster = Cluster::single().await;
    let mut import = bash(
        &cluster,
        &format!("{WRITE_INPUT}; exec quorate import in --rate 1"),
    )
    .spawn()
    .unwrap();
    assert_eq!(run(&cluster, "quorate wait k100").await, "");
    import.kill().await.unwrap();
    assert_eq!(run(&cluster, "quorate get k399").await, "");
    // The last write of the killed process may still arrive and cause a conflict.
    wait_until("the import ends", async || {
        run(&cluster, "quorate import in")
            .await
            .starts_with("Wrote")
    })
    .await;
    let versions = run(
        &cluster,
        "quorate export | tr -d '[:blank:]' | cmp - in; quorate get k --prefix -o plain | cut -f3 | uniq",
    )
    .await;
    assert_eq!(versions, "1\n");
}

#[tokio::test]
async fn diff_compares_two_clusters() {
    let (old, new) = tokio::join!(Cluster::single(), Cluster::single());
    run(&old, "quorate put a 1; quorate put same 1").await;
    run(&new, "quorate put same 1; quorate put z 1").await;
    let line = format!(
        "quorate diff --from-endpoints {} --exit-code",
        old.endpoints()[0]
    );
    assert_eq!(run(&new, &line).await, "removed a\n-1\nadded z\n+1\n? 7\n");
}
