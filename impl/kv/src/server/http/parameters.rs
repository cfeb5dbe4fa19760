//! The parameters of etcd's and Consul's requests for keys, which this server does not have.
//!
//! Unknown parameters are ignored, because clients add some against caches. But a client that writes `?ttl=1` or
//! `?prevExist=false` relies on them: its key would never expire, or would be overwritten.

use hyper::Uri;
use percent_encoding::percent_decode_str;

use super::reply::Refusal;

/// Names that ask for something, and what to do instead.
const REFUSED: &[(&[&str], &str)] = &[
    (
        &["prevExist", "prevIndex", "prevValue", "cas"],
        "use POST /v1/kv/{key}/cas with If-Match or If-None-Match",
    ),
    (
        &["ttl", "refresh", "lease", "ignore_lease", "acquire", "release"],
        "keys do not expire, and there are no leases or locks",
    ),
    (
        &["dir", "recursive", "recurse", "keys", "separator", "prefix", "range_end"],
        "range and prefix requests are not supported",
    ),
    (&["wait", "waitIndex", "stream", "index"], "watches are not supported"),
    (&["rev", "revision", "prev_kv"], "only the latest value is kept"),
    (
        &["value", "ignore_value", "flags"],
        "send the value as the request body; nothing else is stored",
    ),
    (&["dc", "ns", "partition"], "a cluster has a single keyspace"),
];

/// Names that ask for nothing with this value. Libraries for those systems send them so.
const NEUTRAL: &[(&str, &str)] = &[
    ("dir", "false"),
    ("recursive", "false"),
    ("refresh", "false"),
    ("wait", "false"),
    ("stream", "false"),
    ("flags", "0"),
];

/// Refuses a request for a key if a parameter would change its meaning in etcd or Consul.
pub(crate) fn refuse_foreign(uri: &Uri) -> Result<(), Refusal> {
    for parameter in uri.query().unwrap_or_default().split_terminator(['&', ';']) {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let name = percent_decode_str(name).decode_utf8_lossy();
        let is_named = |known: &str| known.eq_ignore_ascii_case(&name);
        if NEUTRAL.iter().any(|(known, neutral)| is_named(known) && value == *neutral) {
            continue;
        }
        if let Some((_, advice)) = REFUSED.iter().find(|(all, _)| all.iter().any(|it| is_named(it)))
        {
            return Err(Refusal::bad_request(format!("unsupported parameter `{name}`: {advice}")));
        }
    }
    Ok(())
}
