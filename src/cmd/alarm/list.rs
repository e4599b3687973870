//! `alarm list`.

use quorate_client::{Client, Error as RpcError, call};
use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, AlarmType, alarm_request::AlarmAction,
};
use tokio::time::Instant;

use crate::cmd::support::{
    args::unused_args::UnusedArgs, context::Context, error::CliError, output::Reply,
};

/// List all alarms
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate alarm list")]
pub(crate) struct Args {
    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if !self.unused.args.is_empty() {
            return Err(CliError::bad_args(
                "alarm list command accepts no arguments",
            ));
        }
        let session = context.session()?;
        session.output.print(Reply::Alarm(
            &alarms(&session.client, session.client.deadline()).await?,
        ))
    }
}

/// Fetches the alarms of all members.
pub(crate) async fn alarms(client: &Client, deadline: Instant) -> Result<AlarmResponse, RpcError> {
    let request = AlarmRequest {
        action: AlarmAction::Get.into(),
        member_id: 0,
        alarm: AlarmType::None.into(),
    };
    call!(
        client,
        Idempotent,
        maintenance.alarm(request),
        until = Some(deadline)
    )
    .await
}
