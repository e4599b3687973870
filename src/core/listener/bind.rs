//! Binds listening addresses, with a specific error for each cause of failure.

use std::{
    fs, io,
    os::unix::{fs::FileTypeExt, net},
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_config::{ListenAddress, ListenUrl, ServerConfig};
use quorate_net::{
    accept,
    tls::{ServerTls, TlsError},
};
use thiserror::Error;
use tokio::net::UnixListener;

use crate::holding::Held;

/// Why listening on an address failed.
#[derive(Debug, Error)]
pub enum ListenError {
    #[error(
        "can't listen on {url} (--{flag}): the address is in use by another process; stop it \
         or choose another port"
    )]
    InUse { flag: &'static str, url: String },
    #[error("can't listen on {url} (--{flag}): {source}")]
    Failed {
        flag: &'static str,
        url: String,
        source: io::Error,
    },
    #[error("can't listen on {url} (--{flag}): {} exists and is not a socket", .path.display())]
    NotASocket {
        flag: &'static str,
        url: String,
        path: PathBuf,
    },
    #[error(
        "{url} (--{flag}) needs a certificate and its key: set --{prefix}cert-file and \
         --{prefix}key-file, or --{prefix}auto-tls"
    )]
    NoCertificate {
        flag: &'static str,
        url: String,
        prefix: &'static str,
    },
    /// A unix socket cannot serve both TLS and plain connections: telling them apart would require
    /// reading the first byte without consuming it.
    #[error("can't listen on {url} (--{flag}): another URL with the same path has another scheme")]
    MixedSocket { flag: &'static str, url: String },
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// A bound address. The file of a unix socket is removed on drop.
pub struct Listener {
    pub socket: accept::Listener,
    /// The connections that have arrived before the member serves.
    pub held: Option<Held>,
    /// The URL from the configuration, with the actual port if it was 0.
    url: String,
    address: ListenAddress,
}

impl Listener {
    /// Binds the addresses of `urls`. Must run in a tokio runtime.
    ///
    /// Errors name the flag that the URLs came from (`flag`) and the TLS flags, which begin with
    /// `prefix`. URLs with and without TLS may share an address.
    ///
    /// # Errors
    /// [`ListenError::NoCertificate`] if a URL needs TLS and `tls` is `None`,
    /// [`ListenError::MixedSocket`] if two URLs name the same unix socket, and those of
    /// [`Self::bind`].
    pub fn bind_all(
        urls: &[ListenUrl],
        flag: &'static str,
        prefix: &'static str,
        tls: Option<&Arc<ServerTls>>,
        config: &ServerConfig,
    ) -> Result<Vec<Self>, ListenError> {
        let mut bound: Vec<Self> = Vec::new();
        for url in urls {
            if url.tls && tls.is_none() {
                return Err(ListenError::NoCertificate {
                    flag,
                    url: url.text.clone(),
                    prefix,
                });
            }
            let has_same_address =
                |listener: &Self| listener.address == url.address && listener.address.is_fixed();
            let index = match bound.iter().position(has_same_address) {
                Some(_) if matches!(url.address, ListenAddress::Unix(_)) => {
                    return Err(ListenError::MixedSocket {
                        flag,
                        url: url.text.clone(),
                    });
                }
                Some(index) => index,
                None => {
                    bound.push(Self::bind(url, flag, config)?);
                    bound.len() - 1
                }
            };
            let socket = &mut bound[index].socket;
            if url.tls {
                socket.tls = tls.cloned();
            } else {
                socket.allows_plain = true;
            }
        }
        Ok(bound)
    }

    /// Binds one address without TLS.
    ///
    /// # Errors
    /// [`ListenError::InUse`] if another process listens there, [`ListenError::NotASocket`] if
    /// another kind of file has the socket's path, or [`ListenError::Failed`] for any other I/O
    /// error.
    pub fn bind(
        url: &ListenUrl,
        flag: &'static str,
        config: &ServerConfig,
    ) -> Result<Self, ListenError> {
        let failed = |source: io::Error| match source.kind() {
            io::ErrorKind::AddrInUse => ListenError::InUse {
                flag,
                url: url.text.clone(),
            },
            _ => ListenError::Failed {
                flag,
                url: url.text.clone(),
                source,
            },
        };
        match &url.address {
            ListenAddress::Tcp(address) => {
                let listener =
                    accept::bind_tcp(*address, config.socket_reuse_port).map_err(failed)?;
                let port = listener.local_addr().map_err(failed)?.port();
                let text = match url.text.strip_suffix(":0") {
                    Some(rest) => format!("{rest}:{port}"),
                    None => url.text.clone(),
                };
                Ok(Self {
                    socket: listener.into(),
                    held: None,
                    url: text,
                    address: url.address.clone(),
                })
            }
            ListenAddress::Unix(path) => {
                clear_stale_socket(path, flag, url)?;
                let listener = UnixListener::bind(path).map_err(failed)?;
                Ok(Self {
                    socket: listener.into(),
                    held: None,
                    url: url.text.clone(),
                    address: url.address.clone(),
                })
            }
        }
    }

    /// The URL with the actual port.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The bound TCP address. `None` for a unix socket.
    #[cfg(any(test, feature = "testing"))]
    pub fn local_addr(&self) -> Option<std::net::SocketAddr> {
        self.socket.local_addr()
    }
}

/// Removes a socket file that has no listener.
fn clear_stale_socket(path: &Path, flag: &'static str, url: &ListenUrl) -> Result<(), ListenError> {
    let failed = |source| ListenError::Failed {
        flag,
        url: url.text.clone(),
        source,
    };
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed(error)),
        Ok(metadata) if !metadata.file_type().is_socket() => {
            return Err(ListenError::NotASocket {
                flag,
                url: url.text.clone(),
                path: path.to_owned(),
            });
        }
        Ok(_) => {}
    }
    if net::UnixStream::connect(path).is_ok() {
        return Err(ListenError::InUse {
            flag,
            url: url.text.clone(),
        });
    }
    fs::remove_file(path).map_err(failed)
}
