//! Validates a message of chitchat before chitchat reads it.
//!
//! chitchat 0.11 decompresses whatever a message claims. It panics on keys that do not start with
//! an ASCII character, and on deltas with contradictory versions. All of its entries come from such
//! messages. This module therefore rejects every message that a correct node would not send.

use chitchat::{ChitchatId, Deserializable};
use waxwing_base::types::NodeName;

use super::envelope::INCARNATION_MAX;
use super::record;
use super::rejected::Rejected;

const MAGIC: u16 = 45_139;
const PROTOCOL: u8 = 0;
/// Limit of chitchat for one decompressed block.
const BLOCK_MAX: usize = u16::MAX as usize;
/// Leaves room for versions to rise.
const VERSION_MAX: u64 = 1 << 60;
const KEYS_MAX: usize = 64;

/// Limits for one message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// Decompressed bytes of all deltas.
    pub(super) inflated: usize,
    /// Incarnations that the message mentions.
    pub(super) nodes: usize,
}

/// Returns every incarnation that the message mentions.
pub(super) fn check(message: &[u8], bounds: Bounds) -> Result<Vec<ChitchatId>, Rejected> {
    let mut reader = Reader { rest: message };
    if reader.read::<u16>()? != MAGIC || reader.read::<u8>()? != PROTOCOL {
        return Err(Rejected::Content);
    }
    let mut nodes = Vec::new();
    match reader.read::<u8>()? {
        0 => {
            digest(&mut reader, &mut nodes, bounds)?;
            reader.read::<String>()?;
        }
        1 => {
            digest(&mut reader, &mut nodes, bounds)?;
            delta(&mut reader, &mut nodes, bounds)?;
        }
        2 => delta(&mut reader, &mut nodes, bounds)?,
        3 => {}
        _ => return Err(Rejected::Content),
    }
    if reader.rest.is_empty() { Ok(nodes) } else { Err(Rejected::Content) }
}

struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn read<T: Deserializable>(&mut self) -> Result<T, Rejected> {
        T::deserialize(&mut self.rest).map_err(|_| Rejected::Content)
    }

    fn bytes(&mut self, len: usize) -> Result<&'a [u8], Rejected> {
        let (bytes, rest) = self.rest.split_at_checked(len).ok_or(Rejected::Content)?;
        self.rest = rest;
        Ok(bytes)
    }

    fn version(&mut self) -> Result<u64, Rejected> {
        let version = self.read()?;
        if version > VERSION_MAX { Err(Rejected::Content) } else { Ok(version) }
    }

    fn node(&mut self, nodes: &mut Vec<ChitchatId>, bounds: Bounds) -> Result<(), Rejected> {
        let id: ChitchatId = self.read()?;
        let is_valid = NodeName::parse(&id.node_id).is_ok() && id.generation_id <= INCARNATION_MAX;
        if !is_valid || nodes.len() >= bounds.nodes {
            return Err(Rejected::Content);
        }
        nodes.push(id);
        Ok(())
    }
}

fn digest(
    reader: &mut Reader<'_>,
    nodes: &mut Vec<ChitchatId>,
    bounds: Bounds,
) -> Result<(), Rejected> {
    for _ in 0..reader.read::<u16>()? {
        reader.node(nodes, bounds)?;
        reader.version()?;
        reader.version()?;
        reader.version()?;
    }
    Ok(())
}

/// Reads blocks of operations, which are plain or compressed.
fn delta(
    reader: &mut Reader<'_>,
    nodes: &mut Vec<ChitchatId>,
    bounds: Bounds,
) -> Result<(), Rejected> {
    let mut inflated = Vec::new();
    loop {
        let kind = reader.read::<u8>()?;
        if kind == 0 {
            break;
        }
        let len = reader.read::<u16>()?;
        let block = reader.bytes(usize::from(len))?;
        let room = (bounds.inflated - inflated.len()).min(BLOCK_MAX);
        match kind {
            // zstd returns the same error for a block that exceeds `room` and for a damaged one.
            1 => {
                let block = zstd::bulk::decompress(block, room).map_err(|_| Rejected::Size)?;
                inflated.extend_from_slice(&block);
            }
            2 if block.len() <= room => inflated.extend_from_slice(block),
            2 => return Err(Rejected::Size),
            _ => return Err(Rejected::Content),
        }
    }
    operations(&mut Reader { rest: &inflated }, nodes, bounds)
}

fn operations(
    reader: &mut Reader<'_>,
    nodes: &mut Vec<ChitchatId>,
    bounds: Bounds,
) -> Result<(), Rejected> {
    /// The node that the operations belong to.
    struct Node {
        keys: usize,
        version: u64,
    }
    let mut of: Option<Node> = None;
    // Counted separately, because the delta may mention nodes of the digest again.
    let mut named = Vec::new();
    while !reader.rest.is_empty() {
        match (reader.read::<u8>()?, &mut of) {
            (0, _) => {
                reader.node(&mut named, bounds)?;
                reader.version()?;
                reader.version()?;
                of = Some(Node { keys: 0, version: 0 });
            }
            (1, Some(node)) => {
                let (key, value): (String, String) = (reader.read()?, reader.read()?);
                let version = reader.version()?;
                let status = reader.read::<u8>()?;
                node.keys += 1;
                if !record::is_valid(&key, &value)
                    || version <= node.version
                    || status > 2
                    || node.keys > KEYS_MAX
                {
                    return Err(Rejected::Content);
                }
                node.version = version;
            }
            // Only valid for a node without keys. A version below those of its keys would be a
            // contradiction.
            (2, Some(node)) if node.keys == 0 => {
                node.version = reader.version()?;
            }
            _ => return Err(Rejected::Content),
        }
    }
    nodes.append(&mut named);
    Ok(())
}

#[cfg(test)]
mod tests;
