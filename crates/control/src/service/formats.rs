//! Changes the format in which the Raft group stores its state.
//!
//! A group starts with format 1, which all versions read. It uses a newer format only when a client
//! first stores something that needs it. So a cluster without such data can return to an earlier
//! version.
//!
//! Invariant: the format changes only if all members read the new one, including those that are
//! down. A member that joins later with an earlier version takes no part in the group.

use std::collections::BTreeMap;

use waxwing_membership::{Member, MemberState};

use super::super::model::fields::FIELDS_FORMAT;
use super::super::model::{Answer, Change, ControlState, Refusal};
use super::super::raft::calls::ProposalError;
use super::super::raft::group_config::GroupConfig;
use super::super::raft::types::RaftId;
use super::ControlHandle;

/// Every version that can link with this one reads this format. Formats 3 and 4 have the records of
/// format 2, so the next format that changes the records is 5.
pub(super) const LOWEST_FORMAT: u16 = 4;

/// Why the group cannot store something in a newer format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// Names of the members, with their state if they are down.
    #[error(
        "the Raft group can't store this, because these nodes run an earlier version: {}; upgrade them, or wait until the \
         cluster has forgotten those that are gone",
        .0.join(", ")
    )]
    OldMembers(Vec<String>),
    #[error(transparent)]
    Proposal(#[from] ProposalError),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// The newest format that each member reads. Gossip forgets a member that has drained, although it
/// may still be a voter.
#[derive(Debug, Default)]
pub(super) struct KnownFormats(BTreeMap<RaftId, u16>);

impl KnownFormats {
    pub(super) fn update(&mut self, members: &[Member], group_config: &GroupConfig) {
        self.0.retain(|id, _| group_config.members.contains_key(id));
        let announced = members.iter().filter_map(|member| member.control);
        self.0.extend(announced.map(|control| (control.id, control.format)));
    }
}

impl ControlHandle {
    /// Returns when the group stores fields of namespaces.
    pub async fn use_fields(&self) -> Result<(), FormatError> {
        if self.read(ControlState::format) >= FIELDS_FORMAT {
            return Ok(());
        }
        let old = self.members_below(FIELDS_FORMAT);
        if !old.is_empty() {
            return Err(FormatError::OldMembers(old));
        }
        match self.change("control", Change::UseFormat(FIELDS_FORMAT)).await? {
            Answer::Refused(why) => Err(why.into()),
            _ => Ok(()),
        }
    }

    /// Members that do not read this format.
    pub(super) fn members_below(&self, format: u16) -> Vec<String> {
        let group_config = self.shared.group().map(|group| group.group_config());
        let members = self.shared.cluster_view.all_members();
        below(
            format,
            &members,
            &group_config.unwrap_or_default(),
            &self.shared.known_formats.lock(),
        )
    }
}

fn below(
    format: u16,
    members: &[Member],
    group_config: &GroupConfig,
    formats: &KnownFormats,
) -> Vec<String> {
    let reads = |member: &Member| member.control.map_or(LOWEST_FORMAT, |control| control.format);
    let known: BTreeMap<&str, &Member> =
        members.iter().map(|member| (member.name.as_str(), member)).collect();
    let old = known.iter().filter(|(_, member)| reads(member) < format);
    let old = old.map(|(name, member)| match member.state {
        MemberState::Down => format!("{name} (down)"),
        _ => (*name).to_owned(),
    });
    // A node that started after a member had died never sees that member.
    let may_be_old = |id: &RaftId| *formats.0.get(id).unwrap_or(&LOWEST_FORMAT) < format;
    let in_group = group_config.members.iter().filter(|(id, _)| may_be_old(id));
    let in_group = in_group.map(|(_, member)| member.name.as_str());
    let unseen = in_group.filter(|name| !known.contains_key(name));
    old.chain(unseen.map(|name| format!("{name} (gone)"))).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use waxwing_base::types::{Incarnation, NodeName, Time};
    use waxwing_membership::{Addresses, Load, Member, MemberState, RaftMembership};

    use super::{KnownFormats, below};
    use crate::raft::group_config::GroupConfig;
    use crate::raft::types::RaftMember;

    fn member(name: &str, state: MemberState, format: Option<u16>) -> Member {
        let control =
            format.map(|format| RaftMembership { id: 1, durable: true, group: None, format });
        Member {
            name: NodeName::parse(name).unwrap(),
            incarnation: Incarnation(1),
            addresses: Addresses::default(),
            version: "0.1.0".to_owned(),
            state,
            load: Load::default(),
            control,
            rules: None,
            apps: None,
            traits: Default::default(),
            me: name == "a",
            since: Time::ZERO,
            problem: None,
            network: Default::default(),
        }
    }

    #[test]
    fn drained_voter_keeps_its_known_format() {
        let voter = RaftMember { name: "b".to_owned(), ..RaftMember::default() };
        let group_config = GroupConfig { members: [(1, voter)].into(), ..GroupConfig::default() };
        for (format, expected) in [(2, &[][..]), (1, &["b (gone)"])] {
            let mut formats = KnownFormats::default();
            formats.update(&[member("b", MemberState::Draining, Some(format))], &group_config);
            formats.update(&[], &group_config);
            assert_eq!(below(2, &[], &group_config, &formats), expected);
        }
    }

    #[test]
    fn every_member_must_read_a_new_format() {
        let mut members = vec![
            member("a", MemberState::Ready, Some(5)),
            member("b", MemberState::Ready, Some(4)),
            member("c", MemberState::Down, Some(4)),
            member("d", MemberState::Joining, None),
        ];
        let in_group = ["a", "b", "z"]
            .map(|name| RaftMember { name: name.to_owned(), ..RaftMember::default() });
        let in_group: BTreeMap<_, _> = (1..).zip(in_group).collect();
        let mut group_config = GroupConfig { members: in_group, ..GroupConfig::default() };
        let formats = KnownFormats::default();
        assert_eq!(below(5, &members, &group_config, &formats), ["b", "c (down)", "d", "z (gone)"]);
        assert!(below(4, &members, &group_config, &formats).is_empty());
        members.truncate(1);
        group_config.members.retain(|_, member| member.name == "a");
        assert!(below(5, &members, &group_config, &formats).is_empty());
    }
}
