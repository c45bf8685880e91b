//! Plays each short order of troubles on three nodes with disks. No trouble waits for a recovery.
//!
//! An order is a scenario with a `probe` after each step, and `meet` at its end. Each node's keeper
//! is the next one, so the nodes are alike apart from a rotation. An order therefore names `n0`
//! first.

use crate::sweep::{counted_max, run_each};

const NODES: usize = 3;

/// Longer orders that have lost messages. Steps with a `+` have no probe between them.
const KNOWN: [&str; 6] = [
    // A node starts alone, with an outdated copy.
    "cut n0, kill n1 n2, heal n0, drain n0, start n1",
    // A node misses whole starts of the others, while it is stopped and while it is cut off.
    "drain n0, drain n2, drain n1, start n0 n2, drain n0, drain n2, start n1, start n0 n2",
    "cut n1, drain n0, start n0, drain n0, heal n1",
    // A deletion misses the node that starts first.
    "nodes 3 with 2 disks, drain n0, wait 7000, drain n2, drain n1, start n0, start n2, start n1, \
     drain n0",
    "drain n0, wait 7000 + purge n1 5100, drain n2, drain n1 + wipe n2, start n0, start n2",
    // The power fails just after a change of the keeper.
    "stall n0 + drain n1 + wait 1000 + kill n0 n2, cut n0 + start n0 n1 n2, heal n0, drain n0",
];

#[derive(Debug, Clone, Default)]
struct Order {
    steps: Vec<String>,
    is_stopped: [bool; NODES],
    /// At most one node is cut off.
    cut: Option<usize>,
    has_named_node: bool,
}

impl Order {
    /// The orders with one more step.
    fn longer(&self) -> Vec<Self> {
        let mut longer = Vec::new();
        let mut add = |step: String, change: &dyn Fn(&mut Self)| {
            let mut order = self.clone();
            order.steps.push(step);
            change(&mut order);
            longer.push(order);
        };
        for node in 0..if self.has_named_node { NODES } else { 1 } {
            let is_stopped = self.is_stopped[node];
            for verb in if is_stopped { &["start"][..] } else { &["drain", "kill"] } {
                add(format!("{verb} n{node}"), &|it| {
                    (it.is_stopped[node], it.has_named_node) = (!is_stopped, true);
                });
            }
            if self.cut.is_none() {
                // The cut of a stopped node shows only at its start.
                let start = if is_stopped { format!(" + start n{node}") } else { String::new() };
                add(format!("cut n{node}{start}"), &|it| {
                    (it.cut, it.is_stopped[node], it.has_named_node) = (Some(node), false, true);
                });
            }
        }
        if let Some(node) = self.cut {
            add(format!("heal n{node}"), &|it| it.cut = None);
        }
        let running = (0..NODES).filter(|it| !self.is_stopped[*it]).map(|it| format!("n{it}"));
        let running: Vec<_> = running.collect();
        if running.len() > 1 {
            add(format!("kill {}", running.join(" ")), &|it| it.is_stopped = [true; NODES]);
        }
        longer
    }
}

/// All orders with up to so many steps, the short ones first.
fn orders(depth: usize) -> Vec<String> {
    let longer = |orders: &Vec<Order>| Some(orders.iter().flat_map(Order::longer).collect());
    let by_length = std::iter::successors(Some(vec![Order::default()]), longer);
    by_length.take(depth + 1).skip(1).flatten().map(|order| order.steps.join(", ")).collect()
}

fn scenario(order: &str) -> String {
    let nodes = if order.starts_with("nodes") { "" } else { "nodes 3 with disks, " };
    format!("{nodes}{order}, meet").replace(", ", "\nprobe\n").replace(" + ", "\n")
}

/// Prints the orders with findings. Returns whether none is blocking, and few are counted.
#[expect(clippy::print_stdout, reason = "output of the program")]
pub(crate) fn run(depth: usize, jobs: usize) -> anyhow::Result<bool> {
    let all: Vec<String> = KNOWN.map(str::to_owned).into_iter().chain(orders(depth)).collect();
    let (mut broken, mut counted) = (0, 0);
    let arguments = |order: &String| vec!["scenario".to_owned(), scenario(order)];
    run_each(&all, jobs, arguments, |order, output| {
        let (class, count, findings) = match output.status.success() {
            true if output.stdout.is_empty() => return,
            true => ("counted", &mut counted, output.stdout),
            false => ("BROKEN", &mut broken, output.stderr),
        };
        *count += 1;
        let (findings, steps) = (String::from_utf8_lossy(&findings), scenario(order));
        println!("{class}: {order}\n    {}", findings.lines().next().unwrap_or_default());
        println!("    repeat it: cargo xtask sim scenario --log $'{}'", steps.escape_default());
    })?;
    let max = counted_max(all.len() as u64);
    println!("{} orders: {broken} broken, {counted} counted of at most {max}", all.len());
    Ok(broken == 0 && counted <= max)
}
