//! Lists the commands by task in `quorate --help`.

use clap::Command;

/// The title and the commands of each group, in the order of the help.
const GROUPS: &[(&str, &[&str])] = &[
    (
        "Run a server",
        &["serve", "dev", "cert", "gateway", "grpc-proxy"],
    ),
    (
        "Read and write keys",
        &[
            "put", "get", "del", "ls", "tree", "find", "edit", "cas", "txn", "cp", "mv", "revert",
            "shell",
        ],
    ),
    ("Follow changes", &["watch", "wait", "log", "diff"]),
    ("Coordinate programs", &["lease", "lock", "elect"]),
    (
        "Examine a cluster",
        &[
            "ui", "status", "doctor", "events", "endpoint", "du", "top", "slow", "client", "check",
            "bench",
        ],
    ),
    (
        "Manage a cluster",
        &[
            "apply",
            "member",
            "move-leader",
            "discovery",
            "alarm",
            "quota",
            "compaction",
            "defrag",
            "upgrade",
            "downgrade",
        ],
    ),
    (
        "Back up and move data",
        &[
            "backup",
            "snapshot",
            "recover",
            "export",
            "import",
            "make-mirror",
            "migrate",
        ],
    ),
    ("Control access", &["auth", "user", "role"]),
    (
        "Other commands",
        &["context", "version", "options", "completion", "generate"],
    ),
];

/// Replaces the flat list of commands in the help of `root` by the groups.
///
/// clap has only one heading for commands. So it renders each group as the help of a separate
/// command, which keeps its colours and its wrapping.
pub(super) fn with_groups(root: Command) -> Command {
    let style = *root.get_styles().get_header();
    let all_names = root.get_subcommands().map(Command::get_name);
    let width = all_names.map(str::len).max().unwrap_or(0);
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (title, names) in GROUPS {
        let rows = names.iter().enumerate().map(|(position, name)| {
            let about = root.find_subcommand(name).and_then(Command::get_about);
            // The padding aligns the descriptions of all groups.
            Command::new(format!("{name:width$}"))
                .about(
                    about
                        .expect("a test checks the names and descriptions")
                        .clone(),
                )
                .display_order(position)
        });
        let list = Command::new("group")
            .disable_help_subcommand(true)
            .subcommands(rows)
            .help_template(format!("{style}{title}:{style:#}\n{{subcommands}}"))
            .render_help();
        template.push_str(&format!("{}\n", list.ansi()));
    }
    root.help_template(format!("{}{{after-help}}", template.trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::catalog::definitions;
    use quorate_command_line::Personality;

    fn grouped_names() -> Vec<&'static str> {
        GROUPS
            .iter()
            .flat_map(|(_, names)| names.iter().copied())
            .collect()
    }

    #[test]
    fn every_command_is_in_one_group() {
        let root = definitions(Personality::Quorate);
        let visible = root.get_subcommands().filter(|sub| !sub.is_hide_set());
        let mut commands: Vec<_> = visible.map(Command::get_name).collect();
        let mut grouped = grouped_names();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }

    #[test]
    fn help_lists_the_commands_in_the_order_of_the_groups() {
        let text = with_groups(definitions(Personality::Quorate))
            .render_help()
            .to_string();
        assert!(text.contains("\n\nRun a server:\n  serve "), "{text}");
        let (list, _) = text.split_once("\n\nExamples:").unwrap();
        let listed: Vec<_> = list
            .lines()
            .filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
            .filter(|name| !name.is_empty())
            .collect();
        assert_eq!(listed, grouped_names());
    }
}
