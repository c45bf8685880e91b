//! Why a client gets no messages: troubles of real clients, and the cause that each node names.

mod actions;
mod clients;
mod cluster;
mod live;

use cluster_tests::in_process::Cluster;
use cluster_tests::wait::{eventually, within};
use waxwing_broker::View;
use waxwing_node::NodeHandle;
use waxwing_status::{Answer, Question};

use crate::rights::tokens;

/// Nodes that accept `tokens::with_claims`.
async fn start_with_tokens(names: &[&str]) -> Cluster {
    let access = tokens::keys().access();
    Cluster::start_with(names, |config| config.security.access = Some(access.clone())).await
}

async fn ask(node: &NodeHandle, about: &str, topic: &str, view: &View) -> Answer {
    let question = Question { about: about.to_owned(), topic: topic.to_owned() };
    let answer = within("the node answers", node.status().why(&question, view)).await;
    answer.expect("the question is valid")
}

/// The first answer of the node that fits.
async fn until_answer(
    node: &NodeHandle,
    (about, topic): (&str, &str),
    what: &str,
    fits: impl Fn(&Answer) -> bool,
) -> Answer {
    eventually(what, async || match ask(node, about, topic, &View::All).await {
        answer if fits(&answer) => Ok(answer),
        answer => Err(format!("{answer:#?}")),
    })
    .await
}

/// Waits until each node names this cause first, with these words in its sentence.
async fn all_name(nodes: &[NodeHandle], question: (&str, &str), code: &str, words: &str) {
    for node in nodes {
        let fits = |answer: &Answer| answer.cause.code == code && answer.cause.text.contains(words);
        until_answer(node, question, code, fits).await;
    }
}
