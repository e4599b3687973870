//! The flags by which a new member finds the others: a list of members, DNS or a discovery service.
//! Only one of these may be used.

use quorate_client::address;
use quorate_core::{
    config::{ClusterSource, ServiceDiscovery, SrvDiscovery, UserPassword},
    startup::discovery::registry,
};

use crate::{
    config::tls,
    error::DiscoveryFlagError,
    flags::{self, Flag},
    name_server::name_server,
    settings::Settings,
};

/// The source of the initial member list.
pub(crate) fn cluster_source(settings: &Settings) -> Result<ClusterSource, DiscoveryFlagError> {
    let domain = settings.get(flags::DISCOVERY_SRV);
    let service_name = settings.get(flags::DISCOVERY_SRV_NAME);
    let token = settings.get(flags::DISCOVERY_TOKEN);
    let endpoints = settings.get(flags::DISCOVERY_ENDPOINTS);
    // Tools pass the default of this flag explicitly, so it does not count as given.
    let is_listed = !["", flags::INITIAL_CLUSTER.default]
        .contains(&settings.get(flags::INITIAL_CLUSTER).as_str());
    let ways = [
        (flags::INITIAL_CLUSTER.name, is_listed),
        (flags::DISCOVERY_SRV.name, !domain.is_empty()),
        (flags::DISCOVERY_ENDPOINTS.name, !endpoints.is_empty()),
    ];
    let mut given = ways
        .into_iter()
        .filter_map(|(name, is_given)| is_given.then_some(name));
    if let (Some(first), Some(second)) = (given.next(), given.next()) {
        return Err(DiscoveryFlagError::TwoWays { first, second });
    }
    match (token.is_empty(), endpoints.is_empty()) {
        (false, true) => {
            return Err(incomplete(
                flags::DISCOVERY_TOKEN,
                flags::DISCOVERY_ENDPOINTS,
            ));
        }
        (true, false) => {
            return Err(incomplete(
                flags::DISCOVERY_ENDPOINTS,
                flags::DISCOVERY_TOKEN,
            ));
        }
        (false, false) => return service(settings, token, &endpoints).map(ClusterSource::Service),
        (true, true) => {}
    }
    if !domain.is_empty() {
        return Ok(ClusterSource::Srv(SrvDiscovery {
            domain,
            service_name,
            name_server: name_server()?,
        }));
    }
    if service_name.is_empty() {
        Ok(ClusterSource::Listed)
    } else {
        Err(incomplete(flags::DISCOVERY_SRV_NAME, flags::DISCOVERY_SRV))
    }
}

fn incomplete(given: &Flag, missing: &Flag) -> DiscoveryFlagError {
    DiscoveryFlagError::Incomplete {
        given: given.name,
        missing: missing.name,
    }
}

fn service(
    settings: &Settings,
    token: String,
    endpoints: &[String],
) -> Result<ServiceDiscovery, DiscoveryFlagError> {
    if !registry::is_token(&token) {
        return Err(DiscoveryFlagError::Token(token));
    }
    let request_timeout = settings.get(flags::DISCOVERY_REQUEST_TIMEOUT);
    if request_timeout.is_zero() {
        return Err(DiscoveryFlagError::NotPositive(
            flags::DISCOVERY_REQUEST_TIMEOUT.name,
        ));
    }
    let by_default = tls::discovery_by_default(settings);
    Ok(ServiceDiscovery {
        token,
        endpoints: endpoints
            .iter()
            .map(|endpoint| endpoint_url(endpoint, by_default))
            .collect::<Result<_, _>>()?,
        tls: tls::discovery(settings)?,
        dial_timeout: settings.get(flags::DISCOVERY_DIAL_TIMEOUT),
        request_timeout,
        keepalive_time: settings.get(flags::DISCOVERY_KEEPALIVE_TIME),
        keepalive_timeout: settings.get(flags::DISCOVERY_KEEPALIVE_TIMEOUT),
        user: user(settings)?,
    })
}

fn user(settings: &Settings) -> Result<Option<UserPassword>, DiscoveryFlagError> {
    let name = settings.get(flags::DISCOVERY_USER);
    let password = settings.get(flags::DISCOVERY_PASSWORD);
    match (name.is_empty(), password.is_empty()) {
        (true, true) => Ok(None),
        (false, false) => Ok(Some(UserPassword { name, password })),
        (false, true) => Err(incomplete(flags::DISCOVERY_USER, flags::DISCOVERY_PASSWORD)),
        (true, false) => Err(incomplete(flags::DISCOVERY_PASSWORD, flags::DISCOVERY_USER)),
    }
}

/// The URL of an endpoint. `by_default` decides whether one without a scheme uses TLS.
fn endpoint_url(endpoint: &str, by_default: bool) -> Result<String, DiscoveryFlagError> {
    let has_port = |url: &str| {
        url.rsplit_once(':')
            .is_some_and(|(start, port)| !start.ends_with('/') && port.parse::<u16>().is_ok())
    };
    let url = address(endpoint, by_default)
        .ok()
        .filter(|url| url.starts_with("unix") || has_port(url));
    url.ok_or_else(|| DiscoveryFlagError::Endpoint(endpoint.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::{ffi::OsString, time::Duration};

    use super::*;

    fn source(args: &[&str]) -> Result<ClusterSource, DiscoveryFlagError> {
        cluster_source(
            &Settings::from_args(&args.iter().map(OsString::from).collect::<Vec<_>>())
                .unwrap()
                .0,
        )
    }

    fn refusal(args: &[&str]) -> String {
        source(args).unwrap_err().to_string()
    }

    #[test]
    fn members_are_listed_unless_a_flag_says_otherwise() {
        assert_eq!(source(&[]).unwrap(), ClusterSource::Listed);
        assert_eq!(
            source(&["--initial-cluster=a=http://h:1"]).unwrap(),
            ClusterSource::Listed
        );
        let empty = [
            "--discovery-srv=",
            "--discovery-endpoints=",
            "--discovery-token=",
        ];
        assert_eq!(source(&empty).unwrap(), ClusterSource::Listed);
    }

    #[test]
    fn two_discovery_methods_are_refused() {
        let cluster = "--initial-cluster=a=http://h:1";
        let srv = "--discovery-srv=example.com";
        let service = ["--discovery-endpoints=h:1", "--discovery-token=t"];
        assert_eq!(
            refusal(&[cluster, srv]),
            "--initial-cluster and --discovery-srv both define the initial members; give one of \
             them"
        );
        assert!(
            refusal(&[cluster, service[0], service[1]])
                .contains("--initial-cluster and --discovery-endpoints")
        );
        assert!(
            refusal(&[srv, service[0], service[1]])
                .contains("--discovery-srv and --discovery-endpoints")
        );
        // Tools pass defaults explicitly.
        assert!(source(&["--initial-cluster=default=http://localhost:2380", srv]).is_ok());
    }

    #[test]
    fn token_and_endpoints_need_each_other() {
        assert_eq!(
            refusal(&["--discovery-token=t"]),
            "--discovery-token needs --discovery-endpoints too"
        );
        assert_eq!(
            refusal(&["--discovery-endpoints=h:1"]),
            "--discovery-endpoints needs --discovery-token too"
        );
        assert_eq!(
            refusal(&["--discovery-srv-name=blue"]),
            "--discovery-srv-name needs --discovery-srv too"
        );
    }

    #[test]
    fn endpoints_become_urls() {
        let args = [
            "--discovery-token=t",
            "--discovery-endpoints=a:1,http://b:2/,unix:///s",
            "--discovery-dial-timeout=3s",
        ];
        let Ok(ClusterSource::Service(service)) = source(&args) else {
            panic!("a service")
        };
        assert_eq!(service.endpoints, ["http://a:1", "http://b:2", "unix:///s"]);
        assert_eq!(
            (service.dial_timeout, service.request_timeout),
            (Duration::from_secs(3), Duration::from_secs(5))
        );
        for bad in ["h", "h:x", "u@h:1", "h:1/path"] {
            assert!(
                refusal(&[
                    "--discovery-token=t",
                    &format!("--discovery-endpoints={bad}")
                ])
                .contains("is not an address"),
                "{bad}"
            );
        }
        let args = [
            "--discovery-token=t",
            "--discovery-endpoints=a:1,http://b:2",
            "--discovery-cacert=ca.pem",
        ];
        let Ok(ClusterSource::Service(service)) = source(&args) else {
            panic!("a service")
        };
        assert_eq!(
            (service.endpoints.join(","), service.tls.ca),
            ("https://a:1,http://b:2".to_owned(), Some("ca.pem".into()))
        );
        assert!(
            refusal(&["--discovery-token=../t", "--discovery-endpoints=h:1"])
                .contains("can't be a part of a key")
        );
    }

    #[test]
    fn only_the_request_timeout_must_be_positive() {
        let with_zero = |name: &str| {
            let zero = format!("--discovery-{name}=0");
            source(&["--discovery-endpoints=h:1", "--discovery-token=t", &zero])
        };
        for name in ["dial-timeout", "keepalive-time", "keepalive-timeout"] {
            with_zero(name).unwrap();
        }
        with_zero("request-timeout").unwrap_err();
    }

    #[test]
    fn a_user_of_the_service_has_a_password() {
        let service = ["--discovery-endpoints=h:1", "--discovery-token=t"];
        let with = |more: &[&str]| source(&[&service[..], more].concat());
        let Ok(ClusterSource::Service(found)) =
            with(&["--discovery-user=u", "--discovery-password=p:q"])
        else {
            panic!("a service")
        };
        assert_eq!(
            found.user,
            Some(UserPassword {
                name: "u".into(),
                password: "p:q".into()
            })
        );
        assert!(!format!("{found:?}").contains("p:q"));
        let refusal = |flag| with(&[flag]).unwrap_err().to_string();
        assert_eq!(
            refusal("--discovery-user=u"),
            "--discovery-user needs --discovery-password too"
        );
        assert_eq!(
            refusal("--discovery-password=p"),
            "--discovery-password needs --discovery-user too"
        );
    }
}
