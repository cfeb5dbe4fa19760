//! Where a server's certificates come from, and their alarms.

use std::sync::Arc;

use raft_node::internal::certificates::{Certificates, PemFiles, expiry_alarm};
use raft_node::internal::{certificate_name, host};
use raft_node::{Alarm, NodeError, Options};
use raft_node_core::metrics::ServiceScope;

/// The certificates from PEM files, unless the application has built its own `Security` or uses no TLS.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tls(Option<Arc<Certificates>>);

impl Tls {
    /// Starts to watch the files, and makes `options` use them.
    pub(crate) fn from_files(files: &PemFiles, options: &mut Options) -> Result<Tls, NodeError> {
        let name = if options.seeds.is_some() {
            host(&options.address).to_owned()
        } else {
            certificate_name(options.id)
        };
        let credentials = files.load().map_err(|error| NodeError::Config(error.to_string()))?;
        let certificates = ServiceScope::new(&options.cluster)
            .run(|| Certificates::watched(credentials, name, Arc::default()))
            .map_err(|error| NodeError::File { path: "thread".into(), error })?;
        options.security = Some(certificates.for_peers());
        Ok(Tls(Some(certificates)))
    }

    pub(crate) fn alarm_source(&self, options: &Options) -> impl Fn() -> Vec<Alarm> + use<> {
        let (certificates, security) = (self.0.clone(), options.security.clone());
        move || match &certificates {
            Some(certificates) => certificates.alarms(),
            None => security.iter().filter_map(expiry_alarm).collect(),
        }
    }
}
