//! The parameters of requests for keys. This server has none.
//!
//! A client that writes `?ttl=1` or `?prevExist=false` relies on it: its key would never expire, or would be overwritten. So a
//! write may only have a parameter that is known to ask for nothing. A read is refused only for one of etcd or Consul.

use std::borrow::Cow;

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

/// Names that clients add against caches.
const AGAINST_CACHES: &[&str] = &["_", "nocache"];

/// Returns the names of the parameters that may ask for something.
fn requested(uri: &Uri) -> impl Iterator<Item = Cow<'_, str>> {
    uri.query().unwrap_or_default().split(['&', ';']).filter_map(|parameter| {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let name = percent_decode_str(name).decode_utf8_lossy();
        let is_neutral = parameter.is_empty()
            || AGAINST_CACHES.iter().any(|it| it.eq_ignore_ascii_case(&name))
            || NEUTRAL.iter().any(|it| it.0.eq_ignore_ascii_case(&name) && it.1 == value);
        (!is_neutral).then_some(name)
    })
}

/// Refuses a request for a key if a parameter would change its meaning in etcd or Consul.
pub(crate) fn refuse_foreign(uri: &Uri) -> Result<(), Refusal> {
    requested(uri).try_for_each(|name| {
        let is_named = |known: &&str| known.eq_ignore_ascii_case(&name);
        let refused = REFUSED.iter().find(|(all, _)| all.iter().any(is_named));
        refused.map_or(Ok(()), |(_, advice)| Err(unsupported(&name, advice)))
    })
}

/// Refuses a write if a parameter may be meant to change it.
pub(crate) fn refuse_unknown(uri: &Uri) -> Result<(), Refusal> {
    let advice = "a write has no parameters. For a condition, use POST /v1/kv/{key}/cas. Write a ? in a key as %3F";
    requested(uri).next().map_or(Ok(()), |name| Err(unsupported(&name, advice)))
}

fn unsupported(name: &str, advice: &str) -> Refusal {
    Refusal::bad_request(format!("unsupported parameter `{name}`: {advice}"))
}
