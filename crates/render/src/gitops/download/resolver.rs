//! Makes the client connect to the addresses that were checked. If it asked DNS again, a name could have
//! another address by then.

use std::net::{IpAddr, SocketAddr};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use crate::gitops::cache::Memo;

/// The addresses of each host. A name that only a proxy can resolve has none.
#[derive(Default)]
pub(super) struct PinnedNames(pub(super) Memo<Vec<IpAddr>>);

pub(super) async fn look_up(host: String) -> Vec<IpAddr> {
    let found = tokio::net::lookup_host((host, 0)).await;
    found.into_iter().flatten().map(|address| address.ip()).collect()
}

impl Resolve for PinnedNames {
    fn resolve(&self, name: Name) -> Resolving {
        let pinned = self.0.get(name.as_str());
        Box::pin(async move {
            let addresses = match pinned {
                Some(addresses) => addresses,
                // The host of every request is pinned, so this is the proxy.
                None => look_up(name.as_str().to_owned()).await,
            };
            if addresses.is_empty() {
                return Err(format!("{} has no address", name.as_str()).into());
            }
            let sockets = addresses.into_iter().map(|address| SocketAddr::new(address, 0));
            Ok(Box::new(sockets) as Addrs)
        })
    }
}
