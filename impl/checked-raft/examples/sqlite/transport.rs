//! Raft on the HTTP port: a request to `/raft` is upgraded to a byte stream.

use std::io;

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, CONNECTION, HOST, UPGRADE};
use axum::response::{IntoResponse, Response};
use checked_raft::{Peer, Transport};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use subtle::ConstantTimeEq;
use tokio::net::TcpStream;

/// Returns a transport, and the route that accepts its streams. Only the servers may know the secret.
pub(crate) fn over_http(secret: String) -> (Transport, axum::Router) {
    let own = secret.clone();
    let transport = Transport::new(move |address| dial(address, own.clone()));
    let accepting = transport.clone();
    let route = axum::routing::get(async move |request| accept(accepting, &secret, request));
    (transport, axum::Router::new().route("/raft", route))
}

async fn dial(address: String, secret: String) -> io::Result<TokioIo<Upgraded>> {
    let stream = TcpStream::connect(&address).await?;
    stream.set_nodelay(true)?;
    let upgrade = async {
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection.with_upgrades());
        let request = Request::get("/raft").header(HOST, address).header(AUTHORIZATION, secret);
        let request = request.header(CONNECTION, "upgrade").header(UPGRADE, "raft");
        let response = sender.send_request(request.body(Body::empty())?).await?;
        match response.status() {
            StatusCode::SWITCHING_PROTOCOLS => Ok(hyper::upgrade::on(response).await?),
            status => Err(axum::BoxError::from(status.to_string())),
        }
    };
    upgrade.await.map(TokioIo::new).map_err(io::Error::other)
}

fn accept(transport: Transport, secret: &str, request: Request) -> Response {
    let given = request.headers().get(AUTHORIZATION);
    if !given.is_some_and(|given| given.as_bytes().ct_eq(secret.as_bytes()).into()) {
        return StatusCode::FORBIDDEN.into_response();
    }
    tokio::spawn(async move {
        if let Ok(stream) = hyper::upgrade::on(request).await {
            transport.accept(TokioIo::new(stream), Peer::Trusted);
        }
    });
    (StatusCode::SWITCHING_PROTOCOLS, [(CONNECTION, "upgrade"), (UPGRADE, "raft")]).into_response()
}
