//! The commands as a user sees them: their output, help and completion.
//!
//! Each file in `transcripts/` is run against a new server. A line after `$ ` is a command for
//! bash. Below it are its standard output, its standard error after `! `, and an exit code other
//! than 0 after `? `. With `QUORATE_TEST_RECORD=1` the files are rewritten; review the difference.

mod interrupts;
mod times;

use std::{env, fs, path::Path};

use quorate_values::key_files::marks;

use crate::common::{Cluster, shell::run};

macro_rules! transcripts {
    ($($name:ident),*) => {$(
        #[tokio::test]
        async fn $name() {
            replay(stringify!($name)).await;
        }
    )*};
}

transcripts!(
    alarm,
    apply,
    auth,
    cas,
    compaction,
    completion,
    connecting,
    context,
    cp,
    defrag,
    del,
    diff,
    edit,
    elect,
    endpoint,
    export,
    find,
    get,
    help,
    ignored_input,
    import,
    import_formats,
    install,
    lease,
    lock,
    log,
    ls,
    member,
    move_leader,
    mv,
    output,
    put,
    quota,
    role,
    saved_files,
    script,
    snapshot,
    tree,
    txn,
    user,
    wait,
    watch
);

async fn replay(name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/cli/commands/transcripts/{name}.txt"));
    let cluster = Cluster::single().await;
    let expected = fs::read_to_string(&path).unwrap();
    let mut actual = String::new();
    let random =
        regex::Regex::new(r"\b[0-9a-f]{13,16}\b|/\S+/quorate-edit-\w+|127.0.0.1:\d{5}").unwrap();
    let time = regex::Regex::new(r"(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d\.\d{3}Z?").unwrap();
    for line in expected.lines().filter_map(|line| line.strip_prefix("$ ")) {
        // The marks of an export are white space, which editors would remove from a transcript.
        let output = run(&cluster, line).await;
        let output = output.replace(marks::END, "").replace(marks::BEGIN, "");
        let output = time.replace_all(&output, "<time>");
        actual += &format!("$ {line}\n{}", random.replace_all(&output, "<random>"));
    }
    if env::var_os("QUORATE_TEST_RECORD").is_some() {
        return fs::write(path, actual).unwrap();
    }
    assert!(
        actual == expected,
        "{name}:\n{}",
        similar::TextDiff::from_lines(&expected, &actual).unified_diff()
    );
}
