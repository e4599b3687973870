//! Runs Go's client under the same faults. Its history is checked by porcupine.

use std::{path::Path, process::Stdio};

use tokio::{
    io::AsyncReadExt,
    process::{Child, Command},
    time::timeout,
};

use crate::common::DEADLINE;

pub struct Porcupine {
    child: Child,
}

impl Porcupine {
    /// Starts the load on `endpoints`.
    pub fn start(program: &Path, endpoints: &[String], seed: u64) -> Self {
        let mut program = Command::new(program);
        program.arg(endpoints.join(",")).arg(seed.to_string());
        program
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        Self {
            child: program.spawn().expect("the program can be started"),
        }
    }

    /// Stops the load and waits for the result. The error is a finding.
    pub async fn finish(mut self) -> Result<String, String> {
        drop(self.child.stdin.take());
        let mut out = String::new();
        let mut err = String::new();
        let mut stdout = self.child.stdout.take().expect("standard output is a pipe");
        let mut stderr = self.child.stderr.take().expect("standard error is a pipe");
        let read = async {
            tokio::try_join!(
                stdout.read_to_string(&mut out),
                stderr.read_to_string(&mut err)
            )
        };
        let ended = timeout(DEADLINE, async { (read.await, self.child.wait().await) }).await;
        let Ok((_, Ok(status))) = ended else {
            return Err(format!("porcupine: no verdict within {DEADLINE:?}"));
        };
        if status.success() {
            Ok(out.trim().to_owned())
        } else {
            Err(format!("porcupine: {status}: {out}{err}"))
        }
    }
}
