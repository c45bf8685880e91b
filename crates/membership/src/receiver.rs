//! Receives datagrams, and passes each message to its consumer.
//!
//! Invariant: a datagram that does not open causes no reply. Replies go to the authenticated
//! sender's advertised address. Only the reply to a probe goes to the packet's source.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{Incarnation, NodeName, Replica};
use waxwing_runtime::log;
use waxwing_runtime::supervise::Shutdown;

use super::envelope::{Answer, Control, Kind, Refusal, Sender};
use super::gossip_socket::{Opened, Transport};
use super::introduction::Introduction;
use super::seal::DATAGRAM_MAX;
use super::shared::MembershipInner;
use super::tombstones::Tombstones;

/// Pause after a socket error, to avoid a busy loop.
const AFTER_ERROR: Duration = Duration::from_millis(50);

pub(super) async fn run(shared: Arc<MembershipInner>, shutdown: Shutdown) {
    tokio::select! {
        () = shutdown.cancelled() => {}
        () = receive(&shared) => {}
    }
}

async fn receive(shared: &MembershipInner) {
    // A longer datagram is cut to this length, and rejected as too long.
    let mut buffer = [0; DATAGRAM_MAX + 1];
    loop {
        match shared.gossip_socket.receive(&mut buffer).await {
            Ok((len, source)) => {
                if let Some(opened) =
                    shared.gossip_socket.open(&buffer[..len], source, Transport::Udp)
                {
                    take(shared, opened, source).await;
                }
            }
            Err(error) => {
                log::warn!(%error, "cannot receive gossip");
                tokio::time::sleep(AFTER_ERROR).await;
            }
        }
    }
}

/// Receives a datagram that the link with `peer` has carried.
pub(super) async fn receive_from_link(shared: &MembershipInner, peer: &NodeName, datagram: &[u8]) {
    let found = shared.core.lock().view.addresses().find(|it| it.0 == peer).map(|it| it.1);
    if let Some(source) = found
        && let Some(opened) = shared.gossip_socket.open(datagram, source, Transport::Link)
    {
        take(shared, opened, source).await;
    }
}

async fn take(shared: &MembershipInner, opened: Opened, source: SocketAddr) {
    let Opened { sender, kind, body } = opened;
    let control = (kind == Kind::Control).then(|| Control::decode(&body));
    // An answer may come from a node of another cluster, which has its own names.
    if !matches!(control, Some(Ok(Control::Answer { .. }))) {
        refuse(shared, &sender).await;
    }
    let taken = match control {
        None => {
            let (size, members) = (shared.config.message_max, shared.config.members_max);
            shared.inbox.put(sender.address, &body, size, members)
        }
        Some(Ok(control)) => {
            handle_control(shared, &sender, control, source).await;
            Ok(())
        }
        Some(Err(why)) => Err(why),
    };
    if let Err(why) = taken {
        shared.gossip_socket.reject(why, sender.address);
    }
}

/// Records a sign of life of the sender. Refuses the sender if it cannot be a member.
async fn refuse(shared: &MembershipInner, sender: &Sender) {
    if sender.incarnation.0 == 0 {
        return;
    }
    let now = shared.clock.now();
    let replica = Replica { name: sender.name.clone(), incarnation: sender.incarnation };
    let refusal = {
        let mut core = shared.core.lock();
        core.view.opened(&replica, sender.address, now);
        if core.view.is_quiet() && !core.view.has_member(&replica, sender.address) {
            shared.wake.notify_one();
        }
        let started = core.me.replica.incarnation.0 > 0 && !core.left;
        let refusal = core.view.refusal(&replica, sender.address, &core.me, now);
        refusal.filter(|_| {
            started && shared.gossip_socket.peers().lock().may_refuse(sender.address, now)
        })
    };
    if let Some(why) = refusal {
        let incarnation = sender.incarnation.0;
        let has_outnumbered = shared.core.lock().partitions.has_outnumbered(&sender.name);
        if matches!(why, Refusal::Floor(_)) && has_outnumbered == Some(true) {
            let outnumbered = Control::Outnumbered { incarnation };
            shared.gossip_socket.send_control(sender.address, &outnumbered).await;
        }
        let refusal = Control::Refusal { incarnation, why };
        shared.gossip_socket.send_control(sender.address, &refusal).await;
    }
}

async fn handle_control(
    shared: &MembershipInner,
    sender: &Sender,
    control: Control,
    source: SocketAddr,
) {
    match control {
        Control::Liveness => {}
        Control::Query { nonce } => {
            let answer = answer(shared, sender);
            let answer = Control::Answer { nonce, answer };
            shared.gossip_socket.send_control(sender.address, &answer).await;
        }
        Control::Answer { nonce, answer } => shared.answered(nonce, &sender.name, answer),
        Control::Probe => {
            // If both are the same, the address is right.
            if source != sender.address {
                shared.gossip_socket.reply_to_probe(sender, source).await;
            }
        }
        Control::ProbeReply { boot, source } => shared.probe_answered(boot, source),
        Control::Refusal { incarnation, why } => shared.refused(&sender.name, incarnation, why),
        Control::Outnumbered { incarnation } => shared.outnumbered(&sender.name, incarnation),
        Control::Farewell { incarnation } => {
            let replica =
                Replica { name: sender.name.clone(), incarnation: Incarnation(incarnation) };
            if incarnation == sender.incarnation.0 {
                let now = shared.clock.now();
                shared.core.lock().view.depart(&replica, sender.address, now);
                shared.wake.notify_one();
            }
        }
    }
}

fn answer(shared: &MembershipInner, sender: &Sender) -> Answer {
    let now = shared.clock.now();
    let view = shared.members.borrow().clone();
    let core = shared.core.lock();
    let others = view.live_peers().filter(|member| member.name != sender.name);
    let controls = others.map(|member| member.control).chain([core.me.record.control]);
    let is_member = view.get(&sender.name).is_some();
    let introduction = Introduction {
        control: core.me.record.control,
        raft_ids: controls.flatten().map(|control| control.id).collect(),
        tombstones: if is_member { core.view.tombstones.clone() } else { Tombstones::default() },
    };
    let live = view.iter().filter(|member| member.state.is_live());
    let members = live.map(|member| member.name.to_string()).chain(introduction.lines()).collect();
    // A node that is still starting holds no name.
    if core.me.replica.incarnation.0 == 0 {
        return Answer { members, ..Answer::default() };
    }
    let (highest, holder) = core.view.holder(&sender.name, &core.me, now);
    Answer { highest: highest.0, holder, members }
}
