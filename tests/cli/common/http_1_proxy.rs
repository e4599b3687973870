//! A reverse proxy that takes only HTTP/1.1, as nginx does with `proxy_pass`.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

use super::{Cluster, ServerCommand, free_ports};

/// Prepares three members whose peer URLs lead through such proxies. Those end with the runtime.
pub async fn cluster_behind_proxies(server: &ServerCommand) -> Cluster {
    let ports = free_ports(3);
    let cluster = Cluster::prepare_with_proxies(server, 3, &[], Some(&ports));
    for (port, member) in ports.into_iter().zip(&cluster.members) {
        let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        let target = member.peer_port;
        tokio::spawn(async move {
            while let Ok((caller, _)) = listener.accept().await {
                tokio::spawn(serve(caller, target));
            }
        });
    }
    cluster
}

async fn serve(mut caller: TcpStream, target: u16) -> std::io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(caller.read_u8().await?);
    }
    if !String::from_utf8_lossy(&head)
        .to_lowercase()
        .contains("\r\nhost: ")
    {
        return caller
            .write_all(b"HTTP/1.1 400 Bad Request\r\nServer: proxy\r\n\r\n")
            .await;
    }
    let mut member = TcpStream::connect(("127.0.0.1", target)).await?;
    member.write_all(&head).await?;
    copy_bidirectional(&mut caller, &mut member).await.map(drop)
}
