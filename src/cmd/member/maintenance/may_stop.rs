//! `member may-stop`.

use std::time::Duration;

use quorate_client::gotext::parse_duration;
use quorate_tools::maintenance::{stop::wait_until_dispensable, wait::Wait};

use crate::cmd::{
    member::id::find_member,
    support::{
        client::each_member::collector,
        context::Context,
        error::CliError,
        output::{Cell, row},
    },
};

/// Check that the others keep their quorum without a member
///
/// The rule is that of `serve --stop-wait`: enough other voters must answer, reach each other
/// without a relay, and store a new entry in time. The answer is also no if the quorum is lost
/// already, or if the others are drained. It reserves nothing, so stop one member at a time.
///
/// The exit code is 0 for yes and 7 for no. Any other code means that there is no answer.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate member may-stop <MEMBER> [options]")]
pub(crate) struct Args {
    /// Name of the member, or its id in hexadecimal
    #[arg(value_name = "MEMBER")]
    member: String,

    /// Wait up to this long for a yes
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let mut collector = collector(context)?;
        let wait = Wait::new(self.wait.unwrap_or_default());
        let view = wait.view(&mut collector).await?;
        let member = find_member(&view, &self.member)?.clone();
        wait_until_dispensable(&mut collector, view, &member, &wait).await?;
        let row = row![
            "name" => member.name.as_str(),
            "id" => Cell::member(member.id),
            "may_stop" => true,
        ];
        output.result(&format!("{} may stop", member.title()), row)
    }
}
