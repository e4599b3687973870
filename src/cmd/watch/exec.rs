//! Runs the command of a watch for an event.

use std::{
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt,
    process::Stdio,
};

use quorate_client::gotext::quote;
use quorate_proto::mvccpb::{Event, event::EventType};
use quorate_tools::reason::Reason;
use tokio::process::Command;

use super::termination;
use crate::cmd::support::{
    client::inherited::ChildEnvironment,
    error::{CliError, Kind, note},
};

/// Runs the command, if there is one, with the event in its environment. Waits until it ends, so
/// that events are handled in order.
///
/// # Errors
/// The command cannot be started, or fails: exit code 1.
pub(crate) async fn run(
    inherited: &ChildEnvironment,
    command: &[OsString],
    revision: i64,
    event: &Event,
) -> Result<(), CliError> {
    let Some((program, args)) = command.split_first() else {
        return Ok(());
    };
    let mut child = Command::new(program);
    inherited.apply(&mut child);
    child
        .args(args)
        .envs(variables(revision, event))
        .stdin(Stdio::null());
    let problem = match termination::run(&mut child).await {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    // The arguments may have a password.
    note(format_args!(
        "command [{}] error ({problem})",
        quote(program.as_bytes())
    ));
    Err(CliError::already_reported(Kind::General).because(Reason::CommandFailed))
}

/// The event as environment variables, with strings in Go's quotes, as in etcdctl.
fn variables(revision: i64, event: &Event) -> [(&'static str, OsString); 4] {
    let kind = EventType::try_from(event.r#type).map_or("UNKNOWN", |kind| kind.as_str_name());
    let kv = event.kv.clone().unwrap_or_default();
    let quoted = |bytes: &[u8]| OsStr::new(&quote(bytes)).to_owned();
    [
        ("ETCD_WATCH_REVISION", revision.to_string().into()),
        ("ETCD_WATCH_EVENT_TYPE", quoted(kind.as_bytes())),
        ("ETCD_WATCH_KEY", quoted(&kv.key)),
        ("ETCD_WATCH_VALUE", quoted(&kv.value)),
    ]
}

#[cfg(test)]
mod tests {
    use quorate_proto::mvccpb::KeyValue;

    use super::*;

    #[test]
    fn event_is_quoted_in_the_environment() {
        let kv = KeyValue {
            key: "k".into(),
            value: "a\nb".into(),
            ..Default::default()
        };
        let event = Event {
            r#type: EventType::Put.into(),
            kv: Some(kv),
            prev_kv: None,
        };
        let values = variables(7, &event).map(|(_, value)| value.into_string().unwrap());
        assert_eq!(values, ["7", r#""PUT""#, r#""k""#, r#""a\nb""#]);
    }

    #[tokio::test]
    async fn failed_command_ends_the_watch() {
        let event = Event::default();
        let run = async |words: &[&str]| {
            let words: Vec<OsString> = words.iter().map(Into::into).collect();
            run(&ChildEnvironment::default(), &words, 1, &event)
                .await
                .map_err(|error| error.kind())
        };
        assert_eq!(run(&[]).await, Ok(()));
        assert_eq!(run(&["true"]).await, Ok(()));
        assert_eq!(run(&["false"]).await, Err(Kind::General));
        assert_eq!(run(&["/no/such/program"]).await, Err(Kind::General));
    }
}
