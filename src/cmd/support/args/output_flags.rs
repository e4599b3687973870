//! The output flags of commands that do not have the global flags, such as `recover`.

use crate::cmd::support::output::{Format, Layout, Mode, Output};

// A doc comment here would replace the help text of the command.
#[derive(clap::Args, Debug)]
pub(crate) struct OutputFlags {
    /// Set the output format
    #[arg(short, long, value_name = "FORMAT", default_value = "simple")]
    #[arg(value_parser = ["simple", "json"])]
    write_out: String,

    /// Print the result as a row with named fields
    #[arg(short, long, value_name = "LAYOUT")]
    output: Option<Layout>,
}

impl OutputFlags {
    /// Returns standard output in the requested form.
    pub(crate) fn open(&self) -> Output {
        let format = Format::by_name(&self.write_out).expect("clap accepts only known formats");
        Output::new(Mode::of_flags(format, self.output), Default::default())
    }
}
