//! Tests of tokens whose issuer publishes its keys.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::in_process::TestNode;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::{Keys, tokens};

/// Answers each connection with the keys of the login service.
async fn serve_keys(listener: &TcpListener) {
    let body = format!(r#"{{"keys":[{}]}}"#, tokens::PUBLIC_JWK);
    let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    loop {
        let mut socket = listener.accept().await.unwrap().0;
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") && socket.read_buf(&mut request).await.unwrap() > 0 {}
        socket.write_all(answer.as_bytes()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_reads_keys_of_login_service() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let issuer = format!("http://{}", listener.local_addr().unwrap());
    let test = async {
        let mut keys = Keys::default();
        keys.entries.push(format!(
            "[[issuer]]\nname = \"{issuer}\"\njwks_url = \"{issuer}/keys\"\naudience = \"waxwing\"\n\
             namespaces = [\"acme\"]\npublish = [\"user:{{sub}}\"]\n"
        ));
        let node = TestNode::ready(keys.config("a")).await;
        let node = node.handle();
        let client = Caller::with_key(&tokens::of_login_service(&issuer));
        let publish = async |topic| client.run_calls(&node, Action::Publish(topic)).await.unwrap();
        // A node that is ready has the keys. So clients can continue here after a restart.
        assert_eq!(publish("user:alice").await, [Ok(())]);
        assert_eq!(publish("user:bob").await, [Err("forbidden".to_owned())]);
    };
    tokio::select! {
        () = test => {}
        () = serve_keys(&listener) => unreachable!("the server never ends"),
    }
}
