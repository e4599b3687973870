//! The floor: the least CPU time that a gRPC server on the `h2` library needs for a call.
//!
//! It runs on one thread, and answers each call with the same empty message.
//!
//! ```sh
//! cargo run --profile dist -p quorate-benches --bin floor -- 127.0.0.1:2379 &
//! quorate bench range foo --clients 1000 --conns 90 --duration 3s --server-pid $!
//! ```

use std::{env, io};

use bytes::Bytes;
use h2::{RecvStream, server::SendResponse};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, header::CONTENT_TYPE};
// Linking this crate sets the allocator.
use quorate_allocator as _;
use tokio::net::{TcpListener, TcpStream};

/// An empty message with its prefix. That is a valid response to each method.
const EMPTY_MESSAGE: Bytes = Bytes::from_static(&[0; 5]);

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    let listener =
        TcpListener::bind(env::args().nth(1).as_deref().unwrap_or("127.0.0.1:2379")).await?;
    loop {
        let (socket, _) = listener.accept().await?;
        socket.set_nodelay(true)?;
        tokio::spawn(serve(socket));
    }
}

async fn serve(socket: TcpStream) -> Result<(), h2::Error> {
    let mut connection = h2::server::handshake(socket).await?;
    while let Some((request, respond)) = connection.accept().await.transpose()? {
        tokio::spawn(answer(request, respond));
    }
    Ok(())
}

async fn answer(
    mut request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) -> Result<(), h2::Error> {
    let body = request.body_mut();
    while let Some(data) = body.data().await.transpose()? {
        body.flow_control().release_capacity(data.len())?;
    }
    let mut response = Response::new(());
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    let mut stream = respond.send_response(response, false)?;
    stream.send_data(EMPTY_MESSAGE, false)?;
    stream.send_trailers(HeaderMap::from_iter([(
        const { HeaderName::from_static("grpc-status") },
        HeaderValue::from_static("0"),
    )]))
}
