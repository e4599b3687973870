//! Counts the instructions and allocations of a request with Valgrind, so that the server stays
//! fast.
//!
//! Unlike times, these hardly vary. They are those of the build of `.ci/run`, in the tasks of
//! connections and in the threads "raft" and "apply". The thread "flush" is left out, because its
//! work depends on the time.

use std::{env, fs};

use crate::{
    common::{Cluster, ServerCommand, shell::run},
    programs::valgrind,
};

/// The loads, each with its instructions and allocations per request. If a change needs more for a
/// good reason, or needs fewer, commit the new values.
const COSTS: [(&str, [f64; 2]); 4] = [
    (
        "range --key-space-size 1000 --key-space-prefix=",
        [71_800.0, 15.4],
    ),
    ("put --val-size 256 --no-prefix", [110_500.0, 33.3]),
    (
        "txn --txn-ops 10 --val-size 256 --key-space-size 10 --sequential-keys --no-prefix",
        [233_700.0, 78.6],
    ),
    ("lease --ttl 3600", [65_500.0, 21.1]),
];
/// The variables that `.ci/run` sets for cargo. With others, less is inlined.
const BUILD_SETTINGS: [(&str, &str); 2] = [
    ("CARGO_INCREMENTAL", "0"),
    ("CARGO_PROFILE_DEV_CODEGEN_UNITS", "1"),
];
const TOLERANCE: f64 = 0.05;
/// The functions that allocate.
const ALLOCATING: [&str; 3] = [
    "::__rust_alloc",
    "::__rust_alloc_zeroed",
    "::__rust_realloc",
];
const REQUESTS: u32 = 400;
/// None of them may call another: Valgrind would stop counting there.
const MEASURED_FUNCTIONS: [&str; 3] = [
    "*::WithCalls<*>>::run_turn",
    "*::NodeLoop>::turn",
    "*::ApplyLoop>::do_task",
];

#[tokio::test]
#[ignore = "Valgrind needs the cores to itself; `.ci/run` runs it alone"]
async fn requests_cost_what_is_committed() {
    const {
        assert!(
            cfg!(debug_assertions),
            "the values are those of the debug build"
        );
    };
    for (variable, value) in BUILD_SETTINGS {
        assert!(
            env::var(variable).is_ok_and(|found| found == value),
            "the values are those of a build with {variable}={value}"
        );
    }
    assert_eq!(
        env::consts::ARCH,
        "x86_64",
        "the values are those of x86-64"
    );
    // After a restart, all keys are read from the disk.
    let mut cluster = Cluster::start_with(&ServerCommand::under_test(), 1, &[]).await;
    run(&cluster, "quorate bench load --no-prefix --total 1000 --val-size 256 --clients 100 --endpoints $ETCDCTL_ENDPOINTS").await;
    cluster.members[0].terminate().await;
    let counts = cluster.dir().join("counts");
    // Valgrind has less address space than the server would reserve for its file.
    let mut words = ["sh", "-c", "ulimit -v 30000000; exec \"$@\"", "sh"]
        .map(String::from)
        .to_vec();
    words.extend([
        valgrind().await.display().to_string(),
        format!("--callgrind-out-file={}", counts.display()),
    ]);
    // A benchmark reads the metrics before and after its requests.
    words.extend(
        [
            "--tool=callgrind",
            "--compress-strings=no",
            "--compress-pos=no",
            "--dump-instr=yes",
            "--dump-line=no",
            "--dump-before=*::Metrics>::render",
        ]
        .map(String::from),
    );
    words.extend(MEASURED_FUNCTIONS.map(|function| format!("--toggle-collect={function}")));
    cluster.members[0].wrap_command(words);
    cluster.members[0].restart().await;

    let mut found = Vec::new();
    for (number, (load, _)) in (1..).zip(COSTS) {
        run(
            &cluster,
            &format!("quorate bench {load} --total {REQUESTS} --timeout 1m --dial-timeout 1m --endpoints $ETCDCTL_ENDPOINTS"),
        )
        .await;
        let dump = fs::read_to_string(counts.with_extension((2 * number).to_string())).unwrap();
        let total: f64 = dump
            .lines()
            .find_map(|line| {
                line.strip_prefix("totals: ")?
                    .split(' ')
                    .next()?
                    .parse()
                    .ok()
            })
            .unwrap();
        found.push((
            load,
            [total, allocations(&dump)].map(|count| count / f64::from(REQUESTS)),
        ));
    }
    println!("now: {found:.1?}");
    let mut pairs = found
        .iter()
        .zip(COSTS)
        .flat_map(|((_, now), (_, before))| now.iter().zip(before));
    assert!(pairs.all(|(now, before)| (now / before - 1.0).abs() <= TOLERANCE));
}

/// Counts the allocations in a file of callgrind: how often the first instruction of each allocating
/// function has run. The numbers of calls would include those outside of the measured functions.
fn allocations(dump: &str) -> f64 {
    let of_function = |block: &str| {
        let name = block.lines().next()?;
        ALLOCATING.iter().find(|end| name.ends_with(*end))?;
        // Each instruction has a line with its address and its count, in the order of the addresses.
        let first = block.lines().find(|line| line.starts_with("0x"))?;
        first.split_once(' ')?.1.parse::<f64>().ok()
    };
    dump.split("\nfn=").filter_map(of_function).sum()
}
