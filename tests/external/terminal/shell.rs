//! The interactive shell, in a pseudo-terminal.

use super::{Terminal, assert_root_has_password};
use crate::common::{Cluster, shell::run};

async fn shell(cluster: &Cluster) -> Terminal {
    let mut terminal = Terminal::start(cluster, 200, "exec quorate shell");
    terminal.expect("quorate> ").await;
    terminal
}

#[tokio::test]
async fn prompt_names_the_context_and_the_user() {
    let cluster = Cluster::single().await;
    run(&cluster, "quorate context set prod --user ann:secret").await;
    let mut terminal = Terminal::start(&cluster, 200, "exec quorate shell --context prod");
    terminal.expect("quorate ann@prod> ").await;
    terminal.press("cd /app/\r").await;
    terminal.expect("quorate ann@prod /app/> ").await;
}

#[tokio::test]
async fn command_of_lock_can_use_the_terminal_and_returns_it() {
    let cluster = Cluster::single().await;
    for wrapper in ["", "timeout --foreground 600", "timeout 600"] {
        let line = format!(
            "quorate lock a -- {wrapper} sh -c 'echo first?; read it </dev/tty; echo \"got $it\"'; \
             read it; echo \"then $it\""
        );
        let mut terminal = Terminal::start(&cluster, 200, &line);
        terminal.expect("first?").await;
        terminal.press("one\r").await;
        terminal.expect("got one").await;
        terminal.press("two\r").await;
        terminal.expect("then two").await;
    }
}

/// Types a line, and returns the output before the next prompt.
async fn enter(terminal: &mut Terminal, keys: &str) -> String {
    terminal.press(&format!("{keys}\r")).await;
    terminal.expect("\n").await;
    let text = terminal.expect("> ").await;
    text.rsplit_once("quorate").unwrap().0.to_owned()
}

#[tokio::test]
async fn tab_completes_commands_flags_keys_and_variables() {
    let cluster = Cluster::single().await;
    run(&cluster, "quorate put '/app/two words' found").await;
    let terminal = &mut shell(&cluster).await;
    enter(terminal, "cd /a\t").await;
    assert_eq!(enter(terminal, "pw\t").await, "/app/\n");
    assert_eq!(enter(terminal, "ge\ttw\t--print-v\t").await, "found\n");
    assert_eq!(
        enter(terminal, "if mo\ttw\t) = $_.mod\tth\tde\ttw\t").await,
        "SUCCESS\n\n1\n"
    );
    assert!(terminal.has_shown("\x1b[1mget") && terminal.has_shown("\x1b[36m--print-value-only"));
}

#[tokio::test]
async fn history_outlasts_the_shell_and_has_no_passwords() {
    let cluster = Cluster::single().await;
    let mut first = shell(&cluster).await;
    enter(&mut first, "put k v").await;
    assert!(
        enter(&mut first, "user add ann:secret --wrong")
            .await
            .starts_with("Error: unknown flag")
    );
    enter(&mut first, "pwd --dest-user ann:secret").await;
    first.press("\x04").await;
    assert_eq!(first.exit_code().await, Some(0));
    assert_eq!(enter(&mut shell(&cluster).await, "\x1b[A").await, "OK\n");
    assert_eq!(
        run(&cluster, "stat -c %a .local/state/quorate/history").await,
        "600\n"
    );
}

#[tokio::test]
async fn watch_prints_above_a_half_typed_line() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    assert_eq!(enter(terminal, "watch k").await, "[1] watching k\n");
    terminal.press("sto").await;
    terminal.expect("sto").await;
    run(&cluster, "quorate put k v").await;
    terminal.expect("[1] PUT k = v (revision 2) at ").await;
    terminal.expect(" by 127.0.0.1 (request)\n").await;
    terminal.expect("quorate> sto").await;
    assert_eq!(enter(terminal, "p 1").await, "");
    assert_eq!(enter(terminal, "jobs").await, "");
}

#[tokio::test]
async fn leases_are_renewed_in_the_background() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    let granted = enter(terminal, "lease grant 2").await;
    // Only a further renewal can notice that the lease is gone.
    run(
        &cluster,
        &format!(
            "quorate lease revoke {}",
            granted.split(' ').nth(1).unwrap()
        ),
    )
    .await;
    if !terminal.has_shown("has expired or was revoked") {
        terminal.expect("has expired or was revoked").await;
    }
}

#[tokio::test]
async fn ctrl_c_ends_only_the_command_and_releases_its_lock() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    enter(terminal, "put k found").await;
    for (line, output) in [
        ("lock mine\r", "mine/"),
        ("watch k --rev 1 --prev-kv -- true\r", "found"),
        ("del k", "del k"),
    ] {
        terminal.press(line).await;
        terminal.expect(output).await;
        terminal.press("\x03").await;
        terminal.expect("\n").await;
        terminal.expect("quorate> ").await;
    }
    assert_eq!(enter(terminal, "ls -o plain").await, "k\tkey\t1\n");
    assert_eq!(enter(terminal, "lease list").await, "found 0 leases\n");
}

#[tokio::test]
async fn sigterm_restores_the_terminal() {
    let cluster = Cluster::single().await;
    let line = "old=$(stty -g); sh -c 'echo $$ >pid; exec quorate shell'; echo code $?; test $old = $(stty -g)";
    let mut terminal = Terminal::start(&cluster, 80, line);
    terminal.expect("quorate> ").await;
    run(&cluster, "kill $(cat pid)").await;
    terminal.expect("code 130").await;
    assert_eq!(terminal.exit_code().await, Some(0));
}

#[tokio::test]
async fn lines_that_arrive_together_all_run() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    terminal.press("put a 1\rput b 2\rput c 3\r").await;
    for _ in 0..3 {
        terminal.expect("OK").await;
    }
    assert_eq!(
        run(&cluster, "quorate get c --print-value-only").await,
        "3\n"
    );
}

#[tokio::test]
async fn password_that_is_typed_ahead_is_neither_shown_nor_run() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    terminal
        .press("user add ann\rhunter2\rhunter2\rput k v\r")
        .await;
    terminal.expect("User ann created").await;
    terminal.expect("OK").await;
    // Until the editor shows its prompt, the terminal itself echoes what is typed.
    terminal.expect("quorate> ").await;
    terminal
        .press("user passwd ann\r\x1b[200~hunter2\n\x1b[201~\rhunter2\r")
        .await;
    terminal.expect("Password updated").await;
    assert!(!terminal.has_shown("hunter2"));
    assert!(
        !run(&cluster, "cat .local/state/quorate/history")
            .await
            .contains("hunter2")
    );
}

/// Regression test: the passwords were written to the history. With a pipe, they also ran as commands.
#[tokio::test]
async fn password_behind_its_command_stays_out_of_the_history() {
    let cluster = Cluster::single().await;
    let mut piped = Terminal::start(&cluster, 200, "quorate shell | cat");
    piped.expect("quorate> ").await;
    piped.press("user add ann\rhunter2\rhunter2\r").await;
    piped.expect("User ann created").await;
    assert!(!piped.has_shown("hunter2"));

    let pasted = &mut shell(&cluster).await;
    pasted
        .press("\x1b[200~user add bob\nhunter2\nhunter2\n\x1b[201~\r")
        .await;
    pasted.expect("Password of bob: ").await;
    let history = run(&cluster, "cat .local/state/quorate/history").await;
    assert!(!history.contains("hunter2"), "{history}");
}

/// Regression test: the Tab was dropped, so the user got another password.
#[tokio::test]
async fn password_keeps_a_tab() {
    let cluster = Cluster::single().await;
    let terminal = &mut shell(&cluster).await;
    terminal
        .press("user add root\ra\tb\r\x1b[200~a\tb\x1b[201~\r")
        .await;
    terminal.expect("User root created").await;
    assert_root_has_password(&cluster, "a\tb").await;
}

#[tokio::test]
async fn password_is_asked_for_and_hidden_whatever_the_output_is() {
    let cluster = Cluster::single().await;
    for (user, line) in [
        ("ann", "TERM=dumb quorate shell"),
        ("bob", "quorate shell >out"),
    ] {
        let mut terminal = Terminal::start(&cluster, 200, line);
        terminal.expect("Ctrl-D to leave.").await;
        terminal.press(format!("user add {user}\r")).await;
        for prompt in ["Password of", "again for confirmation: "] {
            terminal.expect(prompt).await;
            terminal.press("hunter2\r").await;
        }
        terminal.expect("quorate> ").await;
        assert!(!terminal.has_shown("hunter2"), "{line}");
    }
    assert_eq!(run(&cluster, "cat out").await, "User bob created\n");
}
