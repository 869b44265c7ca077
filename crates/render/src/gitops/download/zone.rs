//! Decides which addresses a server may send a download to. Whoever runs an allowed server must not reach
//! the runner's own network, or the service that hands out its cloud credentials.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use url::{Host, Url};

/// Metadata services outside the link-local ranges: those of Alibaba Cloud, and of AWS over IPv6.
const METADATA_SERVICES: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];

/// The kind of network that an address is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Zone {
    Public,
    Private,
    Loopback,
    /// Link-local, a metadata service, or no single host.
    Forbidden,
}

impl Zone {
    fn of(address: IpAddr) -> Self {
        match address {
            _ if METADATA_SERVICES.contains(&address) => Self::Forbidden,
            IpAddr::V4(address) => Self::of_v4(address),
            IpAddr::V6(address) => Self::of_v6(address),
        }
    }

    /// Source: IANA's registries of special-purpose addresses.
    fn of_v4(address: Ipv4Addr) -> Self {
        match address.octets() {
            [0 | 224..=255, ..] | [169, 254, ..] => Self::Forbidden,
            [127, ..] => Self::Loopback,
            [10, ..] | [172, 16..=31, ..] | [192, 168, ..] => Self::Private,
            // Carrier-grade NAT, protocol assignments and benchmarks, which clouds use inside.
            [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18 | 19, ..] => Self::Private,
            _ => Self::Public,
        }
    }

    fn of_v6(address: Ipv6Addr) -> Self {
        let embedded = |high: u16, low: u16| {
            Self::of(Ipv4Addr::from_bits((u32::from(high) << 16) | u32::from(low)).into())
        };
        match address.segments() {
            _ if address.is_loopback() => Self::Loopback,
            // Mapped, compatible, NAT64 and 6to4 addresses lead to the IPv4 address in them.
            [0, 0, 0, 0, 0, 0 | 0xffff, high, low]
            | [0x64, 0xff9b, 0, 0, 0, 0, high, low]
            | [0x2002, high, low, ..] => embedded(high, low),
            [0xfe80..=0xfebf | 0xff00..=0xffff, ..] => Self::Forbidden,
            [0xfc00..=0xfdff | 0xfec0..=0xfeff, ..] | [0x64, 0xff9b, 1, ..] => Self::Private,
            _ => Self::Public,
        }
    }

    /// The zone of a server that sends a download elsewhere. In doubt it is the one that may do least.
    pub(super) fn of_server(addresses: &[IpAddr]) -> Self {
        let mut zones = addresses.iter().copied().map(Self::of);
        zones.next().filter(|first| zones.all(|zone| zone == *first)).unwrap_or(Self::Public)
    }
}

/// The address of a URL whose host is not a name.
pub(super) fn literal_address(url: &Url) -> Option<IpAddr> {
    match url.host()? {
        Host::Ipv4(address) => Some(address.into()),
        Host::Ipv6(address) => Some(address.into()),
        // Only the hosts of HTTP are parsed as IPv4.
        Host::Domain(name) => name.parse().ok(),
    }
}

/// Checks all addresses of a host. `from` is the zone of the server that has named it, or `None` if the
/// trusted side has.
pub(super) fn check(addresses: &[IpAddr], from: Option<Zone>) -> Result<(), String> {
    for address in addresses {
        let zone = Zone::of(*address);
        let is_foreign = from.is_some_and(|from| from != zone);
        let why = match zone {
            Zone::Forbidden => "is link-local or reserved, and is never contacted",
            Zone::Private if is_foreign => "is private, and the server that names it is not",
            Zone::Loopback if is_foreign => "is this machine, and the server that names it is not",
            Zone::Public | Zone::Private | Zone::Loopback => continue,
        };
        return Err(format!("the address {address} {why}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is resolved or contacted.
    fn address(host: &str) -> IpAddr {
        literal_address(&Url::parse(&format!("https://{host}/blob")).unwrap()).unwrap()
    }

    #[test]
    fn a_server_leads_only_to_public_addresses_and_its_own_zone() {
        let origins = [None, Some(Zone::Public), Some(Zone::Private), Some(Zone::Loopback)];
        let public = ["192.0.2.1", "172.32.0.1", "[2001:db8::1]", "[64:ff9b::192.0.2.1]"];
        let private = ["10.0.0.1", "172.31.0.1", "100.64.0.1", "[fd12::1]", "[::ffff:192.168.0.1]"];
        let loopback = ["127.0.0.2", "0x7f.1", "2130706433", "[::1]", "[::ffff:127.0.0.1]"];
        let forbidden = [
            "169.254.7.7",
            "0251.0376.7.7",
            "[::ffff:169.254.7.7]",
            "[64:ff9b::169.254.7.7]",
            "[2002:a9fe:707::]",
            "[fe80::1]",
            "0.0.0.0",
            "[::]",
            "224.0.0.1",
        ];
        for (hosts, expected) in [
            (&public[..], [true, true, true, true]),
            (&private, [true, false, true, false]),
            (&loopback, [true, false, false, true]),
            (&forbidden, [false, false, false, false]),
        ] {
            for host in hosts {
                let passes = origins.map(|from| check(&[address(host)], from).is_ok());
                assert_eq!(passes, expected, "{host}");
            }
        }
        assert_eq!(METADATA_SERVICES.map(Zone::of), [Zone::Forbidden; 2]);
    }

    #[test]
    fn a_name_with_several_addresses_gains_nothing() {
        let both = [address("10.0.0.1"), address("192.0.2.1")];
        assert_eq!(Zone::of_server(&both), Zone::Public);
        assert_eq!(Zone::of_server(&[]), Zone::Public);
        assert!(check(&both, Some(Zone::Public)).is_err());
    }
}
