//! The shells that have a completion script.

pub(crate) struct Shell {
    pub name: &'static str,
    pub file: &'static str,
    pub script: &'static str,
}

pub(crate) const SHELLS: [Shell; 4] = [
    Shell {
        name: "bash",
        file: "quorate.bash",
        script: include_str!("script.bash"),
    },
    Shell {
        name: "zsh",
        file: "_quorate",
        script: include_str!("script.zsh"),
    },
    Shell {
        name: "fish",
        file: "quorate.fish",
        script: include_str!("script.fish"),
    },
    Shell {
        name: "powershell",
        file: "quorate.ps1",
        script: include_str!("script.ps1"),
    },
];
