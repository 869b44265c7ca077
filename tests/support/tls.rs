//! TLS for loopback clients and servers that trust a single CA.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::crypto::aws_lc_rs;
use rustls::{
    ClientConfig, ClientConnection, ConfigBuilder, RootCertStore, ServerConfig, ServerConnection,
    StreamOwned,
};

use super::cluster::authority::Authority;

/// A client configuration that trusts `authority`, with client authentication still to be set.
pub(crate) fn trusting(authority: &Authority) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    let mut roots = RootCertStore::empty();
    roots.add(authority.der()).unwrap();
    ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
}

/// A client's side of a connection.
pub(crate) fn to_server(
    tls: &Arc<ClientConfig>,
    address: SocketAddr,
    stream: TcpStream,
) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
    let connection = ClientConnection::new(Arc::clone(tls), address.ip().into());
    Ok(StreamOwned::new(connection.map_err(io::Error::other)?, stream))
}

/// Terminates TLS between a client and a server. It passes tokens on, but no client certificates.
#[derive(Clone, Debug)]
pub(crate) struct TlsProxy {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl TlsProxy {
    /// Presents a certificate signed by `own`, and verifies the server against `upstream`.
    pub(crate) fn new(own: &Authority, upstream: &Authority) -> Self {
        let leaf = own.server();
        let server = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(leaf.chain(), leaf.private_key())
            .unwrap();
        let client = trusting(upstream).with_no_client_auth();
        Self { server: Arc::new(server), client: Arc::new(client) }
    }

    pub(crate) fn to_client(
        &self,
        stream: TcpStream,
    ) -> io::Result<StreamOwned<ServerConnection, TcpStream>> {
        let connection = ServerConnection::new(Arc::clone(&self.server));
        Ok(StreamOwned::new(connection.map_err(io::Error::other)?, stream))
    }

    pub(crate) fn to_server(
        &self,
        address: SocketAddr,
        stream: TcpStream,
    ) -> io::Result<StreamOwned<ClientConnection, TcpStream>> {
        to_server(&self.client, address, stream)
    }
}
