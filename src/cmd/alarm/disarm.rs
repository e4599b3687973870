//! `alarm disarm`: deactivates all alarms, one by one.

use quorate_client::call;
use quorate_proto::etcdserverpb::{AlarmRequest, AlarmResponse, alarm_request::AlarmAction};

use super::list::alarms;
use crate::cmd::support::{
    args::unused_args::UnusedArgs, context::Context, error::CliError, output::Reply,
};

/// Disarm all alarms
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate alarm disarm")]
pub(crate) struct Args {
    #[command(flatten)]
    unused: UnusedArgs,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        if !self.unused.args.is_empty() {
            return Err(CliError::bad_args(
                "alarm disarm command accepts no arguments",
            ));
        }
        let session = context.session()?;
        let deadline = session.client.deadline();
        // The combined reply has no header, because it stands for several replies.
        let mut disarmed = AlarmResponse::default();
        for alarm in alarms(&session.client, deadline).await?.alarms {
            let request = AlarmRequest {
                action: AlarmAction::Deactivate.into(),
                member_id: alarm.member_id,
                alarm: alarm.alarm,
            };
            let rpc = call!(
                session.client,
                Idempotent,
                maintenance.alarm(request),
                until = Some(deadline)
            );
            disarmed.alarms.extend(rpc.await?.alarms);
        }
        session.output.print(Reply::Alarm(&disarmed))
    }
}
