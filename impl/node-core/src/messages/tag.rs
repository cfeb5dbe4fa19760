//! The first byte of each body that is no [`Frame`](super::wire::Frame). A `Frame` begins with the number of its variant,
//! which is far below these.

/// Tags are on the wire, so their values never change. The compiler rejects a value that is used twice.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Tag {
    Inquiry = 0x7b,
    Fragment = 0x7c,
    Forwarded = 0x7d,
    HealthReport = 0x7f,
}

/// An [inquiry](super::inquiry), or its answer.
pub(super) const INQUIRY: u8 = Tag::Inquiry as u8;
/// A [fragment](super::flow_control) of a large frame. The lane and the bytes follow.
pub(super) const FRAGMENT: u8 = Tag::Fragment as u8;
/// [Forwarded](super::forwarded) calls or replies.
pub(super) const FORWARDED: u8 = Tag::Forwarded as u8;
/// A [health report](super::health_report).
pub(super) const HEALTH_REPORT: u8 = Tag::HealthReport as u8;
