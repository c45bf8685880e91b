//! Publishers: clients that publish to all topics, with several messages in each frame.

use std::time::Duration;

use waxwing_proto::v1::{Confirm, Hello};

use super::{Profile, RETRY_DELAY, Stage, TOPICS, Workload, topic};
use crate::client::{Client, ClientError, Got};
use crate::rng::Rng;

const PAUSE: Duration = Duration::from_millis(20);

pub(super) async fn run(workload: Workload, node: usize, mut rng: Rng) {
    let who = workload.publisher(node);
    let mut attachment = 0;
    while workload.stage(node) != Stage::Over {
        if let Ok(mut client) = workload.attach(node, &who, attachment, Hello::default()).await {
            // The publisher attaches again, however the attachment ended.
            let _ = publish(&workload, &who, node, &mut client, &mut rng).await;
        }
        attachment += 1;
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn publish(
    workload: &Workload,
    who: &str,
    node: usize,
    client: &mut Client,
    rng: &mut Rng,
) -> Result<(), ClientError> {
    loop {
        let mut pause = PAUSE;
        match workload.stage(node) {
            Stage::Over => return Ok(()),
            Stage::Busy => {
                publish_some(&workload.profile, client, rng).await?;
                pause = rng.ms(10..200);
            }
            Stage::Marks(phase) if workload.is_pending(who) && workload.all_subscribed() => {
                client.publish_numbered(&phase.mark_topic(), Confirm::Node).await?;
                workload.finished(who, phase);
            }
            Stage::Marks(_) | Stage::Still => {}
        }
        tokio::time::sleep(pause).await;
        while let Ok(Got::GoAway(_) | Got::Gap(_)) = client.event(Duration::ZERO).await {}
    }
}

async fn publish_some(
    profile: &Profile,
    client: &mut Client,
    rng: &mut Rng,
) -> Result<(), ClientError> {
    let names: Vec<String> = (0..rng.within(1..6)).map(|_| topic(rng.below(TOPICS))).collect();
    let size = *rng.pick(&[16, 16, 200, 1_500]);
    if profile.confirms && rng.one_in(8) {
        client.publish_numbered(&names[0], Confirm::Cluster).await?;
        return Ok(());
    }
    let mut frame = vec![names[0].as_str(); profile.batch];
    frame.extend(names[1..].iter().map(String::as_str));
    client.publish_frame(&frame, size).await?;
    if rng.one_in(3) {
        client.flush().await?;
    }
    Ok(())
}
