//! Retransmission by links: cuts under load, holds that are shorter and longer than the window, and
//! subscriptions during cuts.
//!
//! The tests are short by default. With `WAXWING_LONG=1`, which `cargo xtask soak links` sets, they
//! run a minute of cuts, hold a gibibyte and make 10,000 subscriptions. `WAXWING_RATE` sets the
//! messages per second during cuts. The default is half of what the link carries without a gap.

mod cuts;
mod holds;

use cluster_tests::client::Got;
use cluster_tests::history::Numbered;
use tokio::time::sleep;
use waxwing_base::types::Time;
use waxwing_dev::proxy::FaultTarget;
use waxwing_runtime::supervise::Clock;

const CONNECTIONS: [FaultTarget; 2] = [FaultTarget::Upstream, FaultTarget::Downstream];

fn long() -> bool {
    std::env::var_os("WAXWING_LONG").is_some()
}

async fn sleep_until(clock: Clock, at: Time) {
    sleep(at.since(clock.now())).await;
}

/// Number of a numbered message.
fn number(got: &Got) -> Option<u64> {
    let Got::Message(message) = got else { return None };
    Numbered::read(&message.topic, &message.payload).map(|numbered| numbered.seq)
}
