//! Removes the line end that `$(cat FILE)`, a file of variables or a secret of Kubernetes leaves
//! after a password or a connection flag.

use quorate_command_line::{Line, Personality};
use quorate_net::text::without_line_end;

use super::args::contexts::is_connection_flag;

/// Does nothing under the names of etcd's programs. Their scripts may have created a user whose
/// password has the line end.
pub(crate) fn remove(personality: Personality, line: &mut Line) {
    if personality != Personality::Quorate {
        return;
    }
    let is_setting = |name: &str| {
        is_connection_flag(name.trim_start_matches("dest-")) || name.ends_with("password")
    };
    let flags = line.flags.iter_mut().filter(|(name, _)| is_setting(name));
    // The argument of `user add` may be NAME:PASSWORD.
    let user = line
        .args
        .first_mut()
        .filter(|_| line.path == ["user", "add"]);
    for value in flags.map(|(_, value)| value).chain(user) {
        if let Some(text) = value.to_str() {
            *value = without_line_end(text).into();
        }
    }
}
