//! Runs commands in a pseudo-terminal, and tests the output that only terminals get.

mod console;
mod first_start;
mod hostile_names;
mod shell;

use std::{path::Path, process::Stdio};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::Child,
    time::timeout,
};

use crate::{
    common::{
        Cluster, DEADLINE, free_ports,
        shell::{WRITE_INPUT, bash, run},
    },
    programs::require,
};

/// A command in a terminal that `script` of util-linux provides.
pub struct Terminal {
    child: Child,
    /// All output, with its escape sequences.
    pub raw: Vec<u8>,
    /// Length of the visible text that has been matched.
    seen: usize,
}

impl Terminal {
    pub fn start(cluster: &Cluster, columns: u16, line: &str) -> Self {
        require("script");
        let mut command = bash(
            cluster,
            r#"SHELL=$BASH exec script -qefc "$LINE" /dev/null"#,
        );
        command
            .env("LINE", format!("stty cols {columns} rows 50; {line}"))
            .env("TERM", "xterm");
        Self {
            child: command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .unwrap(),
            raw: Vec::new(),
            seen: 0,
        }
    }

    pub async fn press(&mut self, keys: impl AsRef<[u8]>) {
        self.child
            .stdin
            .as_mut()
            .unwrap()
            .write_all(keys.as_ref())
            .await
            .unwrap();
    }

    /// Waits for a text after the previous one, and returns what is between them.
    pub async fn expect(&mut self, wanted: &str) -> String {
        loop {
            let text =
                ::console::strip_ansi_codes(&String::from_utf8_lossy(&self.raw)).replace('\r', "");
            if let Some((before, _)) = text[self.seen..].split_once(wanted) {
                self.seen += before.len() + wanted.len();
                return before.to_owned();
            }
            let read = timeout(
                DEADLINE,
                self.child.stdout.as_mut().unwrap().read_buf(&mut self.raw),
            )
            .await;
            assert!(
                matches!(read, Ok(Ok(1..))),
                "no {wanted:?} in {:?}",
                &text[self.seen..]
            );
        }
    }

    pub fn has_shown(&self, sequence: &str) -> bool {
        String::from_utf8_lossy(&self.raw).contains(sequence)
    }

    pub async fn exit_code(mut self) -> Option<i32> {
        timeout(DEADLINE, self.child.wait())
            .await
            .unwrap()
            .unwrap()
            .code()
    }
}

#[tokio::test]
async fn tables_fit_the_width_and_lose_no_text() {
    let cluster = Cluster::single().await;
    run(&cluster, &format!("quorate put long '{}'", "#".repeat(300))).await;
    for columns in [80, 160] {
        let mut terminal = Terminal::start(
            &cluster,
            columns,
            "quorate get l --prefix; quorate endpoint status; echo done",
        );
        let text = terminal.expect("done").await;
        assert_eq!(
            text.lines().map(str::len).max(),
            Some(columns.into()),
            "{text}"
        );
        assert_eq!(text.matches('#').count(), 300);
        assert_eq!(text.contains("\nROLE "), columns == 80, "{text}");
        assert!(terminal.has_shown("\x1b[38;5;2mleader"));
    }
}

#[tokio::test]
async fn values_cannot_control_the_terminal_except_as_etcdctl() {
    let cluster = Cluster::single().await;
    run(&cluster, r"quorate put k $'\e[2J'").await;
    let mut terminal = Terminal::start(
        &cluster,
        80,
        "export NO_COLOR=1; quorate get k; quorate log k; echo done",
    );
    assert_eq!(
        terminal
            .expect("done")
            .await
            .matches(r#""\x1b[2J""#)
            .count(),
        2
    );
    assert!(!terminal.has_shown("\x1b"));
    let mut terminal = Terminal::start(&cluster, 80, "quorate etcdctl get k --prefix; echo done");
    terminal.expect("done").await;
    assert!(terminal.raw.starts_with(b"k\r\n\x1b[2J\r\n"));
}

#[tokio::test]
async fn delete_of_many_keys_asks_a_person_but_no_script() {
    let cluster = Cluster::single().await;
    run(&cluster, &format!("{WRITE_INPUT}; quorate import in")).await;
    let line = "quorate del k --prefix 2>errors; echo code=$?; quorate del k1 --prefix; \
                echo 'del k2 --prefix' >script; quorate shell script; \
                quorate del k30 --prefix --yes; quorate etcdctl del k3 --prefix";
    let mut terminal = Terminal::start(&cluster, 80, line);
    terminal.expect("Delete 300 keys? [y/N] ").await;
    terminal.press("\n").await;
    terminal.expect("code=7").await;
    terminal.expect("Delete 100 keys? [y/N] ").await;
    terminal.press("y\n").await;
    assert_eq!(terminal.exit_code().await, Some(0));
    assert_eq!(run(&cluster, "quorate ls").await, "");
}

#[tokio::test]
async fn revocation_of_a_lease_with_many_keys_asks() {
    let cluster = Cluster::single().await;
    let line = "id=$(quorate lease grant 600 | cut -d' ' -f2)
                for key in {1..12}; do quorate put $key v --lease $id; done
                quorate lease revoke $id; echo code=$?; quorate lease revoke $id --yes";
    let mut terminal = Terminal::start(&cluster, 80, line);
    terminal.expect("and delete 12 keys? [y/N] ").await;
    terminal.press("\n").await;
    terminal.expect("code=7").await;
    assert_eq!(terminal.exit_code().await, Some(0));
}

#[tokio::test]
async fn export_resumes_at_its_revision() {
    let cluster = Cluster::single().await;
    run(&cluster, &format!("{WRITE_INPUT}; quorate import in")).await;
    let mut terminal = Terminal::start(&cluster, 80, "exec quorate export --file out --rate 1");
    terminal.expect("/300 keys").await;
    terminal.press("\x03").await;
    terminal.expect("Continue with --resume.").await;
    assert_eq!(terminal.exit_code().await, Some(130));
    assert_eq!(
        run(
            &cluster,
            "ls out*; quorate del k399; printf torn >>out.partial"
        )
        .await,
        "out.partial\nout.resume\n1\n"
    );
    let public =
        "chmod 644 out.partial; quorate export --file out --resume 2>&1; chmod 600 out.partial";
    assert!(run(&cluster, public).await.contains("not a private file"));
    assert!(
        run(&cluster, "quorate export k1 --file out --resume")
            .await
            .contains("another cluster, prefix or revision")
    );
    let resumed = run(
        &cluster,
        "quorate export --file out --resume; tr -d '[:blank:]' <out | cmp in -; ls out*",
    )
    .await;
    assert_eq!(resumed, "Exported 300 keys at revision 6\nout\n");
}

/// Starts a command that asks for a password, and waits for its prompt. The terminal then shows
/// the exit code, its own settings, and the next line of its input.
async fn password_prompt(cluster: &Cluster) -> Terminal {
    // Tests that a script has started in the background inherit an ignored SIGINT and SIGQUIT.
    let line = "trap : INT QUIT; ulimit -c 0; \
                sh -c 'echo $$ >pid; exec env --default-signal quorate --user root put k v'; \
                echo code=$?; stty -a; read -r next; echo next=$next.";
    let mut terminal = Terminal::start(cluster, 80, line);
    terminal.expect("Password: ").await;
    terminal
}

#[tokio::test]
async fn password_prompt_leaves_the_echo_on() {
    let cluster = Cluster::single().await;
    let inputs = [
        ("secret\n", 0),
        ("\x1asecret\n", 0),
        ("sec\x03", 130),
        ("sec\x1c", 131),
    ];
    for (keys, code) in inputs {
        let mut terminal = password_prompt(&cluster).await;
        terminal.press(keys).await;
        let shown = terminal.expect(&format!("code={code}")).await;
        assert!(!shown.contains("sec"), "{shown}");
        terminal.expect(" echo ").await;
        // The next program gets no part of the password.
        terminal.press("\n").await;
        terminal.expect("next=.").await;
    }
}

/// Regression test: the terminal stayed without echo, line editing and Ctrl-C.
#[tokio::test]
async fn signal_at_a_password_prompt_leaves_the_echo_on() {
    let cluster = Cluster::single().await;
    for (signal, code) in [("HUP", 129), ("INT", 130), ("QUIT", 131), ("TERM", 143)] {
        let mut terminal = password_prompt(&cluster).await;
        run(&cluster, &format!("kill -{signal} $(cat pid)")).await;
        terminal.expect(&format!("code={code}")).await;
        terminal.expect(" echo ").await;
    }
}

/// Regression test: a Tab was dropped, so a password that etcdctl had set could not be typed. Without
/// a controlling terminal, there was no prompt.
#[tokio::test]
async fn typed_password_is_the_line_that_the_terminal_delivers() {
    let cluster = Cluster::single().await;
    let line = "stty -icanon; setsid --wait quorate user add root; echo code=$?";
    let mut terminal = Terminal::start(&cluster, 200, line);
    terminal.expect("Password of root: ").await;
    terminal.press("wrong\x15a\t\x1abx\x7f\ra\tb\r").await;
    terminal.expect("code=0").await;
    assert_root_has_password(&cluster, "a\tb").await;
}

/// Turns authentication on, and logs in.
async fn assert_root_has_password(cluster: &Cluster, password: &str) {
    let log_in = format!(
        "quorate user grant-role root root; quorate auth enable; \
         quorate --user 'root:{password}' put k v"
    );
    assert!(run(cluster, &log_in).await.ends_with("OK\n"));
}

/// Regression test: the user got a password in which some characters were replaced or missing.
#[tokio::test]
async fn typed_password_that_is_not_utf8_is_refused() {
    let cluster = Cluster::single().await;
    let mut terminal = Terminal::start(&cluster, 200, "quorate user add ann; echo code=$?");
    terminal.expect("Password of ann: ").await;
    terminal.press(b"a\xe9bc\ra\xe9bc\r").await;
    let output = terminal.expect("code=").await;
    assert!(output.contains("not UTF-8"), "{output}");
    assert_eq!(run(&cluster, "quorate user list").await, "");
}

#[tokio::test]
async fn dev_deletes_its_data_when_its_terminal_hangs_up() {
    let cluster = Cluster::single().await;
    let ports = free_ports(2);
    let line = format!(
        "echo $$ >pid; exec quorate dev --client-ports {} --peer-ports {}",
        ports[0], ports[1]
    );
    let mut terminal = Terminal::start(&cluster, 200, &line);
    terminal.expect("Data and logs: ").await;
    let dir = terminal.expect("\n").await;
    assert!(Path::new(&dir).exists());
    run(&cluster, "kill -HUP $(cat pid)").await;
    assert_eq!(terminal.exit_code().await, Some(0));
    assert!(!Path::new(&dir).exists());
}
