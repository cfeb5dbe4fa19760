//! The node's certificates, with errors that name the keys of raftd's configuration.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use raft_core::NodeId;
use raft_node::internal::certificate_name;
use raft_node::internal::certificates::{Certificates, PemError, PemFiles};

use super::error::ServerError;
use crate::config::{KeyError, TlsConfig};

/// Reads the files, and warns if other servers would refuse the certificate.
pub(super) fn check(config: &TlsConfig, id: NodeId) -> Result<(), KeyError> {
    let credentials = files(config).load().map_err(key_error)?;
    if let Err(doubt) = credentials.check_for(&certificate_name(id)) {
        tracing::warn!("{}", key_error(doubt));
    }
    Ok(())
}

/// Reads the files now, and again when they change or `reload` is set.
pub(super) fn watched(
    config: &TlsConfig,
    id: NodeId,
    reload: Arc<AtomicBool>,
) -> Result<Arc<Certificates>, ServerError> {
    let credentials = files(config).load().map_err(key_error)?;
    Certificates::watched(credentials, certificate_name(id), reload).map_err(ServerError::System)
}

fn files(config: &TlsConfig) -> PemFiles {
    let TlsConfig { authority, certificate, key, .. } = config.clone();
    PemFiles { authority, certificate, key }
}

fn key_error(PemError { file, mut message, is_unreadable }: PemError) -> KeyError {
    if is_unreadable {
        message += "; `raftctl cert --out DIR` generates test certificates";
    }
    KeyError::new(format!("tls.{file}"), message)
}
