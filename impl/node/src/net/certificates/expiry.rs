//! When certificates expire, and the alarm before that.

use std::fmt::Display;
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use rustls::pki_types::CertificateDer;

use crate::net::Security;
use crate::types::Alarm;

/// The alarm begins in the last tenth of a certificate's lifetime, and at most this long before it expires. Automatic
/// issuers renew earlier, usually after two thirds.
const NOTICE_SHARE: u32 = 10;
const LONGEST_NOTICE: Duration = Duration::from_hours(31 * 24);

/// The time in which a certificate is valid, since the Unix epoch.
pub(super) type Validity = Range<Duration>;

/// Tags of DER.
const SEQUENCE: u8 = 0x30;
const UTC_TIME: u8 = 0x17;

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
/// The usual parsers bring the crate `time`, whose operators on `Duration` break type inference in applications.
fn validity(certificate: &CertificateDer<'_>) -> Option<Validity> {
    let (_, whole) = fields(certificate).next()?;
    let (_, signed) = fields(whole).next()?;
    // The sequences in the signed part begin with the algorithm, the issuer and the validity.
    let (_, validity) = fields(signed).filter(|(tag, _)| *tag == SEQUENCE).nth(2)?;
    let mut times = fields(validity).map(time);
    Some(times.next()??..times.next()??)
}

fn time((tag, digits): (u8, &[u8])) -> Option<Duration> {
    let mut pairs = digits.chunks(2).map(|it| str::from_utf8(it).ok()?.parse::<u64>().ok());
    let mut next = || pairs.next().flatten();
    let year = match (tag, next()?) {
        (UTC_TIME, year @ 50..) => 1900 + year,
        (UTC_TIME, year) => 2000 + year,
        (_, century) => 100 * century + next()?,
    };
    let days = days_since_epoch(year, next()?, next()?);
    Some(Duration::from_secs(((days * 24 + next()?) * 60 + next()?) * 60 + next()?))
}

/// Returns the tag and the content of each DER value, up to the first malformed one.
fn fields(mut der: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (&[tag, length], mut rest) = der.split_first_chunk()?;
        let mut length = usize::from(length);
        if length >= 0x80 {
            let digits = rest.split_off(..length - 0x80)?;
            length = digits.iter().fold(0, |sum, digit| sum << 8 | usize::from(*digit));
        }
        let content = rest.split_off(..length)?;
        der = rest;
        Some((tag, content))
    })
}

fn days_since_epoch(year: u64, month: u64, day: u64) -> u64 {
    const EPOCH: u64 = 719_469;
    // Years begin in March here, so that a leap day is the last of its year, and every five months have 153 days.
    let (year, month) =
        if month > 2 { (year, month - 3) } else { (year.saturating_sub(1), month + 9) };
    let leap_days = year / 4 - year / 100 + year / 400;
    (365 * year + leap_days + (153 * month + 2) / 5 + day).saturating_sub(EPOCH)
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
