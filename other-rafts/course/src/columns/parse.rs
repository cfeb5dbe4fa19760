//! Finds time, topic and server in a line of `DPrintf`.

/// The words that commonly precede a server's number in a log line.
const SERVER_WORDS: [&str; 14] = [
    "s",
    "r",
    "n",
    "p",
    "server",
    "node",
    "peer",
    "raft",
    "rf",
    "me",
    "id",
    "leader",
    "candidate",
    "follower",
];

/// The keys that name the server that wrote a line. They are recognized in any line.
const OWN_KEYS: [&str; 2] = ["me", "self"];

/// The keys that name the writing server in a structured (key/value) line. `peer` and `candidate` are omitted, because
/// in such a line they name another server.
const SERVER_KEYS: [&str; 9] =
    ["server", "node", "serverid", "nodeid", "server_id", "node_id", "id", "rf", "raft"];

/// The keys whose values are topics.
const TOPIC_KEYS: [&str; 4] = ["topic", "level", "lvl", "severity"];

/// The log levels, which count as topics even in lower case.
const LEVELS: [&str; 6] = ["trace", "debug", "info", "warn", "warning", "error"];

/// A number after one of these words is not a server.
const OTHER_WORDS: [&str; 3] = ["t", "term", "index"];

/// The prefixes of lines that the course's tester or Go prints. These lines say why a test fails, so no filter may hide
/// them.
const TESTER_WORDS: [&str; 11] = [
    "Test (",
    "Fatal: ",
    "apply error",
    "=== ",
    "--- FAIL",
    "FAIL ",
    "ok ",
    "panic: ",
    "created by ",
    "6.5840/",
    "6.824/",
];

/// The course's tests have at most seven servers, so a server is one digit.
fn digit(word: &str) -> Option<usize> {
    word.parse().ok().filter(|_| word.len() == 1)
}

/// A parsed log line of a server. A missing time or topic is an empty string.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line<'l> {
    pub(super) time: &'l str,
    pub(super) topic: &'l str,
    pub(super) server: usize,
    pub(super) text: &'l str,
}

impl<'l> Line<'l> {
    /// Parses a line. Returns `None` if the tester printed it, or if it names no server.
    pub(super) fn parse(line: &'l str, mark: Option<&str>) -> Option<Line<'l>> {
        let guess = |text| server_by_key(text).or_else(|| server(text));
        let server = |text| mark.map_or_else(|| guess(text), |mark| server_after(mark, text));
        if line.starts_with([' ', '\t']) && line.contains(".go:") {
            return None;
        }
        let (mut time, mut topic, mut text) = ("", "", line.trim());
        while let Some((word, rest)) = text.split_once(' ') {
            if is_of_the_tester(text) || is_structured(text) {
                break;
            }
            let bare = word.trim_matches(['[', ']', ':']);
            if is_time(bare) {
                time = bare.rsplit('T').next().unwrap_or(bare); // a date comes before the time of day
            } else if topic.is_empty() && is_topic(word, bare) && server(rest).is_some() {
                topic = bare;
            } else if !is_place(word) {
                break;
            }
            text = rest.trim_start();
        }
        let server = server(text).filter(|_| !is_of_the_tester(text))?;
        if topic.is_empty() {
            topic = TOPIC_KEYS.iter().find_map(|key| values(text, key).next()).unwrap_or_default();
        }
        Some(Line {
            time,
            topic,
            server,
            text: text.strip_prefix(&format!("S{server} ")).unwrap_or(text),
        })
    }
}

fn is_of_the_tester(text: &str) -> bool {
    TESTER_WORDS.iter().any(|it| text.starts_with(it))
}

fn is_time(word: &str) -> bool {
    let number = word.trim_end_matches(['m', 'µ', 's']);
    // A time with a colon may look like 2026-03-01T12:00:07,5+0100 or 3:04PM.
    let signs = if word.contains(':') { "/:.-,+TZAPM" } else { "/:.-" };
    word.len() > 2
        && number.starts_with(|it: char| it.is_ascii_digit())
        && number.chars().all(|it| it.is_ascii_digit() || signs.contains(it))
}

/// Returns whether a word is only a source location, such as `raft/raft.go:88:`.
fn is_place(word: &str) -> bool {
    word.split_once(".go:").is_some_and(|(file, line)| {
        !file.contains(['"', '=']) && !line.contains(char::is_alphabetic)
    })
}

/// Returns whether a text is JSON, or begins with a key and its value.
fn is_structured(text: &str) -> bool {
    let key = text.split_once('=').map(|(key, _)| key);
    text.starts_with("{\"") || key.is_some_and(|it| it.chars().all(char::is_alphabetic))
}

/// Returns the first word of each value of a key, as in `me=2`, `me:2` and `"me": "2"`.
fn values<'t>(text: &'t str, key: &str) -> impl Iterator<Item = &'t str> {
    let is_of_a_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    text.match_indices(['=', ':']).filter_map(move |(place, _)| {
        let (before, after) = (&text[..place], &text[place + 1..]);
        let (before, after) =
            before.strip_suffix('"').map_or((before, after), |it| (it, after.trim_start()));
        let name = before.rsplit(|it| !is_of_a_word(it)).next()?;
        let value = after.trim_start_matches('"').split(|it| !is_of_a_word(it)).next()?;
        (name.eq_ignore_ascii_case(key) && !value.is_empty()).then_some(value)
    })
}

fn server_by_key(text: &str) -> Option<usize> {
    let by = |keys: &[&str], text| {
        keys.iter()
            .flat_map(|key| values(text, key))
            .find_map(|it| digit(it.trim_start_matches(['S', 's'])))
    };
    // The logging library zap appends its keys to the message as JSON.
    let keys =
        if is_structured(text) { text } else { text.find("{\"").map_or("", |it| &text[it..]) };
    by(&OWN_KEYS, text).or_else(|| by(&SERVER_KEYS, keys))
}

/// Returns whether a word is a topic: it is in capitals or in brackets, or it is a log level.
fn is_topic(word: &str, bare: &str) -> bool {
    let is_marked = (word.starts_with('[') && word.contains(']'))
        || !bare.contains(char::is_lowercase)
        || LEVELS.contains(&bare);
    let is_word = bare.len() > 2 && bare.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    is_marked && is_word && server(bare).is_none()
}

fn server_after(mark: &str, text: &str) -> Option<usize> {
    text.split(mark)
        .skip(1)
        .find_map(|rest| digit(rest.split(|it: char| !it.is_ascii_digit()).next()?))
}

/// Guesses a line's server: the first single digit that begins the text, is in brackets, precedes an arrow, or follows
/// one of [`SERVER_WORDS`].
fn server(text: &str) -> Option<usize> {
    let mut rest = text;
    while let Some(begin) = rest.find(|it: char| it.is_ascii_digit()) {
        let (before, from) = rest.split_at(begin);
        let (number, after) =
            from.split_at(from.find(|it: char| !it.is_ascii_digit()).unwrap_or(from.len()));
        let word = before
            .rsplit(|it: char| !it.is_alphabetic())
            .find(|it| !it.is_empty())
            .unwrap_or_default();
        let is_among = |words: &[&str]| words.iter().any(|it| it.eq_ignore_ascii_case(word));
        let begins = word.is_empty() && rest.len() == text.len();
        let is_bracketed = before.ends_with('[') && after.starts_with(']');
        let is_marked = (is_bracketed || after.starts_with("->")) && !is_among(&OTHER_WORDS);
        if let Some(server) =
            digit(number).filter(|_| begins || is_marked || is_among(&SERVER_WORDS))
        {
            return Some(server);
        }
        rest = after;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::Line;

    #[test]
    fn the_lectures_format_has_all_four_parts() {
        let line = Line { time: "008258", topic: "LOG1", server: 2, text: "-> S0 sends 3 entries" };
        assert_eq!(Line::parse("008258 LOG1 S2 -> S0 sends 3 entries\r\n", None), Some(line));
    }

    #[test]
    fn other_formats_are_understood() {
        let formats = [
            ("2026/03/01 12:00:07.5 [2] wins", "12:00:07.5", ""),
            ("12:00:07 [vote] {Node 2} wins", "12:00:07", "vote"),
            ("term 4 server 2 wins", "", ""),
            ("15ms INFO Term[1] Candidate[2] wins", "15ms", "INFO"),
            ("2: wins", "", ""),
            ("12:00:07 raft.go:88: 2 wins", "12:00:07", ""),
            ("vote 2->0", "", ""),
            ("[R2] 赢了", "", ""),
            (
                "2026-03-01T12:00:07.5+0800 WARN raft/raft.go:140 [2] wins",
                "12:00:07.5+0800",
                "WARN",
            ),
            ("2026-03-01T12:00:07Z warn raft.go:1 beats S1 {\"node\": 2}", "12:00:07Z", "warn"),
            ("3:04PM INF wins peer=1 me=2", "3:04PM", "INF"),
            ("S2 asks server=1 at time:0", "", ""),
        ];
        for (text, time, topic) in formats {
            assert_eq!(
                Line::parse(text, None).map(|it| (it.time, it.topic, it.server)),
                Some((time, topic, 2)),
                "{text}"
            );
        }
    }

    #[test]
    fn a_line_of_keys_and_values_stays_whole_and_belongs_to_its_writer() {
        for text in [
            r#"{"level":"info","ts":17.1,"caller":"raft/raft.go:88","msg":"asks S1 now","me":2}"#,
            r#"{"level":"info","caller":"raft/raft.go:120","msg":"S2 grants vote"}"#,
            r#"{"level": "info", "peer": 1, "nodeId": "2"}"#,
            r#"time="2026-03-01T12:00:07Z" level=info msg="grants vote" candidate=1 me=2 term=3"#,
            r#"source=raft.go:88 level=info msg="to server 1" leader_id=0 node=2"#,
        ] {
            assert_eq!(
                Line::parse(text, None),
                Some(Line { time: "", topic: "info", server: 2, text })
            );
        }
    }

    #[test]
    fn a_mark_takes_the_place_of_the_guess() {
        let server = |mark| Line::parse("leader 4 #17 #2 wins", mark).map(|it| it.server);
        assert_eq!([None, Some("#"), Some("me=")].map(server), [Some(4), Some(2), None]);
    }

    #[test]
    fn the_testers_lines_belong_to_no_server() {
        for text in [
            "Test (3A): initial election ...",
            "  ... Passed --   3.0  3",
            "    config.go:9: server 1 lags",
            "ok   6.5840/raft 3.1s",
            "FAIL 6.5840/raft1 3.1s",
            "6.5840/raft.(*Raft).ticker(0x0)",
            "panic: runtime error: index out of range [2] with length 2",
            "2026/03/01 12:00:07 apply error: server 1 apply out of order",
            "",
        ] {
            assert_eq!(Line::parse(text, None), None, "{text}");
        }
    }
}
