//! When certificates expire, and the alarm before that.

use std::fmt::Display;
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, SliceReader, Tag, Tagged as _};
use raft_node_core::Alarm;
use rustls::pki_types::CertificateDer;

use crate::net::Security;

/// The alarm begins in the last tenth of a certificate's lifetime, and at most this long before it expires. Automatic
/// issuers renew earlier, usually after two thirds.
const NOTICE_SHARE: u32 = 10;
const LONGEST_NOTICE: Duration = Duration::from_hours(31 * 24);

/// The time in which a certificate is valid, since the Unix epoch.
pub(super) type Validity = Range<Duration>;

/// Returns an alarm if the certificate that a rustls configuration presents expires soon. Rustls does not reveal which
/// authorities a configuration trusts, so their expiry is not covered.
pub fn expiry_alarm(security: &Security) -> Option<Alarm> {
    let algorithms = security.dial.crypto_provider().signature_verification_algorithms;
    let resolver = &security.dial.client_auth_cert_resolver;
    let own = resolver.resolve(&[], &algorithms.supported_schemes())?;
    alarm(&"the `Security` configuration", &validities(&own.cert))
}

/// Returns an alarm about the first certificate that is about to expire, or has expired.
pub(super) fn alarm(source: &dyn Display, all: &[Validity]) -> Option<Alarm> {
    let left = |it: &Validity| {
        let notice = LONGEST_NOTICE.min(it.end.saturating_sub(it.start) / NOTICE_SHARE);
        Some(it.end.saturating_sub(now())).filter(|left| *left <= notice)
    };
    Some(Alarm::CertificateExpires {
        left: all.iter().filter_map(left).min()?,
        source: source.to_string(),
    })
}

/// Returns the whole seconds since the Unix epoch.
pub(super) fn now() -> Duration {
    Duration::from_secs(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs())
}

pub(super) fn validities(certificates: &[CertificateDer<'_>]) -> Vec<Validity> {
    certificates.iter().filter_map(validity).collect()
}

/// Reads a certificate's validity (RFC 5280, section 4.1).
///
/// A parser of whole certificates would lengthen every application's build, and `x509-parser` brings the crate `time`,
/// whose operators on `Duration` break type inference there.
fn validity(certificate: &CertificateDer<'_>) -> Option<Validity> {
    let signed = fields(AnyRef::from_der(certificate).ok()?).next()?;
    // The sequences in the signed part begin with the algorithm, the issuer and the validity.
    let validity = fields(signed).filter(|it| it.tag() == Tag::Sequence).nth(2)?;
    let mut times = fields(validity).map(|it| {
        let short = it.decode_as::<UtcTime>().map(|it| it.to_unix_duration());
        short.or_else(|_| it.decode_as::<GeneralizedTime>().map(|it| it.to_unix_duration())).ok()
    });
    // `der` has no dates before 1970.
    Some(times.next()?.unwrap_or_default()..times.next()??)
}

/// Returns the fields of a sequence, up to the first malformed one.
fn fields(sequence: AnyRef<'_>) -> impl Iterator<Item = AnyRef<'_>> {
    let mut reader = SliceReader::new(sequence.value()).ok();
    std::iter::from_fn(move || AnyRef::decode(reader.as_mut()?).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_alarm_begins_in_the_last_tenth_of_the_lifetime_and_31_days_before_the_end_at_most() {
        let is_raised = |lifetime: u64, left: u64| {
            let end = now() + Duration::from_hours(left);
            alarm(&"file", &[end.saturating_sub(Duration::from_hours(lifetime))..end]).is_some()
        };
        for (lifetime, quiet, raised) in
            [(24, 3, 2), (90 * 24, 10 * 24, 8 * 24), (3650 * 24, 32 * 24, 30 * 24)]
        {
            assert!(
                !is_raised(lifetime, quiet)
                    && is_raised(lifetime, raised)
                    && is_raised(lifetime, 0)
            );
        }
    }

    #[test]
    fn the_expiry_is_the_one_that_the_issuer_wrote_and_damage_causes_no_panic() {
        let (key, mut params) =
            (rcgen::KeyPair::generate().unwrap(), rcgen::CertificateParams::default());
        for year in [1970, 1999, 2000, 2028, 2049, 2050, 2100, 9999] {
            for month in 1..=12 {
                params.not_after =
                    rcgen::date_time_ymd(year, month, 28) + Duration::from_secs(131_696);
                let end = validity(params.self_signed(&key).unwrap().der()).unwrap().end;
                assert_eq!(end.as_secs().try_into(), Ok(params.not_after.unix_timestamp()));
            }
        }
        let der = params.self_signed(&key).unwrap().der().to_vec();
        for place in 0..der.len() {
            assert_eq!(validity(&der[..place].into()), None);
            for byte in [0, b'0', b'9', 0x80, 0xff] {
                validity(&[&der[..place], &[byte], &der[place + 1..]].concat().into());
            }
        }
    }
}
