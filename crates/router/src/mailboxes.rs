//! The mailboxes of this node's attachments.

use std::sync::Arc;

use waxwing_base::shrink::shrink_list;
use waxwing_pubsub::Mailbox;

/// Each mailbox knows its place in the list. A hash table would need more memory.
#[derive(Debug, Default)]
pub(super) struct Mailboxes(Vec<Arc<Mailbox>>);

impl Mailboxes {
    pub(super) fn add(&mut self, mailbox: Arc<Mailbox>) {
        mailbox.set_place(self.0.len());
        self.0.push(mailbox);
    }

    /// Does nothing if the mailbox is not in the list.
    pub(super) fn remove(&mut self, mailbox: &Mailbox) {
        let place = mailbox.place();
        if self.0.get(place).is_some_and(|one| one.id() == mailbox.id()) {
            self.0.swap_remove(place);
            if let Some(moved) = self.0.get(place) {
                moved.set_place(place);
            }
            shrink_list(&mut self.0);
        }
    }

    /// Iterates in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<Mailbox>> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use waxwing_base::types::SessionId;
    use waxwing_pubsub::Mailbox;

    use super::Mailboxes;

    #[test]
    fn removed_mailboxes_are_not_listed() {
        let all: Vec<_> =
            (0..100).map(|id| Arc::new(Mailbox::new(id, SessionId([0; 16]), 1))).collect();
        let mut mailboxes = Mailboxes::default();
        all.iter().for_each(|one| mailboxes.add(one.clone()));
        let mut left: BTreeSet<u64> = (0..100).collect();
        // The steps visit each mailbox once, in mixed order.
        for n in 0..100 {
            let mailbox = &all[n * 37 % 100];
            mailboxes.remove(mailbox);
            mailboxes.remove(mailbox);
            left.remove(&mailbox.id());
            let listed: BTreeSet<u64> = mailboxes.iter().map(|one| one.id()).collect();
            assert_eq!(listed, left);
        }
    }
}
