//! The interactive shell: prompt, line editor and history.

use std::{
    fs,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_client::{Client, Credentials};
use quorate_net::tls::PeerCertificate;
use rustix::{
    process::{Signal, getpid, kill_process},
    termios::{OptionalActions, tcgetattr, tcsetattr},
};
use rustyline::{
    Behavior, ColorMode, CompletionType, Config, ExternalPrinter, config::Configurer,
    error::ReadlineError, history::FileHistory,
};
use tokio::signal::unix::{SignalKind, signal};

use super::{helper::Helper, interpreter::Interpreter, jobs::JobPrinter};
use crate::cmd::support::{
    context::Context,
    error::{CliError, Kind, note},
    output::printable,
    state_dir::state_dir,
    terminal::SHELL_EDITOR,
};

type Editor = rustyline::Editor<Helper, FileHistory>;

/// Limit of lines in the history. The oldest ones are removed.
const HISTORY_LINES_MAX: usize = 5000;
/// Lines with these texts may have credentials, and stay out of the history.
const SECRET: [&str; 6] = [
    "password",
    "--user",
    "-from-user",
    "-dest-user",
    "-discovery-user",
    "jwt-token",
];
/// Switches off the mode in which the terminal marks pasted text.
const END_PASTE_MODE: &str = "\x1b[?2004l";

/// Reads and runs statements until the user ends the shell.
pub(crate) async fn run(context: Context) -> Result<(), CliError> {
    let config = Config::builder()
        .max_history_size(HISTORY_LINES_MAX)
        .map_err(failure)?;
    // Prompts stay at the terminal if the output is redirected.
    let behavior = if io::stdout().is_terminal() {
        Behavior::Stdio
    } else {
        Behavior::PreferTerm
    };
    let config = config
        .behavior(behavior)
        .history_ignore_space(true)
        .completion_type(CompletionType::List)
        .build();
    let editor = Arc::new(Mutex::new(Editor::with_config(config).map_err(failure)?));
    let printer = share_terminal(&editor);
    let mut shell = Interpreter::new(context.clone(), printer)?;
    editor
        .lock()
        .set_helper(Some(Helper::new(&context, &shell.scope)?));
    shell.client.check_reachable().await?;
    let mut history = history_file();
    use_history(&mut history, |path| load_history(&mut editor.lock(), path));
    let place = match &context.global.source {
        Some(source) => source.display().to_string(),
        None => context.global.endpoints.join(", "),
    };
    note(format_args!(
        "Using {place}. Type help for help, Ctrl-D to leave."
    ));

    let title = title(&context, &shell.client);
    let mut terminate = signal(SignalKind::terminate())?;
    let settings = tcgetattr(io::stdin()).map_err(io::Error::from)?;
    while !shell.has_ended {
        editor
            .lock()
            .helper_mut()
            .expect("the helper is set above")
            .update(&shell.scope);
        let prompt = format!(
            "{}> ",
            format!("{title} {}", printable(&shell.scope.prefix)).trim_end()
        );
        // The editor blocks, and this thread must serve the connections meanwhile.
        let reader = Arc::clone(&editor);
        let reading =
            async { tokio::task::spawn_blocking(move || reader.lock().readline(&prompt)).await };
        let line = tokio::select! {
            biased;
            _ = terminate.recv() => {
                tcsetattr(io::stdin(), OptionalActions::Now, &settings).map_err(io::Error::from)?;
                note(END_PASTE_MODE);
                return Err(CliError::already_reported(Kind::Signal));
            }
            read = reading => read.map_err(io::Error::other)?,
        };
        let text = match line {
            Err(ReadlineError::Interrupted) => continue,
            Err(ReadlineError::Eof) => break,
            line => line.map_err(failure)?,
        };
        if !has_credentials(&text) {
            let is_new = editor.lock().add_history_entry(&text).map_err(failure)?;
            if is_new {
                use_history(&mut history, |path| editor.lock().append_history(path));
            }
        }
        // Pasted text can have several statements. They stop at the first error.
        match run_lines(&mut shell, &text).await {
            Err(error) if error.kind() == Kind::BrokenPipe => return Err(error),
            // The terminal has echoed ^C on this line.
            Err(error) if error.kind() == Kind::Signal => {
                note("");
                _ = error.report();
            }
            Err(error) => _ = error.report(),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// Returns the beginning of the prompt, such as `quorate ann@prod`. It names the user, and the
/// context or the source.
fn title(context: &Context, client: &Client) -> String {
    let options = client.options();
    let user = match (&options.credentials, &options.tls.identity) {
        (Some(Credentials::User { name, .. }), _) => Some(name.clone()),
        // The connection reports a file that cannot be read.
        (None, Some(files)) => PeerCertificate::of_file(&files.cert)
            .ok()
            .map(|certificate| certificate.common_name.to_string()),
        _ => None,
    };
    let title = match (user, context.global.data_name()) {
        (Some(user), Some(name)) => format!("quorate {user}@{name}"),
        (Some(user), None) => format!("quorate {user}@{}", options.endpoints[0]),
        (None, Some(name)) => format!("quorate @{name}"),
        (None, None) => "quorate".to_owned(),
    };
    printable(title.as_bytes())
}

/// Lets commands ask for passwords through the editor. Returns the printer for background jobs.
fn share_terminal(editor: &Arc<Mutex<Editor>>) -> JobPrinter {
    let Ok(mut printer) = editor.lock().create_external_printer() else {
        // The terminal cannot redraw the prompt, so the editor cannot hide a password either.
        return Box::new(super::jobs::print);
    };
    let editor = Arc::downgrade(editor);
    SHELL_EDITOR.get_or_init(|| {
        Box::new(move |prompt| {
            let editor = editor.upgrade()?;
            let mut editor = editor.try_lock()?;
            Some(read_password(&mut editor, prompt))
        })
    });
    if io::stdout().is_terminal() {
        Box::new(move |text| printer.print(text).map_err(io::Error::other))
    } else {
        Box::new(super::jobs::print)
    }
}

/// Reads a line without showing it. Ctrl-C raises SIGINT, as it does outside the editor.
fn read_password(editor: &mut Editor, prompt: &str) -> io::Result<String> {
    let set_secret = |editor: &mut Editor, is_secret| {
        editor
            .helper_mut()
            .expect("the helper is set before any command runs")
            .is_secret = is_secret;
        // Without colours the editor would not ask the helper how to show the line.
        editor.set_color_mode(if is_secret {
            ColorMode::Forced
        } else {
            ColorMode::Enabled
        });
    };
    set_secret(editor, true);
    let line = editor.readline(prompt);
    set_secret(editor, false);
    if matches!(line, Err(ReadlineError::Interrupted)) {
        kill_process(getpid(), Signal::INT)?;
        return Err(io::ErrorKind::Interrupted.into());
    }
    // Pasted text may end with a line break.
    Ok(line.map_err(io::Error::other)?.replace(['\r', '\n'], ""))
}

async fn run_lines(shell: &mut Interpreter, text: &str) -> Result<(), CliError> {
    let mut statement = String::new();
    for line in text.split('\n') {
        statement.extend([line, "\n"]);
        if !super::lexer::is_continued(&statement) && !shell.has_ended {
            shell.run(&std::mem::take(&mut statement)).await?;
        }
    }
    Ok(())
}

/// Whether a text may hold a secret: in a flag or a URL, as `user add NAME:PASSWORD`, or in a line that was
/// pasted behind such a command. The command may be abbreviated.
fn has_credentials(text: &str) -> bool {
    let adds_user =
        text.contains([':', '\n']) && text.split_whitespace().any(|word| "user".starts_with(word));
    let has_user_in_url = text.contains("://") && text.contains('@');
    adds_user || has_user_in_url || SECRET.iter().any(|secret| text.contains(secret))
}

fn history_file() -> Option<PathBuf> {
    Some(state_dir()?.join("history"))
}

fn load_history(editor: &mut Editor, path: &Path) -> rustyline::Result<()> {
    fs::create_dir_all(path.with_file_name(""))?;
    if path.exists() {
        editor.load_history(path)
    } else {
        Ok(())
    }
}

fn failure(error: ReadlineError) -> CliError {
    CliError::new(Kind::Io, format!("cannot use the terminal: {error}"))
}

/// Reads or writes the history file. After an error it warns, and forgets the file.
fn use_history(file: &mut Option<PathBuf>, access: impl FnOnce(&Path) -> rustyline::Result<()>) {
    let Some(path) = file else { return };
    if let Err(error) = access(path) {
        note(format_args!(
            "Warning: the history is not saved: {}: {error}",
            path.display()
        ));
        *file = None;
    }
}
